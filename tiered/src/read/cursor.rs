//! Follows one consumer through one partition, and decides how far to read ahead of it.
//!
//! The first read downloads one chunk. The window of a consumer that continues grows with what it reads, until its requests are large
//! enough to be cheap. Beyond that it grows only when the consumer has to wait, so a slow consumer keeps little memory.

use std::collections::VecDeque;
use std::ops::Range;
use std::task::Waker;
use std::time::Duration;

use engine::cache::ReaderId;
use reactor::Instant;
use types::Offset;

use super::RemoteReadError;

const MIB: usize = 1 << 20;
/// The least window of a consumer that has continued and had to wait.
const WAITED_WINDOW_BYTES: usize = 4 * MIB;
/// The window of a consumer that never waits. Its requests have 6 MiB.
const STEADY_WINDOW_BYTES: usize = 16 * MIB;
/// Enough for about 900 MB/s if a request takes a quarter of a second.
const WINDOW_BYTES_MAX: usize = 256 * MIB;
/// A cursor that was not used for this time is forgotten with its claims. Its blocks stay if the memory allows.
const IDLE_MAX: Duration = Duration::from_secs(10);
/// Only the members of a share group wait together. Fetches beyond this number wait until their deadline.
const WAKERS_MAX: usize = 64;
/// A consumer gets empty answers for this time, and then an error that it retries.
const OUTAGE_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause after a failure is as long as the failures have lasted, within this range.
const RETRY_PAUSE: Range<Duration> = Duration::from_millis(100)..Duration::from_secs(2);

/// asked <= position <= answered
pub(super) struct Cursor {
    pub reader: ReaderId,
    /// The offset of the last read.
    asked: Offset,
    /// The first offset that the consumer needs: `asked`, or the end of a gap there.
    pub position: Offset,
    /// The end and the size of the last answer.
    answered: (Offset, usize),
    /// The end of the blocks that are kept for this consumer.
    pub claimed_to: Offset,
    /// The local log start. Records from there on are not downloaded.
    pub end: Offset,
    /// Bytes to have in memory or on their way, after the block at `position`.
    pub window_bytes: usize,
    has_waited: bool,
    used_at: Instant,
    is_closed: bool,
    /// No read-ahead before this time.
    pub paused_until: Instant,
    /// A task starts downloads for this cursor.
    pub has_task: bool,
    failure: Option<Failure>,
    wakers: VecDeque<Waker>,
}

/// Why the records at the position are not there.
struct Failure {
    error: RemoteReadError,
    since: Instant,
    retry_at: Instant,
    is_due: bool,
}

impl Cursor {
    pub fn new(reader: ReaderId, from: Offset) -> Cursor {
        Cursor {
            reader,
            asked: from,
            position: from,
            answered: (from, 0),
            claimed_to: from,
            end: from,
            window_bytes: 0,
            has_waited: false,
            used_at: Instant::default(),
            is_closed: false,
            paused_until: Instant::default(),
            has_task: false,
            failure: None,
            wakers: VecDeque::new(),
        }
    }

    /// Only the next read shows that the consumer has got an answer: a fetch may have dropped it for its size.
    ///
    /// A jump within the memory keeps the window, because share groups go back for records that were released.
    pub fn handle_read(&mut self, now: Instant, from: Offset, is_in_memory: bool) {
        self.used_at = now;
        if from == self.asked {
            return;
        }
        let (answered_to, answered_bytes) = self.answered;
        if self.asked < from && from <= answered_to {
            let grown = (self.window_bytes + 2 * answered_bytes).min(STEADY_WINDOW_BYTES);
            self.window_bytes = self.window_bytes.max(grown);
        } else if !is_in_memory {
            (self.window_bytes, self.claimed_to) = (0, from);
        }
        (self.asked, self.position, self.answered) = (from, from, (from, 0));
        (self.has_waited, self.failure) = (false, None);
    }

    pub fn handle_answer(&mut self, next_offset: Offset, bytes: usize) {
        (self.answered, self.failure) = ((next_offset, bytes), None);
    }

