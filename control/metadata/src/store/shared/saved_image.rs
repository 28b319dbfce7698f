//! A broker's image of the metadata on its own disk, from which an operator can restore a lost store (invariant 29).
//!
//! The file has text fields as the store's values do, an empty line, and a snapshot.

use std::path::{Path, PathBuf};

use reactor::disk;
use thiserror::Error;
use types::{BrokerId, ControllerEpoch, Offset, Timestamp};
use uuid::Uuid;

use super::import::{FirstSnapshot, Import};
use super::open::new_id;
use super::position::Position;
use super::snapshot::snapshot_name;
use super::value::{self, Fields, ValueError};
use crate::controller::{first_epoch_after, last_move, skip_lost_numbers};
use crate::image::{ApplyError, ClusterImage, MetadataPosition};
use crate::store::cluster_secret::SECRET_BYTES;
use crate::store::embedded::snapshot;
use crate::store::error::OpenError;
use crate::store::kept;
use crate::store::meta_log::{SnapshotId, StoreConfig};
use crate::store::quorum::Quorum;

/// Followed by the end offset, and by the time.
const NAME: &str = "image-";
/// Offsets that a forced restore skips, so that brokers that have seen later records accept the store. A broker that is a million
/// records ahead still rejects it.
const OFFSETS_LEFT_OUT: i64 = 1_000_000;

/// The metadata, and the keys of its store that the brokers know.
pub struct SavedImage {
    /// The kind of store whose log has this image.
    pub store: String,
    /// `None` at the end of a log that release 0.6.0 has moved.
    pub(crate) log_id: Option<Uuid>,
    pub(crate) secret: Option<[u8; SECRET_BYTES]>,
    pub image: ClusterImage,
}

