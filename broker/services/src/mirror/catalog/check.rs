//! `ringlog mirror check`: plans a link as its first pass would, and measures the source. It changes nothing in either cluster.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use client::{Cluster, Topic};
use config::{MirrorLink, REMOTE_STORAGE_ENABLE};
use futures_util::future::{join, join4, join5};
use metadata::image::ClusterImage;
use mirror::access::AclScope;
use mirror::topics::SCHEMAS;
use mirror::{CheckReport, Omission, Problem, ProblemKind, TopicProblem, listed};
use node::Node;
use reactor::Instant;
use shard::Router;
use types::{LeanCollect, LeanSort};

use super::access::read_acls;
use super::plan::{Change, Plan, with_view};
use super::sizes::{LocalState, Sizes};
use super::source_topics::list_source_topics;
use super::{AccessOutcome, ConfigRefresh, SourceTopics, leftovers, probe, quotas, sample};
use crate::mirror::local;

/// For all questions to the source together. The read of records and the questions to this cluster follow, and end within 20 s.
pub(super) const QUESTIONS_TIMEOUT: Duration = Duration::from_secs(15);
const LOCAL_TIMEOUT: Duration = Duration::from_secs(2);
/// A guess: DescribeLogDirs takes about 25 bytes for each replica, and a fetch may bring one large batch.
pub(super) const RESPONSE_BYTES_MAX: usize = 128 << 20;

/// Fails only if the source does not list its topics. All other findings are in the report.
pub async fn check(
    main: &Rc<Router>,
    node: &Arc<Node>,
    link: &MirrorLink,
    source: &Cluster,
) -> Result<CheckReport, Problem> {
    let deadline = reactor::now() + QUESTIONS_TIMEOUT;
    let topics = until(deadline, list_source_topics(source, link)).await;
    let topics = topics.unwrap_or_else(|| Err(too_slow("topics")))?;
    let stopping = || {
        Problem::new(
            ProblemKind::Other,
            "The broker is stopping.",
            "Repeat the command.",
        )
    };
    let image = local::image(main).await.ok_or_else(stopping)?;

    let mut plan = Plan::new(node, &image, link, &topics, &ConfigRefresh::None);
    // A broker answers the requests of one connection in order, so the slow questions get connections of their own.
    let [for_configs, for_sizes, for_records] =
        [(); 3].map(|()| source.beside_with_limit(source.timeout(), RESPONSE_BYTES_MAX));
    let ((mut report, unusable), configs, unreadable, usage, ranges) = join5(
        join(
            Box::pin(check_settings(node, &image, link, source, &topics, deadline)),
            Box::pin(probe::brokers(node, link, source, &topics, deadline)),
        ),
        until(deadline, plan.read_configs(main, node, &for_configs)),
        until(deadline, source.unreadable_topics()),
        until(deadline, for_sizes.usage()),
        Box::pin(sample::ranges(&for_records, &topics, deadline)),
    )
    .await;
    let (changes, mut outcome) = (plan.changes, plan.outcome);
    for problem in unusable {
        outcome.report(None, problem);
    }
    if configs.is_none() {
        outcome.report(None, too_slow("configs"));
    }
    let unreadable = unreadable.and_then(Result::ok).unwrap_or_default();
    for name in unreadable.iter().filter(|name| topics.selection.has_topic(name)) {
        outcome.report(Some(name.as_str()), sample::read_denied());
    }
    for name in topics
        .unavailable()
        .filter(|name| topics.selection.has_topic(name))
    {
        let cause = "The source lists the topic, but not its partitions.";
        let remedy = "Check the source's brokers, and repeat the command.";
        outcome.report(Some(name), Problem::new(ProblemKind::NoLeader, cause, remedy));
    }

    let planned = changes
        .iter()
        .filter_map(|change| Some((topics.get(&change.topic.name)?, change)));
    let planned: Vec<(&Topic, &Change)> = planned.collect();
    let readable = planned.iter().map(|(topic, _)| *topic);
    let readable: Vec<&Topic> = readable
        .filter(|topic| !unreadable.contains(&topic.name))
        .collect();
    let reading = Box::pin(sample::read(
        &for_records,
        &readable,
        &ranges,
        link.bytes_per_second,
    ))
    .await;
    for (name, problem) in reading.problems {
        outcome.report(Some(name.as_str()), problem);
    }
    report.problems.extend(outcome.problems());
    report.omissions.extend(outcome.omissions());
    report.measured_bytes_per_second = reading.bytes_per_second;

    let here = until(
        reactor::now() + LOCAL_TIMEOUT,
        LocalState::ask(main, node, &planned),
    )
    .await;
    let here = here.unwrap_or_default();
    let sizes = Sizes {
        usage: usage.and_then(Result::ok),
        ranges,
        local_ends: here.ends,
        sample: reading.sample,
        is_estimated: false,
        unknown: Vec::new(),
    };
    add_topics(&mut report, &planned, sizes, here.free_bytes);
    let broker_count = image.active_brokers().count().max(1) as u64;
    report.estimate_duration(
        link.bytes_per_second
            .map(|limit| limit.saturating_mul(broker_count)),
    );
    Ok(report)
}

