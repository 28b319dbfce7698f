//! Counters of this broker's control thread, for operators.

use std::sync::Mutex;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};

use config::Endpoint;
use reactor::sync::lock;

use super::elections::Elections;
use super::log_writes::LogWrites;
use crate::controller::stand_in;
use crate::image::ClusterImage;
use crate::store::{Leadership, Plan};
use types::{BrokerId, ControllerEpoch};

/// Shared by all threads of the broker; written by the control thread.
#[derive(Debug)]
pub struct ControlMetrics {
    /// -1: not the controller.
    leading: AtomicI64,
    appends: AtomicU64,
    records: AtomicU64,
    bytes: AtomicU64,
    log_writes: LogWrites,
    elections: Elections,
    /// The epoch in the high half, and the id in the low one, so that they change together. -1: there is no controller.
    controller: AtomicI64,
    /// Voters of the quorum that answer this broker; -1: it does not hear all voters.
    voters_answering: AtomicI64,
    voters: AtomicI64,
    voter_ids: Mutex<Vec<BrokerId>>,
    store: Mutex<&'static str>,
    start_wait: Mutex<Option<String>>,
    wrong_address: Mutex<Option<Endpoint>>,
    has_lost_vote: Mutex<bool>,
    /// The dedicated controllers, and the broker that stands in for them.
    dedicated: Mutex<(Vec<BrokerId>, Option<BrokerId>)>,
}

impl Default for ControlMetrics {
    fn default() -> ControlMetrics {
        ControlMetrics {
            leading: AtomicI64::new(-1),
            appends: AtomicU64::default(),
            records: AtomicU64::default(),
            bytes: AtomicU64::default(),
            log_writes: LogWrites::default(),
            elections: Elections::default(),
            controller: AtomicI64::new(-1),
            voters_answering: AtomicI64::new(-1),
            voters: AtomicI64::new(-1),
            voter_ids: Mutex::default(),
            store: Mutex::default(),
            start_wait: Mutex::default(),
            wrong_address: Mutex::default(),
            has_lost_vote: Mutex::default(),
            dedicated: Mutex::default(),
        }
    }
}

impl ControlMetrics {
    /// The epoch in which this broker is the active controller.
    pub fn leading(&self) -> Option<ControllerEpoch> {
        let epoch = self.leading.load(Ordering::Relaxed);
        i32::try_from(epoch)
            .ok()
            .filter(|epoch| *epoch >= 0)
            .map(ControllerEpoch)
    }

    /// Batches that this broker, as the controller, has appended to the metadata log.
    pub fn appends(&self) -> u64 {
        self.appends.load(Ordering::Relaxed)
    }

    pub fn records(&self) -> u64 {
        self.records.load(Ordering::Relaxed)
    }

    /// Bytes of the records in those batches.
    pub fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Whether the metadata log accepts writes, and when it took the last one. Known on every broker, not
    /// only on the controller.
    pub fn log_writes(&self) -> &LogWrites {
        &self.log_writes
    }

    /// Names what the start waits for from now on, as the object of "waiting for". The main thread logs it at intervals.
    pub fn start_waits_for(&self, what: &str) {
        *lock(&self.start_wait) = Some(what.to_owned());
    }

    /// The last argument of [`ControlMetrics::start_waits_for`].
    pub fn start_wait(&self) -> Option<String> {
        lock(&self.start_wait).clone()
    }

    /// Leader and ISR changes that this broker made as the controller.
    pub fn elections(&self) -> &Elections {
        &self.elections
    }

    /// The active controller, on whichever broker.
    pub fn controller(&self) -> Option<BrokerId> {
        self.controller_with_epoch().map(|(id, _)| id)
    }

    pub fn controller_with_epoch(&self) -> Option<(BrokerId, ControllerEpoch)> {
        let both = self.controller.load(Ordering::Relaxed);
        let (id, epoch) = (both as i32, (both >> 32) as i32);
        (id >= 0).then_some((BrokerId(id), ControllerEpoch(epoch)))
    }

