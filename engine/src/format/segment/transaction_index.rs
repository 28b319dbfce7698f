//! The transaction index (`.txnindex`): the aborted transactions whose marker is in the segment. A `read_committed`
//! consumer gets them with its records, and skips the records of these transactions.
//!
//! ```text
//! entry  0  version             i16 big-endian, 0
//!        2  producer id         i64
//!       10  first offset        i64  of the transaction's records
//!       18  last offset         i64  of the abort marker
//!       26  last stable offset  i64  when the marker was appended
//! ```
//! Entries are in the order of their last offsets. If the file ends with a partial entry, a crash interrupted its last
//! write. A segment without aborted transactions has no file, or an empty one.
//!
//! An entry is written just before its marker is appended, and is synced with the marker. After the recovery point, a
//! crash may tear or lose entries, or leave entries whose markers are gone. The next start corrects the entries while
//! it rebuilds the producer state. Before the recovery point, the file is as durable as the log. It is removed after
//! the segment's log, never before. `producers::transaction_checksums` finds damage in it.

use std::io;
use std::path::Path;

use bytes::{Buf, BufMut};
use thiserror::Error;

use crate::batch::{Batch, ControlRecordType, EndTransactionMarker};
use crate::format::{damaged, read_or_empty};
use types::{Offset, ProducerId};

/// Size of an entry.
pub const ENTRY_BYTES: usize = 34;
const VERSION: i16 = 0;
/// Limit for a marker, which has 4 bytes of key and 6 of value in one record.
const MARKER_BYTES_MAX: usize = 4096;

/// An aborted transaction. Consumers must skip its producer's records from the first to the last offset.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct AbortedTransaction {
    pub producer_id: ProducerId,
    pub first_offset: Offset,
    /// Offset of the abort marker.
    pub last_offset: Offset,
    /// Last stable offset when the marker was appended. A search for transactions below this offset ends here.
    pub last_stable_offset: Offset,
}

impl AbortedTransaction {
    /// Whether the transaction may have records from `from` up to `below`.
    pub fn touches(&self, from: Offset, below: Offset) -> bool {
        self.last_offset >= from && self.first_offset < below
    }

    pub(crate) fn encode(&self) -> [u8; ENTRY_BYTES] {
        let mut entry = [0; ENTRY_BYTES];
        let mut fields = &mut entry[..];
        fields.put_i16(VERSION);
        fields.put_i64(self.producer_id.0);
        fields.put_i64(self.first_offset.0);
        fields.put_i64(self.last_offset.0);
        fields.put_i64(self.last_stable_offset.0);
        entry
    }
}

/// Reason why a transaction index is invalid.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum TransactionIndexError {
    #[error("entry {index} has version {found}, expected 0")]
    Version { index: usize, found: i16 },
    #[error("entry {index} ends at offset {found}, expected behind {expected}")]
    Order {
        index: usize,
        expected: Offset,
        found: Offset,
    },
    #[error("entry {index} begins at offset {first} and ends at {last}")]
    Range {
        index: usize,
        first: Offset,
        last: Offset,
    },
    #[error(
        "entry {index} ends at offset {found}, expected one from {base} to {below}: it is of another segment"
    )]
    Segment {
        index: usize,
        base: Offset,
        below: Offset,
        found: Offset,
    },
}

/// The file's content.
pub fn encode(entries: &[AbortedTransaction]) -> Vec<u8> {
    entries.iter().flat_map(AbortedTransaction::encode).collect()
}

/// Parses the complete entries of a file. A partial entry at the end is no error: a crash left it, and the next start
/// writes it again.
pub fn parse(bytes: &[u8]) -> Result<Vec<AbortedTransaction>, TransactionIndexError> {
    let mut entries = Vec::with_capacity(bytes.len() / ENTRY_BYTES);
    parse_into(&mut entries, bytes)?;
    Ok(entries)
}

