//! The axes and the layout of the report's line charts.

use chart::{Anchor, Scale, Svg};
use cli::output::number;
use maud::{Markup, PreEscaped, html};

const WIDTH: f64 = 560.0;
const HEIGHT: f64 = 300.0;
/// The room for the labels: left, right, top and bottom.
const MARGINS: [f64; 4] = [72.0, 30.0, 10.0, 44.0];

pub struct Axis {
    low: f64,
    high: f64,
    ticks: Vec<(f64, String)>,
}

impl Axis {
    /// From 0, so that no difference looks larger than it is.
    pub fn linear(most: f64) -> Axis {
        let most = if most > 0.0 { most } else { 1.0 };
        let power = 10f64.powf((most / 6.0).log10().floor());
        let steps = [1.0, 2.0, 5.0].map(|factor| factor * power);
        let step = steps
            .into_iter()
            .find(|step| most / step <= 6.0)
            .unwrap_or(power * 10.0);
        let count = (most / step).ceil();
        let digits = (-step.log10().floor()).max(0.0) as usize;
        let label = |value: f64| match digits {
            0 => number::grouped(value as u64),
            _ => format!("{value:.digits$}"),
        };
        let ticks = (0..=count as u32).map(|tick| f64::from(tick) * step);
        Axis {
            low: 0.0,
            high: count * step,
            ticks: ticks.map(|value| (value, label(value))).collect(),
        }
    }

    /// The values are logarithms, and each power of ten has a tick.
    pub fn powers(low: f64, high: f64, label: impl Fn(i32) -> String) -> Axis {
        let low = low.floor().clamp(-3.0, 15.0);
        let high = high.ceil().clamp(low + 1.0, 16.0);
        let ticks = (low as i32..=high as i32).map(|power| (power.into(), label(power)));
        Axis {
            low,
            high,
            ticks: ticks.collect(),
        }
    }

    /// The coordinate of a value, in whole pixels.
    fn at(&self, coordinates: (f64, f64), value: f64) -> f64 {
        let values = (self.low, self.high);
        Scale { values, coordinates }.at(value).round()
    }
}

/// The line of one run. `None` interrupts it.
pub type Line = Vec<Option<(f64, f64)>>;

/// The lowest and the highest of a coordinate.
pub fn range(lines: &[Line], coordinate: fn((f64, f64)) -> f64) -> (f64, f64) {
    let values = lines.iter().flatten().flatten().copied().map(coordinate);
    values.fold((f64::MAX, f64::MIN), |(low, high), value| {
        (low.min(value), high.max(value))
    })
}

pub fn draw(title: &str, (x_axis, x_name): (&Axis, &str), y_axis: &Axis, lines: &[Line]) -> Markup {
    let [left, right, top, bottom] = MARGINS;
    let (right, bottom) = (WIDTH - right, HEIGHT - bottom);
    let (x, y) = (
        |value| x_axis.at((left, right), value),
        |value| y_axis.at((bottom, top), value),
    );
    let mut svg = Svg::inline((WIDTH, HEIGHT), &[("role", "img"), ("aria-label", title)]);
    for (value, label) in &y_axis.ticks {
        svg.line((left, y(*value)), (right, y(*value)), &[]);
        svg.text((left - 6.0, y(*value) + 4.0), Anchor::End, label, &[]);
    }
    for (value, label) in &x_axis.ticks {
        svg.line((x(*value), top), (x(*value), bottom), &[]);
        svg.text((x(*value), bottom + 16.0), Anchor::Middle, label, &[]);
    }
    svg.text(((left + right) / 2.0, HEIGHT - 6.0), Anchor::Middle, x_name, &[]);
    for (run, line) in lines.iter().enumerate() {
        svg.group(&format!("run{run}"), |svg| {
            for stretch in line.split(Option::is_none).filter(|stretch| !stretch.is_empty()) {
                let points = stretch.iter().flatten().map(|(at, value)| (x(*at), y(*value)));
                svg.polyline(&Vec::from_iter(points), &[]);
            }
        });
    }
    html! { figure { figcaption { (title) } (PreEscaped(svg.finish())) } }
}
