//! Remembers where the consumers and followers of one log read, and decides which records they are still waiting for.
//!
//! A reader counts once it has waited at the end of the log or has advanced, so a single read of old records keeps nothing.
//! It is absent when its connection has closed, or when it is silent for too long. An absent consumer is expected back, as
//! after a deployment or between two runs of a job, so its backlog stays with the lowest priority. Pure: the caller passes
//! the time.

use std::ops::Range;
use std::sync::{Arc, Weak};
use std::time::Duration;

use reactor::Instant;

use crate::batch::Origin;
use crate::thresholds;
use types::Offset;

/// Older records leave the memory even if there is room, so that an idle broker becomes small again. It is also the time for
/// which an absent consumer is expected. One that returns after a quarter of an hour has five minutes to read its backlog.
pub(super) const AGE_MAX: Duration = Duration::from_secs(20 * 60);
/// Readers remembered per log. Further ones replace absent ones, or those that are furthest ahead, whose records stay anyway.
const READERS_MAX: usize = 16;
/// A reader may be silent for this time, and for [`SILENCE_FACTOR`] times as long as it has been reading. So a tool that
/// looks at a few records and stays connected soon counts as absent. Twice the default `fetch.max.wait.ms`.
const SILENCE_MIN: Duration = Duration::from_secs(1);
const SILENCE_FACTOR: u32 = 10;
/// Covers a pause of a minute.
const SILENCE_MAX: Duration = Duration::from_secs(90);
/// The most time that a successor gets after a reader has disconnected. A guess.
const SUCCESSION_MAX: Duration = Duration::from_secs(10);
/// A successor begins at the committed offset, which may be this much older than the last read. Twice the default
/// `auto.commit.interval.ms`.
const COMMIT_DELAY_MAX: Duration = Duration::from_secs(10);
/// A log that has written this much since its last read counts as unread.
const UNREAD_BYTES: u64 = 4 << 20;
const UNREAD_BYTES_SIMULATED: u64 = 32 << 10;
/// The rate of a log is measured over one to two of these periods.
const RATE_PERIOD: Duration = Duration::from_secs(10);

/// Names a consumer's connection, a follower's session or a share group, and shows whether it still exists.
#[derive(Clone, Debug)]
pub struct ReaderId {
    presence: Weak<()>,
    is_transient: bool,
}

impl ReaderId {
    /// The consumer exists until `presence` is dropped.
    pub fn of(presence: &Arc<()>) -> ReaderId {
        ReaderId {
            presence: Arc::downgrade(presence),
            is_transient: false,
        }
    }

    /// The id of a reader that is not expected back: a follower, which a reassignment may have removed, or a
    /// tool.
    pub fn transient(presence: &Arc<()>) -> ReaderId {
        ReaderId {
            is_transient: true,
            ..ReaderId::of(presence)
        }
    }

    pub fn is(&self, other: &ReaderId) -> bool {
        self.presence.ptr_eq(&other.presence)
    }

    pub fn is_gone(&self) -> bool {
        self.presence.strong_count() == 0
    }
}

/// Why written records stay in memory. At the limit of the cache, the last variant loses its records first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Claim {
    /// The records are among the newest of the shard, which stay for readers that arrive.
    Newest,
    /// A reader gets them with its next read.
    Next,
    /// A reader gets them after older records that only the files have.
    Later,
    /// The records are the backlog of a consumer that is absent, or has returned and is still far behind.
    Backlog,
}

impl Claim {
    pub(super) const ALL: [Claim; 4] = [Claim::Newest, Claim::Next, Claim::Later, Claim::Backlog];
}

/// A consumer that a closed log still expects.
#[derive(Clone, Copy, Debug)]
pub struct AbsentConsumer {
    committed_from: Offset,
    next_offset: Offset,
    last_seen: Instant,
}

/// The readers of one log.
#[derive(Debug, Default)]
pub(crate) struct Readers {
    readers: Vec<Reader>,
    intake: Option<Intake>,
    bytes_since_read: u64,
    is_led: bool,
}

