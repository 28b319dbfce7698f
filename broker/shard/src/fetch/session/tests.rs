use net::fetch::{FetchPartition, FetchTopic, ForgottenTopic};
use uuid::Uuid;

use super::*;
use crate::fetch::read::PartitionRead;
use crate::fetch::subscription::{Conditions, PARTITION_BYTES, REFRESH_MAX};
use crate::partition::Watchers;

/// A shard's sessions, and logs that have only an end offset.
struct Broker {
    sessions: FetchSessions,
    logs: BTreeMap<i32, (i64, Watchers)>,
    now: Instant,
    connection: ConnectionId,
    conditions: Conditions,
}

/// A session id, the partitions that were read with their offsets, and the partitions of the response.
type Fetched = (i32, Vec<(i32, i64)>, Vec<i32>);

impl Broker {
    fn new(slots: usize, bytes_max: usize) -> Broker {
        Broker {
            sessions: FetchSessions::new(slots, bytes_max),
            logs: BTreeMap::new(),
            now: Instant::default(),
            connection: ConnectionId(1),
            conditions: Conditions {
                placement_version: 0,
                acl_version: 0,
                has_broker_session: true,
                offline_dir_count: 0,
                has_actor: false,
                api_version: 12,
                read_committed: false,
                rack: None,
            },
        }
    }

    fn append(&mut self, partition: i32) {
        let (end, watchers) = self.logs.entry(partition).or_default();
        *end += 1;
        watchers.readable(1, 1);
    }

    fn fetch(
        &mut self,
        session: (i32, i32),
        named: &[(i32, i64)],
        forgotten: &[i32],
    ) -> Result<Fetched, ErrorCode> {
        let request = request(session, named, forgotten);
        let mut plan = self
            .sessions
            .begin_fetch(self.now, self.connection, &request, false, || 42)?;
        let (mut fetched, mut reads) = ((plan.session_id, Vec::new(), Vec::new()), Vec::new());
        let subscription = &mut plan.subscription;
        subscription.select(self.conditions.clone(), 1, |_, partition, spec, waiter| {
            let (end, watchers) = self.logs.entry(partition).or_default();
            watchers.watch(waiter, crate::partition::ReadableEnd::HighWatermark);
            fetched.1.push((partition, spec.fetch_offset));
            reads.push(PartitionRead {
                high_watermark: *end,
                bytes: u32::from(spec.fetch_offset < *end),
                watched_from: Some(spec.fetch_offset.max(*end)),
                ..PartitionRead::refused(ErrorCode::None)
            });
        });
        subscription.note_reads(self.now, &reads, REFRESH_MAX);
        subscription.respond(reads, |_, partition, _| fetched.2.push(partition));
        self.sessions.end_fetch(self.connection, plan);
        Ok(fetched)
    }

    /// Returns the id of a new session with `count` partitions.
    fn open(&mut self, count: i32) -> i32 {
        self.fetch((0, 0), &at_start(count), &[]).unwrap().0
    }
}

fn at_start(count: i32) -> Vec<(i32, i64)> {
    (0..count).map(|partition| (partition, 0)).collect()
}

fn request((session_id, session_epoch): (i32, i32), named: &[(i32, i64)], forgotten: &[i32]) -> FetchRequest {
    let partitions = named.iter().map(|&(index, fetch_offset)| FetchPartition {
        index,
        current_leader_epoch: -1,
        fetch_offset,
        last_fetched_epoch: -1,
        log_start_offset: -1,
        partition_max_bytes: 1,
        replica_directory_id: Uuid::nil(),
        high_watermark: -1,
    });
    FetchRequest {
        cluster_id: None,
        stream_limit: None,
        replica_id: -1,
        replica_epoch: -1,
        max_wait_ms: 0,
        min_bytes: 1,
        max_bytes: 1,
        isolation_level: 0,
        session_id,
        session_epoch,
        topics: vec![FetchTopic {
            name: "t".into(),
            topic_id: Uuid::nil(),
            partitions: partitions.collect(),
        }],
        forgotten_topics: vec![ForgottenTopic {
            name: "t".into(),
            topic_id: Uuid::nil(),
            partitions: forgotten.to_vec(),
        }],
        rack_id: "".into(),
    }
}

/// Breaks in production: consumers with many partitions read from wrong offsets, or lose partitions between fetches.
#[test]
fn a_session_remembers_updates_and_forgets_partitions() {
    let mut broker = Broker::new(10, 1 << 20);
    assert_eq!(broker.open(2), 42);
    broker.append(0);
    let next = broker.fetch((42, 1), &[(1, 8), (2, 0)], &[0, 0]);
    assert_eq!(next, Ok((42, vec![(1, 8), (2, 0)], vec![2])));
    assert_eq!(
        broker.fetch((42, 1), &[], &[]),
        Err(ErrorCode::InvalidFetchSessionEpoch)
    );
    assert_eq!(
        broker.fetch((7, 1), &[], &[]),
        Err(ErrorCode::FetchSessionIdNotFound)
    );
    broker.fetch((42, -1), &[], &[]).unwrap();
    assert_eq!((broker.sessions.count(), broker.sessions.bytes), (0, 0));
}

