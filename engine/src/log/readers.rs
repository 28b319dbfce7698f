//! Remembers where the consumers and followers of one log read, and decides which records they are still waiting for.
//!
//! A reader counts once it has waited at the end of the log or has advanced, so a single read of old records keeps nothing.
//! It stops counting when its connection closes, or when it is silent for too long. Pure: the caller passes the time.

use std::ops::Range;
use std::sync::{Arc, Weak};
use std::time::Duration;

use reactor::Instant;
use types::Offset;

/// Older records leave the memory even if there is room, so that an idle broker becomes small again. A guess.
pub(super) const AGE_MAX: Duration = Duration::from_secs(600);
/// Readers remembered per log. Further ones replace those that are furthest ahead, whose records stay anyway.
const READERS_MAX: usize = 16;
/// A reader may be silent for this time, and for [`SILENCE_FACTOR`] times as long as it has been reading. So a tool that
/// looks at a few records and stays connected costs little memory. Twice the default `fetch.max.wait.ms`.
const SILENCE_MIN: Duration = Duration::from_secs(1);
const SILENCE_FACTOR: u32 = 10;
/// Covers a pause of a minute.
const SILENCE_MAX: Duration = Duration::from_secs(90);
/// The most time that a successor gets after a reader has disconnected. A guess.
const SUCCESSION_MAX: Duration = Duration::from_secs(10);
/// The rate of a log is measured over one to two of these periods.
const RATE_PERIOD: Duration = Duration::from_secs(10);

/// Names a consumer's connection, a follower's session or a share group, and shows whether it still exists.
#[derive(Clone, Debug)]
pub struct ReaderId(Weak<()>);

impl ReaderId {
    /// The reader exists until `presence` is dropped.
    pub fn of(presence: &Arc<()>) -> ReaderId {
        ReaderId(Arc::downgrade(presence))
    }

    pub fn is(&self, other: &ReaderId) -> bool {
        self.0.ptr_eq(&other.0)
    }

    pub fn is_gone(&self) -> bool {
        self.0.strong_count() == 0
    }
}

/// Why written records stay in memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Claim {
    /// They are among the newest of the shard, which stay for readers that arrive.
    Newest,
    /// A reader gets them with its next read.
    Next,
    /// A reader gets them after older records that only the files have.
    Later,
}

/// The readers of one log.
#[derive(Debug, Default)]
pub(crate) struct Readers {
    readers: Vec<Reader>,
    intake: Option<Intake>,
}

#[derive(Debug)]
struct Reader {
    id: ReaderId,
    /// The offsets of its last read. It may ask for them again, because a response can be cut or dropped.
    read: Range<Offset>,
    first_seen: Instant,
    last_seen: Instant,
    /// It has waited at the end of the log, or has advanced.
    is_following: bool,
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
    /// Records that a reader got the offsets `read`. An empty range: it waits for records.
    pub(super) fn note_read(&mut self, now: Instant, id: &ReaderId, read: Range<Offset>) {
        let mut readers = self.readers.iter();
        let own = readers.position(|reader| reader.id.0.ptr_eq(&id.0));
        let Some(index) = own.or_else(|| self.admit(now, id, &read)) else {
            return;
        };
        let reader = &mut self.readers[index];
        reader.is_following |= read.is_empty() || read.start > reader.read.start;
        reader.read = read;
        reader.last_seen = now;
    }

    /// Finds an entry for a new reader. `None` if all entries have readers that are further behind.
    fn admit(&mut self, now: Instant, id: &ReaderId, read: &Range<Offset>) -> Option<usize> {
        // After a rebalance the former owner of the partition stays connected, and would keep records for nobody.
        let is_predecessor = |reader: &Reader| {
            (reader.read.start..=reader.read.end).contains(&read.start)
                && (reader.id.is_gone() || reader.silence(now) > SILENCE_MIN)
        };
        if let Some(index) = self.readers.iter().position(is_predecessor) {
            self.readers[index].id = id.clone();
            return Some(index);
        }
        self.readers
            .retain(|reader| !reader.id.is_gone() || reader.silence(now) <= SUCCESSION_MAX);
        if self.readers.len() == READERS_MAX {
            let readers = self.readers.iter().enumerate();
            let ranks = readers.map(|(index, reader)| (!reader.is_present(now), reader.read.start, index));
            let (is_absent, from, index) = ranks.max()?;
            if !is_absent && from <= read.start {
                return None;
            }
            self.readers.swap_remove(index);
        }
        self.readers.push(Reader {
            id: id.clone(),
            read: read.clone(),
            first_seen: now,
            last_seen: now,
            is_following: false,
        });
        Some(self.readers.len() - 1)
    }

