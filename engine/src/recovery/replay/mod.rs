//! The start after a crash: copies entries of the journals that the segments lack into the segments.
//!
//! | found | decision | why no acknowledged record is lost |
//! |---|---|---|
//! | entry below the end of its log | skip | the segment has it; its CRC was checked behind the recovery point |
//! | entry at the end of its log | append | |
//! | entry beyond the end of its log | skip | the batch before it was not durable, so neither was acknowledged; or see the next row |
//! | the log ends before records that were durable | raise its recovery point, report | they are lost, and the opening of the log sees it |
//! | the log ends before records that a truncation was removing | nothing | they were removed on purpose |
//! | missing frame that may have been in flight | replay what fits | neither it nor a later one was acknowledged |
//! | missing frame that was durable | replay what fits, report | the segments may have the lost records |
//! | missing file, see `journal::files::file_list` | replay what fits, report | the segments may have the lost records |
//! | frame below the newest `replay_from` | skip | its entries were synced in segments before that |
//! | reset of a partition | skip its entries in earlier frames | the log was truncated later, the rest was synced |
//! | receipts of a partition | keep the bytes of its reused segment that match them | the disk had them before an acknowledgement |
//! | entry of a partition in another log directory | hand it over, see `moved` | the replay of that directory follows |
//! | entry of an unknown partition | skip | its topic was deleted |
//! | entry of a partition with unusable files | set aside, see `journal::files::aside` | the log gets it back before it opens |
//! | entry of a partition with records set aside | skip | these include it, and the log took none since |
//! | entry for which the disk has no space | skip its partition, keep the journals | the log stays closed until [`resume`] has succeeded |
//! | older blocks, zeros, frames of another journal | end of the file | sequences and journal ids never repeat |
//! | damaged file header, and a frame behind it | refuse to start, name the file | the frame's journal is unknown |
//! | newer format version | refuse to start | |
//! | link to a journal on another disk | see `journal::files::link` | |
//!
//! A frame is acknowledged only when all frames before it are durable. Its trailer says which ones were when it was written.
//! `durable_ends` has the proofs that the records of a partition were durable.
//!
//! Replay syncs the segments before it invalidates the journals, the oldest file first. It can be interrupted at any
//! point and run again, with the same result: it skips entries that the segments have. The files that remain of a
//! journal are always its newest. They have the resets that void entries of earlier files.

pub(super) mod bring_back;
mod durable_ends;
#[cfg_attr(
    not(feature = "internals"),
    allow(dead_code, reason = "only tools and tests read journaled batches")
)]
pub(super) mod journaled;
mod moved;
pub(super) mod owner;
mod target;

use std::collections::{BTreeMap, btree_map};
use std::path::{Path, PathBuf};

use reactor::disk::{self, FileSystem};

use crate::format::Receipt;
use crate::journal::{
    AsideWriter, Contents, Entry, EntryHeader, JOURNAL_DIR, JournalError, JournalPaths, Receipts, Replayed,
    aside, file_list, files, list, oldest_first,
};
use crate::planted::{self, Bug};
use durable_ends::DurableEnds;
use owner::Owners;
use target::Target;
use types::TopicIdPartition;

/// Destination of a partition's entries.
pub(super) enum Destination {
    Segments(Box<Target>),
    /// The partition's files cannot be used. This affects no other partition. The next opening of the log brings the
    /// entries back.
    Aside(AsideWriter),
    /// A journal in this other log directory.
    Moved(AsideWriter, PathBuf),
    Nowhere,
}

/// Replays all journals of a log directory, however many the last run had, and invalidates them. Blocking. Call it
/// under the directory's lock, before any log of the directory is opened.
pub fn replay<'p>(paths: impl Into<JournalPaths<'p>>, owners: impl Owners) -> Result<Replayed, JournalError> {
    let paths @ JournalPaths { log_dir, .. } = paths.into();
    let root = log_dir.join(JOURNAL_DIR);
    if !disk::exists(&root) {
        return Ok(Replayed::default());
    }
    let dirs = list(&root)?.into_iter();
    let (put_aside, mut journals): (Vec<_>, Vec<_>) = dirs.partition(|dir| aside::key_of(dir).is_some());
    let is_moved = |dir: &&PathBuf| aside::key_of(dir).is_some_and(|key| owners.moved_to(key).is_some());
    journals.splice(..0, put_aside.iter().filter(is_moved).cloned());
    let replayed = replay_and_retire(paths, journals, &owners)?;
    for dir in put_aside {
        if !is_wanted(log_dir, &dir, &owners)? {
            aside::forget(&dir)?;
        }
    }
    Ok(replayed)
}

/// Continues a replay that ended with [`JournalError::NoRoom`], and may end so again. `owners` has only the waiting
/// partitions that were not deleted since. Blocking.
///
/// Until this succeeds, the directory gets no journal, and the waiting logs stay closed. Its other logs may be used, but
/// not truncated: a start after a crash would replay the truncated records behind newer ones.
pub fn resume<'p>(paths: impl Into<JournalPaths<'p>>, owners: impl Owners) -> Result<Replayed, JournalError> {
    let paths = paths.into();
    let mut journals = list(&paths.log_dir.join(JOURNAL_DIR))?;
    journals.retain(|dir| aside::key_of(dir).is_none());
    replay_and_retire(paths, journals, &owners)
}

