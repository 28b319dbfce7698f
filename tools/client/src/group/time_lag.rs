//! The lag of groups as a time, and its history. Only ringlog brokers know them.
//!
//! These are questions for a display: they get one try, and leave out what a broker does not tell.

use std::collections::{BTreeMap, BTreeSet};

use net::activity::{self, Question};
use net::lag::{CURSORS_MAX, Cursor, GROUP_BYTES_MAX, GROUPS_MAX, Lookup, Oldest, Sample, Unread};
use reactor::join_all;
use types::LeanCollect;

use super::{Offsets, PartitionLag};
use crate::glance::in_time;
use crate::{Cluster, Topic};

/// Bounds the work of one look. Further partitions are unknown.
const QUESTIONS_PER_LEADER_MAX: usize = 8;

/// The oldest unread records of some partitions.
#[derive(Debug, Default)]
pub struct TimeLags(BTreeMap<Cursor, Unread>);

impl TimeLags {
    /// The oldest unread record of all these partitions.
    pub fn oldest(&self, partitions: &[PartitionLag]) -> Oldest {
        let each = partitions.iter().map(|partition| self.of(partition));
        each.fold(Oldest::default(), Oldest::and)
    }

    /// Whether the group is behind in this partition, and its leader has not answered. Kafka never does.
    pub fn is_unanswered(&self, partition: &PartitionLag) -> bool {
        cursor(partition).is_some_and(|cursor| !self.0.contains_key(&cursor))
    }

    pub fn of(&self, partition: &PartitionLag) -> Oldest {
        match cursor(partition) {
            Some(cursor) => self
                .0
                .get(&cursor)
                .map_or(Oldest::UNKNOWN, |unread| unread.oldest),
            None if partition.lag.is_none() && partition.committed.is_some() => Oldest::UNKNOWN,
            None => Oldest::default(),
        }
    }
}

/// `None` unless the group is behind.
fn cursor(partition: &PartitionLag) -> Option<Cursor> {
    let lag = partition.lag.filter(|lag| *lag > 0)?;
    let offset = match &partition.committed {
        Some(committed) => committed.offset,
        None => partition.end?.saturating_sub(lag),
    };
    Some(Cursor {
        topic: partition.topic.clone(),
        partition: partition.partition,
        offset,
    })
}

/// The lag of a group at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LagPoint {
    /// By the wall clock of this machine.
    pub at_ms: i64,
    pub records: u64,
    /// The age of the oldest unread record, if it was known.
    pub age_ms: Option<u64>,
}

impl Cluster {
    /// Needs DESCRIBE on the topics. With [`Lookup::AllLogs`], a leader opens an idle log for it once.
    pub async fn time_lags(
        &self,
        partitions: impl Iterator<Item = &PartitionLag>,
        lookup: Lookup,
    ) -> TimeLags {
        let cursors: BTreeSet<Cursor> = partitions.filter_map(cursor).lean_collect();
        let mut names = Vec::from_iter(cursors.iter().map(|cursor| &*cursor.topic));
        names.dedup();
        if names.is_empty() {
            return TimeLags::default();
        }
        let found = in_time(self.metadata(Some(&names))).await;
        let found = found.into_iter().flat_map(|answer| answer.topics);
        let topics = Vec::from_iter(found.flat_map(Topic::from_metadata));
        TimeLags(self.unread(&topics, cursors, lookup).await)
    }

    /// The first offset and the end of each partition, by its number. Opens no log.
    #[reactor::boxed(?Send)]
    pub async fn known_ranges(&self, topic: &Topic) -> BTreeMap<i32, Unread> {
        let cursors = topic.partitions.iter().map(|partition| Cursor {
            topic: topic.name.clone(),
            partition: partition.index,
            offset: 0,
        });
        let found = self.unread(
            std::slice::from_ref(topic),
            cursors.lean_collect(),
            Lookup::Offsets,
        );
        let found = found.await.into_iter();
        found
            .map(|(cursor, unread)| (cursor.partition, unread))
            .lean_collect()
    }

    /// The first offsets and the ends of those partitions whose logs ListOffsets would have to open.
    pub(super) async fn unopened_bounds(
        &self,
        topics: &[Topic],
        partitions: &BTreeSet<(&str, i32)>,
    ) -> (Offsets, Offsets) {
        let at_end = partitions.iter().map(|(topic, partition)| Cursor {
            topic: (*topic).to_owned(),
            partition: *partition,
            offset: i64::MAX,
        });
        let (mut firsts, mut ends) = (Offsets::new(), Offsets::new());
        for (cursor, unread) in self.unread(topics, at_end.lean_collect(), Lookup::OpenLogs).await {
            if unread.is_unopened {
                firsts.insert((cursor.topic.clone(), cursor.partition), unread.start);
                ends.insert((cursor.topic, cursor.partition), unread.end);
            }
        }
        (firsts, ends)
    }

