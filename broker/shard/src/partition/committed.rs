//! Makes appended records visible: commit, high watermark, and waiting fetches.

use std::rc::Rc;
use std::sync::Arc;

use engine::journal::Backlog;
use engine::log::DiskFault;
use types::Offset;

use super::partition::Partition;
use super::purgatory::{FetchWaiter, ReadableEnd};
use super::role::Role;
use super::signal::Signal;

impl Partition {
    /// Waits until everything below `up_to` is on stable storage, then makes it visible to consumers.
    pub async fn commit(&self, up_to: Offset) -> Result<(), DiskFault> {
        let result = self.log.commit(up_to).await;
        match &result {
            Ok(()) => self.advance(),
            Err(_) => self.watchers.borrow_mut().fire_all(),
        }
        result
    }

    /// Commits records that no caller waits for (acks=0). One task per partition is enough for all such
    /// producers. It keeps their `backlog` until they are durable.
    pub fn commit_unawaited(self: &Rc<Partition>, backlog: Backlog) {
        let mut unawaited = self.unawaited.borrow_mut();
        if let Some(earlier) = &mut *unawaited {
            return earlier.merge(backlog);
        }
        *unawaited = Some(backlog);
        let partition = self.clone();
        let until_all_is_durable = async move {
            while partition.log.committed_offset() < partition.log.end_offset() {
                let _backlog = partition.unawaited.replace(Some(Backlog::default()));
                if let Err(fault) = partition.commit(partition.log.end_offset()).await {
                    tracing::error!(topic = %partition.topic, partition = partition.id.partition.0, %fault, "cannot commit records");
                    break;
                }
            }
            partition.unawaited.take();
        };
        reactor::spawn(until_all_is_durable).detach();
    }

    /// Handles that more of the local log is on stable storage.
    pub fn advance(&self) {
        let ends = self.ends();
        let alone = match &mut *self.role.borrow_mut() {
            Role::Leader(leader) if leader.is_alone() => Some(leader.handle_durable_alone(ends)),
            Role::Leader(_) => None,
            Role::Follower => return, // the leader decides what is committed
        };
        match alone {
            // The empty log of a mirror may be starting over at a lower offset.
            Some(committed) => self.move_high_watermark(committed.min(ends.end)),
            None => self.as_leader(|leader| leader.handle_durable(reactor::now(), ends)),
        }
    }

    /// Makes everything below `committed` readable. Wakes the fetches and producers that waited for it.
    pub(super) fn move_high_watermark(&self, committed: Offset) {
        let known = self.log.high_watermark();
        if committed <= known {
            return;
        }
        let stable = self.log.last_stable_offset();
        self.log.set_high_watermark(committed);
        // In the same step, so that nobody reads records that a mirror's source has deleted.
        self.advance_to_source_start();
        let bytes = self.unreadable.borrow_mut().take(known..committed);
        let stable_bytes = if self.log.last_stable_offset() == stable {
            0
        } else if stable == known {
            bytes
        } else {
            Signal::URGENT // a transaction has ended, and its size is not recorded
        };
        self.watchers.borrow_mut().readable(bytes, stable_bytes);
        self.acknowledgements.reached(committed);
        for follower in &*self.followers.borrow() {
            follower.watermarks_changed(&self.id);
        }
    }

    /// Registers a fetch that found too few records. It learns of every byte that becomes readable from now
    /// on.
    pub fn watch(&self, waiter: Arc<FetchWaiter>, end: ReadableEnd) {
        self.watchers.borrow_mut().watch(waiter, end);
    }

    /// Registers a fetch that waits for the bucket. It learns only of a new leader, a deleted topic or a new log start.
    pub fn watch_during_download(&self, waiter: Arc<FetchWaiter>) {
        self.watchers.borrow_mut().watch_during_download(waiter);
    }

    /// Makes every waiting fetch read again, after the log start moved, the partition was deleted, or the
    /// directory failed.
    pub fn wake_waiters(&self) {
        self.watchers.borrow_mut().fire_all();
    }
}
