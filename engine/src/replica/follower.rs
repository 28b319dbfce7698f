//! A follower of a partition: the offset it fetches from, and how it handles each fetch response.
//!
//! ```text
//! Fetching --response--> Append          append the records, adopt high watermark and log start
//!                        TruncateTo(x)   our log diverges from the leader's, or its latest epoch has no record
//!                        StartOverAt(x)  our whole log lies before the leader's log start
//!                        StartOverWith   our log is empty, and starts inside the leader's first batch
//!                        StartOverAfter  the leader has purged tombstones or markers that we lack
//!                        ContinueAfter   the leader has purged only records that our copy does not need
//!                        StartAtTieredEnd  the bucket has records that we need not or cannot copy
//!                        Commit          we were the leader, and our last records are not yet on our disk
//!           --error-----> Paused until
//! ```
//! After each action the shard reports the new state of the log ([`Follower::handle_log`]). Until then the follower
//! does not fetch. In a stream ([`super::stream`]), it takes the next response as soon as it has appended one
//! ([`Follower::handle_appended`]), and its position follows when the records are on its disk ([`Follower::handle_durable`]).
//!
//! | response of the leader | our action | why no committed record is lost |
//! |---|---|---|
//! | records, but our log has more records after the fetch offset, not yet on our disk | sync them, fetch again from the new end | the leader may lack these records, and only a fetch from our log end shows it; appending behind them would make the logs diverge |
//! | anything but further records or an error, after records of the same stream | sync, fetch again from the log end | the leader has judged an older position, and a report of records that we would truncate may be on its way |
//! | records, but our log ends before the fetch offset | fetch again from the log end | the closed log has lost records; appending would leave a hole |
//! | records of an earlier epoch than our latest, or after a gap, and our latest epoch has no record | remove that epoch, fetch again | all records stay |
//! | records, and a purge of offsets that were compacted when our copy began | truncate our open transactions, adopt the purge, fetch again | we have no value that a purged tombstone deletes, and no transaction that waits for a purged marker |
//! | records, and any other purge beyond our log end | start an empty log at the leader's log start | we lack committed records, so we are not in sync; the leader has all of them |
//! | a diverging epoch (KIP-595) | truncate to the lower of both ends of that epoch, fetch again | both logs are equal within an epoch, up to the lower end; the leader has all committed records |
//! | out of range, the leader's log starts after our log end | start an empty log at the leader's log start | the leader has deleted the records before |
//! | a batch that begins before our empty log, because DeleteRecords ended inside it | start the log at that batch, append it, adopt the leader's log start | our log had no record |
//! | the offset has moved to the bucket, or our log is empty and the bucket has records after it | start at the tiered end | the bucket has all committed records before |
//! | a truncation below our local log start | start at the tiered end; without one, at the leader's log start | our log start does not rise, so a later leadership deletes no remote record |
//! | out of range, the leader's log ends before our log end | truncate to the leader's high watermark | only an unclean election elects such a leader, and the records that it lacks are already lost |

use std::time::Duration;

use reactor::Instant;

use crate::planted::{self, Bug};
use crate::recovery::Purge;
use types::{LeaderEpoch, Offset};

/// The log, as far as a follower needs it.
pub trait FollowerLog {
    fn start_offset(&self) -> Offset;
    /// The log start that survives a crash.
    fn durable_start_offset(&self) -> Offset {
        self.start_offset()
    }
    /// Only the bucket has the records from the log start up to here.
    fn local_start_offset(&self) -> Offset {
        self.start_offset()
    }
    fn end_offset(&self) -> Offset;
    /// All records below this offset are on stable storage.
    fn durable_offset(&self) -> Offset;
    /// The latest epoch may have no record: a leader begins its epoch before it appends.
    fn latest_epoch(&self) -> Option<LeaderEpoch>;
    /// `None` if the log has no record.
    fn last_record_epoch(&self) -> Option<LeaderEpoch>;
    /// The greatest epoch in the log that is not above `epoch`, and its end offset.
    fn end_of_epoch(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, Offset)>;
    /// See [`crate::log::Log::last_purge`].
    fn last_purge(&self) -> Option<Purge> {
        None
    }
}

