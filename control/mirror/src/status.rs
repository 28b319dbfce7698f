//! Merges what the metadata, the leaders and the controller's broker know into the status of a link.
//!
//! A broker that has not answered makes the status partial, and never wrong.

use std::collections::{BTreeMap, BTreeSet};

use config::{MirrorLink, MirrorPhase};
use types::Offset;
use uuid::Uuid;

use crate::{
    FailoverReport, Lag, LinkStatus, LinkTaskStatus, ObservedMirror, ObservedPartition, PartitionProgress,
    Problem, ProblemKind, State, StrayWrite, TopicStatus,
};

pub struct LinkFacts {
    pub link: MirrorLink,
    /// The phases of all topics of the link.
    pub phases: Vec<MirrorPhase>,
    /// The topics that the status lists.
    pub mirrors: Vec<ObservedMirror>,
    /// By topic. A failover that has changed nothing has none.
    pub failovers: BTreeMap<Uuid, FailoverReport>,
    pub link_task: LinkTaskStatus,
}

/// Which partitions a status lists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Partitions {
    All,
    /// For each topic, the one whose problem the topic shows.
    Worst,
}

/// Whether the link has nothing left to copy.
pub fn is_promoted(link: &MirrorLink, phases: &[MirrorPhase]) -> bool {
    (link.is_closed || !phases.is_empty()) && !phases.iter().any(|phase| phase.is_read_only())
}

pub fn merge(facts: LinkFacts, listed: Partitions) -> LinkStatus {
    let LinkFacts {
        link,
        phases,
        mirrors,
        mut failovers,
        link_task,
    } = facts;
    let mut known: BTreeMap<&str, TopicReport> = BTreeMap::new();
    for mirror in &mirrors {
        let known = known.entry(&mirror.name).or_default();
        known.failover = failovers.remove(&mirror.id);
    }
    let mut problems = Vec::new();
    for found in BTreeSet::from_iter(link_task.problems) {
        match found.topic.as_deref().and_then(|topic| known.get_mut(topic)) {
            Some(known) => known.problems.push(found.problem),
            None => problems.push(found),
        }
    }
    for (topic, sentence) in link_task.waits_for {
        if let Some(known) = known.get_mut(topic.as_str()) {
            known.waits_for = Some(sentence);
        }
    }
    for (topic, stray) in link_task.stray_writes {
        if let Some(known) = known.get_mut(topic.as_str()) {
            known.stray_writes.push(stray);
        }
    }
    let topics = mirrors.iter().map(|mirror| {
        let known = known.remove(mirror.name.as_str()).unwrap_or_default();
        topic_status(&link, mirror, known, listed)
    });
    let topics: Vec<TopicStatus> = topics.collect();
    // A problem with a topic is one that keeps a topic of the source from becoming a mirror.
    let lacks_mirrors = problems
        .iter()
        .any(|found| found.topic.is_some() || phases.is_empty());
    let is_stopped = lacks_mirrors || topics.iter().any(|topic| topic.state == State::Stopped);
    let state = if phases.contains(&MirrorPhase::FailingOver) {
        State::FailingOver
    } else if phases.contains(&MirrorPhase::Promoting) {
        State::Promoting
    } else if is_promoted(&link, &phases) {
        State::Promoted
    } else {
        copying_state(&link, is_stopped)
    };
    // Nothing measures the records of a topic without a mirror, and a paused link does not see new topics.
    let unmirrored = Lag {
        is_partial: state != State::Promoted && (lacks_mirrors || link.is_paused),
        ..Lag::default()
    };
    let lag = topics.iter().map(TopicStatus::lag).fold(unmirrored, Lag::and);
    LinkStatus {
        state,
        lag_records: lag.records,
        lag_seconds: lag.seconds,
        is_partial: lag.is_partial,
        link,
        problems,
        topics,
        groups: link_task.groups,
        omissions: Vec::from_iter(BTreeSet::from_iter(link_task.omissions)),
    }
}

/// Removes the topics and groups that a user may not describe. The link's state and lag still cover them.
pub fn hide(status: &mut LinkStatus, shows_topic: impl Fn(&str) -> bool, shows_group: impl Fn(&str) -> bool) {
    let is_shown = |topic: &Option<String>| topic.as_deref().is_none_or(&shows_topic);
    status.problems.retain(|found| is_shown(&found.topic));
    // Such a problem stays without the name, because it explains why a promotion waits.
    for found in &mut status.problems {
        if found.problem.group.take_if(|group| !shows_group(group)).is_some() {
            found.problem.cause = HIDDEN_GROUP.to_owned();
        }
    }
    status
        .omissions
        .retain(|omission| is_shown(&omission.topic) && omission.group.as_deref().is_none_or(&shows_group));
    status.topics.retain(|topic| shows_topic(&topic.name));
    status
        .groups
        .held_back_by
        .take_if(|lagging| !shows_topic(&lagging.topic));
    status.groups.moved.retain(|group| shows_group(group));
    status.groups.in_both_clusters.retain(|group| shows_group(group));
    for report in status
        .topics
        .iter_mut()
        .filter_map(|topic| topic.failover.as_mut())
    {
        report.clamps.retain(|clamp| shows_group(&clamp.group));
    }
}

