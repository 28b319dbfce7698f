//! Finds out by trial whether the journal serves a load better than writes to the segments. Pure: the caller passes the time.
//!
//! A write to a segment takes several operations in a row, but the disk gets each byte only once. That is right for a disk that limits
//! bytes, and wrong for one that limits operations or is far away. The disk does not tell which it is. So while producers wait for
//! segments, the journal gets their batches for a moment, and keeps them as long as it does better.

use std::time::Duration;

use reactor::Instant;
use reactor::disk::OPERATION_BYTES;

/// The shortest time over which a throughput is measured.
const PERIOD: Duration = Duration::from_millis(250);
/// The best of so many periods in a row counts for the segments, so that a pause of the disk decides nothing.
const SEGMENT_PERIODS: u32 = 3;
/// Producers wait for the segments if so many operations are in flight on average. A larger write counts as several.
const OPERATIONS_MIN: f64 = 8.0;
/// The journal must be this much better in its first period, because the second write of its bytes comes later.
const FIRST_GAIN_MIN: f64 = 1.5;
/// The segments are measured again after this time. It is four times as long after each further win of the journal.
const FIRST_TERM: Duration = Duration::from_secs(2);
const TERM_MAX: Duration = Duration::from_secs(128);
/// A trial that begins this soon after a term probably has the same load.
const SAME_LOAD: Duration = Duration::from_secs(5);
/// A lost trial delays producers for a moment. It is repeated after this time, or once the segments have become much slower.
const RETRY_AFTER: Duration = Duration::from_secs(600);
const RETRY_BELOW: f64 = 0.6;

/// A write for which producers have waited.
#[derive(Clone, Copy, Debug)]
pub(super) struct Commit {
    pub(super) bytes: u64,
    /// Includes the wait for the write to begin.
    pub(super) took: Duration,
    pub(super) kind: CommitKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CommitKind {
    Frame,
    Segment,
    /// A write to a segment whose time says nothing about its route: it has synced further files, or shared the disk with readers.
    Unusual,
}

/// Batches below this size take the journal until this time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Verdict {
    pub(super) below_bytes: u64,
    pub(super) until: Instant,
}

#[derive(Debug, Default)]
pub(super) struct RouteTrial {
    /// Commits before this time count for nothing: the other route is still busy.
    period_began: Instant,
    period: Sums,
    phase: Phase,
    /// The last term, if the journal was better until its end.
    won: Option<Term>,
    /// The time of the last lost trial, and the throughput of the segments before it.
    lost: Option<(Instant, f64)>,
}

#[derive(Debug)]
enum Phase {
    Segments { count: u32, best: Score },
    Journal { term: Term, began: Instant, sums: Sums },
}

impl Default for Phase {
    fn default() -> Phase {
        let best = Score::default();
        Phase::Segments { count: 0, best }
    }
}

/// A time in which the journal takes the batches.
#[derive(Clone, Copy, Debug)]
struct Term {
    length: Duration,
    until: Instant,
    segments: Score,
}

#[derive(Clone, Copy, Debug, Default)]
struct Score {
    bytes_per_second: f64,
    latency: Duration,
}

#[derive(Clone, Copy, Debug, Default)]
struct Sums {
    bytes: u64,
    byte_seconds: f64,
    segment_bytes: u64,
    segment_count: u64,
    unusual_count: u64,
    operation_seconds: f64,
}

impl RouteTrial {
    /// Returns a verdict that replaces the last one.
    pub(super) fn note(&mut self, commit: Commit, now: Instant) -> Option<Verdict> {
        if now < self.period_began {
            return None;
        }
        self.period.add(commit);
        if let Phase::Journal { sums, .. } = &mut self.phase {
            sums.add(commit);
        }
        let length = now.saturating_since(self.period_began);
        if length < PERIOD {
            return None;
        }
        let period = std::mem::take(&mut self.period);
        let period_began = std::mem::replace(&mut self.period_began, now);
        match std::mem::take(&mut self.phase) {
            Phase::Segments { count, best } if period.waits_for_segments(length) => {
                self.judge_segments(count + 1, best.or_faster(period.score(length)), &period, now)
            }
            Phase::Segments { .. } => None,
            Phase::Journal { term, began, sums } => {
                let gain_min = if began == period_began {
                    FIRST_GAIN_MIN
                } else {
                    1.0
                };
                let journal = sums.score(now.saturating_since(began));
                // Little throughput with short waits means that the producers have stopped.
                let (last, segments) = (period.score(length), term.segments);
                let has_load = last.bytes_per_second > segments.bytes_per_second / 8.0
                    || last.latency > segments.latency;
                if has_load && !journal.beats(term.segments, gain_min) {
                    self.lost = Some((now, term.segments.bytes_per_second));
                } else if has_load && now >= term.until {
                    self.won = Some(term);
                } else if has_load {
                    self.phase = Phase::Journal { term, began, sums };
                    return None;
                }
                Some(Verdict::default())
            }
        }
    }

