//! How one measure is spread over the brokers, as bars on a common scale.

use maud::{Markup, html};

use crate::html::{self, Tone};

/// The default of `ringlog reassign --tolerance`.
const TOLERANCE: f64 = 0.1;

pub struct Spread {
    largest: u64,
    mean: f64,
    /// A smaller excess is no imbalance, such as one replica, or a few small files.
    grain: u64,
    unit: fn(u64) -> String,
}

impl Spread {
    pub fn of(values: impl Iterator<Item = u64>, grain: u64, unit: fn(u64) -> String) -> Spread {
        let values: Vec<u64> = values.collect();
        Spread {
            largest: values.iter().copied().max().unwrap_or(0),
            mean: values.iter().map(|value| *value as f64).sum::<f64>() / values.len().max(1) as f64,
            grain,
            unit,
        }
    }

    /// How far a value is above an even share, in per cent. `None` within the tolerance.
    fn excess(&self, value: u64) -> Option<f64> {
        let excess = value as f64 - self.mean;
        let is_uneven = excess > self.mean * TOLERANCE && excess >= self.grain as f64;
        is_uneven.then(|| excess * 100.0 / self.mean)
    }

    pub fn is_even(&self) -> bool {
        self.excess(self.largest).is_none()
    }

    pub fn cell(&self, value: Option<u64>) -> Markup {
        let Some(value) = value else {
            return html::none();
        };
        let excess = self.excess(value);
        let tone = if excess.is_some() { Tone::Warn } else { Tone::Plain };
        html! {
            span.gauge {
                @if let Some(excess) = excess { small.excess title="above an even share" { (format!("+{excess:.0} %")) } }
                span { ((self.unit)(value)) }
                (html::bar(tone, value, self.largest))
            }
        }
    }

    /// The upper bar is the present.
    pub fn change(&self, before: u64, after: u64) -> Markup {
        html! {
            span.gauge {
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
        assert!(!is_even(&[3, 0, 0]) && !is_even(&[120, 90, 90]));
    }
}
