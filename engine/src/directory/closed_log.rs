//! Size and deletion of partitions whose logs are not open.

use std::io;
use std::path::{Path, PathBuf};

use reactor::{File, OpenMode, disk};
use uuid::Uuid;

use super::dir_name::with_suffix;
use crate::format::{FileKind, PARTITION_METADATA, live_files, partition_metadata, read_or_empty};
use crate::log::Log;
use crate::segment::{is_disk_full, trash};

/// Size of all segments. Blocking.
pub fn size_bytes(dir: &Path) -> io::Result<u64> {
    let size_of = |base_offset| Ok(disk::stat(&FileKind::Log.path(dir, base_offset))?.len);
    live_files(dir, FileKind::Log)?.into_iter().map(size_of).sum()
}

/// Whether [`disown`] has marked the directory. Blocking.
pub fn is_disowned(dir: &Path) -> io::Result<bool> {
    let bytes = read_or_empty(&dir.join(PARTITION_METADATA))?;
    Ok(partition_metadata::parse(&bytes) == Ok(partition_metadata::DISOWNED))
}

/// Whether the directory may be what a deletion on a full disk has left: it is disowned or empty. Blocking.
pub fn is_remnant(dir: &Path) -> io::Result<bool> {
    Ok(is_disowned(dir)? || disk::read_dir(dir)?.is_empty())
}

/// Deletes partitions, with one fsync of each data directory for all of them. Their directories get names that no start takes for a
/// partition, and are removed after `file.delete.delay.ms`. A directory that an operator has removed counts as deleted. If the disk is too
/// full for the rename, the directory is removed at once. After any other error the next start sets that directory aside.
pub async fn delete(dirs: Vec<PathBuf>, file_delete_delay_ms: i64) -> io::Result<()> {
    if dirs.is_empty() {
        return Ok(());
    }
    let (doomed, result) = reactor::background_disk(move || rename_all(&dirs)).await;
    for dir in doomed {
        remove_dir_later(dir, file_delete_delay_ms);
    }
    result
}

/// Returns the new names, and the first error.
fn rename_all(dirs: &[PathBuf]) -> (Vec<PathBuf>, io::Result<()>) {
    let (mut doomed, mut parents, mut result) = (Vec::new(), Vec::new(), Ok(()));
    for dir in dirs {
        match rename(dir) {
            Ok(renamed) => doomed.extend(renamed),
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            Err(error) => result = result.and(Err(error)),
        }
        parents.extend(dir.parent().filter(|parent| !parents.contains(parent)));
    }
    let synced = parents.into_iter().try_for_each(disk::sync_dir);
    (doomed, result.and(synced))
}

/// `None`: nothing is left to remove.
fn rename(dir: &Path) -> io::Result<Option<PathBuf>> {
    let Some(name) = dir.file_name().and_then(|name| name.to_str()) else {
        return Ok(None);
    };
    if disk::is_case_alias(dir)? {
        return Ok(None); // the directory belongs to another topic
    }
    let to = dir.with_file_name(aside_dir_name(name));
    match disk::rename(dir, &to) {
        Err(error) if is_disk_full(&error) => remove_in_place(dir).map(|()| None),
        renamed => renamed.map(|()| Some(to)),
    }
}

/// Suffix of a partition directory that is being deleted.
pub const DELETE_DIR_SUFFIX: &str = "-delete";

/// `topic-partition.<uuid>-delete`.
fn aside_dir_name(partition: &str) -> String {
    let id = Uuid::from_u64_pair(reactor::random_u64(), reactor::random_u64());
    with_suffix(partition, &format!(".{}{DELETE_DIR_SUFFIX}", id.simple()))
}