    fn judge_segments(&mut self, count: u32, best: Score, last: &Sums, now: Instant) -> Option<Verdict> {
        if count < SEGMENT_PERIODS {
            self.phase = Phase::Segments { count, best };
            return None;
        }
        let has_lost =
            |(at, rate): (Instant, f64)| now < at + RETRY_AFTER && best.bytes_per_second > rate * RETRY_BELOW;
        if self.lost.is_some_and(has_lost) {
            return None;
        }
        // After a term the disk still writes the journal's bytes to the segments, so they seem slower than they are.
        let (length, segments) = match self.won.take().filter(|won| now < won.until + SAME_LOAD) {
            Some(won) => (TERM_MAX.min(4 * won.length), best.or_faster(won.segments)),
            None => (FIRST_TERM, best),
        };
        let began = now + best.latency;
        let until = began + length;
        (self.period_began, self.lost) = (began, None);
        self.phase = Phase::Journal {
            term: Term {
                length,
                until,
                segments,
            },
            began,
            sums: Sums::default(),
        };
        // Much larger batches need fewer operations, and get a trial of their own.
        let below_bytes = 2 * last.segment_bytes / last.segment_count;
        Some(Verdict { below_bytes, until })
    }
}

impl Score {
    fn or_faster(self, other: Score) -> Score {
        if other.bytes_per_second > self.bytes_per_second {
            other
        } else {
            self
        }
    }

    /// Producers with a fixed rate can only gain latency.
    fn beats(self, other: Score, gain_min: f64) -> bool {
        let gain = self.bytes_per_second / other.bytes_per_second;
        gain >= gain_min || gain >= 0.9 && self.latency.mul_f64(2.0 * gain_min) <= other.latency
    }
}

impl Sums {
    fn add(&mut self, commit: Commit) {
        let seconds = commit.took.as_secs_f64();
        self.bytes += commit.bytes;
        self.byte_seconds += commit.bytes as f64 * seconds;
        if commit.kind != CommitKind::Frame {
            self.segment_bytes += commit.bytes;
            self.segment_count += 1;
            self.unusual_count += u64::from(commit.kind == CommitKind::Unusual);
            self.operation_seconds += commit.bytes.div_ceil(OPERATION_BYTES) as f64 * seconds;
        }
    }

    fn score(&self, length: Duration) -> Score {
        Score {
            bytes_per_second: self.bytes as f64 / length.as_secs_f64(),
            latency: Duration::from_secs_f64(self.byte_seconds / self.bytes.max(1) as f64),
        }
    }

    fn waits_for_segments(&self, length: Duration) -> bool {
        self.operation_seconds >= OPERATIONS_MIN * length.as_secs_f64()
            && 8 * self.unusual_count <= self.segment_count
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The journal's throughput before the second writes of its bytes begin, and afterwards. All in MB/s.
    struct Disk {
        segments: u64,
        journal: (u64, u64),
    }

    /// Producers keep 3 MB in flight for five minutes. Returns the percentage of that time in which they take the journal.
    fn journal_percent(disk: &Disk, kind: CommitKind) -> u128 {
        let (mut trial, mut verdict, mut now) =
            (RouteTrial::default(), Verdict::default(), Instant::default());
        let (bytes, mut in_journal, mut first_writes) = (60_000, Duration::ZERO, 0);
        while now < Instant::default() + Duration::from_secs(300) {
            let is_journal = now < verdict.until && bytes < verdict.below_bytes;
            first_writes = if is_journal { first_writes + bytes } else { 0 };
            let (kind, rate) = match is_journal {
                true if first_writes < 64 << 20 => (CommitKind::Frame, disk.journal.0),
                true => (CommitKind::Frame, disk.journal.1),
                false => (kind, disk.segments),
            };
            let step = Duration::from_micros(bytes / rate);
            let took = Duration::from_micros(3_000_000 / rate);
            in_journal += step * u32::from(is_journal);
            now += step;
            verdict = trial.note(Commit { bytes, took, kind }, now).unwrap_or(verdict);
        }
        in_journal.as_millis() / 3_000
    }

    /// Breaks in production: a disk that limits bytes gets each one twice, or a far or slow one gets a sync for each batch.
    #[test]
    fn the_faster_route_gets_nearly_all_of_the_time() {
        let cases = [
            ("bytes are the limit", 105, (131, 62), 0..=0),
            ("the journal is faster only at first", 76, (131, 62), 0..=3),
            ("operations are the limit", 24, (131, 62), 97..=100),
            ("a hard disk", 3, (100, 40), 97..=100),
            ("a far disk", 75, (250, 240), 97..=100),
            ("a slow disk for the journal", 900, (80, 80), 0..=0),
            ("a fast disk", 900, (1_000, 500), 0..=0),
        ];
        for (case, segments, journal, expected) in cases {
            let percent = journal_percent(&Disk { segments, journal }, CommitKind::Segment);
            assert!(expected.contains(&percent), "{case}: {percent} %");
        }
    }

    /// Breaks in production: the first syncs of a new topic, or a consumer of old records, send everything through the journal.
    #[test]
    fn unusual_writes_begin_no_trial() {
        let (segments, journal) = (24, (131, 62));
        assert_eq!(
            journal_percent(&Disk { segments, journal }, CommitKind::Unusual),
            0
        );
    }
}
