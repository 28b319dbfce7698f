//! `ringlog log verify`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use clap::Args;
use engine::directory::{MetaProperties, OffsetCheckpoint};
use engine::format::epoch_cache::EpochCache;
use engine::format::file_name::LEADER_EPOCH_CHECKPOINT;
use engine::format::{RemoteFile, partition_metadata};
use engine::producers::producer_snapshot;
use operations::number::counted;
use serde_json::{Value, json};
use types::{LeanSort, Offset};

use super::derived;
use super::dump::read;
use super::external_journals::ExternalJournals;
use super::files::{self, Kind, LogFile};
use super::finding::Findings;
use super::journals::Journals;
use super::verify_bucket;
use super::verify_directory::Directories;
use super::verify_journal::Journal;
use super::verify_quarantine;
use super::verify_segment::{Reached, Segment};
use crate::bucket::BucketFlags;
use crate::output::Progress;
use crate::{CliError, output};

#[derive(Debug, Args)]
pub struct Verify {
    /// A file, a partition's directory or a data directory. While the broker runs, the end of a log may look
    /// truncated. Or the URL of tiered storage, or of a folder in it: all its objects are downloaded.
    #[arg(value_name = "DIR-or-FILE-or-URL", required = true)]
    paths: Vec<PathBuf>,
    /// Print one JSON object.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    bucket: BucketFlags,
}

impl Verify {
    pub fn run(self) -> Result<(), CliError> {
        let mut texts = self.paths.iter().filter_map(|path| path.to_str());
        match texts.find(|text| text.contains("://")) {
            Some(url) if self.paths.len() == 1 => verify_bucket::run(&self.bucket.open(url)?, self.json),
            Some(_) => Err(CliError::Usage("a URL must be the only argument".to_owned())),
            None if self.bucket.is_empty() => self.verify_files(),
            None => Err(CliError::Usage(
                "--broker-config and --set need a URL, such as s3://BUCKET/PREFIX".to_owned(),
            )),
        }
    }

    fn verify_files(self) -> Result<(), CliError> {
        let mut findings = Findings::default();
        let mut count = 0;
        let (of_paths, external) = files::find_all(&self.paths)?;
        let mut directories = Vec::new();
        for found in of_paths {
            count += found.len();
            directories.push(verify(found, &external, &mut findings)?);
        }
        for one in &directories {
            one.finish(&directories, &mut findings);
        }
        let json = || {
            let found: Vec<Value> = findings.0.iter().map(super::finding::Finding::to_json).collect();
            json!({"files": count, "findings": found})
        };
        let text = || match findings.0.is_empty() {
            true => format!("{count} files, no problems"),
            false => findings
                .0
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
                .join("\n"),
        };
        output::emit(self.json, json, text);
        match findings.0.len() {
            0 => Ok(()),
            findings => Err(CliError::Damaged {
                findings,
                files: count,
            }),
        }
    }
}

/// Checks the files in the order of their names, so that each segment is compared with the previous one.
fn verify(
    mut files: Vec<LogFile>,
    external: &ExternalJournals,
    findings: &mut Findings,
) -> Result<Directories, CliError> {
    // A running broker advances its checkpoints while the segments are read.
    files.lean_sort_by_key(|file| !matches!(file.kind, Kind::OffsetCheckpoint(_)));
    let mut verifier = Verifier {
        receipts: Journals::new(&[], external.clone()),
        ..Verifier::default()
    };
    // the other files are small beside those with batches
    let has_batches = |file: &&LogFile| {
        matches!(
            file.kind,
            Kind::Segment { .. } | Kind::MetadataSnapshot | Kind::Journal
        )
    };
    let bytes = |file: &LogFile| reactor::disk::stat(&file.path).map_or(0, |stat| stat.len);
    let progress = Progress::start(Some(files.iter().filter(has_batches).map(bytes).sum()));
    let mut bytes_done = 0;
    for (number, file) in (1..).zip(&files) {
        let problems = counted(findings.0.len(), "problem");
        let text = format!("file {number} of {}, {problems}", files.len());
        progress.show(bytes_done, text);
        match verifier.verify(file, findings, &progress) {
            // A file that cannot be read must not hide the findings of the others.
            Err(CliError::File { path, source }) => findings.unreadable(&path, None, "file", source),
            checked => checked?,
        }
        bytes_done += Some(file).filter(has_batches).map_or(0, bytes);
    }
    for (dir, journal) in &verifier.journals {
        journal.finish(dir, findings);
    }
    Ok(verifier.directories)
}

/// State from earlier files, by directory.
#[derive(Default)]
struct Verifier {
    reached: BTreeMap<PathBuf, Reached>,
    epochs: BTreeMap<PathBuf, Option<EpochCache>>,
    journals: BTreeMap<PathBuf, Journal>,
    receipts: Journals,
    directories: Directories,
}

