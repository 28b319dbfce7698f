//! Appended records that are not committed yet, in log order.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use types::ProducerId;
use wire::messages::JoinGroupProtocol;

use super::consumer::conversion::Downgrade;
use super::message::Response;
use super::per_partition::PerPartition;
use super::record::Record;
use crate::{Ticket, Token};

/// The next step once the records are committed, or the append has failed.
pub(super) enum NextStep {
    Nothing,
    Answer {
        token: Token,
        response: Response,
    },
    /// The leader's assignment takes effect.
    Assign {
        group: Arc<str>,
        generation: i32,
        assignments: BTreeMap<Arc<str>, Bytes>,
    },
    /// A group of a newer protocol continues, and sends the responses that waited.
    Modern {
        group: Arc<str>,
    },
    /// The deletion of a group continues with its next tombstones.
    DeleteRest {
        group: Arc<str>,
        /// The step after the last tombstone.
        then: Box<NextStep>,
    },
    /// A consumer group has become a classic one.
    Downgrade(Box<Downgrade>),
    /// A restarted static member gets its response, without a rebalance.
    KeepStatic(Box<StaticReplacement>),
}

impl NextStep {
    /// The responses that wait in this step itself. Others wait in their groups.
    pub(super) fn into_answers(self) -> Vec<(Token, Response)> {
        match self {
            NextStep::Answer { token, response } => vec![(token, response)],
            NextStep::DeleteRest { then, .. } => then.into_answers(),
            NextStep::Downgrade(downgrade) => downgrade.into_answers(),
            NextStep::Nothing
            | NextStep::Assign { .. }
            | NextStep::Modern { .. }
            | NextStep::KeepStatic(_) => Vec::new(),
        }
    }
}

pub(super) struct StaticReplacement {
    pub(super) group: Arc<str>,
    pub(super) generation: i32,
    pub(super) token: Token,
    pub(super) new_member_id: Arc<str>,
    pub(super) api_version: i16,
    /// The leader before the replacement, for responses of versions below 9.
    pub(super) leader_before: String,
    // the old member, restored if the record is not written
    pub(super) old_member_id: Arc<str>,
    pub(super) old_protocols: Vec<JoinGroupProtocol>,
    pub(super) old_rebalance_timeout_ms: i32,
    pub(super) old_session_timeout_ms: i32,
}

pub(super) struct Pending {
    pub(super) ticket: Ticket,
    pub(super) producer: Option<ProducerId>,
    pub(super) records: Vec<Record>,
    pub(super) next_step: NextStep,
    size_bytes: usize,
}

/// Invariants: tickets grow; `offsets_in_flight` counts the offset records of all pending appends by partition.
#[derive(Default)]
pub(super) struct Appends {
    pending: VecDeque<Pending>,
    offsets_in_flight: PerPartition<u32>,
    size_bytes: usize,
    last_ticket: u64,
}

impl Appends {
    pub(super) fn push(
        &mut self,
        producer: Option<ProducerId>,
        records: Vec<Record>,
        size_bytes: usize,
        next_step: NextStep,
    ) -> Ticket {
        self.size_bytes += size_bytes;
        for record in &records {
            let Record::OffsetCommit { key, .. } = record else {
                continue;
            };
            match self
                .offsets_in_flight
                .get_mut(&key.group, &key.topic, key.partition)
            {
                Some(count) => *count += 1,
                None => drop(
                    self.offsets_in_flight
                        .insert(&key.group, &key.topic, key.partition, 1),
                ),
            }
        }
        self.last_ticket += 1;
        let ticket = Ticket(self.last_ticket);
        self.pending.push_back(Pending {
            ticket,
            producer,
            records,
            next_step,
            size_bytes,
        });
        ticket
    }

    pub(super) fn len(&self) -> usize {
        self.pending.len()
    }

    /// Size of the keys and values of all pending appends.
    pub(super) fn size_bytes(&self) -> usize {
        self.size_bytes
    }

    /// Removes the oldest append if `up_to` covers it.
    pub(super) fn pop_committed(&mut self, up_to: Ticket) -> Option<Pending> {
        if self.pending.front()?.ticket > up_to {
            return None;
        }
        let pending = self.pending.pop_front()?;
        self.uncount(&pending);
        Some(pending)
    }

    /// Removes one append, which has failed.
    pub(super) fn take(&mut self, ticket: Ticket) -> Option<Pending> {
        let at = self.position(ticket)?;
        let pending = self.pending.remove(at)?;
        self.uncount(&pending);
        Some(pending)
    }

    /// Takes the next step of the append. The append stays, because its records may still commit.
    pub(super) fn take_next_step(&mut self, ticket: Ticket) -> Option<NextStep> {
        let at = self.position(ticket)?;
        Some(std::mem::replace(
            &mut self.pending.get_mut(at)?.next_step,
            NextStep::Nothing,
        ))
    }

    pub(super) fn put_next_step(&mut self, ticket: Ticket, next_step: NextStep) {
        if let Some(pending) = self.position(ticket).and_then(|at| self.pending.get_mut(at)) {
            pending.next_step = next_step;
        }
    }

    /// Sends the response when the append is committed. The append must not have a next step yet.
    pub(super) fn answer_after(&mut self, ticket: Ticket, token: Token, response: Response) {
        if let Some(pending) = self.position(ticket).and_then(|at| self.pending.get_mut(at)) {
            debug_assert!(matches!(pending.next_step, NextStep::Nothing));
            pending.next_step = NextStep::Answer { token, response };
        }
    }

    pub(super) fn drain(&mut self) -> impl Iterator<Item = Pending> {
        self.offsets_in_flight = PerPartition::default();
        self.size_bytes = 0;
        std::mem::take(&mut self.pending).into_iter()
    }

    pub(super) fn has_offset_in_flight(&self, group: &str, topic: &str, partition: i32) -> bool {
        self.offsets_in_flight.get(group, topic, partition).is_some()
    }

    pub(super) fn has_offsets_in_flight(&self, group: &str) -> bool {
        self.offsets_in_flight.contains_group(group)
    }

    pub(super) fn offsets_in_flight(&self) -> &PerPartition<u32> {
        &self.offsets_in_flight
    }

    pub(super) fn last_ticket(&self) -> Ticket {
        Ticket(self.last_ticket)
    }

    fn position(&self, ticket: Ticket) -> Option<usize> {
        let at = self.pending.partition_point(|p| p.ticket < ticket);
        self.pending.get(at).filter(|p| p.ticket == ticket).map(|_| at)
    }

    fn uncount(&mut self, pending: &Pending) {
        self.size_bytes -= pending.size_bytes;
        for record in &pending.records {
            let Record::OffsetCommit { key, .. } = record else {
                continue;
            };
            match self
                .offsets_in_flight
                .get_mut(&key.group, &key.topic, key.partition)
            {
                Some(count) if *count > 1 => *count -= 1,
                _ => drop(
                    self.offsets_in_flight
                        .remove(&key.group, &key.topic, key.partition),
                ),
            }
        }
    }
}
