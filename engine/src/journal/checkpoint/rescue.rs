//! Rescues the records of a stranded log: one that went offline although its disk works. Otherwise, acknowledged records could be lost:
//!
//! - The journal has records that the segment lacks. The log goes offline, because a file beside the segment cannot be opened. The log is
//!   dropped, and the journal reuses its files.
//! - The journal's own disk fails for good, and takes all logs offline. The process ends, and only its memory had their last records.
//!
//! So the log keeps the records until they are on its disk: in the segment or, if its file takes no writes, in a separate file
//! (`files::aside`). The journal waits for neither: one log that cannot be written must not block the others. A rescue
//! acknowledges nothing and leaves the recovery point alone, so the next opening checks what it has written.

use std::io;
use std::path::{Path, PathBuf};
use std::rc::{Rc, Weak};

use bytes::Bytes;
use reactor::File;
use reactor::disk::FileSystem;

use crate::journal::files::aside::AsideWriter;
use crate::journal::files::format::EntryHeader;
use crate::journal::logs::JournaledLog;
use crate::journal::member::Member;
use crate::journal::ring::Ring;
use crate::segment::{LengthToNote, Taken, is_disk_failure};

/// Saves the records of those logs that are stranded, so that they no longer need the journal.
pub(super) async fn rescue(ring: &Ring, logs: &[Rc<dyn JournaledLog>]) {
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
    let mut logs: Vec<Rc<dyn JournaledLog>> =
        member.dirty.borrow().iter().filter_map(Weak::upgrade).collect();
    logs.retain(|log| log.needs_rescue());
    let (journal, shard, log_count) = (ring.layout.dir.display(), member.seat.index, logs.len());

    while !logs.is_empty() {
        let is_last_attempt = member.is_closing.get();
        for log in &logs {
            log.clone().idle().await;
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

/// The data of a stranded log that must be on the disk before the journal forgets the log. See [`State::is_stranded`].
pub(crate) struct Rescue {
    pub(crate) taken: Taken,
    pub(crate) active: Option<File>,
    pub(crate) length: Option<LengthToNote>,
    pub(crate) dir: PathBuf,
    /// Batches that the segment lacks and cannot take.
    pub(crate) left: Vec<(EntryHeader, Bytes)>,
    /// Error of the attempt to write them to a separate file.
    pub(crate) failure: Option<io::Error>,
}

impl Rescue {
    fn sync(&self) -> io::Result<()> {
        let closed = self.taken.closed.iter().map(|closed| &closed.log);
        closed.chain(&self.active).try_for_each(File::sync_data_blocking)
    }

    /// The journal will forget the receipts of a reused segment.
    fn note_length(&self) -> io::Result<()> {
        let Some(LengthToNote { file, length }) = &self.length else {
            return Ok(());
        };
        length.write(file).and_then(|()| file.sync_data_blocking())
    }

    fn put_aside(&self) -> io::Result<()> {
        let Some((first, _)) = self.left.first() else {
            return Ok(());
        };
        let log_dir = self.dir.parent().unwrap_or(Path::new("."));
        let mut writer = AsideWriter::create(log_dir, first.partition)?;
        for (header, batch) in &self.left {
            writer.push(header, batch)?;
        }
        writer.finish()
    }
}

/// Writes the records of all these logs to the disk. An error is a failure of the disk and affects all of them. Blocks;
/// for helper threads.
fn rescue_all(rescues: &mut [Rescue], file_system: &FileSystem) -> io::Result<()> {
    rescues.iter().try_for_each(Rescue::sync)?;
    // This includes directory entries, and files that an earlier, failed sync of these logs had taken.
    if file_system.can_sync_all() {
        file_system.sync_all_blocking()?;
    }
    for rescue in rescues {
        // A directory that is missing or unreadable may be the reason why the log is offline, and must not block the journal.
        if !file_system.can_sync_all()
            && let Err(error) = reactor::disk::sync_files(&rescue.dir)
            && is_disk_failure(&error)
        {
            return Err(error);
        }
        match rescue.note_length().and_then(|()| rescue.put_aside()) {
            Err(error) if is_disk_failure(&error) => return Err(error),
            result => rescue.failure = result.err(),
        }
    }
    Ok(())
}
