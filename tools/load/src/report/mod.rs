//! `ringlog bench report`: one HTML page, without scripts or other files, that shows the results of runs side by side.

mod chart;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use clap::Args;
use cli::output::number;
use cli::{CliError, output};
use maud::{DOCTYPE, Markup, PreEscaped, html};
use serde_json::Value;

use self::chart::{Axis, Line};

/// style.css has a colour for each.
const RUNS_MAX: usize = 6;

#[derive(Debug, Args)]
pub struct Report {
    /// Up to six files with the output of `ringlog bench run --json`, or of `produce`, `consume`, `latency` or `transactions`.
    #[arg(value_name = "RESULT", required = true, num_args = 1..=RUNS_MAX)]
    results: Vec<PathBuf>,
    /// Write the page to this file instead of standard output.
    #[arg(long, short = 'o', value_name = "FILE")]
    output: Option<PathBuf>,
}

struct Measured {
    name: String,
    json: Value,
}

impl Report {
    pub fn run(self) -> Result<(), CliError> {
        let runs: Vec<_> = self
            .results
            .iter()
            .map(|path| read(path))
            .collect::<Result<_, _>>()?;
        let page = page(&runs).into_string();
        match self.output {
            Some(path) => std::fs::write(&path, page).map_err(|source| CliError::Write { path, source }),
            None => {
                output::export(&page);
                Ok(())
            }
        }
    }
}

/// The file may also have the lines of standard error.
fn read(path: &Path) -> Result<Measured, CliError> {
    let bytes = std::fs::read(path).map_err(|source| CliError::File {
        path: path.to_owned(),
        source,
    })?;
    let text = String::from_utf8_lossy(&bytes);
    let text = text.trim_start_matches('\u{feff}');
    let mut candidates = std::iter::once(text)
        .chain(text.lines())
        .flat_map(serde_json::from_str::<Value>);
    let json = candidates.find(|json| json["series"].is_array() && json["settings"].is_object());
    let why = "it is no result of `ringlog bench --json` with a series, in UTF-8";
    Ok(Measured {
        name: path.with_extension("").display().to_string(),
        json: json.ok_or_else(|| CliError::Usage(format!("{}: {why}", path.display())))?,
    })
}

fn page(runs: &[Measured]) -> Markup {
    let own: Vec<&Value> = runs.iter().map(|run| &run.json).collect();
    let consumers: Vec<&Value> = own.iter().map(|json| &json["consumers"]).collect();
    let latencies: BTreeSet<&str> = own
        .iter()
        .filter_map(|json| json["settings"]["latency"].as_str())
        .collect();
    let has_consumers = consumers.iter().any(|json| json.is_object());
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { "Benchmark results" }
                style { (PreEscaped(include_str!("style.css"))) }
            }
            body {
                h1 { "Benchmark results" }
                p.legend { @for (at, run) in runs.iter().enumerate() { span class={"run" (at)} { (run.name) } " " } }
                @for run in runs {
                    @if let Some(why) = run.json["failure"].as_str() { p.marked { "The run " (run.name) " has failed: " (why) } }
                }
                @if has_consumers { h2 { "Producers" } }
                (part(runs, &own, &Vec::from_iter(latencies).join(", or ")))
                @if has_consumers {
                    h2 { "Consumers" }
                    (part(runs, &consumers, "send to arrival"))
                }
                h2 { "Settings" }
                p { "The marked rows differ." }
                (table(runs, settings(&own)))
            }
        }
    }
}

/// The figures and charts of one side of the runs.
fn part(runs: &[Measured], parts: &[&Value], latency: &str) -> Markup {
    let over_time = |key: &str, scale: fn(f64) -> f64| -> Vec<Line> {
        let point = |point: &Value| Some((point["end_s"].as_f64()?, scale(point[key].as_f64()?)));
        parts
            .iter()
            .map(|part| whole_intervals(part).iter().map(point).collect())
            .collect()
    };
    let percentile = |point: &Value| {
        Some((
            -(1.0 - point[0].as_f64()? / 100.0).log10(),
            logarithm(point[1].as_f64()?),
        ))
    };
    let curve = |part: &&Value| {
        list(&part["histogram"]["percentiles_us"])
            .iter()
            .map(percentile)
            .collect()
    };
    let curves: Vec<Line> = parts.iter().map(curve).collect();
    let (throughput, p99) = (over_time("mb_per_s", |mb| mb), over_time("p99_us", logarithm));
    let seconds = Axis::linear(chart::range(&throughput, |point| point.0).1);
    let seconds = (&seconds, "seconds, with the warm-up");
    let nines = Axis::powers(0.0, chart::range(&curves, |point| point.0).1, |nines| {
        let digits = (nines - 2).max(0) as usize;
        format!("{:.digits$}", 100.0 - 100.0 * 0.1f64.powi(nines))
    });
    let times = |lines: &[Line]| {
        let (low, high) = chart::range(lines, |point| point.1);
        Axis::powers(low, high, |power| {
            number::micros(10f64.powi(power)).replace(".00", "")
        })
    };
    let megabytes = Axis::linear(chart::range(&throughput, |point| point.1).1);
    html! {
        section {
            (chart::draw("Throughput, MB/s", seconds, &megabytes, &throughput))
            (chart::draw(&format!("Latency: {latency}"), (&nines, "percentile"), &times(&curves), &curves))
            (chart::draw("p99 of each interval", seconds, &times(&p99), &p99))
            div { (table(runs, figures(parts))) }
        }
    }
}