#[derive(Debug)]
struct Reader {
    id: ReaderId,
    /// The offsets of its last read. It may ask for them again, because a response can be cut or dropped.
    read: Range<Offset>,
    first_seen: Instant,
    last_seen: Instant,
    /// The reader has waited at the end of the log, or has advanced.
    is_following: bool,
    /// A consumer that has read up to the records in memory.
    has_caught_up: bool,
    /// When and where its first read began, while it may turn out to be the successor of another reader.
    arrival: Option<(Instant, Offset)>,
    /// The offset at which the reader was at least [`COMMIT_DELAY_MAX`] before its last read, or at which it
    /// began.
    committed_from: Offset,
    /// The next `committed_from`, and when the reader was there.
    passed: (Instant, Offset),
}

/// The log's intake at three times: `earlier` <= `later` <= `last`.
#[derive(Debug)]
struct Intake {
    earlier: Mark,
    later: Mark,
    last: Mark,
}

#[derive(Clone, Copy, Debug)]
struct Mark {
    time: Instant,
    end_offset: Offset,
    bytes: u64,
}

impl Readers {
    /// Records that a reader got the offsets `read`. An empty range: it waits for records. Memory has the records from
    /// `in_memory` on.
    pub(crate) fn note_read(&mut self, now: Instant, id: &ReaderId, read: Range<Offset>, in_memory: Offset) {
        self.bytes_since_read = 0;
        let own = self.readers.iter().position(|reader| reader.id.is(id));
        let index = own.unwrap_or_else(|| {
            self.readers.retain(|reader| !reader.is_forgotten(now));
            self.readers.push(Reader::new(now, id, read.start));
            self.readers.len() - 1
        });
        let reader = &mut self.readers[index];
        reader.is_following |= read.is_empty() || read.start > reader.read.start;
        reader.has_caught_up |= !id.is_transient && (read.is_empty() || read.end >= in_memory);
        if now.saturating_since(reader.passed.0) >= COMMIT_DELAY_MAX {
            reader.committed_from = std::mem::replace(&mut reader.passed, (now, read.start)).1;
        }
        reader.read = read;
        reader.last_seen = now;
        if reader.arrival.is_some() {
            self.replace_predecessor(now, index);
        }
        if self.readers.len() > READERS_MAX {
            let rank = |reader: &Reader| {
                let is_absent = !reader.is_present(now);
                let is_unexpected = is_absent && !reader.is_expected(now);
                (is_absent, is_unexpected, reader.read.start)
            };
            if let Some(index) = (0..self.readers.len()).max_by_key(|index| rank(&self.readers[*index])) {
                self.readers.swap_remove(index);
            }
        }
    }

    /// Lets a new reader take over from the one whose place it continues. That one would otherwise keep records for nobody.
    /// After a rebalance the former owner of the partition stays connected, so it shows only later that it has stopped.
    fn replace_predecessor(&mut self, now: Instant, index: usize) {
        let new = &mut self.readers[index];
        new.arrival
            .take_if(|(time, _)| now.saturating_since(*time) > SUCCESSION_MAX);
        let (Some((arrived, from)), is_transient) = (new.arrival, new.id.is_transient) else {
            return;
        };
        // A consumer at the end of an idle log is silent, too. It has stopped only if it has missed records.
        let reached = new.read.start;
        let has_stopped = |former: &Reader| {
            former.silence(now) > SILENCE_MIN && (!former.read.is_empty() || former.read.end < reached)
        };
        let is_predecessor = |former: &Reader| {
            former.id.is_transient == is_transient
                && (former.committed_from..=former.read.end).contains(&from)
                && (former.id.is_gone() || has_stopped(former))
                && former.last_seen <= arrived + SILENCE_MIN
        };
        let others = self.readers.iter().enumerate();
        let candidates = others.filter(|(other, former)| *other != index && is_predecessor(former));
        // Another group may have stopped a little later, and must keep its place.
        let Some((other, _)) = candidates.min_by_key(|(_, former)| former.read.end) else {
            return;
        };
        let former = self.readers.remove(other);
        let new = &mut self.readers[index - usize::from(other < index)];
        new.arrival = None;
        new.first_seen = new.first_seen.min(former.first_seen);
        new.is_following |= former.is_following;
        new.has_caught_up |= former.has_caught_up;
    }

