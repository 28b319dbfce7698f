//! Damages the files of one broker.

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use engine::batch::{Batches, HEADER_BYTES};
use reactor::sim::{Chance, HostId, SimDisk};
use reactor::{File, OpenMode, disk};

use super::episode::Kind;
use crate::cluster::{Cluster, LOG_DIRS};
use crate::replicas;

const DATA: &str = "/data";
const JOURNALS: &str = "/data/ringlog-journal";
/// A voter that forgets its votes breaks the quorum. No replica can repair that.
const METADATA_LOG: &str = "__cluster_metadata-0";
const DERIVED: [&str; 4] = [".index", ".timeindex", ".snapshot", "leader-epoch-checkpoint"];

/// Fields of a batch header, see `docs/internals/formats.md`.
const BASE_OFFSET: Range<usize> = 0..8;
const LENGTH: Range<usize> = 8..12;
const LEADER_EPOCH: Range<usize> = 12..16;
const MAGIC_TO_RECORD_COUNT: Range<usize> = 16..HEADER_BYTES;

/// The layout of a journal's frame, see `docs/internals/formats.md`.
const BLOCK_BYTES: usize = 4096;
const FRAME_MAGIC: &[u8] = b"RJF1";
const FRAME_SEQUENCE_AT: usize = 24;
const FRAME_PAYLOAD_BYTES_AT: usize = 40;
const FRAME_HEADER_BYTES: usize = 48;

/// A start after a crash replays about so many of the newest frames, and checks at least so many of the newest batches.
const NEWEST: usize = 20;

/// The files of a data directory at one instant, as in a snapshot of the file system.
#[derive(Clone, Default)]
pub struct Backup(Vec<(PathBuf, Vec<u8>)>);

impl Backup {
    pub fn of(disk: &SimDisk) -> Backup {
        Backup::of_folders(disk, None)
    }

    /// Also has the metadata log, which [`Backup::of`] leaves out.
    pub fn with_metadata(disk: &SimDisk) -> Backup {
        Backup::of_folders(disk, Some(&Path::new(DATA).join(METADATA_LOG)))
    }

    fn of_folders(disk: &SimDisk, further: Option<&Path>) -> Backup {
        let folders = LOG_DIRS.iter().map(Path::new).chain(further);
        let files = folders.flat_map(|folder| files_below(disk, folder));
        let with_bytes = files.filter_map(|path| disk.cached(&path).map(|bytes| (path, bytes)));
        Backup(with_bytes.collect())
    }

    /// Replaces all log directories of a stopped broker, including its metadata log.
    pub fn replace_directory(&self, cluster: &Cluster, broker: usize) {
        let (files, dirs) = (self.0.clone(), cluster.log_dirs());
        cluster.change_files(broker, move || {
            dirs.iter()
                .try_for_each(|dir| disk::remove_dir_all(dir.as_ref()))?;
            write_files(&files)
        });
    }
}

/// One replica on the disk of its broker.
pub struct Replica<'a> {
    pub cluster: &'a Cluster,
    pub broker: usize,
    pub partition: usize,
}