/// The moment in which a run collects its last answers has no meaningful rate.
fn whole_intervals(part: &Value) -> &[Value] {
    let end = |point: &Value| point["end_s"].as_f64().unwrap_or(0.0);
    match list(&part["series"]) {
        [whole @ .., last]
            if whole
                .last()
                .is_some_and(|before| end(last) - end(before) < end(&whole[0]) / 2.0) =>
        {
            whole
        }
        all => all,
    }
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn logarithm(us: f64) -> f64 {
    us.max(1.0).log10()
}

/// A name, a cell for each run, and whether the row is marked.
type Row = (String, Vec<String>, bool);

fn figures(parts: &[&Value]) -> Vec<Row> {
    let count: fn(f64) -> String = |count| number::grouped(count.round() as u64);
    let rows = [
        ("records/s", "records_per_s", count),
        ("MB/s", "mb_per_s", |mb| format!("{mb:.1}")),
        ("p50", "p50_us", number::micros),
        ("p95", "p95_us", number::micros),
        ("p99", "p99_us", number::micros),
        ("p99.9", "p999_us", number::micros),
        ("max", "max_us", number::micros),
        ("failed records", "errors", count),
        ("unsent records", "unsent", count),
    ];
    let row = |(name, key, show): (&str, &str, fn(f64) -> String)| {
        let values = parts.iter().map(|part| part[key].as_f64());
        let is_loss = name.ends_with("records") && values.clone().any(|value| value > Some(0.0));
        (
            name.to_owned(),
            values.map(|value| value.map_or("-".to_owned(), show)).collect(),
            is_loss,
        )
    };
    rows.map(row).into()
}

fn settings(runs: &[&Value]) -> Vec<Row> {
    let of_runs: Vec<_> = runs.iter().map(|json| &json["settings"]).collect();
    let of_workloads = of_runs.iter().map(|settings| &settings["workload"]).collect();
    let cell = |value: &Value| match value {
        Value::Null => "-".to_owned(),
        Value::String(text) => text.clone(),
        Value::Array(texts) => Vec::from_iter(texts.iter().filter_map(Value::as_str)).join(", "),
        other => other.to_string(),
    };
    let mut rows = Vec::new();
    for objects in [of_workloads, of_runs] {
        let keys = objects
            .iter()
            .filter_map(|object| object.as_object())
            .flat_map(|object| object.keys());
        let keys: BTreeSet<_> = keys
            .filter(|key| !["workload", "started_unix_ms"].contains(&key.as_str()))
            .collect();
        for key in keys {
            let cells: Vec<String> = objects.iter().map(|object| cell(&object[key])).collect();
            let differs = cells.iter().any(|cell| Some(cell) != cells.first());
            rows.push((key.clone(), cells, differs));
        }
    }
    rows
}

fn table(runs: &[Measured], rows: Vec<Row>) -> Markup {
    html! {
        table {
            thead { tr { th {} @for (at, run) in runs.iter().enumerate() { th class={"run" (at)} { (run.name) } } } }
            tbody {
                @for (name, cells, is_marked) in rows {
                    tr.marked[is_marked] { th { (name) } @for cell in cells { td { (cell) } } }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tally::Tally;
    use reactor::Instant;
    use serde_json::json;

    #[test]
    fn the_page_has_a_line_for_each_run_and_keeps_names_as_text() {
        let second = |seconds: u64| Instant::from_nanos(seconds * 1_000_000_000);
        let mut tally = Tally::new(second(0));
        for at in 0..3 {
            tally.completed(second(at), second(at + 1), 100, 2_000_000);
            tally.close_interval(second(0), second(at), second(at + 1), None);
        }
        let run = |name: &str, figures: Value, acks: &str| Measured {
            name: name.to_owned(),
            json: crate::flags::merged([
                figures,
                json!({"settings": {"acks": acks, "workload": {"name": "<b>"}}}),
            ]),
        };
        let damaged = json!({"failure": "<b>", "series": [7, {"end_s": 1e300, "mb_per_s": -1}], "histogram": {"percentiles_us": [[100, 0], []]}});
        let runs = [
            run("<script>", tally.result(None).to_json(), "all"),
            run("odd", damaged, "1"),
        ];
        let page = page(&runs[..1]).into_string();
        assert!(
            page.contains("<g class=\"run0\">\n<polyline points=\"225,10 377,10 530,10\"/>"),
            "{page}"
        );
        let page = super::page(&runs).into_string();
        assert_eq!(page.matches("<g ").count(), 6);
        assert!(page.contains("The run odd has failed: &lt;b&gt;"), "{page}");
        assert!(
            page.contains(r#"<tr class="marked"><th>acks</th><td>all</td><td>1</td>"#),
            "{page}"
        );
        assert!(!page.contains("<script") && !page.contains("<b>") && !page.contains("NaN"));
    }
}
