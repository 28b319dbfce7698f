//! Logs what a start waits for, again and again, until the broker serves clients or stops.
//!
//! Each step of the start names its wait with [`Life::waits_for`], or through the metrics on the control thread. No step needs a timer.

use std::rc::Rc;
use std::time::Duration;

use crate::admin::{Life, Stage};

/// The nodes of a new cluster usually start within this time, so the log is quiet until then.
const QUIET: Duration = Duration::from_secs(3);
const INTERVAL: Duration = Duration::from_secs(10);
/// A start can take this long without a fault: a session of the last process has to end, or a large journal is replayed.
const WARN_AFTER: Duration = Duration::from_secs(30);

pub(super) async fn report_waits(life: Rc<Life>) {
    let began = reactor::now();
    reactor::sleep(QUIET).await;
    while let Some(wait) = current_wait(&life) {
        let took = reactor::now().saturating_since(began);
        let refusal = life.control().log_writes().refusal();
        let (seconds, reason) = (took.as_secs(), refusal.map(|refusal| refusal.reason));
        match took < WARN_AFTER {
            true => tracing::info!(seconds, reason, "the start is waiting for {wait}"),
            false => tracing::warn!(seconds, reason, "the start is waiting for {wait}"),
        }
        reactor::sleep(INTERVAL).await;
    }
}

/// `None`: the start is over.
fn current_wait(life: &Life) -> Option<String> {
    match life.stage() {
        Stage::Open(_) | Stage::Stopping(_) => None,
        Stage::Recovering(progress) => Some(format!("the recovery of the logs: {progress}")),
        Stage::Starting | Stage::Metadata | Stage::Opening | Stage::Joining(_) => life.control().start_wait(),
    }
}
