//! The mark in the first log directory of a process whose node id a later process has taken over.
//!
//! Timeline without it: a supervisor restarts the superseded broker again and again. When its successor restarts, it takes the id
//! back with its outdated logs, and the successor is rejected.

use std::path::Path;

use engine::planted::{self, Bug};
use metadata::service::ServiceFault;
use reactor::{File, OpenMode, disk};

use super::error::ServeError;

/// Empty, so that it needs no block of a full disk.
const FILE: &str = "ringlog-superseded";

/// Fails if the directory has the mark.
pub(super) fn check(dir: &Path) -> Result<(), ServeError> {
    let mark = dir.join(FILE);
    match disk::exists(&mark) && !planted::is(Bug::SupersededRestarts) {
        true => Err(ServeError::SupersededDirectory { mark }),
        false => Ok(()),
    }
}

/// Marks the directory if the control thread has ended for this reason. Returns the error with which the broker stops.
pub(super) fn mark_after(fault: ServiceFault, dir: &Path) -> ServeError {
    if !matches!(fault, ServiceFault::Superseded(_)) {
        return fault.into();
    }
    if let Err(error) = File::open(&dir.join(FILE), OpenMode::CreateNew).and_then(|_| disk::sync_dir(dir)) {
        tracing::warn!(dir = %dir.display(), %error, "cannot write {FILE}");
    }
    ServeError::Superseded(fault)
}
