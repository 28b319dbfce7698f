//! Looks at the partitions that a shard leads, and starts a job for each that is due. A look makes no request, and opens no log.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use node::remote::RemoteStorage;
use shard::Shard;
use types::LeanSort;

use super::job;
use super::leadership::wall_now;
use super::limits::Limits;
use super::roster::Roster;
use super::tails;

/// The task interval is kept within these bounds. So an upload begins within a second of its roll, also with Kafka's 30 s.
const LOOK_EVERY_MS: (u64, u64) = (20, 1000);
/// Closed logs that are opened in one scan, and that are open for this reason at a time. The same pace as that of `shard::idle`.
const VISITS_MAX: usize = 16;
/// Looks between two turns of other tasks. Together they take about 100 us.
const LOOKS_AT_ONCE: usize = 64;

/// Runs until the broker stops.
pub async fn run(shard: Rc<Shard>, remote: Arc<RemoteStorage>) {
    let every = Duration::from_millis(
        remote
            .config
            .task_interval_ms
            .clamp(LOOK_EVERY_MS.0, LOOK_EVERY_MS.1),
    );
    let limits = Rc::new(Limits::new(shard, remote));
    let mut roster = Roster::default();
    while !limits.shard.partitions.is_stopping() {
        reactor::sleep(every).await;
        roster.update(&limits).await;
        let rounds = &limits.remote.counters.upload_rounds;
        limits.round.set(rounds.current(reactor::now()));
        scan(&limits, &roster).await;
        if let Some(round) = limits.round.get() {
            rounds.report_tails(round, limits.shard.id().0, tails::count(&limits, &roster).await);
        }
    }
}

async fn scan(limits: &Rc<Limits>, roster: &Roster) {
    let now = wall_now();
    let mut closed = Vec::new();
    for (index, leadership) in roster.leaderships.values().enumerate() {
        if index % LOOKS_AT_ONCE == LOOKS_AT_ONCE - 1 {
            reactor::yield_turn().await;
        }
        if leadership.has_job.get() {
            continue;
        }
        match limits.shard.partitions.opened(&leadership.key) {
            Some(partition) if leadership.holds(&partition) && leadership.look(limits, &partition) => {
                job::start(limits, leadership);
            }
            Some(_) => {}
            None => closed.extend(leadership.closed_due_at(limits, now).map(|at| (at, leadership))),
        }
    }
    // The longest wait first: in an outage, the same partitions are due again and again.
    closed.lean_sort_by_key(|(at, _)| *at);
    for (_, leadership) in closed
        .into_iter()
        .take(VISITS_MAX.saturating_sub(limits.visit_count.get()))
    {
        job::start_visit(limits, leadership);
    }
}
