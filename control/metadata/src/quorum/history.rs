//! The committed records that a replica has seen, which it never gives up for another log.
//!
//! Raft assumes that voters keep their disks. An operator may format all of them again, or restore old copies. A replica may then have the
//! last copy of the metadata, and must not follow:
//!
//! | the leader's log | how the replica finds out |
//! |---|---|
//! | was founded again | it has another id |
//! | is an older state of this log | it diverges, or its snapshot ends, before [`Seen::position`] |
//! | is an older state that has grown to the same offsets and epochs | the leader's host compares [`FetchRequest::last_crc`] |
//! | has grown so far that only a snapshot is left | the host finds a mark of `controller::quorum_starts` that the log lacks |
//! | is one of these, and the replica has lost its own log | it has another id, or lacks [`Seen::position`] |
//!
//! The high watermark is not enough, because a restart forgets it. Only `rebuild-quorum` may take committed records back. A replica
//! recognises that by the gap in the epochs, and keeps a copy of its log ([`Action::KeepLog`]).
//!
//! [`FetchRequest::last_crc`]: super::FetchRequest::last_crc

use types::{BrokerId, ControllerEpoch, Offset};
use uuid::Uuid;

use super::core::Core;
use super::event::Action;
use super::message::{Holding, LeaderView};
use super::planted::{self, Bug};
use crate::store::SnapshotId;

/// Gap between the last epoch that the survivor of a rebuild knows and the epoch of its new records. The lost voters may
/// have elected leaders without it, and a live replica may have their records. With the same epochs at the
/// same offsets, that replica would take them for the survivor's records and keep them. Half of the gap covers one
/// election per second for five days. It allows two thousand rebuilds.
pub(crate) const REBUILD_EPOCH_GAP: i32 = 1_000_000;

/// The end of the committed records that a replica has had on its disk. It outlasts the process, and the files of the log.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Seen {
    pub log_id: Option<Uuid>,
    pub position: SnapshotId,
}

/// Whether `rebuild-quorum` has run between the two epochs.
fn is_rebuilt(earlier: ControllerEpoch, later: ControllerEpoch) -> bool {
    later.0.saturating_sub(earlier.0) >= REBUILD_EPOCH_GAP / 2
}

impl Core {
    /// The host stores it for [`StartingLog::seen`](super::StartingLog::seen). An earlier value is safe, and protects fewer records.
    pub fn seen(&self) -> Option<Seen> {
        self.seen
    }

    pub(super) fn recall(&mut self, seen: Option<Seen>) {
        self.seen =
            seen.filter(|_| !planted::is(Bug::CommitsForgotten) && !planted::is(Bug::FormattedLogFollowed));
    }

    /// The position that this replica has seen, if its log does not contain it.
    pub(super) fn lost_position(&self) -> Option<SnapshotId> {
        let position = self.seen?.position;
        let is_contained = match position.end_offset < self.log.start_offset() {
            true => position.epoch <= self.log.start.epoch,
            false => {
                position.end_offset <= self.log.end()
                    && self.log.epoch_before(position.end_offset) == position.epoch
            }
        };
        (!is_contained && !is_rebuilt(position.epoch, self.log.last_epoch())).then_some(position)
    }

    /// Whether the directory has been part of a history that its log lacks. As the leader, it would disown the partitions of that history.
    pub(super) fn has_lost_history(&self) -> bool {
        self.lost_position().is_some() || (self.has_records && self.log.end() == Offset::ZERO)
    }

    /// Runs after each event.
    pub(super) fn track_history(&mut self) {
        if self.lost_position().is_some() {
            return self.check_lost_position();
        }
        let end_offset = self.high_watermark.min(self.log.durable());
        let epoch = self.log.epoch_before(end_offset);
        let is_later = self.seen.map_or(end_offset > Offset::ZERO, |seen| {
            end_offset > seen.position.end_offset || is_rebuilt(seen.position.epoch, epoch)
        });
        if is_later {
            self.seen = Some(Seen {
                log_id: self.voters().log_id(),
                position: SnapshotId { end_offset, epoch },
            });
        }
    }

    /// Fails once this replica has all that the quorum has committed.
    fn check_lost_position(&mut self) {
        let has_all = self.is_leader_committed_below(self.log.end())
            && self.log.epoch_before(self.high_watermark) == self.epoch;
        if let Some(lack) = has_all.then(|| self.lack()).flatten() {
            self.actions.push(Action::Fault(format!(
                "{lack}. So does the leader's. The partitions stay unchanged. {REMEDY}"
            )));
        }
    }

