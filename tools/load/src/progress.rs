//! Shows the progress of a run on standard error, once a second, if it is a terminal.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use cli::output::{self, number};
use reactor::Task;

use super::Common;
use super::tally::Tally;

/// The bar's steps: a run can end by time or by records, so neither is its unit.
const STEPS: f64 = 1000.0;

/// Clears its line when it is dropped.
pub struct Progress(Option<(Task<()>, Rc<output::Progress>)>);

impl Progress {
    /// `records_default` ends a run without `--records` and `--seconds`.
    pub fn start(tally: Rc<RefCell<Tally>>, common: &Common, records_default: Option<u64>) -> Progress {
        let seconds = common.seconds.map(|seconds| seconds + common.warmup);
        let records = common.records.or(records_default.filter(|_| seconds.is_none()));
        let has_end = seconds.is_some() || records.is_some();
        let line = Rc::new(output::Progress::start(has_end.then_some(STEPS as u64)));
        if !line.is_shown() {
            return Progress(None);
        }
        line.show(0, "starting".to_owned());
        let shown = line.clone();
        let task = reactor::spawn(async move {
            let mut before = tally.borrow().reading();
            for second in 1.. {
                reactor::sleep(Duration::from_secs(1)).await;
                let now = tally.borrow().reading();
                let of_time = seconds.map_or(0.0, |seconds| f64::from(second) / seconds);
                let of_records = records.map_or(0.0, |records| now.records as f64 / records as f64);
                let text = format!(
                    "{:.1} MB/s, {} records/s, p99 {}, {} errors, {} records",
                    now.bytes.saturating_sub(before.bytes) as f64 / 1e6,
                    number::grouped(now.records.saturating_sub(before.records)),
                    number::micros(now.p99.as_nanos() as f64 / 1e3),
                    now.errors,
                    number::grouped(now.records),
                );
                shown.show((of_time.max(of_records).min(1.0) * STEPS) as u64, text);
                before = now;
            }
        });
        Progress(Some((task, line)))
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if let Some((task, line)) = &self.0 {
            task.abort();
            // the task may keep its share of the line until after the result is printed
            line.clear();
        }
    }
}
