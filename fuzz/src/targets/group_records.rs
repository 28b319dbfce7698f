//! Records of a partition of `__consumer_offsets`: rejected or decoded, and a decoded record encodes to an equivalent
//! one. A coordinator that loads them all continues to work.
//!
//! Input: records. Each has a byte of switches, then key and value, both with a two-byte length.

use coordinator::group::{GroupConfig, GroupCoordinator, Record};
use coordinator::{Action, Coordinator, Event, MonotonicMs, Now, TransactionResult};
use metadata::image::ClusterImage;
use types::{LeaderEpoch, ProducerId, Timestamp};

use super::part;

const TOMBSTONE: u8 = 1;
const TRANSACTIONAL: u8 = 2;
/// A marker instead of a record.
const MARKER: u8 = 4;
const ABORT: u8 = 8;

pub fn run(bytes: &[u8]) {
    let mut bytes = bytes;
    let mut coordinator = GroupCoordinator::new(GroupConfig::default());
    while let Some((&switches, rest)) = bytes.split_first() {
        let producer = ProducerId(i64::from(switches >> 4));
        if switches & MARKER != 0 {
            let result = if switches & ABORT != 0 {
                TransactionResult::Abort
            } else {
                TransactionResult::Commit
            };
            coordinator.replay_marker(producer, result);
            bytes = rest;
            continue;
        }
        let (key, rest) = part(rest);
        let (value, rest) = part(rest);
        bytes = rest;
        let value = (switches & TOMBSTONE == 0).then_some(value);
        if let Ok(record) = Record::decode(key, value) {
            check(&record);
            let transaction = (switches & TRANSACTIONAL != 0).then_some(producer);
            let replayed = coordinator.replay(transaction, key, value);
            assert!(replayed.is_ok(), "{replayed:?}");
        }
    }
    let mut now = Now {
        monotonic: MonotonicMs(1),
        wall: Timestamp(1_700_000_000_000),
        doubt_ms: 0,
    };
    coordinator.loaded(now, &ClusterImage::empty("cluster").into(), LeaderEpoch(0));
    act(&mut coordinator);
    // sessions end, offsets expire
    for _ in 0..3 {
        let Some(next) = coordinator.next_deadline() else {
            break;
        };
        now.monotonic = now.monotonic.max(next);
        now.wall = Timestamp(now.wall.0 + 86_400_000);
        coordinator.handle(now, Event::Tick);
        act(&mut coordinator);
    }
    assert!(
        coordinator
            .committed_offsets()
            .all(|(group, topic, partition, offset)| {
                coordinator
                    .committed_offset(group, topic, partition)
                    .is_some_and(|(found, _)| found == offset)
            })
    );
}

fn check(record: &Record) {
    let Some(written) = record.encode() else { return };
    let again = Record::decode(&written.key, written.value.as_deref()).expect("what was written can be read");
    assert_eq!(again.encode(), Some(written));
}

/// A loaded coordinator only writes records that it can load again.
fn act(coordinator: &mut GroupCoordinator) {
    while let Some(action) = coordinator.poll_action() {
        if let Action::Append { records, .. } = action {
            for record in &records {
                Record::decode(&record.key, record.value.as_deref()).expect("what was written can be read");
            }
        }
    }
}