impl Replica<'_> {
    /// Returns what it has done, or `None` if the replica has no file for this kind of damage.
    pub fn damage(&self, kind: Kind, backup: &Backup, chance: &mut Chance) -> Option<String> {
        match kind {
            Kind::None => None,
            Kind::RecordBit => self.flip_in_batch(chance, |_, size| HEADER_BYTES..size),
            Kind::HeaderBit => self.flip_in_batch(chance, |chance, _| {
                [BASE_OFFSET, LENGTH, MAGIC_TO_RECORD_COUNT][chance.index(3)].clone()
            }),
            Kind::EpochBit => self.flip_in_batch(chance, |_, _| LEADER_EPOCH),
            Kind::ShortSegment => {
                let (path, batch) = self.any_batch(chance)?;
                // Without a torn batch at its end, the file looks complete.
                let length = batch.start
                    + if chance.coin() {
                        0
                    } else {
                        chance.index(batch.len())
                    };
                let done = format!("{} is shortened to {length} bytes", path.display());
                self.cluster.change_files(self.broker, move || {
                    let file = File::open(&path, OpenMode::ReadWrite)?;
                    file.set_len(length as u64)?;
                    file.sync_data_blocking()
                });
                Some(done)
            }
            Kind::RemovedSegment => Some(self.remove(self.any_batch(chance)?.0)),
            Kind::RemovedPartition => Some(self.remove(self.folder())),
            Kind::DerivedBit => {
                let path = self.any_derived(chance)?;
                let length = self.disk().cached(&path)?.len();
                Some(self.flip(&path, 0..length, chance))
            }
            Kind::RemovedDerived => Some(self.remove(self.any_derived(chance)?)),
            Kind::JournalBit => {
                let (path, frame) = self.any_frame(chance)?;
                Some(self.flip(&path, frame, chance))
            }
            Kind::OldPartition => Some(self.restore(self.folder(), backup)),
            Kind::OldDirectory => {
                let dirs = self.cluster.log_dirs().iter();
                Some(Vec::from_iter(dirs.map(|dir| self.restore(dir.into(), backup))).join(", "))
            }
        }
    }

    fn host(&self) -> HostId {
        self.cluster.brokers[self.broker].host
    }

    fn disk(&self) -> SimDisk {
        self.cluster.world.disk(self.host())
    }

    fn folder(&self) -> PathBuf {
        replicas::folder(self.cluster, self.broker, self.partition)
    }

    /// The segment and the position of a batch.
    fn any_batch(&self, chance: &mut Chance) -> Option<(PathBuf, Range<usize>)> {
        let mut batches = Vec::new();
        let files = files_below(&self.disk(), &self.folder()).into_iter();
        for path in files.filter(|path| path.extension().is_some_and(|extension| extension == "log")) {
            let mut at = 0;
            for batch in Batches::new(&self.disk().cached(&path)?).map_while(Result::ok) {
                batches.push((path.clone(), at..at + batch.size_bytes()));
                at += batch.size_bytes();
            }
        }
        let among = chance.pick(&[1, NEWEST, usize::MAX, usize::MAX]);
        one_of_last(batches, among, chance)
    }

    /// Each kind of derived file has the same chance, and the newest file of a kind matters most.
    fn any_derived(&self, chance: &mut Chance) -> Option<PathBuf> {
        let disk = self.disk();
        let mut files = files_below(&disk, &self.folder());
        files.retain(|path| disk.cached(path).is_some_and(|bytes| !bytes.is_empty()));
        let among = chance.pick(&[1, usize::MAX]);
        let of_each_kind = DERIVED.iter().filter_map(|ending| {
            let of_kind = files
                .iter()
                .filter(|path| path.to_string_lossy().ends_with(ending));
            one_of_last(of_kind.cloned().collect(), among, chance)
        });
        one_of_last(of_each_kind.collect(), usize::MAX, chance)
    }

    /// The file and the position of one of the newest frames in any journal.
    fn any_frame(&self, chance: &mut Chance) -> Option<(PathBuf, Range<usize>)> {
        let disk = self.disk();
        let among = chance.pick(&[1, NEWEST, NEWEST]);
        let of_each_journal = disk.names(Path::new(JOURNALS)).into_iter().filter_map(|name| {
            let mut frames = Vec::new();
            for path in files_below(&disk, &Path::new(JOURNALS).join(name)) {
                let bytes = disk.cached(&path)?;
                let starts = (0..bytes.len()).step_by(BLOCK_BYTES);
                for at in starts.filter(|at| bytes[*at..].starts_with(FRAME_MAGIC)) {
                    let sequence = u64::from_le_bytes(*bytes[at + FRAME_SEQUENCE_AT..].first_chunk()?);
                    let payload = u32::from_le_bytes(*bytes[at + FRAME_PAYLOAD_BYTES_AT..].first_chunk()?);
                    let end = at + FRAME_HEADER_BYTES + payload as usize;
                    frames.push((sequence, (path.clone(), at..end)));
                }
            }
            frames.sort_by_key(|(sequence, _)| *sequence);
            one_of_last(frames, among, chance).map(|(_, frame)| frame)
        });
        one_of_last(of_each_journal.collect(), usize::MAX, chance)
    }

    /// `field` chooses the bytes, from the size of the batch.
    fn flip_in_batch(
        &self,
        chance: &mut Chance,
        field: fn(&mut Chance, usize) -> Range<usize>,
    ) -> Option<String> {
        let (path, batch) = self.any_batch(chance)?;
        let field = field(chance, batch.len());
        let done = self.flip(&path, batch.start + field.start..batch.start + field.end, chance);
        Some(format!("{done}, in bytes {field:?} of the batch at {batch:?}"))
    }

    fn flip(&self, path: &Path, among: Range<usize>, chance: &mut Chance) -> String {
        let (at, bit) = (among.start + chance.index(among.len()), chance.index(8) as u8);
        self.disk().flip_bit(path, at as u64, bit);
        format!("bit {bit} of byte {at} of {} is flipped", path.display())
    }

    fn remove(&self, path: PathBuf) -> String {
        let done = format!("{} is removed", path.display());
        let is_file = self.disk().cached(&path).is_some();
        self.cluster.change_files(self.broker, move || {
            if is_file {
                disk::remove_file(&path)?;
            } else {
                disk::remove_dir_all(&path)?;
            }
            sync_parents(&path)
        });
        done
    }

    fn restore(&self, folder: PathBuf, backup: &Backup) -> String {
        let done = format!("{} is replaced by an older copy", folder.display());
        let mut old = backup.0.clone();
        old.retain(|(path, _)| path.starts_with(&folder));
        self.cluster.change_files(self.broker, move || {
            for entry in disk::read_dir(&folder)? {
                match entry.is_dir {
                    _ if entry.name == METADATA_LOG => {}
                    true => disk::remove_dir_all(&folder.join(entry.name))?,
                    false => disk::remove_file(&folder.join(entry.name))?,
                }
            }
            write_files(&old)?;
            disk::sync_dir(&folder)
        });
        done
    }
}

/// All files below a folder, sorted, except those of the metadata log.
fn files_below(disk: &SimDisk, folder: &Path) -> Vec<PathBuf> {
    let names = disk.names(folder).into_iter().filter(|name| name != METADATA_LOG);
    let paths = names.map(|name| folder.join(name));
    let files = paths.flat_map(|path| match disk.cached(&path) {
        Some(_) => vec![path],
        None => files_below(disk, &path),
    });
    files.collect()
}

fn write_files(files: &[(PathBuf, Vec<u8>)]) -> io::Result<()> {
    for (path, bytes) in files {
        path.parent().map_or(Ok(()), disk::create_dir_all)?;
        let file = File::open(path, OpenMode::CreateNew)?;
        file.write_all_at(bytes, 0)?;
        file.sync_data_blocking()?;
        sync_parents(path)?;
    }
    Ok(())
}

fn sync_parents(path: &Path) -> io::Result<()> {
    path.ancestors().skip(1).try_for_each(disk::sync_dir)
}

fn one_of_last<T>(items: Vec<T>, count: usize, chance: &mut Chance) -> Option<T> {
    let back = chance.index(items.len().min(count));
    items.into_iter().nth_back(back)
}
