//! Delays the next attempt to adopt an empty topic after the controller has rejected one. Each attempt raises the leader epochs twice.

use std::collections::{BTreeMap, BTreeSet};

use reactor::Instant;
use types::Backoff;

use crate::Problem;

/// The delay doubles between these guesses. An operator who has removed the cause waits at most for the longer one.
const BACKOFF: Backoff = Backoff::from_millis(1_000, 300_000);

/// The last rejection of each topic.
#[derive(Debug, Default)]
pub struct AdoptionBackoff(BTreeMap<String, Rejection>);

#[derive(Debug)]
struct Rejection {
    at: Instant,
    /// Number of earlier rejections of the topic.
    step: u32,
    problem: Problem,
}

impl AdoptionBackoff {
    pub fn handle_rejection(&mut self, at: Instant, topic: &str, problem: Problem) {
        let step = self.0.get(topic).map_or(0, |last| last.step + 1);
        self.0.insert(topic.to_owned(), Rejection { at, step, problem });
    }

    /// The problem to report instead of a new attempt. `None`: an attempt is due.
    pub fn recent_rejection(&self, now: Instant, topic: &str) -> Option<&Problem> {
        let last = self.0.get(topic)?;
        (now < last.at + BACKOFF.delay_at(last.step)).then_some(&last.problem)
    }

    /// Forgets all topics but those that still wait for their adoption.
    pub fn retain(&mut self, topics: &BTreeSet<String>) {
        self.0.retain(|topic, _| topics.contains(topic));
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::ProblemKind;
    use crate::observed::fixtures::problem;

    /// Breaks in production: a topic with a rejected config gets new leader epochs every 5 s, or is never tried again.
    #[test]
    fn attempts_become_rare_but_do_not_end() {
        let (mut backoff, mut attempts) = (AdoptionBackoff::default(), Vec::new());
        for second in 0..1_200 {
            let now = Instant::default() + Duration::from_secs(second);
            if backoff.recent_rejection(now, "t").is_none() {
                backoff.handle_rejection(now, "t", problem(ProblemKind::Other));
                attempts.push(second);
            }
        }
        assert_eq!(attempts, [0, 1, 3, 7, 15, 31, 63, 127, 255, 511, 811, 1_111]);
    }
}
