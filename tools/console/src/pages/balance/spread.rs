//! How one measure is spread over the brokers, as bars on a common scale.

use maud::{Html, html};

use crate::html::{self, Tone};

/// The default of `ringlog reassign --tolerance`.
const TOLERANCE: f64 = 0.1;

pub struct Spread {
    smallest: u64,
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
            smallest: values.iter().copied().min().unwrap_or(0),
            largest: values.iter().copied().max().unwrap_or(0),
            mean: values.iter().map(|value| *value as f64).sum::<f64>() / values.len().max(1) as f64,
            grain,
            unit,
        }
    }

    /// How far a value is from an even share, in per cent. `None` within the tolerance.
    fn deviation(&self, value: u64) -> Option<f64> {
        let difference = value as f64 - self.mean;
        let is_uneven = difference.abs() > self.mean * TOLERANCE && difference.abs() >= self.grain as f64;
        is_uneven.then(|| difference * 100.0 / self.mean)
    }

    pub fn is_even(&self) -> bool {
        self.deviation(self.smallest)
            .or(self.deviation(self.largest))
            .is_none()
    }

    pub fn cell(&self, value: Option<u64>) -> Html {
        let Some(value) = value else {
            return html::none();
        };
        let deviation = self.deviation(value);
        let is_above = deviation.is_some_and(|percent| percent > 0.0);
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

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: four leaders on three brokers look like a fault that no plan can mend.
    #[test]
    fn only_what_a_move_can_mend_is_uneven() {
        let is_even = |values: &[u64]| Spread::of(values.iter().copied(), 1, |_| String::new()).is_even();
        assert!(is_even(&[]) && is_even(&[0, 0]) && is_even(&[2, 1, 1]) && is_even(&[105, 100, 95]));
        assert!(!is_even(&[3, 0, 0]) && !is_even(&[120, 90, 90]) && !is_even(&[105, 105, 105, 85]));
    }
}
