//! Directories of partitions that are not assigned to this broker. The broker renames them, and deletes only former replicas.

use std::io;
use std::path::{Path, PathBuf};

use reactor::{File, OpenMode, disk};
use types::{LeaderEpoch, Offset, TopicPartition};
use uuid::Uuid;

use super::dir_name::DirName;
use crate::batch::{BatchHeader, HEADER_BYTES, MAGIC};
use crate::format::{
    BatchAt, FileKind, FileName, IndexEntry, NAME_BYTES_MAX, OffsetIndex, STRAY_DIR_SUFFIX, Suffix,
    partition_metadata,
};

/// An empty file in a stray, whose name ends with an offset.
const HIGH_WATERMARK: &str = "ringlog-high-watermark-";

/// Keeps the checkpointed high watermark in a new stray, because the checkpoint files forget the partition. A leader that crashes often has
/// records above it that no other replica gets. Without the note, all records count as committed.
pub fn note_high_watermark(stray: &Path, high_watermark: Offset) -> io::Result<()> {
    let note = stray.join(format!("{HIGH_WATERMARK}{}", high_watermark.0));
    File::open(&note, OpenMode::Create).map(drop)
}

/// A renamed directory whose partition is known.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stray {
    pub path: PathBuf,
    pub partition: TopicPartition,
    pub topic_id: Uuid,
    /// The leader epoch and the last offset of its last committed batch, or of the first batch of its last segment if that is later.
    /// `None`: it has no records.
    pub late_batch: Option<(LeaderEpoch, Offset)>,
}

/// The strays of a log directory, without those whose name or content cannot be read. Blocking.
pub fn find_strays(log_dir: &Path) -> io::Result<Vec<Stray>> {
    let entries = disk::read_dir(log_dir)?.into_iter().filter(|entry| entry.is_dir);
    Ok(entries
        .filter_map(|entry| read_stray(log_dir, &entry.name))
        .collect())
}

fn read_stray(log_dir: &Path, name: &str) -> Option<Stray> {
    let (front, _id) = name.strip_suffix(STRAY_DIR_SUFFIX)?.rsplit_once('.')?;
    // A name that was shortened may have lost digits of the partition's number.
    let partition = match DirName::parse(front) {
        DirName::Partition(partition) if name.len() < NAME_BYTES_MAX => partition,
        _ => return None,
    };
    let path = log_dir.join(name);
    Some(Stray {
        partition,
        topic_id: partition_metadata::read(&path)?,
        late_batch: late_batch(&path).ok()?,
        path,
    })
}

fn late_batch(dir: &Path) -> io::Result<Option<(LeaderEpoch, Offset)>> {
    let entries = disk::read_dir(dir)?;
    let notes = entries
        .iter()
        .filter_map(|entry| entry.name.strip_prefix(HIGH_WATERMARK));
    let noted = notes.filter_map(|digits| digits.parse::<i64>().ok()).max();
    let high_watermark = Offset(noted.unwrap_or(i64::MAX));
    let is_segment = |name: &FileName| name.kind == FileKind::Log && name.suffix == Suffix::Live;
    for entry in entries.iter().rev() {
        if let Some(name) = FileName::parse(&entry.name).filter(is_segment)
            && let Some(batch) =
                late_batch_of_segment(&dir.join(&entry.name), name.base_offset, high_watermark)?
        {
            return Ok(Some((batch.header.leader_epoch(), batch.header.last_offset())));
        }
    }
    Ok(None)
}

/// The last batch below the high watermark, or else the first one. It fails if the segment begins with other bytes than a batch or zeros.
fn late_batch_of_segment(path: &Path, base: Offset, high_watermark: Offset) -> io::Result<Option<BatchAt>> {
    let file = File::open(path, OpenMode::Read)?;
    let Some(mut late) = batch_at(&file, 0)? else {
        let mut front = [0; HEADER_BYTES];
        file.read_at(&mut front, 0)?;
        return match front.iter().all(|byte| *byte == 0) {
            true => Ok(None),
            false => Err(io::ErrorKind::InvalidData.into()),
        };
    };
    // The index saves reading the whole segment. It may be outdated, so its entry must match the batch.
    let index = disk::read(&path.with_extension(FileKind::OffsetIndex.extension())).unwrap_or_default();
    let (index, _) = OffsetIndex::parse_front(&index, file.len()?);
    let is_committed =
        |entry: &&IndexEntry| base.saturating_add(entry.relative_offset.into()) < high_watermark;
    if let Some(entry) = index.entries().iter().rfind(is_committed)
        && let Some(batch) = batch_at(&file, entry.position.into())?
        && batch.has_entry(base, *entry)
    {
        late = batch;
    }
    while let Some(next) = batch_at(&file, late.end())?
        && late.header.last_offset() < next.header.last_offset()
        && next.header.last_offset() < high_watermark
    {
        late = next;
    }
    Ok(Some(late))
}

