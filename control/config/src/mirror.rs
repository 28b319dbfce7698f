//! The state of mirrors in the metadata: links, the marks of topics, and the reasons why a partition has stopped.
//!
//! Each is the JSON value of a config, so these are data formats: a later release must read them.

use serde::{Deserialize, Serialize};
use types::{LeaderEpoch, Offset, ProducerId};
use uuid::Uuid;

use super::layers::Overrides;

/// The topic config that holds a [`MirrorTopic`].
pub const MIRROR: &str = "ringlog.mirror";
/// Start of the names of the cluster configs that hold links and their notes. They configure no broker.
pub const MIRROR_STATE_PREFIX: &str = "ringlog.mirror.state.";

/// A connection to another cluster, and what is copied from it. It holds no secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MirrorLink {
    pub name: String,
    /// Distinguishes this link from a deleted one with the same name. The controller chooses it.
    pub id: Uuid,
    /// `HOST:PORT`, several separated by commas.
    pub source: String,
    /// The name of a file with client properties in `ringlog.mirror.config.dir`.
    pub config_file: Option<String>,
    pub source_cluster_id: String,
    /// Regular expressions for whole names. Empty: all topics.
    pub topics: Vec<String>,
    pub excluded_topics: Vec<String>,
    /// Regular expressions for whole names. Empty: all groups.
    pub groups: Vec<String>,
    /// `None`: that of the source's topic, or this cluster's default if that is higher.
    pub replication_factor: Option<i16>,
    /// New mirrors use tiered storage, unless they are compacted.
    pub is_tiered: bool,
    pub skips_acls: bool,
    pub skips_quotas: bool,
    /// A partition that has diverged truncates without an operator.
    pub follows_truncation: bool,
    /// Local topics that the source once mirrored and has promoted become its mirrors.
    pub is_failback: bool,
    /// The limit for each broker.
    pub bytes_per_second: Option<u64>,
    pub is_paused: bool,
    /// The whole link was promoted or failed over, so it takes no new topics.
    pub is_closed: bool,
}

impl MirrorLink {
    pub fn parse(text: &str) -> Result<MirrorLink, String> {
        serde_json::from_str(text).map_err(|error| error.to_string())
    }

    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("a link has only texts, numbers and lists")
    }
}

/// The mark of a topic that is or was a mirror. [`crate::TopicConfig::mirror`] has it, without a box.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MirrorTopic {
    pub link: String,
    pub link_id: Uuid,
    /// Nil if the source has no topic ids.
    pub source_topic_id: Uuid,
    pub phase: MirrorPhase,
    /// Grows with each change of the phase, so that a decision about an earlier promotion cannot complete a later one.
    pub generation: u64,
    /// When the topic became a mirror.
    pub created_ms: i64,
    /// Local producers may have ids below this one, which producers of the source may have, too.
    pub own_producer_ids_below: ProducerId,
    /// The promoted topic rejects records, because they go back to the source. Unlike a mirror, it takes the markers of its transactions.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_in_rollback: bool,
}

impl MirrorTopic {
    pub fn parse(text: &str) -> Result<MirrorTopic, String> {
        serde_json::from_str(text).map_err(|error| error.to_string())
    }

    /// The mark among the configs of a topic. An unreadable mark makes the topic a read-only mirror of no link, because a write
    /// could take an offset of the source.
    pub fn of(configs: &Overrides) -> Option<MirrorTopic> {
        configs.get(MIRROR).map(|text| MirrorTopic::read(text))
    }

    /// Whether the topic is read-only just while a link finds out if it is empty.
    pub fn is_adoption_fence(&self) -> bool {
        self.link_id.is_nil() && self.phase == MirrorPhase::Promoting
    }

    pub(super) fn read(text: &str) -> MirrorTopic {
        MirrorTopic::parse(text).unwrap_or_else(|_| MirrorTopic {
            link: String::new(),
            link_id: Uuid::nil(),
            source_topic_id: Uuid::nil(),
            phase: MirrorPhase::Copying,
            generation: 0,
            created_ms: 0,
            own_producer_ids_below: ProducerId(0),
            is_in_rollback: false,
        })
    }

    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("a mark has only texts and numbers")
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MirrorPhase {
    Copying,
    /// The topic still copies, and becomes writable when nothing is missing.
    Promoting,
    /// The topic no longer copies, and becomes writable when the offsets of groups are clamped.
    FailingOver,
    Promoted {
        /// The first leader epoch in which the partitions took writes.
        leader_epoch: LeaderEpoch,
        is_failover: bool,
    },
}

impl MirrorPhase {
    pub fn is_read_only(self) -> bool {
        !matches!(self, MirrorPhase::Promoted { .. })
    }

