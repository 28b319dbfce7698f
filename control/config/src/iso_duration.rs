//! Durations in ISO 8601, as far as Kafka accepts them: days, hours, minutes and seconds, such as `P1DT2H3M4.5S`.

use jiff::fmt::temporal::SpanParser;

const DAY_MS: f64 = 86_400_000.0;

/// `None` unless the text has at least one part, no sign, and a fraction only in its seconds.
pub(crate) fn parse_ms(text: &str) -> Option<u64> {
    let text = text.to_ascii_uppercase();
    let parts = text.strip_prefix('P').filter(|parts| !parts.is_empty())?;
    // For jiff a day is a unit of the calendar, with a lower limit. Here it has 24 hours.
    let (days, time) = parts.split_once('D').unwrap_or(("0", parts));
    if !are_digits(days) {
        return None;
    }
    let days_ms = (days.parse::<f64>().ok()? * DAY_MS) as u64;
    let time_ms = if time.is_empty() { 0 } else { time_ms(time)? };
    Some(days_ms.saturating_add(time_ms))
}

/// Parses the part from `T` on.
fn time_ms(time: &str) -> Option<u64> {
    // jiff also accepts a decimal comma and fractions of hours and minutes, but at most nine decimals.
    let time = match time.split_once('.') {
        _ if time.contains(',') => return None,
        Some((whole, fraction)) => {
            let decimals = fraction
                .strip_suffix('S')
                .filter(|decimals| are_digits(decimals))?;
            format!("P{whole}.{decimals:.3}S")
        }
        None => format!("P{time}"),
    };
    let duration = SpanParser::new().parse_duration(time).ok()?;
    Some(u64::try_from(duration.as_millis()).unwrap_or(u64::MAX))
}

fn are_digits(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a group's stored `by_duration` is no longer valid, or one is accepted that Kafka rejects.
    #[test]
    fn durations_are_iso_8601() {
        for (good, ms) in [
            ("PT1H", 3_600_000),
            ("P1D", 86_400_000),
            ("P1DT2H3M4.5S", 93_784_500),
            ("PT0.5S", 500),
            ("p0dt90m", 5_400_000),
            ("PT1.0019999999999S", 1001),
            ("P99999999D", 8_639_999_913_600_000),
            ("P99999999999999999999999DT1S", u64::MAX),
        ] {
            assert_eq!(parse_ms(good), Some(ms), "{good}");
        }
        for bad in [
            "", "P", "PT", "1H", "PT1", "PT1M1H", "PT1.5H", "P1DT", "-PT1H", "PT.5S", "+PT1H", "PD", "P1W",
            "P1M", "P1H", "P1.5D", "P1D1D", "PT1D", "PT1,5S", "PT1.S", "PT1.5M1S", "PT1H ", "PT-1H",
            "PT1H1H",
        ] {
            assert_eq!(parse_ms(bad), None, "{bad}");
        }
    }
}
