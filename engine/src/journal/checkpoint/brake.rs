//! Slows the journal down while the segments fall behind it. Pure: the caller passes the time.
//!
//! A journal that is faster than the segments would fill its ring, and all producers would then wait for a whole checkpoint. So the journal
//! spreads its remaining room over the time that the segments need for its frames: at least the age of the oldest one. The ring then stays
//! about half full, and producers get the throughput of the segments' disk.

use std::collections::VecDeque;
use std::time::Duration;

use reactor::Instant;

/// The brake remembers the time of one frame in so many bytes.
const MARK_BYTES: u64 = 1 << 20;
/// The longest pause. The writer looks for other room, as it must on a full disk, only once a frame does not fit. A guess.
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// Older measurements of the segments' throughput count half after this time of braking.
const MEASURED_MAX: Duration = Duration::from_secs(30);

#[derive(Debug, Default)]
pub(in crate::journal) struct Brake {
    /// Frames that the ring must keep, the oldest first.
    marks: VecDeque<Mark>,
    written_bytes: u64,
    last_write: (Instant, u64),
    /// The bytes between two checkpoints. A ring whose checkpoints keep up has at most twice as many.
    pub(super) interval_bytes: u64,
    /// A write has waited since the last checkpoint ended.
    has_delayed: bool,
    /// The end of the last checkpoint that `drained` includes.
    measured: Instant,
    drained: Drained,
}

/// What checkpoints have released while the brake was acting. The frames of a burst are young, and yet the segments take long for them.
#[derive(Debug)]
struct Drained {
    bytes: u64,
    time: Duration,
}

impl Default for Drained {
    /// A guess. If it is too low, it only prolongs the first pauses.
    fn default() -> Drained {
        Drained {
            bytes: 64 << 20,
            time: Duration::from_secs(1),
        }
    }
}

#[derive(Debug)]
struct Mark {
    sequence: u64,
    at: Instant,
    written_before: u64,
}

impl Brake {
    pub(in crate::journal) fn note_write(&mut self, now: Instant, sequence: u64, bytes: u64) {
        let written_before = self.written_bytes;
        let is_far = |last: &Mark| written_before - last.written_before >= MARK_BYTES;
        if self.marks.back().is_none_or(is_far) {
            self.marks.push_back(Mark {
                sequence,
                at: now,
                written_before,
            });
        }
        self.written_bytes += bytes;
        self.last_write = (now, bytes);
    }

    /// A checkpoint has ended, and the segments have all frames below `replay_from`.
    pub(in crate::journal) fn release(&mut self, now: Instant, replay_from: u64) {
        let kept_bytes = self.kept_bytes();
        let oldest_at = self.marks.front().map_or(now, |oldest| oldest.at);
        self.marks.retain(|mark| mark.sequence >= replay_from);
        if std::mem::take(&mut self.has_delayed) {
            let since = oldest_at.max(std::mem::replace(&mut self.measured, now));
            self.drained.bytes += kept_bytes - self.kept_bytes();
            self.drained.time += now.saturating_since(since);
        }
        if self.drained.time > MEASURED_MAX {
            (self.drained.bytes, self.drained.time) = (self.drained.bytes.div_ceil(2), self.drained.time / 2);
        }
    }

    fn kept_bytes(&self) -> u64 {
        self.marks
            .front()
            .map_or(0, |oldest| self.written_bytes - oldest.written_before)
    }

    /// The time until the next write may begin. Ask again after a [`Brake::release`].
    pub(in crate::journal) fn pause(
        &mut self,
        now: Instant,
        room_bytes: impl FnOnce() -> u64,
    ) -> Option<Duration> {
        let (oldest, (last_write, bytes)) = (self.marks.front()?, self.last_write);
        let kept_bytes = self.kept_bytes();
        // No interval is known before the first checkpoint.
        if self.interval_bytes == 0 || kept_bytes / 2 <= self.interval_bytes {
            return None;
        }
        let expected = self.drained.time.as_secs_f64() * kept_bytes as f64 / self.drained.bytes as f64;
        let seconds = expected.max(last_write.saturating_since(oldest.at).as_secs_f64());
        let pause = seconds * bytes as f64 / (bytes + room_bytes()) as f64;
        let next_write = last_write + Duration::from_secs_f64(pause.min(PAUSE_MAX.as_secs_f64()));
        self.has_delayed |= now < next_write;
        (now < next_write).then(|| next_write.saturating_since(now))
    }

    pub(in crate::journal) fn has_delayed(&self) -> bool {
        self.has_delayed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    /// Producers offer a MiB every `offered`, and the segments take one every `disk`. Each checkpoint releases at most `released_mib`.
    /// Returns the longest time between two writes, after the first four rounds of the ring.
    fn longest_wait(offered: Duration, disk: Duration, released_mib: u64, ring_mib: u64) -> Duration {
        let (mut brake, mut now) = (Brake::default(), Instant::default());
        let (mut replay_from, mut checkpoint, mut longest) = (0, None, Duration::ZERO);
        brake.interval_bytes = 64 * MIB;
        for sequence in 0..16 * ring_mib {
            let last_write = now;
            now += offered;
            loop {
                if let Some((_, up_to)) = checkpoint.take_if(|(end, _)| *end <= now) {
                    replay_from = up_to;
                    brake.release(now, replay_from);
                }
                let kept_mib = sequence - replay_from;
                if checkpoint.is_none() && kept_mib >= 64 {
                    let mib = kept_mib.min(released_mib);
                    checkpoint = Some((now + disk * mib as u32, replay_from + mib));
                }
                if kept_mib < ring_mib && brake.pause(now, || (ring_mib - kept_mib) * MIB).is_none() {
                    break;
                }
                now += disk / 4;
            }
            brake.note_write(now, sequence, MIB);
            if sequence > 4 * ring_mib {
                longest = longest.max(now.saturating_since(last_write));
            }
        }
        longest
    }

    /// Breaks in production: producers stand still for whole checkpoints, on any disk that is slower than the journal's. A checkpoint
    /// releases only a part if logs are running their own syncs.
    #[test]
    fn a_fast_journal_waits_a_little_for_each_write() {
        for disk in [2, 8, 25, 100].map(Duration::from_millis) {
            for (released_mib, ring_mib) in [(256, 256), (40, 256), (512, 512), (4_096, 4_096)] {
                let longest = longest_wait(Duration::from_millis(1), disk, released_mib, ring_mib);
                assert!(longest < 10 * disk, "{longest:?} at {disk:?} for a MiB");
            }
        }
    }

    /// Breaks in production: producers wait although the checkpoints keep up.
    #[test]
    fn checkpoints_in_time_delay_nothing() {
        let offered = Duration::from_millis(10);
        assert_eq!(longest_wait(offered, Duration::from_millis(9), 256, 256), offered);
    }
}
