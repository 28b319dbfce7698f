//! The start after a crash: copies entries of the journals that the segments lack into the segments.
//!
//! | found | decision | why no acknowledged record is lost |
//! |---|---|---|
//! | entry below the end of its log | skip | the segment has it; its CRC was checked behind the recovery point |
//! | entry at the end of its log | append | |
//! | entry beyond the end of its log | skip, report | the entry before it was in a lost frame: see the next two rows |
//! | lost frame, later ones within the writes in flight | replay what fits | none was acknowledged, see below |
//! | lost frame, later ones further ahead | replay what fits, report | the segments may have the lost records |
//! | frame below the newest `replay_from` | skip | its entries were synced in segments before that |
//! | reset of a partition | skip its entries in earlier frames | the log was truncated later, the rest was synced |
//! | receipts of a partition | keep the bytes of its reused segment that match them | the disk had them before an acknowledgement |
//! | entry of an unknown partition | skip | its topic was deleted |
//! | entry of a partition with unusable files | set aside, see `aside` | the log gets it back before it opens |
//! | entry of a partition with records set aside | skip | these include it, and the log took none since |
//! | entry for which the disk has no space | skip its partition, keep the journals | the log stays closed until [`resume`] has succeeded |
//! | older blocks, zeros, frames of another journal | end of the file | sequences and journal ids never repeat |
//! | damaged file header, and a frame behind it | refuse to start, name the file | the frame's journal is unknown |
//! | newer format version | refuse to start | |
//!
//! A lost frame is missing or torn. A frame is acknowledged only when all frames before it are durable. If the later
//! frames are further ahead than writes can be in flight, the disk has lost acknowledged records.
//!
//! Replay syncs the segments before it invalidates the journals, the oldest file first. It can be interrupted at any
//! point and run again, with the same result: it skips entries that the segments have. The files that remain of a
//! journal are always its newest. They have the resets that void entries of earlier files.

use std::collections::{BTreeMap, BTreeSet, HashMap, btree_map};
use std::path::{Path, PathBuf};

use reactor::disk::FileSystem;
use reactor::{File, OpenMode, disk};

use super::aside::{self, AsideWriter};
use super::error::JournalError;
use super::files::{self, JOURNAL_DIR};
use super::format::{BLOCK_BYTES, Entry, EntryKind, FormatError, FrameHeader, entries, file_number};
use super::owner::Owner;
use super::scan::{FrameAt, FrameReader, ScanEnd, ScanError, next_frame_behind, read_frame};
use super::target::Target;
use crate::log::reuse::receipt::Receipt;
use crate::planted::{self, Bug};
use types::{Offset, TopicIdPartition};

/// Result of a replay.
#[derive(Clone, Debug, Default)]
pub struct Replayed {
    pub frames: u64,
    pub entries: u64,
    /// Batches that segments lacked.
    pub batches_appended: u64,
    pub bytes_appended: u64,
    /// Ends of the partitions with entries. Synced segments have everything below these offsets.
    pub ends: HashMap<TopicIdPartition, Offset>,
    /// Batches beyond the end of their log. If frames are missing that were not in flight, the disk lost acknowledged
    /// records.
    pub batches_without_place: u64,
    /// Frames that are further behind a missing frame than writes can be in flight.
    pub frames_behind_damage: u64,
    /// Partitions whose segments still lack records, because the disk is full. Only in [`JournalError::NoRoom`].
    pub waiting: BTreeSet<TopicIdPartition>,
}

/// More writes than any configuration allows in flight.
const IN_FLIGHT_MAX: u64 = 256;

/// A frame to replay.
struct Found {
    file: usize,
    frame: FrameAt,
}

/// What must be known of a partition before its first entry is replayed.
#[derive(Default)]
struct Ahead {
    /// The sequence of its last reset.
    resets: HashMap<TopicIdPartition, u64>,
    receipts: HashMap<TopicIdPartition, Vec<Receipt>>,
}

impl Ahead {
    fn note(&mut self, entry: &Entry<'_>, sequence: u64) {
        let key = entry.header.partition;
        match entry.header.kind {
            EntryKind::Batch => {}
            EntryKind::Reset => {
                let last = self.resets.entry(key).or_insert(sequence);
                *last = sequence.max(*last);
            }
            EntryKind::Receipt => self
                .receipts
                .entry(key)
                .or_default()
                .extend(Receipt::parse(entry.body)),
        }
    }
}

struct Source {
    path: PathBuf,
    file: File,
    len: u64,
}

