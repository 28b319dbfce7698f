//! Durations on the command line: `500ms`, `90s`, `5m`, `1.5h`, `7d`.

use std::time::Duration;

use config::Unit;

use crate::units;

/// Shorter intervals would only keep the brokers busy.
const INTERVAL_MIN: Duration = Duration::from_millis(100);
/// A century. Clocks count nanoseconds in 64 bits, and must not overflow.
const DURATION_MAX: Duration = Duration::from_secs(100 * 365 * 86_400);

pub fn parse_duration(text: &str) -> Result<Duration, String> {
    let ms = units::convert(text, Unit::Milliseconds).ok().flatten();
    let duration = ms.map(|ms| Duration::from_millis(ms.unsigned_abs()));
    let duration = duration.filter(|duration| *duration <= DURATION_MAX);
    duration.ok_or_else(|| "expected a duration with a unit, like 500ms, 90s, 5m, 2h or 7d".to_owned())
}

/// The time that `-1h` means, in milliseconds since the epoch. It is never negative: ListOffsets has other meanings for those.
pub fn parse_ago(text: &str) -> Option<i64> {
    let ms = units::convert(text.strip_prefix('-')?, Unit::Milliseconds).ok()??;
    Some(reactor::wall_ms().saturating_sub(ms).max(0))
}

/// A duration in which something is to happen, so not zero.
pub fn parse_interval(text: &str) -> Result<Duration, String> {
    match parse_duration(text)? {
        duration if duration < INTERVAL_MIN => Err("expected at least 100ms".to_owned()),
        duration => Ok(duration),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a token lives for five milliseconds or five months instead of five minutes.
    #[test]
    fn a_duration_needs_a_unit() {
        for (text, ms) in [
            ("0s", 0),
            ("500ms", 500),
            ("5m", 300_000),
            ("1.5h", 5_400_000),
            ("7d", 604_800_000),
        ] {
            assert_eq!(parse_duration(text), Ok(Duration::from_millis(ms)), "{text}");
        }
        for wrong in ["", "5", "-5m", "1 month", "m", "999999d"] {
            assert!(parse_duration(wrong).is_err(), "{wrong}");
        }
        assert!(parse_interval("0s").is_err() && parse_interval("100ms").is_ok());
    }
}
