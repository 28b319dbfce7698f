//! Makes a new log start survive a crash, long before `log-start-offset-checkpoint` has it.
//!
//! Timeline otherwise: DeleteRecords is answered, and the broker is killed. The next start takes the log start from the
//! checkpoint, and consumers get the deleted records again.

use std::io;

use reactor::{File, OpenMode, disk};

use super::config::Durability;
use super::fault::DiskFault;
use super::handle::Log;
use super::state::State;
use crate::planted::{self, Bug};
use crate::recovery::log_start;
use types::Offset;

/// How much of the log start is on the disk. Invariant: `offset` <= log start.
#[derive(Debug)]
pub(crate) struct DurableStart {
    /// No start after a crash finds a lower log start.
    pub(super) offset: Offset,
    /// The offset in the name of the file, if there is one. The name may not be synced yet.
    named: Option<Offset>,
    is_syncing: bool,
}

impl DurableStart {
    /// The state of a log that was just opened. Closing a log makes its start durable.
    pub(super) fn new(offset: Offset, named: Option<Offset>) -> DurableStart {
        DurableStart {
            offset,
            named,
            is_syncing: false,
        }
    }
}

impl Log {
    /// The log start that survives a crash. It follows [`Log::start_offset`] with [`Log::sync_start`].
    pub fn durable_start_offset(&self) -> Offset {
        self.inner.state.borrow().durable_start.offset
    }

    /// Resolves when the present log start survives a crash, unless a truncation has lowered it. After an error that leaves the
    /// log online, the call can be repeated.
    #[reactor::boxed(?Send)]
    pub async fn sync_start(&self) -> Result<(), DiskFault> {
        let wanted = self.start_offset();
        loop {
            self.wait_until(|state| !state.durable_start.is_syncing && !state.flush.is_truncating())
                .await;
            let lacks_records = {
                let state = self.inner.state.borrow();
                state.check_online()?;
                if state.durable_start.offset >= wanted.min(state.log_start) {
                    return Ok(());
                }
                state.config.durability == Durability::PageCache && state.flush.recovery_point() < wanted
            };
            let _syncing = Syncing::begin(self);
            if lacks_records {
                // A power cut must not leave the log start behind the end: recovery would keep all segments as damaged.
                self.request_flush();
                self.wait_until(|state| state.flush.recovery_point() >= wanted || !state.flush.is_running())
                    .await;
            }
            self.sync_name(wanted).await?;
        }
    }

    /// Does nothing if the log is truncated meanwhile.
    async fn sync_name(&self, wanted: Offset) -> Result<(), DiskFault> {
        let (dir, start, truncations) = {
            let mut state = self.inner.state.borrow_mut();
            state.check_online()?;
            if state.flush.is_truncating() {
                return Ok(());
            }
            // The shard renames, so that a truncation finds the final name.
            let start = wanted.min(state.log_start);
            if let Err(error) = state.name_start(start) {
                return Err(state.refuse("write log start", error));
            }
            (state.dir.clone(), start, state.flush.truncations())
        };
        let synced = match planted::is(Bug::LogStartNotSynced) {
            true => Ok(()),
            false => reactor::background(move || disk::sync_dir(&dir)).await,
        };
        let mut state = self.inner.state.borrow_mut();
        state.check_online()?;
        synced.map_err(|error| state.refuse("sync log start", error))?;
        if state.flush.truncations() == truncations {
            state.durable_start.offset = state.durable_start.offset.max(start);
        }
        Ok(())
    }

    /// Call it before the last sync of a log that closes. That sync is enough if the first segment begins at the log start.
    pub(super) async fn sync_start_before_close(&self) -> Result<(), DiskFault> {
        let needs_file = {
            let state = self.inner.state.borrow();
            let first = state.closed.keys().next();
            let first = *first.unwrap_or(&state.active.segment.base_offset);
            state.config.tiering.is_some() || state.log_start > first
        };
        match needs_file {
            true => self.sync_start().await,
            false => Ok(()),
        }
    }
}

/// Makes other callers wait for the running sync, until it ends or its future is dropped.
struct Syncing<'l>(&'l Log);

impl Syncing<'_> {
    fn begin(log: &Log) -> Syncing<'_> {
        log.inner.state.borrow_mut().durable_start.is_syncing = true;
        Syncing(log)
    }
}

impl Drop for Syncing<'_> {
    fn drop(&mut self) {
        self.0.inner.state.borrow_mut().durable_start.is_syncing = false;
        self.0.inner.synced.notify_waiters();
    }
}

impl State {
    /// Stores the log start before retention removes the segments below it. So a start can tell these from segments that have
    /// vanished. Without the name, it fetches them again.
    pub(crate) fn name_retained_start(&mut self) {
        if self.integrity.is_replicated
            && self.config.tiering.is_none()
            && let Err(error) = self.name_start(self.floor_segment(self.log_start).min(self.log_start))
        {
            tracing::warn!(partition = %self.partition, %error, "cannot store the log start");
        }
    }

    fn name_start(&mut self, start: Offset) -> io::Result<()> {
        let new = log_start::path(&self.dir, start);
        let renamed = match self.durable_start.named {
            Some(named) if named >= start => return Ok(()),
            Some(named) => disk::rename(&log_start::path(&self.dir, named), &new),
            None => Err(io::ErrorKind::NotFound.into()),
        };
        match renamed {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                drop(File::open(&new, OpenMode::Create)?)
            }
            renamed => renamed?,
        }
        self.durable_start.named = Some(start);
        Ok(())
    }
}
