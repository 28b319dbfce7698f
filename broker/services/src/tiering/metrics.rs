//! Metrics of tiered storage, and its lines of `/health`.

use std::sync::atomic::Ordering::Relaxed;

use node::metrics::Snapshot;
use node::remote::RemoteStorage;
use node::remote::counters::{PartitionStatus, TopicCounters};
use tiered::bucket::{Outcome, Verb};
use tiered::read::ReadCounters;

pub fn collect(remote: &RemoteStorage, out: &mut Snapshot) {
    bucket(remote, out);
    downloads(&remote.reads, out);
    for (topic, counters) in remote.counters.topics() {
        totals(&topic, &counters, out);
    }
    let now_ms = reactor::wall_ms();
    for (_, status) in remote.counters.partitions() {
        partition(&status, now_ms, out);
    }
}

/// One line for the uploads if they fail, and one for the backups.
pub fn warnings(remote: &RemoteStorage) -> String {
    let failed = || {
        let mut partitions = remote.counters.partitions().into_iter();
        partitions.find_map(|(_, status)| status.last_error)
    };
    let problem = remote.problem().map(|problem| problem.to_string());
    let line = |what: &str, cause: Option<String>| {
        cause.map_or_else(String::new, |cause| {
            format!("{what}: {}\n", types::printable::line(&cause))
        })
    };
    let uploads = line(
        "uploads fail, and old segments stay on the disks",
        problem.or_else(failed),
    );
    let backups = remote.counters.backups.problem(reactor::now());
    uploads + &line("backups of the metadata and the offsets are late", backups)
}

fn downloads(reads: &ReadCounters, out: &mut Snapshot) {
    for (name, help, counter) in [
        (
            "remote_downloads",
            "Requests to the bucket for records.",
            &reads.request_count,
        ),
        (
            "remote_download_bytes",
            "Bytes of records downloaded, with read-ahead.",
            &reads.downloaded_bytes,
        ),
        (
            "remote_download_errors",
            "Downloads that failed or found damage.",
            &reads.error_count,
        ),
        (
            "remote_download_unused_bytes",
            "Bytes downloaded and never read.",
            &reads.unused_bytes,
        ),
        (
            "remote_downloads_throttled",
            "Downloads that waited for the fetch quota.",
            &reads.throttled_count,
        ),
        (
            "remote_downloads_queued",
            "Downloads that waited for memory.",
            &reads.queued_count,
        ),
    ] {
        out.counter(name, help, &[], counter.load(Relaxed));
    }
    let memory_bytes = reads.memory_bytes.load(Relaxed) as f64;
    out.gauge(
        "remote_read_memory_bytes",
        "Memory of downloaded records.",
        &[],
        memory_bytes,
    );
}

fn bucket(remote: &RemoteStorage, out: &mut Snapshot) {
    out.gauge(
        "remote_writable",
        "1 while the broker may write to its bucket.",
        &[],
        f64::from(u8::from(remote.is_writable())),
    );
    let backups = &remote.counters.backups;
    out.gauge(
        "remote_backup_lag_seconds",
        "Time for which the backups of the metadata and the offsets have been behind.",
        &[],
        backups.lag(reactor::now()).as_secs_f64(),
    );
    out.counter(
        "remote_backup_errors",
        "Attempts at a backup that failed.",
        &[],
        backups.errors.get(),
    );
    for verb in Verb::ALL {
        for outcome in Outcome::ALL {
            out.counter(
                "remote_requests",
                "Requests to the bucket.",
                &[("verb", verb.name()), ("outcome", outcome.name())],
                remote.bucket.requests().count(verb, outcome),
            );
        }
    }
}

fn totals(topic: &str, counters: &TopicCounters, out: &mut Snapshot) {
    let rows = [
        ("remote_copy_bytes", "Bytes uploaded.", &counters.copy_bytes),
        (
            "remote_copy_requests",
            "Uploads of segments.",
            &counters.copy_requests,
        ),
        (
            "remote_copy_errors",
            "Uploads that failed.",
            &counters.copy_errors,
        ),
        (
            "remote_fetch_bytes",
            "Remote bytes that consumers have fetched.",
            &counters.fetch_bytes,
        ),
        (
            "remote_fetch_requests",
            "Fetches of remote records.",
            &counters.fetch_requests,
        ),
        (
            "remote_fetch_errors",
            "Fetches of remote records that failed.",
            &counters.fetch_errors,
        ),
        (
            "remote_delete_requests",
            "Deletions of remote segments.",
            &counters.delete_requests,
        ),
        (
            "remote_delete_errors",
            "Deletions of remote segments that failed.",
            &counters.delete_errors,
        ),
        (
            "remote_bootstraps",
            "Starts of a replica at the tiered end.",
            &counters.aux_state_requests,
        ),
        (
            "remote_bootstrap_errors",
            "Starts at the tiered end that failed.",
            &counters.aux_state_errors,
        ),
    ];
    for (name, help, counter) in rows {
        out.counter(name, help, &[("topic", topic)], counter.get());
    }
}

fn partition(status: &PartitionStatus, now_ms: i64, out: &mut Snapshot) {
    let label = [("topic", &*status.topic)];
    let sums = [
        (
            "remote_size_bytes",
            "Bytes of log in the bucket.",
            status.remote_bytes,
        ),
        (
            "remote_segments",
            "Segments in the bucket.",
            status.remote_segments,
        ),
        (
            "remote_copy_lag_bytes",
            "Bytes of closed segments that are not uploaded.",
            status.lag_bytes,
        ),
        (
            "remote_copy_lag_segments",
            "Closed segments that are not uploaded.",
            status.lag_segments,
        ),
        (
            "remote_delete_lag_bytes",
            "Bytes in the bucket that wait for their deletion.",
            status.delete_lag_bytes,
        ),
        (
            "remote_delete_lag_segments",
            "Segments in the bucket that wait for their deletion.",
            status.delete_lag_segments,
        ),
    ];
    for (name, help, value) in sums {
        out.gauge(name, help, &label, value as f64);
    }
    let pending_ms = status
        .oldest_pending
        .map_or(0, |at| now_ms.saturating_sub(at.0).max(0));
    out.peak(
        "remote_copy_lag_seconds",
        "Longest time that a closed segment has been due for its upload.",
        &label,
        status.lag_ms(now_ms) as f64 / 1e3,
    );
    out.peak(
        "remote_oldest_pending_seconds",
        "Age of the oldest record that is not uploaded.",
        &label,
        pending_ms as f64 / 1e3,
    );
}
