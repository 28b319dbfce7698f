//! The summary: for each load, the ratios of both brokers at each durability and on each disk.

use super::broker::Contender;
use super::case::{Case, Disk, Durability};
use super::figures::{
    CORES, CPU, Figure, Figures, MAX, Mark, P50, P99, RATE, SECONDS, SUM, TIME, WRITTEN, legend, number,
};
use super::load::{DISK_LATENCY, DISK_RATE};
use super::row::Row;

/// The columns of each disk. Without a durability, each broker has its default.
pub const COLUMNS: [(&str, Option<Durability>); 3] = [
    ("neither fsyncs", Some(Durability::PageCache)),
    ("both fsync", Some(Durability::Fsync)),
    ("defaults", None),
];

/// Up to this factor, the noise of the machine can explain a lead.
const DRAW_MAX: f64 = 1.25;

/// One figure of one load.
pub struct Line<'a> {
    row: Row,
    pub what: &'a str,
    pub unit: &'static str,
    /// The [`COLUMNS`] of each disk.
    pub cells: Vec<Cell<'a>>,
}

pub struct Cell<'a> {
    ours: Option<&'a Figure>,
    theirs: Option<&'a Figure>,
    rival: Contender,
}

/// The tables of the document.
pub fn tables(figures: &Figures, rival: Contender) -> String {
    let of_units = |units: &[&str]| Vec::from_iter(units.iter().flat_map(|unit| lines(figures, rival, unit)));
    let parts = [
        (
            "**Throughput.** ringlog is better above 1.",
            of_units(&[RATE, SUM]),
        ),
        (
            "**Latency and start.** ringlog is better below 1.",
            of_units(&[P99, TIME]),
        ),
        ("**Cost.** ringlog is better below 1.", of_units(&[CPU, WRITTEN])),
    ];
    let mut out = String::new();
    for (title, lines) in parts.iter().filter(|(_, lines)| !lines.is_empty()) {
        out += &format!("{title}\n\n{}\n", table(lines));
    }
    out + &disks(figures) + &legend_of(parts.iter().flat_map(|(_, lines)| lines))
}

/// The table of a suite with only the defaults: a line for each load, and a column for each unit.
pub fn table_of_defaults(figures: &Figures, rival: Contender) -> String {
    let mut units = vec![RATE, P50, P99, MAX, CORES, CPU, SECONDS];
    units.retain(|unit| figures.lines.iter().any(|figure| figure.unit == *unit));
    let mut out = format!(
        "| row | load | {} |\n|{}\n",
        units.join(" | "),
        "---|".repeat(units.len() + 2)
    );
    for line in figures.lines.iter().filter(|figure| figure.unit == P99) {
        let cell = |unit: &&str| {
            let figure = figures.find(line.case, &line.what, unit);
            Cell {
                ours: figure,
                theirs: figure,
                rival,
            }
            .text()
        };
        let cells = Vec::from_iter(units.iter().map(cell)).join(" | ");
        out += &format!("| `{}` | {} | {cells} |\n", line.case.row.name(), line.what);
    }
    out + &legend(&Vec::from_iter(&figures.lines))
}

/// The table of the README: the range of the throughput's ratios at each durability, and the number of cases that each broker wins.
pub fn short_table(figures: &Figures) -> String {
    let [rates, latencies] = [RATE, P99].map(|unit| lines(figures, Contender::Kafka, unit));
    let mut out = "| durability | throughput, local disk | throughput, cloud disk | throughput: won, drawn, lost | p99: won, drawn, lost |\n\
                   |---|---|---|---|---|\n"
        .to_owned();
    for (index, (column, _)) in COLUMNS.iter().enumerate() {
        let of_disks = |lines: &[Line<'_>]| {
            [index, index + COLUMNS.len()]
                .map(|panel| Vec::from_iter(lines.iter().filter_map(|line| line.cells[panel].ratio())))
        };
        let cases = |lines: &[Line<'_>], lead: fn(f64) -> f64| {
            let leads = Vec::from_iter(of_disks(lines).concat().into_iter().map(lead));
            let won = leads.iter().filter(|lead| **lead > DRAW_MAX).count();
            let lost = leads.iter().filter(|lead| lead.recip() > DRAW_MAX).count();
            format!("{won}, {}, {lost}", leads.len() - won - lost)
        };
        out += &format!(
            "| {column} | {} | {} | {} |\n",
            of_disks(&rates).map(range).join(" | "),
            cases(&rates, |ratio| ratio),
            cases(&latencies, f64::recip)
        );
    }
    let cells = rates.iter().chain(&latencies).flat_map(|line| &line.cells);
    let is_cold = |figure: &&Figure| figure.has(Contender::Kafka, Mark::Unsteady);
    match cells.filter_map(|cell| cell.theirs).filter(is_cold).count() {
        0 => {}
        count => {
            out +=
                &format!("\nIn {count} of these cases Kafka was still warming up, and may become faster.\n")
        }
    }
    out
}