    async fn unread(
        &self,
        topics: &[Topic],
        cursors: BTreeSet<Cursor>,
        lookup: Lookup,
    ) -> BTreeMap<Cursor, Unread> {
        let topics = BTreeMap::from_iter(topics.iter().map(|topic| (&*topic.name, topic)));
        let mut by_leader: BTreeMap<i32, Vec<Cursor>> = BTreeMap::new();
        for cursor in cursors {
            if let Some(Ok(leader)) = topics
                .get(&*cursor.topic)
                .map(|topic| topic.leader(cursor.partition))
            {
                by_leader.entry(leader).or_default().push(cursor);
            }
        }
        let asked = by_leader.into_iter().map(async |(leader, cursors)| {
            let mut found = Vec::new();
            let ask = async {
                for cursors in cursors.chunks(CURSORS_MAX).take(QUESTIONS_PER_LEADER_MAX) {
                    let question = Question::Unread {
                        cursors: cursors.to_vec(),
                        lookup,
                    };
                    let answer = self.ask_privately(leader, &question).await?;
                    let answers: Option<Vec<Option<Unread>>> =
                        answer.and_then(|answer| activity::decode(&answer));
                    let answers = cursors.iter().zip(answers.unwrap_or_default());
                    found.extend(answers.filter_map(|(cursor, unread)| Some((cursor.clone(), unread?))));
                }
                Ok(())
            };
            let _the_rest_is_unknown = in_time(ask).await;
            found
        });
        join_all(asked).await.into_iter().flatten().lean_collect()
    }

    /// The last `span_ms` of each group, oldest first, in the topics that the client may describe. Each group comes with its
    /// coordinator. A share group comes with `None`: each broker has a part of its history.
    #[reactor::boxed(?Send)]
    pub async fn lag_histories(
        &self,
        groups: &[(&str, Option<i32>)],
        span_ms: u64,
    ) -> BTreeMap<String, Vec<LagPoint>> {
        let kept = groups.iter().filter(|(id, _)| id.len() <= GROUP_BYTES_MAX);
        let (parts, failures) = self
            .glance_at_all(async |broker| {
                let asked = kept
                    .clone()
                    .filter(|(_, coordinator)| coordinator.is_none_or(|id| id == broker));
                let groups = Vec::from_iter(asked.take(GROUPS_MAX).map(|(id, _)| (*id).to_owned()));
                if groups.is_empty() {
                    return Ok(Vec::new());
                }
                let answer = self
                    .ask_privately(broker, &Question::LagHistory { groups, span_ms })
                    .await?;
                let found: Option<BTreeMap<String, Vec<Sample>>> =
                    answer.and_then(|answer| activity::decode(&answer));
                let now_ms = reactor::wall_ms();
                let points =
                    |samples: Vec<Sample>| Vec::from_iter(samples.iter().map(|sample| point(now_ms, sample)));
                Ok(found
                    .into_iter()
                    .flatten()
                    .map(|(id, samples)| (id, points(samples)))
                    .collect())
            })
            .await;
        let mut by_group: BTreeMap<String, Vec<Vec<LagPoint>>> = BTreeMap::new();
        for (id, points) in parts {
            by_group.entry(id).or_default().push(points);
        }
        for (id, _) in kept.filter(|(_, coordinator)| coordinator.is_none() && !failures.is_empty()) {
            by_group.remove(*id);
        }
        by_group
            .into_iter()
            .map(|(id, parts)| (id, sum(&parts)))
            .lean_collect()
    }
}

fn point(now_ms: i64, sample: &Sample) -> LagPoint {
    LagPoint {
        at_ms: now_ms.saturating_sub_unsigned(sample.ago_ms),
        records: sample.records,
        age_ms: sample.age_ms,
    }
}

/// Brokers sample at different moments. Each part holds its value until its next point, and the sum begins when all have begun.
fn sum(parts: &[Vec<LagPoint>]) -> Vec<LagPoint> {
    let moments = BTreeSet::from_iter(parts.iter().flatten().map(|point| point.at_ms));
    let sums = moments.into_iter().filter_map(|at_ms| {
        let nothing = LagPoint {
            at_ms,
            records: 0,
            age_ms: Some(0),
        };
        parts.iter().try_fold(nothing, |sum, part| {
            let last = part[..part.partition_point(|point| point.at_ms <= at_ms)].last()?;
            Some(LagPoint {
                at_ms,
                records: sum.records.saturating_add(last.records),
                age_ms: sum.age_ms.zip(last.age_ms).map(|(one, other)| one.max(other)),
            })
        })
    });
    sums.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: the chart of a share group jumps between the parts of its brokers.
    #[test]
    fn the_parts_of_brokers_add_up() {
        let points = |points: &[(i64, u64, u64)]| {
            Vec::from_iter(points.iter().map(|&(at_ms, records, age_ms)| LagPoint {
                at_ms,
                records,
                age_ms: Some(age_ms),
            }))
        };
        let parts = [
            points(&[(0, 1, 5), (10, 2, 15)]),
            points(&[(4, 100, 9), (14, 0, 0)]),
        ];
        assert_eq!(sum(&parts), points(&[(4, 101, 9), (10, 102, 15), (14, 2, 15)]));
        assert_eq!(sum(&parts[..1]), parts[0]);
    }
}
