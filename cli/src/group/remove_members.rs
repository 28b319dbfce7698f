//! `ringlog group remove-members`.

use std::cell::Cell;

use clap::Args;
use client::{AskError, Cluster, refused, retry, text};
use kafka_protocol::messages::leave_group_request::MemberIdentity;
use kafka_protocol::messages::{GroupId, LeaveGroupRequest};
use serde_json::json;
use types::ErrorCode;

use super::described::described_group;
use crate::target::Target;
use crate::{CliError, output};

/// The beginning of the reason, which the broker logs and shows (KIP-800).
const REASON: &str = "removed by an administrator";

#[derive(Debug, Args)]
pub struct RemoveMembers {
    #[arg(value_name = "GROUP")]
    group: String,
    #[command(flatten)]
    members: Members,
    /// Why: for the broker's log, and for the rebalances that `ringlog group describe` shows.
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Args)]
#[group(required = true, multiple = true)]
struct Members {
    /// A member id; can be repeated.
    #[arg(long = "member", value_name = "ID")]
    ids: Vec<String>,
    /// The group.instance.id of a static member; can be repeated.
    #[arg(long = "instance", value_name = "ID")]
    instances: Vec<String>,
    /// All members.
    #[arg(long, conflicts_with_all = ["ids", "instances"])]
    all: bool,
}

/// A member, as the request names it: by its instance id if that is known, because its member id changes with every
/// restart.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Member {
    Dynamic(String),
    Static(String),
}

impl Member {
    fn identity(&self) -> MemberIdentity {
        match self {
            Member::Dynamic(id) => MemberIdentity::default().with_member_id(text(id)),
            Member::Static(instance) => {
                MemberIdentity::default().with_group_instance_id(Some(text(instance)))
            }
        }
    }

    fn id(&self) -> &str {
        match self {
            Member::Dynamic(id) | Member::Static(id) => id,
        }
    }
}

impl RemoveMembers {
    pub fn run(self) -> Result<(), CliError> {
        let results = self.target.run(async |cluster| {
            let members = self.members.find(&cluster, &self.group).await?;
            match members.is_empty() {
                true => Ok(Vec::new()),
                false => Ok(self.remove(&cluster, members).await?),
            }
        })?;
        let removed: Vec<&str> = results
            .iter()
            .filter(|(_, result)| result.is_ok())
            .map(|(member, _)| member.id())
            .collect();
        output::emit(
            self.target.json,
            || json!({"group": self.group, "removed": removed}),
            || match results.is_empty() {
                true => format!("group {} has no members", self.group),
                false => {
                    let lines = removed.iter().map(|id| format!("removed member {id}"));
                    lines.collect::<Vec<_>>().join("\n")
                }
            },
        );
        let errors = results.iter().filter_map(|(_, result)| result.as_ref().err());
        for error in errors {
            output::note(&format!("ringlog: {error}"));
        }
        match results.len() - removed.len() {
            0 => Ok(()),
            failed => Err(CliError::Some {
                failed,
                total: results.len(),
                what: "removals",
            }),
        }
    }

    /// Removes all members with one request, so that the group rebalances once.
    async fn remove(
        &self,
        cluster: &Cluster,
        members: Vec<Member>,
    ) -> Result<Vec<(Member, Result<(), AskError>)>, AskError> {
        let reason = match &self.reason {
            Some(reason) => format!("{REASON}: {reason}"),
            None => REASON.to_owned(),
        };
        let identity = |member: &Member| member.identity().with_reason(Some(text(&reason)));
        let request = LeaveGroupRequest::default()
            .with_group_id(GroupId(text(&self.group)))
            .with_members(members.iter().map(identity).collect());
        // After a lost response, a member may be unknown because the first attempt removed it.
        let may_be_removed = Cell::new(false);
        let answer = retry(cluster.timeout(), async || {
            let coordinator = cluster.coordinator(&self.group).await?;
            let answer = cluster
                .ask_broker(coordinator, &request)
                .await
                .and_then(|answer| {
                    refused(format!("group {}", self.group), answer.error_code, None)?;
                    Ok(answer)
                });
            if answer.as_ref().is_err_and(AskError::leaves_outcome_open) {
                may_be_removed.set(true);
            }
            answer
        })
        .await?;
        if answer.members.len() != members.len() {
            return Err(AskError::Incomplete {
                what: "LeaveGroup",
                lacks: "some of the members".to_owned(),
            });
        }
        let results = members.into_iter().zip(answer.members).map(|(member, answer)| {
            let result = refused(format!("member {}", member.id()), answer.error_code, None);
            let is_gone = result.as_ref().err().and_then(AskError::code) == Some(ErrorCode::UnknownMemberId);
            match is_gone && may_be_removed.get() {
                true => (member, Ok(())),
                false => (member, result),
            }
        });
        Ok(results.collect())
    }
}

impl Members {
    async fn find(&self, cluster: &Cluster, group: &str) -> Result<Vec<Member>, AskError> {
        if !self.all {
            let ids = self.ids.iter().cloned().map(Member::Dynamic);
            let instances = self.instances.iter().cloned().map(Member::Static);
            return Ok(ids.chain(instances).collect());
        }
        let found = described_group(cluster, group).await?.group;
        if &*found.group_state == "Dead" {
            refused(format!("group {group}"), ErrorCode::GroupIdNotFound.code(), None)?;
        }
        let member =
            |member: kafka_protocol::messages::describe_groups_response::DescribedGroupMember| match member
                .group_instance_id
            {
                Some(instance) => Member::Static(instance.to_string()),
                None => Member::Dynamic(member.member_id.to_string()),
            };
        Ok(found.members.into_iter().map(member).collect())
    }
}
