//! The matrix has an entry for each figure at each durability, with its ratio. It is the format of the published figures.

use std::path::Path;

use serde::{Deserialize, Serialize};

use super::broker::Contender;
use super::case::{Case, Durability};
use super::figures::{Figure, Figures, Mark, number};
use super::options::Options;
use crate::shell::Done;

pub const NEITHER_FSYNCS: &str = "neither fsyncs";
pub const BOTH_FSYNC: &str = "both fsync";
/// ringlog fsyncs, and Kafka does not.
pub const DEFAULTS: &str = "defaults";

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Entry {
    pub set: String,
    pub row: String,
    pub shards: usize,
    pub disk: String,
    pub durability: String,
    pub load: String,
    pub unit: String,
    /// The medians over the rounds.
    pub ringlog: Option<f64>,
    #[serde(rename = "kafka")]
    pub rival: Option<f64>,
    pub ratio: Option<f64>,
    /// The marks of both brokers, in words.
    pub remarks: String,
    /// The values of the rounds, separated by spaces.
    pub ringlog_rounds: String,
    #[serde(rename = "kafka_rounds")]
    pub rival_rounds: String,
    pub build: String,
}

/// The entries of a run, ordered by case. `build` is ringlog's version.
pub fn entries(figures: &Figures, options: &Options, build: &str) -> Vec<Entry> {
    let rival = options.rival();
    let mut lines = Vec::from_iter(&figures.lines);
    lines.sort_by_key(|figure| figure.case);
    let mut entries = Vec::new();
    for ours in lines {
        let mut add = |durability: &str, theirs| {
            entries.push(Entry {
                set: options.suite.name().to_owned(),
                shards: options.shards,
                durability: durability.to_owned(),
                build: build.to_owned(),
                ..compared(ours, theirs, rival)
            });
        };
        match ours.case.durability {
            None => add(DEFAULTS, ours),
            Some(Durability::PageCache) => add(NEITHER_FSYNCS, ours),
            Some(Durability::Fsync) => {
                add(BOTH_FSYNC, ours);
                let without_fsync = Case {
                    durability: Some(Durability::PageCache),
                    ..ours.case
                };
                if rival == Contender::Kafka
                    && let Some(theirs) = figures.find(without_fsync, &ours.what, ours.unit)
                {
                    add(DEFAULTS, theirs);
                }
            }
        }
    }
    entries
}

fn compared(ours: &Figure, theirs: &Figure, rival: Contender) -> Entry {
    let sides = [(ours, Contender::Ringlog), (theirs, rival)];
    let medians = sides.map(|(figure, who)| figure.median(who));
    let [ringlog_rounds, rival_rounds] = sides.map(|(figure, who)| {
        let values = figure.rounds(who).into_iter();
        Vec::from_iter(values.map(|value| rounded(value).to_string())).join(" ")
    });
    let marks = Vec::from_iter(sides.into_iter().flat_map(|(figure, who)| {
        let marks = Mark::ALL.into_iter().filter(move |mark| figure.has(who, *mark));
        marks.map(move |mark| (who, mark))
    }));
    let ratio = match medians {
        _ if marks.iter().any(|(_, mark)| mark.prevents_ratio()) => None,
        [Some(ours), Some(theirs)] if theirs > 0.0 => Some(rounded(ours / theirs)),
        _ => None,
    };
    let remarks = marks.iter().map(|(who, mark)| mark.remark(who.name()));
    Entry {
        row: ours.case.row.name().to_owned(),
        disk: ours.case.disk.name().to_owned(),
        load: ours.what.clone(),
        unit: ours.unit.to_owned(),
        ringlog: medians[0].map(rounded),
        rival: medians[1].map(rounded),
        ratio,
        remarks: Vec::from_iter(remarks).join("; "),
        ringlog_rounds,
        rival_rounds,
        ..Entry::default()
    }
}

/// Keeps three significant digits.
fn rounded(value: f64) -> f64 {
    format!("{value:.2e}").parse().unwrap_or(value)
}

/// A figure for a table. A dash stands for a missing one.
pub fn cell(value: Option<f64>) -> String {
    value.map_or_else(|| "-".to_owned(), number)
}

/// All entries as markdown, with the values of their rounds.
pub fn table(entries: &[Entry], rival: Contender) -> String {
    let mut out = format!(
        "| row | load | unit | ringlog | {} | ratio | remarks |\n|---|---|---|---|---|---|---|\n",
        rival.name()
    );
    let with_rounds = |median, rounds: &str| match rounds.contains(' ') {
        true => format!("{} ({rounds})", cell(median)),
        false => cell(median),
    };
    for entry in entries {
        let cells = [
            format!("{}, {} disk, {}", entry.row, entry.disk, entry.durability),
            entry.load.clone(),
            entry.unit.clone(),
            with_rounds(entry.ringlog, &entry.ringlog_rounds),
            with_rounds(entry.rival, &entry.rival_rounds),
            cell(entry.ratio),
            entry.remarks.clone(),
        ];
        out += &format!("| {} |\n", cells.join(" | "));
    }
    out
}

