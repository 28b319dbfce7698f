//! The parts of the matrix that the documents show: ten figures in words, and the range of all ratios of a single broker.

use super::case::Disk;
use super::figures::{CORES, P50, P99, RATE, TIME};
use super::matrix::{BOTH_FSYNC, DEFAULTS, Entry, NEITHER_FSYNCS, cell};
use super::row::Row;
use super::suite::Suite;

/// Up to this factor, the noise of the machine can explain a lead.
const DRAW_MAX: f64 = 1.25;

/// A figure of the matrix, with its name for readers.
struct Choice {
    suite: Suite,
    durability: &'static str,
    row: Row,
    unit: &'static str,
    name: &'static str,
    is_in_readme: bool,
}

/// The losses belong here as much as the wins.
#[rustfmt::skip]
const CHOICES: [Choice; 10] = {
    const fn of(suite: Suite, durability: &'static str, row: Row, unit: &'static str, name: &'static str) -> Choice {
        Choice { suite, durability, row, unit, name, is_in_readme: false }
    }
    const fn in_readme(choice: Choice) -> Choice {
        Choice { is_in_readme: true, ..choice }
    }
    use {Row::*, Suite::{Replicas, Summary}};
    [
        in_readme(of(Replicas, DEFAULTS, Steady, CORES, "CPU time at 20,000 records/s")),
        in_readme(of(Replicas, DEFAULTS, Steady, P99, "p99 latency at 20,000 records/s")),
        of(Replicas, DEFAULTS, Steady, P50, "median latency at 20,000 records/s"),
        in_readme(of(Replicas, DEFAULTS, Light, P50, "median latency at 1,000 records/s")),
        of(Summary, DEFAULTS, Spread6x15, RATE, "throughput, 16 KiB batches to 6 partitions"),
        of(Summary, DEFAULTS, Spread100x15, RATE, "throughput, 16 KiB batches to 100 partitions"),
        of(Summary, DEFAULTS, Spread100x63, RATE, "throughput, 64 KiB batches to 100 partitions"),
        of(Summary, DEFAULTS, Recover, TIME, "restart after kill -9"),
        in_readme(of(Summary, BOTH_FSYNC, Spread100x15, RATE, "throughput, 16 KiB batches to 100 partitions")),
        in_readme(of(Summary, BOTH_FSYNC, Light, P99, "p99 latency at 2,000 records/s")),
    ]
};

pub struct Headline {
    choice: &'static Choice,
    /// Without figures, if the matrix lacks it.
    pub entry: Entry,
}

pub fn headlines(entries: &[Entry]) -> Vec<Headline> {
    let headline = |choice: &'static Choice| {
        // A restart runs only on the local disk, and follows the row's first start.
        let disk = choice.row.stage().map_or(Disk::Local, |_| Disk::Cloud);
        let wanted = [
            choice.suite.name(),
            choice.durability,
            choice.row.name(),
            choice.unit,
            disk.name(),
        ];
        let entry = entries.iter().rfind(|entry| {
            [
                &entry.set,
                &entry.durability,
                &entry.row,
                &entry.unit,
                &entry.disk,
            ] == wanted
        });
        Headline {
            choice,
            entry: entry.cloned().unwrap_or_default(),
        }
    };
    CHOICES.iter().map(headline).collect()
}

impl Headline {
    pub fn title(&self) -> &'static str {
        self.choice.name
    }

    pub fn conditions(&self) -> String {
        let brokers = match self.choice.suite {
            Suite::Replicas => "three replicas",
            _ => "one broker",
        };
        format!("{brokers}, {}", self.choice.durability)
    }

    pub fn lead(&self) -> Option<f64> {
        lead(&self.entry)
    }

    fn cells(&self) -> String {
        let unit = match self.choice.unit {
            P50 | P99 => "ms",
            CORES => "cores",
            unit => unit,
        };
        let [ours, theirs] = [self.entry.ringlog, self.entry.rival].map(cell);
        let result = match self.lead() {
            None => format!("no ratio: {}", self.entry.remarks),
            Some(lead) if lead > DRAW_MAX => format!("ringlog, {}", factor(lead)),
            Some(lead) if lead.recip() > DRAW_MAX => format!("**Kafka**, {}", factor(lead.recip())),
            Some(_) => "a draw".to_owned(),
        };
        format!("{} | {ours} {unit} | {theirs} {unit} | {result}", self.title())
    }
}

/// How many times ringlog is better. Below 1, Kafka is.
fn lead(entry: &Entry) -> Option<f64> {
    let ratio = entry.ratio.filter(|ratio| *ratio > 0.0)?;
    Some(if entry.unit == RATE { ratio } else { ratio.recip() })
}