/// The facts of one topic that do not come from its leaders.
#[derive(Default)]
struct TopicReport {
    problems: Vec<Problem>,
    waits_for: Option<String>,
    stray_writes: Vec<StrayWrite>,
    failover: Option<FailoverReport>,
}

fn topic_status(
    link: &MirrorLink,
    mirror: &ObservedMirror,
    known: TopicReport,
    listed: Partitions,
) -> TopicStatus {
    let phase = mirror.mark.phase;
    let mut status = TopicStatus {
        name: mirror.name.clone(),
        state: State::Promoted,
        phase,
        is_in_rollback: mirror.mark.is_in_rollback,
        partition_count: mirror.partitions.len() as u32,
        lag_records: 0,
        lag_seconds: 0.0,
        is_partial: false,
        stopped_count: 0,
        problem: None,
        waits_for: None,
        stray_writes: Vec::new(),
        failover: None,
        partitions: Vec::new(),
    };
    // The controller's broker may still tell of the phase before.
    if let MirrorPhase::Promoted { is_failover, .. } = phase {
        status.stray_writes = known.stray_writes;
        status.failover = is_failover.then(|| known.failover.unwrap_or_default());
        return status;
    }
    let mut lag = Lag::default();
    for partition in &mirror.partitions {
        let progress = partition_status(link, mirror.id, partition);
        lag = lag.and(progress.as_ref().map_or(Lag::UNKNOWN, PartitionProgress::lag));
        status.partitions.extend(progress);
    }
    (status.lag_records, status.lag_seconds, status.is_partial) = (lag.records, lag.seconds, lag.is_partial);
    let problems = || {
        status
            .partitions
            .iter()
            .filter_map(|one| Some((one, one.problem.as_ref()?)))
    };
    let stopped_count = problems().count() as u32;
    let worst = problems().min_by_key(|(_, problem)| rank(problem));
    let worst = worst.map(|(partition, _)| partition.clone());
    let of_partition = worst.as_ref().and_then(|worst| worst.problem.clone());
    let is_stopped = of_partition
        .as_ref()
        .is_some_and(|problem| rank(problem) < ProblemRank::Slows)
        || known
            .problems
            .iter()
            .any(|problem| rank(problem) == ProblemRank::Lasts);
    status.stopped_count = stopped_count;
    // Metadata leaves out a topic that the link may not describe, but a fetch names the missing ACL.
    let is_denied = of_partition
        .as_ref()
        .is_some_and(|one| one.kind == ProblemKind::Denied);
    let of_topic = known.problems.into_iter();
    let of_topic = of_topic.filter(|one| !is_denied || one.kind != ProblemKind::SourceDeleted);
    status.problem = of_partition.into_iter().chain(of_topic).min_by_key(rank);
    if listed == Partitions::Worst {
        status.partitions = Vec::from_iter(worst);
    }
    (status.state, status.waits_for) = match phase {
        MirrorPhase::Promoting if link.is_paused => (State::Promoting, Some(PAUSED.to_owned())),
        MirrorPhase::Promoting => (State::Promoting, known.waits_for),
        MirrorPhase::FailingOver => (State::FailingOver, known.waits_for),
        MirrorPhase::Copying | MirrorPhase::Promoted { .. } => (copying_state(link, is_stopped), None),
    };
    status
}

/// `None`: nothing is known about the partition.
fn partition_status(
    link: &MirrorLink,
    topic_id: Uuid,
    partition: &ObservedPartition,
) -> Option<PartitionProgress> {
    let problem = partition.problem();
    match &partition.progress {
        Some(progress) => Some(PartitionProgress {
            problem,
            // The leader may not know of the pause yet.
            is_partial: progress.is_partial || link.is_paused,
            ..progress.clone()
        }),
        None => Some(PartitionProgress {
            topic_id,
            partition: partition.index,
            leader_epoch: partition.leader_epoch,
            end: Offset::NONE,
            high_watermark: Offset::NONE,
            source_end: None,
            is_partial: true,
            is_verified: false,
            lag_seconds: 0.0,
            problem: Some(problem?),
            open_transactions: Vec::new(),
        }),
    }
}

