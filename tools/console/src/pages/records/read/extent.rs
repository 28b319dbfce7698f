//! Where the partitions of a query begin and end. A partition whose leader does not answer is left out, and the others are read.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use client::{AskError, Cluster, Isolation, OffsetSpec, Topic};
use futures_util::future::try_join;
use operations::records::OffsetTarget;
use operations::records::Ranges;
use reactor::join_all;
use types::LeanCollect;

use super::Direction;
use crate::failure::Failure;
use crate::pages::records::cursor::Positions;
use crate::pages::records::query::Query;

/// Brokers hear of a new leader one after the other, usually within milliseconds.
const PAUSES_MS: [u64; 3] = [50, 150, 400];

pub struct Extent {
    pub topic: Topic,
    /// All that the query names.
    pub partitions: Vec<i32>,
    /// Offset ranges of the partitions that have answered.
    pub logs: BTreeMap<i32, Log>,
}

/// `start <= stable <= end`
#[derive(Debug, Clone, Copy)]
pub struct Log {
    pub start: i64,
    /// The last stable offset.
    pub stable: i64,
    /// For the query's isolation level.
    pub end: i64,
}

impl Extent {
    /// For a page, which shows what the other leaders have rather than wait for one that hangs.
    pub async fn at_a_glance(cluster: &Cluster, query: &Query) -> Result<Extent, AskError> {
        Extent::ask(cluster, query, cluster.broker_timeout(), &BTreeMap::new()).await
    }

    /// Like [`Extent::at_a_glance`], but a log whose end has not moved keeps its start.
    pub async fn again(&self, cluster: &Cluster, query: &Query) -> Result<Extent, AskError> {
        Extent::ask(cluster, query, cluster.broker_timeout(), &self.logs).await
    }

    /// For a result that needs each of its partitions.
    pub async fn of(cluster: &Cluster, query: &Query) -> Result<Extent, AskError> {
        Extent::ask(cluster, query, cluster.timeout(), &BTreeMap::new()).await
    }

    async fn ask(
        cluster: &Cluster,
        query: &Query,
        timeout: Duration,
        known: &BTreeMap<i32, Log>,
    ) -> Result<Extent, AskError> {
        let mut pauses = PAUSES_MS.into_iter();
        loop {
            let topic = cluster.topic(&query.topic).await?;
            let partitions = match query.partition {
                Some(partition) => vec![topic.partition(partition)?.index],
                None => topic.indexes(),
            };
            let ends = offsets(cluster, &topic, &partitions, OffsetSpec::Latest, timeout).await?;
            // A broker tells the end of an idle log without opening it, but not its other offsets.
            let unmoved = |partition: &i32| {
                let end = *ends.offsets.get(partition)?;
                known.get(partition).filter(|log| log.stable == end).copied()
            };
            let moved = ends
                .offsets
                .keys()
                .filter(|partition| unmoved(partition).is_none());
            let moved: Vec<i32> = moved.copied().collect();
            let ask = |spec| offsets(cluster, &topic, &moved, spec, timeout);
            let (starts, stables) = try_join(ask(OffsetSpec::Earliest), ask(OffsetSpec::LastStable)).await?;
            if (starts.is_changing || stables.is_changing || ends.is_changing)
                && let Some(ms) = pauses.next()
            {
                reactor::sleep(Duration::from_millis(ms)).await;
                continue;
            }
            let asked = |partition: &i32| {
                let start = *starts.offsets.get(partition)?;
                let stable = start.max(*stables.offsets.get(partition)?);
                let end = match query.isolation {
                    Isolation::ReadCommitted => stable,
                    Isolation::ReadUncommitted => stable.max(*ends.offsets.get(partition)?),
                };
                Some(Log { start, stable, end })
            };
            let log = |partition: &i32| Some((*partition, unmoved(partition).or_else(|| asked(partition))?));
            let logs = partitions.iter().filter_map(log).lean_collect();
            return Ok(Extent {
                topic,
                partitions,
                logs,
            });
        }
    }

    pub fn ends(&self) -> Positions {
        self.logs
            .iter()
            .map(|(partition, log)| (*partition, log.end))
            .lean_collect()
    }

