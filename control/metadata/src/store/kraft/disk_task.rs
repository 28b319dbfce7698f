//! The task that writes the log, one batch at a time, as recovery requires.

use std::cell::RefCell;
use std::io;
use std::path::{Path, PathBuf};
use std::rc::Weak;

use bytes::Bytes;
use engine::segment::{is_disk_failure, is_disk_full};
use reactor::{disk, oneshot};
use types::Offset;

use super::files::InstallError;
use super::host::{FULL_RETRY, Host};
use crate::quorum::{Event, VoterSet, refusal};
use crate::store::error::{AppendError, LogFault};
use crate::store::kept;
use crate::store::meta_log::SnapshotId;

pub(super) enum Op {
    Write {
        /// Number to report once this is durable, set on the last batch of an append.
        write: Option<u64>,
        base: Offset,
        end: Offset,
        bytes: Bytes,
    },
    Truncate {
        end: Offset,
        /// Number of the last write that was dropped from the queue.
        write: Option<u64>,
    },
    /// Copy the files, before a rebuilt quorum takes records back.
    Keep,
    /// Begin a new file.
    Begin {
        done: RefCell<Option<oneshot::Sender<io::Result<()>>>>,
    },
    Install {
        id: SnapshotId,
        bytes: Vec<u8>,
    },
}

impl Op {
    pub(super) fn bytes(&self) -> usize {
        match self {
            Op::Write { bytes, .. } => bytes.len(),
            Op::Keep | Op::Truncate { .. } | Op::Begin { .. } | Op::Install { .. } => 0,
        }
    }
}

impl Host {
    /// Executes the queue in order. Ends with the log, or with the first failure.
    pub(super) async fn write_queue(own: Weak<Host>) {
        loop {
            let Some(host) = own.upgrade() else {
                return;
            };
            if host.fault.borrow().is_some() {
                return;
            }
            let queued = host.queued.notified();
            let Some(task) = host.front() else {
                // Check from time to time whether the log is still open: nothing else ends this task.
                let _queued_or_idle = reactor::timeout(IDLE, queued).await;
                continue;
            };
            match host.perform(task).await {
                Ok(event) => {
                    host.queue.borrow_mut().pop_front();
                    if let Some(event) = event {
                        host.tell(event).await;
                    }
                    host.changed.notify_waiters();
                }
                Err(fault) => {
                    host.fail(fault);
                    return;
                }
            }
        }
    }

    /// Delivers the result of a disk operation to the core. It retries as long as the disk is full: the step
    /// may need to persist a new election state, and nothing else repeats the event.
    pub(super) async fn tell(&self, event: Event) {
        let full = |told: Result<(), AppendError>| matches!(told, Err(AppendError::NoSpace { .. }));
        while full(self.try_step(|core, now| Ok(core.step(now, event.clone())))) {
            reactor::sleep(FULL_RETRY).await;
        }
    }

    fn front(&self) -> Option<Task> {
        self.queue.borrow().front().map(|op| match op {
            Op::Write {
                write, end, bytes, ..
            } => Task::Write(*write, *end, bytes.clone()),
            Op::Truncate { end, write } => Task::Truncate(*end, *write),
            Op::Keep => Task::Keep,
            Op::Begin { done } => Task::Begin(done.take()),
            Op::Install { id, bytes } => Task::Install(*id, bytes.clone()),
        })
    }

