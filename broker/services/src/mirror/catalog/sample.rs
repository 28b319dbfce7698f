//! The offsets of the source's partitions, and a short read of their first records.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::time::Duration;

use client::{Cluster, FetchConfig, FetchedBatches, Isolation, OffsetSpec, Position, Topic, Wanted, fetch};
use futures_util::future::join;
use mirror::{Problem, ProblemKind, RecordSample};
use reactor::Instant;
use reactor::join_all;
use types::{ErrorCode, LeanSort, Offset, PartitionId};

use super::SourceTopics;
use super::check::until;

/// The read shares the source's disks with its production traffic, so it is short and small.
const READ_TIME: Duration = Duration::from_secs(2);
const READ_BYTES_MAX: u64 = 64 << 20;
/// Kafka's `max.partition.fetch.bytes`, four times.
const REQUEST_BYTES_MAX: u64 = 4 << 20;
/// Kafka sends nothing of a partition whose first batch exceeds its share. This is four batches of a producer with defaults.
const PARTITION_BYTES_MIN: u64 = 64 << 10;
/// Kafka reads records from object storage only while a fetch waits.
const MAX_WAIT: Duration = Duration::from_millis(500);

/// The offsets that partitions have, by topic and partition. A partition whose leader has not answered is missing.
pub(super) type Ranges = BTreeMap<(String, i32), Range<i64>>;

#[derive(Default)]
pub(super) struct SampleOutcome {
    pub sample: RecordSample,
    /// By topic.
    pub problems: BTreeMap<String, Problem>,
    pub bytes_per_second: Option<u64>,
    bytes: u64,
    last_response_at: Option<Instant>,
}

/// The part of a partition that has not been read yet.
struct UnreadRange<'a> {
    topic: &'a str,
    partition: i32,
    offsets: Range<i64>,
}

/// Asks each leader apart, so that one that fails costs only its own partitions.
pub(super) async fn ranges(source: &Cluster, topics: &SourceTopics, deadline: Instant) -> Ranges {
    let of_leaders = source.brokers().into_keys().map(|broker| async move {
        let is_wanted = |name: &str, index: i32| {
            let is_led = |topic: &Topic| topic.leader(index).is_ok_and(|leader| leader == broker);
            topics.get(name).is_some_and(is_led) && topics.selection.has_topic(name)
        };
        let starts = source.offsets_now(topics.all(), is_wanted, OffsetSpec::Earliest);
        let ends = source.offsets_now(topics.all(), is_wanted, OffsetSpec::Latest);
        let (starts, ends) = until(deadline, join(starts, ends)).await?;
        starts.ok().zip(ends.ok())
    });
    let mut ranges = Ranges::new();
    for (starts, ends) in join_all(of_leaders).await.into_iter().flatten() {
        ranges.extend(ends.into_iter().filter_map(|(key, end)| {
            let start = *starts.get(&key).filter(|start| **start >= 0)?;
            Some((key, start..end.max(start)))
        }));
    }
    ranges
}

/// Reads from all leaders at once. With a limit, it reads at most the bytes of one second.
pub(super) async fn read(
    source: &Cluster,
    topics: &[&Topic],
    ranges: &Ranges,
    limit: Option<u64>,
) -> SampleOutcome {
    let mut by_leader: BTreeMap<i32, Vec<UnreadRange<'_>>> = BTreeMap::new();
    for topic in topics {
        for partition in &topic.partitions {
            let offsets = ranges.get(&(topic.name.clone(), partition.index));
            if let Some(offsets) = offsets.filter(|offsets| !offsets.is_empty()) {
                by_leader.entry(partition.leader).or_default().push(UnreadRange {
                    topic: &topic.name,
                    partition: partition.index,
                    offsets: offsets.clone(),
                });
            }
        }
    }
    let budget_bytes = limit.unwrap_or(u64::MAX).min(READ_BYTES_MAX) / by_leader.len().max(1) as u64;
    let (reading, began) = (RefCell::new(SampleOutcome::default()), reactor::now());
    let reads = by_leader.into_iter().map(|(leader, mut unread)| {
        // Each topic gets its turn before any gets a second one.
        unread.lean_sort_by_key(|unread| unread.partition);
        let read = read_leader(source, leader, unread.into(), budget_bytes.max(1), &reading);
        until(began + READ_TIME, read)
    });
    join_all(reads).await;
    let mut reading = reading.into_inner();
    reading.bytes_per_second = reading.last_response_at.map(|at| {
        let seconds = at.saturating_since(began).as_secs_f64().max(1e-3);
        (reading.bytes as f64 / seconds) as u64
    });
    reading
}

async fn read_leader(
    source: &Cluster,
    leader: i32,
    mut queue: VecDeque<UnreadRange<'_>>,
    mut left_bytes: u64,
    reading: &RefCell<SampleOutcome>,
) {
    while left_bytes > 0 && !queue.is_empty() {
        let request_bytes = left_bytes.min(REQUEST_BYTES_MAX);
        let partition_bytes = (left_bytes / queue.len() as u64)
            .max(PARTITION_BYTES_MIN)
            .min(request_bytes);
        let count = queue.len().min((request_bytes / partition_bytes) as usize);
        let asked: Vec<UnreadRange<'_>> = queue.drain(..count).collect();
        let wanted = asked.iter().map(|unread| Wanted {
            topic: unread.topic,
            position: Position {
                partition: unread.partition,
                offset: unread.offsets.start,
            },
            max_bytes: None,
        });
        let wanted: Vec<Wanted<'_>> = wanted.collect();
        let config = FetchConfig {
            max_wait: MAX_WAIT,
            min_bytes: 1,
            max_bytes: request_bytes as i32,
            partition_max_bytes: partition_bytes as i32,
        };
        let Ok(fetched) = fetch(source, leader, &wanted, config, Isolation::ReadUncommitted).await else {
            return;
        };
        let bytes: u64 = fetched.iter().map(|one| one.records.len() as u64).sum();
        left_bytes = left_bytes.saturating_sub(bytes);
        let mut reading = reading.borrow_mut();
        if bytes > 0 {
            reading.bytes += bytes;
            reading.last_response_at = Some(reactor::now());
        }
        for mut unread in asked {
            let own = fetched
                .iter()
                .find(|one| one.partition == unread.partition && one.topic == unread.topic);
            // A response without any records would repeat for ever.
            if own.is_some_and(|own| reading.advance(&mut unread, own)) && bytes > 0 {
                queue.push_back(unread);
            }
        }
    }
}

impl SampleOutcome {
    /// Returns whether the partition has more to read.
    fn advance(&mut self, unread: &mut UnreadRange<'_>, fetched: &FetchedBatches) -> bool {
        let (partition, from) = (PartitionId(unread.partition), Offset(unread.offsets.start));
        let next = match &fetched.outcome {
            Ok(()) => self.sample.add(unread.topic, partition, from, &fetched.records),
            Err(error) if error.code() == Some(ErrorCode::TopicAuthorizationFailed) => Err(read_denied()),
            // The leader has moved or retention has advanced, which the copy handles.
            Err(_) => return false,
        };
        match next {
            Ok(next) => {
                unread.offsets.start = next.0;
                !unread.offsets.is_empty()
            }
            Err(problem) => {
                self.problems.entry(unread.topic.to_owned()).or_insert(problem);
                false
            }
        }
    }
}

pub(super) fn read_denied() -> Problem {
    Problem::new(
        ProblemKind::Denied,
        "The link may not read the topic on the source.",
        "On the source, allow the link's principal READ on the topic.",
    )
}
