//! Saves the records of a shard's [stranded logs](crate::log::set_aside): in each checkpoint, and after the journal has failed.

use std::rc::{Rc, Weak};

use crate::journal::member::Member;
use crate::journal::ring::Ring;
use crate::log::handle::{Inner as LogInner, Log};
use crate::log::set_aside::rescue_all;

/// Saves the records of those logs that are stranded, so that they no longer need the journal.
pub(super) async fn rescue(ring: &Ring, logs: &[Rc<LogInner>]) {
    let begun = logs.iter().filter_map(|log| Some((log, log.begin_rescue()?)));
    let (stranded, mut rescues): (Vec<_>, Vec<_>) = begun.unzip();
    if stranded.is_empty() {
        return;
    }
    let file_system = ring.file_system_for_rescues.clone();
    let (rescues, result) = reactor::background_low_priority(move || {
        let result = rescue_all(&mut rescues, &file_system);
        (rescues, result)
    })
    .await;
    let is_synced = result.is_ok();
    if let Err(error) = result {
        ring.fail_with_directory("bring records of a failed log to the disk", error);
    }
    for (log, rescue) in stranded.into_iter().zip(rescues) {
        log.finish_rescue(rescue, is_synced);
    }
}

/// Takes the place of checkpoints after the journal has failed. Its disk may never return, so memory may have the only copy of
/// acknowledged records. Ends when the disk of the logs has them or fails too, or after a last attempt when the shard leaves.
pub(super) async fn rescue_after_failure(member: &Member) {
    let ring = &*member.ring;
    let mut logs: Vec<Rc<LogInner>> = member.dirty.borrow().iter().filter_map(Weak::upgrade).collect();
    logs.retain(|log| log.needs_rescue());
    let (journal, shard, log_count) = (ring.layout.dir.display(), member.seat.index, logs.len());
    logs.iter().for_each(|log| log.note_journal_fault());
    while !logs.is_empty() {
        let is_last_attempt = member.is_closing.get();
        for log in &logs {
            Log { inner: log.clone() }.wait_idle().await;
        }
        rescue(ring, &logs).await;
        logs.retain(|log| log.needs_rescue());
        if !ring.allows_rescue() || is_last_attempt && !logs.is_empty() {
            return tracing::error!(%journal, shard, "cannot save the records of a failed journal: the next start needs it");
        }
        if logs.is_empty() {
            return tracing::warn!(%journal, shard, logs = log_count, "saved the records of a failed journal");
        }
        // Space or descriptors are short.
        let _woken_or_not = reactor::timeout(ring.config.checkpoint_every, member.seat.wakeup.wait()).await;
    }
}
