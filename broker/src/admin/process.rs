//! Metrics of this process, with the names that all Prometheus clients use.

use std::time::Duration;

use node::metrics::Snapshot;
use reactor::ProcessUsage;

/// Reading the values may block on a disk that hangs. The other metrics are most needed then, and must not
/// wait.
const TIMEOUT: Duration = Duration::from_millis(500);

/// Returns no metrics if the kernel does not provide them.
pub async fn collect() -> Snapshot {
    match reactor::timeout(TIMEOUT, reactor::background(reactor::process_usage)).await {
        Ok(Ok(usage)) => metrics(&usage),
        Ok(Err(error)) => unknown(error),
        Err(late) => unknown(late),
    }
}

fn unknown(error: impl std::fmt::Display) -> Snapshot {
    tracing::debug!(%error, "cannot read the resource usage of this process");
    Snapshot::default()
}

fn metrics(usage: &ProcessUsage) -> Snapshot {
    let mut out = Snapshot::default();
    out.seconds(
        "process_cpu_seconds",
        "Processor time of this process, in user and kernel mode.",
        &[],
        usage.cpu,
    );
    let gauges = [
        (
            "process_resident_memory_bytes",
            "Resident memory of this process.",
            usage.resident_bytes as f64,
        ),
        (
            "process_virtual_memory_bytes",
            "Virtual memory of this process.",
            usage.virtual_bytes as f64,
        ),
        (
            "process_open_fds",
            "Open files and connections.",
            usage.open_files as f64,
        ),
        (
            "process_max_fds",
            "Limit on open files and connections.",
            usage.open_files_max as f64,
        ),
        (
            "process_start_time_seconds",
            "When this process started, since the Unix epoch.",
            usage.started_at_seconds,
        ),
    ];
    for (name, help, value) in gauges {
        out.gauge(name, help, &[], value);
    }
    out
}
