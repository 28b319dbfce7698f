//! The loops that copy everything but the records. A loop keeps its client of the source only after a round in which that has worked.

use std::time::Duration;

use client::Cluster;
use mirror::topics::AdoptionBackoff;
use mirror::{GroupsStatus, Problem, TopicProblem};
use reactor::sync::Notify;
use types::LeanCollect;

use super::reports::Subtask;
use super::task::{LinkTask, LinkView};
use crate::mirror::catalog::{self, AccessOutcome, ConfigRefresh, TopicsOutcome};
use crate::mirror::groups::{GroupCopier, GroupsOutcome};
use crate::mirror::host::Host;

/// Offsets are younger than 10 s even if one round fails.
const GROUPS_INTERVAL: Duration = Duration::from_secs(3);
/// For new topics and partitions, which cost the source one Metadata request.
pub(super) const METADATA_INTERVAL: Duration = Duration::from_secs(5);
/// For configs, ACLs and quotas. Redpanda's mirror has the same.
const SETTINGS_INTERVAL: Duration = Duration::from_secs(30);

pub async fn copy_topics(host: &Host, link_task: &LinkTask) {
    let (mut kept, mut last) = (None, TopicsOutcome::default());
    let mut backoff = AdoptionBackoff::default();
    let mut configs_due_at = reactor::now();
    // The link's selection may have changed, and with it the DENYs that its topics need.
    link_task.upcoming.take();
    loop {
        let (view, began) = (link_task.view(), reactor::now());
        if link_task.are_configs_due.take() {
            configs_due_at = began;
        }
        let are_configs_due = began >= configs_due_at;
        let configs = match (are_configs_due, view.promoting.is_empty()) {
            (true, _) => ConfigRefresh::All,
            (false, true) => ConfigRefresh::None,
            (false, false) => ConfigRefresh::Named(view.promoting.clone()),
        };
        let failure = match topics_round(host, link_task, &view, &mut kept, configs, &mut backoff).await {
            Ok(mut outcome) => {
                if are_configs_due && !outcome.has_lost_source {
                    configs_due_at = began + host.interval(SETTINGS_INTERVAL);
                }
                let refreshed = outcome.current.intersection(&view.promoting);
                link_task.rounds.borrow_mut().configs =
                    refreshed.map(|name| (name.clone(), began)).lean_collect();
                link_task.rounds.borrow_mut().leaves_topics_behind = !outcome.unmirrored.is_empty();
                outcome.inherit(&last);
                last = outcome;
                None
            }
            Err(problem) => {
                catalog::lift_fences(&host.main, &view.link).await;
                Some(of_link(problem))
            }
        };
        // The problems of single topics outlast an outage of the source. Those of the link are older than the failure.
        let mut problems = last.problems();
        problems.retain(|found| failure.is_none() || found.topic.is_some());
        problems.extend(failure);
        host.reports
            .report(&view.link, Subtask::Topics, problems, Some(last.omissions()));
        pause(host, &link_task.topics_due, METADATA_INTERVAL).await;
    }
}

async fn topics_round(
    host: &Host,
    link_task: &LinkTask,
    view: &LinkView,
    kept: &mut Option<Cluster>,
    configs: ConfigRefresh,
    backoff: &mut AdoptionBackoff,
) -> Result<TopicsOutcome, Problem> {
    let source = host.source(&view.link, kept.take()).await?;
    let mut topics = catalog::list_source_topics(&source, &view.link).await?;
    let upcoming = catalog::upcoming_topics(&host.main, &view.link, &topics).await;
    if !upcoming.is_subset(&link_task.upcoming.borrow()) {
        let _turn = link_task.access_turn.reserve(1).await;
        let protecting =
            catalog::protect_upcoming(&host.main, &host.node, &source, &view.link, upcoming.clone());
        topics.obstacle = Box::pin(protecting).await.err();
    }
    if topics.obstacle.is_none() {
        link_task.upcoming.replace(upcoming);
    }
    let syncing = catalog::sync_topics(
        &host.main, &host.node, &source, &view.link, &topics, configs, backoff,
    );
    let outcome = Box::pin(syncing).await;
    *kept = (!outcome.has_lost_source).then_some(source);
    Ok(outcome)
}

