//! The axes of the report's charts: their ends and their ticks.

use cli::output::number;

pub struct Axis {
    pub low: f64,
    pub high: f64,
    /// A tick with an empty label has only a faint line.
    pub ticks: Vec<(f64, String)>,
}

impl Axis {
    /// From 0, so that no difference looks larger than it is.
    pub fn linear(most: f64) -> Axis {
        let most = if most > 0.0 { most.clamp(1e-3, 1e15) } else { 1.0 };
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

    /// Like [`Axis::linear`], but it ends with the run.
    pub fn seconds(most: f64) -> Axis {
        let mut axis = Axis::linear(most);
        if most > 0.0 {
            axis.high = axis.high.min(most);
            axis.ticks.retain(|(value, _)| *value <= most);
        }
        axis
    }

    /// The values are the logarithms of microseconds. The ticks are at 1, 2 and 5 times each power of ten.
    pub fn latencies(low: f64, high: f64) -> Axis {
        let all = Vec::from_iter(
            (0..12).flat_map(|power| [1.0, 2.0, 5.0].map(|factor| factor * 10f64.powi(power))),
        );
        let first = all
            .partition_point(|us| us.log10() <= low.min(high))
            .clamp(1, all.len() - 1)
            - 1;
        let last = all
            .partition_point(|us| us.log10() < high)
            .clamp(first + 1, all.len() - 1);
        let tick = |at: usize| {
            // More labels would overlap.
            let label = match last - first <= 16 || at.is_multiple_of(3) {
                true => number::micros(all[at]).replace(".00", ""),
                false => String::new(),
            };
            (all[at].log10(), label)
        };
        Axis {
            low: all[first].log10(),
            high: all[last].log10(),
            ticks: (first..=last).map(tick).collect(),
        }
    }

    /// The values are the [`nines`] of percentiles.
    pub fn percentiles(most: f64) -> Axis {
        let count = most.ceil().clamp(1.0, 9.0) as i32;
        let whole = (0..=count).map(|nines| {
            let digits = (nines - 2).max(0) as usize;
            (
                nines.into(),
                format!("{:.digits$}", 100.0 - 100.0 * 0.1f64.powi(nines)),
            )
        });
        let between = [50.0, 95.0].map(|percent| (nines(percent), percent.to_string()));
        let fits = |(value, _): &(f64, String)| count <= 6 && *value < count.into();
        Axis {
            low: 0.0,
            high: count.into(),
            ticks: whole.chain(between.into_iter().filter(fits)).collect(),
        }
    }
}

/// 1 for 90 %, 2 for 99 %, and so on.
pub fn nines(percent: f64) -> f64 {
    -(1.0 - percent / 100.0).max(1e-12).log10()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: latencies of 3 and of 8 ms lie between the same two labels.
    #[test]
    fn latencies_have_labels_between_the_powers_of_ten() {
        let labels = |low: f64, high: f64| {
            let ticks = Axis::latencies(low.log10(), high.log10()).ticks;
            Vec::from_iter(ticks.into_iter().map(|(_, label)| label)).join("|")
        };
        assert_eq!(labels(700.0, 12_000.0), "500 us|1 ms|2 ms|5 ms|10 ms|20 ms");
        assert!(labels(1.0, 1e7).starts_with("1 us|||10 us|||"));
        for (low, high) in [(f64::MAX, f64::MIN), (0.0, 0.0), (300.0, 300.0)] {
            let axis = Axis::latencies(low, high);
            assert!(axis.low < axis.high);
        }
    }
}
