//! Statuses for tests.

use config::{MirrorLink, MirrorPhase};
use mirror::{GroupsStatus, LinkStatus, PartitionProgress, Problem, ProblemKind, State, TopicStatus};
use types::{LeaderEpoch, Offset, PartitionId};

pub const PROMOTED: MirrorPhase = MirrorPhase::Promoted {
    leader_epoch: LeaderEpoch(1001),
    is_failover: false,
};

pub fn link(topics: Vec<TopicStatus>) -> LinkStatus {
    LinkStatus {
        link: MirrorLink {
            name: "old".to_owned(),
            source: "kafka:9092".to_owned(),
            ..MirrorLink::default()
        },
        state: State::Copying,
        lag_records: 0,
        lag_seconds: 0.0,
        is_partial: false,
        problems: Vec::new(),
        topics,
        groups: GroupsStatus::default(),
        omissions: Vec::new(),
    }
}

pub fn topic(name: &str) -> TopicStatus {
    TopicStatus {
        name: name.to_owned(),
        state: State::Copying,
        phase: MirrorPhase::Copying,
        partition_count: 1,
        lag_records: 0,
        lag_seconds: 0.0,
        is_partial: false,
        stopped_count: 0,
        problem: None,
        waits_for: None,
        stray_writes: Vec::new(),
        is_in_rollback: false,
        failover: None,
        partitions: Vec::new(),
    }
}

pub fn stopped(name: &str, kind: ProblemKind) -> TopicStatus {
    let problem = Some(Problem::new(kind, format!("{kind:?}."), "Mend it."));
    let partition = PartitionProgress {
        topic_id: uuid::Uuid::nil(),
        partition: PartitionId(0),
        leader_epoch: LeaderEpoch(1000),
        end: Offset(10),
        high_watermark: Offset(10),
        source_end: None,
        is_partial: true,
        is_verified: false,
        lag_seconds: 0.0,
        problem: problem.clone(),
        open_transactions: Vec::new(),
    };
    TopicStatus {
        state: State::Stopped,
        stopped_count: 1,
        problem,
        partitions: vec![partition],
        ..topic(name)
    }
}