/// Rounds down, so that the table never claims more than was measured.
fn range(ratios: Vec<f64>) -> String {
    let mut ratios = Vec::from_iter(ratios.iter().map(|ratio| (ratio * 10.0).floor() / 10.0));
    ratios.sort_by(f64::total_cmp);
    let ends = ratios.first().zip(ratios.last());
    ends.map_or("-".to_owned(), |(low, high)| {
        format!("{low:.1} to {high:.1} × Kafka")
    })
}

/// The figure by which a user judges each load. No throughput is left out, nor is the p99 that is worst for ringlog.
pub fn headlines(figures: &Figures, rival: Contender) -> Vec<Line<'_>> {
    let highest = |line: &Line<'_>| line.cells.iter().filter_map(Cell::ratio).fold(0.0, f64::max);
    let mut latencies = lines(figures, rival, P99);
    let worst = latencies.iter().map(highest).fold(0.0, f64::max);
    latencies.retain(|line| line.row.is_paced() || highest(line) == worst);
    let mut shown = lines(figures, rival, RATE);
    shown.extend(latencies);
    shown.extend(lines(figures, rival, TIME));
    shown
}

fn lines<'a>(figures: &'a Figures, rival: Contender, unit: &str) -> Vec<Line<'a>> {
    let is_compared = |row: Row| row.stage().is_some() || row == Row::Recover;
    let mut lines: Vec<Line<'a>> = Vec::new();
    for figure in &figures.lines {
        let (row, what) = (figure.case.row, figure.what.as_str());
        if figure.unit != unit || !is_compared(row) || lines.iter().any(|line| line.what == what) {
            continue;
        }
        let cell = |disk, column: Option<Durability>| {
            let find = |durability| {
                figures.find(
                    Case {
                        row,
                        disk,
                        durability,
                    },
                    what,
                    unit,
                )
            };
            let of = |who| find(column).or_else(|| find(column.or(Some(Durability::default_of(who)))));
            Cell {
                ours: of(Contender::Ringlog),
                theirs: of(rival),
                rival,
            }
        };
        let cells = Disk::ALL.map(|disk| COLUMNS.map(|(_, column)| cell(disk, column)));
        lines.push(Line {
            row,
            what,
            unit: figure.unit,
            cells: cells.into_iter().flatten().collect(),
        });
    }
    lines.sort_by_key(|line| line.row);
    lines
}

fn table(lines: &[Line<'_>]) -> String {
    let name = |line: &Line<'_>| match line.unit {
        TIME => format!("`{}`: {}", line.row.name(), line.what),
        _ => format!("`{}`", line.row.name()),
    };
    let headings = Disk::ALL.map(|disk| COLUMNS.map(|(column, _)| format!("{} disk: {column}", disk.name())));
    let headings = headings.as_flattened();
    let mut out = format!(
        "| load | unit | {} |\n|{}\n",
        headings.join(" | "),
        "---|".repeat(headings.len() + 2)
    );
    for line in lines {
        let cells: Vec<String> = line.cells.iter().map(Cell::text).collect();
        out += &format!("| {} | {} | {} |\n", name(line), line.unit, cells.join(" | "));
    }
    out
}

/// A sentence for each disk, as measured without a broker.
fn disks(figures: &Figures) -> String {
    let sentence = |disk: Disk| {
        let case = Case {
            disk,
            ..Row::Disk.into()
        };
        let median = |what, unit| figures.find(case, what, unit)?.median(Contender::Ringlog);
        Some(format!(
            "Without a broker, the {} disk fsyncs {} MB/s in writes of 64 KiB, and one write of 4 KiB in {} ms.\n",
            disk.name(),
            number(median(DISK_RATE, RATE)?),
            number(median(DISK_LATENCY, "p50 us")? / 1e3)
        ))
    };
    Disk::ALL.into_iter().filter_map(sentence).collect()
}

fn legend_of<'a>(lines: impl Iterator<Item = &'a Line<'a>>) -> String {
    let cells = lines.flat_map(|line| &line.cells);
    legend(&Vec::from_iter(
        cells.flat_map(|cell| [cell.ours, cell.theirs]).flatten(),
    ))
}