    /// Records that the log has written `bytes` more, up to `end_offset`.
    pub(super) fn note_write(&mut self, now: Instant, end_offset: Offset, bytes: u64) {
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

    /// Whether anybody has read the log lately.
    pub(super) fn has_any(&self, now: Instant) -> bool {
        self.readers.iter().any(|reader| reader.is_present(now))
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
    pub(super) fn claim(
        &self,
        now: Instant,
        oldest: Range<Offset>,
        written: Instant,
        cache_bytes: u64,
    ) -> Option<Claim> {
        let mut claim = None;
        for reader in &self.readers {
            let from = reader.read.start;
            if from >= oldest.end || !reader.waits_for(now, written) {
                continue;
            }
            if from >= oldest.start {
                return Some(Claim::Next);
            }
            let intake = self.intake.as_ref();
            if intake.is_some_and(|intake| intake.is_within_reach(from, cache_bytes)) {
                claim = Some(Claim::Later);
            }
        }
        claim
    }
}

impl Reader {
    fn silence(&self, now: Instant) -> Duration {
        now.saturating_since(self.last_seen)
    }

    fn is_present(&self, now: Instant) -> bool {
        let reading = self.last_seen.saturating_since(self.first_seen);
        let silence_max = (SILENCE_MIN + reading * SILENCE_FACTOR).min(SILENCE_MAX);
        self.silence(now) <= silence_max && !self.id.is_gone()
    }

    /// Whether it is expected to come for unread records that were `written` then.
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

    /// Reads one offset in each of the `seconds`, `lag` offsets behind the end.
    fn follow(readers: &mut Readers, reader: &Arc<()>, seconds: Range<u64>, lag: u64) {
        for second in seconds {
            let from = Offset((second - lag) as i64);
            readers.note_read(at(second), &ReaderId::of(reader), from..from.next());
        }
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
        readers.note_read(at(100), &ReaderId::of(&tool), Offset(41)..Offset(42));
        assert_eq!(claim(&readers, 101, 41), Some(Claim::Next));
        assert_eq!(claim(&readers, 111, 41), None);
    }

    /// Breaks in production: a consumer reads the disk after each pause, or one that hangs fills the cache for ever.
    #[test]
    fn a_consumer_may_pause_for_a_minute() {
        let (mut readers, consumer) = (log_until(100), Arc::default());
        follow(&mut readers, &consumer, 80..101, 0);
        assert_eq!(claim(&readers, 190, 100), Some(Claim::Next));
        assert_eq!(claim(&readers, 191, 100), None);
        assert!(readers.has_any(at(190)) && !readers.has_any(at(191)));
    }

    /// Breaks in production: the cache grows after a consumer has left, or a reconnect costs a minute of disk reads.
    #[test]
    fn only_a_reader_that_was_behind_outlives_its_connection() {
        for (lag, kept) in [(0, None), (60, Some(Claim::Next))] {
            let mut readers = log_until(100);
            follow(&mut readers, &Arc::default(), 80..101, lag);
            assert_eq!(claim(&readers, 100, 100 - lag), kept);
            assert_eq!(claim(&readers, 110, 100 - lag), None);
        }
    }

    /// Breaks in production: each rebalance makes the cache grow for more than a minute.
    #[test]
    fn a_reader_that_continues_for_a_silent_one_replaces_it() {
        let (mut readers, former, new) = (log_until(110), Arc::default(), Arc::default());
        follow(&mut readers, &former, 80..101, 0);
        follow(&mut readers, &new, 104..110, 3);
        assert_eq!(claim(&readers, 110, 100), None);
        assert_eq!(claim(&readers, 110, 106), Some(Claim::Next));
    }

    /// Breaks in production: a backfill of old records fills the cache, and never reads from it.
    #[test]
    fn a_reader_beyond_the_reach_of_the_cache_keeps_nothing() {
        let newest = Offset(9_999)..Offset(10_000);
        for (lag, cache_bytes, kept) in [
            (599, AMPLE, Some(Claim::Later)),
            (600, AMPLE, None),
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
