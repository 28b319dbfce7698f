//! Values with a unit, such as `7d` or `2MB`. Brokers take only numbers, so the commands convert them.

use config::{Owner, Unit};

use crate::Error;

const SECOND: u64 = 1000;
const MINUTE: u64 = 60 * SECOND;
const HOUR: u64 = 60 * MINUTE;

/// In milliseconds.
const TIMES: [(&str, u64); 7] = [
    ("ms", 1),
    ("s", SECOND),
    ("m", MINUTE),
    ("min", MINUTE),
    ("h", HOUR),
    ("d", 24 * HOUR),
    ("w", 7 * 24 * HOUR),
];

/// A bare `M` or `G` is refused: some tools mean powers of 1,000 by it, and others powers of 1,024.
const SIZES: [(&str, u64); 9] = [
    ("B", 1),
    ("kB", 1_000),
    ("MB", 1_000_000),
    ("GB", 1_000_000_000),
    ("TB", 1_000_000_000_000),
    ("KiB", 1 << 10),
    ("MiB", 1 << 20),
    ("GiB", 1 << 30),
    ("TiB", 1 << 40),
];

/// Configs as brokers take them.
pub struct PlainConfigs {
    pub configs: Vec<(String, String)>,
    /// The numbers that the units became, for the user.
    pub notes: Vec<String>,
}

impl PlainConfigs {
    /// Replaces the values that have a unit by numbers in the unit of their property. Without an owner, none has a unit.
    pub fn of(owner: Option<Owner>, configs: &[(String, String)]) -> Result<PlainConfigs, Error> {
        let (mut configs, mut notes) = (configs.to_vec(), Vec::new());
        for (name, value) in &mut configs {
            let row = owner.and_then(|owner| config::find(owner, name));
            let unit = row.map_or(Unit::None, |row| row.unit);
            let wrong = |why| Error::Usage(format!("{name}={value}: {why}"));
            if let Some(literal) = with_forgotten_unit(name, value) {
                let likely = if unit == Unit::Bytes { "GB" } else { "d" };
                let likely = format!("{}{likely}", value.trim());
                return Err(wrong(format!(
                    "this would keep almost no records; add a unit, like {likely}, or write {literal} if you mean that"
                )));
            }
            if let Some(number) = convert(value, unit).map_err(wrong)? {
                notes.push(format!("{name}: {value} is {number} {}", unit.name()));
                *value = number.to_string();
            }
        }
        Ok(PlainConfigs { configs, notes })
    }
}

/// Spells out a retention that is a bare number, and was hardly meant in Kafka's unit: `7` for days, or `86400` for seconds.
pub(crate) fn with_forgotten_unit(name: &str, value: &str) -> Option<String> {
    let number: u64 = value.trim().parse().ok()?;
    match name.strip_prefix("log.").unwrap_or(name) {
        // A week has 604,800 seconds.
        "retention.ms" if number < 1_000_000 && !number.is_multiple_of(SECOND) => Some(format!("{number}ms")),
        "retention.bytes" if (1..1000).contains(&number) => Some(format!("{number}B")),
        _ => None,
    }
}

/// `None` if the text is no number with a unit: the broker judges it.
pub fn convert(text: &str, unit: Unit) -> Result<Option<i64>, String> {
    let text = text.trim();
    let (known, per_unit): (&[(&str, u64)], u64) = match unit {
        Unit::None => return Ok(None),
        Unit::Bytes | Unit::BytesPerSecond => (&SIZES, 1),
        Unit::Milliseconds => (&TIMES, 1),
        Unit::Seconds => (&TIMES, SECOND),
        Unit::Minutes => (&TIMES, MINUTE),
        Unit::Hours => (&TIMES, HOUR),
    };
    let suffix = text.trim_start_matches(|found: char| found.is_ascii_digit() || found == '.');
    let number = &text[..text.len() - suffix.len()];
    if number.is_empty() || text.parse::<f64>().is_ok() {
        return Ok(None);
    }
    let suffix = match unit {
        Unit::BytesPerSecond => suffix.strip_suffix("/s").unwrap_or(suffix).trim(),
        _ => suffix.trim(),
    };
    // `M` could be months.
    let is_meant = |name: &str| name == suffix || (name.len() > 1 && name.eq_ignore_ascii_case(suffix));
    let Some((_, factor)) = known.iter().find(|(name, _)| is_meant(name)) else {
        let names: Vec<&str> = known.iter().map(|(name, _)| *name).collect();
        return Err(format!("expected a number, or one with {}", names.join(", ")));
    };
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let digits: u64 = (format!("{whole}{fraction}").parse().ok())
        .filter(|_| fraction.len() <= 9)
        .ok_or("not a number, or too long")?;
    let scaled = u128::from(digits) * u128::from(*factor);
    let divisor = 10_u128.pow(fraction.len() as u32) * u128::from(per_unit);
    if !scaled.is_multiple_of(divisor) {
        return Err(format!("not a whole number of {}", unit.name()));
    }
    let converted = i64::try_from(scaled / divisor);
    converted.map(Some).map_err(|_| "too large".to_owned())
}

