//! The frames of one journal that a start must replay, over all its files. This module changes nothing.

use std::collections::{BTreeSet, HashMap};
use std::path::{Path, PathBuf};

use reactor::{File, OpenMode, disk};
use uuid::Uuid;

use super::file_list::missing_files;
use super::format::{
    BLOCK_BYTES, Entry, EntryKind, FormatError, FrameHeader, TRAILER_BYTES, entries, file_number,
};
use super::link::{LINK_DIR, failed};
use super::scan::{FrameAt, FrameReader, ScanEnd, ScanError, read_frame};
use crate::format::Receipt;
use crate::journal::error::JournalError;
use crate::planted::{self, Bug};
use types::TopicIdPartition;

/// More writes than any configuration allows in flight.
const IN_FLIGHT_MAX: u64 = 256;

pub(crate) type Receipts = HashMap<TopicIdPartition, Vec<Receipt>>;

#[derive(Default)]
pub(crate) struct Contents {
    pub(crate) sources: Vec<Source>,
    /// In the order of their sequences, from the newest `replay_from` on.
    frames: Vec<Found>,
    replay_from: u64,
    /// The sequence and the position in the frame of each partition's last reset.
    resets: HashMap<TopicIdPartition, (u64, usize)>,
    /// The ids in the headers of the files.
    journal_ids: BTreeSet<Uuid>,
    /// Files that are missing, or are shorter than their headers say and end within their frames.
    incomplete_count: u64,
}

pub(crate) struct Source {
    pub(crate) path: PathBuf,
    pub(crate) file: File,
    len: u64,
}

/// A frame, and the index of its file among the sources.
#[derive(Copy, Clone)]
pub(crate) struct Found {
    pub(crate) file: usize,
    pub(crate) frame: FrameAt,
}

/// The frames that are missing in a journal.
#[derive(Copy, Clone, Debug, Default)]
pub(crate) struct Gaps {
    /// All frames up to this sequence were on stable storage.
    pub(crate) durable: u64,
    /// The first missing frame that was on stable storage.
    pub(crate) first_lost: Option<u64>,
    /// A lower bound of the number of such frames.
    pub(crate) lost_count: u64,
    /// The first missing frame that may have been in flight.
    pub(crate) first_unfinished: Option<u64>,
}

impl Contents {
    /// Scans the files in `dir`, and adds their receipts to `receipts`.
    pub(crate) fn read(dir: &Path, receipts: &mut Receipts) -> Result<Contents, JournalError> {
        let mut contents = Contents {
            incomplete_count: missing_files(dir)?.len() as u64,
            ..Contents::default()
        };
        for path in journal_files(dir)? {
            let file = File::open(&path, OpenMode::Read).map_err(failed(&path, "open"))?;
            let len = file.len().map_err(failed(&path, "measure"))?;
            let source = Source { path, file, len };
            contents.collect(&source, receipts)?;
            contents.sources.push(source);
        }
        let frames = &mut contents.frames;
        frames.sort_by_key(|found| found.frame.header.sequence);
        let replay_from = frames.iter().map(|found| found.frame.header.replay_from);
        let replay_from = replay_from.max().unwrap_or(0);
        frames.retain(|found| found.frame.header.sequence >= replay_from);
        contents.replay_from = replay_from;
        Ok(contents)
    }

    pub(crate) fn frame_count(&self) -> u64 {
        self.frames.len() as u64
    }

    /// 0 if there is no frame.
    pub(super) fn newest_sequence(&self) -> u64 {
        self.frames.last().map_or(0, |found| found.frame.header.sequence)
    }

