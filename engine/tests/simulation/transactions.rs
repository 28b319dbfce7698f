//! The transactions of one log, as its batches tell them: which are open, how the others ended, and what that means for a record.

use std::collections::BTreeMap;

use engine::batch::ControlRecordType;
use types::{Offset, ProducerId};

use crate::model::Entry;

/// The role of a batch in a transaction.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Role {
    /// The batch's records count as soon as they are there.
    Plain,
    /// The batch's records count if its transaction is committed.
    Transactional,
    /// The batch ends its producer's transaction, if one is open.
    Marker(ControlRecordType),
}

/// The transactional outcome of a batch of records.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum TransactionOutcome {
    Plain,
    Committed,
    Aborted,
    Open,
}

/// A batch of a transaction: base and last offset.
type Span = (Offset, Offset);

/// A transaction without its marker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenTransaction {
    pub first: Offset,
    pub batches: Vec<Span>,
}

/// A transaction with its marker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndedTransaction {
    pub id: ProducerId,
    pub first: Offset,
    pub batches: Vec<Span>,
    pub marker: Offset,
    pub kind: ControlRecordType,
    /// Behind what was decided when the marker was there.
    pub stable: Offset,
}

impl EndedTransaction {
    pub fn is_aborted(&self) -> bool {
        self.kind == ControlRecordType::Abort
    }

    pub fn touches(&self, from: Offset, below: Offset) -> bool {
        self.marker >= from && self.first < below
    }
}

#[derive(Clone, Debug, Default)]
pub struct Transactions {
    pub open: BTreeMap<ProducerId, OpenTransaction>,
    /// The ended transactions, in the order of their markers.
    pub ended: Vec<EndedTransaction>,
}

impl Transactions {
    pub fn of<'e>(entries: impl Iterator<Item = &'e Entry>) -> Transactions {
        let mut transactions = Transactions::default();
        for entry in entries {
            transactions.note(entry);
        }
        transactions
    }

    pub fn note(&mut self, entry: &Entry) {
        let Some(producer) = entry.producer else { return };
        match entry.role {
            Role::Plain => {}
            Role::Transactional => {
                let open = self.open.entry(producer.id).or_insert(OpenTransaction {
                    first: entry.base,
                    batches: Vec::new(),
                });
                open.batches.push((entry.base, entry.last));
            }
            Role::Marker(kind) => {
                if let Some(open) = self.open.remove(&producer.id) {
                    self.ended.push(EndedTransaction {
                        id: producer.id,
                        first: open.first,
                        batches: open.batches,
                        marker: entry.base,
                        kind,
                        stable: self.first_unstable(Offset::MAX).unwrap_or(entry.next()),
                    });
                }
            }
        }
    }

    /// Where the oldest transaction begins that is open, or whose marker is at or behind `marker_from`.
    pub fn first_unstable(&self, marker_from: Offset) -> Option<Offset> {
        let open = self.open.values().map(|open| open.first);
        let ended = self.ended.iter().filter(|ended| ended.marker >= marker_from);
        open.chain(ended.map(|ended| ended.first)).min()
    }

    /// The first unstable offset for a log that was loaded from `loaded_from` on, and knows nothing of the
    /// batches before.
    pub fn first_unstable_since(&self, marker_from: Offset, loaded_from: Offset) -> Option<Offset> {
        let open = self.open.values().map(|open| open.first);
        let ended = self.ended.iter().filter(|ended| ended.marker >= marker_from);
        let first_loaded = |ended: &EndedTransaction| {
            let mut loaded = ended.batches.iter().filter(|batch| batch.1 >= loaded_from);
            loaded.next().map(|batch| batch.0)
        };
        open.chain(ended.filter_map(first_loaded)).min()
    }

    pub fn outcome(&self, entry: &Entry) -> TransactionOutcome {
        let Some(producer) = entry.producer.filter(|_| entry.role == Role::Transactional) else {
            return TransactionOutcome::Plain;
        };
        let ended = self
            .ended
            .iter()
            .find(|ended| ended.id == producer.id && ended.first <= entry.base && entry.base < ended.marker);
        match ended {
            Some(ended) if ended.is_aborted() => TransactionOutcome::Aborted,
            Some(_) => TransactionOutcome::Committed,
            None => TransactionOutcome::Open,
        }
    }

    /// Goes by what the log says is open, once that was checked.
    pub fn adopt(&mut self, told: &[(ProducerId, Offset)]) {
        let before = std::mem::take(&mut self.open);
        for (id, first) in told {
            let batches = before.get(id).map(|open| open.batches.clone());
            let open = OpenTransaction {
                first: *first,
                batches: batches.unwrap_or_default(),
            };
            self.open.insert(*id, open);
        }
    }
}