/// A number in the largest unit that divides it, as [`convert`] reads it: `7d`.
pub(crate) fn shortest(number: u64, unit: Unit) -> String {
    let known: &[(&str, u64)] = match unit {
        Unit::Milliseconds => &TIMES[..TIMES.len() - 1], // people count retention in days, not in weeks
        Unit::Bytes => &SIZES,
        _ => &[],
    };
    let fitting = known
        .iter()
        .filter(|(_, factor)| number > 0 && number.is_multiple_of(*factor));
    match fitting.max_by_key(|(_, factor)| *factor) {
        Some((name, factor)) => format!("{}{name}", number / factor),
        None => number.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_become_numbers_in_the_unit_of_their_property() {
        for (text, unit, number) in [
            ("7d", Unit::Milliseconds, 604_800_000),
            ("1.5 h", Unit::Milliseconds, 5_400_000),
            ("2w", Unit::Hours, 336),
            ("90m", Unit::Seconds, 5400),
            ("2MB", Unit::Bytes, 2_000_000),
            ("2mib", Unit::Bytes, 2_097_152),
            ("0.5GiB/s", Unit::BytesPerSecond, 536_870_912),
        ] {
            assert_eq!(convert(text, unit), Ok(Some(number)), "{text}");
        }
    }

    #[test]
    fn other_values_reach_the_broker_unchanged() {
        for text in ["-1", "1000", "1e6", "0.5", "", "compact"] {
            assert_eq!(convert(text, Unit::Milliseconds), Ok(None), "{text}");
        }
        assert_eq!(convert("7d", Unit::None), Ok(None));
    }

    /// Breaks in production: a guess or a rounded value deletes records earlier than the operator meant.
    #[test]
    fn doubtful_values_are_refused() {
        for (text, unit) in [
            ("7GB", Unit::Milliseconds),
            ("1M", Unit::Milliseconds),
            ("7d", Unit::Bytes),
            ("2G", Unit::Bytes),
            ("90m", Unit::Hours),
            ("1.2.3s", Unit::Milliseconds),
            ("99999999TB", Unit::Bytes),
        ] {
            assert!(convert(text, unit).is_err(), "{text}");
        }
    }

    /// Breaks in production: a topic that should keep its records for seven days keeps them for 7 ms.
    #[test]
    fn a_tiny_retention_needs_its_unit() {
        let plain = |owner, name: &str, value: &str| {
            let plain = PlainConfigs::of(Some(owner), &[(name.to_owned(), value.to_owned())]);
            plain.ok().map(|mut plain| plain.configs.remove(0).1)
        };
        for (name, value, expected) in [
            ("retention.ms", "7", None),
            ("retention.ms", "604800", None),
            ("retention.bytes", "10", None),
            ("retention.ms", "7ms", Some("7")),
            ("retention.ms", "1000", Some("1000")),
            ("retention.ms", "0", Some("0")),
            ("retention.ms", "-1", Some("-1")),
            ("local.retention.bytes", "1", Some("1")),
        ] {
            assert_eq!(
                plain(Owner::Topic, name, value).as_deref(),
                expected,
                "{name}={value}"
            );
        }
        assert_eq!(plain(Owner::Broker, "log.retention.ms", "168"), None);
    }

    #[test]
    fn properties_have_the_unit_that_their_name_ends_with() {
        for row in [Owner::Broker, Owner::Topic, Owner::Group]
            .into_iter()
            .flat_map(config::rows)
        {
            for (end, unit) in [(".ms", Unit::Milliseconds), (".bytes", Unit::Bytes)] {
                assert!(!row.name.ends_with(end) || row.unit == unit, "{}", row.name);
            }
        }
    }
}
