//! Closes a log cleanly, or deletes it.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use reactor::{File, OpenMode, disk};
use uuid::Uuid;

use super::fault::{DiskFault, FaultScope, is_disk_full};
use super::file_name::{FileKind, PARTITION_METADATA};
use super::handle::Log;
use super::partition_metadata;
use super::segment::write_whole;
use super::state::State;
use super::synced_segments;
use super::tail_cache::TailCache;
use super::trash;

/// Suffix of a partition directory that is being deleted.
pub const DELETE_DIR_SUFFIX: &str = "-delete";
/// Longest file name that file systems accept, in bytes.
const NAME_MAX: usize = 255;

/// The directory of a deleted partition.
enum Doomed {
    Renamed(PathBuf),
    /// The disk has no space for another name.
    InPlace(PathBuf),
}

impl Log {
    /// Syncs the log and writes its indexes, producer snapshot and leader epochs, so that the next start need not read
    /// the log. Later calls on the log fail. Waits for a truncation that has begun.
    #[reactor::boxed(?Send)]
    pub async fn close(&self) -> Result<(), DiskFault> {
        self.sync_start_before_close().await?;
        // A roll that is due could otherwise take a new spare, and the close would wait for the end of that reuse.
        let _ban = self.inner.state.borrow_mut().spares.ban();
        // A truncation may begin while this syncs. The files written before it then describe removed records.
        while !self.sync_whole().await? {}
        let mut state = self.inner.state.borrow_mut();
        state.check_online()?;
        // Kafka may use the directory next, and would not remove the file when it truncates the log.
        let _true_until_then = synced_segments::remove(&state.dir);
        state.release("closed");
        drop(state);
        self.inner.synced.notify_waiters(); // whoever still waits for this log gets the error
        Ok(())
    }

    /// Writes the derived files and syncs everything. Returns `false` if the log was truncated meanwhile.
    async fn sync_whole(&self) -> Result<bool, DiskFault> {
        let spares = self.inner.state.borrow_mut().end_all_reuse();
        self.inner.switch_if_due();
        if !spares.is_empty() {
            // At once, because the process may end next. What stays is removed when the log opens again.
            reactor::background(move || spares.iter().for_each(|path| drop(disk::remove_file(path)))).await;
        }
        self.wait_for_active_file().await;
        let truncations = {
            let mut state = self.inner.state.borrow_mut();
            state.check_online()?;
            if let Err(error) = state.write_derived() {
                // Unless the disk failed, the journal still has the records that the segments lack. The log stays
                // online, but this is not a clean stop.
                return Err(state.refuse("close", error));
            }
            // Forces a sync even if no record waits for one.
            state.flush.directory_changed();
            state.flush.epochs_changed();
            state.flush.truncations()
        };
        self.sync().await?;
        self.wait_idle().await;
        Ok(self.inner.state.borrow().flush.truncations() == truncations)
    }

    /// Deletes the partition. Its directory gets a name that no start takes for a partition, and is removed after
    /// `file.delete.delay.ms`. If an operator has already removed the directory, the partition counts as deleted. If
    /// the disk is too full for the rename, the directory is removed at once. If the rename fails for another reason, the log
    /// is closed all the same, and the next start sets the directory aside.
    #[reactor::boxed(?Send)]
    pub async fn delete(self) -> Result<(), DiskFault> {
        self.doom().await;
        let (renamed, parent, delay_ms) = {
            let mut state = self.inner.state.borrow_mut();
            let dir = state.dir.clone();
            let parent = dir.parent().unwrap_or(Path::new(".")).to_owned();
            let doomed = parent.join(aside_dir_name(&state.partition));
            let renamed = match disk::rename(&dir, &doomed) {
                Ok(()) => Ok(Some(Doomed::Renamed(doomed))),
                Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
                Err(error) if is_disk_full(&error) => Ok(Some(Doomed::InPlace(dir))),
                Err(error) => Err(state.refuse("delete partition", error)),
            };
            state.release("deleted");
            (renamed, parent, state.config.file_delete_delay_ms)
        };
        self.inner.synced.notify_waiters();
        let synced = match renamed? {
            None => return Ok(()),
            Some(Doomed::Renamed(doomed)) => {
                let synced = reactor::background(move || disk::sync_dir(&parent)).await;
                remove_dir_later(doomed, delay_ms);
                synced
            }
            Some(Doomed::InPlace(dir)) => {
                reactor::background(move || remove_in_place(&dir).and_then(|()| disk::sync_dir(&parent)))
                    .await
            }
        };
        synced.map_err(|error| self.inner.state.borrow_mut().refuse("sync data directory", error))
    }

    /// Like [`Log::delete`], but leaves the partition's directory as it is. For a log whose disk has failed.
    #[reactor::boxed(?Send)]
    pub async fn abandon(self) {
        self.doom().await;
        self.inner.state.borrow_mut().release("deleted");
        self.inner.synced.notify_waiters();
    }

    async fn doom(&self) {
        self.inner.state.borrow_mut().is_doomed = true;
        self.inner.synced.notify_waiters(); // a truncation stops waiting for the journal
        self.wait_idle().await;
    }

