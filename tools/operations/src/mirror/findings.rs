//! The findings about a link: problems with their remedies, waits, losses and omissions.
//!
//! Topics with the same finding share it, so that an outage of the source is one paragraph and not thousands.

use std::collections::BTreeMap;

use client::problem_name;
use mirror::{
    CheckReport, Concern, ConcernKind, LinkStatus, Omission, Problem, ProblemKind, Rehearsal, TopicProblem,
    TopicStatus,
};
use types::LeanSort;

use super::text::{self, capped};
use crate::{Style, listed};

/// The most problems of one kind that are shown. For further problems, only the topics are named.
const CAUSES_MAX: usize = 3;

/// A problem or remark about a link, as shown to the user. Its texts may quote the source, so they are
/// escaped where they are shown.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    pub style: Style,
    pub title: String,
    pub details: Vec<String>,
    /// Advice for the user, with commands between backticks.
    pub remedy: Option<String>,
}

impl Finding {
    fn new(style: Style, title: impl Into<String>, details: impl IntoIterator<Item = String>) -> Finding {
        Finding {
            style,
            title: title.into(),
            details: capped(details),
            remedy: None,
        }
    }

    fn advising(self, remedy: impl Into<String>) -> Finding {
        Finding {
            remedy: Some(remedy.into()),
            ..self
        }
    }

    fn if_detailed(self) -> Option<Finding> {
        (!self.details.is_empty()).then_some(self)
    }

    /// The title, and the indented rest.
    pub fn lines(&self) -> Vec<String> {
        let mut lines = vec![self.title.clone()];
        lines.extend(self.details.iter().map(|detail| format!("  {detail}")));
        lines.extend(self.remedy.iter().map(|remedy| format!("  to do: {remedy}")));
        lines
    }
}

/// The worst first.
pub fn of_link(status: &LinkStatus) -> Vec<Finding> {
    let mut found = stray_writes(status);
    found.extend(of_wait(status));
    let split = Finding::new(
        Style::Warning,
        "groups with members in both clusters, which process each record twice",
        status.groups.in_both_clusters.iter().cloned(),
    );
    found.extend(
        split
            .advising("Stop their members in one of the clusters.")
            .if_detailed(),
    );
    found.extend(of_failover(&status.topics));
    found.extend(omissions(&status.omissions));
    found
}

/// The reasons why a promotion or a failover has not ended.
pub fn of_wait(status: &LinkStatus) -> Vec<Finding> {
    let topics = || status.topics.iter();
    let of_topics = topics().filter_map(|topic| Some((Some(topic.name.as_str()), topic.problem.as_ref()?)));
    let mut found = problems(status.problems.iter().map(pair).chain(of_topics));
    let waits = topics().filter_map(|topic| Some((topic.waits_for.as_deref()?, Some(topic.name.as_str()))));
    let waits = grouped(waits).into_iter();
    let waits = waits.map(|(sentence, topics)| format!("{}: {sentence}", listed("topic", &topics)));
    found.extend(Finding::new(Style::Warning, "not writable yet", waits).if_detailed());
    found
}

pub fn of_check(report: &CheckReport) -> Vec<Finding> {
    let mut found = problems(report.problems.iter().map(pair));
    if report.topics.is_empty() && found.is_empty() {
        let remedy = "A pattern is a regular expression for the whole name, such as `orders-.*`. The source shows only the topics \
                      that the link's principal may describe.";
        found.push(Finding::new(Style::Warning, "the source has no topic to copy", None).advising(remedy));
    }
    found.extend(omissions(&report.omissions));
    found
}

/// A paragraph for each kind, the blockers first.
pub fn of_rehearsal(report: &Rehearsal) -> Vec<Finding> {
    let line = |concern: &Concern| match concern.detail.is_empty() {
        true => concern.name.clone(),
        false => format!("{}: {}", concern.name, concern.detail),
    };
    let mut found = Vec::new();
    for (style, label, concerns) in [
        (Style::Bad, "blocker", &report.blockers),
        (Style::Warning, "warning", &report.warnings),
    ] {
        for kind in grouped(concerns.iter().map(|concern| (concern.kind, None))).into_keys() {
            let (title, remedy) = title_and_remedy(kind);
            let lines = concerns.iter().filter(|concern| concern.kind == kind).map(line);
            found.push(Finding {
                remedy: remedy.map(str::to_owned),
                ..Finding::new(style, format!("{label}: {title}"), lines)
            });
        }
    }
    found
}

