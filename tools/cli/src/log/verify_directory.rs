//! Checks the files for a whole data directory against its partitions.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::{Path, PathBuf};

use engine::directory::{DirName, Listing, OffsetCheckpoint, read_meta_properties};
use types::{Offset, TopicPartition};
use uuid::Uuid;

use super::files::OffsetKind;
use super::finding::Findings;
use super::metadata_log::MetadataLog;

/// A data directory and one of its partitions.
type Place = (PathBuf, TopicPartition);

/// State of all data directories, by absolute path.
#[derive(Debug, Default)]
pub struct Directories {
    /// The id of each topic, and the first file that has it.
    topic_ids: BTreeMap<(PathBuf, String), (Uuid, PathBuf)>,
    /// The id to which the checkpoints of each topic belong. Kafka stores none.
    checkpoint_ids: BTreeMap<(PathBuf, String), Uuid>,
    segments: BTreeMap<Place, Vec<Range<Offset>>>,
    checkpoints: Vec<(PathBuf, OffsetKind, OffsetCheckpoint)>,
    stopped_cleanly: BTreeSet<PathBuf>,
}

impl Directories {
    /// All partitions of a topic must have the same id. A partition with another id belongs to an earlier
    /// topic of that name, or does not belong here.
    pub fn add_topic_id(&mut self, metadata: &Path, found: Uuid, findings: &mut Findings) {
        let Some((directory, partition)) = place_of(metadata) else {
            return;
        };
        let (expected, first) = self
            .topic_ids
            .entry((directory, partition.topic))
            .or_insert_with(|| (found, metadata.to_owned()));
        if *expected != found {
            let to_text = engine::format::partition_metadata::to_base64;
            let expected = format!("{} as in {}", to_text(*expected), first.display());
            findings.differs(metadata, 0, "topic id", expected, to_text(found));
        }
    }

    /// Call it in the order of the offsets.
    pub fn add_segment(&mut self, segment: &Path, offsets: Range<Offset>) {
        if let Some(place) = place_of(segment) {
            self.segments.entry(place).or_default().push(offsets);
        }
    }

    pub fn add_checkpoint(&mut self, path: &Path, kind: OffsetKind, checkpoint: OffsetCheckpoint) {
        self.checkpoints.push((path.to_owned(), kind, checkpoint));
    }

    pub fn add_checkpoint_ids(&mut self, path: &Path, ids: Vec<(String, Uuid)>) {
        if let Some(directory) = directory_of(path) {
            let with_place = |(topic, id)| ((directory.clone(), topic), id);
            self.checkpoint_ids.extend(ids.into_iter().map(with_place));
        }
    }

    pub fn add_clean_stop(&mut self, marker: &Path) {
        self.stopped_cleanly.extend(directory_of(marker));
    }

    /// Compares the checkpoints with the logs. `others` are the directories of all arguments, to which a folder may have been moved.
    pub fn finish(&self, others: &[Directories], findings: &mut Findings) {
        for (path, kind, checkpoint) in &self.checkpoints {
            let Some(directory) = directory_of(path) else {
                continue;
            };
            if self.stopped_cleanly.contains(&directory) {
                for (partition, offset) in &checkpoint.0 {
                    self.check_end(
                        path,
                        *kind,
                        &(directory.clone(), partition.clone()),
                        *offset,
                        findings,
                    );
                }
            }
            if *kind == OffsetKind::RecoveryPoint {
                self.find_absent(path, &directory, checkpoint, others, findings);
            }
        }
    }

    /// After a clean stop, no checkpoint may be ahead of its log. After a crash the others may, because the journal has the missing
    /// records, but not the recovery point.
    fn check_end(
        &self,
        path: &Path,
        kind: OffsetKind,
        place: &Place,
        offset: Offset,
        findings: &mut Findings,
    ) {
        let of = match kind {
            OffsetKind::RecoveryPoint => "recovery point of a partition",
            OffsetKind::LogStart => "log start offset of a partition",
            OffsetKind::HighWatermark => "high watermark of a partition",
            OffsetKind::Cleaned => "cleaned offset of a partition",
        };
        let last = self.segments.get(place).and_then(|segments| segments.last());
        if let Some(last) = last.filter(|last| offset > last.end) {
            let expected = format!("at most {}, the end of {}", last.end, place.1);
            findings.differs(path, 0, of, expected, offset);
        }
    }

