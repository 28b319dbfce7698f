//! Handles the outcome of appends. Committed records take effect; for failed ones, clients get an error.

use types::{ErrorCode, ProducerId};

use super::appends::NextStep;
use super::consumer::conversion;
use super::coordinator::GroupCoordinator;
use super::group::GroupState;
use super::record::{ConsumerGroupRecord, Record};
use super::refuse;
use super::rules::{delete, join, sync};
use crate::Ticket;

/// Whether the records of an append can still commit after its clients got an error.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    NotInLog,
    MayStillCommit,
}

impl GroupCoordinator {
    pub(super) fn handle_committed(&mut self, up_to: Ticket) {
        while let Some(pending) = self.out.appends.pop_committed(up_to) {
            for record in pending.records {
                self.apply_committed(pending.ticket, pending.producer, record);
            }
            match pending.next_step {
                NextStep::Nothing => {}
                NextStep::Answer { token, response } => self.out.respond(token, response),
                NextStep::Assign {
                    group,
                    generation,
                    assignments,
                } => {
                    if let Some(group) = self.groups.get_mut(&group) {
                        sync::assignment_committed(group, &mut self.out, generation, &assignments);
                    }
                }
                NextStep::Modern { group } => self.modern_committed(&group),
                NextStep::DeleteRest { group, then } => delete::continue_deletion(self, &group, *then),
                NextStep::Downgrade(downgrade) => conversion::downgrade_committed(self, *downgrade),
                NextStep::KeepStatic(replacement) => {
                    if let Some(group) = self.groups.get_mut(&replacement.group) {
                        join::replacement_committed(group, &mut self.out, &replacement);
                    }
                }
            }
        }
    }

    /// Applies a committed record of this coordinator, as `replay` would. Of the group records, only a
    /// tombstone has an effect: a live group already has the generation, and may have a newer one.
    fn apply_committed(&mut self, ticket: Ticket, producer: Option<ProducerId>, record: Record) {
        match record {
            Record::OffsetCommit { key, value } => {
                if value.is_some() && !self.modern.contains_key(key.group.as_str()) {
                    self.group_or_new(&key.group).logged = true;
                }
                self.stale_offsets.committed(ticket, &key);
                self.offsets.replay(producer, &key, value);
            }
            Record::GroupMetadata { group, value: None } => {
                if self
                    .groups
                    .get(group.as_str())
                    .is_some_and(|g| g.state() == GroupState::Dead)
                {
                    self.groups.remove(group.as_str());
                    self.out.counters.groups_removed += 1;
                }
            }
            Record::ConsumerGroup {
                group,
                record: ConsumerGroupRecord::Group(None),
                ..
            } => {
                if self.modern.get(&group).is_some_and(|g| g.is_dead) {
                    self.modern.remove(&group);
                    self.out.counters.groups_removed += 1;
                }
            }
            // A group of a newer protocol applies its records when it decides them.
            Record::GroupMetadata { value: Some(_), .. }
            | Record::ConsumerGroup { .. }
            | Record::Unknown { .. } => {}
        }
    }

    pub(super) fn handle_append_failed(&mut self, ticket: Ticket, code: ErrorCode) {
        let Some(pending) = self.out.appends.take(ticket) else {
            return;
        };
        for record in &pending.records {
            match record {
                Record::GroupMetadata { group, value: None } => delete::cancel_deletion(self, group),
                Record::ConsumerGroup {
                    group,
                    record: ConsumerGroupRecord::Group(None),
                    ..
                } => delete::cancel_deletion(self, group),
                Record::OffsetCommit { key, .. } => self.remove_if_unused(&key.group),
                Record::GroupMetadata { value: Some(_), .. }
                | Record::ConsumerGroup { .. }
                | Record::Unknown { .. } => {}
            }
        }
        self.fail_next_step(pending.next_step, code, Outcome::NotInLog);
    }

    pub(super) fn fail_next_step(&mut self, next_step: NextStep, code: ErrorCode, outcome: Outcome) {
        match next_step {
            NextStep::Nothing => {}
            NextStep::Answer { token, response } => self.out.respond(token, refuse::response(response, code)),
            NextStep::Assign {
                group, generation, ..
            } => {
                if let Some(group) = self.groups.get_mut(&group) {
                    sync::assignment_failed(group, &mut self.out, generation, code);
                }
            }
            NextStep::Modern { group } => match outcome {
                Outcome::NotInLog => self.modern_failed(&group, code),
                Outcome::MayStillCommit => self.modern_late(&group),
            },
            NextStep::DeleteRest { group, then } => {
                delete::cancel_deletion(self, &group);
                self.fail_next_step(*then, code, outcome);
            }
            NextStep::Downgrade(downgrade) => conversion::downgrade_failed(self, *downgrade, code),
            NextStep::KeepStatic(replacement) => {
                if let Some(group) = self.groups.get_mut(&replacement.group) {
                    join::replacement_failed(group, &mut self.out, &replacement, code, outcome);
                }
            }
        }
    }
}
