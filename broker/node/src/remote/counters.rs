//! Counters of the broker's work with its bucket, and the lag of its uploads. Any thread may read and count.
//!
//! For metrics, `topic describe` and `cluster health`:
//! - [`Counters::topics`] has the totals since the start. Kafka's `Remote{Copy,Fetch,Delete}...PerSec` and
//!   `BuildRemoteLogAuxState...PerSec` are their rates.
//! - [`Counters::partitions`] has a [`PartitionStatus`] for each tiered or backed-up partition that this broker leads. Their sums by
//!   topic are Kafka's `Remote{Copy,Delete}Lag{Bytes,Segments}`, `RemoteLogSizeBytes` and `RemoteLogMetadataCount`.
//!   [`Counters::partition`] finds one. A partition appears when its log was open for a second, and stays while the log is closed.
//! - Uploads are late if [`PartitionStatus::due_since`] is long ago. `open_transaction` and `last_error` then say why.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use reactor::Instant;
use types::{Offset, ProducerId, Timestamp, TopicIdPartition};

use super::backups::BackupStatus;

/// The largest burst of uploads, in time of the copy quota.
const COPY_CREDIT_MAX: Duration = Duration::from_secs(1);

/// One for each broker. The maps are bounded by the cluster's topics and this broker's partitions.
#[derive(Debug, Default)]
pub struct Counters {
    pub upload_rounds: super::upload_rounds::UploadRounds,
    pub backups: BackupStatus,
    topics: Mutex<BTreeMap<Arc<str>, Arc<TopicCounters>>>,
    partitions: Mutex<BTreeMap<TopicIdPartition, PartitionStatus>>,
    /// The time until which the copy quota is used up.
    copy_quota_used_until: Mutex<Option<Instant>>,
    /// When a shard last logged a failure of the uploads.
    failure_logged_at: Mutex<Option<Instant>>,
}

/// A number that only grows.
#[derive(Debug, Default)]
pub struct Counter(AtomicU64);

impl Counter {
    pub fn add(&self, amount: u64) {
        self.0.fetch_add(amount, Ordering::Relaxed);
    }

    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// Totals of a topic since the start. Requests include those that failed.
#[derive(Debug, Default)]
pub struct TopicCounters {
    pub copy_bytes: Counter,
    /// One for each segment.
    pub copy_requests: Counter,
    /// Failed uploads, and other failures that hold uploads back.
    pub copy_errors: Counter,
    pub fetch_bytes: Counter,
    pub fetch_requests: Counter,
    pub fetch_errors: Counter,
    /// One for each segment or page.
    pub delete_requests: Counter,
    pub delete_errors: Counter,
    /// Starts of a replica at the tiered end.
    pub aux_state_requests: Counter,
    pub aux_state_errors: Counter,
}

/// The uploads of a partition, as its leader saw them last.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PartitionStatus {
    pub topic: Arc<str>,
    /// The bucket has only a copy of this compacted log.
    pub is_backup: bool,
    /// The tiered end. `None` before the first upload.
    pub end: Option<Offset>,
    pub remote_bytes: u64,
    pub remote_segments: u64,
    /// Closed segments that are not uploaded.
    pub lag_bytes: u64,
    pub lag_segments: u64,
    /// About the time of the oldest record that is not uploaded, also in the active segment. A restore loses the records since then.
    pub oldest_pending: Option<Timestamp>,
    /// Since when a closed segment waits for its upload. A wait for `remote.copy.lag.*` does not count, nor does a disabled copy.
    pub due_since: Option<Timestamp>,
    /// The open transaction that holds the next upload back: its producer and its first offset.
    pub open_transaction: Option<(ProducerId, Offset)>,
    /// Objects that retention has released and that wait for their deletion.
    pub delete_lag_segments: u64,
    pub delete_lag_bytes: u64,
    /// Why the last attempt failed. `None` after a success.
    pub last_error: Option<String>,
}