pub fn factor(factor: f64) -> String {
    format!("{factor:.*}×", usize::from(factor < 10.0))
}

pub fn table(headlines: &[Headline]) -> String {
    let lines = headlines
        .iter()
        .map(|line| format!("| {} | {} |\n", line.conditions(), line.cells()));
    "| conditions | figure | ringlog | Kafka | better |\n|---|---|---|---|---|\n".to_owned()
        + &lines.collect::<String>()
}

pub fn of_readme(headlines: &[Headline], durability: &str) -> String {
    let shown = headlines
        .iter()
        .filter(|line| line.choice.is_in_readme && line.choice.durability == durability);
    let lines = shown.map(|line| format!("| {} |\n", line.cells()));
    "| | ringlog | Kafka | better |\n|---|---|---|---|\n".to_owned() + &lines.collect::<String>()
}

/// For each durability of a single broker: the range of the throughput's ratios, and the number of cases that each broker wins.
pub fn ranges(entries: &[Entry]) -> String {
    let mut out = "| durability | throughput, local disk | throughput, cloud disk | throughput: won, drawn, lost, no ratio | p99: won, drawn, lost, no ratio |\n\
                   |---|---|---|---|---|\n"
        .to_owned();
    for durability in [DEFAULTS, BOTH_FSYNC, NEITHER_FSYNCS] {
        let compared = |unit: &'static str| {
            let wanted = [Suite::Summary.name(), durability, unit];
            let all = entries.iter().filter(|entry| entry.row != Row::Disk.name());
            all.filter(move |entry| [&entry.set, &entry.durability, &entry.unit] == wanted)
        };
        let of_disks = Disk::ALL.map(|disk| {
            let on_disk = compared(RATE).filter(|entry| entry.disk == disk.name());
            range(on_disk.filter_map(|entry| entry.ratio).collect())
        });
        let cases = [RATE, P99].map(|unit| {
            let leads = Vec::from_iter(compared(unit).filter_map(lead));
            let won = leads.iter().filter(|lead| **lead > DRAW_MAX).count();
            let lost = leads.iter().filter(|lead| lead.recip() > DRAW_MAX).count();
            let void = compared(unit).count() - leads.len();
            format!("{won}, {}, {lost}, {void}", leads.len() - won - lost)
        });
        out += &format!(
            "| {durability} | {} | {} |\n",
            of_disks.join(" | "),
            cases.join(" | ")
        );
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

/// An entry of the cloud disk, in which Kafka has the figure 10.
#[cfg(test)]
pub fn example(suite: Suite, durability: &str, row: Row, unit: &str, ours: f64) -> Entry {
    Entry {
        set: suite.name().to_owned(),
        row: row.name().to_owned(),
        disk: Disk::Cloud.name().to_owned(),
        durability: durability.to_owned(),
        unit: unit.to_owned(),
        ringlog: Some(ours),
        rival: Some(10.0),
        ratio: Some(ours / 10.0),
        ..Entry::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_lead_is_a_draw_and_a_case_without_a_ratio_is_counted() {
        let mut entries = Vec::new();
        for ours in [5.9, 40.0, 20.0, 12.0, 99.0] {
            entries
                .extend([RATE, P99].map(|unit| example(Suite::Summary, BOTH_FSYNC, Row::Small, unit, ours)));
        }
        entries[8..].iter_mut().for_each(|entry| entry.ratio = None);
        assert_eq!(
            ranges(&entries).lines().nth(3),
            Some("| both fsync | - | 0.5 to 4.0 × Kafka | 2, 1, 1, 1 | 1, 1, 2, 1 |")
        );
    }

    /// A higher latency is a loss, and the README must say so.
    #[test]
    fn the_readme_names_the_better_broker() {
        let entries = [
            (Row::Steady, CORES, 5.0),
            (Row::Steady, P99, 11.0),
            (Row::Light, P50, 20.0),
        ]
        .map(|(row, unit, ours)| example(Suite::Replicas, DEFAULTS, row, unit, ours));
        let table = of_readme(&headlines(&entries), DEFAULTS);
        let results = table
            .lines()
            .skip(2)
            .map(|line| line.split_once("records/s | ").map(|(_, rest)| rest));
        assert_eq!(
            Vec::from_iter(results.flatten()),
            [
                "5 cores | 10 cores | ringlog, 2.0× |",
                "11 ms | 10 ms | a draw |",
                "20 ms | 10 ms | **Kafka**, 2.0× |"
            ]
        );
    }
}
