//! The admin API. Any broker takes any request: it checks it against its image and the source, and passes the change to the controller.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use client::Cluster;
use config::MirrorLink;
use coordinator::VisibleTopics;
use metadata::controller::MirrorChange;
use metadata::image::ClusterImage;
use mirror::status::{Partitions, merge};
use mirror::topics::AdoptionBackoff;
use mirror::{LinkChange, MirrorRequest, MirrorResponse, Refusal, RollbackStep};
use reactor::join_all;
use reactor::mailbox;
use service_calls::{MirrorCall, ServiceJob};
use types::ErrorCode;

use super::catalog::{self, ConfigRefresh, SourceTopics, TopicsOutcome};
use super::host::Host;
use super::refusals::{
    check_no_rollback, find, invalid, lacks_mirrors, links_with, of_controller, of_source,
};
use super::status::{self, RoundStart};
use super::{local, rollback, source, source_acls, truncation};
use crate::jobs::{self, JobKind};

/// How long a request creates mirrors. It leaves time for the status within the 30 s of a command.
const CREATION_TIMEOUT: Duration = Duration::from_secs(15);
/// How long a promotion looks for new topics before it begins. The console waits 5 s.
const LISTING_TIMEOUT: Duration = Duration::from_secs(3);

type Answer = Result<MirrorResponse, Refusal>;

/// Runs as long as the main thread.
pub async fn serve(host: Rc<Host>, calls: mailbox::Receiver<ServiceJob<MirrorCall, MirrorResponse>>) {
    let respond = move |call: MirrorCall| {
        let host = host.clone();
        async move { answer(&host, call.request, &call.visible_topics).await }
    };
    jobs::serve(calls, kind_of, respond).await;
}

fn kind_of(call: &MirrorCall) -> JobKind {
    match call.request {
        MirrorRequest::Progress { .. } | MirrorRequest::LinkTask { .. } => JobKind::OfBroker,
        MirrorRequest::Status { .. } | MirrorRequest::Check(_) | MirrorRequest::Rehearse { .. } => {
            JobKind::Question
        }
        MirrorRequest::Rollback {
            step: RollbackStep::Describe | RollbackStep::Ends | RollbackStep::CheckDiscard,
            ..
        } => JobKind::Question,
        _ => JobKind::Change,
    }
}

async fn answer(host: &Host, request: MirrorRequest, visible: &VisibleTopics) -> Answer {
    let image = current_image(host).await?;
    let find = |link: &str, topics: &[String]| find(&image, link, topics, visible);
    match request {
        MirrorRequest::Progress { .. } | MirrorRequest::LinkTask { .. } => host.answer(request).await,
        MirrorRequest::Check(link) => {
            let (link, source) = reach(host, *link).await?;
            let report = Box::pin(catalog::check(&host.main, &host.node, &link, &source)).await;
            Ok(MirrorResponse::Check(Box::new(report.map_err(of_source)?)))
        }
        MirrorRequest::Create(link) => Box::pin(create(host, *link)).await,
        MirrorRequest::Alter { link, change } => alter(host, find(&link, &[])?, change).await,
        MirrorRequest::Pause { link } => {
            let link = find(&link, &[])?;
            let paused = MirrorLink {
                is_paused: true,
                ..link.clone()
            };
            replace(host, &link, paused).await
        }
        MirrorRequest::Resume {
            link,
            topics,
            truncates,
        } => {
            let link = find(&link, &topics)?;
            if truncates {
                Box::pin(truncation::permit(host, &image, &link, topics)).await?;
            }
            resume(host, &link).await
        }
        MirrorRequest::Rehearse { link, topics } => {
            let report = Box::pin(catalog::rehearse(host, &image, &find(&link, &topics)?, topics)).await;
            Ok(MirrorResponse::Rehearsal(Box::new(report)))
        }
        MirrorRequest::Promote { link, topics } => {
            check_no_rollback(&image, &link, &topics)?;
            Box::pin(promote(host, &find(&link, &topics)?, topics)).await
        }
        MirrorRequest::CancelPromotion { link, topics } => {
            change(
                host,
                &find(&link, &topics)?,
                MirrorChange::CancelPromotion(topics),
            )
            .await
        }
        MirrorRequest::Failover { link, topics } => {
            check_no_rollback(&image, &link, &topics)?;
            change(host, &find(&link, &topics)?, MirrorChange::BeginFailover(topics)).await
        }
        MirrorRequest::Rollback { link, topics, step } => {
            Box::pin(rollback::answer(
                host,
                &image,
                &find(&link, &topics)?,
                topics,
                step,
            ))
            .await
        }
        MirrorRequest::Delete { link } => change(host, &find(&link, &[])?, MirrorChange::DeleteLink).await,
        MirrorRequest::Status {
            link,
            topics,
            with_partitions,
        } => {
            let links = match link {
                Some(link) => vec![find(&link, &topics)?],
                None => links_with(&image, &topics)?,
            };
            let listed = if with_partitions {
                Partitions::All
            } else {
                Partitions::Worst
            };
            let facts = join_all(
                links
                    .into_iter()
                    .map(|link| status::facts(host, &image, link, &topics)),
            )
            .await;
            Ok(MirrorResponse::Status(
                facts.into_iter().map(|facts| merge(facts, listed)).collect(),
            ))
        }
    }
}

