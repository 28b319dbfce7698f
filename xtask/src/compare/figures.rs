//! The figures of a run, with the values of their rounds.

use super::broker::Contender;
use super::case::Case;

/// The units of figures, as the reports and the matrix spell them.
pub const RATE: &str = "MB/s";
pub const SUM: &str = "MB/s with the producers'";
pub const CPU: &str = "CPU s/GB";
pub const CORES: &str = "busy cores";
pub const P50: &str = "p50 ms";
pub const P99: &str = "p99 ms";
pub const MAX: &str = "max ms";
pub const SECONDS: &str = "seconds";
pub const TIME: &str = "ms";
pub const WRITTEN: &str = "bytes written per byte";
pub const MEMORY: &str = "MiB resident";

/// A reason to read a figure with care.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mark {
    Saturated,
    Unsteady,
    Overloaded,
    Stalled,
}

impl Mark {
    pub const ALL: [Mark; 4] = [Mark::Saturated, Mark::Unsteady, Mark::Overloaded, Mark::Stalled];

    /// A full core of the load only understates a broker. The other marks make a comparison unfair.
    pub fn prevents_ratio(self) -> bool {
        self != Mark::Saturated
    }

    pub fn remark(self, broker: &str) -> String {
        match self {
            Mark::Saturated => format!("the load's core was full with {broker}"),
            Mark::Unsteady => format!("{broker} was still warming up"),
            Mark::Overloaded => format!("{broker} did not keep the rate"),
            Mark::Stalled => format!("{broker} stalled beside idle cores and disks"),
        }
    }
}

/// One line of the table.
#[derive(Debug)]
pub struct Figure {
    pub case: Case,
    pub what: String,
    pub unit: &'static str,
    values: Vec<(Contender, f64)>,
    marks: Vec<(Contender, Mark)>,
}

impl Figure {
    /// The values of all rounds, in their order.
    pub fn rounds(&self, contender: Contender) -> Vec<f64> {
        let own = self.values.iter().filter(|(who, _)| *who == contender);
        own.map(|(_, value)| *value).collect()
    }

    /// Median over the rounds.
    pub fn median(&self, contender: Contender) -> Option<f64> {
        let mut values = self.rounds(contender);
        values.sort_by(f64::total_cmp);
        let middle = values.len() / 2;
        match values.len() % 2 {
            0 => Some((values.get(middle.checked_sub(1)?)? + values.get(middle)?) / 2.0),
            _ => values.get(middle).copied(),
        }
    }

    /// A mark counts if at least half of the rounds have it. Fewer rounds do not decide the median. A stall or a missed rate
    /// counts in any round.
    pub fn has(&self, contender: Contender, mark: Mark) -> bool {
        let marked = self
            .marks
            .iter()
            .filter(|found| **found == (contender, mark))
            .count();
        marked > 0
            && (matches!(mark, Mark::Stalled | Mark::Overloaded)
                || marked * 2 >= self.rounds(contender).len())
    }
}

/// Rounds to three significant digits, but keeps all digits before the point.
pub fn number(value: f64) -> String {
    let digits = match value.abs() {
        size if size >= 99.95 => 0,
        size if size >= 9.995 => 1,
        size if size >= 0.9995 => 2,
        _ => 3,
    };
    let text = format!("{value:.digits$}");
    let Some((whole, fraction)) = text.split_once('.') else {
        return grouped(&text);
    };
    let fraction = fraction.trim_end_matches('0');
    if fraction.is_empty() {
        whole.to_owned()
    } else {
        format!("{whole}.{fraction}")
    }
}

/// Separates thousands, from four digits on.
fn grouped(digits: &str) -> String {
    let mut out = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) && !out.ends_with('-') {
            out.push(',');
        }
        out.push(digit);
    }
    out
}

/// All lines, in the order of their first measurement.
#[derive(Debug, Default)]
pub struct Figures {
    pub lines: Vec<Figure>,
}

impl Figures {
    /// Adds a round's value to its line.
    pub fn add(&mut self, case: impl Into<Case>, what: &str, unit: &'static str, who: Contender, value: f64) {
        self.line(case.into(), what, unit).values.push((who, value));
    }

    pub fn mark(
        &mut self,
        case: impl Into<Case>,
        what: &str,
        unit: &'static str,
        who: Contender,
        mark: Mark,
    ) {
        self.line(case.into(), what, unit).marks.push((who, mark));
    }

    pub fn find(&self, case: Case, what: &str, unit: &str) -> Option<&Figure> {
        self.lines
            .iter()
            .find(|figure| figure.case == case && figure.what == what && figure.unit == unit)
    }

    fn line(&mut self, case: Case, what: &str, unit: &'static str) -> &mut Figure {
        let known = |figure: &Figure| figure.case == case && figure.what == what && figure.unit == unit;
        let at = self.lines.iter().position(known).unwrap_or(self.lines.len());
        if at == self.lines.len() {
            self.lines.push(Figure {
                case,
                what: what.to_owned(),
                unit,
                values: Vec::new(),
                marks: Vec::new(),
            });
        }
        &mut self.lines[at]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_short() {
        let shown = [0.0, 0.0123, 1.0, 1.234, 12.34, 123.4, 1234.0, 1_234_567.0].map(number);
        assert_eq!(
            shown,
            ["0", "0.012", "1", "1.23", "12.3", "123", "1,234", "1,234,567"]
        );
    }
}
