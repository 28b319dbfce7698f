//! Converts timestamps in UTC: milliseconds since the epoch <-> `2026-01-31T12:00:00.000Z`. Reads durations.

use types::utc::{civil, days_since_epoch};

pub use types::utc::format;

const MS_PER_DAY: i64 = 86_400_000;

/// Parses a date (`2026-01-31`), optionally with a time (`T12:00`, `T12:00:00`, `T12:00:00.000`). The time is
/// in UTC, with or without `Z`, or has an offset (`+02:00`, `-0730`).
pub fn parse(text: &str) -> Option<i64> {
    let (date, time) = match text.split_once(['T', 't', ' ']) {
        Some((date, time)) => (date, Some(time)),
        None => (text, None),
    };
    let mut parts = date.splitn(3, '-');
    let year = digits(parts.next()?, 4, 4)?;
    let month = digits(parts.next()?, 2, 2)?;
    let day = digits(parts.next()?, 2, 2)?;
    let days = days_since_epoch(year, month, day);
    if civil(days) != (year, month, day) {
        return None;
    }
    let ms = time.map_or(Some(0), time_of_day_ms)?;
    Some(days * MS_PER_DAY + ms)
}

/// Parses an ISO 8601 duration of days, hours, minutes and seconds (`P1DT2H30M`, `PT0.5S`), as Kafka's tools take it.
/// Returns milliseconds.
pub fn parse_duration(text: &str) -> Option<i64> {
    let text = text.to_ascii_uppercase();
    let amounts = text.strip_prefix('P')?;
    match amounts.split_once('T') {
        None => sum_ms(amounts, &[('D', MS_PER_DAY)]),
        Some(("", time)) => sum_ms(time, &[('H', 3_600_000), ('M', 60_000), ('S', 1000)]),
        Some((days, time)) => {
            let time = sum_ms(time, &[('H', 3_600_000), ('M', 60_000), ('S', 1000)])?;
            sum_ms(days, &[('D', MS_PER_DAY)])?.checked_add(time)
        }
    }
}

/// Adds up amounts like `2H30M`. Each unit may occur once, in this order.
fn sum_ms(mut amounts: &str, units: &[(char, i64)]) -> Option<i64> {
    if amounts.is_empty() {
        return None;
    }
    let mut sum = 0i64;
    for (unit, unit_ms) in units {
        let Some((amount, rest)) = amounts.split_once(*unit) else {
            continue;
        };
        let (whole, fraction) = amount.split_once('.').unwrap_or((amount, "0"));
        if *unit != 'S' && whole != amount {
            return None;
        }
        let fraction_ms = digits(fraction, 1, 9)? * 1000 / 10i64.pow(fraction.len() as u32);
        sum = sum.checked_add(digits(whole, 1, 12)?.checked_mul(*unit_ms)?)?;
        sum = sum.checked_add(fraction_ms)?;
        amounts = rest;
    }
    amounts.is_empty().then_some(sum)
}

fn time_of_day_ms(text: &str) -> Option<i64> {
    let (clock, shift_ms) = match text.find(['Z', 'z', '+', '-']) {
        None => (text, 0),
        Some(at) => {
            let (clock, zone) = text.split_at(at);
            (clock, zone_ms(zone)?)
        }
    };
    let mut parts = clock.splitn(3, ':');
    let hour = digits(parts.next()?, 2, 2).filter(|hour| *hour < 24)?;
    let minute = digits(parts.next()?, 2, 2).filter(|minute| *minute < 60)?;
    let (second, ms) = match parts.next() {
        None => (0, 0),
        Some(seconds) => {
            let (whole, fraction) = seconds.split_once('.').unwrap_or((seconds, "0"));
            let fraction_digits = fraction.len() as u32;
            let ms = digits(fraction, 1, 9)? * 1000 / 10i64.pow(fraction_digits);
            (digits(whole, 2, 2).filter(|second| *second < 60)?, ms)
        }
    };
    Some((hour * 3600 + minute * 60 + second) * 1000 + ms - shift_ms)
}

fn zone_ms(zone: &str) -> Option<i64> {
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
        2 => digits(&rest, 2, 2)? * 60,
        4 => digits(rest.get(..2)?, 2, 2)? * 60 + digits(rest.get(2..)?, 2, 2)?,
        _ => return None,
    };
    Some(sign * minutes * 60_000)
}

fn digits(text: &str, min: usize, max: usize) -> Option<i64> {
    let fits = (min..=max).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit());
    fits.then(|| text.parse().ok()).flatten()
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
            "2023-11-14T10:00:00.",
            "2023-11-1é",
        ] {
            assert_eq!(parse(wrong), None, "{wrong}");
        }
    }
}
