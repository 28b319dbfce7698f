//! Records of a partition of `__transaction_state`: rejected or replayed. A coordinator that loads them all continues to
//! work, and writes only records that it can load again.
//!
//! Input: records. Each has a byte (odd: a tombstone), then key and value, both with a two-byte length.

use coordinator::transaction::{Call, Reply, TransactionConfig, TransactionCoordinator};
use coordinator::{Action, Coordinator, Event, MonotonicMs, Now};
use metadata::image::ClusterImage;
use types::{LeaderEpoch, ProducerId, Timestamp};

use super::part;

pub fn run(bytes: &[u8]) {
    let mut bytes = bytes;
    let mut coordinator = TransactionCoordinator::new(TransactionConfig::default());
    while let Some((&switch, rest)) = bytes.split_first() {
        let (key, rest) = part(rest);
        let (value, rest) = part(rest);
        bytes = rest;
        let _may_be_damaged = coordinator.replay(None, key, (switch % 2 == 0).then_some(value));
    }
    let mut now = Now {
        monotonic: MonotonicMs(1),
        wall: Timestamp(1_700_000_000_000),
        doubt_ms: 0,
    };
    coordinator.loaded(now, &ClusterImage::empty("cluster").into(), LeaderEpoch(1));
    act(&mut coordinator, now);
    // transactions exceed their timeout, ids expire
    for _ in 0..4 {
        let Some(next) = coordinator.next_deadline() else {
            break;
        };
        now.monotonic = now.monotonic.max(next);
        now.wall = Timestamp(now.wall.0 + 3 * 86_400_000);
        coordinator.handle(now, Event::Tick);
        act(&mut coordinator, now);
    }
}

fn act(coordinator: &mut TransactionCoordinator, now: Now) {
    while let Some(action) = coordinator.poll_action() {
        let event = match action {
            Action::Respond { .. } => continue,
            Action::Append { ticket, records, .. } => {
                let mut next = TransactionCoordinator::new(TransactionConfig::default());
                for record in &records {
                    next.replay(None, &record.key, record.value.as_deref())
                        .expect("what was written can be read");
                }
                Event::Committed { up_to: ticket }
            }
            Action::Call(Call::AllocateProducerId) => Event::Reply(Reply::ProducerId(Ok(ProducerId(7)))),
            Action::Call(Call::WriteMarkers(markers)) => Event::Reply(Reply::MarkersWritten {
                transactional_id: markers.transactional_id,
                producer_id: markers.producer_id,
                producer_epoch: markers.producer_epoch,
            }),
        };
        coordinator.handle(now, event);
    }
}