    /// The records at the position are not in memory. Returns the error that the consumer should get instead of waiting.
    pub fn handle_miss(&mut self, waker: Option<&Waker>) -> Result<(), RemoteReadError> {
        // An error ends a fetch at once. Once for each attempt is enough, or the consumer's other partitions would never wait.
        if let Some(failure) = &mut self.failure
            && (std::mem::take(&mut failure.is_due) || !failure.error.is_temporary())
        {
            return Err(failure.error.clone());
        }
        if self.window_bytes > 0 && !std::mem::replace(&mut self.has_waited, true) {
            self.window_bytes = (2 * self.window_bytes).clamp(WAITED_WINDOW_BYTES, WINDOW_BYTES_MAX);
        }
        if self.wakers.len() >= WAKERS_MAX {
            self.wakers.pop_front();
        }
        self.wakers.extend(waker.cloned());
        Ok(())
    }

    /// The download of `offsets` has failed.
    pub fn handle_failure(&mut self, now: Instant, offsets: &Range<Offset>, error: &RemoteReadError) {
        if self.position >= offsets.end {
            return;
        }
        self.paused_until = now + RETRY_PAUSE.end;
        if self.position < offsets.start {
            return;
        }
        let since = self.failure.as_ref().map_or(now, |failure| failure.since);
        let lasted = now.saturating_since(since);
        let is_due = lasted >= OUTAGE_TIMEOUT || !error.is_temporary();
        self.failure = Some(Failure {
            error: error.clone(),
            since,
            retry_at: now + lasted.clamp(RETRY_PAUSE.start, RETRY_PAUSE.end),
            is_due,
        });
        if is_due {
            self.wake();
        }
    }

    /// Whether the records at the position may be requested now.
    pub fn may_try(&self, now: Instant) -> bool {
        self.failure
            .as_ref()
            .is_none_or(|failure| failure.retry_at <= now)
    }

    /// A fetch with a long `max.wait.ms` would otherwise sleep through the end of an outage.
    pub fn wake_for_retry(&mut self, now: Instant) {
        if self.failure.is_some() && self.may_try(now) {
            self.wake();
        }
    }

    /// Whether nothing more should be downloaded for it.
    pub fn has_ended(&self, now: Instant) -> bool {
        self.is_closed || self.reader.is_gone() || now.saturating_since(self.used_at) >= IDLE_MAX
    }

    /// Fetches that still wait read again, with a new cursor.
    pub fn close(&mut self) {
        self.is_closed = true;
        self.wake();
    }

    pub fn wake(&mut self) {
        self.wakers.drain(..).for_each(Waker::wake);
    }

    pub fn claims(&self, offsets: &Range<Offset>) -> bool {
        self.position < offsets.end && offsets.start < self.claimed_to.max(self.position.saturating_add(1))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    fn cursor() -> Cursor {
        Cursor::new(ReaderId::of(&Arc::default()), Offset(0))
    }

    /// Reads 1 MiB, which are ten offsets.
    fn read(cursor: &mut Cursor, from: i64, miss_count: usize) -> usize {
        cursor.handle_read(Instant::default(), Offset(from), miss_count == 0);
        for _ in 0..miss_count {
            cursor.handle_miss(None).unwrap();
        }
        cursor.handle_answer(Offset(from + 10), MIB);
        cursor.window_bytes / MIB
    }

    /// Breaks in production: a look at one record downloads 100 MB, or a replay waits for every request.
    #[test]
    fn only_a_consumer_that_continues_gets_a_window() {
        let mut cursor = cursor();
        assert_eq!(read(&mut cursor, 0, 3), 0);
        assert_eq!(read(&mut cursor, 10, 3), 4);
        let steady = (2..20).map(|step| read(&mut cursor, step * 10, 0)).max();
        assert_eq!(steady, Some(16));
        assert_eq!(
            [200, 210, 220, 230, 240].map(|from| read(&mut cursor, from, 1)),
            [32, 64, 128, 256, 256]
        );
        assert_eq!(read(&mut cursor, 5000, 1), 0);
    }

    /// Breaks in production: a short outage reaches consumers, or a long one makes them fetch in a busy loop.
    #[test]
    fn an_outage_is_reported_late_and_once_for_each_attempt() {
        let (mut cursor, start, offsets) = (cursor(), Instant::default(), Offset(0)..Offset(10));
        let error = RemoteReadError::NoManifest { key: String::new() };
        cursor.handle_failure(start, &offsets, &error);
        assert_eq!(cursor.handle_miss(None), Ok(()));
        assert!(!cursor.may_try(start) && cursor.may_try(start + RETRY_PAUSE.start));
        cursor.handle_failure(start + OUTAGE_TIMEOUT, &offsets, &error);
        assert_eq!(cursor.handle_miss(None), Err(error));
        assert_eq!(cursor.handle_miss(None), Ok(()));
    }
}
