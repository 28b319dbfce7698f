//! A scan of all mirror partitions of a shard every second, for the metrics, the stalls and the broker's log.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use mirror::{Lag, Problem, ProblemKind};
use node::metrics::Snapshot;
use reactor::Task;
use shard::stalls::Work;
use shard::{TimeSlice, close_if_unused};
use types::{LeanCollect, printable};
use uuid::Uuid;

use super::entry::Entry;
use super::led_mirrors::LedMirrors;
use super::log;

/// The partitions of one topic that one shard leads.
pub(super) struct Summary {
    link: String,
    topic: Arc<str>,
    lag: Lag,
    copied_bytes: u64,
    stopped_count: u32,
}

const SCAN_EVERY: Duration = Duration::from_secs(1);

/// The name of a link, and a kind of problem that some of its partitions have.
type ProblemKey = (String, ProblemKind);

#[derive(Default)]
struct ShardScan {
    summaries: Vec<Summary>,
    /// The first partition of each concern.
    problems: BTreeMap<ProblemKey, (Rc<Entry>, Problem)>,
    /// Partitions whose lag only the timestamp of their last batch can tell.
    undated: Vec<Rc<Entry>>,
}

impl Summary {
    pub fn collect(&self, out: &mut Snapshot) {
        let labels = [("link", self.link.as_str()), ("topic", &*self.topic)];
        out.gauge(
            "mirror_lag_records",
            "Offsets that the source has and the mirror lacks, in the partitions that this broker leads. NaN: unknown.",
            &labels,
            self.lag.known_records().map_or(f64::NAN, |records| records as f64),
        );
        out.peak(
            "mirror_lag_seconds",
            "The longest time since a partition of the mirror had everything that its source had.",
            &labels,
            self.lag.seconds,
        );
        out.counter(
            "mirror_copied_bytes",
            "Bytes of batches copied from the source.",
            &labels,
            self.copied_bytes,
        );
        out.gauge(
            "mirror_stopped_partitions",
            "Partitions of the mirror that have a problem.",
            &labels,
            f64::from(self.stopped_count),
        );
    }
}

/// The task runs while the cluster has a read-only mirror.
pub(super) fn start_if_needed(led_mirrors: &Rc<LedMirrors>) {
    if has_mirrors(led_mirrors) && !led_mirrors.has_summary_task.replace(true) {
        reactor::spawn(run(led_mirrors.clone())).detach();
    }
}

fn has_mirrors(led_mirrors: &LedMirrors) -> bool {
    led_mirrors
        .topics
        .borrow()
        .values()
        .any(|topic| topic.mirror.is_some())
}

async fn run(led_mirrors: Rc<LedMirrors>) {
    let (shard_id, copiers) = (led_mirrors.worker.shard.id(), &led_mirrors.worker.copiers);
    let mut logged = BTreeSet::new();
    let mut dating: Option<Task<()>> = None;
    while has_mirrors(&led_mirrors) {
        let scan = scan(&led_mirrors).await;
        copiers.publish(shard_id, scan.summaries);
        logged = log_changes(&logged, scan.problems);
        if !scan.undated.is_empty() && dating.as_ref().is_none_or(Task::is_finished) {
            dating = Some(reactor::spawn(read_timestamps(scan.undated)));
        }
        reactor::sleep(SCAN_EVERY).await;
    }
    copiers.publish(shard_id, Vec::new());
    led_mirrors.has_summary_task.set(false);
}

async fn scan(led_mirrors: &LedMirrors) -> ShardScan {
    let (mut scan, mut slice) = (ShardScan::default(), TimeSlice::begin());
    let ids: Vec<Uuid> = led_mirrors.topics.borrow().keys().copied().collect();
    for id in ids {
        scan.add_topic(led_mirrors, id);
        slice.pause_if_over().await;
    }
    scan
}

impl ShardScan {
    fn add_topic(&mut self, led_mirrors: &LedMirrors, id: Uuid) {
        let (now, topics) = (reactor::now(), led_mirrors.topics.borrow());
        let Some(topic) = topics
            .get(&id)
            .filter(|topic| !topic.entries.is_empty() || topic.copied_bytes.get() > 0)
        else {
            return;
        };
        let Some((link, _)) = &topic.mirror else { return };
        let mut summary = Summary {
            link: link.settings.name.clone(),
            topic: topic.name.clone(),
            lag: Lag::default(),
            copied_bytes: topic.copied_bytes.get(),
            stopped_count: 0,
        };
        for entry in topic.entries.values() {
            let is_stopped = entry.with(|copy| {
                summary.lag = summary.lag.and(copy.full_lag(now));
                if copy.is_unheard(now) && copy.needs_last_timestamp() {
                    self.undated.push(entry.clone());
                }
                copy.stop().is_some()
            });
            let Some(problem) = entry.problem(now) else {
                continue;
            };
            summary.stopped_count += 1;
            // A pause, a failover and a deletion on the source are somebody's decisions, and a quota only slows the copy.
            let is_failure = !matches!(problem.kind, ProblemKind::Throttled | ProblemKind::SourceDeleted);
            if !link.settings.is_paused && entry.role.copies && is_failure {
                let (end, cause) = (entry.with(|copy| copy.end()), printable::line(&problem.cause));
                entry
                    .shard()
                    .work_failed(Work::Mirror, &entry.key, Some(end), &cause);
            }
            // The leader that decides a stop logs it.
            if !is_stopped {
                let concern = (summary.link.clone(), problem.kind);
                self.problems
                    .entry(concern)
                    .or_insert_with(|| (entry.clone(), problem));
            }
        }
        self.summaries.push(summary);
    }
}

/// One line when a concern begins, and one when it ends, however many partitions have it. Returns the present concerns.
fn log_changes(
    logged: &BTreeSet<ProblemKey>,
    problems: BTreeMap<ProblemKey, (Rc<Entry>, Problem)>,
) -> BTreeSet<ProblemKey> {
    for (link, kind) in logged.iter().filter(|concern| !problems.contains_key(*concern)) {
        tracing::info!(%link, ?kind, "a problem of a mirror has ended");
    }
    for ((link, kind), (entry, problem)) in problems.iter().filter(|(concern, _)| !logged.contains(*concern))
    {
        tracing::warn!(%link, ?kind, topic = %entry.topic, partition = entry.key.partition.0, cause = %printable::line(&problem.cause),
            remedy = %problem.remedy, "a mirror has a problem; `ringlog mirror status` lists all its partitions");
    }
    problems.into_keys().lean_collect()
}

/// Without this, a new leader of a paused link would report the time since its election as the lag. It opens one log at a time.
async fn read_timestamps(entries: Vec<Rc<Entry>>) {
    for entry in entries {
        let is_needed = entry.with(|copy| copy.is_unheard(reactor::now())) && !entry.is_retired();
        if is_needed && let Ok(partition) = log::open(&entry).await {
            log::read_last_timestamp(&entry, &partition).await;
            drop(partition);
            close_if_unused(entry.shard(), &entry.key).await;
        }
    }
}
