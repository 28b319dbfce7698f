//! Whether the leader's disk has space for the log. A quorum reports missing space only when it rejects a
//! change, and no change may be requested after there is space again.

use std::cell::RefCell;
use std::time::Duration;

use reactor::sync::Notify;

use super::host::Host;
use crate::store::error::AppendError;

/// How often a full disk is checked for space.
const ROOM_INTERVAL: Duration = Duration::from_secs(1);
/// Space for hundreds of small changes. A guess.
const WANTED_BYTES: u64 = 256 << 10;

#[derive(Default)]
pub(super) struct DiskSpace {
    /// Why the last append was rejected, as long as there is no space.
    refusal: RefCell<Option<String>>,
    changed: Notify,
}

impl DiskSpace {
    pub(super) fn refusal(&self) -> Option<String> {
        self.refusal.borrow().clone()
    }

    /// Notes the result of an append.
    pub(super) fn note(&self, error: Option<&AppendError>) {
        let refusal = match error {
            Some(error @ AppendError::NoSpace { .. }) => Some(error.to_string()),
            _ => None,
        };
        if self.refusal.replace(refusal.clone()) != refusal {
            self.changed.notify_waiters();
        }
    }
}

impl Host {
    /// See [`crate::store::MetaLog::refusal_changed`]. Reacts to appends and, while this member leads,
    /// regularly checks the disk.
    pub(super) async fn refusal_changed(&self, seen: Option<&str>) -> Option<String> {
        loop {
            let changed = self.disk_space.changed.notified();
            let refusal = self.disk_space.refusal();
            if refusal.as_deref() != seen {
                return refusal;
            }
            if refusal.is_none() {
                changed.await;
                continue;
            }
            let _changed_or_late = reactor::timeout(ROOM_INTERVAL, changed).await;
            let leads = self.core.borrow().leader() == Some(self.member.id);
            if !leads || self.files.borrow().fits(WANTED_BYTES, 0) {
                self.disk_space.note(None);
            }
        }
    }
}
