//! The changes of links and mirrors. Only brokers send them.

use std::collections::BTreeSet;

use config::{MirrorLink, MirrorStop};
use serde::{Deserialize, Serialize};
use types::{BrokerId, LeaderEpoch, Offset, PartitionId};
use uuid::Uuid;

use crate::acl::AclBinding;

/// The partitions that a caller puts into one [`MirrorChange::SyncTopics`], so that other changes do not wait long. A larger topic
/// goes alone. One command creates at most 10,000 partitions.
pub const SYNC_PARTITIONS_MAX: usize = 5_000;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct MirrorCommand {
    pub link: String,
    /// Fences a task that still works for a deleted link of this name. Ignored by [`MirrorChange::CreateLink`].
    pub link_id: Uuid,
    pub change: MirrorChange,
}

/// Repeating a change is harmless. An empty list of topic names means all topics of the link.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum MirrorChange {
    /// Succeeds without a change if the link exists with the same settings.
    CreateLink(Box<MirrorLink>),
    /// Replaces the link's settings if they are still `expected`. The name, the id and the source's cluster id stay.
    AlterLink {
        expected: Box<MirrorLink>,
        link: Box<MirrorLink>,
    },
    /// Removes the link and its notes. Rejected while it has read-only topics.
    DeleteLink,
    /// Creates the mirrors that are missing, and gives existing ones these partitions and configs.
    SyncTopics(Vec<SourceTopic>),
    /// Makes these local topics read-only in a new leader epoch. If one is still empty then, `SyncTopics` can adopt it.
    Fence(Vec<Uuid>),
    /// Lets the fenced topics that were not adopted take writes again.
    LiftFences,
    /// Gives each partition of a read-only topic at least this leader epoch.
    RaiseEpochs { topic_id: Uuid, least: LeaderEpoch },
    /// The topics get one generation, also those that an earlier promotion has. With all topics, it also closes the link.
    BeginPromotion(Vec<String>),
    /// With all topics, it also opens the link again, unless no topic is read-only any more.
    CancelPromotion(Vec<String>),
    /// With all topics, it also closes the link.
    BeginFailover(Vec<String>),
    /// Makes all these topics writable in one batch, or none of them.
    Complete(Vec<Completion>),
    /// Lets promoted topics reject records, or take them again.
    SetRollback {
        topics: Vec<String>,
        is_in_rollback: bool,
    },
    /// Makes promoted topics mirrors again, and lets them truncate to their ends at the promotion. With all topics, it opens the link.
    FollowAgain(Vec<String>),
    /// Each stop gets a result of its own. A stop that differs from the recorded one ends the permission to truncate.
    Stop(Vec<(LedPartition, MirrorStop)>),
    /// Permits one truncation to each partition of these topics that is stopped now.
    AllowTruncation(Vec<String>),
    /// The leader has truncated its log: the partition gets a new leader epoch and an ISR of the leader alone, and its stop ends.
    Truncated(LedPartition),
    /// Makes these the link's ACLs. Others that the link has added are removed. Each invalid entry gets a result with an error.
    SyncAcls(Vec<AclBinding>),
    /// The ACLs with these ids count as added by the link from now on.
    AdoptAcls(BTreeSet<Uuid>),
    /// Sets notes of the link; `None` removes one. The prefixes `stop.` and `ends.` belong to the controller. A note whose key has the
    /// form `KIND.TOPIC_ID` or `KIND.TOPIC_ID.REST`, with the id in Kafka's form or with hyphens, is removed with that topic.
    SetNotes(Vec<(String, Option<String>)>),
}

/// A topic of the source, as its mirror must be.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SourceTopic {
    pub name: String,
    pub source_topic_id: Uuid,
    pub partition_count: i32,
    /// Applies only to a new mirror.
    pub replication_factor: i16,
    /// A new mirror grows to this if it is higher. Releases up to 0.7.0 neither send nor read it.
    #[serde(default)]
    pub wanted_replication_factor: i16,
    /// The highest leader epoch of the source's partitions.
    pub source_epoch: LeaderEpoch,
    /// The configs that follow the source; all others of that kind are removed. `None`: no change, and no new mirror.
    pub configs: Option<Vec<(String, String)>>,
    /// Configs for which [`config::is_local_to_mirror`] holds. They apply only to a new mirror.
    pub local_configs: Vec<(String, String)>,
    /// On the way back: the local topic with this id becomes the mirror.
    /// For an empty local topic: the id of the fence under which it was empty.
    pub adopts: Option<Uuid>,
}

/// The evidence that a topic may take writes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Completion {
    pub topic_id: Uuid,
    /// The mark's generation when the evidence was gathered.
    pub generation: u64,
    /// By partition: the leader epoch in which the end was observed, and that end. A failover has `None` for a partition
    /// without a leader that answers.
    pub ends: Vec<Option<(LeaderEpoch, Offset)>>,
}

/// A partition as its leader knows it. The change is rejected if that broker no longer leads in this epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LedPartition {
    pub topic_id: Uuid,
    pub partition: PartitionId,
    pub leader: BrokerId,
    pub leader_epoch: LeaderEpoch,
}
