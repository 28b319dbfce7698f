//! The requests about mirrors, and a broker's responses. The JSON of `ringlog mirror status` has these keys.

use config::{MirrorLink, MirrorPhase, MirrorTopic};
use serde::{Deserialize, Serialize};
pub use types::Refusal;
use types::{LeaderEpoch, Offset, PartitionId, ProducerId};
use uuid::Uuid;

use crate::{CheckReport, Problem, Rehearsal};

/// An empty list of topics means all topics of the link.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MirrorRequest {
    /// Lists everything that a link with these settings would copy. Changes nothing.
    Check(Box<MirrorLink>),
    /// Connects to the source, stores the link, and creates the mirrors of the topics that the source has now. The response is its status.
    Create(Box<MirrorLink>),
    Alter {
        link: String,
        change: LinkChange,
    },
    Pause {
        link: String,
    },
    Resume {
        link: String,
        topics: Vec<String>,
        truncates: bool,
    },
    /// Lists everything that a promotion would wait for or leave behind. Changes nothing.
    Rehearse {
        link: String,
        topics: Vec<String>,
    },
    /// Begins the promotion. The status shows what it waits for, and when it has ended.
    Promote {
        link: String,
        topics: Vec<String>,
    },
    CancelPromotion {
        link: String,
        topics: Vec<String>,
    },
    /// Begins the failover. The status shows when it has ended, and what it has changed.
    Failover {
        link: String,
        topics: Vec<String>,
    },
    Rollback {
        link: String,
        topics: Vec<String>,
        step: RollbackStep,
    },
    Delete {
        link: String,
    },
    /// `link`: `None` for all. Without `with_partitions`, only partitions that have a problem are listed, and only the first of each topic.
    Status {
        link: Option<String>,
        topics: Vec<String>,
        with_partitions: bool,
    },
    /// Between brokers: the partitions that the asked broker leads. `topics`: `None` for all.
    Progress {
        link: String,
        topics: Option<Vec<Uuid>>,
        detail: Detail,
    },
    /// Between brokers: what the controller's broker knows. With `refreshes`, it also begins all rounds at once.
    #[serde(rename = "upkeep")]
    LinkTask {
        link: String,
        refreshes: bool,
    },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MirrorResponse {
    Done,
    Check(Box<CheckReport>),
    Rehearsal(Box<Rehearsal>),
    Status(Vec<LinkStatus>),
    Progress(Vec<PartitionProgress>),
    #[serde(rename = "upkeep")]
    LinkTask(Box<LinkTaskStatus>),
    Promoted(Vec<PromotedTopic>),
}

/// A step concerns only promoted topics.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RollbackStep {
    /// The response lists the topics.
    Describe,
    /// The topics reject records from now on.
    Begin,
    /// The response has the progress of each partition whose leader rejects records.
    Ends,
    Cancel,
    /// Fails as [`RollbackStep::Discard`] would, and changes nothing.
    CheckDiscard,
    /// The topics truncate their records since the promotion, and copy the source again.
    Discard,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PromotedTopic {
    pub name: String,
    pub id: Uuid,
    pub mark: MirrorTopic,
    /// The log ends at the promotion, by partition. A partition that was added later has 0.
    pub ends: Vec<Offset>,
}

impl PromotedTopic {
    /// Differs for each topic, and for each of its promotions.
    pub fn promotion(&self) -> String {
        format!("{}/{}", self.id.simple(), self.mark.generation)
    }

    /// Whether the source's topic with this id is the one that was copied. Without ids, nothing shows that it was created again.
    pub fn has_source(&self, id: Uuid) -> bool {
        let copied = self.mark.source_topic_id;
        copied == id || copied.is_nil() || id.is_nil()
    }
}

