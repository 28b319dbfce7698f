//! The rows of the report's figures, each with its ratio to the first run.

use cli::output::number;
use maud::html;
use serde_json::Value;

use super::axis::nines;
use super::table::Row;
use super::{curves, list};

type Unit = fn(f64) -> String;

/// The rows that no run has a value for are left out.
#[derive(Default)]
struct Rows(Vec<Row>);

impl Rows {
    fn add(&mut self, name: &str, unit: Unit, of: &[&Value], value: impl Fn(&Value) -> Option<f64>) {
        let values = Vec::from_iter(of.iter().map(|json| value(json)));
        let cell = |(at, value): (usize, &Option<f64>)| {
            let ratio = value.zip(values[0]).map(|(value, first)| value / first);
            let ratio = ratio.filter(|ratio| at > 0 && ratio.is_normal());
            html! { (value.map_or("-".to_owned(), unit)) small.ratio { @if let Some(ratio) = ratio { (times(ratio)) } } }
        };
        if values.iter().any(Option::is_some) {
            self.0.push(Row {
                name: name.to_owned(),
                cells: values.iter().enumerate().map(cell).collect(),
                is_marked: false,
            });
        }
    }

    /// A marked row that appears only if a run has this fault.
    fn add_fault(&mut self, name: &str, unit: Unit, of: &[&Value], value: impl Fn(&Value) -> Option<f64>) {
        if of.iter().any(|json| value(json) > Some(0.0)) {
            self.add(name, unit, of, value);
            self.0
                .iter_mut()
                .rev()
                .take(1)
                .for_each(|row| row.is_marked = true);
        }
    }

    /// The rows that producers and consumers have alike.
    fn add_side(&mut self, sides: &[&Value]) {
        self.add("Records/s", count, sides, key("/records_per_s"));
        self.add("MB/s", |mb| format!("{mb:.1}"), sides, key("/mb_per_s"));
        for (name, pointer) in [
            ("p50", "/p50_us"),
            ("p95", "/p95_us"),
            ("p99", "/p99_us"),
            ("p99.9", "/p999_us"),
        ] {
            self.add(&format!("Latency, {name}"), number::micros, sides, key(pointer));
        }
        self.add("Latency, p99.99", number::micros, sides, p9999_us);
        self.add("Latency, max", number::micros, sides, key("/max_us"));
        self.add_fault("Stalled", seconds, sides, |side| {
            let listed = side["stalls_s"].is_array().then(|| curves::stalls(side));
            listed.map(|stalls| stalls.iter().fold(0.0, |sum, (from, until)| sum + until - from))
        });
        self.add_fault("Failed records", count, sides, key("/errors"));
        self.add_fault("Records left waiting", count, sides, key("/unsent"));
        self.add_fault("Duplicates", count, sides, key("/duplicates"));
    }
}

pub fn of_requests(runs: &[&Value]) -> Vec<Row> {
    let mut rows = Rows::default();
    rows.add_side(runs);
    for (name, pointer) in [("watched process", "/usage/watched_s"), ("load", "/usage/load_s")] {
        rows.add(&format!("CPU time for a GB, {name}"), seconds, runs, |run| {
            let bytes = run["bytes"].as_f64().filter(|bytes| *bytes > 0.0)?;
            Some(key(pointer)(run)? * 1e9 / bytes)
        });
    }
    rows.0
}

pub fn of_consumers(runs: &[&Value]) -> Vec<Row> {
    let mut rows = Rows::default();
    rows.add(
        "Time to drain the backlog",
        seconds,
        runs,
        key("/backlog/drained_s"),
    );
    rows.add("Time to build it", seconds, runs, key("/backlog/built_s"));
    rows.add_side(&Vec::from_iter(runs.iter().map(|run| &run["consumers"])));
    rows.0
}

fn key(pointer: &str) -> impl Fn(&Value) -> Option<f64> {
    move |json| json.pointer(pointer)?.as_f64()
}

/// Results up to 0.6.0 have this percentile only in their curve.
fn p9999_us(side: &Value) -> Option<f64> {
    let is_it = |pair: &&Value| {
        pair[0]
            .as_f64()
            .is_some_and(|percent| (nines(percent) - 4.0).abs() < 0.01)
    };
    let in_curve = list(&side["histogram"]["percentiles_us"]).iter().find(is_it);
    side["p9999_us"]
        .as_f64()
        .or(in_curve.and_then(|pair| pair[1].as_f64()))
}

fn count(count: f64) -> String {
    number::grouped(count.round() as u64)
}

fn seconds(seconds: f64) -> String {
    format!("{seconds:.2} s")
}

fn times(ratio: f64) -> String {
    let digits = (2.0 - ratio.log10().floor().max(0.0)).max(0.0) as usize;
    match ratio < 0.01 {
        true => "< ×0.01".to_owned(),
        false => format!("×{ratio:.digits$}"),
    }
}
