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
//! does not fetch.
//!
//! | response of the leader | our action | why no committed record is lost |
//! |---|---|---|
//! | records, but our log has more records after the fetch offset, not yet on our disk | sync them, fetch again from the new end | the leader may lack these records, and only a fetch from our log end shows it; appending behind them would make the logs diverge |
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

use crate::log::Purge;
use crate::planted::{self, Bug};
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
    /// That broker is not the leader, or not in this epoch. New metadata for that broker or for this one will resolve
    /// it.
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

    /// The position to fetch from; `None` if the follower must not fetch now.
    pub fn to_fetch(&self) -> Option<FetchPosition> {
        (self.state == FollowerState::Fetching).then_some(self.position)
    }

    /// The partition has a new leader epoch, with the same leader or another one.
    pub fn handle_epoch(&mut self, leader_epoch: LeaderEpoch) {
        debug_assert!(leader_epoch >= self.leader_epoch);
        self.leader_epoch = leader_epoch;
        if let FollowerState::Paused { .. } = self.state {
            self.state = FollowerState::Fetching;
        }
    }

    /// Handles the leader's response to a fetch from [`Follower::position`].
    pub fn handle_fetched(&mut self, now: Instant, fetched: &FetchedPartition, log: &impl FollowerLog) {
        debug_assert_eq!(self.state, FollowerState::Fetching);
        let action = match fetched.refusal {
            None => match fetched.diverging.filter(|_| !planted::is(Bug::DivergenceIgnored)) {
                None if log.end_offset() > self.position.offset => Some(FollowerAction::Commit),
                None if log.end_offset() < self.position.offset => None,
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
                self.state = FollowerState::Working;
                self.action = Some(action);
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
mod tests {
    use super::*;
    use crate::log::epoch_cache::EpochCache;

    struct TestLog {
        start: i64,
        local_start: i64,
        durable: i64,
        end: i64,
        epochs: EpochCache,
        purge: Option<Purge>,
    }

    impl FollowerLog for TestLog {
        fn start_offset(&self) -> Offset {
            Offset(self.start)
        }
        fn local_start_offset(&self) -> Offset {
            Offset(self.local_start)
        }
        fn end_offset(&self) -> Offset {
            Offset(self.end)
        }
        fn durable_offset(&self) -> Offset {
            Offset(self.durable)
        }
        fn latest_epoch(&self) -> Option<LeaderEpoch> {
            self.epochs.latest().map(|entry| entry.epoch)
        }
        fn last_record_epoch(&self) -> Option<LeaderEpoch> {
            self.epochs.epoch_before(Offset(self.end))
        }
        fn end_of_epoch(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, Offset)> {
            self.epochs.end_offset_of(epoch, Offset(self.end))
        }
        fn last_purge(&self) -> Option<Purge> {
            self.purge
        }
    }

    fn test_log(start: i64, end: i64, epochs: &[(i32, i64)]) -> TestLog {
        let mut cache = EpochCache::default();
        for (epoch, offset) in epochs {
            cache.assign(LeaderEpoch(*epoch), Offset(*offset));
        }
        TestLog {
            start,
            local_start: start,
            durable: end,
            end,
            epochs: cache,
            purge: None,
        }
    }

    fn answer() -> FetchedPartition {
        FetchedPartition {
            refusal: None,
            high_watermark: Offset(7),
            log_start: Offset(0),
            diverging: None,
            first_batch: None,
            tiered: None,
            purge: None,
            cleaned: Offset(0),
        }
    }

    fn tiered(end: i64, fetched: FetchedPartition) -> FetchedPartition {
        let tiered = Some(Tiered {
            end: Offset(end),
            is_copy_disabled: false,
        });
        FetchedPartition { tiered, ..fetched }
    }

    /// Breaks in production: each change of the leader makes a large copy begin again, or a copy keeps a deleted key.
    #[test]
    fn a_copy_continues_after_any_purge_of_offsets_that_were_compacted_when_it_began() {
        let purge = |(below, id)| Purge {
            below: Offset(below),
            id,
        };
        let action = |own: Option<(i64, u64)>, theirs: Option<(i64, u64)>, cleaned| {
            let log = TestLog {
                purge: own.map(purge),
                ..test_log(0, 3, &[(1, 0)])
            };
            let fetched = FetchedPartition {
                high_watermark: Offset(100),
                first_batch: Some((Offset(3), LeaderEpoch(1))),
                purge: theirs.map(purge),
                cleaned: Offset(cleaned),
                ..answer()
            };
            after(&log, &fetched)
                .0
                .filter(|action| !matches!(action, FollowerAction::Append { .. }))
        };
        let continues = |with| Some(FollowerAction::ContinueAfter(purge(with)));
        let starts_over = |with| {
            Some(FollowerAction::StartOverAfter {
                purge: purge(with),
                start: Offset(0),
            })
        };
        assert_eq!(action(None, Some((10, 1)), 90), starts_over((90, 1)));
        assert_eq!(action(Some((90, 1)), Some((10, 1)), 95), None);
        // Another leader, which has purged more and compacted less.
        assert_eq!(action(Some((90, 1)), Some((20, 2)), 80), continues((80, 2)));
        assert_eq!(action(Some((80, 2)), Some((85, 1)), 95), starts_over((95, 1)));
        // A leader that has purged nothing may still have deleted values.
        assert_eq!(action(Some((90, 1)), None, 0), continues((3, 1)));
        assert_eq!(action(Some((3, 1)), None, 0), None);
        assert_eq!(action(Some((3, 1)), Some((10, 1)), 90), starts_over((90, 1)));
        // A leader of 0.5.0 does not say how far it has compacted.
        assert_eq!(action(Some((10, 1)), Some((10, 1)), 0), None);
        assert_eq!(action(Some((10, 1)), Some((10, 2)), 0), starts_over((10, 2)));
    }

    /// Breaks in production: a follower that misses the moment at which its mirror is empty keeps the keys of the old copy.
    #[test]
    fn a_new_copy_of_a_mirror_discards_older_logs_although_they_lack_no_committed_record() {
        let purge = |below, id| Purge {
            below: Offset(below),
            id,
        };
        let fetched = FetchedPartition {
            high_watermark: Offset(0),
            first_batch: Some((Offset(3), LeaderEpoch(1))),
            purge: Some(purge(8, 1)),
            ..answer()
        };
        let starts_over = |purge| {
            let log = TestLog {
                purge,
                ..test_log(0, 3, &[(1, 0)])
            };
            matches!(
                after(&log, &fetched).0,
                Some(FollowerAction::StartOverAfter { .. })
            )
        };
        // The last one has begun with the new copy, and the leader has purged tombstones since.
        let own = [None, Some(purge(7, 2)), Some(purge(8, 1)), Some(purge(8, 2))];
        assert_eq!(own.map(starts_over), [true, true, false, false]);
    }

    /// Breaks in production: a reassignment copies all that the bucket has, or waits for a bucket that it does not need.
    #[test]
    fn an_empty_follower_starts_at_the_tiered_end_if_it_can() {
        let starts =
            |log: &TestLog, fetched| after(log, &fetched).0 == Some(FollowerAction::StartAtTieredEnd);
        let (empty, late) = (test_log(0, 0, &[]), test_log(0, 3, &[(1, 0)]));
        let moved = FetchedPartition {
            refusal: Some(Refusal::OffsetMovedToTieredStorage),
            ..answer()
        };
        let mut read_only = tiered(5, answer());
        read_only.tiered.as_mut().unwrap().is_copy_disabled = true;
        assert!(starts(&empty, tiered(5, answer())) && starts(&late, tiered(5, moved)));
        assert!(!starts(&late, tiered(5, answer())) && !starts(&empty, read_only));

        let (now, pause) = (Instant::default(), Duration::from_secs(1));
        let mut follower = Follower::new(LeaderEpoch(9), pause, FetchPosition::of(&empty));
        follower.handle_tiered_start_failed(now);
        follower.handle_timer(now + pause);
        follower.handle_fetched(now + pause, &tiered(5, answer()), &empty);
        assert!(matches!(
            follower.poll_action(),
            Some(FollowerAction::Append { .. })
        ));
    }

    /// Breaks in production: the follower's log start rises, and as the leader it deletes the remote records below.
    #[test]
    fn a_truncation_below_the_local_start_keeps_the_log_start() {
        let log = TestLog {
            local_start: 15,
            ..test_log(0, 20, &[(1, 0)])
        };
        let action = |fetched| after(&log, &fetched).0.unwrap();
        assert_eq!(
            action(tiered(12, diverging(1, 15))),
            FollowerAction::TruncateTo(Offset(15))
        );
        assert_eq!(
            action(tiered(12, diverging(1, 10))),
            FollowerAction::StartAtTieredEnd
        );
        assert_eq!(action(diverging(1, 10)), FollowerAction::StartOverAt(Offset(0)));
    }

    fn after(log: &TestLog, fetched: &FetchedPartition) -> (Option<FollowerAction>, FollowerState) {
        let pause = Duration::from_secs(1);
        let mut follower = Follower::new(LeaderEpoch(9), pause, FetchPosition::of(log));
        follower.handle_fetched(Instant::default(), fetched, log);
        (follower.poll_action(), follower.state())
    }

    fn diverging(epoch: i32, end_offset: i64) -> FetchedPartition {
        FetchedPartition {
            diverging: Some(Diverging {
                epoch: LeaderEpoch(epoch),
                end_offset: Offset(end_offset),
            }),
            ..answer()
        }
    }

    /// Breaks in production: two replicas have different records at the same offset. After a failover, consumers read
    /// records that were never acknowledged (the examples of KIP-279).
    #[test]
    fn diverging_logs_are_truncated_to_their_common_records() {
        let cases = [
            // epoch 1 ends earlier on the leader than here
            (test_log(0, 20, &[(1, 0)]), diverging(1, 10), Some(10)),
            // epoch 1 ends earlier here: it stays, and our later epochs, which the leader lacks, are removed
            (test_log(0, 20, &[(1, 0), (2, 10)]), diverging(1, 15), Some(10)),
            // the leader has an epoch that we lack: our records below it stay
            (test_log(0, 20, &[(1, 0), (4, 10)]), diverging(3, 15), Some(10)),
            // the leader has no epoch up to ours
            (test_log(0, 20, &[(4, 0)]), diverging(-1, 0), Some(0)),
            // we were the leader of an empty log in epoch 5, and wrote no record
            (test_log(20, 20, &[(5, 20)]), diverging(4, 20), Some(20)),
            // the leader's epoch ends after our log end
            (test_log(0, 20, &[(4, 0)]), diverging(4, 30), None),
        ];
        for (number, (log, fetched, expected)) in cases.into_iter().enumerate() {
            let (action, state) = after(&log, &fetched);
            assert_eq!(
                action,
                expected.map(|to| FollowerAction::TruncateTo(Offset(to))),
                "case {number}"
            );
            let is_paused = matches!(state, FollowerState::Paused { .. });
            assert_eq!(is_paused, expected.is_none(), "case {number}: no busy loop");
        }
    }

    /// Breaks in production: a broker begins its former epoch again, in an older copy of its directory. It then rejects the leader's
    /// records of the epoch before, and never joins the ISR.
    #[test]
    fn an_epoch_without_records_is_removed_before_earlier_records_follow() {
        let batch_of = |epoch| FetchedPartition {
            first_batch: Some((Offset(20), LeaderEpoch(epoch))),
            ..answer()
        };
        let removal = Some(FollowerAction::TruncateTo(Offset(20)));
        let append = Some(FollowerAction::Append {
            high_watermark: Offset(7),
            log_start: Offset(0),
        });
        let after_gap = FetchedPartition {
            first_batch: Some((Offset(30), LeaderEpoch(6))),
            ..answer()
        };

        let (filled, emptied) = (test_log(0, 20, &[(4, 0), (5, 20)]), test_log(20, 20, &[(5, 20)]));
        assert_eq!(FetchPosition::of(&filled).last_epoch, LeaderEpoch(4));
        assert_eq!(FetchPosition::of(&emptied).last_epoch, LeaderEpoch(5));
        for log in [filled, emptied] {
            for fetched in [batch_of(4), after_gap] {
                assert_eq!(after(&log, &fetched).0, removal);
            }
            for fetched in [answer(), batch_of(5), batch_of(6)] {
                assert_eq!(after(&log, &fetched).0, append);
            }
        }
        // An epoch with records stays. The log rejects the batch, and the follower suspects a flipped bit.
        assert_eq!(after(&test_log(0, 20, &[(5, 0)]), &batch_of(4)).0, append);
    }

    /// Breaks in production: a leader is deposed while it writes to its disk. It takes the new leader's next records
    /// for a second copy of its own, and the replicas differ (simulation of clusters, seed 1335).
    #[test]
    fn unsynced_records_are_synced_before_new_ones_are_appended() {
        let mut log = test_log(0, 5, &[(0, 0)]);
        log.durable = 2;
        let mut follower = Follower::new(LeaderEpoch(1), Duration::from_secs(1), FetchPosition::of(&log));
        assert_eq!(follower.position().offset, Offset(2), "only synced records count");
        follower.handle_fetched(Instant::default(), &answer(), &log);
        assert_eq!(follower.poll_action(), Some(FollowerAction::Commit));
        assert_eq!(follower.to_fetch(), None);
        log.durable = 5;
        follower.handle_log(&log);
        follower.handle_fetched(Instant::default(), &diverging(0, 2), &log);
        assert_eq!(
            follower.poll_action(),
            Some(FollowerAction::TruncateTo(Offset(2)))
        );
    }

    /// Breaks in production: a truncation succeeds, but its checkpoint cannot be written. The follower then names an
    /// epoch that its log no longer has. There is nothing to truncate, and it never follows again (simulation of
    /// clusters, seed 2128).
    #[test]
    fn after_a_partial_truncation_it_fetches_from_the_current_log_end() {
        let mut log = test_log(0, 22, &[(4, 0), (5, 20)]);
        let mut follower = Follower::new(LeaderEpoch(6), Duration::from_secs(1), FetchPosition::of(&log));
        let mut now = Instant::default();
        follower.handle_fetched(now, &diverging(4, 25), &log);
        assert_eq!(
            follower.poll_action(),
            Some(FollowerAction::TruncateTo(Offset(20)))
        );
        log = test_log(0, 20, &[(4, 0)]);
        follower.handle_failed(now);
        now += Duration::from_secs(1);
        follower.handle_timer(now);
        follower.handle_fetched(now, &diverging(4, 25), &log);
        now += Duration::from_secs(1);
        follower.handle_timer(now);
        let asked = follower.to_fetch().expect("the pause is over");
        assert_eq!((asked.last_epoch, asked.offset), (LeaderEpoch(4), Offset(20)));
    }

    /// Breaks in production: a follower that was down for longer than the retention time asks for deleted records for
    /// ever.
    #[test]
    fn an_out_of_range_offset_truncates_or_restarts_the_log() {
        let out_of_range = |start: i64, high_watermark: i64| FetchedPartition {
            refusal: Some(Refusal::OffsetOutOfRange),
            high_watermark: Offset(high_watermark),
            log_start: Offset(start),
            ..answer()
        };
        let log = test_log(3, 20, &[(1, 3)]);
        assert_eq!(
            after(&log, &out_of_range(50, 60)).0,
            Some(FollowerAction::StartOverAt(Offset(50)))
        );
        assert_eq!(
            after(&log, &out_of_range(0, 12)).0,
            Some(FollowerAction::TruncateTo(Offset(12)))
        );
        assert_eq!(
            after(&log, &out_of_range(0, 1)).0,
            Some(FollowerAction::StartOverAt(Offset(1)))
        );
        assert_eq!(after(&log, &out_of_range(-1, -1)).0, None);
    }

    /// Breaks in production: DeleteRecords ends inside a batch while a replica is away. The replica rejects that batch for
    /// ever, and never joins the ISR.
    #[test]
    fn an_empty_log_starts_over_at_a_batch_that_begins_before_it() {
        let (high_watermark, log_start) = (Offset(200), Offset(150));
        let batch_at = |offset| FetchedPartition {
            high_watermark,
            log_start,
            first_batch: Some((Offset(offset), LeaderEpoch(6))),
            ..answer()
        };
        let start_over = FollowerAction::StartOverWith {
            start: Offset(100),
            high_watermark,
            log_start,
        };
        let append = FollowerAction::Append {
            high_watermark,
            log_start,
        };
        let empty = test_log(150, 150, &[]);
        assert_eq!(after(&empty, &batch_at(100)).0, Some(start_over));
        assert_eq!(after(&empty, &batch_at(150)).0, Some(append));
        // A log with records keeps them, and rejects the batch.
        let filled = test_log(0, 150, &[(1, 0)]);
        assert_eq!(after(&filled, &batch_at(100)).0, Some(append));
    }

    /// Breaks in production: a new leader has not yet seen its election, and the follower repeats its fetch as fast as
    /// the network allows.
    #[test]
    fn an_error_causes_a_pause_that_a_new_epoch_ends() {
        let log = test_log(0, 5, &[(1, 0)]);
        let now = Instant::default();
        let mut follower = Follower::new(LeaderEpoch(9), Duration::from_secs(1), FetchPosition::of(&log));
        let refused = FetchedPartition {
            refusal: Some(Refusal::NotLeader),
            ..answer()
        };
        follower.handle_fetched(now, &refused, &log);
        assert_eq!(follower.to_fetch(), None);
        follower.handle_timer(now + Duration::from_millis(999));
        assert_eq!(follower.to_fetch(), None);
        follower.handle_timer(now + Duration::from_secs(1));
        assert_eq!(follower.to_fetch(), Some(FetchPosition::of(&log)));
        follower.handle_fetched(now, &refused, &log);
        follower.handle_epoch(LeaderEpoch(10));
        assert_eq!(follower.to_fetch(), Some(FetchPosition::of(&log)));
        follower.handle_fetched(now, &answer(), &log);
        assert_eq!(follower.to_fetch(), None, "an append is under way");
        follower.handle_log(&log);
        assert!(follower.to_fetch().is_some());
    }
}