/// Validates a user's settings, and connects to their source. Returns them with the source's cluster id.
async fn reach(host: &Host, link: MirrorLink) -> Result<(MirrorLink, Cluster), Refusal> {
    link.validate().map_err(invalid)?;
    let connecting = source::connect(&host.node, &link.source, link.config_file.as_deref());
    let (source, source_cluster_id) = Box::pin(connecting).await.map_err(of_source)?;
    let link = MirrorLink {
        source_cluster_id,
        is_closed: false,
        ..link
    };
    Ok((link, source))
}

/// The link's task creates the same mirrors at the same time, and finishes what takes too long here.
async fn create(host: &Host, link: MirrorLink) -> Answer {
    // A controller of an earlier release cannot read the command, and the user would be told that there is no controller.
    metadata::controller::check_mirror_support(&*current_image(host).await?).map_err(of_controller)?;
    let began = reactor::now();
    let (link, source) = reach(host, link).await?;
    check_acls(host, &link, &source).await?;
    let topics = catalog::list_source_topics(&source, &link)
        .await
        .map_err(of_source)?;
    change(host, &link, MirrorChange::CreateLink(Box::new(link.clone()))).await?;
    // The controller has chosen the link's id.
    let link = find(
        &*current_image(host).await?,
        &link.name,
        &[],
        &VisibleTopics::default(),
    )?;
    let left = (began + CREATION_TIMEOUT).saturating_since(reactor::now());
    let outcome = create_mirrors(host, &link, &source, topics, left).await;
    let image = current_image(host).await?;
    let mut facts = status::facts(host, &image, link, &[]).await;
    if let Some(outcome) = outcome {
        facts.link_task.problems.extend(outcome.problems());
        facts.link_task.omissions.extend(outcome.omissions());
    }
    Ok(MirrorResponse::Status(vec![merge(facts, Partitions::Worst)]))
}

async fn check_acls(host: &Host, link: &MirrorLink, source: &Cluster) -> Result<(), Refusal> {
    let listed = Box::pin(source_acls::list(&host.node, link, source)).await;
    listed.map(drop).map_err(of_source)
}

