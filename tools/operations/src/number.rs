//! Formats numbers for people.

/// `1234567` as `1,234,567`.
pub fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::with_capacity(digits.len() * 4 / 3);
    for (at, digit) in digits.chars().enumerate() {
        if at > 0 && (digits.len() - at).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// `1 topic`, `2 topics`.
pub fn counted(count: usize, noun: &str) -> String {
    let ending = if count == 1 { "" } else { "s" };
    format!("{} {noun}{ending}", grouped(count as u64))
}

/// The result of a command that sets or removes `total` values.
pub fn changed(count: usize, total: usize) -> String {
    match total.saturating_sub(count) {
        0 => format!("{count} changed"),
        same => format!("{count} changed, {same} as before"),
    }
}

/// Bytes with a decimal unit, like the sizes of disks and networks.
pub fn bytes(bytes: u64) -> String {
    const UNITS: [(&str, f64); 4] = [("TB", 1e12), ("GB", 1e9), ("MB", 1e6), ("kB", 1e3)];
    for (unit, size) in UNITS {
        if bytes as f64 >= size {
            return format!("{:.1} {unit}", bytes as f64 / size);
        }
    }
    format!("{bytes} B")
}

/// A duration in its two largest units, down to seconds.
pub fn age(ms: u64) -> String {
    let parts = [
        ("d", ms / 86_400_000),
        ("h", ms / 3_600_000 % 24),
        ("min", ms / 60_000 % 60),
        ("s", ms / 1000 % 60),
    ];
    let shown = parts.into_iter().skip_while(|(_, count)| *count == 0).take(2);
    let shown = shown
        .filter(|(_, count)| *count > 0)
        .map(|(unit, count)| format!("{} {unit}", grouped(count)));
    match ms {
        0 => "0 s".to_owned(),
        1..1000 => "< 1 s".to_owned(),
        _ => Vec::from_iter(shown).join(" "),
    }
}

/// Microseconds as us, ms or s.
pub fn micros(us: f64) -> String {
    if us < 1_000.0 {
        format!("{us:.0} us")
    } else if us < 1_000_000.0 {
        format!("{:.2} ms", us / 1e3)
    } else {
        format!("{:.2} s", us / 1e6)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_read_well() {
        let numbers = [0, 12, 123, 1234, 123_456, 1_234_567].map(grouped);
        assert_eq!(numbers, ["0", "12", "123", "1,234", "123,456", "1,234,567"]);
        assert_eq!(
            [999, 1000, 1_550_000, 2_000_000_000].map(bytes),
            ["999 B", "1.0 kB", "1.6 MB", "2.0 GB"]
        );
        assert_eq!(
            [12.4, 1500.0, 2_500_000.0].map(micros),
            ["12 us", "1.50 ms", "2.50 s"]
        );
    }

    /// Breaks in production: a group that is almost three hours behind seems to be two hours behind.
    #[test]
    fn an_age_has_two_units() {
        let ages = [0, 999, 59_999, 61_000, 3_600_999, 10_740_000, 90_061_000].map(age);
        assert_eq!(
            ages,
            [
                "0 s",
                "< 1 s",
                "59 s",
                "1 min 1 s",
                "1 h",
                "2 h 59 min",
                "1 d 1 h"
            ]
        );
    }
}
