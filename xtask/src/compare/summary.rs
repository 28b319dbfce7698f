//! The summary: one line for each load, with the figures by which a user chooses a broker.

use super::broker::Contender;
use super::figures::{CPU, Figure, Figures, MEMORY, P99, RATE, TIME, WRITTEN, legend, number};
use super::load::DISK_RATE;
use super::row::Row;

/// Headings of [`Line::compared`].
pub const COMPARED: [&str; 3] = ["MB/s", "CPU s/GB", "p99 or time, ms"];

pub struct Line<'a> {
    row: Row,
    pub what: &'a str,
    /// Rate, processor time and latency. A higher rate is better, and lower times are better.
    pub compared: [Option<&'a Figure>; 3],
    written: Option<&'a Figure>,
    memory: Option<&'a Figure>,
}

/// The lines of the measured rows that belong to the summary.
pub fn lines(figures: &Figures) -> Vec<Line<'_>> {
    let is_shown = |figure: &&Figure| {
        figure.row.is_in_summary()
            && [RATE, TIME].contains(&figure.unit)
            && (figure.row != Row::Disk || figure.what == DISK_RATE)
    };
    let mut lines = Vec::new();
    for figure in figures.lines.iter().filter(is_shown) {
        let find = |unit| figures.find(&figure.what, unit);
        lines.push(Line {
            row: figure.row,
            what: &figure.what,
            compared: [find(RATE), find(CPU), find(P99).or(find(TIME))],
            written: find(WRITTEN),
            memory: find(MEMORY),
        });
    }
    lines.sort_by_key(|line| line.row);
    lines
}

pub fn table(lines: &[Line<'_>], rival: Contender) -> String {
    let mut out = format!(
        "| row | {} | disk bytes per byte | ringlog's MiB |\n|{}\n",
        heading(rival),
        "---|".repeat(10)
    );
    for line in lines {
        let memory = line.memory.and_then(|figure| figure.cell(Contender::Ringlog));
        out += &format!(
            "| `{}` | {} | {} | {} |\n",
            line.row.name(),
            line.cells(rival),
            pair(line.written, rival),
            memory.unwrap_or_default()
        );
    }
    out + &legend_of(lines.iter())
}

/// The table of the README. It always has the row in which ringlog's throughput compares worst.
pub fn short_table(lines: &[Line<'_>]) -> String {
    let ratios = lines
        .iter()
        .filter_map(|line| Some((line.row, line.compared[0]?.ratio()?)));
    let worst = ratios
        .min_by(|one, other| one.1.total_cmp(&other.1))
        .map(|(row, _)| row);
    let shown = lines
        .iter()
        .filter(|line| line.row.is_in_readme() || Some(line.row) == worst);
    let mut out = format!("| {} |\n|{}\n", heading(Contender::Kafka), "---|".repeat(7));
    for line in shown.clone() {
        out += &format!("| {} |\n", line.cells(Contender::Kafka));
    }
    out + &legend_of(shown)
}

fn heading(rival: Contender) -> String {
    format!(
        "load: ringlog / {} | {} | ratio",
        rival.name(),
        COMPARED.join(" | ratio | ")
    )
}

fn legend_of<'a>(lines: impl Iterator<Item = &'a Line<'a>>) -> String {
    legend(&lines.flat_map(|line| line.compared).flatten().collect::<Vec<_>>())
}

impl Line<'_> {
    fn cells(&self, rival: Contender) -> String {
        let cells = self.compared.map(|figure| {
            let ratio = figure.and_then(Figure::ratio).map(number).unwrap_or_default();
            match (self.row, figure) {
                (Row::Disk, Some(figure)) => {
                    format!("{} | ", figure.cell(Contender::Ringlog).unwrap_or_default())
                }
                _ => format!("{} | {ratio}", pair(figure, rival)),
            }
        });
        format!("{} | {}", self.what, cells.join(" | "))
    }
}

/// Both brokers' medians. A dash stands for a measurement that failed.
fn pair(figure: Option<&Figure>, rival: Contender) -> String {
    let both = |figure: &Figure| {
        [Contender::Ringlog, rival]
            .map(|who| figure.cell(who).unwrap_or("-".to_owned()))
            .join(" / ")
    };
    figure.map(both).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_readme_shows_the_worst_row_and_the_first_read() {
        let mut figures = Figures::default();
        for (row, ours) in [
            (Row::Lz4, 90.0),
            (Row::Consume, 30.0),
            (Row::Spread6x63, 200.0),
            (Row::FirstRead, 50.0),
        ] {
            figures.add(row, row.name(), RATE, Contender::Ringlog, ours);
            figures.add(row, row.name(), RATE, Contender::Kafka, 100.0);
        }
        let table = short_table(&lines(&figures));
        let names = table.lines().skip(2).filter_map(|line| line.split(' ').nth(1));
        assert_eq!(Vec::from_iter(names), ["6x63", "consume", "first-read"]);
    }

    #[test]
    fn a_load_has_one_line_with_both_brokers() {
        let mut figures = Figures::default();
        figures.add(Row::Disk, DISK_RATE, RATE, Contender::Ringlog, 400.0);
        figures.add(Row::Disk, "reads", RATE, Contender::Ringlog, 900.0);
        figures.add(Row::Cold, "cold", RATE, Contender::Ringlog, 900.0);
        figures.add(Row::Recover, "start", TIME, Contender::Ringlog, 70.0);
        for (unit, ours, theirs) in [
            (RATE, 100.0, 200.0),
            (CPU, 2.0, 8.0),
            (P99, 30.0, 10.0),
            (WRITTEN, 1.5, 1.0),
        ] {
            figures.add(Row::Spread6x63, "six", unit, Contender::Ringlog, ours);
            figures.add(Row::Spread6x63, "six", unit, Contender::Kafka, theirs);
        }
        figures.add(Row::Spread6x63, "six", MEMORY, Contender::Ringlog, 250.0);
        let lines = lines(&figures);
        let (long, short) = (table(&lines, Contender::Kafka), short_table(&lines));
        assert_eq!(
            long.lines().skip(2).collect::<Vec<_>>(),
            [
                "| `6x63` | six | 100 / 200 | 0.5 | 2 / 8 | 0.25 | 30 / 10 | 3 | 1.5 / 1 | 250 |",
                "| `recover` | start |  |  |  |  | 70 / - |  |  |  |",
                &format!("| `disk` | {DISK_RATE} | 400 |  |  |  |  |  |  |  |"),
            ]
        );
        assert_eq!(short.lines().count(), 4);
        for (table, bars) in [(long, 11), (short, 8)] {
            assert!(
                table.lines().all(|line| line.matches('|').count() == bars),
                "{table}"
            );
        }
    }
}
