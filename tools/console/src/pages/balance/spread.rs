//! How one measure is spread over the brokers, as bars on a common scale.

use maud::{Html, html};

use crate::html::{self, Tone};

/// The default of `ringlog reassign --tolerance`.
const TOLERANCE: f64 = 0.1;

pub struct Spread {
    /// The planner would move replicas because of this measure. Only then is a bar a warning.
    pub is_uneven: bool,
    largest: u64,
    mean: f64,
    /// A smaller difference is no imbalance, such as one replica, or a few small files.
    grain: u64,
    unit: fn(u64) -> String,
}

impl Spread {
    pub fn of(values: impl Iterator<Item = u64>, grain: u64, unit: fn(u64) -> String) -> Spread {
        let values: Vec<u64> = values.collect();
        Spread {
            is_uneven: false,
            largest: values.iter().copied().max().unwrap_or(0),
            mean: values.iter().map(|value| *value as f64).sum::<f64>() / values.len().max(1) as f64,
            grain,
            unit,
        }
    }

    /// How far a value is from an even share, in per cent. `None` within the tolerance.
    fn deviation(&self, value: u64) -> Option<f64> {
        let difference = value as f64 - self.mean;
        let is_far = difference.abs() > self.mean * TOLERANCE && difference.abs() >= self.grain as f64;
        is_far.then(|| difference * 100.0 / self.mean)
    }

    pub fn cell(&self, value: Option<u64>) -> Html {
        let Some(value) = value else {
            return html::none();
        };
        let deviation = self.deviation(value);
        let is_above = self.is_uneven && deviation.is_some_and(|percent| percent > 0.0);
        let tone = if is_above { Tone::Warn } else { Tone::Plain };
        html! {
            span.measure {
                @if let Some(percent) = deviation {
                    small.excess[is_above] title="compared with an even share" { (format!("{percent:+.0} %")) }
                }
                span { ((self.unit)(value)) }
                (html::bar(tone, value, self.largest))
            }
        }
    }

    /// The upper bar is the present.
    pub fn change(&self, before: u64, after: u64) -> Html {
        html! {
            span.measure {
                span {
                    @if before != after { span.muted { ((self.unit)(before)) " → " } }
                    ((self.unit)(after))
                }
                span.compared {
                    (html::bar(Tone::Plain, before, self.largest))
                    (html::bar(Tone::Plain, after, self.largest))
                }
            }
        }
    }
}