impl FollowerLog for crate::log::Log {
    fn start_offset(&self) -> Offset {
        self.start_offset()
    }

    fn durable_start_offset(&self) -> Offset {
        self.durable_start_offset()
    }

    fn local_start_offset(&self) -> Offset {
        self.local_start_offset()
    }

    fn end_offset(&self) -> Offset {
        self.end_offset()
    }

    fn durable_offset(&self) -> Offset {
        self.committed_offset()
    }

    fn latest_epoch(&self) -> Option<LeaderEpoch> {
        self.latest_epoch()
    }

    fn last_record_epoch(&self) -> Option<LeaderEpoch> {
        self.last_record_epoch()
    }

    fn end_of_epoch(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, Offset)> {
        self.offset_for_leader_epoch(epoch)
    }

    fn last_purge(&self) -> Option<Purge> {
        self.last_purge()
    }
}

/// The part of a fetch request that concerns one partition.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct FetchPosition {
    /// The end of the records on our disk. The fetch acknowledges all records below.
    pub offset: Offset,
    /// The epoch of our last record. A later epoch without records proves nothing about them: a broker with an older copy of its
    /// directory may have begun it behind records that the cluster has truncated.
    ///
    /// An empty log names its latest epoch. So it learns if an unclean election has reused the offsets below its start.
    pub last_epoch: LeaderEpoch,
    /// The log start on our disk. The leader answers DeleteRecords when all followers have reported it.
    pub log_start: Offset,
}

impl FetchPosition {
    pub fn of(log: &impl FollowerLog) -> FetchPosition {
        let last_epoch = log
            .last_record_epoch()
            .filter(|_| !planted::is(Bug::EmptyEpochPresented))
            .or_else(|| log.latest_epoch());
        FetchPosition {
            offset: if planted::is(Bug::FollowerNotDurable) {
                log.end_offset()
            } else {
                log.durable_offset()
            },
            last_epoch: last_epoch.unwrap_or(LeaderEpoch::NONE),
            log_start: log.durable_start_offset(),
        }
    }
}

/// The leader's greatest epoch that is not above ours, and the end offset of that epoch in the leader's log.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Diverging {
    pub epoch: LeaderEpoch,
    pub end_offset: Offset,
}

/// Why the leader returned no records.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Refusal {
    OffsetOutOfRange,
    OffsetMovedToTieredStorage,
    /// The broker that was asked is not the leader, or not in this epoch. New metadata on either broker
    /// resolves this.
    NotLeader,
    Other,
}

/// The leader's response for the partition, without the records.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct FetchedPartition {
    pub refusal: Option<Refusal>,
    pub high_watermark: Offset,
    pub log_start: Offset,
    pub diverging: Option<Diverging>,
    /// Base offset and leader epoch of the first batch. `None`: no records.
    pub first_batch: Option<(Offset, LeaderEpoch)>,
    /// `None`: the bucket has no record of the leader's log.
    pub tiered: Option<Tiered>,
    /// The leader's last purge, if it reaches beyond the fetch offset.
    pub purge: Option<Purge>,
    /// With a purge: the leader's log has no record that a record below this offset replaces.
    pub cleaned: Offset,
}

/// The state of the leader's log in tiered storage.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Tiered {
    pub end: Offset,
    /// `remote.log.copy.disable`. The remote records may soon be deleted, so a follower copies all that the leader's disk has.
    pub is_copy_disabled: bool,
}

#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum FollowerAction {
    /// Append the records, if any. Then adopt the high watermark (limited by the log end) and the log start.
    Append {
        high_watermark: Offset,
        log_start: Offset,
    },
    TruncateTo(Offset),
    StartOverAt(Offset),
    /// [`FollowerAction::StartOverAt`] and [`FollowerAction::Append`], without a fetch in between: `start` lies below the
    /// leader's log start, so the leader would reject that fetch.
    StartOverWith {
        start: Offset,
        high_watermark: Offset,
        log_start: Offset,
    },
    /// [`FollowerAction::StartOverAt`], and remember that the copy begins after this purge.
    StartOverAfter {
        purge: Purge,
        start: Offset,
    },
    /// Keep the copy, and remember this purge instead of the present one.
    ContinueAfter(Purge),
    /// Replace the log by one that ends at the tiered end, with the producers and the epochs that the bucket has there.
    StartAtTieredEnd,
    /// Sync the log, and ignore the response.
    Commit,
}

