//! Pauses after failures, and the chance that spreads them.

use types::Timestamp;

use super::policy::after;

const FIRST_PAUSE_MS: u64 = 250;
/// The longest pause is the task interval, within these bounds. After an outage, uploads continue within that time.
const LONGEST_PAUSE_MS: (u64, u64) = (1000, 60_000);

/// A pause that doubles with each failure.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Backoff {
    failure_count: u32,
    since: Timestamp,
    pause_ms: u64,
}

impl Backoff {
    /// Half of the pause is random. Otherwise all partitions would return to the bucket at the same moment.
    pub(super) fn fail(&mut self, now: Timestamp, task_interval_ms: u64, dice: &mut Dice) {
        let longest_ms = task_interval_ms.clamp(LONGEST_PAUSE_MS.0, LONGEST_PAUSE_MS.1);
        let delay = types::Backoff::from_millis(FIRST_PAUSE_MS, longest_ms).delay_at(self.failure_count);
        let half_ms = delay.as_millis() as u64 / 2;
        self.failure_count = self.failure_count.saturating_add(1);
        (self.since, self.pause_ms) = (now, half_ms + dice.roll() % half_ms);
    }

    /// Forgets the failures, and pauses for `pause_ms`.
    pub(super) fn succeed(&mut self, now: Timestamp, pause_ms: u64) {
        *self = Backoff {
            failure_count: 0,
            since: now,
            pause_ms,
        };
    }

    pub(super) fn has_failed(&self) -> bool {
        self.failure_count > 0
    }

    /// The later of `due` and the end of the pause. A clock that was set back ends the pause.
    pub(super) fn delay(&self, now: Timestamp, due: Timestamp) -> Timestamp {
        if now < self.since {
            due
        } else {
            due.max(after(self.since, self.pause_ms))
        }
    }

    pub(super) fn is_over(&self, now: Timestamp) -> bool {
        self.delay(now, now) <= now
    }
}

/// SplitMix64. It never repeats a number, so neither do the ids of one leader.
#[derive(Clone, Copy, Debug)]
pub(super) struct Dice(pub(super) u64);

impl Dice {
    pub(super) fn roll(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }
}
