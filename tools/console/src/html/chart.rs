//! A chart of values over time, as SVG from the server.

use std::collections::BTreeMap;

use chart::{Scale, Svg};
use maud::{Html, html};
use operations::time;
use serde_json::{Value, json};

use super::{clock, zone};

/// The size of the drawing in its own units. The style sheet stretches it.
const WIDTH: f64 = 600.0;
const HEIGHT: f64 = 100.0;
/// A young chart still spans this time, so that two samples do not look like a trend.
const SPAN_MS_MIN: i64 = 60_000;

/// One line: moments in ascending order, in milliseconds since the epoch, with their values.
pub struct Series<'a> {
    pub label: &'a str,
    pub points: Vec<(i64, u64)>,
}

/// The legend shows the last value of each line. The style sheet has colours for six lines.
pub fn lines(title: &str, series: &[Series<'_>], unit: fn(u64) -> String) -> Html {
    draw(title, series, unit, round_up)
}

/// Like [`lines`], of ages in milliseconds.
pub fn ages(title: &str, series: &[Series<'_>]) -> Html {
    draw(title, series, super::age, round_up_age)
}

fn draw(title: &str, series: &[Series<'_>], unit: fn(u64) -> String, round_up: fn(u64) -> u64) -> Html {
    let points = || series.iter().flat_map(|series| &series.points);
    let end = points().map(|(ms, _)| *ms).max().unwrap_or_else(reactor::wall_ms);
    let start = points().map(|(ms, _)| *ms).fold(end - SPAN_MS_MIN, i64::min);
    let top = round_up(points().map(|(_, value)| *value).max().unwrap_or(0));
    let (times, values) = (
        Scale {
            values: (start as f64, end as f64),
            coordinates: (0.0, WIDTH),
        },
        Scale {
            values: (0.0, top as f64),
            coordinates: (HEIGHT, 0.0),
        },
    );
    let (x, y) = (
        |ms: i64| times.at(ms as f64),
        |value: u64| values.at(value as f64),
    );
    let mut svg = Svg::inline(
        (WIDTH, HEIGHT),
        &[("preserveAspectRatio", "none"), ("aria-hidden", "true")],
    );
    for height in [0.0, HEIGHT / 2.0, HEIGHT] {
        svg.line((0.0, height), (WIDTH, height), &[]);
    }
    for (at, line) in series
        .iter()
        .enumerate()
        .filter(|(_, line)| !line.points.is_empty())
    {
        let points = Vec::from_iter(line.points.iter().map(|(ms, value)| (x(*ms), y(*value))));
        svg.group(&format!("line-{}", at % 6), |svg| {
            svg.area(&points, HEIGHT, &[]);
            svg.polyline(&points, &[]);
        });
    }
    // For `assets/chart.js`: each moment with its place, and with the height and the text of each line. Places are percentages.
    let percent = |part: f64, whole: f64| (part * 1000.0 / whole).round() / 10.0;
    let mut moments: BTreeMap<i64, Vec<Value>> = BTreeMap::new();
    for (at, line) in series.iter().enumerate() {
        for (ms, value) in &line.points {
            let values = moments
                .entry(*ms)
                .or_insert_with(|| vec![Value::Null; series.len()]);
            values[at] = json!([percent(y(*value), HEIGHT), unit(*value)]);
        }
    }
    let moments = moments
        .iter()
        .map(|(ms, values)| json!([percent(x(*ms), WIDTH), time::format(*ms), values]));
    let moments: Value = moments.collect();
    html! {
        figure.chart aria-label=(title) {
            figcaption {
                h2 { (title) }
                @for (at, series) in series.iter().enumerate() {
                    span class={ "legend line-" (at % 6) } {
                        (super::name(series.label)) " "
                        b { @match series.points.last() { Some((_, value)) => (unit(*value)), None => "–" } }
                    }
                }
            }
            div.plot {
                span.top { (unit(top)) }
                div.canvas {
                    (Html::from_already_escaped(svg.finish()))
                    @if points().next().is_some() { (reading(series, &moments)) }
                }
            }
            div.axis { span { (clock(start)) } span { (clock(end)) " " (zone()) } }
        }
    }
}

/// The script fills it with the values under the pointer.
fn reading(series: &[Series<'_>], moments: &Value) -> Html {
    html! {
        div.reading data-moments=(moments.to_string()) hidden {
            @for at in 0..series.len() { span class={ "dot line-" (at % 6) } {} }
            div.values {
                span.muted { time data-clock {} " " (zone()) }
                @for (at, series) in series.iter().enumerate() {
                    span class={ "value line-" (at % 6) } { (super::name(series.label)) " " b {} }
                }
            }
        }
    }
}

/// The next of 1, 2, 5, 10, 20 and so on.
fn round_up(value: u64) -> u64 {
    let power = 10_u64.pow(value.max(1).ilog10());
    let mut steps = [1, 2, 5, 10]
        .into_iter()
        .map(|step: u64| step.saturating_mul(power));
    steps.find(|step| *step >= value).unwrap_or(value)
}

/// A round time in milliseconds.
fn round_up_age(ms: u64) -> u64 {
    const DAY_MS: u64 = 86_400_000;
    const SECONDS: [u64; 16] = [
        1, 2, 5, 10, 30, 60, 120, 300, 600, 1200, 1800, 3600, 7200, 10_800, 21_600, 43_200,
    ];
    let top = SECONDS
        .into_iter()
        .map(|seconds| seconds * 1000)
        .find(|top| *top >= ms);
    top.unwrap_or_else(|| round_up(ms.div_ceil(DAY_MS)).saturating_mul(DAY_MS))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a line leaves its chart, or an idle cluster divides by zero.
    #[test]
    fn the_top_is_round_and_above_all_values() {
        let tops = [0, 1, 3, 10, 11, 999, 2001, u64::MAX].map(round_up);
        assert_eq!(tops, [1, 1, 5, 10, 20, 1000, 5000, u64::MAX]);
        let tops = [0, 61_000, 86_400_001, u64::MAX].map(round_up_age);
        assert_eq!(tops, [1000, 120_000, 172_800_000, u64::MAX]);
    }
}