/// The output of the future, if it comes before the deadline.
pub(super) fn until<T>(
    deadline: Instant,
    future: impl Future<Output = T>,
) -> impl Future<Output = Option<T>> {
    // Boxed, because the check contains many futures.
    let future = Box::pin(future);
    async move { reactor::timeout_at(deadline, future).await.ok() }
}

/// The part of the report that is not about topics.
async fn check_settings(
    node: &Node,
    image: &ClusterImage,
    link: &MirrorLink,
    source: &Cluster,
    topics: &SourceTopics,
    deadline: Instant,
) -> CheckReport {
    let selection = &topics.selection;
    let names = topics.all().iter().map(|topic| topic.name.clone());
    let scope = AclScope {
        link,
        selection,
        topics: names.filter(|name| selection.has_topic(name)).lean_collect(),
        upcoming: Default::default(),
    };
    let (mut of_acls, mut of_quotas) = (AccessOutcome::default(), AccessOutcome::default());
    let (acls, wanted_quotas, groups, mut left) = join4(
        until(deadline, read_acls(node, source, &scope, &mut of_acls)),
        until(deadline, quotas::read(source, link, &mut of_quotas)),
        until(deadline, source.groups(&[], &[])),
        Box::pin(leftovers::find(source, image, deadline)),
    )
    .await;
    let mut report = CheckReport {
        source_cluster_id: topics.cluster_id().to_owned(),
        source_broker_count: count(source.brokers().len()),
        ..CheckReport::default()
    };
    let omissions = &mut report.omissions;
    if scope.topics.is_empty() {
        let reason = "The source lists no topic that the link selects. Check --topic, and the ACLs of the link's principal.";
        omissions.push(Omission::of_link("all topics", reason));
    } else if topics.get(SCHEMAS).is_some() && !selection.has_topic(SCHEMAS) {
        let reason = "The link does not select the topic of the schema registry. Select it if the records name schemas.";
        omissions.push(Omission::of_topic(SCHEMAS, "the schemas", reason));
    }
    left.may_have_acls = !matches!(acls, Some(None)) || !of_acls.problems.is_empty();
    if acls.is_none() {
        of_acls.fail(too_slow("ACLs"));
    }
    report.problems = of_acls.problems;
    omissions.extend(of_acls.omissions);
    // The records are copied without quotas, so their problems do not fail the check.
    if wanted_quotas.is_none() {
        of_quotas.fail(too_slow("quotas"));
    }
    for TopicProblem { problem, .. } in of_quotas.problems {
        omissions.push(Omission::of_link("quotas", problem.to_string()));
    }
    omissions.extend(of_quotas.omissions);
    if let Some(acls) = acls.flatten() {
        report.acl_count = count(acls.bindings.len());
        if !acls.beyond_selection.is_empty() {
            omissions.push(Omission::of_link(
                format!("a limit of the ACLs {} to the selected topics", listed(&acls.beyond_selection)),
                "They are copied as they are, and also apply to other topics here. If that is wrong, create the link with --no-acls.",
            ));
        }
    }
    if let Some(wanted) = wanted_quotas.flatten() {
        let conflicts = quotas::plan(image, link, &wanted, omissions).conflicts;
        report.quota_count = count(wanted.len() - conflicts.len());
    }
    match groups {
        Some(Ok(groups)) => report.group_count = count(groups.iter().filter(|group| selection.has_group(&group.id)).count()),
        _ => omissions.push(Omission::of_link(
            "the groups, in this report's numbers",
            "Not all brokers of the source have listed their groups. The link copies their offsets when the brokers answer.",
        )),
    }
    left.cluster_id = topics.cluster_id().to_owned();
    omissions.extend(with_view(node, image, |view| left.omissions(view)));
    report
}

fn add_topics(
    report: &mut CheckReport,
    planned: &[(&Topic, &Change)],
    mut sizes: Sizes,
    free_bytes: Option<u64>,
) {
    report.topics = planned
        .iter()
        .map(|(topic, change)| sizes.measure(topic, change))
        .collect();
    report.topics.lean_sort_by(|a, b| a.name.cmp(&b.name));
    report.is_size_estimated = sizes.is_estimated;
    if !sizes.unknown.is_empty() {
        let what = format!(
            "the partitions {}, in this report's numbers",
            listed(&sizes.unknown)
        );
        let reason =
            "Their leaders have not sent their offsets. The link copies them when the leaders answer.";
        report.omissions.push(Omission::of_link(what, reason));
    }
    let mut tiered = BTreeSet::new();
    for (topic, change) in planned {
        if change
            .topic
            .local_configs
            .iter()
            .any(|(name, _)| name == REMOTE_STORAGE_ENABLE)
        {
            tiered.insert(topic.name.as_str());
        }
    }
    if let Some(free_bytes) = free_bytes {
        report.compare_room(|name| tiered.contains(name), free_bytes);
    }
}

pub(super) fn too_slow(what: &str) -> Problem {
    Problem::new(
        ProblemKind::Unreachable,
        format!(
            "The source has not listed its {what} within {} s.",
            QUESTIONS_TIMEOUT.as_secs()
        ),
        "Check the source's load, and repeat the command.",
    )
}

fn count(count: usize) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}
