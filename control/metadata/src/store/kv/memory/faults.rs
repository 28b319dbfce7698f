//! Faults of calls to the store, drawn from a seed.

use std::time::Duration;

use reactor::Chance;

/// How versions are compared. All but the first are planted bugs: tests must find them or withstand them.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub enum Fence {
    #[default]
    Version,
    /// By the creation of a key, which an overwrite does not change: a client of etcd that fences by
    /// `create_revision`.
    Creation,
    /// Not compared at all.
    None,
}

/// Fault rates, per thousand calls.
#[derive(Clone, Debug, Default)]
pub struct Faults {
    pub seed: u64,
    /// Longest delay of a request, and of an answer.
    pub delay_max: Duration,
    /// Calls that are answered with "unknown": a third each is lost, applied, or applied later.
    pub unknown_per_mille: u64,
    /// Longest delay of "later".
    pub late_max: Duration,
    /// The whole history is deleted.
    pub compaction_per_mille: u64,
    /// The caller's lease is revoked, or all leases are.
    pub lease_loss_per_mille: u64,
    pub all_leases_per_mille: u64,
    /// A watch ends.
    pub watch_loss_per_mille: u64,
    /// The majority is lost for up to `outage_max`.
    pub outage_per_mille: u64,
    pub outage_max: Duration,
    /// The store is full for up to `full_max`. Half of the transactions that put something are applied
    /// anyway, but all get the answer "no space", as with etcd.
    pub full_per_mille: u64,
    pub full_max: Duration,
    /// The property of a key that a transaction's expected versions are compared with.
    pub fence: Fence,
}

impl Faults {
    /// No faults, and no delays.
    pub fn none() -> Faults {
        Faults::default()
    }

    /// All faults, often.
    pub fn many(seed: u64) -> Faults {
        Faults {
            seed,
            delay_max: Duration::from_millis(2),
            unknown_per_mille: 100,
            late_max: Duration::from_millis(20),
            compaction_per_mille: 30,
            lease_loss_per_mille: 20,
            all_leases_per_mille: 5,
            watch_loss_per_mille: 50,
            outage_per_mille: 3,
            outage_max: Duration::from_millis(30),
            full_per_mille: 10,
            full_max: Duration::from_millis(30),
            fence: Fence::Version,
        }
    }
}

#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum RequestDelivery {
    Answered,
    /// The request is applied, but the answer is lost.
    Done,
    /// The request is applied after this delay, without an answer.
    Late(Duration),
    /// The request never arrives.
    Dropped,
}

#[derive(Copy, Clone, Debug)]
pub(super) struct Trip {
    pub(super) there: Duration,
    pub(super) back: Duration,
    pub(super) delivery: RequestDelivery,
}

/// Draws no random number for a rate of zero, so that a plan without a fault runs as if the fault did not
/// exist.
pub(super) fn happens(chance: &mut Chance, per_mille: u64) -> bool {
    per_mille > 0 && chance.below(1000) < per_mille
}