/// Removes a partition's directory that could not be renamed, because its parent needs a new block for the longer name. After a
/// crash it is whole, disowned or empty. Blocking.
fn remove_in_place(dir: &Path) -> io::Result<()> {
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

fn remove_dir_later(dir: PathBuf, delay_ms: i64) {
    reactor::spawn(async move {
        reactor::sleep(trash::delay(delay_ms)).await;
        if let Err(error) = reactor::remove_dir_gently(dir.clone(), ".log").await {
            tracing::warn!(dir = %dir.display(), %error, "deleted partition stays until the next start");
        }
    })
    .detach();
}

impl Log {
    /// Closes the log without an fsync, and deletes its directory as [`delete`] does.
    #[reactor::boxed(?Send)]
    pub async fn delete(self) -> io::Result<()> {
        let (dir, delay_ms) = (self.dir(), self.config().file_delete_delay_ms);
        self.abandon().await;
        delete(vec![dir], delay_ms).await
    }
}

#[cfg(test)]
mod tests {
    use reactor::sim::{Halt, HaltAfter, Outcome, SimConfig, SimDisk};

    use super::*;

    #[test]
    fn closed_logs_are_measured_and_deleted_without_opening_them() {
        // A topic of ten thousand idle partitions would otherwise be opened in order to be deleted.
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path().join("t-0");
        disk::create_dir_all(&dir).unwrap();
        disk::write_atomic(&dir.join("00000000000000000000.log"), &[0; 100]).unwrap();
        disk::write_atomic(&dir.join("00000000000000000100.log"), &[0; 20]).unwrap();
        disk::write_atomic(&dir.join("00000000000000000000.index"), &[0; 8]).unwrap();
        disk::write_atomic(&dir.join("00000000000000000000.log.deleted"), &[0; 8]).unwrap();
        assert_eq!(size_bytes(&dir).unwrap(), 120);
        reactor::run(reactor::Config::default(), async {
            delete(vec![dir.clone(), temp.path().join("t-1")], 60_000)
                .await
                .unwrap();
            assert!(!disk::exists(&dir));
            let left = disk::read_dir(temp.path()).unwrap();
            assert!(left.len() == 1 && left[0].name.ends_with("-delete"), "{left:?}");
        })
        .unwrap();
    }

    /// Breaks in production: a crash shortens the original of a moved partition, and the next start prefers it to the copy.
    #[test]
    fn a_removal_in_place_leaves_the_whole_log_or_a_remnant() {
        const NAMES: [&str; 3] = [
            "00000000000000000000.log",
            "00000000000000000100.log",
            PARTITION_METADATA,
        ];
        let dir = Path::new("/data/t-0");
        let full = SimDisk::new();
        let create = async {
            disk::create_dir_all(dir).unwrap();
            let text = partition_metadata::encode(uuid::Uuid::from_u128(7));
            for name in NAMES {
                disk::write_atomic(&dir.join(name), text.as_bytes()).unwrap();
            }
            dir.ancestors().for_each(|dir| disk::sync_dir(dir).unwrap());
        };
        reactor::sim::run(&full, SimConfig::new(0), create).unwrap();
        full.set_limit(Some(full.used_bytes()));
        let mut remnant_count = 0;
        for seed in 0..200 {
            let machine = full.fork();
            let (halt, operation) = (Halt::PowerCut, seed % 10);
            let config = SimConfig {
                halt_after: Some(HaltAfter { halt, operation }),
                ..SimConfig::new(seed)
            };
            let _halted_or_done = reactor::sim::run(&machine, config, async { remove_in_place(dir) });
            let check = async {
                if disk::exists(dir) && is_remnant(dir).unwrap() {
                    remnant_count += 1;
                } else if disk::exists(dir) {
                    assert_eq!(machine.names(dir), NAMES, "seed {seed}");
                }
            };
            let checked = reactor::sim::run(&machine, SimConfig::new(seed), check);
            assert!(matches!(checked, Ok(Outcome::Done(()))), "{checked:?}");
        }
        assert!(remnant_count > 0);
    }

    #[test]
    fn names_of_deleted_partitions_fit_and_tell_the_partition() {
        let name = aside_dir_name("my-topic-12");
        assert!(
            name.starts_with("my-topic-12.") && name.ends_with("-delete"),
            "{name}"
        );
        let long = aside_dir_name(&format!("{}-7", "t".repeat(249)));
        assert!(long.len() <= 255 && long.contains("-7."), "{long}");
    }
}
