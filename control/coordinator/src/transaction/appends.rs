//! Changes whose records are not committed yet, in log order.

use std::collections::VecDeque;
use std::sync::Arc;

use types::ProducerEpoch;

use super::message::Response;
use super::state::Transaction;
use crate::{Ticket, Token};

/// The effect of an append on one transactional id.
pub(super) struct Change {
    pub(super) transactional_id: Arc<str>,
    /// `None`: the id has expired.
    pub(super) transaction: Option<Transaction>,
    /// The epoch that the producer had before, if it may ask again with it.
    pub(super) last_epoch: ProducerEpoch,
}

pub(super) struct Pending {
    pub(super) ticket: Ticket,
    pub(super) changes: Vec<Change>,
    /// The clients get these once the records are committed.
    pub(super) answers: Vec<(Token, Response)>,
}

/// Invariant: tickets grow.
#[derive(Default)]
pub(super) struct Appends {
    pending: VecDeque<Pending>,
    last_ticket: u64,
}

impl Appends {
    pub(super) fn push(&mut self, changes: Vec<Change>, answers: Vec<(Token, Response)>) -> Ticket {
        self.last_ticket += 1;
        let ticket = Ticket(self.last_ticket);
        self.pending.push_back(Pending {
            ticket,
            changes,
            answers,
        });
        ticket
    }

    /// Removes the oldest append if `up_to` covers it.
    pub(super) fn pop_committed(&mut self, up_to: Ticket) -> Option<Pending> {
        self.pending.front().filter(|pending| pending.ticket <= up_to)?;
        self.pending.pop_front()
    }

    /// Removes one append, which has failed.
    pub(super) fn take(&mut self, ticket: Ticket) -> Option<Pending> {
        let at = self.position(ticket)?;
        self.pending.remove(at)
    }

    /// Takes the answers of an append. The append stays, because its records may still commit.
    pub(super) fn take_answers(&mut self, ticket: Ticket) -> Vec<(Token, Response)> {
        let pending = self.position(ticket).and_then(|at| self.pending.get_mut(at));
        pending
            .map(|pending| std::mem::take(&mut pending.answers))
            .unwrap_or_default()
    }

    /// The transactional ids that an append changes.
    pub(super) fn changed_by(&self, ticket: Ticket) -> Vec<Arc<str>> {
        let pending = self.position(ticket).and_then(|at| self.pending.get(at));
        let changes = pending.into_iter().flat_map(|pending| &pending.changes);
        changes.map(|change| change.transactional_id.clone()).collect()
    }

    pub(super) fn drain(&mut self) -> impl Iterator<Item = Pending> {
        std::mem::take(&mut self.pending).into_iter()
    }

    fn position(&self, ticket: Ticket) -> Option<usize> {
        let at = self.pending.partition_point(|pending| pending.ticket < ticket);
        self.pending.get(at).filter(|pending| pending.ticket == ticket)?;
        Some(at)
    }
}