#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum FollowerState {
    Fetching,
    /// [`Follower::poll_action`] has an action, or the shard is executing it.
    Working,
    Paused {
        until: Instant,
    },
}

/// Invariants, asserted: no fetch during an action; a position never exceeds the log end; a truncation offset is not
/// above the log end.
#[derive(Debug)]
pub struct Follower {
    leader_epoch: LeaderEpoch,
    pause: Duration,
    state: FollowerState,
    position: FetchPosition,
    action: Option<FollowerAction>,
    /// See [`Follower::stream_number`].
    stream_number: u64,
    /// The log end after the last response, if the stream has had records. The next response continues there.
    streamed_to: Option<Offset>,
    /// A start at the tiered end has failed. From then on, the follower takes all records that the leader sends.
    avoids_bucket: bool,
}

impl Follower {
    /// `pause`: `replica.fetch.backoff.ms`.
    pub fn new(leader_epoch: LeaderEpoch, pause: Duration, position: FetchPosition) -> Follower {
        Follower {
            leader_epoch,
            pause,
            state: FollowerState::Fetching,
            position,
            action: None,
            stream_number: 0,
            streamed_to: None,
            avoids_bucket: false,
        }
    }

    pub fn leader_epoch(&self) -> LeaderEpoch {
        self.leader_epoch
    }

    pub fn state(&self) -> FollowerState {
        self.state
    }

    pub fn position(&self) -> FetchPosition {
        self.position
    }

    /// Changes whenever the responses to earlier fetches no longer continue the log.
    pub(super) fn stream_number(&self) -> u64 {
        self.stream_number
    }

    pub(super) fn end_stream(&mut self) {
        self.stream_number += 1;
        self.streamed_to = None;
    }

    /// The position to fetch from; `None` if the follower must not fetch now.
    pub fn to_fetch(&self) -> Option<FetchPosition> {
        (self.state == FollowerState::Fetching).then_some(self.position)
    }

    /// The partition has a new leader epoch, with the same leader or another one.
    pub fn handle_epoch(&mut self, leader_epoch: LeaderEpoch) {
        debug_assert!(leader_epoch >= self.leader_epoch);
        self.leader_epoch = leader_epoch;
        self.end_stream();
        if let FollowerState::Paused { .. } = self.state {
            self.state = FollowerState::Fetching;
        }
    }

    /// Handles the leader's response to a fetch from [`Follower::position`], or the next response of that stream.
    pub fn handle_fetched(&mut self, now: Instant, fetched: &FetchedPartition, log: &impl FollowerLog) {
        debug_assert_eq!(self.state, FollowerState::Fetching);
        let from = self.streamed_to.unwrap_or(self.position.offset);
        let action = match fetched.refusal {
            None => match fetched.diverging.filter(|_| !planted::is(Bug::DivergenceIgnored)) {
                None if log.end_offset() > from => Some(FollowerAction::Commit),
                None if log.end_offset() < from => None,
                None if !self.avoids_bucket && may_skip_to_tiered_end(fetched, log) => {
                    Some(FollowerAction::StartAtTieredEnd)
                }
                None => follow_purge(fetched, log).or_else(|| match has_epoch_to_remove(fetched, log) {
                    true => Some(FollowerAction::TruncateTo(log.end_offset())),
                    false => Some(append(fetched, log)),
                }),
                // Our empty log has named an epoch that the leader lacks: remove the epoch.
                Some(diverging)
                    if common_end(diverging, log) >= log.end_offset()
                        && log.latest_epoch() > Some(diverging.epoch) =>
                {
                    Some(FollowerAction::TruncateTo(log.end_offset()))
                }
                Some(_) if planted::is(Bug::TruncateByHighWatermark) => {
                    truncate_to(fetched.high_watermark, fetched, log)
                }
                Some(diverging) => truncate_to(common_end(diverging, log), fetched, log),
            },
            Some(Refusal::OffsetOutOfRange) if fetched.log_start > log.end_offset() => {
                Some(FollowerAction::StartOverAt(fetched.log_start))
            }
            Some(Refusal::OffsetOutOfRange) if fetched.high_watermark.is_some() => {
                truncate_to(fetched.high_watermark, fetched, log)
            }
            Some(Refusal::OffsetMovedToTieredStorage) => {
                fetched.tiered.map(|_| FollowerAction::StartAtTieredEnd)
            }
            Some(Refusal::OffsetOutOfRange | Refusal::NotLeader | Refusal::Other) => None,
        };
        match action {
            Some(action) => {
                let is_trusted =
                    self.streamed_to.is_none() || matches!(action, FollowerAction::Append { .. });
                self.state = FollowerState::Working;
                self.action = Some(if is_trusted {
                    action
                } else {
                    FollowerAction::Commit
                });
            }
            None => {
                // A failed action may have changed the log. The old position would get the same response for ever.
                self.position = FetchPosition::of(log);
                self.pause(now);
            }
        }
    }