    async fn perform(&self, task: Task) -> Result<Option<Event>, LogFault> {
        let written = |write: Option<u64>| write.map(|write| Event::Written { write });
        match task {
            Task::Write(write, end, bytes) => {
                let Some((file, path, position)) = self.files.borrow().tail() else {
                    return Ok(None);
                };
                file.write_all_at(&bytes, position)
                    .map_err(|error| LogFault::new("write", &path, &error))?;
                file.sync_data()
                    .await
                    .map_err(|error| LogFault::new("sync", &path, &error))?;
                self.files.borrow_mut().written(end, bytes.len() as u64);
                Ok(written(write))
            }
            Task::Truncate(end, write) => {
                self.files.borrow_mut().truncate(end)?;
                let tail = self.files.borrow().tail();
                if let Some((file, path, _)) = tail {
                    let synced = file.sync_data().await;
                    synced.map_err(|error| LogFault::new("sync", &path, &error))?;
                }
                Ok(written(write))
            }
            Task::Keep => {
                let dir = self.files.borrow().dir.clone();
                let name = format!("before-rebuild-{}", self.files.borrow().end());
                let copied = keep_copy(dir.clone(), name.clone()).await;
                copied.map_err(|error| LogFault::new("copy", &dir, &with_needed_space(&dir, error)))?;
                tracing::warn!(
                    folder = kept::FOLDER,
                    name,
                    "the quorum was rebuilt, and may lack records of this log: a copy of its files stays for seven days"
                );
                Ok(None)
            }
            Task::Begin(done) => {
                let begun = self.files.borrow_mut().begin_segment();
                let failure = begun.as_ref().err().filter(|error| is_disk_failure(error));
                let fault = failure.map(|error| LogFault::new("creation", &self.files.borrow().dir, error));
                if let Some(done) = done {
                    let _asker_may_be_gone = done.send(begun);
                }
                fault.map_or(Ok(None), Err)
            }
            Task::Install(id, bytes) => match self.install(id, &bytes).await {
                Ok(voters) => {
                    tracing::info!(
                        end_offset = id.end_offset.0,
                        "a snapshot of the leader was installed"
                    );
                    Ok(Some(Event::SnapshotInstalled { id, voters }))
                }
                Err(InstallError::Fault(fault)) => Err(fault),
                Err(InstallError::NoSpace) => Ok(Some(Event::SnapshotUnusable { id })),
                Err(InstallError::Unusable(error)) => {
                    tracing::error!(%error, "the leader's snapshot cannot be used");
                    Ok(Some(Event::SnapshotUnusable { id }))
                }
            },
        }
    }

    /// Keeps a copy of the log if the disk has space for both. A replica that cannot catch up would endanger the quorum.
    async fn install(&self, id: SnapshotId, bytes: &[u8]) -> Result<Option<VoterSet>, InstallError> {
        let (dir, end) = (self.files.borrow().dir.clone(), self.files.borrow().end());
        let protected_end = self.core.borrow().protected_end();
        if let Some(start) = protected_end.and_then(|end| self.files.borrow().foreign_start(id, bytes, end)) {
            let why =
                format!("the leader has other records from {start} on: its log has grown from an older copy");
            let fault = LogFault::new("agreement", &dir, &io::Error::other(refusal(&why)));
            return Err(InstallError::Fault(fault));
        }
        if end == Offset::ZERO || keep_copy(dir.clone(), REPLACED.to_owned()).await.is_ok() {
            let installed = self.files.borrow_mut().install(id, bytes);
            if !matches!(installed, Err(InstallError::NoSpace)) {
                return installed;
            }
        }
        tracing::warn!("the leader's snapshot replaces this log without a copy, which could not be stored");
        let _the_next_copy_tries_again = kept::remove_copy(&dir, REPLACED);
        self.files.borrow_mut().install(id, bytes)
    }
}

async fn keep_copy(log: PathBuf, name: String) -> std::io::Result<()> {
    reactor::background(move || kept::copy_log(&log, &name)).await
}

/// Explains why a full disk stops a replica that follows a rebuilt quorum.
fn with_needed_space(log: &Path, error: io::Error) -> io::Error {
    if !is_disk_full(&error) {
        return error;
    }
    let files = disk::read_dir(log).unwrap_or_default().into_iter();
    let sizes = files.filter_map(|file| Some(disk::stat(&log.join(file.name)).ok()?.len));
    io::Error::other(format!(
        "the disk is full. The quorum was rebuilt and lacks records of this log, so this node first keeps a copy of the log in {}. \
         The log is unchanged. Make {} MiB of space on this disk, and start the node again",
        kept::FOLDER,
        sizes.sum::<u64>().div_ceil(1 << 20) + 1
    ))
}

/// Names the copy from before the last snapshot of a leader. It may hide a restore under release 0.6.0, which marks no starts.
const REPLACED: &str = "replaced";
/// How long this task sleeps when the queue is empty.
const IDLE: std::time::Duration = std::time::Duration::from_secs(1);

/// The operation at the front of the queue. It stays there until it is done.
enum Task {
    Write(Option<u64>, Offset, Bytes),
    Truncate(Offset, Option<u64>),
    Keep,
    Begin(Option<oneshot::Sender<io::Result<()>>>),
    Install(SnapshotId, Vec<u8>),
}