    /// Reports the folders and segments that the recovery points in `path` prove to be missing. After a crash, these may name a replica
    /// that has just left, so only those count that the metadata confirms.
    fn find_absent(
        &self,
        path: &Path,
        directory: &Path,
        recovery_points: &OffsetCheckpoint,
        others: &[Directories],
        findings: &mut Findings,
    ) {
        let is_clean = self.stopped_cleanly.contains(directory);
        let metadata = LazyCell::new(|| MetadataLog::read(directory));
        let renamed = LazyCell::new(|| renamed_folders(directory));
        for (partition, synced) in recovery_points
            .0
            .iter()
            .filter(|(_, synced)| **synced > Offset::ZERO)
        {
            let place = (directory.to_owned(), partition.clone());
            let topic = (directory.to_owned(), partition.topic.clone());
            let id = self.checkpoint_ids.get(&topic);
            if id.is_some_and(|id| self.topic_ids.get(&topic).is_some_and(|(found, _)| found != id)) {
                continue; // the checkpoint is that of a deleted topic
            }
            let is_current = || {
                let confirms = |id: &Uuid| {
                    (*metadata)
                        .as_ref()
                        .is_some_and(|log| log.has_replica(*id, partition.partition))
                };
                is_clean || id.is_some_and(confirms)
            };
            let folder = path.with_file_name(partition.to_string());
            match Listing::of(&folder) {
                Ok(listing) if listing.is_interrupted => {}
                Ok(listing) => {
                    let segments = self.segments.get(&place).map_or(&[][..], Vec::as_slice);
                    let mut absent = self.gaps(&place, &listing, *synced, id.is_some());
                    if segments.last().is_none_or(|last| last.end < *synced) && is_current() {
                        if !listing.has_segment {
                            absent.push(
                                self.offset(OffsetKind::LogStart, &place).unwrap_or(Offset::ZERO)..*synced,
                            );
                        } else if !is_clean {
                            self.check_end(path, OffsetKind::RecoveryPoint, &place, *synced, findings);
                        }
                    }
                    for offsets in absent.iter().filter(|offsets| !offsets.is_empty()) {
                        let (first, last) = (offsets.start, offsets.end.saturating_add(-1));
                        let why = format!("those with the offsets {first} to {last} are missing");
                        findings.unreadable(&folder, None, "segments", why);
                    }
                }
                Err(error) if error.kind() != std::io::ErrorKind::NotFound => {}
                Err(_) => {
                    let has_moved = others.iter().any(|other| other.has_elsewhere(&place));
                    if !has_moved && !renamed.contains(&partition.to_string()) && is_current() {
                        let why =
                            format!("missing, although the checkpoint has its records up to offset {synced}");
                        findings.unreadable(&folder, None, "folder", why);
                    }
                }
            }
        }
    }

    /// The offsets that are missing before a segment, by the rules of a broker with an only replica. Some ranges may be empty.
    fn gaps(
        &self,
        place: &Place,
        listing: &Listing,
        synced: Offset,
        is_of_ringlog: bool,
    ) -> Vec<Range<Offset>> {
        let Some(segments) = self.segments.get(place).filter(|_| is_of_ringlog) else {
            return Vec::new();
        };
        let stored = self.offset(OffsetKind::LogStart, place);
        let start = stored.max(listing.named_start).unwrap_or(Offset::ZERO);
        let is_start_known = stored.is_some()
            && !listing.is_tiered
            && (self.stopped_cleanly.contains(&place.0) || listing.is_start_vouched);
        let first = segments.first().filter(|_| is_start_known);
        let is_compacted = self.offset(OffsetKind::Cleaned, place).is_some();
        let seamless_from = listing.seamless_from.filter(|_| !is_compacted);
        // A crash may leave a gap behind the synced records.
        let was_seamless =
            |gap: &Range<Offset>| seamless_from.is_some_and(|from| from <= gap.end) && gap.start < synced;
        let between = segments.iter().zip(segments.iter().skip(1));
        let between = between
            .map(|(one, next)| one.end.max(start)..next.start)
            .filter(was_seamless);
        first
            .map(|first| start..first.start)
            .into_iter()
            .chain(between)
            .collect()
    }

    fn offset(&self, kind: OffsetKind, (directory, partition): &Place) -> Option<Offset> {
        let mut of_kind = self.checkpoints.iter().filter(|(_, other, _)| *other == kind);
        let (_, _, checkpoint) = of_kind.find(|(path, ..)| directory_of(path).as_ref() == Some(directory))?;
        checkpoint.get(partition)
    }

    /// Whether another log directory of the same broker has the partition.
    fn has_elsewhere(&self, (directory, partition): &Place) -> bool {
        let broker_of = |dir: &Path| {
            let properties = read_meta_properties(dir).ok()??;
            Some((properties.cluster_id, properties.node_id, properties.directory_id))
        };
        let mut places = self.segments.keys().filter(|(_, other)| other == partition);
        places.any(|(other, _)| match (broker_of(directory), broker_of(other)) {
            (Some(own), Some(other)) => (own.0, own.1) == (other.0, other.1) && own.2 != other.2,
            _ => false,
        })
    }
}

/// The partitions with a folder that is deleted, set aside or being copied.
fn renamed_folders(directory: &Path) -> BTreeSet<String> {
    let entries = reactor::disk::read_dir(directory).unwrap_or_default();
    let folders = entries.into_iter().filter(|entry| entry.is_dir);
    let renamed = folders.filter(|entry| !matches!(DirName::parse(&entry.name), DirName::Partition(_)));
    renamed
        .filter_map(|entry| Some(entry.name.rsplit_once('.')?.0.to_owned()))
        .collect()
}

fn directory_of(path: &Path) -> Option<PathBuf> {
    Some(std::path::absolute(path).ok()?.parent()?.to_owned())
}

fn place_of(path: &Path) -> Option<Place> {
    let dir = directory_of(path)?;
    match DirName::parse(dir.file_name()?.to_str()?) {
        DirName::Partition(partition) => Some((dir.parent()?.to_owned(), partition)),
        DirName::Deleted | DirName::Future | DirName::Other => None,
    }
}