fn title_and_remedy(kind: ConcernKind) -> (&'static str, Option<&'static str>) {
    match kind {
        ConcernKind::ActiveProducer => (
            "active producers on the source",
            Some("Stop them just before the promotion."),
        ),
        ConcernKind::OpenTransaction => (
            "open transactions on the source",
            Some("Commit or abort them there."),
        ),
        ConcernKind::NotCopied => ("topics that are not copied completely", None),
        ConcernKind::TopicLeftBehind => ("selected topics that have no mirror", None),
        ConcernKind::DeniedGroup => (
            "groups whose offsets the link may not read",
            Some("On the source, allow the link's principal DESCRIBE on them."),
        ),
        ConcernKind::GroupLeftBehind => (
            "groups whose offsets are not copied",
            Some("If they move, set their offsets with `ringlog group reset-offsets`."),
        ),
        ConcernKind::MissingUser => (
            "SCRAM users that this cluster lacks",
            Some("Copy their keys with `ringlog user import PATH`."),
        ),
        ConcernKind::BrokerSetting => (
            "broker settings that differ",
            Some("Set those here that clients rely on."),
        ),
        ConcernKind::Other => ("problems of the link", None),
    }
}

/// The loss that a failover of the read-only topics in `status` would cause.
pub fn loss(status: &LinkStatus) -> Finding {
    let mut mirrors = Vec::from_iter(status.topics.iter().filter(|topic| topic.phase.is_read_only()));
    mirrors.retain(|topic| topic.lag_records > 0 || topic.is_partial);
    mirrors.lean_sort_by_key(|topic| std::cmp::Reverse(topic.lag_records));
    let lags = mirrors
        .iter()
        .map(|topic| format!("topic {}: lag {}", topic.name, text::lag(topic.lag())));
    let unseen = "all that the source has got since its last response";
    // The link's lag also covers the topics that the user may not describe.
    let title = match text::records(status.lag()) {
        Some(records) => format!("the failover loses {records}, and {unseen}"),
        None => format!("the failover loses an unknown number of records: {unseen}"),
    };
    let mut loss = Finding::new(Style::Bad, title, lags);
    loss.details.push(text::groups(&status.groups));
    loss.details.push(
        "open transactions are aborted, and offsets beyond the end of a partition move back to it".to_owned(),
    );
    loss
}

/// The changes that the failovers of these topics have made.
pub fn of_failover(topics: &[TopicStatus]) -> Vec<Finding> {
    let reports = || {
        topics
            .iter()
            .filter_map(|topic| Some((&topic.name, topic.failover.as_ref()?)))
    };
    let aborted = reports().flat_map(|(topic, report)| {
        let all = report.aborted.iter();
        all.map(move |(partition, producer)| format!("{topic}-{partition}: producer {producer}"))
    });
    let clamps = |has_members: bool| {
        reports()
            .flat_map(|(_, report)| &report.clamps)
            .filter(move |clamp| clamp.has_members == has_members)
            .map(|clamp| {
                format!(
                    "group {}, {}-{}: from offset {} to {}",
                    clamp.group, clamp.topic, clamp.partition, clamp.from, clamp.to
                )
            })
    };
    let offline = reports()
        .flat_map(|(topic, report)| report.offline.iter().map(move |index| format!("{topic}-{index}")));
    let unlisted = reports().filter(|(_, report)| report.unlisted_count > 0);
    let unlisted = unlisted.map(|(topic, report)| format!("topic {topic}: {}", report.unlisted_count));
    let found = [
        Finding::new(Style::Warning, "the failover has aborted open transactions", aborted).advising(
            "Such a transaction may be committed in other partitions. Let Kafka Streams applications rebuild their state.",
        ),
        Finding::new(Style::Warning, "the failover has moved offsets of groups back", clamps(false))
            .advising("These groups have read or written records that this cluster may lack, so they repeat that work."),
        Finding::new(Style::Warning, "groups that were already running here, and may skip records", clamps(true))
            .advising("Unless their consumers have continued at the second offset, stop them and use `ringlog group reset-offsets`."),
        Finding::new(Style::Warning, "partitions without a leader at the failover, whose groups kept their offsets", offline)
            .advising("When they have leaders again, look for offsets beyond their ends with `ringlog group describe --all`."),
        Finding::new(Style::Plain, "further changes of the failover, which only the controller's log lists", unlisted),
    ];
    found.into_iter().filter_map(Finding::if_detailed).collect()
}

