//! Measures a disk, and sizes the window of its background work. Pure: the caller passes the time.
//!
//! The window is the disk's rate, multiplied by its least latency and the delay that a write may get. So it keeps the disk busy, and
//! lets the queue grow by that delay. The best rate and the least latency are those of the disk: a wait for a core only lengthens a sample.

use std::time::Duration;

use crate::clock::Instant;
use crate::device_queue::{OPERATION_BYTES, PIECE_BYTES};

/// The delay that a write may get. A disk that is slow anyway allows half of its latency instead.
const DELAY_MAX: Duration = Duration::from_millis(1);
/// The rate is measured over this time with pieces in flight, or over the least latency if that is longer.
const ROUND_MIN: Duration = Duration::from_millis(10);
/// The best rate fades by this part in each round, because it may have come from a burst credit.
const FADING: f64 = 1.0 / 32.0;
/// A disk that keeps its rate within this part is still at its limit. It gets a further piece again after this time.
const SAME_RATE: f64 = 1.0 / 8.0;
const LIMIT_KEPT_MAX: Duration = Duration::from_secs(2);
/// Without further pieces, the window is one piece again after this time.
const KEPT_MAX: Duration = Duration::from_secs(1);
/// A least latency that no round has come near for this time is measured again.
const LATENCY_KEPT_MAX: Duration = Duration::from_secs(5);
/// A queue that lasts this long is not a wait for a core, which some pieces escape.
const STANDING_MIN: Duration = Duration::from_millis(100);

#[derive(Debug, Default)]
pub(crate) struct DiskSpeed {
    /// The least mean of a round: a cache may answer single pieces. `None` before the first round.
    least_latency: Option<Duration>,
    /// When a piece last had about the least latency.
    last_on_time: Instant,
    /// When a round last had it.
    last_confirmed: Instant,
    /// The end of the last round whose pieces have waited in the disk's queue.
    last_late: Instant,
    last_piece: Instant,
    last_large: Option<Instant>,
    last_end: Instant,
    bytes_per_s: f64,
    /// The last rate is all that the disk gives: it had no more with a queue.
    is_full: bool,
    round: Round,
}

#[derive(Debug, Default)]
struct Round {
    bytes: u64,
    busy: Duration,
    piece_count: u32,
    latency_sum: Duration,
    on_time_count: u32,
}

impl DiskSpeed {
    /// Records one operation of the disk.
    pub(crate) fn note(&mut self, bytes: u64, began: Instant, now: Instant) {
        // A small operation is quicker than any piece, so it stands for one only while there are none.
        let (is_large, has_large) = (
            bytes >= PIECE_BYTES / 2,
            self.last_large.is_some_and(|at| began <= at + KEPT_MAX),
        );
        if self.is_outdated(began) || is_large && !has_large {
            *self = DiskSpeed::default();
        }
        self.round.bytes += bytes.max(OPERATION_BYTES);
        self.round.busy += now.saturating_since(began.max(self.last_end));
        self.last_end = now;
        if is_large {
            self.last_large = Some(now);
        }
        if is_large || !has_large {
            self.note_piece(began, now);
        }
        if self.round.busy >= ROUND_MIN.max(self.latency()) {
            self.end_round(now);
        }
    }

    fn note_piece(&mut self, began: Instant, now: Instant) {
        let took = now.saturating_since(began);
        self.last_piece = now;
        self.round.piece_count += 1;
        self.round.latency_sum += took;
        if self.is_on_time(took) {
            self.round.on_time_count += 1;
            self.last_on_time = now;
        }
    }

    fn end_round(&mut self, now: Instant) {
        let round = std::mem::take(&mut self.round);
        let rate = round.bytes as f64 / round.busy.as_secs_f64();
        let latency = round.latency_sum.checked_div(round.piece_count);
        self.least_latency = latency.into_iter().chain(self.least_latency).min();
        // A single pause of the reader lets a throttled disk do one piece at once.
        let on_time_min = match self.is_full {
            true => round.piece_count.div_ceil(3),
            false => round.piece_count.min(1),
        };
        let is_mean_on_time = latency.is_some_and(|latency| self.is_on_time(latency));
        if is_mean_on_time {
            self.last_confirmed = now;
        }
        let is_late = !is_mean_on_time && round.on_time_count < on_time_min;
        if is_late {
            self.last_late = now;
        }
        let has_same_rate = (rate - self.bytes_per_s).abs() <= self.bytes_per_s * SAME_RATE;
        self.is_full = is_late || self.is_full && has_same_rate && now < self.last_late + LIMIT_KEPT_MAX;
        self.bytes_per_s = match self.is_full {
            true => rate,
            false => rate.max(self.bytes_per_s * (1.0 - FADING)),
        };
    }

    /// A disk that is not full gets a further piece, which shows whether it can do more.
    pub(crate) fn window_bytes(&self, now: Instant) -> u64 {
        let Some(least) = self.least_latency.filter(|_| !self.is_outdated(now)) else {
            return PIECE_BYTES;
        };
        let bytes = (self.bytes_per_s * (least + self.delay_max()).as_secs_f64()) as u64;
        (bytes + u64::from(!self.is_full) * PIECE_BYTES).max(PIECE_BYTES)
    }

    pub(crate) fn latency(&self) -> Duration {
        self.least_latency.unwrap_or_default()
    }

    pub(crate) fn is_full_with_one_piece(&self, now: Instant) -> bool {
        self.is_full && !self.is_outdated(now) && self.window_bytes(now) < 2 * PIECE_BYTES
    }

    /// Whether the disk has had a queue for a while, whatever the cores did.
    pub(crate) fn is_saturated(&self, now: Instant) -> bool {
        self.is_full && !self.is_outdated(now) && self.last_piece >= self.last_on_time + STANDING_MIN
    }

    /// For how long the disk should rest at least, if it must be measured again. A cache may have answered the quickest round.
    pub(crate) fn rest(&self, now: Instant) -> Option<Duration> {
        let is_due =
            self.least_latency.is_some() && self.last_piece >= self.last_confirmed + LATENCY_KEPT_MAX;
        (is_due && !self.is_outdated(now)).then(|| self.delay_max())
    }

    fn is_on_time(&self, latency: Duration) -> bool {
        self.least_latency
            .is_none_or(|least| latency <= least + self.delay_max() / 2)
    }

    fn is_outdated(&self, now: Instant) -> bool {
        now > self.last_piece + KEPT_MAX
    }

    fn delay_max(&self) -> Duration {
        DELAY_MAX.max(self.latency() / 2)
    }
}
