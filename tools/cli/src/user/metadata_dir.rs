//! Reads SCRAM credentials from a KRaft metadata directory: the newest snapshot, and the log after it.
//!
//! A missing or damaged part is an error, because it may have deleted a user or changed a password.

use std::error::Error;
use std::io;
use std::path::Path;

use engine::batch::{Batch, BatchError, ControlRecordType};
use metadata::image::TransactionAssembler;
use metadata::record::Record;
use metadata::store::embedded::LOG_DIR;
use reactor::disk;

use super::import::Credentials;
use crate::log::walk::{Walk, WalkError};
use crate::{CliError, output};

/// The api keys of the records of credentials and of metadata transactions. A vendor's other records may have unknown formats.
const RECORD_KEYS: [u8; 5] = [11, 22, 23, 24, 25];
/// Kafka's controllers write up to 8 MiB.
const BATCH_BYTES_MAX: usize = 32 << 20;

type Replayed = Result<(), Box<dyn Error + Send + Sync>>;

pub fn read(path: &Path) -> Result<Credentials, CliError> {
    let inner = path.join(LOG_DIR);
    let dir = if disk::exists(&inner) { &inner } else { path };
    let failed = |path: &Path, source| CliError::File {
        path: path.to_owned(),
        source,
    };
    let entries = disk::read_dir(dir).map_err(|error| failed(dir, error))?;
    // The names of both kinds begin with an offset of 20 digits.
    let files = |suffix: &str| {
        let names = entries
            .iter()
            .map(|entry| &entry.name)
            .filter(|name| name.ends_with(suffix));
        let mut files = Vec::from_iter(
            names.filter_map(|name| Some((name.get(..20)?.parse::<i64>().ok()?, dir.join(name)))),
        );
        files.sort_unstable();
        files
    };
    let (snapshot, segments) = (files(".checkpoint").pop(), files(".log"));
    if snapshot.is_none() && segments.is_empty() {
        let reason = format!("it has no metadata log; name the directory that contains {LOG_DIR}");
        return Err(failed(dir, io::Error::other(reason)));
    }
    let mut replay = Replay::default();
    if let Some((end, path)) = snapshot {
        replay
            .snapshot(&path)
            .map_err(|error| failed(&path, io::Error::other(error)))?;
        replay.next_offset = end;
    }
    let first = segments
        .partition_point(|(base, _)| *base <= replay.next_offset)
        .saturating_sub(1);
    for (base, path) in &segments[first..] {
        let replayed = replay.continues_at(*base).and_then(|()| replay.segment(path));
        replayed.map_err(|error| failed(path, io::Error::other(error)))?;
    }
    Ok(replay.credentials)
}

#[derive(Default)]
struct Replay {
    credentials: Credentials,
    transactions: TransactionAssembler,
    next_offset: i64,
}

impl Replay {
    fn snapshot(&mut self, path: &Path) -> Replayed {
        let mut walk = Walk::open(path, None)?;
        let footer = ControlRecordType::SnapshotFooter.key();
        while let Some((_, batch)) = walk.next_batch()? {
            self.batch(&batch)?;
            if batch.attributes().is_control() {
                let records = batch.records(BATCH_BYTES_MAX)?;
                if matches!(records.iter().next(), Some(Ok(record)) if record.key == Some(&footer[..])) {
                    return Ok(());
                }
            }
        }
        Err("the snapshot is incomplete".into())
    }

    fn segment(&mut self, path: &Path) -> Replayed {
        let mut walk = Walk::open(path, None)?;
        loop {
            match walk.next_batch() {
                Ok(Some((_, batch))) => {
                    self.continues_at(batch.base_offset().0)?;
                    self.batch(&batch)?;
                    self.next_offset = self.next_offset.max(batch.next_offset().0);
                }
                Ok(None) => return Ok(()),
                // A running broker may be writing this batch. If another segment follows, that one reports the gap.
                Err(WalkError::Batch(BatchError::Truncated { .. })) => {
                    let (path, offset) = (path.display(), self.next_offset);
                    output::warn(&format!(
                        "{path} ends within a batch, so changes from offset {offset} on are left out"
                    ));
                    return Ok(());
                }
                Err(error) => return Err(error.into()),
            }
        }
    }

    fn continues_at(&self, offset: i64) -> Replayed {
        match offset > self.next_offset {
            true => Err(format!(
                "the metadata log lacks the offsets {} to {}",
                self.next_offset,
                offset - 1
            )
            .into()),
            false => Ok(()),
        }
    }

    fn batch(&mut self, batch: &Batch<'_>) -> Replayed {
        batch.verify_crc()?;
        if batch.attributes().is_control() {
            return Ok(());
        }
        let mut records = Vec::new();
        for record in &batch.records(BATCH_BYTES_MAX)? {
            let record = record?;
            if let Some(value @ [_, key, ..]) = record.value
                && RECORD_KEYS.contains(key)
                && record.offset.0 >= self.next_offset
            {
                records.push(Record::decode(value)?);
            }
        }
        for record in self.transactions.push(records)? {
            match record {
                Record::UserScramCredential(set) => {
                    self.credentials.insert((set.name.clone(), set.mechanism), set)
                }
                Record::RemoveUserScramCredential(removed) => {
                    self.credentials.remove(&(removed.name, removed.mechanism))
                }
                other => {
                    return Err(format!(
                        "records of type {} have the unknown version {}",
                        other.api_key(),
                        other.version()
                    )
                    .into());
                }
            };
        }
        Ok(())
    }
}