    /// Records that the log has written `bytes` more, up to `end_offset`.
    pub(crate) fn note_write(&mut self, now: Instant, end_offset: Offset, bytes: u64) {
        self.bytes_since_read += bytes;
        let last = Mark {
            time: now,
            end_offset,
            bytes: bytes + self.intake.as_ref().map_or(0, |intake| intake.last.bytes),
        };
        let (earlier, later) = match &self.intake {
            None => (last, last),
            Some(intake) if now.saturating_since(intake.later.time) >= RATE_PERIOD => (intake.later, last),
            Some(intake) => (intake.earlier, intake.later),
        };
        self.intake = Some(Intake { earlier, later, last });
    }

    pub(super) fn has_present(&self, now: Instant) -> bool {
        self.readers.iter().any(|reader| reader.is_present(now))
    }

    /// Whether anybody reads the log, or is expected to.
    pub(crate) fn has_any(&self, now: Instant) -> bool {
        let counts = |reader: &Reader| reader.is_present(now) || reader.is_expected(now);
        self.readers.iter().any(counts)
    }

    /// Whether the log has been written for a while, and nobody reads it.
    pub(super) fn is_unread(&self, now: Instant) -> bool {
        self.bytes_since_read >= thresholds::pick(UNREAD_BYTES, UNREAD_BYTES_SIMULATED) && !self.has_any(now)
    }

    /// The expected consumer that was seen last.
    pub(crate) fn absent_consumer(&self, now: Instant) -> Option<AbsentConsumer> {
        let expected = self.readers.iter().filter(|reader| reader.is_expected(now));
        let reader = expected.max_by_key(|reader| reader.last_seen)?;
        Some(AbsentConsumer {
            committed_from: reader.committed_from,
            next_offset: reader.read.end,
            last_seen: reader.last_seen,
        })
    }

    pub(crate) fn expect(&mut self, consumer: AbsentConsumer) {
        let gone = ReaderId::of(&Arc::default());
        self.readers.push(Reader {
            is_following: true,
            has_caught_up: true,
            arrival: None,
            committed_from: consumer.committed_from,
            ..Reader::new(consumer.last_seen, &gone, consumer.next_offset)
        });
    }

    /// Records that a batch is appended at `end_offset`.
    pub(crate) fn note_append(&mut self, origin: Origin, end_offset: Offset, now: impl FnOnce() -> Instant) {
        let was_led = std::mem::replace(&mut self.is_led, origin != Origin::Replication);
        if was_led && !self.is_led {
            // The consumers go to the new leader. Those that read from this replica catch up again.
            for reader in &mut self.readers {
                reader.has_caught_up = false;
            }
        }
        if self.is_led && end_offset == Offset::ZERO {
            self.expect_first(now());
        }
    }

    /// The last batch came from a producer, not from a leader. Consumers usually read from the leader.
    pub(crate) fn is_led(&self) -> bool {
        self.is_led
    }

    /// A new log expects its first consumer like one that is absent, unless a reader has come already.
    fn expect_first(&mut self, now: Instant) {
        if !self.readers.iter().any(|reader| reader.is_expected(now)) {
            self.expect(AbsentConsumer {
                committed_from: Offset::ZERO,
                next_offset: Offset::ZERO,
                last_seen: now,
            });
        }
    }

    /// Whether a consumer is expected to read records below `end`. The first consumer of a small log does not count: it may never come,
    /// and thousands of idle logs would stay open for it.
    pub(crate) fn has_backlog(&self, now: Instant, end: Offset) -> bool {
        let is_large = (self.intake.as_ref()).is_some_and(|intake| intake.last.bytes >= UNREAD_BYTES);
        let counts =
            |reader: &Reader| reader.is_expected(now) && (is_large || reader.read.end > Offset::ZERO);
        let is_behind = |reader: &Reader| counts(reader) && reader.read.end < end;
        self.readers.iter().any(is_behind)
    }

