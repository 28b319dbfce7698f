//! The durable state of a transactional id.

use std::collections::{BTreeMap, BTreeSet};

use types::{ProducerEpoch, ProducerId, Timestamp};

use super::record::NullAsEmpty;
use crate::TransactionResult;

/// Partitions by the name of their topic.
pub type Partitions = BTreeMap<String, BTreeSet<i32>>;

#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TransactionState {
    /// The id has a producer, which has not begun a transaction.
    Empty,
    Ongoing,
    /// Committed. Not all partitions have their marker yet.
    PrepareCommit,
    /// Aborted. Not all partitions have their marker yet.
    PrepareAbort,
    CompleteCommit,
    CompleteAbort,
    /// The id has expired. Only in logs of Apache Kafka.
    Dead,
    /// A new producer fences the old one. Kafka has this state in memory only, and clients may filter by its name.
    PrepareEpochFence,
}

impl TransactionState {
    /// All states, by their number in the records.
    const ALL: [TransactionState; 8] = [
        TransactionState::Empty,
        TransactionState::Ongoing,
        TransactionState::PrepareCommit,
        TransactionState::PrepareAbort,
        TransactionState::CompleteCommit,
        TransactionState::CompleteAbort,
        TransactionState::Dead,
        TransactionState::PrepareEpochFence,
    ];

    pub(super) fn from_id(id: i8) -> Option<TransactionState> {
        TransactionState::ALL.get(usize::try_from(id).ok()?).copied()
    }

    pub(super) fn id(self) -> i8 {
        self as i8
    }

    /// Kafka's name, as clients see it.
    pub fn name(self) -> &'static str {
        match self {
            TransactionState::Empty => "Empty",
            TransactionState::Ongoing => "Ongoing",
            TransactionState::PrepareCommit => "PrepareCommit",
            TransactionState::PrepareAbort => "PrepareAbort",
            TransactionState::CompleteCommit => "CompleteCommit",
            TransactionState::CompleteAbort => "CompleteAbort",
            TransactionState::Dead => "Dead",
            TransactionState::PrepareEpochFence => "PrepareEpochFence",
        }
    }

    pub fn from_name(name: &str) -> Option<TransactionState> {
        TransactionState::ALL
            .into_iter()
            .find(|state| state.name() == name)
    }

    pub(super) fn prepared(result: TransactionResult) -> TransactionState {
        match result {
            TransactionResult::Commit => TransactionState::PrepareCommit,
            TransactionResult::Abort => TransactionState::PrepareAbort,
        }
    }

    /// The outcome that has been decided while markers are on their way.
    pub(super) fn decided(self) -> Option<TransactionResult> {
        match self {
            TransactionState::PrepareCommit => Some(TransactionResult::Commit),
            TransactionState::PrepareAbort => Some(TransactionResult::Abort),
            _ => None,
        }
    }
}

/// How a producer and its coordinator speak about transactions (`transaction.version`).
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TransactionVersion {
    /// The producer adds partitions before it writes to them. It keeps its epoch for many transactions.
    V1,
    /// The leaders of the partitions add them, and every transaction has its own epoch. A late record or marker of the
    /// transaction before has a lower epoch (KIP-890).
    V2,
}

wire::structures! {
    /// The last transaction of a transactional id, which is the value of its record.
    #[derive(Eq)]
    pub struct Transaction {
        producer_id: ProducerId,
        producer_epoch: ProducerEpoch,
        timeout_ms: i32,
        state: TransactionState = TransactionState::Empty,
        /// Empty unless the transaction is ongoing or its markers are on their way.
        partitions: Partitions as NullAsEmpty,
        last_update: Timestamp,
        /// When the first partition was added.
        start: Timestamp,
    }
    tagged {
        /// The producer id that this one replaced because its epochs were used up.
        0 previous_producer_id: ProducerId [since 1] = ProducerId::NONE,
        /// The producer id from the end of this transaction on. The epochs of the current one are used up.
        1 next_producer_id: ProducerId [since 1] = ProducerId::NONE,
        2 version: TransactionVersion [since 1] = TransactionVersion::V1,
    }
}

/// The last epoch that clients get. The one after it is only used to fence them, and for the last marker.
pub(super) const LAST_CLIENT_EPOCH: ProducerEpoch = ProducerEpoch(i16::MAX - 1);

impl Transaction {
    /// Whether the producer needs another id instead of another epoch.
    pub(super) fn is_epoch_exhausted(&self) -> bool {
        self.producer_epoch >= LAST_CLIENT_EPOCH
    }

    /// Decides the outcome. `raises_epoch` fences everything that the producer has sent before. After the last epoch, the
    /// producer continues with `next_producer_id`.
    pub(super) fn end(
        &self,
        result: TransactionResult,
        raises_epoch: bool,
        next_producer_id: ProducerId,
        now: Timestamp,
    ) -> Transaction {
        let epoch = match raises_epoch {
            true => self.producer_epoch.0.saturating_add(1),
            false => self.producer_epoch.0,
        };
        Transaction {
            producer_epoch: ProducerEpoch(epoch),
            next_producer_id,
            state: TransactionState::prepared(result),
            last_update: now,
            ..self.clone()
        }
    }

    /// The transaction after all its partitions have their marker.
    pub(super) fn complete(&self, now: Timestamp) -> Transaction {
        let state = match self.state {
            TransactionState::PrepareCommit => TransactionState::CompleteCommit,
            _ => TransactionState::CompleteAbort,
        };
        let ended = Transaction {
            state,
            partitions: Partitions::new(),
            last_update: now,
            ..self.clone()
        };
        match self.next_producer_id.is_some() {
            true => ended.with_producer_id(self.next_producer_id),
            false => ended,
        }
    }

    pub(super) fn with_producer_id(self, producer_id: ProducerId) -> Transaction {
        Transaction {
            previous_producer_id: self.producer_id,
            producer_id,
            producer_epoch: ProducerEpoch(0),
            next_producer_id: ProducerId::NONE,
            ..self
        }
    }

    /// The producer id and epoch for the next transaction of the client.
    pub(super) fn next_identity(&self) -> (ProducerId, ProducerEpoch) {
        match self.next_producer_id.is_some() {
            true => (self.next_producer_id, ProducerEpoch(0)),
            false => (self.producer_id, self.producer_epoch),
        }
    }
}
