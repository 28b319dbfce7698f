//! The value of a config in a unit that people read. It is exact, or says that it is not.

use config::{Property, Unit};
use operations::number;

use crate::html;

const TIMES: [(&str, u64); 4] = [("d", 86_400_000), ("h", 3_600_000), ("min", 60_000), ("s", 1000)];
const SIZES: [(&str, u64); 7] = [
    ("TiB", 1 << 40),
    ("TB", 1_000_000_000_000),
    ("GiB", 1 << 30),
    ("GB", 1_000_000_000),
    ("MiB", 1 << 20),
    ("MB", 1_000_000),
    ("KiB", 1 << 10),
];

/// `None` if the digits are as easy to read.
pub fn readable(property: &Property, value: &str) -> Option<String> {
    let number = match value.parse::<i64>().ok()? {
        i64::MAX => return Some("no limit".to_owned()),
        -1 if property.name.starts_with("retention.") => return Some("no limit".to_owned()),
        number => u64::try_from(number).ok().filter(|number| *number >= 1000)?,
    };
    let (units, rounded): (&[(&str, u64)], _) = match property.unit {
        Unit::Milliseconds => (&TIMES, html::duration(number)),
        Unit::Bytes => (&SIZES, number::bytes(number)),
        _ => return None,
    };
    Some(
        match units.iter().find(|(_, size)| number.is_multiple_of(*size)) {
            Some((unit, size)) => format!("{} {unit}", number::grouped(number / size)),
            None => format!("about {rounded}"),
        },
    )
}

#[cfg(test)]
mod tests {
    use config::Owner;

    use super::*;

    /// Breaks in production: an operator takes a rounded retention for the exact one.
    #[test]
    fn a_rounded_value_says_so() {
        for (name, value, expected) in [
            ("retention.ms", "604800000", Some("7 d")),
            ("retention.ms", "129600000", Some("36 h")),
            ("retention.ms", "604800001", Some("about 7 d")),
            ("retention.ms", "-1", Some("no limit")),
            ("retention.ms", "0", None),
            ("segment.bytes", "1073741824", Some("1 GiB")),
            ("max.message.bytes", "2000000", Some("2 MB")),
            ("max.message.bytes", "1048588", Some("about 1.0 MB")),
            ("flush.ms", "9223372036854775807", Some("no limit")),
            ("cleanup.policy", "compact", None),
        ] {
            let property = config::find(Owner::Topic, name).expect("a property");
            assert_eq!(readable(property, value).as_deref(), expected, "{name}={value}");
        }
    }
}
