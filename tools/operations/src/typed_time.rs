//! The times that users type into flags and forms. All of them are read here, so that one text means one moment.
//!
//! A time without a zone is in UTC, in which the commands print times. The console's script adds the zone that its page shows.

use crate::bare_time::{self, PLAUSIBLE_SECONDS};
use crate::duration::parse_ago;
use crate::{number, time};

/// A time may come from a machine whose clock is ahead. Zones differ by far more.
const CLOCK_SKEW_MS: i64 = 60_000;

/// A time that has passed, in milliseconds since the epoch. A later one stands for the end of each partition: a replay would skip
/// all unread records, and a deletion would take all records.
pub fn parse_time(text: &str) -> Result<i64, String> {
    check_past(parse_any_time(text)?, reactor::wall_ms())
}

/// Like [`parse_time`], for a query that may name the future.
pub fn parse_any_time(text: &str) -> Result<i64, String> {
    const EXPECTED: &str = "expected a time like 2026-01-31T12:00:00Z or -1h, or ms since the epoch";
    match text.parse() {
        Ok(number @ 0..) => match bare_time::milliseconds(number)? {
            // An offset, a year or a time of day.
            ms if ms > 0 && ms / 1000 < PLAUSIBLE_SECONDS.start => Err(format!(
                "{EXPECTED}; write @{ms} if you mean {}",
                time::format(ms)
            )),
            ms => Ok(ms),
        },
        _ => unambiguous(text)?.ok_or_else(|| EXPECTED.to_owned()),
    }
}

/// The forms that cannot be an offset: a date with or without a time, an age like `-1h`, and `@MS`. `None` for any other text.
pub(crate) fn unambiguous(text: &str) -> Result<Option<i64>, String> {
    let Some(marked) = text.strip_prefix('@') else {
        return Ok(time::parse(text).or_else(|| parse_ago(text)));
    };
    match marked.parse() {
        Ok(number @ 0..) => bare_time::milliseconds(number).map(Some),
        _ => Ok(parse_ago(marked)),
    }
}

pub(crate) fn check_past(ms: i64, now_ms: i64) -> Result<i64, String> {
    match ms.saturating_sub(now_ms) > CLOCK_SKEW_MS {
        false => Ok(ms),
        true => Err(format!(
            "{} is {} in the future; a time is in UTC unless it ends with a zone, like +01:00",
            time::format(ms),
            number::age(ms.abs_diff(now_ms))
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: an offset in the field of a time is taken for January 1970, and a group reads everything again.
    #[test]
    fn a_bare_number_must_be_a_plausible_time() {
        for (text, ms) in [
            ("1700000000000", 1_700_000_000_000),
            ("2023-11-14T22:13:20Z", 1_700_000_000_000),
            ("0", 0),
            ("@1200", 1200),
        ] {
            assert_eq!(parse_time(text), Ok(ms), "{text}");
        }
        for (wrong, reason) in [
            ("1200", "write @1200 if you mean 1970-01-01T00:00:01.200Z"),
            ("1700000000", "looks like seconds"),
            ("-5", "expected a time"),
            ("yesterday", "expected a time"),
        ] {
            assert!(parse_any_time(wrong).unwrap_err().contains(reason), "{wrong}");
        }
    }

    /// Breaks in production: a replay from a local time moves a group past its unread records.
    #[test]
    fn a_time_in_the_future_is_refused() {
        assert_eq!(check_past(CLOCK_SKEW_MS, 0), Ok(CLOCK_SKEW_MS));
        let refusal = check_past(40 * 60_000, 0).unwrap_err();
        assert!(refusal.starts_with("1970-01-01T00:40:00.000Z is 40 min in the future"));
        assert!(parse_time("9999-01-01").is_err() && parse_any_time("9999-01-01").is_ok());
    }
}
