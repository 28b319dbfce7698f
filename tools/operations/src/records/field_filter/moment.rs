//! Times in fields and conditions. As text, `12:00:00.5Z` would sort before `12:00:00Z`, and zones would not count.

use std::cmp::Ordering;

use crate::bare_time::PLAUSIBLE_SECONDS;
use crate::time;

/// The length of a time with nanoseconds, an offset and the longest name of a zone.
const TEXT_BYTES_MAX: usize = 70;

/// Nanoseconds since the epoch.
#[derive(Debug, Clone, Copy)]
pub enum Moment {
    /// From a date, perhaps with a time and a zone.
    Written(i128),
    /// From a number that is a plausible time in seconds, milliseconds, microseconds or nanoseconds.
    Counted(i128),
}

/// Splits `2026-01-31[+01:00]` into the time and the milliseconds by which the zone is ahead of UTC. That zone is for each side
/// of a comparison that has none, so a date still equals a field with the same date.
pub fn split_default_zone(text: &str) -> Option<(&str, i64)> {
    let (time, zone) = text.strip_suffix(']')?.split_once('[')?;
    time::parse(time)?;
    Some((time, time::zone_ms(zone)?))
}

impl Moment {
    /// A time without a zone is `shift_ms` ahead of UTC.
    pub fn parse(bytes: &[u8], shift_ms: i64) -> Option<Moment> {
        if bytes.len() > TEXT_BYTES_MAX {
            return None;
        }
        let text = str::from_utf8(bytes).ok()?;
        let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
        let digits = fraction
            .bytes()
            .take_while(u8::is_ascii_digit)
            .chain([b'0'; 9])
            .take(9);
        let billionths = digits.fold(0_i128, |sum, digit| sum * 10 + i128::from(digit - b'0'));
        if bytes.get(4) == Some(&b'-') {
            // Java's ZonedDateTime adds the zone's name to the offset, as in `+01:00[Europe/Oslo]`.
            let text = text.split_once('[').map_or(text, |(time, _)| time);
            return Some(Moment::Written(
                i128::from(time::parse_in_zone(text, shift_ms)?) * 1_000_000 + billionths % 1_000_000,
            ));
        }
        if !fraction.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        let number: i64 = whole.parse().ok()?;
        let mut units = [1_i64, 1000, 1_000_000, 1_000_000_000].into_iter();
        let per_second = units.find(|per_second| PLAUSIBLE_SECONDS.contains(&(number / per_second)))?;
        Some(Moment::Counted(
            (i128::from(number) * 1_000_000_000 + billionths) / i128::from(per_second),
        ))
    }

    /// `None` for two numbers: nothing says that they are times.
    pub fn compare(self, other: Moment) -> Option<Ordering> {
        match (self, other) {
            (Moment::Counted(_), Moment::Counted(_)) => None,
            (Moment::Written(a) | Moment::Counted(a), Moment::Written(b) | Moment::Counted(b)) => {
                Some(a.cmp(&b))
            }
        }
    }
}
