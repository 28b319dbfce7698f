//! The rules by which a broker trusts its own clock and that of the majority.

use std::time::Duration;

use reactor::Instant;
use types::Timestamp;

use super::majority::MajorityTime;
use crate::planted::{self, Bug};

/// Clocks that differ by no more than this agree. It is far above the error of NTP, and above the delay of a heartbeat.
const TOLERANCE_MS: u64 = 5_000;
/// A jump counts once it has lasted this long. A guess: enough for NTP or an operator to undo it.
const JUMP_LASTS: Duration = Duration::from_secs(3_600);
/// After this time without a majority, the broker's own clock takes its place. Otherwise dead brokers would stop retention for ever.
const MAJORITY_WAIT: Duration = Duration::from_secs(300);
/// A skew is reported once it has lasted this long. A controller that was suspended has outdated readings for a moment.
const SKEW_LASTS: Duration = Duration::from_secs(2);

pub(super) fn origin_ms(now: Instant, time: Timestamp) -> i64 {
    time.0.saturating_sub(time_at(now, 0).0)
}

pub(super) fn time_at(now: Instant, origin_ms: i64) -> Timestamp {
    Timestamp(origin_ms.saturating_add_unsigned(now.as_nanos() / 1_000_000))
}

pub(super) fn agree(one_ms: i64, other_ms: i64) -> bool {
    one_ms.abs_diff(other_ms) <= TOLERANCE_MS
}

/// All times of day in it are origins.
#[derive(Debug, Default)]
pub(super) struct Sources {
    /// When the majority was last known, or the wait for it began.
    heard_at: Option<Instant>,
    majority_ms: Option<i64>,
    /// `None`: nothing has confirmed the time since the start.
    trusted_ms: Option<i64>,
    /// Since when the time differs from the trusted one, and what it is instead.
    jump: Option<(Instant, i64)>,
    /// Since when the own clock differs from the majority, and by how much it is ahead.
    skew: Option<(Instant, i64)>,
}

impl Sources {
    pub(super) fn handle_reading(&mut self, now: Instant, own: Timestamp, majority: MajorityTime) {
        let own_ms = origin_ms(now, own);
        let is_waiting = now.saturating_since(*self.heard_at.get_or_insert(now)) < MAJORITY_WAIT;
        match majority {
            MajorityTime::At(time) => {
                (self.heard_at, self.majority_ms) = (Some(now), Some(origin_ms(now, time)))
            }
            MajorityTime::Unknown if is_waiting && self.trusted_ms.is_none() => return,
            MajorityTime::Unknown if is_waiting => {}
            MajorityTime::Unknown | MajorityTime::NotCompared => self.majority_ms = None,
        }
        let time_ms = self.majority_ms.unwrap_or(own_ms);
        let skew_since = self.skew.map_or(now, |(since, _)| since);
        self.skew = (!agree(own_ms, time_ms)).then_some((skew_since, own_ms.saturating_sub(time_ms)));

        let same_jump = self.jump.filter(|(_, to_ms)| agree(*to_ms, time_ms));
        let since = same_jump.map_or(now, |(since, _)| since);
        let is_steady = self
            .trusted_ms
            .is_none_or(|trusted_ms| agree(trusted_ms, time_ms));
        if is_steady || now.saturating_since(since) >= JUMP_LASTS || planted::is(Bug::ClockJumpBelieved) {
            (self.trusted_ms, self.jump) = (Some(time_ms), None);
        } else {
            self.jump = Some((since, time_ms));
        }
    }

    /// The earliest and the latest origin, apart from that of the own clock.
    pub(super) fn bounds_ms(&self) -> Option<(i64, i64)> {
        let trusted_ms = self.trusted_ms?;
        let majority_ms = self.majority_ms.unwrap_or(trusted_ms);
        Some((trusted_ms.min(majority_ms), trusted_ms.max(majority_ms)))
    }

    /// `None` unless a majority has confirmed a time. A jump that does not count yet is left out, so that one right clock can undo it.
    pub(super) fn trusted(&self, now: Instant) -> Option<Timestamp> {
        Some(time_at(now, self.majority_ms.and(self.trusted_ms)?))
    }

    /// The size of a jump that does not count yet.
    pub(super) fn jump_ms(&self) -> Option<i64> {
        Some(self.jump?.1.saturating_sub(self.trusted_ms?))
    }

    pub(super) fn skew_ms(&self, now: Instant) -> Option<i64> {
        let (since, skew_ms) = self.skew?;
        (now.saturating_since(since) >= SKEW_LASTS).then_some(skew_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RIGHT: i64 = 1_700_000_000_000;
    const AHEAD: i64 = RIGHT + 60_000;

    /// Takes origins. Returns the earliest origin and the skew.
    fn read(
        sources: &mut Sources,
        second: u64,
        own_ms: i64,
        majority_ms: Option<i64>,
    ) -> (Option<i64>, Option<i64>) {
        let now = Instant::default() + Duration::from_secs(second);
        let majority = majority_ms.map_or(MajorityTime::Unknown, |ms| MajorityTime::At(time_at(now, ms)));
        sources.handle_reading(now, time_at(now, own_ms), majority);
        (
            sources.bounds_ms().map(|(earliest_ms, _)| earliest_ms),
            sources.skew_ms(now),
        )
    }

    /// Breaks in production: a broker that starts with a wrong clock deletes records, and nobody is told.
    #[test]
    fn a_clock_never_outvotes_the_majority() {
        let sources = &mut Sources::default();
        assert_eq!(read(sources, 0, AHEAD, None), (None, None));
        assert_eq!(read(sources, 1, AHEAD, Some(RIGHT)), (Some(RIGHT), None));
        assert_eq!(
            read(sources, 9_000, AHEAD, Some(RIGHT)),
            (Some(RIGHT), Some(60_000))
        );
        assert_eq!(read(sources, 9_001, RIGHT, None), (Some(RIGHT), None));
    }

    /// Breaks in production: a faulty time server empties all topics, or retention never follows a corrected clock.
    #[test]
    fn a_jump_counts_after_an_hour_without_interruption() {
        let sources = &mut Sources::default();
        for (second, all_ms) in [(0, RIGHT), (1, AHEAD), (2, RIGHT), (100, AHEAD), (3_699, AHEAD)] {
            assert_eq!(read(sources, second, all_ms, Some(all_ms)), (Some(RIGHT), None));
        }
        assert_eq!(sources.trusted(Instant::default()), Some(Timestamp(RIGHT)));
        assert_eq!(read(sources, 3_700, AHEAD, Some(AHEAD)), (Some(AHEAD), None));
    }

    /// Breaks in production: the disks fill because most registered brokers are gone.
    #[test]
    fn the_wait_for_a_majority_ends() {
        let sources = &mut Sources::default();
        assert_eq!(read(sources, 10, RIGHT, None), (None, None));
        assert_eq!(read(sources, 309, RIGHT, None), (None, None));
        assert_eq!(read(sources, 310, RIGHT, None), (Some(RIGHT), None));
    }
}
