//! Timestamps as texts in UTC.

use jiff::Timestamp;
use jiff::tz::Offset;

/// The Gregorian calendar repeats after 400 years, which are 146,097 days.
const CYCLE_YEARS: i64 = 400;
const CYCLE_MS: i64 = 146_097 * 86_400_000;

/// Formats a timestamp as ISO 8601 in UTC.
pub fn format(timestamp_ms: i64) -> String {
    // Producers may send any timestamp, and jiff ends with the year 9999.
    let in_cycle = Timestamp::from_millisecond(timestamp_ms.rem_euclid(CYCLE_MS));
    let time = Offset::UTC.to_datetime(in_cycle.expect("a time between 1970 and 2370"));
    let year = i64::from(time.year()) + timestamp_ms.div_euclid(CYCLE_MS) * CYCLE_YEARS;
    format!(
        "{year:04}-{:02}-{:02}T{:.3}Z",
        time.month(),
        time.day(),
        time.time()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leap_days_are_counted() {
        assert_eq!(format(0), "1970-01-01T00:00:00.000Z");
        assert_eq!(format(951_868_799_999), "2000-02-29T23:59:59.999Z");
        assert_eq!(format(-1), "1969-12-31T23:59:59.999Z");
    }

    /// Breaks in production: one record with an absurd timestamp stops the command that prints it.
    #[test]
    fn every_timestamp_has_a_text() {
        assert_eq!(format(253_402_300_800_000), "10000-01-01T00:00:00.000Z");
        assert_eq!(format(i64::MAX), "292278994-08-17T07:12:55.807Z");
        assert_eq!(format(i64::MIN), "-292275055-05-16T16:47:04.192Z");
    }
}