/// Destination of a partition's entries.
pub(super) enum Destination {
    Segments(Box<Target>),
    /// The partition's files cannot be used. This affects no other partition. The next opening of the log brings the
    /// entries back.
    Aside(AsideWriter),
    Nowhere,
}

/// Replays all journals of a log directory, however many shards the last run had, and invalidates them. `owner` returns
/// the partition of an entry. Blocking. Call it under the directory's lock, before any log of the directory is opened.
pub fn replay(
    log_dir: &Path,
    owner: impl Fn(TopicIdPartition) -> Option<Owner>,
) -> Result<Replayed, JournalError> {
    let root = log_dir.join(JOURNAL_DIR);
    if !disk::exists(&root) {
        return Ok(Replayed::default());
    }
    let dirs = list(&root)?.into_iter();
    let (put_aside, journals): (Vec<_>, Vec<_>) = dirs.partition(|dir| aside::key_of(dir).is_some());
    let replayed = replay_and_retire(log_dir, &journals, &owner)?;
    for dir in put_aside {
        if !is_wanted(log_dir, &dir, &owner)? {
            aside::forget(&dir)?;
        }
    }
    Ok(replayed)
}

/// Continues a replay that ended with [`JournalError::NoRoom`], and may end so again. `owner` returns only the waiting
/// partitions that were not deleted since. Blocking.
///
/// Until this succeeds, the directory gets no journal, and the waiting logs stay closed. Its other logs may be used, but
/// not truncated: a start after a crash would replay the truncated records behind newer ones.
pub fn resume(
    log_dir: &Path,
    owner: impl Fn(TopicIdPartition) -> Option<Owner>,
) -> Result<Replayed, JournalError> {
    let mut journals = list(&log_dir.join(JOURNAL_DIR))?;
    journals.retain(|dir| aside::key_of(dir).is_none());
    replay_and_retire(log_dir, &journals, owner)
}

fn replay_and_retire(
    log_dir: &Path,
    journals: &[PathBuf],
    owner: impl Fn(TopicIdPartition) -> Option<Owner>,
) -> Result<Replayed, JournalError> {
    let open = |key, receipts: &[Receipt]| destination(log_dir, key, owner(key), receipts);
    let (replayed, to_void) = replay_into_segments(log_dir, journals, open)?;
    for path in to_void {
        files::retire(&path)?;
    }
    Ok(replayed)
}

