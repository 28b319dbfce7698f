//! When a checkpoint is due, and how far it must have come.
//!
//! If the next checkpoint were due before this one ends, the ring would fill up, and producers would be slowed down.

use std::time::Duration;

use reactor::Instant;

use super::rounds::Round;
use crate::journal::config::JournalConfig;
use crate::journal::ring::Ring;
use crate::journal::ring::frames::Frames;

/// Logs whose files are handed to the disk at once before a `syncfs`, unless more are due.
pub(super) const LOGS_PER_PORTION: u64 = 16;
/// Bounds the time for which a portion occupies a shard.
const LOGS_PER_PORTION_MAX: usize = 128;
/// Many shards on a fast disk write `checkpoint_bytes` in less time. Each log would be synced more often the more shards there are.
const INTERVAL_MIN: Duration = Duration::from_millis(500);

impl Frames {
    /// Whether the journal has written enough bytes for a checkpoint, or waits for one.
    pub(in crate::journal) fn is_checkpoint_due(&self, config: &JournalConfig) -> bool {
        let is_late = || reactor::now().saturating_since(self.checkpoint_began) >= INTERVAL_MIN;
        self.bytes_since_checkpoint >= config.checkpoint_bytes_max()
            || (self.bytes_since_checkpoint >= config.checkpoint_bytes || self.brake.has_delayed())
                && is_late()
    }

    /// Returns the bytes that the journal will write until the next checkpoint is due.
    pub(super) fn begin_checkpoint(&mut self, now: Instant, config: &JournalConfig) -> u64 {
        let interval = now.saturating_since(std::mem::replace(&mut self.checkpoint_began, now));
        let bytes = bytes_until_next(config, std::mem::take(&mut self.bytes_since_checkpoint), interval);
        (self.receipted_bytes, self.brake.interval_bytes) = (0, bytes);
        bytes
    }

    pub(super) fn end_checkpoint(&mut self) {
        self.brake.release(reactor::now(), self.replay_from);
        self.is_braked = false;
    }
}

/// The bytes that the journal will write until the next checkpoint is due, if it goes on at the rate of the last interval.
fn bytes_until_next(config: &JournalConfig, written_bytes: u64, interval: Duration) -> u64 {
    let bytes = written_bytes as f64 * INTERVAL_MIN.div_duration_f64(interval.max(INTERVAL_MIN));
    (bytes as u64).clamp(config.checkpoint_bytes, config.checkpoint_bytes_max())
}

pub(super) struct Pace<'r> {
    pub(super) ring: &'r Ring,
    pub(super) round: Round,
    pub(super) log_count: usize,
    /// The shards that sync about as many logs at the same time.
    pub(super) shard_count: usize,
}

impl Pace<'_> {
    /// The number of logs by which the caller is late, if `left_count` are still to sync. Slows the writer down if they are many.
    pub(super) fn due_count(&self, left_count: usize) -> usize {
        let took = reactor::now().saturating_since(self.round.began);
        let late_by = |due_part: f64| {
            ((due_part * self.log_count as f64) as usize).saturating_sub(self.log_count - left_count)
        };
        let mut frames = self.ring.frames();
        let by_bytes = match frames.files.is_waiting() || frames.brake.has_delayed() {
            true => usize::MAX,
            false => late_by(frames.bytes_since_checkpoint as f64 / self.round.bytes as f64),
        };
        frames.is_checkpoint_late = by_bytes.saturating_mul(self.shard_count) > LOGS_PER_PORTION as usize;
        let by_time = late_by(took.div_duration_f64(self.ring.config.checkpoint_every / 2));
        by_bytes.max(by_time).min(LOGS_PER_PORTION_MAX)
    }

    /// Whether small portions would spare no producer a wait.
    pub(super) fn is_hurried(&self) -> bool {
        self.ring.rounds.is_awaited() || self.ring.file_system.device().is_quiet()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: on a slow disk, each late checkpoint lets the next one take longer, and the ring grows with the shards.
    #[test]
    fn only_a_fast_disk_gets_longer_checkpoints() {
        let config = JournalConfig {
            shard_count: 16,
            files_max: 128,
            ..JournalConfig::default()
        };
        let mib_after = |ms| bytes_until_next(&config, 200 << 20, Duration::from_millis(ms)) >> 20;
        assert_eq!([0, 500, 1_000, 4_000].map(mib_after), [200, 200, 100, 64]);
    }
}
