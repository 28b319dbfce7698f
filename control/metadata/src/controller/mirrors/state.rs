//! Reads links, marks and notes from an image. The names and values of these configs are data formats.
//!
//! | name after `ringlog.mirror.state.` | value |
//! |---|---|
//! | `link.NAME` | a [`MirrorLink`] |
//! | `note.NAME/stop.TOPIC_ID.PARTITION` | a [`RecordedStop`] |
//! | `note.NAME/ends.TOPIC_ID.CHUNK` | the ends of up to 1,000 partitions at the promotion, separated by commas |
//! | `note.NAME/KEY` | any other note |
//! | `own.producer.ids.below` | the cluster's next producer id before the first link moved it |

use config::{MIRROR_STATE_PREFIX, MirrorLink, MirrorStop, MirrorTopic};
use serde::{Deserialize, Serialize};
use types::{Offset, ProducerId, TopicIdPartition, UuidText};
use uuid::Uuid;

use super::feature::serves_mirrors;
use crate::controller::config_state;
use crate::image::{ClusterImage, ConfigResource, ResourceKind, TopicImage};
use crate::record::Record;

pub(super) const LINKS: &str = "link.";
pub(super) const NOTES: &str = "note.";
pub(super) const OWN_PRODUCER_IDS: &str = "own.producer.ids.below";
pub(super) const STOPS: &str = "stop.";
/// This note of a new failback link lasts until the link has adopted the ACLs, quotas and group configs.
pub const ADOPTS_SETTINGS: &str = "adopts.settings";
pub(super) const ENDS: &str = "ends.";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedStop {
    pub stop: MirrorStop,
    /// An operator has permitted one truncation.
    pub may_truncate: bool,
}

impl RecordedStop {
    /// A partition with an unreadable stop stays stopped, and no truncation is known for it.
    pub(super) fn read(text: &str) -> RecordedStop {
        serde_json::from_str(text).unwrap_or(RecordedStop {
            stop: MirrorStop::Diverged {
                end: Offset::NONE,
                common_end: None,
            },
            may_truncate: false,
        })
    }

    pub(super) fn to_json(self) -> String {
        serde_json::to_string(&self).expect("a stop has only numbers")
    }
}

/// All links by name. In a cluster without links, this costs one lookup.
pub fn mirror_links(image: &ClusterImage) -> impl Iterator<Item = MirrorLink> {
    entries(image, LINKS).filter_map(|(_, text)| MirrorLink::parse(text).ok())
}

pub fn mirror_link(image: &ClusterImage, name: &str) -> Option<MirrorLink> {
    MirrorLink::parse(entry(image, &link_entry(name))?).ok()
}

/// The mark of a topic that is or was a mirror. An unreadable mark is read-only, and names no link.
pub fn mirror_mark(image: &ClusterImage, topic: &str) -> Option<MirrorTopic> {
    if !serves_mirrors(image) {
        return None;
    }
    MirrorTopic::of(image.config(&ConfigResource::topic(topic))?)
}

/// The topics of the present link of this name, by name. Promoted topics are among them.
pub fn mirror_topics<'a>(
    image: &'a ClusterImage,
    link: &'a str,
) -> impl Iterator<Item = (&'a TopicImage, MirrorTopic)> {
    let link_id = mirror_link(image, link).map(|link| link.id);
    link_id
        .into_iter()
        .flat_map(move |id| marked_topics(image).filter(move |(_, mark)| mark.link_id == id))
}

/// The notes of a link whose keys begin with `prefix`: each key without the prefix, and its value.
pub fn mirror_notes<'a>(
    image: &'a ClusterImage,
    link: &str,
    prefix: &str,
) -> impl Iterator<Item = (&'a str, &'a str)> + use<'a> {
    entries(image, &note_entry(link, prefix))
}

pub fn mirror_stop(image: &ClusterImage, link: &str, key: TopicIdPartition) -> Option<RecordedStop> {
    entry(image, &note_entry(link, &stop_key(key))).map(RecordedStop::read)
}

/// The log ends at which a topic was promoted, by partition. [`Offset::NONE`]: no leader answered at a failover.
pub fn promotion_ends(image: &ClusterImage, link: &str, topic_id: Uuid) -> Option<Vec<Offset>> {
    let chunks = (0..).map_while(|chunk| entry(image, &note_entry(link, &ends_key(topic_id, chunk))));
    let ends = chunks.flat_map(|chunk| chunk.split(','));
    let ends: Vec<Offset> = ends.map(|end| end.parse().map_or(Offset::NONE, Offset)).collect();
    (!ends.is_empty()).then_some(ends)
}

pub(super) fn own_producer_ids_below(image: &ClusterImage) -> ProducerId {
    let id = entry(image, OWN_PRODUCER_IDS).and_then(|text| text.parse().ok());
    ProducerId(id.unwrap_or(0))
}

/// All topics that have a mark, by name.
pub(super) fn marked_topics(image: &ClusterImage) -> impl Iterator<Item = (&TopicImage, MirrorTopic)> {
    let of_topics = image
        .configs()
        .filter(|(resource, _)| resource.kind == ResourceKind::Topic);
    of_topics.filter_map(move |(resource, configs)| {
        let mark = MirrorTopic::of(configs)?;
        Some((&**image.topic_by_name(&resource.name)?, mark))
    })
}

pub(super) fn link_entry(link: &str) -> String {
    format!("{LINKS}{link}")
}

/// No name of a link has a slash.
pub(super) fn note_entry(link: &str, key: &str) -> String {
    format!("{NOTES}{link}/{key}")
}

/// The start of the keys of a topic's stops.
pub(super) fn stops_key(topic_id: Uuid) -> String {
    format!("{STOPS}{}.", UuidText(topic_id))
}

pub(super) fn stop_key(key: TopicIdPartition) -> String {
    format!("{}{}", stops_key(key.topic_id), key.partition)
}

pub(super) fn ends_key(topic_id: Uuid, chunk: usize) -> String {
    format!("{ENDS}{}.{chunk}", UuidText(topic_id))
}

/// Earlier releases store any name for all brokers. So the entries count only with the feature level.
pub(super) fn entry<'a>(image: &'a ClusterImage, name: &str) -> Option<&'a str> {
    serves_mirrors(image).then(|| config_state::entry(image, &format!("{MIRROR_STATE_PREFIX}{name}")))?
}

/// The entries whose names begin with `prefix`: each name without the prefix, and its value.
pub(super) fn entries<'a>(
    image: &'a ClusterImage,
    prefix: &str,
) -> impl Iterator<Item = (&'a str, &'a str)> + use<'a> {
    let start = serves_mirrors(image).then(|| format!("{MIRROR_STATE_PREFIX}{prefix}"));
    let found = start.map(|start| config_state::entries(image, start));
    found.into_iter().flatten()
}

/// The record that sets or removes an entry.
pub(super) fn record(name: &str, value: Option<String>) -> Record {
    config_state::record(&format!("{MIRROR_STATE_PREFIX}{name}"), value)
}