fn copying_state(link: &MirrorLink, is_stopped: bool) -> State {
    match (link.is_paused, is_stopped) {
        (true, _) => State::Paused,
        (false, true) => State::Stopped,
        (false, false) => State::Copying,
    }
}

/// A topic shows one problem. An outage of the source must not hide one that needs the operator.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ProblemRank {
    Lasts,
    Passes,
    Slows,
}

fn rank(problem: &Problem) -> ProblemRank {
    use ProblemKind::{Diverged, Gap, OldFormat, SourceDeleted, SourceReplaced, Stale, Throttled};
    match problem.kind {
        Diverged | Gap | Stale | SourceDeleted | SourceReplaced | OldFormat => ProblemRank::Lasts,
        Throttled => ProblemRank::Slows,
        _ => ProblemRank::Passes,
    }
}

const HIDDEN_GROUP: &str = "The link cannot copy the offsets of a group that this user may not describe.";
const PAUSED: &str = "The link is paused. Continue it with `ringlog mirror resume`.";

#[cfg(test)]
mod tests {
    use types::{LeaderEpoch, PartitionId};

    use super::*;
    use crate::observed::fixtures::*;
    use crate::{Clamp, TopicProblem};

    const FAILED_OVER: MirrorPhase = MirrorPhase::Promoted {
        leader_epoch: LeaderEpoch(1_001),
        is_failover: true,
    };

    fn facts(mirrors: Vec<ObservedMirror>) -> LinkFacts {
        LinkFacts {
            link: MirrorLink::default(),
            phases: mirrors.iter().map(|mirror| mirror.mark.phase).collect(),
            mirrors,
            failovers: BTreeMap::new(),
            link_task: LinkTaskStatus::default(),
        }
    }

    fn of_topic(topic: &str, kind: ProblemKind) -> TopicProblem {
        TopicProblem {
            topic: Some(topic.to_owned()),
            problem: problem(kind),
        }
    }

    /// Breaks in production: a dead broker makes the lag look like 0, and the operator fails over without knowing the loss.
    #[test]
    fn a_silent_leader_makes_the_lag_partial() {
        let mut topic = mirror("a", MirrorPhase::Copying, &[10, 20, 30]);
        progress(&mut topic, 0).source_end = Some(Offset(15));
        progress(&mut topic, 0).lag_seconds = 2.0;
        progress(&mut topic, 1).source_end = Some(Offset(18));
        let whole = merge(facts(vec![topic.clone()]), Partitions::All);
        assert_eq!(
            (whole.lag_records, whole.lag_seconds, whole.is_partial),
            (5, 2.0, false)
        );
        topic.partitions[2].progress = None;
        let partial = merge(facts(vec![topic]), Partitions::All);
        assert_eq!(
            (partial.lag_records, partial.is_partial, partial.state),
            (5, true, State::Copying)
        );
        assert_eq!(partial.topics[0].partitions.len(), 2);
    }

    /// Breaks in production: a script waits for a lag of 0, and takes a paused link or one without its source for a complete copy.
    #[test]
    fn an_unknown_lag_is_null_in_the_json() {
        let lags = |change: fn(&mut LinkFacts)| {
            let mut facts = facts(vec![mirror("a", MirrorPhase::Copying, &[10])]);
            change(&mut facts);
            let link = merge(facts, Partitions::All).to_json();
            let topic = &link["topics"][0];
            [&link, topic, &topic["partitions"][0]].map(|json| json["lag_records"].as_u64())
        };
        assert_eq!(lags(|_| {}), [Some(0); 3]);
        assert_eq!(lags(|facts| facts.link.is_paused = true), [None; 3]);
        assert_eq!(
            lags(|facts| progress(&mut facts.mirrors[0], 0).is_partial = true),
            [None; 3]
        );
        assert_eq!(
            lags(|facts| facts.link_task.problems = vec![of_topic("b", ProblemKind::NameTaken)]),
            [None, Some(0), Some(0)]
        );
    }

    /// Breaks in production: a diverged partition disappears from the status with its leader, or behind an outage of the source.
    #[test]
    fn a_recorded_stop_is_shown_first_and_without_a_leader() {
        let mut topic = mirror("a", MirrorPhase::Copying, &[10, 20, 30]);
        progress(&mut topic, 0).problem = Some(problem(ProblemKind::Unreachable));
        topic.partitions[1].progress = None;
        topic.partitions[1].stop = Some(problem(ProblemKind::Diverged));
        let status = merge(facts(vec![topic]), Partitions::Worst);
        let topic = &status.topics[0];
        assert_eq!((status.state, topic.stopped_count), (State::Stopped, 2));
        assert_eq!(topic.problem, Some(problem(ProblemKind::Diverged)));
        let listed = Vec::from_iter(topic.partitions.iter().map(|one| (one.partition, one.end)));
        assert_eq!(listed, [(PartitionId(1), Offset::NONE)]);
    }

