//! This broker's measurements of its disks and links, which its heartbeats report, and the controller's verdict on them.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use types::{BrokerId, DirectoryId};

use crate::controller::HealthReport;
use crate::image::Impairment;

/// Shared by all threads of the broker. No request reads it.
#[derive(Debug, Default)]
pub struct Health(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    disks: Option<DiskHealth>,
    /// For each leader, the number of fetchers that do not reach it.
    unreachable: BTreeMap<BrokerId, usize>,
    impairment: Option<Impairment>,
}

#[derive(Clone, Debug, Default)]
pub struct DiskHealth {
    /// The duration of an fsync on the slowest disk.
    pub wait: Duration,
    /// The directory on that disk, if the wait exceeds `ringlog.handover.timeout.ms`.
    pub stalled: Option<String>,
    /// The wait is so long that clients should not wait for its end.
    pub is_hung: bool,
    pub full: Vec<DirectoryId>,
}

/// Heartbeats report a leader as unreachable until this is dropped.
pub struct Unreachable<'a>(&'a Health, BrokerId);

impl Health {
    pub fn set_disks(&self, disks: DiskHealth) {
        self.lock().disks = Some(disks);
    }

    pub fn disks(&self) -> DiskHealth {
        self.lock().disks.clone().unwrap_or_default()
    }

    pub fn cannot_reach(&self, leader: BrokerId) -> Unreachable<'_> {
        *self.lock().unreachable.entry(leader).or_default() += 1;
        Unreachable(self, leader)
    }

    /// According to the controller's last answer.
    pub fn impairment(&self) -> Option<Impairment> {
        self.lock().impairment
    }

    pub(super) fn set_impairment(&self, impairment: Option<Impairment>) {
        self.lock().impairment = impairment;
    }

    /// `None` if nobody measures the disks, because hand-overs are off.
    pub(super) fn report(&self) -> Option<HealthReport> {
        let state = self.lock();
        state.disks.as_ref().map(|disks| HealthReport {
            disk_wait_ms: u32::try_from(disks.wait.as_millis()).unwrap_or(u32::MAX),
            full_log_dirs: disks.full.clone(),
            unreachable: state.unreachable.keys().copied().collect(),
        })
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        reactor::sync::lock(&self.0)
    }
}

impl Drop for Unreachable<'_> {
    fn drop(&mut self) {
        self.0.lock().unreachable.retain(|leader, count| {
            *count -= usize::from(*leader == self.1);
            *count > 0
        });
    }
}