fn batch_at(file: &File, position: u64) -> io::Result<Option<BatchAt>> {
    let mut bytes = [0; HEADER_BYTES];
    let count = file.read_at(&mut bytes, position)?;
    let header = BatchHeader::peek(&bytes[..count])
        .filter(|header| header.magic() == MAGIC && header.size_bytes() >= HEADER_BYTES as i64);
    Ok(header.map(|&header| BatchAt {
        position,
        size_bytes: header.size_bytes().unsigned_abs(),
        header,
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::format::{PARTITION_METADATA, stray_dir};

    /// If this fails, a broker does not start, because the new name of a stray directory is too long.
    #[test]
    fn stray_directory_names_are_not_too_long() {
        let dir = PathBuf::from("/data").join(format!("{}-7", "t".repeat(249)));
        let stray = stray_dir(&dir);
        let name = stray.file_name().unwrap().to_str().unwrap();
        assert!(
            name.len() <= NAME_BYTES_MAX && name.ends_with(STRAY_DIR_SUFFIX),
            "{name}"
        );
        assert_eq!(stray.parent(), dir.parent());
    }

    fn batch(epoch: u8, offset: u8) -> [u8; HEADER_BYTES] {
        let mut header = [0; HEADER_BYTES];
        (header[7], header[11], header[15], header[16]) = (offset, 49, epoch, MAGIC as u8);
        header
    }

    /// Breaks in production: after an unclean election, the only copy of acknowledged records is deleted. Or the stray of a crashed leader
    /// stays for ever, because of records that were never acknowledged.
    #[test]
    fn the_leader_must_have_the_last_committed_batch() {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path();
        let write = |name: &str, bytes: &[u8]| disk::write_atomic(&dir.join(name), bytes).unwrap();
        let late = || {
            late_batch(dir)
                .unwrap()
                .map(|(epoch, offset)| (epoch.0, offset.0))
        };
        let segment = [
            batch(3, 40),
            batch(3, 41),
            batch(5, 42),
            batch(5, 43),
            [0; HEADER_BYTES],
        ];
        write("00000000000000000040.log", &segment.concat());
        assert_eq!(late(), Some((5, 43)), "no high watermark is known");
        note_high_watermark(dir, Offset(7)).unwrap();
        assert_eq!(late(), Some((3, 40)));
        note_high_watermark(dir, Offset(43)).unwrap();
        // The second index is outdated.
        for position in [61, 183] {
            write("00000000000000000040.index", &[0, 0, 0, 1, 0, 0, 0, position]);
            assert_eq!(late(), Some((5, 42)));
        }
        write("00000000000000000044.log", &[1; HEADER_BYTES]);
        assert!(late_batch(dir).is_err(), "an old format, or damage");
    }

    /// Breaks in production: a stray is taken for a copy of another partition, and is deleted although it is the only one.
    #[test]
    fn only_strays_with_a_whole_name_and_a_topic_id_are_found() {
        let temp = tempfile::tempdir().unwrap();
        let topic_id = Uuid::from_u128(9);
        let create = |dir: PathBuf| {
            disk::create_dir_all(&dir).unwrap();
            let text = partition_metadata::encode(topic_id);
            disk::write_atomic(&dir.join(PARTITION_METADATA), text.as_bytes()).unwrap();
            dir
        };
        let path = create(stray_dir(&temp.path().join("orders-12")));
        create(temp.path().join("orders-13"));
        create(stray_dir(&temp.path().join(format!("{}-12", "t".repeat(214)))));
        disk::create_dir_all(&stray_dir(&temp.path().join("orders-14"))).unwrap();
        disk::write_atomic(&path.join("00000000000000000040.log"), &batch(3, 40)).unwrap();
        disk::write_atomic(&path.join("00000000000000000050.log"), &[]).unwrap();
        let expected = Stray {
            path,
            partition: TopicPartition::new("orders", types::PartitionId(12)),
            topic_id,
            late_batch: Some((LeaderEpoch(3), Offset(40))),
        };
        assert_eq!(find_strays(temp.path()).unwrap(), [expected]);
    }
}
