//! Decides a [`MirrorCommand`]: fences it by the link's id, and passes the change to its rules.

use types::ErrorCode;

use super::command::{MirrorChange, MirrorCommand};
use super::draft::Draft;
use super::links::create_link;
use super::state::mirror_link;
use crate::controller::decider::{Context, Controller, Decision};
use crate::controller::error::ApiError;
use crate::controller::response::{NamedResult, Response};
use crate::image::ClusterImage;
use crate::record::Record;

impl Controller {
    pub(in crate::controller) fn change_mirrors(
        &self,
        context: &mut Context<'_>,
        command: MirrorCommand,
        image: &ClusterImage,
    ) -> Result<Decision, ApiError> {
        let name = command.link;
        let link = mirror_link(image, &name).filter(|link| link.id == command.link_id);
        let missing = || {
            let message = format!("The link {name:?} does not exist, or was deleted and created again.");
            ApiError::new(ErrorCode::ResourceNotFound, message)
        };
        let draft = link.as_ref().map(|link| Draft {
            link,
            image,
            records: Vec::new(),
        });
        let mut draft = draft.ok_or_else(missing);
        let results = match (command.change, &mut draft) {
            (MirrorChange::CreateLink(link), _) => {
                return Ok(decision(Vec::new(), create_link(context, &name, *link, image)?));
            }
            (MirrorChange::DeleteLink, Err(_)) => return Ok(decision(Vec::new(), Vec::new())),
            (_, Err(missing)) => return Err(missing.clone()),
            (MirrorChange::AlterLink { expected, link }, Ok(draft)) => {
                draft.alter_link(&expected, *link)?;
                Vec::new()
            }
            (MirrorChange::DeleteLink, Ok(draft)) => {
                draft.delete_link()?;
                Vec::new()
            }
            (MirrorChange::SyncTopics(topics), Ok(draft)) => self.sync_topics(context, draft, &topics)?,
            (MirrorChange::Fence(ids), Ok(draft)) => {
                draft.fence(context, ids);
                Vec::new()
            }
            (MirrorChange::LiftFences, Ok(draft)) => {
                draft.lift_fences();
                Vec::new()
            }
            (MirrorChange::RaiseEpochs { topic_id, least }, Ok(draft)) => {
                vec![draft.keep_lead(topic_id, least)?]
            }
            (MirrorChange::BeginPromotion(names), Ok(draft)) => draft.begin_promotion(names),
            (MirrorChange::CancelPromotion(names), Ok(draft)) => draft.cancel_promotion(names),
            (MirrorChange::BeginFailover(names), Ok(draft)) => draft.begin_failover(names),
            (MirrorChange::Complete(completions), Ok(draft)) => draft.complete(&completions)?,
            (
                MirrorChange::SetRollback {
                    topics,
                    is_in_rollback,
                },
                Ok(draft),
            ) => draft.set_rollback(topics, is_in_rollback),
            (MirrorChange::FollowAgain(names), Ok(draft)) => draft.follow_again(names, context.wall_clock),
            (MirrorChange::Stop(stops), Ok(draft)) => draft.stop(&stops),
            (MirrorChange::AllowTruncation(names), Ok(draft)) => draft.allow_truncation(names),
            (MirrorChange::Truncated(led), Ok(draft)) => vec![draft.truncated(led)?],
            (MirrorChange::SyncAcls(bindings), Ok(draft)) => draft.sync_acls(context, bindings)?,
            (MirrorChange::AdoptAcls(ids), Ok(draft)) => {
                draft.adopt_acls(context, &ids);
                Vec::new()
            }
            (MirrorChange::SetNotes(notes), Ok(draft)) => {
                draft.set_notes(notes)?;
                Vec::new()
            }
        };
        Ok(decision(results, draft?.records))
    }
}

fn decision(results: Vec<NamedResult<()>>, records: Vec<Record>) -> Decision {
    Decision {
        response: Response::Mirror(results),
        records,
    }
}
