//! Ends the metadata log in its store, so that another store continues it (invariant 28).
//!
//! The last batch has two records. A config names the next store, and stays. A feature level marks the log as ended, and the first
//! snapshot of the next store lacks it. A release that cannot move does not support that level, so it does not start on an ended log.

use config::STORE_MOVED;
use serde::{Deserialize, Serialize};
use types::{BrokerId, ControllerEpoch, DirectoryId, ErrorCode, Offset, StoreAction};
use uuid::Uuid;

use super::config_state;
use super::decider::{Context, Decision};
use super::error::ApiError;
use super::response::Response;
use crate::image::{ClusterImage, MetadataPosition};
use crate::record::{FeatureLevelRecord, Record};

/// Brokers register it if they can move. Its level is 1 in a log that has ended.
pub(super) const STORE_ENDED_FEATURE: &str = "ringlog.store.ended";
/// A broker may win an election in the old store before it reads the end. The next store's epochs lie above all of those.
const EPOCHS_LEFT_OUT: i32 = 1_000;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum StoreCommand {
    /// An operator's request. The broker that gets it asks all others, and then sends [`StoreCommand::End`].
    Survey(StoreAction),
    End {
        next: StoreMove,
        /// The incarnation ids of the processes that are prepared for the next store.
        prepared: Vec<Uuid>,
    },
}

/// A move between two kinds of store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreMove {
    pub from: String,
    pub to: String,
    /// The next store's address, and the brokers that have checked it. Without an `upload`, only they write the metadata, and only there.
    pub address: String,
    pub importers: Vec<BrokerId>,
    /// `None` for a quorum, and from release 0.6.0, whose brokers write the metadata after the end of the log.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upload: Option<Upload>,
    /// The offset of this record. The controller sets it.
    pub offset: i64,
    /// The voters if the next store is a quorum.
    pub voters: Vec<FirstVoter>,
}

/// The snapshot that the controller writes to etcd or ZooKeeper before it ends the log. Only the store that holds it continues the log.
///
/// Timeline otherwise: one address leads to several stores, or to one that was emptied. Each broker writes the metadata to the store
/// that it reaches, and leads a cluster of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Upload {
    /// Random. It also names the marker by which the brokers prove that they reach the same store.
    pub id: Uuid,
    /// The id of the log in the next store.
    pub log_id: Uuid,
}

impl StoreMove {
    /// The offset at which the next store continues: behind the two records that end the log.
    pub fn next_offset(&self) -> Offset {
        Offset(self.offset.saturating_add(2))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FirstVoter {
    pub id: BrokerId,
    pub directory: DirectoryId,
    pub host: String,
    pub port: u16,
}

/// The cluster's last move.
pub fn last_move(image: &ClusterImage) -> Option<StoreMove> {
    serde_json::from_str(config_state::entry(image, STORE_MOVED)?).ok()
}

/// Whether the log ends with this image. No controller decides anything on it.
pub fn has_log_ended(image: &ClusterImage) -> bool {
    image.features().contains_key(STORE_ENDED_FEATURE)
}

pub(crate) fn ends_log(record: &Record) -> bool {
    matches!(record, Record::FeatureLevel(level) if level.name == STORE_ENDED_FEATURE)
}

/// The record and the position that turn the image of an ended log into the first one of the next store. All brokers compute the same.
pub(crate) fn continuation(ended: &ClusterImage) -> (Record, MetadataPosition) {
    let MetadataPosition { offset, epoch } = ended.position();
    let epoch = first_epoch_after(epoch);
    (ended_level(0), MetadataPosition { offset, epoch })
}

/// The epoch in which a store continues a log whose last record has `epoch`.
pub(crate) fn first_epoch_after(epoch: ControllerEpoch) -> ControllerEpoch {
    ControllerEpoch(epoch.0.saturating_add(EPOCHS_LEFT_OUT))
}

/// The registered brokers whose release cannot move. One that is down would return, ignore the end, and lead the old log.
pub(crate) fn brokers_without_moves(image: &ClusterImage) -> impl Iterator<Item = BrokerId> {
    let older = image.nodes().values().filter(|broker| {
        let mut features = broker.features.iter();
        !features.any(|feature| feature.name == STORE_ENDED_FEATURE)
    });
    older.map(|broker| broker.id)
}

pub(super) fn decide(
    context: &Context<'_>,
    command: StoreCommand,
    image: &ClusterImage,
) -> Result<Decision, ApiError> {
    let StoreCommand::End { next, prepared } = command else {
        return Err(ApiError::new(ErrorCode::InvalidRequest, "A survey is no change."));
    };
    let response = Response::Store(None);
    if last_move(image).is_some_and(|last| last.to == next.to) {
        let records = Vec::new();
        return Ok(Decision { response, records });
    }
    let is_voter = |id| next.voters.iter().any(|voter| voter.id == id);
    let needed = image.nodes().values();
    let unprepared = needed
        .filter(|broker| !broker.fenced || is_voter(broker.id))
        .find(|broker| !prepared.contains(&broker.incarnation_id));
    let changed = unprepared.map(|broker| broker.id);
    if let Some(id) = changed.or(brokers_without_moves(image).next()) {
        let message = format!("Broker {id} has changed during the check. Run the command again.");
        return Err(ApiError::new(ErrorCode::InvalidRequest, message));
    }
    let offset = context.next_offset.0;
    let text = serde_json::json!(StoreMove { offset, ..next }).to_string();
    let records = vec![config_state::record(STORE_MOVED, Some(text)), ended_level(1)];
    Ok(Decision { response, records })
}

fn ended_level(feature_level: i16) -> Record {
    Record::from(FeatureLevelRecord {
        name: STORE_ENDED_FEATURE.to_owned(),
        feature_level,
        ..FeatureLevelRecord::default()
    })
}