    /// Waits until nobody else writes to the active segment's file. A sync that waits for free space does not count: it
    /// could wait for ever.
    async fn wait_for_active_file(&self) {
        // A sync ends the reuse of a segment, and a log that is offline has none.
        let is_stuck = |state: &State| !state.flush.is_running() && state.check_online().is_err();
        self.wait_until(|state| !state.is_active_file_taken() || is_stuck(state))
            .await;
    }

    /// Waits until no sync is running.
    pub(crate) async fn wait_idle(&self) {
        self.wait_until(|state| !state.flush.is_running()).await;
    }

    /// Looks again after each sync.
    pub(super) async fn wait_until(&self, is_reached: impl Fn(&State) -> bool) {
        loop {
            let synced = self.inner.synced.notified();
            if is_reached(&self.inner.state.borrow()) {
                return;
            }
            synced.await;
        }
    }
}

impl State {
    /// Writes the active segment's indexes and the producer snapshot.
    fn write_derived(&mut self) -> io::Result<()> {
        self.settle()?;
        let file = self.active.segment.file(&self.dir)?;
        if self.active.allocated_bytes > self.active.segment.size_bytes {
            file.set_len(self.active.segment.size_bytes)?;
            self.active.allocated_bytes = self.active.segment.size_bytes;
        }
        let mut index = self.active.index.clone();
        index.finish();
        for (kind, bytes) in [
            (FileKind::OffsetIndex, index.offsets.encode()),
            (FileKind::TimeIndex, index.times.encode()),
        ] {
            let path = self.active.segment.path(&self.dir, kind);
            write_whole(&path, &bytes)?;
            self.flush.derived_written(path);
        }
        // Without a snapshot this is not a clean stop: the next start would know no producers, and would store their
        // retries twice.
        self.take_snapshot(self.end_offset)
    }

    /// The log is synced or deleted, so the journal no longer has to keep its records.
    pub(super) fn leave_journal(&mut self) {
        // Nobody tells the journal if the records of a closed log are deleted.
        self.erase_from_journal();
        let unwritten = self.active.tail.unwritten_bytes();
        if let Some(port) = self.journal.take() {
            port.journal.account_unwritten(0, unwritten);
        }
        self.leave_cache();
        self.give_up_reuse();
        self.active.reused = None;
        self.active.tail = TailCache::new(self.active.segment.size_bytes);
        self.flush.note_gone();
    }

    /// Closes the files. Later calls on the log fail for this reason.
    fn release(&mut self, reason: &'static str) {
        for segment in self.closed.values_mut() {
            segment.release();
        }
        self.active.segment.release();
        self.leave_journal();
        self.fault.get_or_insert(DiskFault {
            partition: self.partition.clone(),
            operation: DiskFault::GONE,
            offset: self.end_offset,
            source: Arc::new(io::Error::other(reason)),
            scope: FaultScope::Log,
        });
    }
}

/// `topic-partition.<uuid>-delete`. The topic is shortened if the name would be too long.
pub(crate) fn aside_dir_name(partition: &str) -> String {
    let (topic, number) = partition.rsplit_once('-').unwrap_or((partition, "0"));
    let id = Uuid::from_u64_pair(reactor::random_u64(), reactor::random_u64());
    let suffix = format!("-{number}.{}{DELETE_DIR_SUFFIX}", id.simple());
    let room = NAME_MAX.saturating_sub(suffix.len()).min(topic.len());
    // Topic names are ASCII. In any other name, `room` may fall inside a character; then the topic is left out.
    let topic = topic.get(..room).unwrap_or_default();
    format!("{topic}{suffix}")
}

/// Removes a partition's directory that could not be renamed, because its parent needs a new block for the longer name. After a
/// crash it is whole, disowned or empty. Blocking.
pub(crate) fn remove_in_place(dir: &Path) -> io::Result<()> {
    disown(dir)?;
    for entry in disk::read_dir(dir)? {
        let path = dir.join(&entry.name);
        if entry.is_dir {
            disk::remove_dir_all(&path)?;
        } else if entry.name != PARTITION_METADATA {
            disk::remove_file(&path)?;
        }
    }
    disk::sync_dir(dir)?;
    disk::remove_dir_all(dir)
}

/// Marks a partition's directory as no replica. Overwrites the topic id with one of the same length, which needs no space. Blocking.
pub fn disown(dir: &Path) -> io::Result<()> {
    let file = File::open(&dir.join(PARTITION_METADATA), OpenMode::Create)?;
    let text = partition_metadata::encode(partition_metadata::DISOWNED);
    file.write_all_at(text.as_bytes(), 0)?;
    file.sync_data_blocking()
}

pub(crate) fn remove_dir_later(dir: PathBuf, delay_ms: i64) {
    reactor::spawn(async move {
        reactor::sleep(trash::delay(delay_ms)).await;
        if let Err(error) = reactor::remove_dir_gently(dir.clone(), ".log").await {
            tracing::warn!(dir = %dir.display(), %error, "deleted partition stays until the next start");
        }
    })
    .detach();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_deleted_partitions_fit_and_tell_the_partition() {
        let name = aside_dir_name("my-topic-12");
        assert!(
            name.starts_with("my-topic-12.") && name.ends_with("-delete"),
            "{name}"
        );
        let long = aside_dir_name(&format!("{}-7", "t".repeat(249)));
        assert!(long.len() <= NAME_MAX && long.contains("-7."), "{long}");
    }
}