/// Replaces the entries of each row that `new` has on a disk, so that one row can be measured again.
pub fn merge(entries: &mut Vec<Entry>, new: Vec<Entry>) {
    let key = |entry: &Entry| [entry.set.clone(), entry.row.clone(), entry.disk.clone()];
    entries.retain(|old| new.iter().all(|entry| key(entry) != key(old)));
    entries.extend(new);
    entries.sort_by_key(key);
}

pub fn read(path: &Path) -> Done<Vec<Entry>> {
    csv::Reader::from_path(path)
        .and_then(|mut file| file.deserialize().collect())
        .map_err(|why| format!("{}: {why}", path.display()))
}

pub fn write(path: &Path, entries: &[Entry]) -> Done {
    let written = csv::Writer::from_path(path).and_then(|mut file| {
        entries.iter().try_for_each(|entry| file.serialize(entry))?;
        Ok(file.flush()?)
    });
    written.map_err(|why| format!("{}: {why}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::super::figures::RATE;
    use super::super::row::Row;
    use super::*;

    fn add(figures: &mut Figures, case: Case, ours: &[f64], theirs: &[f64]) {
        for (who, values) in [(Contender::Ringlog, ours), (Contender::Kafka, theirs)] {
            for value in values {
                figures.add(case, "1,000 a second", RATE, who, *value);
            }
        }
    }

    fn entries_of(figures: &Figures) -> Vec<Entry> {
        entries(figures, &Options::parse(&[]).expect("the defaults"), "build")
    }

    /// One lucky round must not decide a ratio.
    #[test]
    fn ratios_compare_medians() {
        let cases: [(&[f64], &[f64], _); 4] = [
            (&[900.0, 1.0, 800.0], &[500.0], Some(1.6)),
            (&[700.0], &[400.0, 600.0], Some(1.4)),
            (&[700.0], &[0.0], None),
            (&[], &[1.0], None),
        ];
        for (ours, theirs, ratio) in cases {
            let mut figures = Figures::default();
            add(&mut figures, Row::Small.into(), ours, theirs);
            assert_eq!(entries_of(&figures)[0].ratio, ratio);
        }
    }

    /// With the wrong pair, the defaults would flatter ringlog.
    #[test]
    fn the_defaults_set_our_fsync_against_the_page_cache_of_kafka() {
        let mut figures = Figures::default();
        for (durability, ours, theirs) in [
            (Durability::PageCache, 400.0, 200.0),
            (Durability::Fsync, 100.0, 10.0),
        ] {
            let case = Case {
                durability: Some(durability),
                ..Row::Small.into()
            };
            add(&mut figures, case, &[ours], &[theirs]);
        }
        let entries = entries_of(&figures);
        let ratios = entries.iter().map(|entry| (&*entry.durability, entry.ratio));
        assert_eq!(
            Vec::from_iter(ratios),
            [
                (NEITHER_FSYNCS, Some(2.0)),
                (BOTH_FSYNC, Some(10.0)),
                (DEFAULTS, Some(0.5))
            ]
        );
    }

    /// The ratio to a Kafka that is cold, stalled or behind its rate would be a win that ringlog has not earned.
    #[test]
    fn a_run_that_is_no_fair_comparison_has_figures_but_no_ratio() {
        for (mark, marked_rounds, ratio, remarks) in [
            (Mark::Overloaded, 1, None, "Kafka did not keep the rate"),
            (
                Mark::Stalled,
                1,
                None,
                "Kafka stalled beside idle cores and disks",
            ),
            (Mark::Unsteady, 1, Some(0.5), ""),
            (Mark::Unsteady, 2, None, "Kafka was still warming up"),
            (
                Mark::Saturated,
                2,
                Some(0.5),
                "the load's core was full with Kafka",
            ),
        ] {
            let mut figures = Figures::default();
            add(&mut figures, Row::Keys.into(), &[1.5], &[2.0, 3.0, 4.0]);
            for _ in 0..marked_rounds {
                figures.mark(Row::Keys, "1,000 a second", RATE, Contender::Kafka, mark);
            }
            let entry = entries_of(&figures).remove(0);
            assert_eq!((entry.rival, entry.ratio), (Some(3.0), ratio), "{mark:?}");
            assert_eq!(entry.remarks, remarks);
        }
    }

    #[test]
    fn a_new_run_replaces_only_its_rows_in_the_file() {
        let run = |rows: &[Row], value| {
            let mut figures = Figures::default();
            for row in rows {
                add(&mut figures, (*row).into(), &[value, 0.012345], &[]);
            }
            entries_of(&figures)
        };
        let file = tempfile::NamedTempFile::new().expect("a file");
        write(file.path(), &run(&[Row::Keys, Row::Small], 1.0)).expect("written");
        let mut stored = read(file.path()).expect("read");
        merge(&mut stored, run(&[Row::Keys], 2.0));
        assert_eq!(stored, [run(&[Row::Keys], 2.0), run(&[Row::Small], 1.0)].concat());
    }

    #[test]
    fn the_table_has_medians_rounds_and_ratios() {
        let mut figures = Figures::default();
        add(&mut figures, Row::Small.into(), &[30.0, 10.0, 20.0], &[40.0]);
        assert_eq!(
            table(&entries_of(&figures), Contender::Kafka).lines().nth(2),
            Some("| small, local disk, defaults | 1,000 a second | MB/s | 20 (30 10 20) | 40 | 0.5 |  |")
        );
    }
}
