//! Makes a new log start survive a crash, long before `log-start-offset-checkpoint` has it.
//!
//! Timeline otherwise: DeleteRecords is answered, and the broker is killed. The next start takes the log start from the
//! checkpoint, and consumers get the deleted records again.

use std::io;
use std::path::Path;

use reactor::{File, OpenMode, disk};

use super::config::Durability;
use super::handle::Log;
use super::health::DiskFault;
use super::state::State;
use crate::planted::{self, Bug};
use crate::recovery::log_start;
use types::Offset;

/// How much of the log start is on the disk. Invariant: `offset` <= log start.
#[derive(Debug)]
pub(crate) struct DurableStart {
    /// No start after a crash finds a lower log start.
    offset: Offset,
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

    fn name(&mut self, dir: &Path, start: Offset) -> io::Result<()> {
        let new = log_start::path(dir, start);
        let renamed = match self.named {
            Some(named) if named >= start => return Ok(()),
            Some(named) => disk::rename(&log_start::path(dir, named), &new),
            None => Err(io::ErrorKind::NotFound.into()),
        };
        match renamed {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                drop(File::open(&new, OpenMode::Create)?)
            }
            renamed => renamed?,
        }
        self.named = Some(start);
        Ok(())
    }

    /// Takes over from the state before a truncation, which may have lowered the log start.
    pub(super) fn continue_from(&mut self, before: &DurableStart, log_start: Offset) {
        self.offset = before.offset.min(log_start);
    }
}

impl Log {
    /// The log start that survives a crash. It follows [`Log::start_offset`] with [`Log::sync_start`].
    pub fn durable_start_offset(&self) -> Offset {
        self.state().durable_start.offset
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
                let state = self.state();
                state.check_online()?;
                if state.durable_start.offset >= wanted.min(state.offsets.log_start()) {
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
            let state = &mut *self.state_mut();
            state.check_online()?;
            if state.flush.is_truncating() {
                return Ok(());
            }
            // The shard renames, so that a truncation finds the final name.
            let start = wanted.min(state.offsets.log_start());
            if let Err(error) = state.durable_start.name(&state.dir, start) {
                return Err(state.refuse("write log start", error));
            }
            (state.dir.clone(), start, state.flush.truncations())
        };
        let synced = match planted::is(Bug::LogStartNotSynced) {
            true => Ok(()),
            false => reactor::background(move || disk::sync_dir(&dir)).await,
        };
        let mut state = self.state_mut();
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
            let state = self.state();
            let first = state.segments.floor(Offset::NONE);
            state.config.tiering.is_some() || state.offsets.log_start() > first
        };
        match needs_file {
            true => self.sync_start().await,
            false => Ok(()),
        }
    }

    /// Whether the log start is in a file's name. Otherwise the retention of Kafka or of an earlier release may have raised it
    /// after the last checkpoint.
    pub fn is_start_named(&self) -> bool {
        self.state().durable_start.named.is_some()
    }

    /// Stores the log start, as retention does before it removes the segments below it. So a start can tell these from segments that
    /// have vanished.
    pub fn name_retained_start(&self) {
        let state = &mut *self.state_mut();
        state.name_start(state.retained_start());
    }

    /// Whether the stored log start proves, also after a crash, that the segments from there on must exist. Earlier releases leave it
    /// behind: 0.3.0 in retention, and 0.7.0 when tiered storage ends.
    pub fn is_start_vouched(&self) -> bool {
        self.is_start_named() && self.state().integrity.flag_files.is_start_vouched()
    }

    /// Stores the log start for [`Log::is_start_vouched`]. If the first segments have vanished, pass their start, so that a start after
    /// a crash still misses them.
    pub fn vouch_for_start(&self, vanished_from: Option<Offset>) {
        let state = &mut *self.state_mut();
        let start = vanished_from.unwrap_or(state.retained_start());
        state.name_start(start);
        if state.durable_start.named >= Some(start) {
            state.integrity.flag_files.note_start_vouched(&state.dir);
        }
    }
}

impl State {
    fn retained_start(&self) -> Offset {
        let log_start = self.offsets.log_start();
        self.segments.floor(log_start).min(log_start)
    }

    fn name_start(&mut self, start: Offset) {
        if self.config.tiering.is_none()
            && let Err(error) = self
                .durable_start
                .name(&self.dir, start.min(self.offsets.log_start()))
        {
            tracing::warn!(partition = %self.partition, %error, "cannot store the log start");
        }
    }

    /// Leaves no stored log start below the first segment, where it would claim that segments have vanished. A full disk may refuse
    /// the rename, and the checkpoint, too.
    pub(crate) fn renew_named_start(&mut self) {
        let start = self.retained_start();
        let is_stale = |named: &Offset| *named < start;
        if self.config.tiering.is_some() || !self.durable_start.named.as_ref().is_some_and(is_stale) {
            return;
        }
        self.name_start(start);
        if let Some(stale) = self.durable_start.named.filter(is_stale)
            && disk::remove_if_present(&log_start::path(&self.dir, stale)).is_ok()
        {
            self.durable_start.named = None;
        }
    }
}

/// Makes other callers wait for the running sync, until it ends or its future is dropped.
struct Syncing<'l>(&'l Log);

impl Syncing<'_> {
    fn begin(log: &Log) -> Syncing<'_> {
        log.state_mut().durable_start.is_syncing = true;
        Syncing(log)
    }
}

impl Drop for Syncing<'_> {
    fn drop(&mut self) {
        self.0.state_mut().durable_start.is_syncing = false;
        self.0.inner.synced.notify_waiters();
    }
}