/// Breaks in production: a record costs milliseconds beside thousands of idle partitions, or records that a response had no room for are
/// never sent.
#[test]
fn a_fetch_reads_only_partitions_with_news() {
    for count in [500, 5_000] {
        let mut broker = Broker::new(1, 4 << 20);
        broker.open(count);
        assert_eq!(broker.fetch((42, 1), &[], &[]), Ok((42, vec![], vec![])));
        broker.append(77);
        for epoch in [2, 3] {
            assert_eq!(
                broker.fetch((42, epoch), &[], &[]),
                Ok((42, vec![(77, 0)], vec![77]))
            );
        }
        assert_eq!(broker.fetch((42, 4), &[(77, 1)], &[]), Ok((42, vec![], vec![])));
        broker.logs.remove(&5); // the log closes
        assert_eq!(broker.fetch((42, 5), &[], &[]), Ok((42, vec![(5, 0)], vec![])));
        broker.conditions.has_broker_session = false;
        assert_eq!(broker.fetch((42, 6), &[], &[]).unwrap().1.len(), count as usize);
    }
}

/// Breaks in production: librdkafka, which uses no sessions, pays for its idle partitions, or gets partitions that it has paused.
#[test]
fn a_connection_without_a_session_gets_full_responses_from_few_reads() {
    let mut broker = Broker::new(0, 1 << 20);
    assert_eq!(broker.open(4), 0);
    broker.append(1);
    broker.append(2);
    let fetched = broker.fetch((0, -1), &[(3, 0), (1, 0), (0, 0), (3, 0)], &[]);
    assert_eq!(fetched, Ok((0, vec![(1, 0)], vec![3, 1, 0])));
    let fetched = broker.fetch((0, -1), &[(1, 1), (2, 0)], &[]);
    assert_eq!(fetched, Ok((0, vec![(2, 0)], vec![1, 2])));
}

/// Breaks in production: the log of an idle consumer closes, or the cache forgets that consumer.
#[test]
fn an_idle_partition_is_read_once_a_minute() {
    let mut broker = Broker::new(1, 1 << 20);
    broker.open(1);
    let seconds = (1..200).filter(|epoch| {
        broker.now += Duration::from_secs(1);
        !broker.fetch((42, *epoch), &[], &[]).unwrap().1.is_empty()
    });
    assert_eq!(Vec::from_iter(seconds), [1, 9, 69, 129, 189]);
}

/// Breaks in production: a client that opens sessions in a loop exhausts the broker's memory, or evicts live sessions. Or dead consumers
/// keep the room that their successors need.
#[test]
fn only_idle_sessions_and_those_of_closed_connections_make_room() {
    for (slots, bytes_max) in [(1, 1 << 20), (10, 150 * PARTITION_BYTES)] {
        let mut broker = Broker::new(slots, bytes_max);
        assert_eq!((broker.open(100), broker.open(100)), (42, 0));
        broker.now += MIN_EVICTION_IDLE;
        broker.connection = ConnectionId(2);
        assert_eq!((broker.open(100), broker.sessions.count()), (42, 1));
        broker.sessions.connection_ended(ConnectionId(2));
        assert_eq!((broker.sessions.count(), broker.sessions.bytes), (0, 0));
    }
}

/// Breaks in production: a client that adds partitions to its sessions takes gigabytes of memory.
#[test]
fn a_session_that_outgrows_the_memory_ends() {
    let mut broker = Broker::new(10, 4 * PARTITION_BYTES);
    broker.open(2);
    assert!(broker.fetch((42, 1), &[(2, 0)], &[0]).is_ok());
    assert!(
        broker.fetch((42, 2), &[(3, 0)], &[]).is_ok(),
        "a forgotten partition makes room"
    );
    assert_eq!(
        broker.fetch((42, 3), &[(4, 0)], &[]),
        Err(ErrorCode::FetchSessionIdNotFound)
    );
    assert_eq!((broker.sessions.count(), broker.sessions.bytes), (0, 0));
}

/// Breaks in production: with a small fetch.max.bytes, the first partitions starve the others.
#[test]
fn partitions_with_records_move_to_the_end() {
    let mut broker = Broker::new(1, 1 << 20);
    broker.append(0);
    broker.open(3);
    broker.append(2);
    broker.append(1);
    assert_eq!(broker.fetch((42, 1), &[], &[]).unwrap().2, [1, 2, 0]);
}