/// `None` after the timeout.
async fn create_mirrors(
    host: &Host,
    link: &MirrorLink,
    source: &Cluster,
    mut topics: SourceTopics,
    timeout: Duration,
) -> Option<TopicsOutcome> {
    let (main, node, mut backoff) = (&host.main, &host.node, AdoptionBackoff::default());
    let syncing = async {
        let upcoming = catalog::upcoming_topics(main, link, &topics).await;
        if !upcoming.is_empty() {
            let protecting = catalog::protect_upcoming(main, node, source, link, upcoming);
            topics.obstacle = Box::pin(protecting).await.err();
        }
        let syncing = catalog::sync_topics(
            main,
            node,
            source,
            link,
            &topics,
            ConfigRefresh::None,
            &mut backoff,
        );
        Box::pin(syncing).await
    };
    reactor::timeout(timeout, Box::pin(syncing)).await.ok()
}

async fn alter(host: &Host, before: MirrorLink, change: LinkChange) -> Answer {
    let mut link = before.clone();
    link.source = change.source.unwrap_or(link.source);
    link.topics = change.topics.unwrap_or(link.topics);
    link.excluded_topics = change.excluded_topics.unwrap_or(link.excluded_topics);
    link.skips_acls = change.skips_acls.unwrap_or(link.skips_acls);
    if let Some(file) = change.config_file {
        link.config_file = Some(file).filter(|file| !file.is_empty());
    }
    if let Some(rate) = change.bytes_per_second {
        link.bytes_per_second = Some(rate).filter(|rate| *rate > 0);
    }
    link.validate().map_err(invalid)?;
    let needs_acls = before.skips_acls && !link.skips_acls;
    if needs_acls || (&link.source, &link.config_file) != (&before.source, &before.config_file) {
        let source = host.source(&link, None).await.map_err(of_source)?;
        check_acls(host, &link, &source).await?;
    }
    replace(host, &before, link).await
}

async fn resume(host: &Host, link: &MirrorLink) -> Answer {
    let resumed = MirrorLink {
        is_paused: false,
        ..link.clone()
    };
    let done = replace(host, link, resumed).await?;
    // The end of a pause begins all rounds by itself.
    if !link.is_paused {
        status::ask_controller(host, link, RoundStart::Now).await;
    }
    Ok(done)
}

async fn promote(host: &Host, link: &MirrorLink, topics: Vec<String>) -> Answer {
    if let Some(message) = mirror::promotion::refusal(link) {
        return Err(Refusal::new(ErrorCode::PolicyViolation, message));
    }
    // The promotion closes the link, so the source's newest topics get their mirrors now. If the source does not answer, the
    // promotion waits for it, and the status lists such topics.
    if topics.is_empty()
        && !link.is_closed
        && let Ok(Ok((source, found))) =
            reactor::timeout(LISTING_TIMEOUT, host.list_source_topics(link)).await
    {
        match create_mirrors(host, link, &source, found, CREATION_TIMEOUT).await {
            Some(outcome) if outcome.is_complete => {}
            outcome => {
                return Err(lacks_mirrors(
                    outcome.map(|outcome| outcome.problems()).unwrap_or_default(),
                ));
            }
        }
    }
    change(host, link, MirrorChange::BeginPromotion(topics)).await
}

async fn replace(host: &Host, before: &MirrorLink, link: MirrorLink) -> Answer {
    let (expected, link) = (Box::new(before.clone()), Box::new(link));
    change(host, before, MirrorChange::AlterLink { expected, link }).await
}

/// A change that applies to some of its topics has succeeded. The status shows the phase of each.
async fn change(host: &Host, link: &MirrorLink, change: MirrorChange) -> Answer {
    let results = host.change(link, change).await.map_err(of_controller)?;
    let has_succeeded = results.iter().any(|topic| topic.result.is_ok());
    match results.into_iter().find_map(|topic| topic.result.err()) {
        Some(error) if !has_succeeded => Err(of_controller(error)),
        _ => Ok(MirrorResponse::Done),
    }
}

async fn current_image(host: &Host) -> Result<Arc<ClusterImage>, Refusal> {
    local::image(&host.main).await.ok_or_else(Refusal::busy)
}