/// After a failover, the source's further records are mostly those that were never copied.
fn stray_writes(status: &LinkStatus) -> Vec<Finding> {
    let ranges = |is_failover: bool| {
        let topics = status
            .topics
            .iter()
            .filter(move |topic| topic.failover.is_some() == is_failover);
        topics.flat_map(|topic| {
            topic.stray_writes.iter().map(move |write| {
                let last = write.source_end.0.saturating_sub(1);
                format!(
                    "{}-{}: offsets {} to {last}",
                    topic.name, write.partition, write.promoted_at
                )
            })
        })
    };
    let (name, source) = (&status.link.name, &status.link.source);
    let end = format!("The alarm ends with `ringlog mirror delete {name}`.");
    let found = [
        Finding::new(Style::Bad, "stray writes: the source has got records after the promotion", ranges(false)).advising(format!(
            "Move any producer that still writes to {source} to this cluster, and bring the records over with `ringlog copy`. {end}"
        )),
        Finding::new(Style::Bad, "records of the source that never arrived here, because of the failover", ranges(true)).advising(format!(
            "Keep producers away from {source}. Bring the records over with `ringlog copy`, or let a link with --failback save them \
             in a file there. {end}"
        )),
    ];
    found.into_iter().filter_map(Finding::if_detailed).collect()
}

fn pair(found: &TopicProblem) -> (Option<&str>, &Problem) {
    (found.topic.as_deref(), &found.problem)
}

/// A problem without a topic concerns the link, and is always shown.
fn problems<'a>(all: impl Iterator<Item = (Option<&'a str>, &'a Problem)>) -> Vec<Finding> {
    let mut groups = Vec::from_iter(grouped(all.map(|(topic, problem)| (problem, topic))));
    groups.lean_sort_by_key(|(_, topics)| !topics.is_empty());
    let mut found = Vec::new();
    let mut by_kind: BTreeMap<ProblemKind, (usize, Vec<&str>)> = BTreeMap::new();
    for (problem, topics) in groups {
        let (shown_count, others) = by_kind.entry(problem.kind).or_default();
        if *shown_count >= CAUSES_MAX && !topics.is_empty() {
            others.extend(topics);
            continue;
        }
        *shown_count += 1;
        let subject = if topics.is_empty() {
            "the link".to_owned()
        } else {
            listed("topic", &topics)
        };
        let title = format!("problem of {subject}: {}", problem_name(problem.kind));
        found.push(Finding::new(Style::Bad, title, [problem.cause.clone()]).advising(&problem.remedy));
    }
    for (kind, (_, others)) in by_kind.into_iter().filter(|(_, (_, others))| !others.is_empty()) {
        let title = format!("problem of {}: {}", listed("topic", &others), problem_name(kind));
        found.push(Finding::new(
            Style::Bad,
            title,
            ["The JSON has the cause for each topic.".to_owned()],
        ));
    }
    found
}

fn omissions(all: &[Omission]) -> Option<Finding> {
    let keyed = all
        .iter()
        .map(|omission| ((&omission.what, &omission.reason), omission.topic.as_deref()));
    let mut groups = Vec::from_iter(grouped(keyed));
    groups.lean_sort_by_key(|(_, topics)| !topics.is_empty());
    // Each omission of the cluster needs its own work, so only those of topics are capped.
    let of_cluster = groups.partition_point(|(_, topics)| topics.is_empty());
    let mut lines = groups
        .iter()
        .map(|((what, reason), topics)| match topics.is_empty() {
            true => format!("{what}: {reason}"),
            false => format!("{what}, of {}: {reason}", listed("topic", topics)),
        });
    let mut details: Vec<String> = lines.by_ref().take(of_cluster).collect();
    details.extend(capped(lines));
    let found = Finding {
        details,
        ..Finding::new(Style::Heading, "not copied", None)
    };
    found.if_detailed()
}