    /// The action is complete, and `log` is the new state.
    pub fn handle_log(&mut self, log: &impl FollowerLog) {
        let position = FetchPosition::of(log);
        assert!(
            position.offset <= log.end_offset() && position.log_start <= log.end_offset(),
            "position {position:?} within the log, which ends at {}",
            log.end_offset()
        );
        self.position = position;
        self.state = FollowerState::Fetching;
        self.action = None;
        self.end_stream();
    }

    /// In a stream, the log has all records of [`FollowerAction::Append`]. They need not be on the disk yet.
    pub fn handle_appended(&mut self, log: &impl FollowerLog) {
        if log.end_offset() > self.position.offset {
            self.streamed_to = Some(log.end_offset());
        }
        if planted::is(Bug::ReportedBeforeSync) {
            self.position.offset = log.end_offset();
        }
        self.state = FollowerState::Fetching;
        self.action = None;
    }

    /// Records of a stream are on the disk. That stream may have ended since.
    pub fn handle_durable(&mut self, log: &impl FollowerLog) {
        let position = FetchPosition::of(log);
        self.position.log_start = position.log_start;
        if self.state != FollowerState::Fetching || position.offset <= self.position.offset {
            return;
        }
        match self.streamed_to {
            Some(end) if end == log.end_offset() => self.position = position,
            Some(_) | None => self.handle_log(log),
        }
    }

    /// A new log start is on the disk. This may happen in any state, also while a fetch is in flight.
    pub fn handle_durable_start(&mut self, log: &impl FollowerLog) {
        self.position.log_start = log.durable_start_offset();
    }

    /// The action failed, or the fetch could not be sent.
    pub fn handle_failed(&mut self, now: Instant) {
        self.action = None;
        self.pause(now);
    }

    /// [`FollowerAction::StartAtTieredEnd`] has failed.
    pub fn handle_tiered_start_failed(&mut self, now: Instant) {
        self.avoids_bucket = true;
        self.handle_failed(now);
    }

    fn pause(&mut self, now: Instant) {
        self.end_stream();
        self.state = FollowerState::Paused {
            until: now + self.pause,
        };
    }

    /// Ends the pause if its time has passed.
    pub fn handle_timer(&mut self, now: Instant) {
        if let FollowerState::Paused { until } = self.state
            && until <= now
        {
            self.state = FollowerState::Fetching;
        }
    }

    pub fn poll_action(&mut self) -> Option<FollowerAction> {
        self.action.take()
    }

    pub fn next_deadline(&self) -> Option<Instant> {
        match self.state {
            FollowerState::Paused { until } => Some(until),
            FollowerState::Fetching | FollowerState::Working => None,
        }
    }
}

/// Whether an empty log may begin at the tiered end, although the leader's disk has earlier records (KIP-1023).
fn may_skip_to_tiered_end(fetched: &FetchedPartition, log: &impl FollowerLog) -> bool {
    let is_ahead = |tiered: Tiered| !tiered.is_copy_disabled && tiered.end > log.end_offset();
    fetched.tiered.is_some_and(is_ahead) && log.start_offset() == log.end_offset()
}

