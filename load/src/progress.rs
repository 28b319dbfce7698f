//! Shows the progress of a run on standard error, once a second, if it is a terminal.

use std::cell::RefCell;
use std::io::IsTerminal;
use std::rc::Rc;
use std::time::Duration;

use cli::output::{self, number};
use reactor::Task;

use super::tally::Tally;

/// Clears its line when it is dropped.
pub struct Progress(Option<Task<()>>);

impl Progress {
    pub fn start(tally: Rc<RefCell<Tally>>) -> Progress {
        if !std::io::stderr().is_terminal() {
            return Progress(None);
        }
        Progress(Some(reactor::spawn(async move {
            let mut before = tally.borrow().reading();
            for second in 1.. {
                reactor::sleep(Duration::from_secs(1)).await;
                let now = tally.borrow().reading();
                output::status(&format!(
                    "{second:>4} s  {:>14} records  {:>8.1} MB/s  {:>12} records/s  p99 {}  errors {}",
                    number::grouped(now.records),
                    now.bytes.saturating_sub(before.bytes) as f64 / 1e6,
                    number::grouped(now.records.saturating_sub(before.records)),
                    number::micros(now.p99.as_nanos() as f64 / 1e3),
                    now.errors,
                ));
                before = now;
            }
        })))
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if let Some(task) = &self.0 {
            task.abort();
            output::status("");
        }
    }
}
