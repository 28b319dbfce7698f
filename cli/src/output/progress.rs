//! Shows records and MB/s on standard error, if it is a terminal.

use std::io::IsTerminal;
use std::time::Duration;

use reactor::Instant;

use super::{number, standard};

const EVERY: Duration = Duration::from_millis(500);

/// Counts records and bytes, and shows them twice a second on one line.
pub struct Progress {
    is_shown: bool,
    began: Instant,
    shown: Instant,
    records: u64,
    bytes: u64,
}

impl Progress {
    /// `records` is the input or output of the records. If it is a terminal, the user sees the records
    /// themselves, and no progress is shown.
    pub fn start(records: &impl IsTerminal) -> Progress {
        let now = reactor::now();
        Progress {
            is_shown: std::io::stderr().is_terminal() && !records.is_terminal(),
            began: now,
            shown: now,
            records: 0,
            bytes: 0,
        }
    }

    pub fn add(&mut self, records: u64, bytes: u64) {
        self.records += records;
        self.bytes += bytes;
        let now = reactor::now();
        if self.is_shown && now.saturating_since(self.shown) >= EVERY {
            self.shown = now;
            standard::status(&self.text(now));
        }
    }

    /// Prints the final counts, if progress is shown.
    pub fn finish(self) {
        if self.is_shown {
            standard::status(&format!("{}\n", self.text(reactor::now())));
        }
    }

    fn text(&self, now: Instant) -> String {
        let seconds = now.saturating_since(self.began).as_secs_f64().max(1e-9);
        format!(
            "{} records, {:.1} MB/s",
            number::grouped(self.records),
            self.bytes as f64 / 1e6 / seconds
        )
    }
}
