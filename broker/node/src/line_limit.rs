//! Limits the lines about events that clients can repeat at will.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use reactor::Instant;
use reactor::sync::lock;

/// Lines per [`WINDOW`], for all shards together. A guess: enough to see every host of a small cluster.
const LINES_MAX: u32 = 10;
const WINDOW: Duration = Duration::from_secs(10);

/// The limit for one kind of line. All threads share it.
#[derive(Clone, Debug, Default)]
pub struct LineLimit(Arc<Mutex<Allowance>>);

impl LineLimit {
    /// Whether the caller may log its line. If not, a task of the reactor passes the number of omitted lines to `log_omitted` within
    /// ten seconds.
    pub fn admits(&self, log_omitted: fn(u64)) -> bool {
        let verdict = lock(&self.0).ask(reactor::now());
        if let Verdict::FirstOmitted { window_ends } = verdict {
            let allowance = self.0.clone();
            reactor::spawn(async move {
                reactor::sleep_until(window_ends).await;
                let count = lock(&allowance).take_omitted();
                log_omitted(count);
            })
            .detach();
        }
        verdict == Verdict::Log
    }
}

/// Limits the number of lines. Pure: no clock.
#[derive(Debug, Default)]
struct Allowance {
    window_began: Option<Instant>,
    logged: u32,
    omitted: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict {
    Log,
    /// The caller must log the number of omitted lines when the window ends.
    FirstOmitted {
        window_ends: Instant,
    },
    Omitted,
}

impl Allowance {
    fn ask(&mut self, now: Instant) -> Verdict {
        let began = self
            .window_began
            .filter(|began| now.saturating_since(*began) < WINDOW);
        let began = began.unwrap_or_else(|| {
            self.logged = 0;
            now
        });
        self.window_began = Some(began);
        if self.logged < LINES_MAX {
            self.logged += 1;
            return Verdict::Log;
        }
        self.omitted += 1;
        if self.omitted == 1 {
            return Verdict::FirstOmitted {
                window_ends: began + WINDOW,
            };
        }
        Verdict::Omitted
    }

    fn take_omitted(&mut self) -> u64 {
        std::mem::take(&mut self.omitted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a port scan fills the disk with log lines, or hides that a thousand clients
    /// cannot connect.
    #[test]
    fn the_number_of_lines_is_limited() {
        let begin = reactor::now();
        let mut allowance = Allowance::default();
        for _ in 0..LINES_MAX {
            assert_eq!(allowance.ask(begin), Verdict::Log);
        }
        let window_ends = begin + WINDOW;
        assert_eq!(allowance.ask(begin), Verdict::FirstOmitted { window_ends });
        assert_eq!(allowance.ask(begin + WINDOW / 2), Verdict::Omitted);
        assert_eq!(allowance.take_omitted(), 2);
        assert_eq!(allowance.ask(window_ends), Verdict::Log);
    }
}