/// Whether these records are still needed: their log exists, or its directory may come back.
fn is_wanted(
    log_dir: &Path,
    aside: &Path,
    owner: impl Fn(TopicIdPartition) -> Option<Owner>,
) -> Result<bool, JournalError> {
    let Some((key, owner)) = aside::key_of(aside).and_then(|key| Some((key, owner(key)?))) else {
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
    owner: Option<Owner>,
    receipts: &[Receipt],
) -> Result<Destination, JournalError> {
    let Some(owner) = owner else {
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

/// Writes the entries of journals to segments and syncs them. Returns the journal files in the order in which they may
/// be invalidated.
pub(super) fn replay_into_segments(
    log_dir: &Path,
    journals: &[PathBuf],
    open: impl Fn(TopicIdPartition, &[Receipt]) -> Result<Destination, JournalError>,
) -> Result<(Replayed, Vec<PathBuf>), JournalError> {
    let mut replayed = Replayed::default();
    // The kernel reports failed write-backs from here on.
    let file_system =
        FileSystem::open(log_dir).map_err(|source| JournalError::io(log_dir, "open directory", source))?;
    let mut destinations: BTreeMap<TopicIdPartition, Destination> = BTreeMap::new();
    let mut to_void = Vec::new();
    for dir in journals {
        to_void.extend(replay_journal(dir, &open, &mut destinations, &mut replayed)?);
    }
    let mut segments = Vec::new();
    for (key, destination) in destinations {
        let finished = match destination {
            Destination::Segments(target) => target.finish().map(|(end, written)| {
                replayed.ends.insert(key, end);
                segments.extend(written);
            }),
            Destination::Aside(writer) => writer
                .finish()
                .map_err(|source| JournalError::io(log_dir, "put records aside", source)),
            Destination::Nowhere => Ok(()),
        };
        wait_if_full(key, finished, &mut replayed)?;
    }
    if !file_system.reports_errors() {
        segments.iter().try_for_each(|path| sync_file(path))?;
    }
    if !replayed.ends.is_empty() && !planted::is(Bug::ReplayNotSynced) {
        file_system
            .sync_all_blocking()
            .map_err(|source| JournalError::io(log_dir, "sync file system", source))?;
    }
    if !replayed.waiting.is_empty() {
        return Err(JournalError::NoRoom(Box::new(replayed)));
    }
    Ok((replayed, to_void))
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

fn sync_file(path: &Path) -> Result<(), JournalError> {
    File::open(path, OpenMode::ReadWrite)
        .and_then(|file| file.sync_data_blocking())
        .map_err(|source| JournalError::io(path, "sync", source))
}

/// Invalidates all files of a journal that was closed properly, the oldest first.
pub(super) fn retire_all(dir: &Path) -> Result<(), JournalError> {
    let mut files = Vec::new();
    for path in journal_files(dir)? {
        files.push((files::first_sequence(&path)?, path));
    }
    for path in oldest_first(files) {
        files::retire(&path)?;
    }
    Ok(())
}

/// Sorts files by a sequence from each; `None` for a file without frames. Their numbers give no order, because files
/// are reused.
fn oldest_first(mut files: Vec<(Option<u64>, PathBuf)>) -> Vec<PathBuf> {
    files.sort();
    if planted::is(Bug::JournalVoidedByName) {
        files.sort_by(|(_, path), (_, other)| path.cmp(other));
    }
    files.into_iter().map(|(_, path)| path).collect()
}

fn list(root: &Path) -> Result<Vec<PathBuf>, JournalError> {
    let entries = disk::read_dir(root).map_err(|source| JournalError::io(root, "list directory", source))?;
    let dirs = entries.into_iter().filter(|entry| entry.is_dir);
    Ok(dirs.map(|entry| root.join(entry.name)).collect())
}

fn journal_files(dir: &Path) -> Result<Vec<PathBuf>, JournalError> {
    let entries = disk::read_dir(dir).map_err(|source| JournalError::io(dir, "list directory", source))?;
    let files = entries
        .into_iter()
        .filter(|entry| file_number(&entry.name).is_some());
    Ok(files.map(|entry| dir.join(entry.name)).collect())
}

/// Replays the files of one journal. Returns them in the order in which they may be invalidated.
fn replay_journal(
    dir: &Path,
    open: &impl Fn(TopicIdPartition, &[Receipt]) -> Result<Destination, JournalError>,
    destinations: &mut BTreeMap<TopicIdPartition, Destination>,
    replayed: &mut Replayed,
) -> Result<Vec<PathBuf>, JournalError> {
    let mut sources = Vec::new();
    let mut found = Vec::new();
    let mut ahead = Ahead::default();
    for path in journal_files(dir)? {
        let failed = |operation| {
            let path = path.clone();
            move |source| JournalError::io(&path, operation, source)
        };
        let file = File::open(&path, OpenMode::Read).map_err(failed("open"))?;
        let len = file.len().map_err(failed("measure"))?;
        let source = Source { path, file, len };
        collect(&source, sources.len(), &mut found, &mut ahead)?;
        sources.push(source);
    }
    let Ahead { resets, receipts } = ahead;
    let open = |key| open(key, receipts.get(&key).map_or(&[], Vec::as_slice));
    found.sort_by_key(|found| found.frame.header.sequence);
    let replay_from = found
        .iter()
        .map(|found| found.frame.header.replay_from)
        .max()
        .unwrap_or(0);
    found.retain(|found| found.frame.header.sequence >= replay_from);
    tell_of_damage(dir, replay_from, &found, replayed);
    let mut newest: Vec<Option<u64>> = vec![None; sources.len()];
    for Found { file, frame } in &found {
        if let Some(newest) = newest.get_mut(*file) {
            *newest = Some(frame.header.sequence); // `found` is in order
        }
    }
    for Found { file, frame } in found {
        let Some(source) = sources.get(file) else { continue };
        let bytes = read_frame(&source.file, source.len, &source.path, frame).map_err(from_scan)?;
        replayed.frames += 1;
        for entry in entries(frame.header.payload(&bytes)) {
            let entry = entry.map_err(|error| format_error(&source.path, frame.position, error))?;
            let key = entry.header.partition;
            let is_void = resets.get(&key).is_some_and(|sequence| {
                frame.header.sequence <= *sequence
                    && entry.header.kind != EntryKind::Reset
                    && !planted::is(Bug::JournalResetIgnored)
            });
            if is_void {
                continue;
            }
            replayed.entries += 1;
            let applied = apply(key, &entry, &open, destinations, replayed);
            if applied.is_err() {
                destinations.insert(key, Destination::Nowhere); // later entries would follow a hole
            }
            wait_if_full(key, applied, replayed)?;
        }
    }
    let paths = sources.into_iter().map(|source| source.path);
    Ok(oldest_first(newest.into_iter().zip(paths).collect()))
}

fn apply(
    key: TopicIdPartition,
    entry: &Entry<'_>,
    open: &impl Fn(TopicIdPartition) -> Result<Destination, JournalError>,
    destinations: &mut BTreeMap<TopicIdPartition, Destination>,
    replayed: &mut Replayed,
) -> Result<(), JournalError> {
    if entry.header.kind == EntryKind::Reset {
        return Ok(());
    }
    let destination = match destinations.entry(key) {
        btree_map::Entry::Occupied(known) => known.into_mut(),
        btree_map::Entry::Vacant(slot) => slot.insert(open(key)?),
    };
    match destination {
        Destination::Segments(target) => target.append(entry, replayed),
        Destination::Aside(writer) => writer
            .push(&entry.header, entry.body)
            .map_err(|source| JournalError::io(Path::new(JOURNAL_DIR), "put records aside", source)),
        Destination::Nowhere => Ok(()),
    }
}

/// Collects the frames of a file, and the resets and receipts in them.
fn collect(
    source: &Source,
    number: usize,
    found: &mut Vec<Found>,
    ahead: &mut Ahead,
) -> Result<(), JournalError> {
    let mut reader = match FrameReader::open(&source.file, source.len, &source.path) {
        Ok(reader) => reader,
        Err(ScanError::Damaged { position, error, .. }) => return judge_header(source, position, error),
        Err(error) => return Err(from_scan(error)),
    };
    let journal_id = reader.header().journal_id;
    let mut greatest = 0;
    loop {
        while let Some((frame, payload)) = reader.next_frame().map_err(from_scan)? {
            greatest = frame.header.sequence;
            for entry in entries(payload).flatten() {
                ahead.note(&entry, greatest);
            }
            found.push(Found { file: number, frame });
        }
        let position = match reader.end() {
            None | Some(ScanEnd::EndOfFile { .. }) => return Ok(()),
            Some(end) => end.position(),
        };
        // A whole frame behind a torn or unused part counts if its sequence is above all before it.
        let next = next_frame_behind(
            &source.file,
            source.len,
            &source.path,
            journal_id,
            position,
            greatest,
        )
        .map_err(from_scan)?;
        match next {
            Some(position) => reader.resume_at(position),
            None => return Ok(()),
        }
    }
}

/// Judges an invalid file header: the file was never completed, or it is damaged.
fn judge_header(source: &Source, position: u64, error: FormatError) -> Result<(), JournalError> {
    let refuse = match &error {
        FormatError::NewerVersion { .. }
        | FormatError::UnknownVersion { .. }
        | FormatError::FileBytes { .. } => true,
        _ => {
            let mut block = vec![0; BLOCK_BYTES];
            let read = source.file.read_at(&mut block, BLOCK_BYTES as u64).unwrap_or(0);
            FrameHeader::parse(block.get(..read).unwrap_or_default()).is_ok()
        }
    };
    if refuse {
        return Err(format_error(&source.path, position, error));
    }
    tracing::warn!(file = %source.path.display(), %error, "a journal file that was never completed");
    Ok(())
}

fn tell_of_damage(dir: &Path, replay_from: u64, found: &[Found], replayed: &mut Replayed) {
    let Some(last) = found.last().map(|found| found.frame.header.sequence) else {
        return;
    };
    let mut expected = found
        .first()
        .map_or(0, |found| found.frame.header.sequence)
        .min(replay_from.max(1));
    let mut is_behind = false;
    for Found { frame, .. } in found {
        let sequence = frame.header.sequence;
        if sequence > expected && last.saturating_sub(expected) > IN_FLIGHT_MAX && !is_behind {
            is_behind = true;
            tracing::error!(journal = %dir.display(), expected, found = sequence, last,
                "the disk lost part of the journal");
        }
        replayed.frames_behind_damage += u64::from(is_behind);
        expected = sequence.saturating_add(1);
    }
}

fn from_scan(error: ScanError) -> JournalError {
    match error {
        ScanError::Io { file, source, .. } => JournalError::io(&file, "read", source),
        ScanError::Damaged {
            file,
            position,
            error,
        } => format_error(&file, position, error),
    }
}

fn format_error(path: &Path, position: u64, source: FormatError) -> JournalError {
    JournalError::Format {
        path: path.to_owned(),
        position,
        source,
    }
}
