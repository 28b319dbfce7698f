//! Logs connections that the broker rejects or closes. Users of a client find the reason here. A port scan,
//! or a thousand clients with the wrong version, must not fill the log.

use std::fmt::Display;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use reactor::Instant;

use crate::audit::shortened;

/// Lines per [`WINDOW`], for all shards together. A guess: enough to see every host of a small cluster.
const LINES_MAX: u32 = 10;
const WINDOW: Duration = Duration::from_secs(10);

/// A connection that was closed against its client's will.
pub struct Rejected<'a> {
    pub peer: SocketAddr,
    pub listener: &'a str,
    /// Empty if unknown.
    pub client_id: &'a str,
    pub cause: &'a dyn Display,
}

/// Logs rejected connections at a limited rate, then the number of omitted ones.
#[derive(Clone, Debug, Default)]
pub struct RejectionLog(Arc<Mutex<Allowance>>);

impl RejectionLog {
    /// Needs a reactor, which logs the number of omitted connections later.
    pub fn log(&self, rejected: &Rejected<'_>) {
        let verdict = self.lock().ask(reactor::now());
        match verdict {
            Verdict::Log => {
                // Strings are logged as escaped fields, so that a client cannot forge log lines.
                let client_id = shortened(rejected.client_id);
                let cause = rejected.cause.to_string();
                let Rejected {
                    peer: client,
                    listener,
                    ..
                } = rejected;
                tracing::warn!(cause, %client, listener, client_id, "connection refused");
            }
            Verdict::FirstOmitted { window_ends } => {
                let log = self.clone();
                reactor::spawn(async move {
                    reactor::sleep_until(window_ends).await;
                    let connections = log.lock().take_omitted();
                    tracing::warn!(
                        connections,
                        "more connections were refused in the last ten seconds"
                    );
                })
                .detach();
            }
            Verdict::Omitted => {}
        }
    }

    fn lock(&self) -> MutexGuard<'_, Allowance> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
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
    /// The caller must log the number of omitted connections when the window ends.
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
