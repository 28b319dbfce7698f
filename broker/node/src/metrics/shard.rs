//! Counts requests and connections of one shard. Plain cells: only the shard itself writes them.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::Duration;

use types::ErrorCode;

use super::{DeadLetters, Histogram, Rebalances, Snapshot, Upkeep};

/// Metrics of one API.
#[derive(Debug)]
struct ApiMetrics {
    key: i16,
    name: &'static str,
    latency: Histogram,
    errors: BTreeMap<&'static str, u64>,
}

#[derive(Debug, Default)]
pub struct ShardMetrics {
    apis: RefCell<Vec<ApiMetrics>>,
    pub sync_latency: RefCell<Histogram>,
    pub unknown_requests: Cell<u64>,
    pub fetches_waiting: Cell<u64>,
    pub unreplicated_records_lost: Cell<u64>,
    pub upkeep: Upkeep,
    pub rebalances: Rebalances,
    pub dead_letters: DeadLetters,
}

impl ShardMetrics {
    /// Registers the APIs to count, each with its key and name.
    pub fn add_apis(&self, apis: impl Iterator<Item = (i16, &'static str)>) {
        let row = |(key, name)| ApiMetrics {
            key,
            name,
            latency: Histogram::default(),
            errors: BTreeMap::new(),
        };
        self.apis.borrow_mut().extend(apis.map(row));
    }

    /// Counts a request. `took` is the time from its last byte to its response.
    pub fn answered(&self, api_key: i16, took: Duration) {
        self.with_api(api_key, |metrics| metrics.latency.observe(took));
    }

    /// Counts an error code in a response, at the top level or for an item.
    pub fn error(&self, api_key: i16, code: ErrorCode) {
        self.with_api(api_key, |metrics| {
            *metrics.errors.entry(code.name()).or_default() += 1
        });
    }

    /// The latencies of an API since the start.
    pub fn latency(&self, api_key: i16) -> Histogram {
        let apis = self.apis.borrow();
        let found = apis.iter().find(|metrics| metrics.key == api_key);
        found.map(|metrics| metrics.latency.clone()).unwrap_or_default()
    }

    fn with_api(&self, key: i16, count: impl FnOnce(&mut ApiMetrics)) {
        if let Some(metrics) = self
            .apis
            .borrow_mut()
            .iter_mut()
            .find(|metrics| metrics.key == key)
        {
            count(metrics);
        }
    }

    pub fn collect(&self, out: &mut Snapshot) {
        for metrics in &*self.apis.borrow() {
            let labels = [("api", metrics.name)];
            // A histogram has twenty series, and most APIs are never called.
            if metrics.latency.count() > 0 {
                out.histogram(
                    "request_seconds",
                    "Time from a request's last byte to its answer, without waits for a quota, for each API that has been called.",
                    &labels,
                    &metrics.latency,
                );
            }
            for (code, count) in &metrics.errors {
                let labels = [("api", metrics.name), ("code", *code)];
                out.counter(
                    "request_errors",
                    "Error codes in answers, per API.",
                    &labels,
                    *count,
                );
            }
        }
        self.upkeep.collect(out);
        self.rebalances.collect(out);
        self.dead_letters.collect(out);
        let sync = self.sync_latency.borrow();
        out.histogram(
            "sync_seconds",
            "Time from an append to its bytes being on stable storage.",
            &[],
            &sync,
        );
        out.counter(
            "unknown_requests",
            "Requests for an unsupported API or version.",
            &[],
            self.unknown_requests.get(),
        );
        out.counter(
            "unreplicated_records_lost",
            "Records of acks=1 or acks=0 that this broker has truncated, because the next leader lacked them.",
            &[],
            self.unreplicated_records_lost.get(),
        );
        out.gauge(
            "fetches_waiting",
            "Fetches that wait for data (purgatory).",
            &[],
            self.fetches_waiting.get() as f64,
        );
    }
}
