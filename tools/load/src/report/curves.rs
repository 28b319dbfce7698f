//! The charts of one side of the runs: of their producers, or of their consumers.

use maud::{Html, html};
use serde_json::Value;

use super::axis::{Axis, nines};
use super::chart::{Chart, Line, Shade, range};
use super::list;

/// `sides` has the figures of each run. `latency` names the start and the end of what was timed.
pub fn draw(sides: &[&Value], latency: &str) -> Html {
    let lines = |line: &dyn Fn(&Value) -> Line| Vec::from_iter(sides.iter().map(|side| line(side)));
    let throughput = lines(&|side| steps(side, "mb_per_s", |mb| mb));
    let p99 = lines(&|side| steps(side, "p99_us", logarithm));
    let max = lines(&|side| steps(side, "max_us", logarithm));
    let (backlog, curves) = (lines(&backlog), lines(&percentiles));
    let (seconds, shades) = (
        Axis::seconds(range(&throughput, |point| point.0).1),
        shades(sides),
    );
    let linear = |lines: &[Line]| Axis::linear(range(lines, |point| point.1).1);
    let latencies = |lines: &[Line]| {
        let (low, high) = range(lines, |point| point.1);
        Axis::latencies(low, high)
    };
    let over_time = |title: &str, y: Axis, lines: &[Line]| {
        let (x_name, x, shades) = ("seconds", &seconds, &shades[..]);
        Chart {
            title,
            x_name,
            x,
            y,
            lines,
            shades,
        }
        .draw()
    };
    let distribution = Chart {
        title: &format!("Latency: {latency}"),
        x_name: "percentile",
        x: &Axis::percentiles(range(&curves, |point| point.0).1),
        y: latencies(&curves),
        lines: &curves,
        shades: &[],
    };
    html! {
        div.charts {
            (over_time("Throughput, MB/s", linear(&throughput), &throughput))
            (over_time("p99 latency of each interval", latencies(&p99), &p99))
            (distribution.draw())
            @if backlog.iter().flatten().any(Option::is_some) {
                (over_time("Backlog, records", linear(&backlog), &backlog))
            } @else {
                (over_time("Highest latency of each interval", latencies(&max), &max))
            }
        }
    }
}

/// A value is the same for its whole interval. A slope between two intervals would soften a stall.
fn steps(side: &Value, key: &str, scale: fn(f64) -> f64) -> Line {
    let step = |(from, until, interval): (f64, f64, &Value)| {
        [from, until].map(|time| Some((time, scale(interval[key].as_f64()?))))
    };
    intervals(side).into_iter().flat_map(step).collect()
}

fn backlog(side: &Value) -> Line {
    let point = |(_, until, interval): (f64, f64, &Value)| Some((until, interval["backlog"].as_f64()?));
    let line = Vec::from_iter(intervals(side).into_iter().map(point));
    let start = line.first().copied().flatten().map(|_| (0.0, 0.0));
    [vec![start], line].concat()
}

fn percentiles(side: &Value) -> Line {
    let point = |pair: &Value| Some((nines(pair[0].as_f64()?), logarithm(pair[1].as_f64()?)));
    list(&side["histogram"]["percentiles_us"])
        .iter()
        .map(point)
        .collect()
}

/// Each interval with its start and its end. The moment in which a run collects its last answers has no meaningful rate.
fn intervals(side: &Value) -> Vec<(f64, f64, &Value)> {
    let mut all: Vec<(f64, f64, &Value)> = Vec::new();
    for interval in list(&side["series"]) {
        let from = all.last().map_or(0.0, |(_, until, _)| *until);
        all.extend(interval["end_s"].as_f64().map(|until| (from, until, interval)));
    }
    if let [.., (before, from, _), (_, until, _)] = all[..]
        && until - from < (from - before) / 10.0
    {
        all.pop();
    }
    all
}

fn shades(sides: &[&Value]) -> Vec<Shade> {
    let all = sides.iter().flat_map(|side| intervals(side));
    let warmups = all.filter(|(_, _, interval)| interval["is_warmup"] == true);
    let warmup = warmups.map(|(_, until, _)| until).reduce(f64::max);
    let stalls = sides.iter().enumerate().flat_map(|(run, side)| {
        stalls(side)
            .into_iter()
            .map(move |(from, until)| Shade::Stall { run, from, until })
    });
    warmup
        .map(|until| Shade::Warmup { until })
        .into_iter()
        .chain(stalls)
        .collect()
}

/// Results up to 0.6.0 have no list of stalls. In them, a stall is the intervals without a latency. That does not hold for the
/// consumers of a workload, which have no settings of their own: they may have paused for a backlog.
pub fn stalls(side: &Value) -> Vec<(f64, f64)> {
    if let Some(listed) = side["stalls_s"].as_array() {
        return listed
            .iter()
            .filter_map(|pair| pair[0].as_f64().zip(pair[1].as_f64()))
            .collect();
    }
    let mut stalls: Vec<(f64, f64)> = Vec::new();
    for (from, until, interval) in intervals(side) {
        if interval["p99_us"].is_null() && side["settings"].is_object() {
            let continued = stalls.pop_if(|last| last.1 == from);
            stalls.push((continued.map_or(from, |last| last.0), until));
        }
    }
    stalls
}

fn logarithm(us: f64) -> f64 {
    us.max(1.0).log10()
}