    pub fn copies(self) -> bool {
        matches!(self, MirrorPhase::Copying | MirrorPhase::Promoting)
    }
}

/// Why a partition cannot continue without losing records. Only an operator ends a stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MirrorStop {
    /// The mirror has records that the source lacks.
    Diverged {
        end: Offset,
        /// Both logs are equal below this offset. `None`: no truncation can make them equal.
        common_end: Option<Offset>,
    },
    /// The source has deleted records before they were copied.
    Gap { end: Offset, source_start: Offset },
    /// The source may have removed tombstones or transaction markers before they were copied.
    Stale {
        end: Offset,
        /// The source's high watermark, which no replica's old copy exceeds. Stops of 0.5.0 lack it.
        source_end: Option<Offset>,
    },
}

/// The leader epoch that a mirror gets when its source has `source_epoch`. A source without epochs has -1.
pub fn lead_over(source_epoch: LeaderEpoch) -> LeaderEpoch {
    LeaderEpoch(source_epoch.0.max(0).saturating_add(EPOCH_LEAD))
}

/// Whether the source's epoch has come so near that the mirror's must be raised to [`lead_over`].
pub fn is_losing_lead(mirror_epoch: LeaderEpoch, source_epoch: LeaderEpoch) -> bool {
    mirror_epoch.0 <= source_epoch.0.saturating_add(EPOCH_LEAD_MIN)
}

/// The lead of a mirror's leader epochs over those of its source, as that of a restored topic.
const EPOCH_LEAD: i32 = 1_000;
/// When no more than this is left of the lead, it is restored.
const EPOCH_LEAD_MIN: i32 = 100;

#[cfg(test)]
mod tests {
    use super::*;

    const ID: &str = "00000000-0000-0000-0000-000000000007";

    /// Breaks in production: after an upgrade, a broker cannot read the links and marks that the previous release has stored.
    #[test]
    fn the_stored_formats_stay_readable() {
        let mark = format!(
            r#"{{"link":"old","link_id":"{ID}","source_topic_id":"{ID}","phase":{{"promoted":{{"leader_epoch":1003,"is_failover":true}}}},"generation":2,"created_ms":5,"own_producer_ids_below":1000}}"#
        );
        let parsed = MirrorTopic::parse(&mark).unwrap();
        let phase = MirrorPhase::Promoted {
            leader_epoch: LeaderEpoch(1003),
            is_failover: true,
        };
        assert_eq!((parsed.phase, parsed.to_json()), (phase, mark));

        let link = format!(
            r#"{{"name":"old","id":"{ID}","source":"k:9092","config_file":"k.properties","source_cluster_id":"c","topics":["a.*"],"excluded_topics":[],"groups":[],"replication_factor":3,"is_tiered":false,"skips_acls":false,"skips_quotas":true,"follows_truncation":false,"is_failback":false,"bytes_per_second":null,"is_paused":true,"is_closed":false}}"#
        );
        assert_eq!(MirrorLink::parse(&link).unwrap().to_json(), link);
    }

    /// Breaks in production: a mark that a later release has written makes a mirror writable.
    #[test]
    fn an_unreadable_mark_is_read_only() {
        for text in ["", "{}", "null", r#"{"phase":"later"}"#] {
            let configs = Overrides::from([(MIRROR.to_owned(), text.to_owned())]);
            assert!(MirrorTopic::of(&configs).unwrap().phase.is_read_only(), "{text}");
        }
        assert_eq!(MirrorTopic::of(&Overrides::new()), None);
    }

    /// Breaks in production: a consumer ignores the mirror's leader, or each pass raises the epochs again.
    #[test]
    fn the_lead_is_restored_before_it_is_lost() {
        let own = lead_over(LeaderEpoch(40));
        assert!(!is_losing_lead(own, LeaderEpoch(939)) && is_losing_lead(own, LeaderEpoch(940)));
        assert_eq!(lead_over(LeaderEpoch::NONE), LeaderEpoch(1_000));
        assert!(is_losing_lead(own, LeaderEpoch(i32::MAX)));
    }
}
