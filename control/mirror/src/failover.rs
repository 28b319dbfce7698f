//! Decides which ends a failover takes as final, and what its report keeps.

use std::time::Duration;

use types::{LeaderEpoch, Offset, UuidText};
use uuid::Uuid;

use crate::{Clamp, FailoverReport, ObservedMirror};

/// The prefix of the link's notes that hold the reports.
pub const NOTE_PREFIX: &str = "failover.";

/// The wait for followers and for a missing leader. A guess that leaves most of the five seconds of a failover to the clamp.
const SETTLE_TIMEOUT: Duration = Duration::from_millis(1_500);
/// The wait for a leader that does not answer. A dead broker is fenced much earlier, and its successor answers.
const LEADER_TIMEOUT: Duration = Duration::from_secs(30);
/// The limits of one report, and of all reports that are stored together. Every broker keeps them in memory.
const REPORT_BYTES_MAX: usize = 16 << 10;
const REPORTS_BYTES_MAX: usize = 1 << 20;
/// The JSON of a report without entries, and of an entry without its names.
const EMPTY_BYTES: usize = 80;
const CLAMP_BYTES: usize = 130;
const ABORTED_BYTES: usize = 34;
const OFFLINE_BYTES: usize = 11;

/// The controller removes a note that has the id in this form together with its topic.
pub fn note_key(topic_id: Uuid) -> String {
    format!("{NOTE_PREFIX}{}", UuidText(topic_id))
}

/// By partition: the leader epoch and the log end, or `None` for a partition that the failover passes over. The error says what it
/// still waits for. The mirror's leader epochs are those in which nothing is copied, so a leader's log end no longer grows.
pub fn final_ends(
    mirror: &ObservedMirror,
    waited: Duration,
) -> Result<Vec<Option<(LeaderEpoch, Offset)>>, String> {
    let is_early = waited < SETTLE_TIMEOUT;
    let ends = mirror.partitions.iter().map(|partition| {
        let index = partition.index;
        match (&partition.progress, partition.leader) {
            // A follower that becomes the leader would have a lower end than the clamped offsets.
            (Some(progress), _) if is_early && progress.high_watermark < progress.end => Err(format!(
                "The in-sync replicas of partition {index} have not yet reached its end."
            )),
            (Some(progress), _) => Ok(Some((progress.leader_epoch, progress.end))),
            (None, None) if is_early => Err(format!("Partition {index} has no leader.")),
            (None, Some(leader)) if waited < LEADER_TIMEOUT => Err(format!(
                "Broker {leader}, which leads partition {index}, has not answered."
            )),
            (None, _) => Ok(None),
        }
    });
    ends.collect()
}

/// The report of one of `topic_count` topics. `earlier` is the stored report of an attempt that did not complete: its clamps are made,
/// so no later pass finds them again.
pub fn report(
    mirror: &ObservedMirror,
    earlier: FailoverReport,
    clamps: &[Clamp],
    topic_count: usize,
) -> FailoverReport {
    let mut report = FailoverReport::default();
    for partition in &mirror.partitions {
        match &partition.progress {
            Some(progress) => {
                let open = progress.open_transactions.iter();
                report
                    .aborted
                    .extend(open.map(|producer| (partition.index, *producer)));
            }
            None => report.offline.push(partition.index),
        }
    }
    let observed = |report: &FailoverReport| report.aborted.len() + report.offline.len();
    let counted_again = observed(&report).saturating_sub(observed(&earlier));
    let mut unlisted_count = (earlier.unlisted_count as usize).saturating_sub(counted_again);
    report.clamps = earlier.clamps;
    let new = Vec::from_iter(
        clamps
            .iter()
            .filter(|clamp| !report.clamps.contains(clamp))
            .cloned(),
    );
    report.clamps.extend(new);
    // These need the operator, so they must fit.
    report.clamps.sort_by_key(|clamp| !clamp.has_members);

    let bytes_max = (REPORTS_BYTES_MAX / topic_count.max(1)).min(REPORT_BYTES_MAX);
    let mut room = bytes_max.saturating_sub(EMPTY_BYTES);
    let mut fits = |bytes: usize| {
        let left = room.checked_sub(bytes);
        room = left.unwrap_or(room);
        unlisted_count += usize::from(left.is_none());
        left.is_some()
    };
    report.offline.retain(|_| fits(OFFLINE_BYTES));
    report.aborted.retain(|_| fits(ABORTED_BYTES));
    report.clamps.retain(|clamp| {
        // JSON needs six bytes for a control character.
        let group_bytes = serde_json::to_string(&clamp.group).map_or(usize::MAX / 2, |text| text.len());
        fits(CLAMP_BYTES + group_bytes + clamp.topic.len())
    });
    report.unlisted_count = u32::try_from(unlisted_count).unwrap_or(u32::MAX);
    report
}

