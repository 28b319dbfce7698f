//! Converts timestamps in UTC: milliseconds since the epoch <-> `2026-01-31T12:00:00.000Z`. Reads durations.

use jiff::SpanRelativeTo;
use jiff::civil::{Date, Time, date};
use jiff::fmt::temporal::SpanParser;

pub use types::utc::format;

const EPOCH: Date = date(1970, 1, 1);

/// Parses a date (`2026-01-31`), optionally with a time (`T12:00`, `T12:00:00`, `T12:00:00.000`). The time is
/// in UTC, with or without `Z`, or has an offset (`+02:00`, `-0730`).
pub fn parse(text: &str) -> Option<i64> {
    parse_in_zone(text, 0)
}

/// Like [`parse`], but a time without a zone is this far ahead of UTC.
pub(crate) fn parse_in_zone(text: &str, default_shift_ms: i64) -> Option<i64> {
    let (date, time) = text.split_once(['T', 't', ' ']).unwrap_or((text, "00:00"));
    let (clock, shift_ms) = match time.find(['Z', 'z', '+', '-']) {
        None => (time, default_shift_ms),
        Some(at) => (&time[..at], zone_ms(&time[at..])?),
    };
    // jiff also takes `20260131`, which callers read as milliseconds, a lone hour, and a leap second.
    if !has_form(date, "0000-00-00")
        || !has_form(clock, "00:00:00.000000000")
        || clock.len() < 5
        || clock.contains(":60")
    {
        return None;
    }
    let days = EPOCH.duration_until(date.parse().ok()?);
    let of_day = Time::midnight().duration_until(clock.parse().ok()?);
    Some((days.as_millis() + of_day.as_millis()) as i64 - shift_ms)
}

/// Whether the text begins like the form, in which `0` stands for any digit, and is no longer.
fn has_form(text: &str, form: &str) -> bool {
    form.starts_with(&text.replace(|character: char| character.is_ascii_digit(), "0"))
}

/// Parses an ISO 8601 duration of days, hours, minutes and seconds (`P1DT2H30M`, `PT0.5S`), as Kafka's tools take it.
/// Returns milliseconds.
pub fn parse_duration(text: &str) -> Option<i64> {
    let text = text.to_ascii_uppercase();
    // jiff also takes signs, years, months, weeks, and fractions of hours and minutes.
    let (days, time) = text.split_once('T').unwrap_or((&text, ""));
    let has_only = |part: &str, others: &str| {
        part.chars()
            .all(|found| found.is_ascii_digit() || others.contains(found))
    };
    if !has_only(days, "PD") || !has_only(time, if time.ends_with('S') { "HMS." } else { "HM" }) {
        return None;
    }
    let span = SpanParser::new().parse_span(&text).ok()?;
    let duration = span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?;
    duration.as_millis().try_into().ok()
}

/// How far `Z`, `+02:00` or `-0730` is ahead of UTC.
pub(crate) fn zone_ms(zone: &str) -> Option<i64> {
    if zone.eq_ignore_ascii_case("z") {
        return Some(0);
    }
    let (sign, rest) = match zone.split_at_checked(1)? {
        ("+", rest) => (1, rest),
        ("-", rest) => (-1, rest),
        _ => return None,
    };
    let rest = rest.replace(':', "");
    let minutes = match rest.len() {
        2 => two_digits(&rest)? * 60,
        4 => two_digits(rest.get(..2)?)? * 60 + two_digits(rest.get(2..)?)?,
        _ => return None,
    };
    Some(sign * minutes * 60_000)
}

fn two_digits(text: &str) -> Option<i64> {
    text.parse().ok().filter(|_| has_form(text, "00"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_read_back_as_they_were_written() {
        // With a wrong time, an offset reset would skip or repeat records.
        assert_eq!(format(0), "1970-01-01T00:00:00.000Z");
        assert_eq!(format(1_700_000_000_123), "2023-11-14T22:13:20.123Z");
        for ms in [
            0,
            951_782_400_000,
            951_868_799_999,
            1_709_164_800_000,
            4_102_444_800_000,
            -1,
        ] {
            assert_eq!(parse(&format(ms)), Some(ms), "{ms}");
        }
    }

    #[test]
    fn durations_are_parsed() {
        for (text, ms) in [
            ("P1D", 86_400_000),
            ("PT6H", 21_600_000),
            ("P1DT2H30M", 95_400_000),
            ("pt1m0.25s", 60_250),
            ("P0D", 0),
        ] {
            assert_eq!(parse_duration(text), Some(ms), "{text}");
        }
        for wrong in [
            "",
            "P",
            "PT",
            "P1",
            "1D",
            "P1H",
            "P1DT",
            "PT1M2H",
            "PT1.5H",
            "PT-1S",
            "P1D2H",
            "PT1S1S",
            "P1W",
            "P0M",
            "-P1D",
            "PT1,5S",
            "P999999999999D",
        ] {
            assert_eq!(parse_duration(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn dates_zones_and_fractions_are_parsed() {
        assert_eq!(parse("2023-11-14"), Some(1_699_920_000_000));
        assert_eq!(parse("2023-11-14T22:13"), Some(1_699_999_980_000));
        assert_eq!(parse("2023-11-14 22:13:20.5"), Some(1_700_000_000_500));
        assert_eq!(parse("2023-11-15T00:13:20+02:00"), Some(1_700_000_000_000));
        assert_eq!(parse("2023-11-14T14:43:20-0730"), Some(1_700_000_000_000));
        for wrong in [
            "",
            "2023",
            "2023-02-29",
            "2023-13-01",
            "2023-11-14T24:00",
            "2023-11-14T10:00+1",
            "20231114",
            "2023-11-14T10",
            "2023-11-14T23:59:60",
            "2023-11-14T10:00:00.",
            "2023-11-1é",
        ] {
            assert_eq!(parse(wrong), None, "{wrong}");
        }
    }
}