    /// The broker that runs the cluster's own tasks, such as the balancer: the controller, or the stand-in of a dedicated one.
    pub fn controller_broker(&self) -> Option<BrokerId> {
        self.stand_in().map(|(id, _)| id).or(self.controller())
    }

    /// The stand-in of the active controller, and that controller's epoch. `None` unless it is a dedicated one.
    pub fn stand_in(&self) -> Option<(BrokerId, ControllerEpoch)> {
        let (controller, epoch) = self.controller_with_epoch()?;
        let (dedicated, stand_in) = &*lock(&self.dedicated);
        stand_in
            .filter(|_| dedicated.contains(&controller))
            .map(|id| (id, epoch))
    }

    pub(super) fn follow_roles(&self, image: &ClusterImage) {
        *lock(&self.dedicated) = match image.has_dedicated_controllers() {
            true => {
                let ids = image.nodes().keys().copied();
                (
                    ids.filter(|id| image.is_dedicated_controller(*id)).collect(),
                    stand_in(image),
                )
            }
            false => (Vec::new(), None),
        };
    }

    /// The number of quorum voters that answer, and of all voters. `None` without a quorum, and if another
    /// broker leads the quorum and hears them.
    pub fn voters(&self) -> Option<(u64, u64)> {
        let answering = self.voters_answering.load(Ordering::Relaxed);
        let all = self.voters.load(Ordering::Relaxed);
        u64::try_from(answering).ok().zip(u64::try_from(all).ok())
    }

    /// The brokers that keep the metadata log; none with etcd and ZooKeeper. A change takes up to 250 ms to appear here.
    pub fn voter_ids(&self) -> Vec<BrokerId> {
        lock(&self.voter_ids).clone()
    }

    /// The kind of store that this broker uses.
    pub fn store(&self) -> &'static str {
        *lock(&self.store)
    }

    pub(super) fn set_store(&self, kind: &'static str) {
        *lock(&self.store) = kind;
    }

    pub(super) fn set_voter_ids(&self, ids: Vec<BrokerId>) {
        *lock(&self.voter_ids) = ids;
    }

    /// This broker's address as a voter in the metadata log, if it does not answer there.
    pub fn wrong_address(&self) -> Option<Endpoint> {
        lock(&self.wrong_address).clone()
    }

    /// Whether this node is a voter whose vote does not count, because its disk is new.
    pub fn has_lost_vote(&self) -> bool {
        *lock(&self.has_lost_vote)
    }

    pub(super) fn set_lost_vote(&self, has_lost_vote: bool) {
        *lock(&self.has_lost_vote) = has_lost_vote;
    }

    pub(super) fn set_wrong_address(&self, address: Option<Endpoint>) {
        *lock(&self.wrong_address) = address;
    }

    pub(super) fn set_controller(&self, known: Option<&Leadership>) {
        let both = |known: &Leadership| {
            i64::from(known.epoch.0) << 32 | i64::from(known.controller.0.cast_unsigned())
        };
        self.controller.store(known.map_or(-1, both), Ordering::Relaxed);
    }

    pub(super) fn set_voters(&self, voters: Option<(usize, usize)>) {
        let (answering, all) = voters.unwrap_or((usize::MAX, usize::MAX));
        let stored = |count: usize| i64::try_from(count).unwrap_or(-1);
        self.voters_answering.store(stored(answering), Ordering::Relaxed);
        self.voters.store(stored(all), Ordering::Relaxed);
    }

    pub(super) fn set_leading(&self, epoch: Option<ControllerEpoch>) {
        let epoch = epoch.map_or(-1, |epoch| i64::from(epoch.0));
        self.leading.store(epoch, Ordering::Relaxed);
    }

    pub(super) fn appended(&self, plan: &Plan) {
        let batches = u64::try_from(plan.batches().len()).unwrap_or(u64::MAX);
        self.appends.fetch_add(batches, Ordering::Relaxed);
        let records = u64::try_from(plan.record_count()).unwrap_or(u64::MAX);
        self.records.fetch_add(records, Ordering::Relaxed);
        let bytes = u64::try_from(plan.bytes()).unwrap_or(u64::MAX);
        self.bytes.fetch_add(bytes, Ordering::Relaxed);
    }
}