#[derive(Debug, Error)]
pub enum SavedImageError {
    #[error("{} has no saved image of the metadata: try the directory of another broker", .0.display())]
    Missing(PathBuf),
    #[error("{}: {what}", .path.display())]
    Invalid { path: PathBuf, what: String },
    #[error(
        "nothing was changed: the store has metadata of this cluster. If the brokers accept it, no restore is needed. If they reject it, \
         stop them all, and use an empty store or another ringlog.store.prefix"
    )]
    NotEmpty,
    #[error("the saved image is inconsistent: {0}")]
    Apply(#[from] ApplyError),
    #[error(transparent)]
    Store(#[from] OpenError),
}

impl SavedImage {
    pub fn end_offset(&self) -> Offset {
        self.image.position().offset.next()
    }

    /// Whether the image is the first one of a store to which the cluster has moved.
    pub fn begins_store(&self) -> bool {
        last_move(&self.image).is_some_and(|last| last.next_offset() == self.end_offset())
    }

    /// The end of the log as far as the broker of `dir` has followed it in this store, if the image lacks some of that.
    pub fn missed_end(&self, dir: &Path) -> Result<Option<Offset>, OpenError> {
        let position = Position::load(dir)?.filter(|position| Some(position.log_id) == self.log_id);
        let followed = position.map(|position| position.end_offset);
        Ok(followed.filter(|end| *end > self.end_offset()))
    }

    /// Writes the image into the data directory, reads it back, and then deletes earlier ones. Blocks the thread.
    pub(crate) fn save(&self, dir: &Path) -> std::io::Result<()> {
        let (end, earlier) = (self.end_offset(), saved_in(dir)?);
        if earlier.iter().any(|(other, _)| *other == end) {
            return Ok(());
        }
        let path = kept::new_entry(dir, &format!("{NAME}{}", end.0))?;
        let bytes = self.encode().map_err(std::io::Error::other)?;
        kept::write_checked(&path, &bytes)?;
        // An image from before a forced restore may have the records that were given up, so it stays until it expires.
        let is_superseded =
            |other: Offset| (1..OFFSETS_LEFT_OUT / 2).contains(&end.0.saturating_sub(other.0));
        let mut superseded = earlier.iter().filter(|(other, _)| is_superseded(*other));
        superseded.try_for_each(|(_, path)| disk::remove_if_present(path))
    }

    /// The latest image in a data directory.
    pub fn load(dir: &Path) -> Result<SavedImage, SavedImageError> {
        let saved = saved_in(dir).map_err(|error| SavedImageError::Invalid {
            path: dir.join(kept::FOLDER),
            what: error.to_string(),
        })?;
        let latest = saved.into_iter().max();
        let (_, path) = latest.ok_or_else(|| SavedImageError::Missing(dir.to_owned()))?;
        let bytes = disk::read(&path).map_err(|error| error.to_string());
        let decoded = bytes.and_then(|bytes| SavedImage::decode(&bytes).map_err(|error| error.to_string()));
        decoded.map_err(|what| SavedImageError::Invalid { path, what })
    }

    /// Continues the log in `store`, whose prefix must be free as for a move. Brokers that have seen later records than those of the
    /// image reject the store, unless `is_forced`.
    #[reactor::boxed(?Send)]
    pub async fn restore(
        &self,
        store: &StoreConfig,
        member: BrokerId,
        is_forced: bool,
    ) -> Result<(), SavedImageError> {
        let Some((client, config)) = store.connect(member)?.zip(store.shared()) else {
            return Err(OpenError::NotImported.into());
        };
        // One offset at least: the new epoch must not claim the last record, whose epoch the brokers compare at their start.
        let skipped = if is_forced { OFFSETS_LEFT_OUT } else { 1 };
        let id = SnapshotId {
            end_offset: self.end_offset().saturating_add(skipped),
            epoch: first_epoch_after(self.image.position().epoch),
        };
        let first = FirstSnapshot {
            id,
            name: snapshot_name(id, new_id()),
            log_id: self.log_id,
        };
        let gaps = is_forced.then(|| skip_lost_numbers(&self.image));
        let (image, _) = self.image.apply(&gaps.unwrap_or_default())?;
        let import = Import::new(&client, config, image.cluster_id());
        match import.upload(&first, &snapshot_of(&image, id)?).await {
            Err(OpenError::InUse) => return Err(SavedImageError::NotEmpty),
            uploaded => uploaded?,
        }
        Ok(import.begin(&first, self.secret.as_ref()).await?)
    }

    fn encode(&self) -> Result<Vec<u8>, OpenError> {
        let id = SnapshotId {
            end_offset: self.end_offset(),
            epoch: self.image.position().epoch,
        };
        let mut fields = vec![
            ("store", self.store.clone()),
            ("cluster", self.image.cluster_id().to_owned()),
            ("end", id.end_offset.0.to_string()),
            ("epoch", id.epoch.0.to_string()),
        ];
        fields.extend(self.log_id.map(|id| ("log", id.to_string())));
        fields.extend(self.secret.as_ref().map(value::secret_field));
        Ok([value::text(&fields), vec![b'\n'], snapshot_of(&self.image, id)?].concat())
    }

    /// Parses the file's content.
    pub fn decode(bytes: &[u8]) -> Result<SavedImage, ValueError> {
        let text_bytes = bytes.windows(2).position(|pair| pair == b"\n\n");
        let (text, rest) = bytes.split_at(text_bytes.ok_or(ValueError::NotText)? + 2);
        let fields = Fields::parse(text)?;
        let word = |name| fields.get(name, |word| Some(word.to_owned()));
        let id = SnapshotId {
            end_offset: Offset(fields.number::<u64>("end")?.min(i64::MAX as u64) as i64),
            epoch: ControllerEpoch(fields.number("epoch")?),
        };
        let invalid = |error: &dyn std::fmt::Display| ValueError::Content(error.to_string());
        let (found, _) =
            snapshot::decode(id, Path::new("its snapshot"), rest).map_err(|error| invalid(&error))?;
        let applied = ClusterImage::empty(&word("cluster")?).apply(&found.records);
        let image = applied.map_err(|error| invalid(&error))?.0.at(MetadataPosition {
            offset: Offset(id.end_offset.0 - 1),
            epoch: id.epoch,
        });
        Ok(SavedImage {
            store: word("store")?,
            log_id: fields.uuid("log").ok(),
            secret: value::decode_secret(text).ok(),
            image,
        })
    }
}

fn snapshot_of(image: &ClusterImage, id: SnapshotId) -> Result<Vec<u8>, OpenError> {
    let now = Timestamp(reactor::wall_ms());
    snapshot::encode(id, now, &Quorum::default(), &image.to_records()).map_err(OpenError::FirstSnapshot)
}

/// The whole images in a data directory, with their end offsets.
fn saved_in(dir: &Path) -> std::io::Result<Vec<(Offset, PathBuf)>> {
    let whole = kept::entries(dir)?.into_iter().filter(|entry| !entry.is_partial);
    let images = whole.filter_map(|entry| {
        let end = entry.name.strip_prefix(NAME)?.parse().ok()?;
        Some((Offset(end), entry.path))
    });
    Ok(images.collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::{Record, TopicRecord};

    fn ending_at(end: i64) -> SavedImage {
        let topic = Record::from(TopicRecord {
            name: format!("topic-{end}"),
            topic_id: Uuid::from_u128(99),
            ..TopicRecord::default()
        });
        let position = MetadataPosition {
            offset: Offset(end - 1),
            epoch: ControllerEpoch(3),
        };
        SavedImage {
            store: "etcd".to_owned(),
            log_id: Some(Uuid::from_u128(7)),
            secret: Some([5; SECRET_BYTES]),
            image: ClusterImage::empty("id").apply(&[topic]).unwrap().0.at(position),
        }
    }

    /// Breaks in production: a start on an old backup of the store, or after a wrong restore, replaces the only copy of the later metadata.
    #[test]
    fn only_a_later_image_replaces_a_saved_one() {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path();
        assert!(matches!(SavedImage::load(dir), Err(SavedImageError::Missing(_))));
        for end in [9, 10, 10, 8] {
            ending_at(end).save(dir).unwrap();
        }
        std::fs::write(dir.join(kept::FOLDER).join("image-11-1000.tmp"), "").unwrap();
        assert_eq!(saved_in(dir).unwrap().len(), 2);
        let (found, saved) = (SavedImage::load(dir).unwrap(), ending_at(10));
        assert_eq!(found.image.position(), saved.image.position());
        assert_eq!(found.image.to_records(), saved.image.to_records());
        assert_eq!((found.log_id, found.secret), (saved.log_id, saved.secret));
        ending_at(8 + OFFSETS_LEFT_OUT).save(dir).unwrap();
        assert_eq!(
            saved_in(dir).unwrap().len(),
            3,
            "a forced restore from the older one"
        );
    }

    /// Breaks in production: the operator is told that a broker has no image, and restores the older one of another broker.
    #[test]
    fn a_folder_that_cannot_be_listed_is_an_error() {
        let temp = tempfile::tempdir().unwrap();
        std::fs::write(temp.path().join(kept::FOLDER), "").unwrap();
        let loaded = SavedImage::load(temp.path());
        assert!(matches!(loaded, Err(SavedImageError::Invalid { .. })));
    }

    /// Breaks in production: a restore writes a part of the metadata, and the brokers set the other topics aside.
    #[test]
    fn a_truncated_file_is_rejected() {
        let bytes = ending_at(10).encode().unwrap();
        assert!((0..bytes.len()).all(|length| SavedImage::decode(&bytes[..length]).is_err()));
    }
}
