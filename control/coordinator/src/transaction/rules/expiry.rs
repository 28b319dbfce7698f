//! Aborts transactions that exceed their timeout, and forgets transactional ids that nobody uses.

use std::sync::Arc;

use types::ProducerEpoch;

use super::end;
use crate::transaction::appends::Change;
use crate::transaction::coordinator::{Entry, Timer, TransactionCoordinator};
use crate::transaction::state::{Transaction, TransactionState};

/// Transactional ids that one batch removes. Even the longest ids fit into the smallest segment, 1 MiB.
const REMOVED_AT_ONCE: usize = 25;

/// Starts the timers if there are transactional ids. Without any, the coordinator never wakes up.
pub(in crate::transaction) fn start_timers(coordinator: &mut TransactionCoordinator) {
    if coordinator.entries.is_empty() {
        return;
    }
    let now = coordinator.now.monotonic;
    let config = &coordinator.config;
    for (timer, interval_ms) in [
        (Timer::Timeouts, config.timeout_check_interval_ms),
        (Timer::Expiration, config.expiration_check_interval_ms),
    ] {
        if !coordinator.timers.is_set(&timer) {
            coordinator.timers.set(timer, now.after_ms(interval_ms));
        }
    }
}

/// The producers notice it at their next request.
pub(in crate::transaction) fn abort_timed_out(coordinator: &mut TransactionCoordinator) {
    let now = coordinator.now.wall.0;
    let is_late = |transaction: &Transaction| {
        transaction.state == TransactionState::Ongoing
            && transaction.start.0.saturating_add(transaction.timeout_ms.into()) < now
    };
    for id in select(coordinator, is_late) {
        end::abort_and_fence(coordinator, &id, ProducerEpoch::NONE, Vec::new());
    }
    start_timers(coordinator);
}

pub(in crate::transaction) fn remove_expired(coordinator: &mut TransactionCoordinator) {
    let oldest = coordinator
        .now
        .earliest()
        .0
        .saturating_sub(coordinator.config.id_expiration_ms);
    let is_unused = |transaction: &Transaction| {
        !matches!(transaction.state, TransactionState::Ongoing)
            && transaction.state.decided().is_none()
            && transaction.last_update.0 <= oldest
    };
    for ids in select(coordinator, is_unused).chunks(REMOVED_AT_ONCE) {
        let changes = ids.iter().map(|id| Change {
            transactional_id: id.clone(),
            transaction: None,
            last_epoch: ProducerEpoch::NONE,
        });
        coordinator.change_all(changes.collect(), Vec::new());
    }
    start_timers(coordinator);
}

/// The ids of these transactions, without those that are changing: the next check finds them.
fn select(coordinator: &TransactionCoordinator, is_wanted: impl Fn(&Transaction) -> bool) -> Vec<Arc<str>> {
    let is_wanted = |entry: &Entry| !entry.is_changing && entry.transaction.as_ref().is_some_and(&is_wanted);
    let entries = coordinator.entries.iter();
    entries
        .filter(|(_, entry)| is_wanted(entry))
        .map(|(id, _)| id.clone())
        .collect()
}
