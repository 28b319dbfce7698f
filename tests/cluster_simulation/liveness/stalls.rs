//! The times in which a partition takes no writes.

use std::ops::Range;
use std::time::Duration;

use reactor::Instant;

/// A healthy partition answers in milliseconds, and a producer follows a planned election within some tenths of a second.
const GAP_MAX: Duration = Duration::from_secs(1);
/// A stall ends only when writes succeed for this time. Otherwise each answer of a slow disk would end one.
const SERVICE_MIN: Duration = Duration::from_secs(1);

/// The stalls between a partition's acknowledgements, counted from the start of the window.
pub fn find(acknowledged: &[Instant], window: &Range<Instant>) -> Vec<Range<Duration>> {
    let times = acknowledged
        .iter()
        .filter(|time| window.contains(time))
        .chain([&window.end]);
    let mut stalls: Vec<Range<Duration>> = Vec::new();
    let mut previous = Duration::ZERO;
    for time in times.map(|time| time.saturating_since(window.start)) {
        if time > previous + GAP_MAX {
            match stalls.last_mut() {
                Some(last) if previous < last.end + SERVICE_MIN => last.end = time,
                _ => stalls.push(previous..time),
            }
        }
        previous = time;
    }
    stalls
}

/// Whether there was at most one stall, which was short enough and had ended before the watch did.
pub fn are_tolerable(stalls: &[Range<Duration>], stall_max: Duration, watch: Duration) -> bool {
    match stalls {
        [] => true,
        [stall] => stall.end <= stall.start + stall_max && stall.end < watch,
        _ => false,
    }
}
