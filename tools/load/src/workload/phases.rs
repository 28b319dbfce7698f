//! The phases of a running workload: the rate of a search, and the pause that builds a backlog.

use std::time::Duration;

use super::file::Workload;
use super::search::{PERIOD, Search};
use super::subscription::Pause;
use crate::producer::Producers;
use crate::progress::Progress;
use crate::run::Run;

const POLL: Duration = Duration::from_millis(20);
/// Consumers at the end of their logs lag by the records of a moment.
const CAUGHT_UP_S: f64 = 0.1;

/// Seconds in which the backlog was built and drained.
#[derive(Debug, Default, Clone, Copy)]
pub struct Backlog {
    pub built_s: Option<f64>,
    pub drained_s: Option<f64>,
}

/// Never ends.
pub async fn search_rate(producers: &Producers) {
    let (run, schedule, mut search) = (&producers.run, &producers.config.schedule, Search::new());
    reactor::sleep_until(run.start()).await;
    loop {
        let began = reactor::now();
        reactor::sleep(PERIOD).await;
        let now = reactor::now();
        let backlog = run.missing().backlog.checked_div(run.subscriptions);
        let done = run
            .tally
            .borrow()
            .all_records()
            .saturating_sub(backlog.unwrap_or(0));
        let due = schedule.records_before(schedule.bursts_before(now));
        producers.set_rate(now, search.next_rate(due, done, now.saturating_since(began)));
    }
}

/// After the warm-up, the consumers pause until the backlog has its size, and then catch up. The workload's duration follows that.
pub async fn build_and_drain(
    workload: &Workload,
    run: &Run,
    pause: &Pause,
    progress: &Progress,
    times: &mut Backlog,
) {
    let records = workload.backlog_bytes / workload.message_bytes as u64;
    let lasted_until = async |is_reached: &dyn Fn(u64) -> bool| {
        let began = reactor::now();
        while !is_reached(run.missing().backlog) {
            reactor::sleep(POLL).await;
        }
        Some(reactor::now().saturating_since(began).as_secs_f64())
    };
    reactor::sleep_until(run.start() + workload.warmup).await;
    progress.note("the consumers pause");
    pause.set(true);
    times.built_s = lasted_until(&|backlog| backlog >= records).await;
    progress.note("the backlog has its size, and the consumers continue");
    pause.set(false);
    run.arrivals.borrow_mut().resume(reactor::now());
    let caught_up = workload.rate * run.subscriptions as f64 * CAUGHT_UP_S;
    let rest = (run.missing().backlog as f64 * (1.0 - workload.drain_ratio)).max(caught_up) as u64;
    times.drained_s = lasted_until(&|backlog| backlog <= rest).await;
    progress.note("the backlog is drained");
    run.end_at(reactor::now() + workload.length);
}