impl Verifier {
    fn verify(
        &mut self,
        file: &LogFile,
        findings: &mut Findings,
        progress: &Progress,
    ) -> Result<(), CliError> {
        let path = &file.path;
        let dir = path.parent().unwrap_or(Path::new("")).to_owned();
        match file.kind {
            Kind::Segment { base_offset } => {
                let epochs = self.epochs.entry(dir.clone());
                let own_bytes = self.receipts.own_bytes(path, base_offset);
                let segment = Segment {
                    path,
                    base_offset,
                    own_bytes: own_bytes.map_err(|source| CliError::File {
                        path: path.clone(),
                        source,
                    })?,
                    content: file.content,
                    epochs: epochs.or_insert_with(|| leader_epochs(&dir)).as_ref(),
                };
                let before = self.reached.get(&dir).copied().unwrap_or_default();
                let after = segment.verify(before, findings, progress)?;
                self.directories.add_segment(path, base_offset..after.next_offset);
                self.reached.insert(dir, after);
            }
            Kind::MetadataSnapshot => {
                let base_offset = Offset::ZERO;
                let segment = Segment {
                    path,
                    base_offset,
                    own_bytes: None,
                    content: file.content,
                    epochs: None,
                };
                segment.verify(Reached::default(), findings, progress)?;
            }
            // checked together with their segment
            Kind::OffsetIndex { .. } | Kind::TimeIndex { .. } => {
                if !reactor::disk::exists(&path.with_extension("log")) {
                    findings.unreadable(path, None, "index", "its segment does not exist");
                }
            }
            Kind::TransactionIndex { base_offset } => verify_transactions(path, base_offset, findings)?,
            Kind::Quarantine { base_offset } => verify_quarantine::verify(path, base_offset, findings)?,
            Kind::ProducerSnapshot { offset } => verify_producers(path, offset, findings)?,
            Kind::LeaderEpochs => {
                if let Err(error) = EpochCache::parse(&read(path)?) {
                    findings.unreadable(path, None, "leader epochs", error);
                }
            }
            Kind::PartitionMetadata => match partition_metadata::parse(&read(path)?) {
                Ok(id) => self.directories.add_topic_id(path, id, findings),
                Err(error) => findings.unreadable(path, None, "partition metadata", error),
            },
            Kind::RemotePart => {
                if let Err(error) = RemoteFile::parse(&read(path)?) {
                    findings.unreadable(path, None, "remote part", error);
                }
            }
            Kind::OffsetCheckpoint(kind) => match OffsetCheckpoint::parse(&read(path)?) {
                Ok(checkpoint) => self.directories.add_checkpoint(path, kind, checkpoint),
                Err(error) => findings.unreadable(path, None, "checkpoint", error),
            },
            Kind::Journal => self.journals.entry(dir).or_default().add_file(path, findings)?,
            Kind::JournalLink => {
                if let Err(why) = self.receipts.external.of_link(path) {
                    findings.unreadable(path, None, "link", why);
                }
            }
            Kind::MetaProperties => {
                if let Err(error) = MetaProperties::parse(&read(path)?) {
                    findings.unreadable(path, None, "properties", error);
                }
            }
            // only its existence matters
            Kind::CleanShutdown => self.directories.add_clean_stop(path),
            Kind::TopicIds => match derived::topic_ids(&read(path)?) {
                Ok(ids) => self.directories.add_checkpoint_ids(path, ids),
                Err(error) => findings.unreadable(path, None, "topic ids", error),
            },
        }
        Ok(())
    }
}

/// All offsets of a snapshot must be below the snapshot's own offset. Higher ones show that it belongs to
/// another partition.
fn verify_producers(path: &Path, offset: Offset, findings: &mut Findings) -> Result<(), CliError> {
    let entries = match producer_snapshot::parse(&read(path)?) {
        Ok(entries) => entries,
        Err(error) => {
            findings.unreadable(path, None, "producer snapshot", error);
            return Ok(());
        }
    };
    for (number, (_, entry)) in (0u64..).zip(entries) {
        let last = entry.last_batch().map(|batch| batch.last_offset);
        for found in [last, entry.current_transaction_start].into_iter().flatten() {
            if found >= offset {
                let position = producer_snapshot::HEADER_BYTES as u64
                    + number.saturating_mul(producer_snapshot::ENTRY_BYTES as u64);
                let expected = format!("below {offset}");
                findings.differs(path, position, "offset of a producer", expected, found);
            }
        }
    }
    Ok(())
}

fn verify_transactions(path: &Path, base_offset: Offset, findings: &mut Findings) -> Result<(), CliError> {
    let (entries, remainder) = derived::transaction_entries(&read(path)?);
    if let Some(remainder) = remainder {
        let end = (entries.len() * derived::TRANSACTION_ENTRY_BYTES) as u64;
        findings.differs(path, end, "bytes after the last entry", 0, remainder.0);
    }
    let mut before = base_offset;
    for (number, entry) in (0u64..).zip(entries) {
        let position = number.saturating_mul(derived::TRANSACTION_ENTRY_BYTES as u64);
        if entry.version != 0 {
            findings.differs(path, position, "version of the entry", 0, entry.version);
        }
        if entry.last_offset < before {
            let expected = format!("at least {before}");
            findings.differs(path, position, "last offset", expected, entry.last_offset);
        }
        if entry.first_offset > entry.last_offset {
            let expected = format!("at most {}", entry.last_offset);
            findings.differs(path, position, "first offset", expected, entry.first_offset);
        }
        before = before.max(entry.last_offset);
    }
    Ok(())
}

/// `None` if the checkpoint is missing or unreadable. An unreadable one is reported separately.
fn leader_epochs(dir: &Path) -> Option<EpochCache> {
    let bytes = reactor::disk::read(&dir.join(LEADER_EPOCH_CHECKPOINT)).ok()?;
    EpochCache::parse(&bytes)
        .ok()
        .filter(|cache| !cache.entries().is_empty())
}

#[cfg(test)]
mod tests;