/// An upload that has been due for so long is late. A segment of 1 GiB takes that long at 2 MB/s.
const LATE_MS: u64 = 10 * 60 * 1000;

impl PartitionStatus {
    /// How long a closed segment has been due for its upload.
    pub fn lag_ms(&self, now_ms: i64) -> u64 {
        let since = |at: Timestamp| u64::try_from(now_ms.saturating_sub(at.0)).unwrap_or(0);
        self.due_since.map_or(0, since)
    }

    pub fn is_late(&self, now_ms: i64) -> bool {
        self.last_error.is_some() || self.lag_ms(now_ms) >= LATE_MS
    }

    /// The reason why the next upload is delayed.
    pub fn cause(&self) -> Option<String> {
        let open = |(producer, offset): (ProducerId, Offset)| {
            format!(
                "producer {} has an open transaction at offset {offset}",
                producer.0
            )
        };
        self.last_error.clone().or(self.open_transaction.map(open))
    }
}

impl Counters {
    /// The counters of a topic; created at their first use.
    pub fn topic(&self, name: &Arc<str>) -> Arc<TopicCounters> {
        locked(&self.topics).entry(name.clone()).or_default().clone()
    }

    /// All topics that have used the bucket since the start, by name.
    pub fn topics(&self) -> Vec<(Arc<str>, Arc<TopicCounters>)> {
        locked(&self.topics).clone().into_iter().collect()
    }

    /// Forgets the topics that are deleted.
    pub fn retain_topics(&self, exists: impl Fn(&str) -> bool) {
        locked(&self.topics).retain(|name, _| exists(name));
    }

    pub fn partition(&self, key: &TopicIdPartition) -> Option<PartitionStatus> {
        locked(&self.partitions).get(key).cloned()
    }

    pub fn partitions(&self) -> Vec<(TopicIdPartition, PartitionStatus)> {
        locked(&self.partitions).clone().into_iter().collect()
    }

    /// The partitions that have segments in the bucket, with the names of their topics.
    pub fn uploaded_partitions(&self) -> Vec<(TopicIdPartition, Arc<str>)> {
        let partitions = locked(&self.partitions);
        let uploaded = partitions.iter().filter(|(_, status)| status.remote_segments > 0);
        uploaded
            .map(|(key, status)| (*key, status.topic.clone()))
            .collect()
    }

    /// `None`: this broker no longer uploads the partition.
    pub fn set_partition(&self, key: TopicIdPartition, status: Option<PartitionStatus>) {
        let mut partitions = locked(&self.partitions);
        match status {
            Some(status) => partitions.insert(key, status),
            None => partitions.remove(&key),
        };
    }

    /// Charges an upload of `bytes` to the broker's copy quota. Returns the time at which they are paid.
    ///
    /// A short pause since the last charge counts as payment: the upload has read or sent its piece. Longer ones do not add up.
    pub fn charge_copy(&self, now: Instant, bytes: u64, bytes_per_second: u64) -> Instant {
        let mut used_until = locked(&self.copy_quota_used_until);
        let cost = Duration::from_secs_f64(bytes as f64 / bytes_per_second.max(1) as f64);
        let recent = used_until.filter(|until| now.saturating_since(*until) <= COPY_CREDIT_MAX);
        *used_until.insert(recent.unwrap_or(now) + cost)
    }

    /// Cancels all charges, because the quota has changed.
    pub fn reset_copy_quota(&self) {
        *locked(&self.copy_quota_used_until) = None;
    }

    /// Whether a failure should be logged now. In an outage all partitions fail, and the broker writes one line in each `interval`.
    pub fn may_log_failure(&self, now: Instant, interval: Duration) -> bool {
        let mut logged_at = locked(&self.failure_logged_at);
        let may = logged_at.is_none_or(|at| now.saturating_since(at) >= interval);
        if may {
            *logged_at = Some(now);
        }
        may
    }
}

/// No update spans two steps, so a poisoned value is still valid.
fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