fn replay_and_retire(
    paths: JournalPaths<'_>,
    mut journals: Vec<PathBuf>,
    owners: &impl Owners,
) -> Result<Replayed, JournalError> {
    let (log_dir, (external, external_lock)) = (paths.log_dir, paths.open()?);
    journals.extend(external.dir.clone());
    // If two directories have entries of a partition, the broker has moved it, and those of this directory are the newer ones.
    journals.sort_by_key(|dir| moved::is_handed_over(dir));
    let open = |key, receipts: &[Receipt]| destination(log_dir, key, owners, receipts);
    let (mut replayed, to_void) = replay_into_segments(log_dir, &journals, open)?;
    replayed.frames_lost = replayed.frames_lost.max(u64::from(external.is_lost));
    for (key, loss) in replayed.lost.clone() {
        if planted::is(Bug::LossForgotten) {
            break;
        }
        let stored = owners.store_recovery_point(key, loss.durable_end);
        let stored = stored.map_err(|source| JournalError::io(log_dir, "write recovery point", source));
        wait_if_full(key, stored, &mut replayed)?;
    }
    let replayed = unless_waiting(replayed)?;
    // The removal of its link invalidates a journal on another disk at once.
    let external_dir = external.dir.as_deref();
    for dir in journals.iter().filter(|dir| Some(dir.as_path()) != external_dir) {
        file_list::remove(dir)?;
    }
    for path in to_void.iter().filter(|path| path.parent() != external_dir) {
        files::retire(path)?;
    }
    drop(external_lock);
    paths.unlink_replayed(&external, &replayed)?;
    for dir in journals.iter().filter(|dir| moved::is_handed_over(dir)) {
        aside::forget(dir)?;
    }
    Ok(replayed)
}

/// Whether these records are still needed: their log exists, or its directory may come back.
fn is_wanted(log_dir: &Path, aside: &Path, owners: &impl Owners) -> Result<bool, JournalError> {
    let Some((key, owner)) = aside::key_of(aside).and_then(|key| Some((key, owners.owner(key)?))) else {
        return Ok(false);
    };
    let dir = log_dir.join(format!("{}-{}", owner.topic, key.partition));
    let has_log =
        owner.is_away || disk::is_there(&dir).map_err(|source| JournalError::io(&dir, "look at", source))?;
    Ok(has_log && aside::exists(log_dir, key)?)
}

fn destination(
    log_dir: &Path,
    key: TopicIdPartition,
    owners: &impl Owners,
    receipts: &[Receipt],
) -> Result<Destination, JournalError> {
    if let Some(to) = owners
        .moved_to(key)
        .filter(|_| !planted::is(Bug::MovedEntriesDropped))
    {
        let writer = moved::begin(&to).map_err(|source| moved::failed(&to, key, &source))?;
        return Ok(Destination::Moved(writer, to));
    }
    let Some(owner) = owners.owner(key) else {
        tracing::debug!(topic = %key.topic_id, partition = key.partition.0, "entries that no log needs");
        return Ok(Destination::Nowhere);
    };
    if aside::exists(log_dir, key)? {
        return Ok(Destination::Nowhere);
    }
    if !owner.is_away {
        match Target::open(log_dir, key, &owner, receipts) {
            Ok(target) => return Ok(Destination::Segments(Box::new(target))),
            Err(error) if error.is_of_disk() || error.is_disk_full() => return Err(error),
            Err(error) => {
                tracing::error!(topic = owner.topic, partition = key.partition.0, %error, "records are put aside until the partition can be opened");
            }
        }
    }
    let writer = AsideWriter::create(log_dir, key)
        .map_err(|source| JournalError::io(log_dir, "put records aside", source))?;
    Ok(Destination::Aside(writer))
}

/// Writes the entries of journals to segments and syncs them, except those of [`Replayed::waiting`]. Returns the journal
/// files in the order in which they may be invalidated.
fn replay_into_segments(
    log_dir: &Path,
    journals: &[PathBuf],
    open: impl Fn(TopicIdPartition, &[Receipt]) -> Result<Destination, JournalError>,
) -> Result<(Replayed, Vec<PathBuf>), JournalError> {
    // The kernel reports failed write-backs from here on.
    let file_system =
        FileSystem::open(log_dir).map_err(|source| JournalError::io(log_dir, "open directory", source))?;
    // The first entry of a partition cuts its reused segment, so the receipts of all journals must be known by then.
    let mut receipts = Receipts::new();
    let read = journals.iter().map(|dir| Contents::read(dir, &mut receipts));
    let read: Vec<Contents> = read.collect::<Result<_, _>>()?;
    let open = |key| open(key, receipts.get(&key).map_or(&[], Vec::as_slice));
    let mut progress = Progress::default();
    let mut to_void = Vec::new();
    for contents in read {
        progress.replay(&contents, &open)?;
        to_void.extend(oldest_first(contents.into_files()));
    }
    let (replayed, dirs) = progress.finish()?;
    if !file_system.can_sync_all() && !planted::is(Bug::SyncfsTrusted) {
        // Also files that the replay has not changed: a killed broker may have left their records in the page cache.
        for dir in &dirs {
            disk::sync_files(dir).map_err(|source| JournalError::io(dir, "sync", source))?;
        }
    } else if !replayed.ends.is_empty() && !planted::is(Bug::ReplayNotSynced) {
        file_system
            .sync_all_blocking()
            .map_err(|source| JournalError::io(log_dir, "sync file system", source))?;
    }
    Ok((replayed, to_void))
}

