//! A mirror as the metadata and its leaders show it. The status, a promotion and a failover are all judged from this.

use std::collections::BTreeMap;

use config::MirrorTopic;
use types::{BrokerId, LeaderEpoch, LeanCollect, Offset, PartitionId};
use uuid::Uuid;

use crate::{PartitionProgress, Problem, ProblemKind};

#[derive(Clone, Debug)]
pub struct ObservedMirror {
    pub name: String,
    pub id: Uuid,
    pub mark: MirrorTopic,
    /// The partitions, in the order of their numbers.
    pub partitions: Vec<ObservedPartition>,
}

#[derive(Clone, Debug)]
pub struct ObservedPartition {
    pub index: PartitionId,
    pub leader: Option<BrokerId>,
    pub leader_epoch: LeaderEpoch,
    /// The stop that the metadata records.
    pub stop: Option<Problem>,
    /// `None`: the leader has not answered in this leader epoch.
    pub progress: Option<PartitionProgress>,
}

/// The ends of the source's topics, by name.
pub type SourceEnds = BTreeMap<String, Result<SourceLogs, Problem>>;

/// The partitions of one topic of the source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceLogs {
    /// Nil if the source has no topic ids.
    pub topic_id: Uuid,
    /// The high watermarks, by partition. [`Offset::NONE`]: the leader has not answered.
    pub ends: Vec<Offset>,
    /// The last stable offsets, by partition. [`Offset::NONE`] also if they were not asked for.
    pub stable_ends: Vec<Offset>,
}

impl ObservedMirror {
    /// Adds the answers of brokers. Only the leader of the present epoch counts: a deposed one may have another end.
    pub fn attach(mirrors: &mut [ObservedMirror], answers: Vec<(BrokerId, Vec<PartitionProgress>)>) {
        let mut by_id: BTreeMap<Uuid, &mut ObservedMirror> = mirrors
            .iter_mut()
            .map(|mirror| (mirror.id, mirror))
            .lean_collect();
        for (broker, answer) in answers {
            for progress in answer {
                let mirror = by_id.get_mut(&progress.topic_id);
                let index = usize::try_from(progress.partition.0).unwrap_or(usize::MAX);
                if let Some(partition) = mirror.and_then(|mirror| mirror.partitions.get_mut(index))
                    && partition.leader == Some(broker)
                    && partition.leader_epoch == progress.leader_epoch
                {
                    partition.progress = Some(progress);
                }
            }
        }
    }
}

impl SourceLogs {
    /// Whether these are the logs that a mirror has copied, and not those of a later topic with the same name. A source without topic
    /// ids gives no such proof.
    pub fn are_source_of(&self, mark: &MirrorTopic) -> bool {
        let copied = mark.source_topic_id;
        copied.is_nil() || self.topic_id.is_nil() || copied == self.topic_id
    }
}

impl ObservedPartition {
    /// The recorded stop, the lack of a leader, or the problem that the leader reports.
    pub fn problem(&self) -> Option<Problem> {
        let leaderless = || {
            let cause = format!("Partition {} has no leader in this cluster.", self.index);
            let remedy = "Start the brokers that have its replicas.";
            Problem::new(ProblemKind::NoLeader, cause, remedy)
        };
        let reported = self.progress.as_ref().and_then(|one| one.problem.clone());
        match (self.stop.clone(), reported) {
            (None, _) if self.leader.is_none() => Some(leaderless()),
            // The leader of a stopped partition reports why its truncation has failed.
            (Some(stop), Some(failure)) if failure.kind != stop.kind && !failure.lacks_common_end => {
                Some(Problem {
                    cause: format!("{} {}", stop.cause, failure.cause),
                    remedy: format!("{} {}", failure.remedy, stop.remedy),
                    ..stop
                })
            }
            (stop, reported) => reported.or(stop),
        }
    }
}

#[cfg(test)]
pub(crate) mod fixtures {
    use config::MirrorPhase;
    use types::ProducerId;

    use super::*;

    pub const SOURCE_ID: Uuid = Uuid::from_u128(77);
    pub const EPOCH: LeaderEpoch = LeaderEpoch(1_000);

