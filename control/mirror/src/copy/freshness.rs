//! How old a mirror is: its lag in seconds, and whether compaction on the source may have overtaken it.
//!
//! Timeline of the loss that the second prevents: the mirror has a value of a key. The source gets a tombstone for it, and removes both
//! after `delete.retention.ms`. The mirror continues, finds a hole, and keeps the deleted key for ever. A removed transaction marker
//! leaves its transaction open in the same way.

use std::collections::VecDeque;
use std::ops::Range;
use std::time::Duration;

use reactor::Instant;
use types::{Offset, Timestamp};

use super::message::Leadership;

/// The age of one mirror partition. This state outlives a leader epoch if the same broker leads in the next
/// one. `complete_at <= heard_at`.
#[derive(Clone, Debug)]
pub(super) struct Freshness {
    began: Instant,
    began_ms: i64,
    source_end: Option<Offset>,
    /// The last time at which the source has reported on the partition, also by leaving it out of an incremental response.
    heard_at: Option<Instant>,
    /// The mirror has everything that the source had at this time.
    complete_at: Option<Instant>,
    /// Ends of the source that the mirror has not reached, and when they were seen. Oldest first, at most [`MARKS_MAX`].
    marks: VecDeque<(Offset, Instant)>,
    /// The mirror has everything up to the last response, and has not been interrupted since.
    is_complete: bool,
    /// The first copy is over.
    has_been_complete: bool,
    /// When this broker last saw the log empty, so that a first copy began.
    empty_at: Option<Instant>,
    has_had_records: bool,
    /// The present first copy replaces records of an earlier one.
    is_repeated: bool,
    is_interrupted: bool,
    /// The longest interruption, and the end of the last one, until the mirror has the records of that time.
    interruption: Option<(Duration, Instant)>,
    /// The first response to a leader that has begun with records, until the mirror has the records of that time.
    takeover: Option<Instant>,
    /// The mirror has the records up to this time, as far as their timestamps tell.
    newest_ms: Option<i64>,
}

/// The marks lie an eighth of the lag apart, so these cover it even when it has grown fortyfold.
const MARKS_MAX: usize = 32;
/// The source answers a waiting fetch as soon as it has a record. So a complete mirror has no lag until the response is overdue.
const SILENCE_MAX: Duration = Duration::from_secs(1);
/// An idle fetch returns twice a second. The source's end counts as current for this time, so that a late response changes nothing.
const END_CURRENT_FOR: Duration = Duration::from_secs(3);
/// A new leader usually has a response by then, which is more exact than a timestamp.
const FIRST_RESPONSE_WITHIN: Duration = Duration::from_secs(5);
/// With a tiny `delete.retention.ms`, no copy would survive an election or a burst of records. So shorter times do not count. Guesses.
const INTERRUPTION_MIN: Duration = Duration::from_secs(1);
const BACKLOG_MIN: Duration = Duration::from_secs(30);

impl Freshness {
    pub fn new(now: Instant, wall_ms: i64) -> Freshness {
        Freshness {
            began: now,
            began_ms: wall_ms,
            source_end: None,
            heard_at: None,
            complete_at: None,
            marks: VecDeque::new(),
            is_complete: false,
            has_been_complete: false,
            empty_at: None,
            has_had_records: false,
            is_repeated: false,
            is_interrupted: true,
            interruption: None,
            takeover: None,
            newest_ms: None,
        }
    }

    pub fn source_end(&self) -> Option<Offset> {
        self.source_end
    }

    /// Whether the source would have reported a higher end than [`Freshness::source_end`].
    pub fn is_source_end_current(&self, now: Instant) -> bool {
        !self.is_interrupted
            && self
                .heard_at
                .is_some_and(|at| now.saturating_since(at) <= END_CURRENT_FOR)
    }

    /// The source has reported its end, but the copy cannot continue.
    pub fn handle_source_end(&mut self, source_end: Offset) {
        self.source_end = Some(source_end);
    }

    /// A fetch has succeeded. `held` are the offsets of the mirror's log.
    pub fn handle_fetched(&mut self, now: Instant, source_end: Offset, held: Range<Offset>) {
        // A mirror without records has no key that a missed tombstone would have deleted. It begins a first copy.
        self.has_had_records |= !held.is_empty();
        if held.is_empty() {
            (self.empty_at, self.is_repeated) = (Some(now), self.has_had_records);
            (self.interruption, self.takeover, self.has_been_complete) = (None, None, false);
        } else if self.is_interrupted {
            match self.heard_at {
                None => self.takeover = Some(now),
                Some(heard_at) => {
                    let longest = self.interruption.map_or(Duration::ZERO, |(longest, _)| longest);
                    self.interruption = Some((longest.max(now.saturating_since(heard_at)), now));
                }
            }
        }
        (self.heard_at, self.is_interrupted, self.source_end) = (Some(now), false, Some(source_end));
        if source_end > held.end && self.marks.len() < MARKS_MAX {
            let spacing = now.saturating_since(self.complete_at.unwrap_or(self.began)) / 8;
            if self
                .marks
                .back()
                .is_none_or(|(_, at)| now.saturating_since(*at) >= spacing)
            {
                self.marks.push_back((source_end, now));
            }
        }
        self.reach(held.end);
    }