/// `None`: the setting stays.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkChange {
    pub source: Option<String>,
    /// Empty: no file.
    pub config_file: Option<String>,
    /// 0: no limit.
    pub bytes_per_second: Option<u64>,
    pub topics: Option<Vec<String>>,
    pub excluded_topics: Option<Vec<String>>,
    pub skips_acls: Option<bool>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LinkStatus {
    pub link: MirrorLink,
    pub state: State,
    /// The sum over the partitions.
    pub lag_records: u64,
    /// The largest lag of a partition.
    pub lag_seconds: f64,
    /// See [`crate::Lag::is_partial`].
    pub is_partial: bool,
    /// The problems of the link as a whole, and of topics that could not become mirrors.
    pub problems: Vec<TopicProblem>,
    pub topics: Vec<TopicStatus>,
    pub groups: GroupsStatus,
    /// Settings of the source that are not copied.
    pub omissions: Vec<Omission>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    Copying,
    Paused,
    /// A problem keeps at least one partition from being copied. The others continue.
    Stopped,
    Promoting,
    FailingOver,
    Promoted,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TopicStatus {
    pub name: String,
    pub state: State,
    pub phase: MirrorPhase,
    /// See [`MirrorTopic::is_in_rollback`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_in_rollback: bool,
    pub partition_count: u32,
    pub lag_records: u64,
    pub lag_seconds: f64,
    pub is_partial: bool,
    /// Partitions that have a problem.
    pub stopped_count: u32,
    pub problem: Option<Problem>,
    /// While the topic is promoted or failed over: a sentence about what is still missing.
    pub waits_for: Option<String>,
    pub stray_writes: Vec<StrayWrite>,
    pub failover: Option<FailoverReport>,
    /// A partition whose leader has not answered is listed only if it has a problem, and its offsets are -1.
    pub partitions: Vec<PartitionProgress>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TopicProblem {
    /// `None`: the problem concerns the link.
    pub topic: Option<String>,
    pub problem: Problem,
}

/// How much a leader finds out for a [`PartitionProgress`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Detail {
    /// Only what is in memory. No log is opened.
    Lag,
    /// The exact ends and the open transactions. A closed log is opened only if its last state does not show them.
    Ends,
}

/// One partition, as its leader here sees it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PartitionProgress {
    pub topic_id: Uuid,
    pub partition: PartitionId,
    /// The epoch in which this broker leads.
    pub leader_epoch: LeaderEpoch,
    pub end: Offset,
    /// All in-sync replicas have the records below it.
    pub high_watermark: Offset,
    /// The source's high watermark in its last response; `None` before the first.
    pub source_end: Option<Offset>,
    /// The source does not report on the partition now, so its end may be higher.
    #[serde(default)]
    pub is_partial: bool,
    /// The source has confirmed in this leader epoch that this log is a prefix of its own.
    pub is_verified: bool,
    /// The time since the mirror last had everything that the source had.
    pub lag_seconds: f64,
    pub problem: Option<Problem>,
    /// Only with [`Detail::Ends`].
    pub open_transactions: Vec<ProducerId>,
}

/// The part of a link's status that only the controller's broker knows.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct LinkTaskStatus {
    pub problems: Vec<TopicProblem>,
    /// By topic.
    pub waits_for: Vec<(String, String)>,
    pub stray_writes: Vec<(String, StrayWrite)>,
    pub groups: GroupsStatus,
    pub omissions: Vec<Omission>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct GroupsStatus {
    /// Groups whose offsets follow the source.
    pub copied_count: u32,
    /// The time since the last complete round began; `None` before the first.
    pub age_seconds: Option<f64>,
    /// Groups that have run on this cluster, so their offsets no longer follow.
    pub moved: Vec<String>,
    /// Groups with members in both clusters. They process each record twice.
    pub in_both_clusters: Vec<String>,
    /// A partition that keeps the failover offsets of all groups from advancing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held_back_by: Option<LaggingPartition>,
}

/// A partition whose last stable offset here has not reached the end that the source had in an earlier round.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LaggingPartition {
    pub topic: String,
    pub partition: PartitionId,
}

/// Something of the source that the link does not copy.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Omission {
    pub topic: Option<String>,
    /// The group that the texts name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    pub what: String,
    pub reason: String,
}

/// The source has records beyond the end at which the topic became writable. After a promotion, a producer still writes there. After a
/// failover, they may also be records that never arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StrayWrite {
    pub partition: PartitionId,
    pub promoted_at: Offset,
    pub source_end: Offset,
}

/// The changes that a failover has made.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailoverReport {
    pub aborted: Vec<(PartitionId, ProducerId)>,
    pub clamps: Vec<Clamp>,
    /// Entries beyond the limit of the report. The broker's log has all.
    pub unlisted_count: u32,
    /// Partitions without a leader that answered. The offsets of their groups were not clamped.
    pub offline: Vec<PartitionId>,
}

/// A group's offset lay beyond the mirror's end, or was newer than the copy of another topic.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Clamp {
    pub group: String,
    pub topic: String,
    pub partition: PartitionId,
    pub from: Offset,
    pub to: Offset,
    /// The group was running here. A member that had read its offset already has kept it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_members: bool,
}