    /// Broker 1 leads all partitions, and has all of the source up to these ends.
    pub fn mirror(name: &str, phase: MirrorPhase, ends: &[i64]) -> ObservedMirror {
        let id = Uuid::from_u128(name.bytes().map(u128::from).sum());
        let partition = |(index, end): (i32, &i64)| ObservedPartition {
            index: PartitionId(index),
            leader: Some(BrokerId(1)),
            leader_epoch: EPOCH,
            stop: None,
            progress: Some(PartitionProgress {
                topic_id: id,
                partition: PartitionId(index),
                leader_epoch: EPOCH,
                end: Offset(*end),
                high_watermark: Offset(*end),
                source_end: Some(Offset(*end)),
                is_partial: false,
                is_verified: true,
                lag_seconds: 0.0,
                problem: None,
                open_transactions: Vec::new(),
            }),
        };
        ObservedMirror {
            name: name.to_owned(),
            id,
            mark: MirrorTopic {
                link: "old".to_owned(),
                link_id: Uuid::from_u128(1),
                source_topic_id: SOURCE_ID,
                phase,
                generation: 1,
                created_ms: 0,
                is_in_rollback: false,
                own_producer_ids_below: ProducerId(0),
            },
            partitions: (0..).zip(ends).map(partition).collect(),
        }
    }

    pub fn progress(mirror: &mut ObservedMirror, index: usize) -> &mut PartitionProgress {
        mirror.partitions[index].progress.as_mut().unwrap()
    }

    /// No transaction is open.
    pub fn logs(ends: &[i64]) -> SourceLogs {
        let ends: Vec<Offset> = ends.iter().copied().map(Offset).collect();
        SourceLogs {
            topic_id: SOURCE_ID,
            stable_ends: ends.clone(),
            ends,
        }
    }

    pub fn problem(kind: ProblemKind) -> Problem {
        Problem::new(kind, format!("{kind:?}."), "Repair it.")
    }
}

#[cfg(test)]
mod tests {
    use config::MirrorPhase;

    use super::fixtures::*;
    use super::*;

    /// Breaks in production: a promotion believes a deposed leader, whose log is longer than that of the present one.
    #[test]
    fn only_the_present_leader_counts() {
        let mut mirrors = [mirror("t", MirrorPhase::Promoting, &[5])];
        let answer = mirrors[0].partitions[0].progress.take().unwrap();
        let earlier = PartitionProgress {
            leader_epoch: LeaderEpoch(EPOCH.0 - 1),
            ..answer.clone()
        };
        let unknown = PartitionProgress {
            partition: PartitionId(1),
            ..answer.clone()
        };
        let others = vec![
            (BrokerId(2), vec![answer.clone()]),
            (BrokerId(1), vec![earlier, unknown]),
        ];
        ObservedMirror::attach(&mut mirrors, others);
        assert_eq!(mirrors[0].partitions[0].progress, None);
        ObservedMirror::attach(&mut mirrors, vec![(BrokerId(1), vec![answer.clone()])]);
        assert_eq!(mirrors[0].partitions[0].progress, Some(answer));
    }

    /// Breaks in production: a truncation fails for ever, and the status only recommends the truncation.
    #[test]
    fn a_stop_shows_why_its_truncation_has_failed() {
        let shown = |reported: Problem| {
            let mut topic = mirror("t", MirrorPhase::Copying, &[5]);
            topic.partitions[0].stop = Some(problem(ProblemKind::Gap));
            progress(&mut topic, 0).problem = Some(reported);
            topic.partitions[0].problem().unwrap()
        };
        assert_eq!(shown(problem(ProblemKind::Gap)), problem(ProblemKind::Gap));
        let full = shown(problem(ProblemKind::DiskFull));
        assert_eq!(
            (full.kind, full.cause.as_str()),
            (ProblemKind::Gap, "Gap. DiskFull.")
        );
        let uploaded = Problem {
            lacks_common_end: true,
            ..problem(ProblemKind::Diverged)
        };
        assert_eq!(shown(uploaded.clone()), uploaded);
    }
}