    /// Describes the committed records that this replica has seen and its log lacks, if there are any.
    pub fn lack(&self) -> Option<String> {
        let SnapshotId { end_offset, epoch } = self.lost_position()?;
        Some(format!(
            "this node has seen metadata up to offset {end_offset} of epoch {epoch}, and its log lacks that"
        ))
    }

    /// Whether the sender's log has another origin than this replica's own, or than the log that it has lost.
    pub(super) fn is_other_log(&self, view: &LeaderView) -> bool {
        match view.log {
            _ if planted::is(Bug::YoungerLogFollowed) => false,
            Holding::Log(Some(id)) if self.log.has_decisions() => !self.log.voters.keep_log(id),
            Holding::Log(Some(id)) => {
                let lost = self.seen.filter(|_| self.lost_position().is_some());
                lost.and_then(|seen| seen.log_id).is_some_and(|own| own != id)
            }
            // an earlier release, or a log that it founded
            Holding::Log(None) | Holding::Unknown | Holding::Nothing(_) => false,
        }
    }

    /// An observer persists an epoch only when its leader has accepted the log, or with a vote. Timeline otherwise: it learns a high epoch
    /// from restored voters. The original disks return with a lower one, and an observer can neither follow nor depose their leader.
    pub(super) fn is_epoch_tentative(&self) -> bool {
        self.log.end() > Offset::ZERO
            && !self.log.voters.may_be_voter(&self.node, self.high_watermark)
            && self.voted.is_none()
            && !self.is_log_accepted()
    }

    /// Whether the log may give up its records from `end` on for those of the leader. If not, the replica stops.
    pub(super) fn may_give_up(&mut self, leader: BrokerId, end: Offset) -> bool {
        let is_rebuilt = is_rebuilt(self.log.last_epoch(), self.epoch);
        let seen = self
            .seen
            .filter(|_| !is_rebuilt && self.lost_position().is_none());
        let committed = seen.map_or(Offset::ZERO, |seen| seen.position.end_offset);
        let committed = committed.max(self.high_watermark);
        if end >= committed {
            return true;
        }
        let what = format!("has other records from {end} on, and they are committed up to {committed}");
        if is_rebuilt {
            self.actions.push(Action::Fault(format!(
                "leader {leader} {what}: its quorum was rebuilt from an older copy. Start this node again to follow it. If this error \
                 repeats, first move the files of this folder to another place, and keep them"
            )));
        } else {
            self.refuse_leader(leader, &format!("{what}: its log is an older copy"));
        }
        false
    }

    /// The end of the committed records in this log that the leader must have, too. `None` after a rebuild.
    pub fn protected_end(&self) -> Option<Offset> {
        let position = self.seen?.position;
        (self.lost_position().is_none() && !is_rebuilt(position.epoch, self.epoch))
            .then_some(position.end_offset)
    }

    /// Before the log gives up records. After a rebuild they may be committed, and exist nowhere else.
    pub(super) fn keep_log_if_rebuilt(&mut self) {
        if self.log.end() > Offset::ZERO && is_rebuilt(self.log.last_epoch(), self.epoch) {
            self.actions.push(Action::KeepLog);
        }
    }

    /// Stops this replica. `why` continues a sentence about the leader.
    pub(super) fn refuse_leader(&mut self, leader: BrokerId, why: &str) {
        self.actions
            .push(Action::Fault(refusal(&format!("leader {leader} {why}"))));
    }
}

/// The error of a replica that does not follow its leader.
pub(crate) fn refusal(why: &str) -> String {
    format!("{why}. This directory stays unchanged, and may have the last copy of the metadata. {REMEDY}")
}

/// For a node whose metadata is newer than the quorum's. It must not rejoin with its partitions: their logs may have leader epochs that
/// the quorum has yet to assign.
pub(crate) const REMEDY: &str = "To keep this node's metadata, stop all nodes, and give the voters their original disks, or run \
    `ringlog cluster rebuild-quorum` on the node with the newest metadata. To rejoin the running quorum instead, move this node's whole \
    log directories to another place, keep them, and start it on empty ones. First read \"Rejoin a quorum that has older metadata\" in \
    docs/operate/disaster-recovery.md";