    /// The least offset from `first` on that a reader will ask for next.
    pub(super) fn next_wanted(&self, now: Instant, first: Offset) -> Option<Offset> {
        let present = self.readers.iter().filter(|reader| reader.is_present(now));
        // One whose last read came from the file counts, too. Otherwise it would miss the memory again and again.
        let near = present.filter(|reader| reader.read.end >= first);
        near.map(|reader| reader.read.start.max(first)).min()
    }

    /// Why the oldest records in memory should stay, which have these offsets and were `written` then. `None`: no reader
    /// will get them from a cache of `cache_bytes`.
    pub(crate) fn claim(
        &self,
        now: Instant,
        oldest: Range<Offset>,
        written: Instant,
        cache_bytes: u64,
    ) -> Option<Claim> {
        let claim_of = |reader: &Reader| {
            let (from, waits) = (reader.read.start, reader.waits_for(now, written));
            let is_within_reach = |intake: &Intake| intake.is_within_reach(from, cache_bytes);
            if from >= oldest.end {
                None
            } else if waits && from >= oldest.start {
                Some(Claim::Next)
            } else if waits && self.intake.as_ref().is_some_and(is_within_reach) {
                Some(Claim::Later)
            } else {
                reader.is_expected(now).then_some(Claim::Backlog)
            }
        };
        self.readers.iter().filter_map(claim_of).min()
    }
}

impl Reader {
    fn new(now: Instant, id: &ReaderId, from: Offset) -> Reader {
        Reader {
            id: id.clone(),
            read: from..from,
            first_seen: now,
            last_seen: now,
            is_following: false,
            has_caught_up: false,
            arrival: Some((now, from)),
            committed_from: from,
            passed: (now, from),
        }
    }

    fn silence(&self, now: Instant) -> Duration {
        now.saturating_since(self.last_seen)
    }

    fn is_present(&self, now: Instant) -> bool {
        let reading = self.last_seen.saturating_since(self.first_seen);
        let silence_max = (SILENCE_MIN + reading * SILENCE_FACTOR).min(SILENCE_MAX);
        self.silence(now) <= silence_max && !self.id.is_gone()
    }

    /// Whether its backlog stays, also while it is absent.
    fn is_expected(&self, now: Instant) -> bool {
        self.is_following && self.has_caught_up && self.silence(now) <= AGE_MAX
    }

    fn is_forgotten(&self, now: Instant) -> bool {
        self.id.is_gone() && self.silence(now) > SUCCESSION_MAX && !self.is_expected(now)
    }

    /// Whether it will soon come for unread records that were `written` then.
    fn waits_for(&self, now: Instant, written: Instant) -> bool {
        // A reader that was far behind may reconnect, and would find its records dropped. One at the end loses nothing.
        let lag = self.last_seen.saturating_since(written);
        self.is_following && (self.is_present(now) || self.silence(now) < lag.min(SUCCESSION_MAX))
    }
}