    /// The offsets of a target. A partition whose leader does not tell its offset counts as unavailable from now on.
    pub async fn locate(&mut self, cluster: &Cluster, target: OffsetTarget) -> Result<Positions, AskError> {
        let all_at = |offset| {
            self.logs
                .keys()
                .map(|partition| (*partition, offset))
                .lean_collect()
        };
        let found: Positions = match target {
            OffsetTarget::Earliest => all_at(0),
            OffsetTarget::Offset(offset) => {
                operations::bare_time::check_offset(&self.topic.name, offset, self.ends().into_values())?;
                all_at(offset)
            }
            OffsetTarget::Latest | OffsetTarget::Last(_) => self.ends(),
            OffsetTarget::Time(ms) => {
                let partitions: Vec<i32> = self.logs.keys().copied().collect();
                // negative times have other meanings in the protocol
                let spec = OffsetSpec::AtTimestamp(ms.max(0));
                offsets(cluster, &self.topic, &partitions, spec, cluster.timeout())
                    .await?
                    .offsets
            }
        };
        self.logs.retain(|partition, _| found.contains_key(partition));
        let inside = |(partition, log): (&i32, &Log)| match found.get(partition) {
            Some(offset @ 0..) => (*partition, log.clamp(*offset)),
            _ => (*partition, log.end),
        };
        Ok(self.logs.iter().map(inside).lean_collect())
    }

    /// Hides the offsets from the query's end on.
    pub async fn apply_end(&mut self, cluster: &Cluster, query: &Query) -> Result<(), AskError> {
        let Some(until) = query.until else {
            return Ok(());
        };
        for (partition, end) in self.locate(cluster, until).await? {
            self.logs
                .entry(partition)
                .and_modify(|log| (log.stable, log.end) = (log.stable.min(end), end));
        }
        Ok(())
    }

    /// The offsets that lie in this direction from the positions.
    pub fn beyond(&self, positions: &Positions, direction: Direction) -> Ranges {
        let range = |(partition, log): (&i32, &Log)| {
            let position = log.clamp(*positions.get(partition)?);
            match direction {
                Direction::Backward => Some((*partition, log.start..position)),
                Direction::Forward => Some((*partition, position..log.end)),
            }
        };
        Ranges(self.logs.iter().filter_map(range).lean_collect())
    }

    /// The parts of the ranges that the logs still have.
    pub fn within(&self, ranges: &Ranges) -> Ranges {
        let part = |(partition, offsets): (&i32, &Range<i64>)| {
            let log = self.logs.get(partition)?;
            Some((*partition, log.clamp(offsets.start)..log.clamp(offsets.end)))
        };
        Ranges(ranges.0.iter().filter_map(part).lean_collect())
    }

    pub fn unavailable(&self) -> impl Iterator<Item = i32> {
        let all = self.partitions.iter().copied();
        all.filter(|partition| !self.logs.contains_key(partition))
    }

    /// For results that would mislead if a partition were missing.
    pub fn require(&self, is_needed: impl Fn(i32) -> bool) -> Result<(), AskError> {
        match self.unavailable().find(|partition| is_needed(*partition)) {
            None => Ok(()),
            Some(partition) => Err(AskError::NoLeader {
                topic: self.topic.name.clone(),
                partition,
            }),
        }
    }

    /// For offsets from an earlier request: their topic may have been deleted and created again since.
    pub fn require_id(&self, id: Option<&str>) -> Result<(), Failure> {
        match id.is_some_and(|id| id != self.topic.id.to_string()) {
            true => Err(Failure::not_found(
                "the topic has been created again: reload the page",
            )),
            false => Ok(()),
        }
    }
}

impl Log {
    fn clamp(&self, offset: i64) -> i64 {
        offset.clamp(self.start, self.end)
    }
}

#[derive(Default)]
struct Listed {
    offsets: Positions,
    /// A broker has answered that it is not the leader, or not yet.
    is_changing: bool,
}

/// `partitions` are sorted.
async fn offsets(
    cluster: &Cluster,
    topic: &Topic,
    partitions: &[i32],
    spec: OffsetSpec,
    timeout: Duration,
) -> Result<Listed, AskError> {
    let leader_of = |partition: i32| topic.leader(partition).ok();
    let leaders: BTreeSet<i32> = partitions.iter().copied().filter_map(leader_of).lean_collect();
    // Without its only leader a page has nothing to show.
    let timeout = if leaders.len() > 1 {
        timeout
    } else {
        cluster.timeout()
    };
    let ask = async |leader| {
        let is_wanted = |_: &str, partition| {
            leader_of(partition) == Some(leader) && partitions.binary_search(&partition).is_ok()
        };
        let asking = cluster.offsets_now(std::slice::from_ref(topic), is_wanted, spec);
        reactor::timeout(timeout, asking).await
    };
    let mut listed = Listed::default();
    for answer in join_all(leaders.into_iter().map(ask)).await.into_iter().flatten() {
        match answer {
            Ok(found) => {
                let found = found
                    .into_iter()
                    .map(|((_, partition), offset)| (partition, offset));
                listed.offsets.extend(found);
            }
            Err(error) if error.is_retriable() => listed.is_changing |= error.code().is_some(),
            Err(error) => return Err(error),
        }
    }
    Ok(listed)
}