    /// Breaks in production: a topic that has no mirror is not mentioned, or a quota on the source looks like an outage.
    #[test]
    fn problems_go_to_their_topic_or_to_the_link() {
        let mut topic = mirror("a", MirrorPhase::Copying, &[10]);
        progress(&mut topic, 0).problem = Some(problem(ProblemKind::Throttled));
        assert_eq!(
            merge(facts(vec![topic.clone()]), Partitions::Worst).state,
            State::Copying
        );
        let mut facts = facts(vec![topic]);
        let taken = of_topic("b", ProblemKind::NameTaken);
        facts.link_task.problems = vec![taken.clone(), of_topic("a", ProblemKind::Denied), taken.clone()];
        let status = merge(facts, Partitions::Worst);
        assert_eq!(
            (status.state, status.topics[0].state),
            (State::Stopped, State::Copying)
        );
        assert_eq!(status.topics[0].problem, Some(problem(ProblemKind::Denied)));
        assert_eq!(status.problems, [taken]);
    }

    /// Breaks in production: a writable topic shows a lag or a wait, or a script takes a paused promotion for a finished one.
    #[test]
    fn the_phase_decides_what_is_shown() {
        let mut promoted = mirror("a", FAILED_OVER, &[10]);
        promoted.partitions[0].progress = None;
        let mut alone = facts(vec![promoted.clone()]);
        alone.link_task.waits_for = vec![("a".to_owned(), "A clamp.".to_owned())];
        let status = merge(alone, Partitions::All);
        assert_eq!((status.state, status.is_partial), (State::Promoted, false));
        assert_eq!(status.topics[0].waits_for, None);
        assert_eq!(status.topics[0].failover, Some(FailoverReport::default()));
        let mut both = facts(vec![promoted, mirror("b", MirrorPhase::Promoting, &[10])]);
        both.link.is_paused = true;
        let status = merge(both, Partitions::All);
        assert_eq!(status.state, State::Promoting);
        assert_eq!(status.topics[1].waits_for.as_deref(), Some(PAUSED));
    }

    /// Breaks in production: a problem reveals a group's name, or a promotion waits and the status shows no reason.
    #[test]
    fn the_problem_of_a_hidden_group_stays_without_its_name() {
        let of_group = |group: &str| TopicProblem {
            topic: None,
            problem: Problem {
                group: Some(group.to_owned()),
                ..Problem::new(ProblemKind::Other, format!("Group {group} fails."), "Wait.")
            },
        };
        let mut facts = facts(Vec::new());
        facts.link_task.problems = vec![of_group("open"), of_group("secret")];
        let mut status = merge(facts, Partitions::All);
        hide(&mut status, |_| true, |group| group == "open");
        assert_eq!(status.problems[0], of_group("open"));
        assert_eq!(
            status.problems[1].problem,
            Problem::new(ProblemKind::Other, HIDDEN_GROUP, "Wait.")
        );
    }

    /// Breaks in production: DESCRIBE on the cluster reveals the names of all topics and groups.
    #[test]
    fn hidden_names_appear_nowhere() {
        let shown = mirror("a", FAILED_OVER, &[10]);
        let clamp = Clamp {
            group: "secret".to_owned(),
            topic: "a".to_owned(),
            partition: PartitionId(0),
            from: Offset(12),
            to: Offset(10),
            has_members: false,
        };
        let report = FailoverReport {
            clamps: vec![clamp],
            ..FailoverReport::default()
        };
        let mut facts = facts(vec![shown.clone(), mirror("secret", MirrorPhase::Copying, &[10])]);
        facts.failovers.insert(shown.id, report);
        facts.link_task.problems = vec![of_topic("secret-2", ProblemKind::NameTaken)];
        facts.link_task.omissions = vec![crate::Omission::of_group("secret", "config x", "Unknown.")];
        facts.link_task.groups.held_back_by = Some(crate::LaggingPartition {
            topic: "secret".to_owned(),
            partition: types::PartitionId(0),
        });
        facts.link_task.groups.moved = vec!["secret".to_owned()];
        facts.link_task.groups.in_both_clusters = vec!["secret".to_owned()];
        let mut status = merge(facts, Partitions::All);
        hide(&mut status, |topic| topic == "a", |_| false);
        assert_eq!(status.topics.len(), 1);
        assert!(!serde_json::to_string(&status).unwrap().contains("secret"));
    }
}
