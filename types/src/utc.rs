//! Timestamps as texts in UTC, and the calendar behind them.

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

/// Days from 1970-01-01 to a date of the Gregorian calendar. Years are counted from March, so that the leap day is
/// the last of its year.
pub fn days_since_epoch(year: i64, month: i64, day: i64) -> i64 {
    let (year, month) = if month > 2 {
        (year, month - 3)
    } else {
        (year - 1, month + 9)
    };
    let era = year.div_euclid(400);
    let year_of_era = year.rem_euclid(400);
    let day_of_year = (153 * month + 2) / 5 + day - 1;
    era * 146_097 + year_of_era * 365 + year_of_era / 4 - year_of_era / 100 + day_of_year - 719_468
}

/// The inverse of [`days_since_epoch`].
pub fn civil(days: i64) -> (i64, i64, i64) {
    let days = days + 719_468;
    let era = days.div_euclid(146_097);
    let day_of_era = days.rem_euclid(146_097);
    let year_of_era = (day_of_era - day_of_era / 1460 + day_of_era / 36_524 - day_of_era / 146_096) / 365;
    let day_of_year = day_of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    let month = (5 * day_of_year + 2) / 153;
    let day = day_of_year - (153 * month + 2) / 5 + 1;
    let (month, carry) = if month < 10 {
        (month + 3, 0)
    } else {
        (month - 9, 1)
    };
    (era * 400 + year_of_era + carry, month, day)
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