/// `None`: the records can be appended. An empty log, too, must remember the leader's purge before its first append.
///
/// Each replica purges by itself, so the next leader has another purge. A copy therefore stores the offset below which its sources were
/// compacted, which is usually far beyond every purge. It needs no tombstone below that offset.
fn follow_purge(fetched: &FetchedPartition, log: &impl FollowerLog) -> Option<FollowerAction> {
    let Some(purge) = fetched.purge.filter(|_| !planted::is(Bug::PurgeIgnored)) else {
        // This leader may still have values that an earlier one had removed, so the copy needs all further tombstones.
        let below = log.end_offset();
        let is_behind = fetched.first_batch.is_some() && below < fetched.high_watermark;
        let own = is_behind
            .then(|| log.last_purge())?
            .filter(|own| own.below > below)?;
        return Some(FollowerAction::ContinueAfter(Purge { below, ..own }));
    };
    let below = purge.below.max(fetched.cleaned);
    match log.last_purge() {
        // A mirror that is being copied anew names its purge to every follower. It discards only the logs that began before it.
        Some(own) if own.below >= purge.below && log.end_offset() >= fetched.high_watermark => None,
        Some(own) if own.below > purge.below || own == purge => {
            let below = below.min(own.below);
            let next = Purge { below, ..purge };
            (next != own).then_some(FollowerAction::ContinueAfter(next))
        }
        Some(_) | None => Some(FollowerAction::StartOverAfter {
            purge: Purge { below, ..purge },
            start: fetched.log_start,
        }),
    }
}

/// Whether the latest epoch has no record, and the leader's first batch can neither continue nor replace it.
///
/// A removal costs fsyncs. Every former leader of an idle partition has such an epoch, and so has a log that retention has emptied.
/// Their next batch has the same epoch or a later one, and needs no removal.
fn has_epoch_to_remove(fetched: &FetchedPartition, log: &impl FollowerLog) -> bool {
    let Some((offset, epoch)) = fetched.first_batch else {
        return false;
    };
    let latest = log.latest_epoch();
    (Some(epoch) < latest || offset > log.end_offset()) && latest > log.last_record_epoch()
}

fn append(fetched: &FetchedPartition, log: &impl FollowerLog) -> FollowerAction {
    let (high_watermark, log_start) = (fetched.high_watermark, fetched.log_start);
    let is_empty = log.start_offset() == log.end_offset();
    match fetched.first_batch {
        Some((start, _)) if is_empty && start.is_some() && start < log.end_offset() => {
            FollowerAction::StartOverWith {
                start,
                high_watermark,
                log_start,
            }
        }
        _ => FollowerAction::Append {
            high_watermark,
            log_start,
        },
    }
}

/// The end of the records that both logs share, as far as one response shows it (KIP-101, KIP-279). If we have no
/// record of the leader's epoch, our records of earlier epochs stay, and the next fetch checks those.
fn common_end(diverging: Diverging, log: &impl FollowerLog) -> Offset {
    let end = log.end_offset();
    let leader_end = diverging.end_offset.min(end);
    if !diverging.epoch.is_some() {
        return leader_end;
    }
    match log.end_of_epoch(diverging.epoch) {
        Some((epoch, our_end)) if epoch == diverging.epoch => our_end.min(leader_end),
        Some((_, our_end)) => our_end.min(end),
        None => leader_end,
    }
}

fn truncate_to(to: Offset, fetched: &FetchedPartition, log: &impl FollowerLog) -> Option<FollowerAction> {
    if to >= log.end_offset() {
        return None; // nothing to truncate; an immediate fetch would get the same response
    }
    Some(if to >= log.local_start_offset() {
        FollowerAction::TruncateTo(to)
    } else if fetched.tiered.is_some() {
        FollowerAction::StartAtTieredEnd
    } else if to < log.start_offset() {
        FollowerAction::StartOverAt(to)
    } else {
        FollowerAction::StartOverAt(fetched.log_start.clamp(Offset::ZERO, to))
    })
}

#[cfg(test)]
mod tests;
