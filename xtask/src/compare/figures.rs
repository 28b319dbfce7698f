//! Measured figures, and their ratios.

use super::broker::Contender;
use super::case::Case;

/// Units that the summary looks for.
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

    pub fn sign(self) -> char {
        match self {
            Mark::Saturated => '*',
            Mark::Unsteady => '+',
            Mark::Overloaded => '!',
            Mark::Stalled => '#',
        }
    }

    fn markdown(self) -> String {
        format!("\\{}", self.sign())
    }

    pub fn meaning(self) -> &'static str {
        match self {
            Mark::Saturated => "The load's core was full: the broker may be faster.",
            Mark::Unsteady => "The broker was still warming up: it may become faster.",
            Mark::Overloaded => {
                "The broker did not keep the rate of the producers. Their latency is that of a queue, and readers had less competition."
            }
            Mark::Stalled => "The broker stalled while the cores and the disks were idle. The row is void.",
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

    /// A mark counts if at least half of the rounds have it. Fewer rounds do not decide the median. A stall counts in any round.
    pub fn has(&self, contender: Contender, mark: Mark) -> bool {
        let marked = self
            .marks
            .iter()
            .filter(|found| **found == (contender, mark))
            .count();
        marked > 0 && (mark == Mark::Stalled || marked * 2 >= self.rounds(contender).len())
    }

    /// The median with its marks, as markdown.
    pub fn cell(&self, contender: Contender) -> Option<String> {
        let marks = Mark::ALL.into_iter().filter(|mark| self.has(contender, *mark));
        Some(number(self.median(contender)?) + &marks.map(Mark::markdown).collect::<String>())
    }

    /// The marks as plain text.
    pub fn signs(&self, contender: Contender) -> String {
        let used = Mark::ALL.into_iter().filter(|mark| self.has(contender, *mark));
        used.map(Mark::sign).collect()
    }

    pub fn is_marked(&self, mark: Mark) -> bool {
        Contender::ALL.iter().any(|who| self.has(*who, mark))
    }

    /// ringlog's median divided by that of Kafka, or of the second ringlog. A void row has no ratio.
    pub fn ratio(&self) -> Option<f64> {
        let rival = self.median(Contender::Kafka).or(self.median(Contender::Other))?;
        (rival > 0.0 && !self.is_marked(Mark::Stalled)).then_some(self.median(Contender::Ringlog)? / rival)
    }
}

/// Explains the marks that these figures have, a paragraph each.
pub fn legend(figures: &[&Figure]) -> String {
    let is_used = |mark: &Mark| figures.iter().any(|figure| figure.is_marked(*mark));
    let used = Mark::ALL.into_iter().filter(is_used);
    used.map(|mark| format!("\n{} {}\n", mark.markdown(), mark.meaning()))
        .collect()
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
    use super::super::row::Row;
    use super::*;

    fn figure(ours: &[f64], rival: Contender, theirs: &[f64]) -> Figure {
        let mut figures = Figures::default();
        for (who, values) in [(Contender::Ringlog, ours), (rival, theirs)] {
            for value in values {
                figures.add(Row::Small, "x", RATE, who, *value);
            }
        }
        figures.lines.remove(0)
    }

    /// One lucky round must not decide a ratio.
    #[test]
    fn ratios_compare_medians() {
        assert_eq!(
            figure(&[900.0, 1.0, 800.0], Contender::Kafka, &[500.0]).ratio(),
            Some(1.6)
        );
        assert_eq!(
            figure(&[700.0], Contender::Other, &[400.0, 600.0]).ratio(),
            Some(1.4)
        );

        assert_eq!(figure(&[700.0], Contender::Kafka, &[0.0]).ratio(), None);
        assert_eq!(figure(&[], Contender::Kafka, &[1.0]).ratio(), None);
    }

    #[test]
    fn a_mark_needs_half_of_the_rounds() {
        let mut figure = figure(&[1.0], Contender::Kafka, &[2.0, 3.0, 4.0]);
        figure.marks.push((Contender::Kafka, Mark::Unsteady));
        assert_eq!(figure.cell(Contender::Kafka).as_deref(), Some("3"));
        assert_eq!(legend(&[&figure]), "");
        figure.marks.push((Contender::Kafka, Mark::Unsteady));
        assert_eq!(figure.cell(Contender::Kafka).as_deref(), Some("3\\+"));
        assert_eq!(figure.cell(Contender::Ringlog).as_deref(), Some("1"));
        assert!(legend(&[&figure]).contains("warming up"));
    }

    #[test]
    fn a_stall_in_one_round_leaves_no_ratio() {
        let mut figure = figure(&[1.0], Contender::Kafka, &[2.0, 3.0, 4.0]);
        figure.marks.push((Contender::Kafka, Mark::Stalled));
        assert_eq!(figure.ratio(), None);
    }

    #[test]
    fn numbers_are_short() {
        let shown = [0.0, 0.0123, 1.0, 1.234, 12.34, 123.4, 1234.0, 1_234_567.0].map(number);
        assert_eq!(
            shown,
            ["0", "0.012", "1", "1.23", "12.3", "123", "1,234", "1,234,567"]
        );
    }
}