/// Fails if a partition waits for space.
fn unless_waiting(replayed: Replayed) -> Result<Replayed, JournalError> {
    match replayed.waiting.is_empty() {
        true => Ok(replayed),
        false => Err(JournalError::NoRoom(Box::new(replayed))),
    }
}

/// The state of a replay between two entries.
#[derive(Default)]
struct Progress {
    destinations: BTreeMap<TopicIdPartition, Destination>,
    durable_ends: DurableEnds,
    replayed: Replayed,
}

impl Progress {
    fn replay(
        &mut self,
        contents: &Contents,
        open: &impl Fn(TopicIdPartition) -> Result<Destination, JournalError>,
    ) -> Result<(), JournalError> {
        let gaps = contents.gaps();
        self.replayed.frames += contents.frame_count();
        self.replayed.frames_lost = self.replayed.frames_lost.saturating_add(gaps.lost_count);
        contents.for_each_entry(|found, entry| {
            let key = entry.header.partition;
            self.replayed.entries += 1;
            self.durable_ends.note(entry, found.frame.header.sequence, &gaps);
            let applied = self.apply(entry, open);
            if applied.is_err() {
                self.destinations.insert(key, Destination::Nowhere); // later entries would follow a hole
            }
            wait_if_full(key, applied, &mut self.replayed)
        })
    }

    fn apply(
        &mut self,
        entry: &Entry<'_>,
        open: &impl Fn(TopicIdPartition) -> Result<Destination, JournalError>,
    ) -> Result<(), JournalError> {
        let key = entry.header.partition;
        let destination = match self.destinations.entry(key) {
            btree_map::Entry::Occupied(known) => known.into_mut(),
            btree_map::Entry::Vacant(slot) => slot.insert(open(key)?),
        };
        match destination {
            Destination::Segments(target) => target.append(entry, &mut self.replayed),
            Destination::Aside(writer) => writer.push(&entry.header, entry.body).map_err(not_put_aside),
            Destination::Moved(writer, to) => writer
                .push(&entry.header, entry.body)
                .map_err(|source| moved::failed(to, key, &source)),
            Destination::Nowhere => Ok(()),
        }
    }

    /// Completes all destinations. Returns the directories of the logs, which are not synced yet.
    fn finish(self) -> Result<(Replayed, Vec<PathBuf>), JournalError> {
        let (mut replayed, mut dirs) = (self.replayed, Vec::new());
        for (key, destination) in self.destinations {
            let durable_end = self.durable_ends.get(key);
            // A copy of the entries lacks the trailers and gaps of their frames, so it gets the result of these.
            let finish_copy = |mut writer: AsideWriter| {
                let header = EntryHeader::receipt(key, durable_end);
                writer
                    .push(&header, Receipt::OF_SYNC)
                    .and_then(|()| writer.finish())
            };
            let finished = match destination {
                Destination::Segments(target) => {
                    let loss = target.loss(durable_end);
                    replayed.findings.insert(key, target.findings);
                    target.finish().map(|(end, dir)| {
                        replayed.ends.insert(key, end);
                        replayed.lost.extend(loss.map(|loss| (key, loss)));
                        dirs.push(dir);
                    })
                }
                Destination::Aside(writer) => finish_copy(writer).map_err(not_put_aside),
                Destination::Moved(writer, to) => {
                    finish_copy(writer).map_err(|source| moved::failed(&to, key, &source))
                }
                Destination::Nowhere => Ok(()),
            };
            wait_if_full(key, finished, &mut replayed)?;
        }
        Ok((replayed, dirs))
    }
}

fn not_put_aside(source: std::io::Error) -> JournalError {
    JournalError::io(Path::new(JOURNAL_DIR), "put records aside", source)
}

/// Marks the partition as waiting if a step of its replay found no space. Returns other errors.
fn wait_if_full(
    key: TopicIdPartition,
    step: Result<(), JournalError>,
    replayed: &mut Replayed,
) -> Result<(), JournalError> {
    match step {
        Err(error) if error.is_disk_full() => {
            replayed.waiting.insert(key);
            Ok(())
        }
        step => step,
    }
}