pub async fn copy_access(host: &Host, link_task: &LinkTask) {
    let mut kept = None;
    loop {
        let (view, began) = (link_task.view(), reactor::now());
        let (problems, omissions, is_complete) = match access_round(host, link_task, &view, &mut kept).await {
            Ok(outcome) => (outcome.problems, Some(outcome.omissions), outcome.is_complete),
            Err(problem) => (vec![of_link(problem)], None, false),
        };
        // An outage is no result: a promotion would end without the last changes of ACLs.
        if kept.is_some() {
            link_task.rounds.borrow_mut().access = Some(began);
        }
        host.reports
            .report(&view.link, Subtask::Access, problems, omissions);
        let interval = if is_complete {
            SETTINGS_INTERVAL
        } else {
            METADATA_INTERVAL
        };
        pause(host, &link_task.access_due, interval).await;
    }
}

async fn access_round(
    host: &Host,
    link_task: &LinkTask,
    view: &LinkView,
    kept: &mut Option<Cluster>,
) -> Result<AccessOutcome, Problem> {
    let source = host.source(&view.link, kept.take()).await?;
    let _turn = link_task.access_turn.reserve(1).await;
    let mut upcoming = link_task.upcoming.borrow().clone();
    // `mirror create` makes the first mirrors itself, so no pass may bring an ALLOW without their DENYs.
    if catalog::needs_upcoming_topics(&view.link) {
        let topics = catalog::list_source_topics(&source, &view.link).await?;
        upcoming.extend(catalog::upcoming_topics(&host.main, &view.link, &topics).await);
    }
    let syncing = catalog::sync_access(&host.main, &host.node, &source, &view.link, upcoming);
    let outcome = Box::pin(syncing).await;
    *kept = (!outcome.has_lost_source).then_some(source);
    Ok(outcome)
}

/// A failover interrupts the running round, and clamps only when the round's commits have ended. Timeline of the loss otherwise: a round
/// reads offset 120 from the source. The failover finds offset 90 here, and the log ends at 100. The round commits 120, and the group
/// skips the first 20 new records. A later round knows of the failover, and writes nothing for its topics.
pub async fn copy_groups(host: &Host, link_task: &LinkTask) {
    let (mut copier, mut local) = (GroupCopier::default(), None);
    loop {
        copier.settle().await;
        let before = link_task.view();
        link_task.settled.replace(before.failing_over.clone());
        let is_outdated =
            |view: &LinkView| !view.reads_as(&before) || !view.failing_over.is_subset(&before.failing_over);
        let rounds = groups_rounds(host, link_task, &mut copier, &mut local);
        link_task.read_until(is_outdated, rounds).await;
    }
}

async fn groups_rounds(
    host: &Host,
    link_task: &LinkTask,
    copier: &mut GroupCopier,
    local: &mut Option<Cluster>,
) {
    let mut kept = None;
    loop {
        let (view, began) = (link_task.view(), reactor::now());
        let (problems, omissions) = match groups_round(host, &view, copier, local, &mut kept).await {
            Ok(outcome) => {
                let complete_since = outcome.has_all_topics().then_some(began);
                if outcome.is_complete {
                    let mut rounds = link_task.rounds.borrow_mut();
                    rounds.groups = Some(began);
                    rounds.lacking_offsets = outcome.lacking_topics;
                }
                let groups = GroupsStatus {
                    copied_count: outcome.copied_count,
                    age_seconds: None,
                    moved: outcome.moved,
                    in_both_clusters: outcome.in_both_clusters,
                    held_back_by: outcome.held_back_by,
                };
                host.reports.set_groups(&view.link, groups, complete_since);
                (outcome.problems, Some(outcome.omissions))
            }
            Err(problem) => (vec![problem], None),
        };
        let problems = problems.into_iter().map(of_link).collect();
        host.reports
            .report(&view.link, Subtask::Groups, problems, omissions);
        pause(host, &link_task.groups_due, GROUPS_INTERVAL).await;
    }
}

async fn groups_round(
    host: &Host,
    view: &LinkView,
    copier: &mut GroupCopier,
    local: &mut Option<Cluster>,
    kept: &mut Option<Cluster>,
) -> Result<GroupsOutcome, Problem> {
    let source = host.source(&view.link, kept.take()).await;
    let local = host.local(local).await?;
    if source.is_err() {
        Box::pin(copier.round_without_source(&host.main, local, &view.link)).await;
    }
    let source = source?;
    let outcome = Box::pin(copier.round(&host.main, &source, local, &view.link)).await;
    *kept = (!outcome.has_lost_source).then_some(source);
    Ok(outcome)
}

async fn pause(host: &Host, due: &Notify, interval: Duration) {
    let _due_or_timeout = reactor::timeout(host.interval(interval), due.notified()).await;
}

fn of_link(problem: Problem) -> TopicProblem {
    TopicProblem { topic: None, problem }
}
