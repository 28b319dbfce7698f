//! Saves the records that a replica is about to truncate, because it may have their only copy.
//!
//! The file is a segment without indexes, in the partition's log directory:
//! `ringlog-truncated/<topic>-<partition>/<Unix time in ms>/<first offset>.log`. Only an operator deletes it. It lies deeper than a
//! start and `ringlog log verify` search, and each truncation has its own folder.

use std::io;
use std::path::{Path, PathBuf};

use engine::batch::BatchHeader;
use engine::format::file_name::{FileKind, FileName, Suffix};
use engine::log::Log;
use reactor::{File, OpenMode, disk};
use types::Offset;

use crate::partition::whole_log::read_chunk;

pub const FOLDER: &str = "ringlog-truncated";
/// The folders between the log directory and the file.
const DEPTH: usize = 3;

/// Copies the local batches from the one that holds `from` on, and fsyncs the copy. `None` if there is no such batch.
///
/// `admit` sees each chunk before it is written, and can end the copy with an error. No file remains after an error.
pub(super) async fn save(
    log: &Log,
    from: Offset,
    admit: impl Fn(&[u8]) -> io::Result<()>,
) -> io::Result<Option<PathBuf>> {
    let mut saved = None;
    let copied = copy(log, from, admit, &mut saved).await;
    let path = saved.map(|(path, _)| path);
    if let (Err(_), Some(path)) = (&copied, &path) {
        discard(path.clone()).await;
    }
    copied.map(|()| path)
}

/// Removes a copy whose records stay in the log.
pub(super) async fn discard(path: PathBuf) {
    if let Some(folder) = path.parent().map(Path::to_owned) {
        let _harmless_if_it_stays = reactor::background(move || disk::remove_dir_all(&folder)).await;
    }
}

async fn copy(
    log: &Log,
    mut from: Offset,
    admit: impl Fn(&[u8]) -> io::Result<()>,
    saved: &mut Option<(PathBuf, File)>,
) -> io::Result<()> {
    let (end, mut position) = (log.end_offset(), 0);
    loop {
        // Retention goes on meanwhile.
        from = from.max(log.local_start_offset());
        // A bad range has no records to save, and must not hide those behind it.
        for range in log.bad_ranges() {
            if (range.first_offset..range.next_offset).contains(&from) {
                from = range.next_offset;
            }
        }
        if from >= end {
            break;
        }
        let chunk = read_chunk(log, from, end).await;
        let (bytes, next) = chunk.map_err(|error| io::Error::other(error.to_string()))?;
        let Some(base_offset) = BatchHeader::peek(&bytes).map(|header| header.base_offset()) else {
            break; // compaction has left no batch up to the end
        };
        admit(&bytes)?;
        let file = match saved.clone() {
            Some((_, file)) => file,
            None => saved.insert(create(log, base_offset).await?).1.clone(),
        };
        let size = bytes.len() as u64;
        reactor::background(move || file.write_all_at(&bytes, position)).await?;
        (from, position) = (next, position + size);
    }
    let Some((path, file)) = saved.clone() else {
        return Ok(());
    };
    reactor::background(move || {
        file.sync_data_blocking()?;
        path.ancestors()
            .skip(1)
            .take(DEPTH + 1)
            .try_for_each(disk::sync_dir)
    })
    .await
}

/// Fails if the folder exists, because it has the copy of an earlier truncation.
async fn create(log: &Log, base_offset: Offset) -> io::Result<(PathBuf, File)> {
    let of_partition = log.dir().with_file_name(FOLDER).join(&*log.partition());
    let folder = of_partition.join(reactor::wall_ms().to_string());
    reactor::background(move || {
        if disk::is_there(&folder)? {
            return Err(io::Error::from(io::ErrorKind::AlreadyExists));
        }
        disk::create_dir_all(&folder)?;
        let path = FileName::new(base_offset, FileKind::Log, Suffix::Live).in_dir(&folder);
        let file = File::open(&path, OpenMode::CreateNew)?;
        Ok((path, file))
    })
    .await
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use engine::batch::{BatchBuilder, Batches};
    use types::Timestamp;

    use super::*;
    use crate::partition::tests::partition;
    use crate::partition::{Origin, Partition};

    /// Batches of two records, more than one chunk of them.
    async fn filled(dir: &Path) -> Partition {
        let partition = partition(dir).await;
        for _ in 0..800 {
            let mut batch = BatchBuilder::new(Offset(0));
            for _ in 0..2 {
                batch.append(Timestamp(reactor::wall_ms()), None, Some(&[7; 900]));
            }
            partition.append(batch.build().unwrap(), Origin::Client).unwrap();
        }
        partition.commit(Offset(1600)).await.unwrap();
        partition
    }

    /// Breaks in production: a truncation removes a record that the saved file lacks, such as the start of a batch that it splits.
    #[test]
    fn the_file_has_every_batch_that_a_truncation_removes() {
        let temp = tempfile::tempdir().unwrap();
        reactor::run(reactor::Config::default(), async {
            let partition = filled(temp.path()).await;
            assert_eq!(
                save(&partition.log, Offset(1600), |_| Ok(())).await.unwrap(),
                None
            );
            let path = save(&partition.log, Offset(11), |_| Ok(()))
                .await
                .unwrap()
                .unwrap();
            assert!(path.starts_with(temp.path().join("ringlog-truncated/t-0")));
            assert!(path.ends_with("00000000000000000010.log"));
            let bytes = disk::read(&path).unwrap();
            let offsets = Batches::new(&bytes).map(|batch| {
                let batch = batch.unwrap();
                batch.verify_crc().unwrap();
                batch.base_offset().0
            });
            assert!(offsets.eq((10..1600).step_by(2)));
        })
        .unwrap();
    }

    /// Breaks in production: each attempt on a full disk leaves a partial copy, which passes for a complete one.
    #[test]
    fn a_failed_copy_leaves_no_file() {
        let temp = tempfile::tempdir().unwrap();
        reactor::run(reactor::Config::default(), async {
            let partition = filled(temp.path()).await;
            let has_room = Cell::new(true);
            let admit = |_: &[u8]| match has_room.replace(false) {
                true => Ok(()),
                false => Err(io::Error::from(io::ErrorKind::StorageFull)),
            };
            let error = save(&partition.log, Offset(0), admit).await.unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::StorageFull);
            assert!(
                disk::read_dir(&temp.path().join("ringlog-truncated/t-0"))
                    .unwrap()
                    .is_empty()
            );
        })
        .unwrap();
    }
}