    /// Reads the frames again, and visits their entries in order. Skips resets, and the entries that these have invalidated.
    pub(crate) fn for_each_entry(
        &self,
        mut visit: impl FnMut(Found, &Entry<'_>) -> Result<(), JournalError>,
    ) -> Result<(), JournalError> {
        for found in &self.frames {
            let (source, frame) = (&self.sources[found.file], found.frame);
            let bytes = read_frame(&source.file, source.len, &source.path, frame).map_err(from_scan)?;
            for entry in entries(frame.header.payload(&bytes)) {
                let entry = entry.map_err(|error| format_error(&source.path, frame.position, error))?;
                let reset = self.resets.get(&entry.header.partition);
                let is_void = reset.is_some_and(|reset| (frame.header.sequence, entry.position) < *reset)
                    && !planted::is(Bug::JournalResetIgnored);
                if !is_void && entry.header.kind != EntryKind::Reset {
                    visit(*found, &entry)?;
                }
            }
        }
        Ok(())
    }

    /// Each file with the sequence of its newest frame to replay.
    pub(crate) fn into_files(self) -> Vec<(Option<u64>, PathBuf)> {
        let mut files = Vec::from_iter(self.sources.into_iter().map(|source| (None, source.path)));
        for Found { file, frame } in self.frames {
            files[file].0 = Some(frame.header.sequence);
        }
        files
    }

    pub(crate) fn gaps(&self) -> Gaps {
        let mut gaps = Gaps {
            durable: self.durable_sequence(),
            lost_count: self.incomplete_count,
            ..Gaps::default()
        };
        let sequences = self.frames.iter().map(|found| found.frame.header.sequence);
        // An interrupted replay has invalidated the oldest files: each has got an id of its own.
        let mut expected = match self.journal_ids.len() > 1 {
            true => sequences.clone().next().unwrap_or(0),
            false => self.replay_from.max(1),
        };
        for sequence in sequences {
            let lost_count = sequence
                .min(gaps.durable.saturating_add(1))
                .saturating_sub(expected);
            if lost_count > 0 {
                gaps.first_lost.get_or_insert(expected);
                gaps.lost_count = gaps.lost_count.saturating_add(lost_count);
            }
            if sequence > expected + lost_count {
                gaps.first_unfinished.get_or_insert(expected + lost_count);
            }
            expected = sequence.saturating_add(1);
        }
        gaps
    }

    /// The newest frame that is known to have been on stable storage, with all frames before it.
    fn durable_sequence(&self) -> u64 {
        let mut last_frames = self.frames.iter().rev().take(IN_FLIGHT_MAX as usize);
        let stated = last_frames.find_map(|Found { file, frame }| {
            let mut trailer = [0; TRAILER_BYTES];
            let position = frame.position + frame.header.written_bytes() as u64;
            let source = self.sources.get(*file)?;
            source.file.read_exact_at(&mut trailer, position).ok()?;
            frame.header.parse_trailer(&trailer)
        });
        stated.unwrap_or(self.newest_sequence().saturating_sub(IN_FLIGHT_MAX))
    }

    /// Collects the frames of the next file, and the resets and receipts in them.
    fn collect(&mut self, source: &Source, receipts: &mut Receipts) -> Result<(), JournalError> {
        let mut reader = match FrameReader::open(&source.file, source.len, &source.path) {
            Ok(reader) => reader,
            Err(ScanError::Damaged { position, error, .. }) => return judge_header(source, position, error),
            Err(error) => return Err(from_scan(error)),
        };
        self.journal_ids.insert(reader.header().journal_id);
        let mut greatest = 0;
        loop {
            while let Some((frame, payload)) = reader.next_frame().map_err(from_scan)? {
                greatest = frame.header.sequence;
                for entry in entries(payload).flatten() {
                    self.note(&entry, greatest, receipts);
                }
                let file = self.sources.len();
                self.frames.push(Found { file, frame });
            }
            let position = match reader.end() {
                None | Some(ScanEnd::EndOfFile { .. }) => return Ok(()),
                Some(ScanEnd::Cut { position, .. }) => {
                    self.incomplete_count += 1;
                    *position
                }
                Some(end) => end.position(),
            };
            // A whole frame behind a torn or unused part counts if its sequence is above all before it.
            if !reader.resume_behind(position, greatest).map_err(from_scan)? {
                return Ok(());
            }
        }
    }

    fn note(&mut self, entry: &Entry<'_>, sequence: u64, receipts: &mut Receipts) {
        let key = entry.header.partition;
        match entry.header.kind {
            EntryKind::Batch => {}
            EntryKind::Reset => {
                let last = self.resets.entry(key).or_default();
                *last = (sequence, entry.position).max(*last);
            }
            EntryKind::Receipt => receipts
                .entry(key)
                .or_default()
                .extend(Receipt::parse(entry.body)),
        }
    }
}

/// The directories in `ringlog-journal` that have journal files, sorted by name.
pub(crate) fn list(root: &Path) -> Result<Vec<PathBuf>, JournalError> {
    let entries = disk::read_dir(root).map_err(failed(root, "list directory"))?;
    let dirs = entries
        .into_iter()
        .filter(|entry| entry.is_dir && entry.name != LINK_DIR);
    Ok(dirs.map(|entry| root.join(entry.name)).collect())
}

pub(super) fn journal_files(dir: &Path) -> Result<Vec<PathBuf>, JournalError> {
    let entries = disk::read_dir(dir).map_err(failed(dir, "list directory"))?;
    let files = entries
        .into_iter()
        .filter(|entry| file_number(&entry.name).is_some());
    Ok(files.map(|entry| dir.join(entry.name)).collect())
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