impl Cell<'_> {
    pub fn ratio(&self) -> Option<f64> {
        let theirs = self.theirs?.median(self.rival).filter(|median| *median > 0.0)?;
        Some(self.ours?.median(Contender::Ringlog)? / theirs)
    }

    /// The marks of both figures, as plain text.
    pub fn signs(&self) -> String {
        let signs = self
            .sides()
            .map(|(figure, who)| figure.map(|figure| figure.signs(who)));
        signs.into_iter().flatten().collect()
    }

    /// The ratio, then both medians. A dash stands for a measurement that is missing.
    fn text(&self) -> String {
        let medians = self.sides().map(|(figure, who)| figure?.cell(who));
        if medians == [None, None] {
            return String::new();
        }
        let both = medians.map(|median| median.unwrap_or("-".to_owned())).join(" / ");
        match self.ratio() {
            _ if self.theirs.is_some_and(|figure| figure.is_marked(Mark::Stalled)) => {
                format!("void ({both})")
            }
            Some(ratio) => format!("**{}** ({both})", number(ratio)),
            None => both,
        }
    }

    fn sides(&self) -> [(Option<&Figure>, Contender); 2] {
        [(self.ours, Contender::Ringlog), (self.theirs, self.rival)]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn add(figures: &mut Figures, row: Row, unit: &'static str, durability: Durability, values: [f64; 2]) {
        let case = Case {
            row,
            disk: Disk::Cloud,
            durability: Some(durability),
        };
        for (who, value) in [Contender::Ringlog, Contender::Kafka].into_iter().zip(values) {
            figures.add(case, row.name(), unit, who, value);
        }
    }

    /// With the wrong pair, the column of the defaults would flatter ringlog.
    #[test]
    fn the_defaults_set_our_fsync_against_the_page_cache_of_kafka() {
        let mut figures = Figures::default();
        add(
            &mut figures,
            Row::Small,
            RATE,
            Durability::PageCache,
            [400.0, 200.0],
        );
        add(&mut figures, Row::Small, RATE, Durability::Fsync, [100.0, 10.0]);
        figures.add(Row::Recover, "start", TIME, Contender::Ringlog, 70.0);
        let tables = tables(&figures, Contender::Kafka);
        for line in [
            "| `small` | MB/s |  |  |  | **2** (400 / 200) | **10** (100 / 10) | **0.5** (100 / 200) |",
            "| `recover`: start | ms |  |  | 70 / - |  |  |  |",
        ] {
            assert!(tables.lines().any(|found| found == line), "{tables}");
        }
    }

    /// The ratio of a row in which Kafka stalled would be a win that ringlog has not earned.
    #[test]
    fn a_void_row_shows_its_figures_without_a_ratio() {
        let mut figures = Figures::default();
        for row in [Row::Light, Row::Keys] {
            figures.add(row, "load", P99, Contender::Ringlog, 5.0);
            figures.add(row, "load", P99, Contender::Kafka, 500.0);
        }
        figures.mark(Row::Keys, "load", P99, Contender::Kafka, Mark::Stalled);
        let table = table_of_defaults(&figures, Contender::Kafka);
        assert_eq!(
            Vec::from_iter(table.lines().skip(2).take(2)),
            [
                "| `light` | load | **0.01** (5 / 500) |",
                "| `keys` | load | void (5 / 500\\#) |"
            ]
        );
    }

    #[test]
    fn the_readme_counts_a_small_lead_as_a_draw() {
        let mut figures = Figures::default();
        for (row, ours) in [
            (Row::Small, 5.9),
            (Row::Retention, 40.0),
            (Row::Spread6x15, 20.0),
            (Row::Backlog, 12.0),
        ] {
            for unit in [RATE, P99] {
                add(&mut figures, row, unit, Durability::Fsync, [ours, 10.0]);
            }
        }
        assert_eq!(
            short_table(&figures).lines().nth(3),
            Some("| both fsync | - | 0.5 to 4.0 × Kafka | 2, 1, 1 | 1, 1, 2 |")
        );
    }

    #[test]
    fn the_chart_shows_the_light_load_and_the_worst_latency() {
        let mut figures = Figures::default();
        for (row, ours) in [(Row::Small, 2.0), (Row::Spread1000x2, 9.0), (Row::Light, 1.0)] {
            add(&mut figures, row, P99, Durability::Fsync, [ours, 3.0]);
        }
        let shown = headlines(&figures, Contender::Kafka);
        assert_eq!(
            Vec::from_iter(shown.iter().map(|line| line.what)),
            ["1000x2", "light"]
        );
    }
}
