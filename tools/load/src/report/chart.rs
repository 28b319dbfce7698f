//! Draws one chart of the report: a line for each run, over the shaded times of its warm-up and its stalls.

use chart::{Anchor, Point, Scale, Svg};
use maud::{Html, html};

use super::axis::Axis;

const WIDTH: f64 = 560.0;
const HEIGHT: f64 = 270.0;
/// The room for the labels: left, right, top and bottom.
const MARGINS: [f64; 4] = [68.0, 24.0, 10.0, 38.0];
/// A narrower shade has no room for its name.
const NAMED_WIDTH_MIN: f64 = 30.0;

/// The line of one run. `None` interrupts it.
pub type Line = Vec<Option<Point>>;

/// A part of the horizontal axis.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Shade {
    Warmup { until: f64 },
    Stall { run: usize, from: f64, until: f64 },
}

pub struct Chart<'a> {
    pub title: &'a str,
    pub x_name: &'a str,
    pub x: &'a Axis,
    pub y: Axis,
    pub lines: &'a [Line],
    pub shades: &'a [Shade],
}

/// The lowest and the highest of a coordinate.
pub fn range(lines: &[Line], coordinate: fn(Point) -> f64) -> (f64, f64) {
    let values = lines.iter().flatten().flatten().copied().map(coordinate);
    values.fold((f64::MAX, f64::MIN), |(low, high), value| {
        (low.min(value), high.max(value))
    })
}

impl Chart<'_> {
    pub fn draw(&self) -> Html {
        let [left, right, top, bottom] = MARGINS;
        let (right, bottom) = (WIDTH - right, HEIGHT - bottom);
        let scale = |axis: &Axis, coordinates| Scale {
            values: (axis.low, axis.high),
            coordinates,
        };
        let (x, y) = (scale(self.x, (left, right)), scale(&self.y, (bottom, top)));
        let mut svg = Svg::inline((WIDTH, HEIGHT), &[("role", "img"), ("aria-label", self.title)]);
        for shade in self.shades {
            let (class, name, from, until, row) = match *shade {
                Shade::Warmup { until } => ("warm-up".to_owned(), "warm-up", left, x.at(until), 0),
                Shade::Stall { run, from, until } => {
                    (format!("stall run{run}"), "stall", x.at(from), x.at(until), run)
                }
            };
            svg.group(&class, |svg| {
                svg.rectangle((from, top), ((until - from).max(2.0), bottom - top), &[]);
                if until - from >= NAMED_WIDTH_MIN {
                    svg.text(
                        (from + 3.0, top + 12.0 * (row + 1) as f64),
                        Anchor::Start,
                        name,
                        &[],
                    );
                }
            });
        }
        for (value, label) in &self.y.ticks {
            let class = if label.is_empty() { "faint" } else { "tick" };
            svg.line((left, y.at(*value)), (right, y.at(*value)), &[("class", class)]);
            svg.text((left - 6.0, y.at(*value) + 4.0), Anchor::End, label, &[]);
        }
        for (value, label) in &self.x.ticks {
            svg.line((x.at(*value), top), (x.at(*value), bottom), &[]);
            svg.text((x.at(*value), bottom + 15.0), Anchor::Middle, label, &[]);
        }
        svg.text(
            ((left + right) / 2.0, HEIGHT - 4.0),
            Anchor::Middle,
            self.x_name,
            &[],
        );
        for (run, line) in self.lines.iter().enumerate() {
            svg.group(&format!("run{run}"), |svg| {
                for stretch in line.split(Option::is_none).filter(|stretch| !stretch.is_empty()) {
                    let points = stretch
                        .iter()
                        .flatten()
                        .map(|(at, value)| (x.at(*at), y.at(*value)));
                    svg.polyline(&Vec::from_iter(points), &[]);
                }
            });
        }
        html! { figure.card { figcaption { (self.title) } (Html::from_already_escaped(svg.finish())) } }
    }
}