    pub fn handle_appended(&mut self, end: Offset, timestamp: Timestamp, leadership: &Leadership) {
        // Kafka takes the high watermark of a response before it reads the records.
        self.source_end = self.source_end.max(Some(end));
        self.newest_ms = self.newest_ms.max(Some(timestamp.0.max(leadership.created_ms)));
        self.reach(end);
    }

    fn reach(&mut self, end: Offset) {
        while let Some(&(source_end, at)) = self.marks.front()
            && source_end <= end
        {
            self.complete_at = self.complete_at.max(Some(at));
            self.marks.pop_front();
        }
        self.is_complete =
            !self.is_interrupted && self.source_end.is_some_and(|source_end| source_end <= end);
        if self.is_complete {
            (self.complete_at, self.has_been_complete) = (self.heard_at, true);
            self.marks.clear();
        }
        let complete_at = self.complete_at;
        self.interruption = self.interruption.filter(|(_, ended)| Some(*ended) > complete_at);
        self.takeover = self.takeover.filter(|at| Some(*at) > complete_at);
    }

    /// A response at this time has left the partition out, so nothing had changed.
    pub fn handle_silence(&mut self, at: Instant) {
        if !self.is_interrupted {
            self.heard_at = self.heard_at.max(Some(at));
            if self.is_complete {
                self.complete_at = self.heard_at;
            }
        }
    }

    pub fn handle_interruption(&mut self) {
        (self.is_interrupted, self.is_complete) = (true, false);
    }

    pub fn needs_last_timestamp(&self) -> bool {
        self.newest_ms.is_none() && self.complete_at.is_none()
    }

    /// The timestamp of the last batch that earlier leaders have appended. The first copy has old records, which say nothing about it.
    pub fn handle_last_timestamp(&mut self, timestamp: Timestamp, leadership: &Leadership) {
        if self.newest_ms.is_none() {
            self.newest_ms = Some(match leadership.may_be_adopted && timestamp.is_some() {
                true => timestamp.0,
                false => timestamp.0.max(leadership.created_ms),
            });
        }
    }

    pub fn is_unheard(&self, now: Instant) -> bool {
        self.heard_at.is_none() && now.saturating_since(self.began) >= FIRST_RESPONSE_WITHIN
    }

    /// The time since the mirror last had everything that the source had. A leader that has never had it estimates an upper bound.
    pub fn lag(&self, now: Instant) -> Duration {
        let Some(complete_at) = self.complete_at else {
            let newest_ms = self
                .newest_ms
                .filter(|_| self.heard_at.is_some() || self.is_unheard(now));
            let estimate = newest_ms.map_or(Duration::ZERO, |newest_ms| self.age(newest_ms, now));
            return estimate.max(now.saturating_since(self.began));
        };
        match now.saturating_since(complete_at) {
            lag if self.is_complete && lag <= SILENCE_MAX => Duration::ZERO,
            lag => lag,
        }
    }

    /// Whether a hole in the next records may have had a tombstone or a marker that the mirror needs. `before` is the timestamp
    /// of a batch of these records that precedes the hole.
    pub fn may_be_stale(&self, now: Instant, delete_retention: Duration, before: Timestamp) -> bool {
        // The missing records are younger than all before them. So the time for which the topic was idle does not count.
        let taken_over = self.takeover.zip(self.newest_ms);
        let age_at = |newest_ms: i64, at| self.age(newest_ms.max(before.0), at);
        let takeover = taken_over.map(|(at, newest_ms)| age_at(newest_ms, at));
        let interruption = self.interruption.map(|(longest, _)| longest).max(takeover);
        let backlog = match (taken_over, self.empty_at) {
            (Some((_, newest_ms)), _) => age_at(newest_ms, now),
            (None, Some(empty_at)) => self.lag(now).min(now.saturating_since(empty_at)),
            (None, None) => self.lag(now),
        };
        interruption > Some(delete_retention.max(INTERRUPTION_MIN))
            || backlog > delete_retention.max(BACKLOG_MIN)
    }

    /// Whether this broker has begun the log's first copy, and has neither ended nor repeated it.
    pub fn is_first_attempt(&self) -> bool {
        self.empty_at.is_some() && !self.has_been_complete && !self.is_repeated
    }

    /// The time from a timestamp to an instant; zero if the timestamp is later.
    fn age(&self, timestamp_ms: i64, at: Instant) -> Duration {
        let passed_ms = i64::try_from(at.saturating_since(self.began).as_millis()).unwrap_or(i64::MAX);
        let age_ms = self
            .began_ms
            .saturating_add(passed_ms)
            .saturating_sub(timestamp_ms);
        Duration::from_millis(u64::try_from(age_ms).unwrap_or(0))
    }
}
