//! The broker's bucket, and the checks that allow writes to it.

use std::mem::discriminant;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use config::{RemoteConfig, SettingDifference};
use reactor::sync::lock;
use tiered::bucket::Bucket;
use tiered::owner::Owner;
use tiered::read::{FetchQuota, ReadCounters};
use types::{Backoff, BrokerId};

use super::Problem;
use super::counters::Counters;

/// The pause between checks doubles up to ten task intervals, within these bounds.
const BACKOFF: Backoff = Backoff::from_millis(100, 30_000);

#[derive(Debug)]
pub struct RemoteStorage {
    pub bucket: Bucket,
    pub config: RemoteConfig,
    pub counters: Counters,
    /// The readers of all shards share these two.
    pub reads: Arc<ReadCounters>,
    pub fetch_quota: Arc<FetchQuota>,
    cluster_id: String,
    /// Changes only under the lock of `problem`, and is true only without a problem.
    is_writable: AtomicBool,
    problem: Mutex<Option<Problem>>,
    /// A [`Problem::OtherUrl`]. No check of the bucket ends it.
    other_url: Mutex<Option<Problem>>,
}

impl RemoteStorage {
    /// Makes no request. Nothing may be written until [`RemoteStorage::watch`] has checked the bucket.
    pub fn new(bucket: Bucket, config: RemoteConfig, cluster_id: &str) -> RemoteStorage {
        RemoteStorage {
            bucket,
            config,
            counters: Counters::default(),
            reads: Arc::default(),
            fetch_quota: Arc::default(),
            cluster_id: cluster_id.to_owned(),
            is_writable: AtomicBool::new(false),
            problem: Mutex::new(None),
            other_url: Mutex::new(None),
        }
    }

    /// Whether the broker may write and delete objects. Reads need no check. An outage after the checks does not change this.
    pub fn is_writable(&self) -> bool {
        self.is_writable.load(Relaxed) && lock(&self.other_url).is_none()
    }

    /// Why the bucket is not writable. `None` also until the first check ends.
    pub fn problem(&self) -> Option<Problem> {
        match self.lock().clone() {
            superseded @ Some(Problem::Superseded { .. }) => superseded,
            problem => lock(&self.other_url).clone().or(problem),
        }
    }

    /// Stops all writes while the cluster has another URL than this broker.
    ///
    /// Timeline of the loss otherwise: this broker uploads a new partition to the wrong place, and all replicas delete those segments.
    pub fn set_url_difference(&self, difference: Option<SettingDifference>) {
        *lock(&self.other_url) = difference.map(|difference| Problem::OtherUrl(difference.to_string()));
    }

    /// Reads `owner.json`. If a restore has raised its generation, all writes of this broker stop for good.
    pub async fn check_owner(&self) -> Result<(), Problem> {
        let owner = Owner::read(&self.bucket, &self.cluster_id).await?;
        owner.map_or(Ok(()), |owner| self.accept(owner))
    }

    /// Checks the bucket until it passes, and again whenever the store refuses the broker. In between it makes no request.
    pub async fn watch(self: Arc<Self>, broker: BrokerId) {
        if self.config.is_read_only {
            // Every write waits for `is_writable`, which stays false.
            return tracing::info!(url = self.bucket.url(), "the bucket is ready, for reads only");
        }
        let max = Duration::from_millis(self.config.task_interval_ms.saturating_mul(10));
        let mut backoff = Backoff::new(BACKOFF.first, max.clamp(BACKOFF.first, BACKOFF.max));
        loop {
            match self.check(broker).await {
                Ok(()) => {
                    let refusal = self.bucket.next_refusal();
                    self.allow_writes();
                    // The store may refuse just one object, such as an archived one. Only a failed check stops all uploads.
                    let _ = refusal.await;
                }
                Err(Problem::Superseded { .. }) => return,
                Err(problem) => self.stop_writes(problem),
            }
            reactor::sleep(backoff.next_delay()).await;
        }
    }

    /// The owner comes first: a superseded cluster must not even write the objects of the probe.
    async fn check(&self, broker: BrokerId) -> Result<(), Problem> {
        self.check_owner().await?;
        let folder = format!("{}/probes/{}", self.cluster_id, broker.0);
        self.bucket.probe_conditional_writes(&folder).await?;
        self.accept(Owner::claim(&self.bucket, &self.cluster_id).await?)
    }

    fn accept(&self, owner: Owner) -> Result<(), Problem> {
        if owner.generation == 0 && owner.cluster_id == self.cluster_id {
            return Ok(());
        }
        let problem = Problem::Superseded {
            key: Owner::key(&self.cluster_id),
            generation: owner.generation,
            cluster_id: owner.cluster_id,
        };
        self.stop_writes(problem.clone());
        Err(problem)
    }

    fn allow_writes(&self) {
        let mut known = self.lock();
        if !matches!(*known, Some(Problem::Superseded { .. })) {
            *known = None;
            if !self.is_writable.swap(true, Relaxed) {
                tracing::info!(url = self.bucket.url(), "the bucket is ready");
            }
        }
    }

    /// Logs each kind of problem once, however long it lasts.
    fn stop_writes(&self, problem: Problem) {
        let mut known = self.lock();
        self.is_writable.store(false, Relaxed);
        match (&*known, &problem) {
            // An outage does not show that an earlier problem has ended.
            (Some(Problem::Superseded { .. }), _) | (Some(_), Problem::Unavailable(_)) => return,
            (Some(earlier), _) if discriminant(earlier) == discriminant(&problem) => {}
            (_, Problem::Unavailable(_)) => {
                tracing::warn!(url = self.bucket.url(), "uploads wait: {problem}")
            }
            _ => tracing::error!(url = self.bucket.url(), "uploads are stopped: {problem}"),
        }
        *known = Some(problem);
    }

    fn lock(&self) -> MutexGuard<'_, Option<Problem>> {
        lock(&self.problem)
    }
}