/// On an error, `entries` has the valid entries before it.
pub(crate) fn parse_into(
    entries: &mut Vec<AbortedTransaction>,
    bytes: &[u8],
) -> Result<(), TransactionIndexError> {
    for (index, entry) in bytes.as_chunks::<ENTRY_BYTES>().0.iter().enumerate() {
        let mut fields = entry.as_slice();
        let found = fields.get_i16();
        if found != VERSION {
            return Err(TransactionIndexError::Version { index, found });
        }
        let entry = AbortedTransaction {
            producer_id: ProducerId(fields.get_i64()),
            first_offset: Offset(fields.get_i64()),
            last_offset: Offset(fields.get_i64()),
            last_stable_offset: Offset(fields.get_i64()),
        };
        // a marker has an offset of its own, so zeros are no entry
        let (first, last) = (entry.first_offset, entry.last_offset);
        if first.0 < 0 || last <= first {
            return Err(TransactionIndexError::Range { index, first, last });
        }
        if let Some(last) = entries.last()
            && entry.last_offset <= last.last_offset
        {
            return Err(TransactionIndexError::Order {
                index,
                expected: last.last_offset,
                found: entry.last_offset,
            });
        }
        entries.push(entry);
    }
    Ok(())
}

/// Reads a file. A missing file has no entries.
pub(crate) fn load(path: &Path) -> io::Result<Vec<AbortedTransaction>> {
    parse(&read_or_empty(path)?).map_err(|error| invalid(path, &error))
}

pub(crate) fn invalid(path: &Path, error: &TransactionIndexError) -> io::Error {
    damaged(format!("{}: {error}", path.display()))
}

/// Content of a control batch.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum Marker {
    Of(ControlRecordType),
    /// Compaction removed the marker's record, because all records of its transaction are gone.
    Emptied,
    Unreadable,
}

pub(crate) fn marker(batch: &Batch<'_>) -> Marker {
    if batch.record_count() == 0 {
        return Marker::Emptied;
    }
    let kind = || {
        let records = batch.records(MARKER_BYTES_MAX).ok()?;
        let record = records.iter().next()?.ok()?;
        ControlRecordType::parse(record.key?).ok()
    };
    kind().map_or(Marker::Unreadable, Marker::Of)
}

pub(crate) fn is_abort(control: &[u8]) -> bool {
    Batch::only(control).is_ok_and(|batch| marker(&batch) == Marker::Of(ControlRecordType::Abort))
}

/// Coordinator epoch of a transaction marker. `None` if the batch is not a readable marker.
pub(crate) fn coordinator_epoch(batch: &Batch<'_>) -> Option<i32> {
    let records = batch.records(MARKER_BYTES_MAX).ok()?;
    let record = records.iter().next()?.ok()?;
    Some(EndTransactionMarker::parse(record.value?).ok()?.coordinator_epoch)
}

/// A transaction whose marker leaves no other one open.
#[cfg(test)]
pub(crate) fn test_entry(producer: i64, first: i64, last: i64) -> AbortedTransaction {
    AbortedTransaction {
        producer_id: ProducerId(producer),
        first_offset: Offset(first),
        last_offset: Offset(last),
        last_stable_offset: Offset(last + 1),
    }
}

#[cfg(test)]
mod tests {
    use super::test_entry as entry;
    use super::*;

    #[test]
    fn the_file_is_kafkas() {
        // The layout is that of AbortedTxn.java. A wrong field would show aborted records to consumers of an adopted
        // directory.
        let bytes = encode(&[entry(0x0102, 0x10, 0x20)]);
        let mut expected = vec![0, 0];
        for field in [0x0102_i64, 0x10, 0x20, 0x21] {
            expected.extend_from_slice(&field.to_be_bytes());
        }
        assert_eq!(bytes, expected);
        assert_eq!(parse(&bytes), Ok(vec![entry(0x0102, 0x10, 0x20)]));
    }

    #[test]
    fn torn_and_wrong_files_are_told_apart() {
        let bytes = encode(&[entry(1, 0, 5), entry(2, 3, 9)]);
        for cut in 0..ENTRY_BYTES {
            let torn = parse(&bytes[..ENTRY_BYTES + cut]).unwrap();
            assert_eq!(torn, [entry(1, 0, 5)]);
        }
        let swapped = [&bytes[ENTRY_BYTES..], &bytes[..ENTRY_BYTES]].concat();
        assert!(matches!(
            parse(&swapped),
            Err(TransactionIndexError::Order { index: 1, .. })
        ));
        let mut newer = bytes.clone();
        newer[1] = 1;
        assert_eq!(
            parse(&newer),
            Err(TransactionIndexError::Version { index: 0, found: 1 })
        );
        let mut negative = bytes;
        negative[10] = 0x80;
        assert!(matches!(
            parse(&negative),
            Err(TransactionIndexError::Range { .. })
        ));
    }
}