/// The topics of each key.
fn grouped<'a, K: Ord>(all: impl Iterator<Item = (K, Option<&'a str>)>) -> BTreeMap<K, Vec<&'a str>> {
    let mut groups: BTreeMap<K, Vec<&str>> = BTreeMap::new();
    for (key, topic) in all {
        groups.entry(key).or_default().extend(topic);
    }
    for topics in groups.values_mut() {
        topics.sort_unstable();
        topics.dedup();
    }
    groups
}

#[cfg(test)]
mod tests {
    use mirror::{Clamp, FailoverReport, StrayWrite};
    use types::{Offset, PartitionId, ProducerId};

    use super::*;
    use crate::mirror::fixtures::{PROMOTED, link, stopped, topic};

    fn shown(found: &[Finding]) -> Vec<String> {
        found.iter().flat_map(Finding::lines).collect()
    }

    /// Breaks in production: a thousand equal paragraphs hide the one topic that has diverged.
    #[test]
    fn topics_share_a_problem() {
        let denied = (0..1000).map(|number| stopped(&format!("t{number:03}"), ProblemKind::Denied));
        let status = link(denied.chain([stopped("z", ProblemKind::Diverged)]).collect());
        let lines = shown(&of_link(&status));
        assert!(
            lines[0].starts_with("problem of 1000 topics (t000, t001, "),
            "{lines:?}"
        );
        assert_eq!(
            lines[1..],
            [
                "  Denied.",
                "  to do: Mend it.",
                "problem of topic z: diverged",
                "  Diverged.",
                "  to do: Mend it."
            ]
        );
    }

    /// Breaks in production: causes that name their offsets fill the screen, or a stopped topic is not named at all.
    #[test]
    fn many_causes_of_one_kind_are_summed_up() {
        let gaps = ["a", "b", "c", "d", "e"].map(|name| TopicStatus {
            problem: Some(Problem::new(
                ProblemKind::Gap,
                format!("{name} has a gap."),
                "Mend it.",
            )),
            ..topic(name)
        });
        let titles = Vec::from_iter(of_link(&link(gaps.into())).into_iter().map(|found| found.title));
        assert_eq!(
            titles[2..],
            ["problem of topic c: gap", "problem of topics d, e: gap"]
        );
    }

    /// Breaks in production: nobody learns which records stayed on the source, or which transactions were torn apart.
    #[test]
    fn losses_are_named_with_their_offsets() {
        let clamp = Clamp {
            group: "g".to_owned(),
            topic: "t".to_owned(),
            partition: PartitionId(1),
            from: Offset(12),
            to: Offset(10),
            has_members: false,
        };
        let promoted = TopicStatus {
            phase: PROMOTED,
            stray_writes: vec![StrayWrite {
                partition: PartitionId(1),
                promoted_at: Offset(10),
                source_end: Offset(15),
            }],
            failover: Some(FailoverReport {
                aborted: vec![(PartitionId(1), ProducerId(7))],
                clamps: vec![clamp],
                ..FailoverReport::default()
            }),
            ..topic("t")
        };
        let details = Vec::from_iter(
            of_link(&link(vec![promoted]))
                .into_iter()
                .flat_map(|found| found.details),
        );
        assert_eq!(
            details,
            [
                "t-1: offsets 10 to 14",
                "t-1: producer 7",
                "group g, t-1: from offset 12 to 10"
            ]
        );
    }

    /// Breaks in production: the preview of a failover promises a smaller loss than is known.
    #[test]
    fn the_loss_counts_every_mirror_and_admits_what_is_unknown() {
        let lagging = |name: &str, lag_records, is_partial| TopicStatus {
            lag_records,
            is_partial,
            ..topic(name)
        };
        let found = loss(&LinkStatus {
            lag_records: 5,
            is_partial: true,
            ..link(vec![
                lagging("a", 0, true),
                lagging("b", 5, false),
                lagging("c", 0, false),
            ])
        });
        assert!(
            found.title.starts_with("the failover loses at least 5 records"),
            "{found:?}"
        );
        assert_eq!(
            found.details[..2],
            ["topic b: lag 5 records and 0 s", "topic a: lag unknown"]
        );
        let unknown = loss(&LinkStatus {
            is_partial: true,
            ..link(vec![lagging("a", 0, true)])
        });
        assert!(unknown.title.contains("an unknown number"), "{unknown:?}");
    }
}
