//! Bare numbers that were meant as another kind of time. Each would be valid, and would name the very beginning or the very end of a
//! partition: a group would read everything again, or a deletion would take all records.

use std::ops::Range;

use client::AskError;
use types::ErrorCode;

use crate::time;

/// Seconds since the epoch, from 2001 to 2099.
pub(crate) const PLAUSIBLE_SECONDS: Range<i64> = 1_000_000_000..4_102_444_800;
const YEAR_MS: i64 = 365 * 86_400_000;

/// Milliseconds since the epoch, unless the number looks like a time in another unit, or like a date without its separators.
pub fn milliseconds(number: i64) -> Result<i64, String> {
    let units = [
        ("seconds", 1),
        ("microseconds", 1_000_000),
        ("nanoseconds", 1_000_000_000),
    ];
    let in_unit = units.into_iter().find_map(|(unit, per_second)| {
        let seconds = number / per_second;
        PLAUSIBLE_SECONDS
            .contains(&seconds)
            .then(|| (unit, seconds * 1000))
    });
    match in_unit.or_else(|| Some(("a date", compact_date(number)?))) {
        None => Ok(number),
        Some((kind, ms)) => Err(format!(
            "{number} looks like {kind}, but a number counts milliseconds since the epoch; did you mean {}?",
            time::format(ms)
        )),
    }
}

/// `20260131`, `202601311200` or `20260131120000`.
fn compact_date(number: i64) -> Option<i64> {
    let is_date = |scale: i64| (20_000_101..21_000_101).contains(&(number / scale));
    if ![1, 10_000, 1_000_000].into_iter().any(is_date) {
        return None;
    }
    let digits = format!("{number:0<14}");
    let [month, day, hour, minute, second] = [4, 6, 8, 10, 12].map(|at| &digits[at..at + 2]);
    time::parse(&format!(
        "{}-{month}-{day}T{hour}:{minute}:{second}",
        &digits[..4]
    ))
}

/// The time that an offset would be in seconds or milliseconds, if that is within the last ten years or the next one. Round numbers
/// that scripts use for "no limit" are outside.
pub fn as_recent_time(offset: i64) -> Option<i64> {
    let now = reactor::wall_ms();
    let mut times = [offset, offset.saturating_mul(1000)].into_iter();
    times.find(|ms| (now - 10 * YEAR_MS..now + YEAR_MS).contains(ms))
}

/// Refuses an offset that looks like a time. Real offsets can be as large, so it must also be beyond all these ends.
pub fn check_offset(topic: &str, offset: i64, ends: impl IntoIterator<Item = i64>) -> Result<(), AskError> {
    match (as_recent_time(offset), ends.into_iter().max()) {
        (Some(ms), Some(end)) if offset > end => Err(AskError::Refused {
            what: format!("topic {topic}"),
            code: ErrorCode::OffsetOutOfRange,
            message: Some(format!(
                "offset {offset} is beyond the end, and looks like a time; as a time, write {}",
                time::format(ms)
            )),
        }),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: the output of `date +%s` moves a group to its first record, and that of `date +%s%N` deletes all records.
    #[test]
    fn other_units_and_dates_are_refused_with_the_time_that_was_meant() {
        for (number, meant) in [
            (1_700_000_000, "2023-11-14T22:13:20.000Z"),
            (1_700_000_000_000_000, "2023-11-14T22:13:20.000Z"),
            (1_700_000_000_000_000_000, "2023-11-14T22:13:20.000Z"),
            (20_260_131, "2026-01-31T00:00:00.000Z"),
            (20_260_131_120_005, "2026-01-31T12:00:05.000Z"),
        ] {
            assert!(milliseconds(number).unwrap_err().contains(meant), "{number}");
        }
        for ms in [0, 5000, 20_269_999, 1_700_000_000_000, i64::MAX] {
            assert_eq!(milliseconds(ms), Ok(ms));
        }
    }

    /// Breaks in production: `--until` with a time prints everything, or a partition with billions of records cannot be read.
    #[test]
    fn an_offset_is_refused_only_if_it_is_a_time_beyond_all_ends() {
        let now = reactor::wall_ms();
        for offset in [now, now / 1000] {
            assert!(check_offset("t", offset, [5, 9]).is_err());
            assert!(check_offset("t", offset, [5, offset]).is_ok());
        }
        for offset in [1000, 9_999_999_999, i64::MAX] {
            assert!(check_offset("t", offset, [5]).is_ok());
        }
    }
}
