//! Checks the metadata log in the store.

use engine::batch::Batch;
use reactor::sim::seeds::Violation;

use crate::cluster::Cluster;
use crate::invariants::{DEPOSED, MOVED};
use crate::plan::StoreKind;

/// Offsets are consecutive and controller epochs never decrease, so no deposed controller has written.
pub fn check(cluster: &Cluster) -> Result<(), Violation> {
    match cluster.plan.store {
        StoreKind::Embedded => Ok(()), // one controller on one disk
        StoreKind::Memory => in_store(cluster),
        StoreKind::Quorum => Ok(()), // the quorum's own simulation compares the voters' logs
    }
}

fn in_store(cluster: &Cluster) -> Result<(), Violation> {
    let violation = |text: String| Violation {
        invariant: DEPOSED,
        text,
    };
    let (mut epoch, mut next) = (-1, None);
    for (key, value) in cluster.store.backup() {
        if !key.contains("/log/") {
            continue;
        }
        let batch = value
            .get(1..)
            .and_then(|bytes| Batch::only(bytes).ok())
            .ok_or_else(|| violation(format!("{key} is not a batch")))?;
        let (own, base) = (batch.leader_epoch().0, batch.base_offset().0);
        if own < epoch {
            return Err(violation(format!(
                "offset {base} has controller epoch {own} after epoch {epoch}"
            )));
        }
        if next.is_some_and(|next| next != base) {
            return Err(violation(format!("expected offset {next:?}, found {base}")));
        }
        epoch = own;
        next = Some(batch.next_offset().0);
    }
    Ok(())
}

/// After the end of a log, its store has taken only leader changes: no two stores take writes.
pub fn check_end(cluster: &Cluster) -> Result<(), Violation> {
    let mut end_epoch = None;
    for (key, value) in cluster
        .store
        .backup()
        .into_iter()
        .filter(|(key, _)| key.contains("/log/"))
    {
        let Some(batch) = value.get(1..).and_then(|bytes| Batch::only(bytes).ok()) else {
            continue;
        };
        // A log that has returned to this store continues a thousand epochs later.
        let is_ended = end_epoch.is_some_and(|end| batch.leader_epoch().0 < end + 1_000);
        if is_ended && !batch.attributes().is_control() {
            let text = format!("{key} has records behind the end of the log");
            return Err(Violation {
                invariant: MOVED,
                text,
            });
        }
        // Registrations name the feature, but only the end names the config.
        let name = config::STORE_MOVED.as_bytes();
        if value.windows(name.len()).any(|bytes| bytes == name) {
            end_epoch = Some(batch.leader_epoch().0);
        }
    }
    Ok(())
}

/// Epoch of the controller that appended last.
pub fn controller_epoch(cluster: &Cluster) -> Option<i32> {
    let epoch_of = |value: &[u8]| Some(Batch::only(value.get(1..)?).ok()?.leader_epoch().0);
    let entries = cluster.store.backup().into_iter();
    let mut epochs = entries.filter_map(|(key, value)| epoch_of(&value).filter(|_| key.contains("/log/")));
    epochs.next_back()
}