impl Intake {
    /// Whether the records from `from` on are few and young enough for the cache, at the recent rate of the log.
    fn is_within_reach(&self, from: Offset, cache_bytes: u64) -> bool {
        let offsets_since = |offset: Offset| u128::try_from(self.last.end_offset.0 - offset.0).unwrap_or(0);
        let (lag, measured) = (offsets_since(from), offsets_since(self.earlier.end_offset));
        let bytes = u128::from(self.last.bytes - self.earlier.bytes);
        let time = self.last.time.saturating_since(self.earlier.time);
        lag * bytes < measured * u128::from(cache_bytes)
            && lag * time.as_millis() < measured * AGE_MAX.as_millis()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const AMPLE: u64 = 1 << 40;

    fn at(seconds: u64) -> Instant {
        Instant::from_nanos(seconds * 1_000_000_000)
    }

    /// A log that has got one offset of 1,000 bytes in each second, so that offsets are also times.
    fn log_until(end: u64) -> Readers {
        let mut readers = Readers::default();
        for second in 1..=end {
            readers.note_write(at(second), Offset(second as i64), 1000);
        }
        readers
    }

    /// Reads one offset in each of the `seconds`, `lag` offsets behind the end. Memory has only the newest one.
    fn follow_as(readers: &mut Readers, reader: &ReaderId, seconds: Range<u64>, lag: u64) {
        for second in seconds {
            let from = Offset((second - lag) as i64);
            readers.note_read(at(second), reader, from..from.next(), Offset(second as i64));
        }
    }

    fn follow(readers: &mut Readers, consumer: &Arc<()>, seconds: Range<u64>, lag: u64) {
        follow_as(readers, &ReaderId::of(consumer), seconds, lag);
    }

    fn claim(readers: &Readers, second: u64, offset: u64) -> Option<Claim> {
        let first = Offset(offset as i64);
        readers.claim(at(second), first..first.next(), at(offset), AMPLE)
    }

    /// Breaks in production: the cache keeps what everybody has read, or drops what a consumer is about to read.
    #[test]
    fn records_stay_until_the_last_reader_has_passed_them() {
        let (mut readers, slow, fast) = (log_until(100), Arc::default(), Arc::default());
        follow(&mut readers, &slow, 99..101, 60);
        follow(&mut readers, &fast, 99..101, 1);
        let claims = [39, 40, 41, 99].map(|offset| claim(&readers, 100, offset));
        assert_eq!(
            claims,
            [None, Some(Claim::Next), Some(Claim::Later), Some(Claim::Next)]
        );
        assert_eq!(readers.next_wanted(at(100), Offset(41)), Some(Offset(41)));
        assert_eq!(readers.next_wanted(at(100), Offset(42)), Some(Offset(99)));
    }

    /// Breaks in production: somebody looks at an old record, and the broker takes gigabytes.
    #[test]
    fn a_single_read_keeps_nothing() {
        let (mut readers, tool) = (log_until(100), Arc::default());
        follow(&mut readers, &tool, 100..101, 60);
        follow(&mut readers, &tool, 100..101, 60);
        assert_eq!(claim(&readers, 100, 40), None);
        readers.note_read(at(100), &ReaderId::of(&tool), Offset(41)..Offset(42), Offset(100));
        assert_eq!(claim(&readers, 101, 41), Some(Claim::Next));
        assert_eq!(claim(&readers, 111, 41), None);
    }

    /// Breaks in production: a consumer reads the disk after each pause, or one that hangs fills the cache for ever.
    #[test]
    fn a_consumer_keeps_its_priority_for_a_minute_and_its_backlog_for_twenty() {
        let (mut readers, consumer) = (log_until(100), Arc::default());
        follow(&mut readers, &consumer, 80..101, 0);
        assert_eq!(
            [190, 191, 1300, 1301].map(|second| claim(&readers, second, 100)),
            [
                Some(Claim::Next),
                Some(Claim::Backlog),
                Some(Claim::Backlog),
                None
            ]
        );
        assert!(readers.has_any(at(1300)) && !readers.has_any(at(1301)));
    }

    /// Breaks in production: each deployment reads the disk, or the cache grows for a replica that was moved away.
    #[test]
    fn only_a_consumer_that_has_caught_up_is_expected_back() {
        let consumer = ReaderId::of(&Arc::default());
        let replica = ReaderId::transient(&Arc::default());
        for (reader, lag, at_once, later) in [
            (&consumer, 0, Some(Claim::Backlog), Some(Claim::Backlog)),
            (&consumer, 60, Some(Claim::Next), None),
            (&replica, 0, None, None),
            (&replica, 60, Some(Claim::Next), None),
        ] {
            let mut readers = log_until(100);
            follow_as(&mut readers, reader, 80..101, lag);
            let claims = [100, 110].map(|second| claim(&readers, second, 100 - lag));
            assert_eq!(claims, [at_once, later], "{reader:?}, {lag} behind");
        }
    }

    /// Breaks in production: the backlog is dropped when its consumer returns, or stays after it was read.
    #[test]
    fn a_successor_at_the_committed_offset_takes_over_the_backlog() {
        let (mut readers, successor) = (log_until(400), Arc::default());
        follow(&mut readers, &Arc::default(), 50..101, 0);
        follow(&mut readers, &successor, 400..401, 305);
        let beyond_reach = readers.claim(at(400), Offset(100)..Offset(101), at(100), 1000);
        assert_eq!(beyond_reach, Some(Claim::Backlog));
        follow(&mut readers, &successor, 401..402, 200);
        assert_eq!(
            [200, 201].map(|offset| claim(&readers, 401, offset)),
            [None, Some(Claim::Next)]
        );
    }

    /// Breaks in production: of two jobs on one topic, the second reads the disk.
    #[test]
    fn a_returning_consumer_leaves_the_backlog_of_another_group() {
        let (mut readers, first, second) = (log_until(400), Arc::default(), Arc::default());
        for time in 50..104 {
            follow(&mut readers, &first, time..(time + 1).min(101), 0);
            follow(&mut readers, &second, time..time + 1, 0);
        }
        drop((first, second));
        let returned = Arc::default();
        follow(&mut readers, &returned, 400..401, 300);
        follow(&mut readers, &returned, 401..402, 1);
        assert_eq!(
            [102, 103].map(|offset| claim(&readers, 401, offset)),
            [None, Some(Claim::Backlog)]
        );
    }

    /// Breaks in production: each rebalance makes the cache grow for twenty minutes.
    #[test]
    fn a_reader_that_continues_for_a_silent_one_replaces_it() {
        for handover in [100, 104] {
            let (mut readers, former, new) = (log_until(110), Arc::default(), Arc::default());
            follow(&mut readers, &former, 80..101, 0);
            follow(&mut readers, &new, handover..110, 3);
            assert_eq!(claim(&readers, 110, 100), None);
            assert_eq!(claim(&readers, 110, 106), Some(Claim::Next));
        }
    }

    /// Breaks in production: some looks at old records, with connections that stay open, cost a consumer its backlog.
    #[test]
    fn readers_that_keep_nothing_make_room_before_an_expected_one() {
        let mut readers = log_until(100);
        follow(&mut readers, &Arc::default(), 80..101, 0);
        let tools: Vec<Arc<()>> = std::iter::repeat_with(Arc::default).take(30).collect();
        for (number, tool) in (0..).zip(&tools) {
            follow(&mut readers, tool, 100 + 2 * number..101 + 2 * number, 100);
        }
        assert_eq!(claim(&readers, 200, 100), Some(Claim::Backlog));
    }

    /// Breaks in production: a backfill of old records fills the cache, and never reads from it.
    #[test]
    fn a_reader_beyond_the_reach_of_the_cache_keeps_nothing() {
        let newest = Offset(9_999)..Offset(10_000);
        for (lag, cache_bytes, kept) in [
            (1199, AMPLE, Some(Claim::Later)),
            (1200, AMPLE, None),
            (60, 61_000, Some(Claim::Later)),
            (60, 60_000, None),
        ] {
            let (mut readers, reader) = (log_until(10_000), Arc::default());
            follow(&mut readers, &reader, 9_999..10_001, lag);
            let found = readers.claim(at(10_000), newest.clone(), at(10_000), cache_bytes);
            assert_eq!(found, kept, "{lag} behind, with {cache_bytes} bytes");
        }
    }

    /// Breaks in production: a popular partition takes memory for each consumer, or forgets the one that is behind.
    #[test]
    fn a_crowd_at_the_end_does_not_hide_a_reader_that_is_behind() {
        let (mut readers, slow) = (log_until(100), Arc::default());
        let crowd: Vec<Arc<()>> = std::iter::repeat_with(Arc::default).take(100).collect();
        for second in 98..101 {
            for reader in &crowd {
                follow(&mut readers, reader, second..second + 1, 0);
            }
            follow(&mut readers, &slow, second..second + 1, 60);
        }
        assert_eq!(readers.readers.len(), READERS_MAX);
        assert_eq!(claim(&readers, 100, 40), Some(Claim::Next));
    }
}
