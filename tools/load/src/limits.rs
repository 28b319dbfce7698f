//! The limits of a run that were not the brokers' speed: a quota, or the thread of the load.

use cli::output::number;
use serde_json::{Value, json};

use crate::usage::Usage;

/// A guess. Below this share of the run, a busy thread is a moment of the machine and not a limit.
const SATURATED_SHARE: f64 = 0.05;

#[derive(Debug, Clone, Copy)]
pub enum Clients {
    Producers,
    Consumers,
}

/// The responses after the warm-up that had a `throttle_time_ms`: their number and the longest time, for each of [`Clients`].
#[derive(Debug, Default)]
pub struct Throttling([(u64, i32); 2]);

#[derive(Debug)]
pub struct Limit {
    kind: &'static str,
    pub text: String,
}

impl Throttling {
    pub fn add(&mut self, clients: Clients, throttle_ms: i32) {
        let (count, longest_ms) = &mut self.0[clients as usize];
        (*count, *longest_ms) = (*count + 1, throttle_ms.max(*longest_ms));
    }
}

impl Limit {
    pub fn find(throttling: &Throttling, usage: Option<&Usage>) -> Vec<Limit> {
        let throttled = ["producers", "consumers"].into_iter().zip(throttling.0);
        let quotas = throttled.filter(|(_, (count, _))| *count > 0).map(|(clients, (count, longest_ms))| Limit {
            kind: "quota",
            text: format!(
                "a quota has throttled the {clients} in {}, for up to {}: the result measures the quota, and not the brokers",
                number::counted(count as usize, "response"),
                number::micros(f64::from(longest_ms) * 1e3)
            ),
        });
        let saturated = usage.filter(|usage| usage.saturated_s > usage.seconds * SATURATED_SHARE);
        let thread = saturated.map(|usage| Limit {
            kind: "load",
            text: format!(
                "the load's own thread was busy or waited for a core during {:.1} of {:.1} s: for that time, the result measures the load generator, and not the brokers",
                usage.saturated_s, usage.seconds
            ),
        });
        quotas.chain(thread).collect()
    }

    pub fn to_json(&self) -> Value {
        json!({"kind": self.kind, "text": self.text})
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a quota or a busy load generator passes for a slow broker, or every run has a warning.
    #[test]
    fn each_limit_is_named() {
        let usage = |saturated_s| {
            let mut usage = Usage::default();
            (usage.seconds, usage.saturated_s) = (100.0, saturated_s);
            usage
        };
        let mut throttling = Throttling::default();
        assert!(Limit::find(&throttling, Some(&usage(1.0))).is_empty());
        throttling.add(Clients::Consumers, 2000);
        throttling.add(Clients::Consumers, 5);
        let limits = Limit::find(&throttling, Some(&usage(30.0)));
        assert_eq!(
            Vec::from_iter(limits.iter().map(|limit| limit.kind)),
            ["quota", "load"]
        );
        assert!(
            limits[0]
                .text
                .contains("consumers in 2 responses, for up to 2.00 s"),
            "{limits:?}"
        );
    }
}