#[cfg(test)]
mod tests {
    use config::MirrorPhase;
    use types::{PartitionId, ProducerId};

    use super::*;
    use crate::observed::fixtures::*;

    fn clamp(group: &str) -> Clamp {
        Clamp {
            has_members: false,
            group: group.to_owned(),
            topic: "t".to_owned(),
            partition: PartitionId(i32::MAX),
            from: Offset(i64::MAX),
            to: Offset(i64::MAX - 1),
        }
    }

    /// Breaks in production: a broken partition keeps a region down, or a slow leader's groups skip new records.
    #[test]
    fn every_wait_ends() {
        let mut topic = mirror("t", MirrorPhase::FailingOver, &[10, 20]);
        let (first, second) = (Some((EPOCH, Offset(10))), Some((EPOCH, Offset(20))));
        assert_eq!(final_ends(&topic, Duration::ZERO), Ok(vec![first, second]));
        progress(&mut topic, 1).high_watermark = Offset(15);
        assert!(final_ends(&topic, Duration::ZERO).is_err());
        assert_eq!(final_ends(&topic, SETTLE_TIMEOUT), Ok(vec![first, second]));
        topic.partitions[1].progress = None;
        assert!(
            final_ends(&topic, SETTLE_TIMEOUT)
                .unwrap_err()
                .contains("Broker 1")
        );
        assert_eq!(final_ends(&topic, LEADER_TIMEOUT), Ok(vec![first, None]));
        topic.partitions[1].leader = None;
        assert!(final_ends(&topic, Duration::ZERO).is_err());
        assert_eq!(final_ends(&topic, SETTLE_TIMEOUT), Ok(vec![first, None]));
    }

    /// Breaks in production: a new controller erases the clamps that its predecessor has made from the report.
    #[test]
    fn a_second_attempt_keeps_the_clamps_of_the_first() {
        let mut topic = mirror("t", MirrorPhase::FailingOver, &[10, 20]);
        progress(&mut topic, 0).open_transactions = vec![ProducerId(7)];
        topic.partitions[1].progress = None;
        let first = report(&topic, FailoverReport::default(), &[clamp("a")], 1);
        let expected = FailoverReport {
            aborted: vec![(PartitionId(0), ProducerId(7))],
            clamps: vec![clamp("a"), clamp("b")],
            unlisted_count: 0,
            offline: vec![PartitionId(1)],
        };
        assert_eq!(report(&topic, first, &[clamp("b")], 1), expected);
    }

    /// Breaks in production: the controller rejects a report that is too long, and the failover never ends.
    #[test]
    fn reports_are_bounded_and_count_the_rest() {
        let mut topic = mirror("t", MirrorPhase::FailingOver, &[10]);
        progress(&mut topic, 0).open_transactions = vec![ProducerId(i64::MAX); 100];
        let clamps = vec![clamp(&"\u{1}".repeat(100)); 1_000];
        for topic_count in [1, 1_000] {
            let first = report(&topic, FailoverReport::default(), &clamps, topic_count);
            let bytes = serde_json::to_string(&first).unwrap().len();
            assert!(bytes <= REPORT_BYTES_MAX && bytes * topic_count <= REPORTS_BYTES_MAX);
            let listed_count = first.aborted.len() + first.clamps.len();
            assert_eq!(listed_count + first.unlisted_count as usize, 1_100);
            assert_eq!(report(&topic, first.clone(), &[], topic_count), first);
        }
    }
}
