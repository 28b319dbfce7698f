//! The delivery of one record, and how many records are delivered together.

use std::ops::Range;
use std::sync::Arc;

use super::dead_letter::Cause;
use super::state::StateBatch;
use crate::clock::MonotonicMs;

/// Kafka's codes.
const AVAILABLE: i8 = 0;
const ACKNOWLEDGED: i8 = 2;
const ARCHIVING: i8 = 3;
const ARCHIVED: i8 = 4;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum State {
    Available,
    Acquired {
        by: Arc<str>,
        until: MonotonicMs,
    },
    Acknowledged,
    /// The record is on its way to the group's dead-letter queue.
    Archiving(Cause),
    /// Why the group has given it up just now.
    Archived(Option<Cause>),
}

impl State {
    pub(super) fn is_done(&self) -> bool {
        matches!(self, State::Acknowledged | State::Archived(_))
    }
}

#[derive(Clone, Debug)]
pub(super) struct Record {
    pub(super) offset: i64,
    pub(super) state: State,
    pub(super) delivery_count: i16,
    /// The record's next state, which is being stored.
    pub(super) next: Option<State>,
    /// How many records were delivered together with it at first. 0: it was not delivered yet.
    pub(super) batch_count: usize,
}

impl Record {
    pub(super) fn new(offset: i64) -> Record {
        Record {
            offset,
            state: State::Available,
            delivery_count: 0,
            next: None,
            batch_count: 0,
        }
    }

    /// Continues after a change of the leader.
    pub(super) fn restored(offset: i64, batch: &StateBatch, delivery_limit: i16) -> Record {
        Record {
            offset,
            state: match batch.delivery_state {
                AVAILABLE => State::Available,
                ACKNOWLEDGED => State::Acknowledged,
                ARCHIVING => State::Archiving(Cause::of_count(batch.delivery_count, delivery_limit)),
                _ => State::Archived(None),
            },
            delivery_count: batch.delivery_count,
            next: None,
            batch_count: match batch.delivery_count {
                0 => 0,
                _ => usize::try_from(batch.last_offset - batch.first_offset + 1).unwrap_or(1),
            },
        }
    }

    pub(super) fn is_available(&self) -> bool {
        self.state == State::Available && self.next.is_none()
    }

    /// Kafka's code and the delivery count to store, if the record has the state. An attempt under way is left out.
    pub(super) fn stored(&self, state: &State) -> (i8, i16) {
        match state {
            State::Available => (AVAILABLE, self.delivery_count),
            State::Acquired { .. } => (AVAILABLE, self.delivery_count - 1),
            State::Acknowledged => (ACKNOWLEDGED, self.delivery_count),
            State::Archiving(_) => (ARCHIVING, self.delivery_count),
            State::Archived(_) => (ARCHIVED, self.delivery_count),
        }
    }
}

/// The stored form of offsets without records: archived without a delivery.
pub(super) fn gap(offsets: Range<i64>) -> StateBatch {
    StateBatch {
        first_offset: offsets.start,
        last_offset: offsets.end - 1,
        delivery_state: ARCHIVED,
        delivery_count: 0,
    }
}

pub(super) fn is_gap(batch: &StateBatch) -> bool {
    batch.delivery_state == ARCHIVED && batch.delivery_count == 0
}

/// Records that one member gets together.
///
/// A record that no member can process takes its whole batch along when the member fails. So that its neighbours are
/// not archived with it, a batch is delivered in smaller parts from half of the deliveries on, and each record alone
/// at the last one. The numbers are Kafka's.
#[derive(Copy, Clone, Debug)]
pub(super) struct Portion {
    delivery_count: i16,
    /// `None`: as many as the member wants.
    pub(super) max: Option<usize>,
}

impl Portion {
    /// The portion that begins with this record.
    pub(super) fn of(first: &Record, delivery_limit: i16) -> Portion {
        let count = first.delivery_count;
        let careful_from = (delivery_limit / 2 + delivery_limit % 2).max(2);
        let max = if count < careful_from {
            None
        } else if count >= delivery_limit - 1 {
            Some(1)
        } else {
            let halved = u32::try_from(count - careful_from + 1).unwrap_or(u32::MAX);
            Some(first.batch_count.checked_shr(halved).unwrap_or(0).max(1))
        };
        Portion {
            delivery_count: count,
            max,
        }
    }

    /// Whether the record can be delivered together with `taken` other ones.
    pub(super) fn has_room(&self, taken: usize, record: &Record, delivery_limit: i16) -> bool {
        match self.max {
            Some(max) => taken < max && record.delivery_count == self.delivery_count,
            None => Portion::of(record, delivery_limit).max.is_none(),
        }
    }
}
