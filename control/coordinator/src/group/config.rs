//! Configuration of the groups.

use super::consumer::assignor::Assignor;

/// Kafka's group properties. The names add a unit where Kafka's have none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupConfig {
    /// `group.min.session.timeout.ms`: lower values detect dead members sooner, but cost more heartbeats.
    pub min_session_timeout_ms: i32,
    /// `group.max.session.timeout.ms`: higher values allow longer pauses, but detect dead members later.
    pub max_session_timeout_ms: i32,
    /// `group.initial.rebalance.delay.ms`: how long the first rebalance of an empty group waits for more members.
    pub initial_rebalance_delay_ms: i32,
    /// `group.max.size`: most members of one group.
    pub max_size: usize,
    /// `offset.metadata.max.bytes`. Like Kafka, we count UTF-16 code units, not bytes.
    pub offset_metadata_max_size: usize,
    /// `offsets.retention.minutes`, in milliseconds.
    pub offsets_retention_ms: i64,
    /// `offsets.retention.check.interval.ms`
    pub offsets_retention_check_interval_ms: u64,
    /// `group.consumer.max.size`: most members of one consumer group.
    pub consumer_max_size: usize,
    /// `group.share.max.size`: most members of one share group.
    pub share_max_size: usize,
    /// `group.streams.max.size`: most members of one streams group.
    pub streams_max_size: usize,
    /// `group.consumer.assignors`: the first one serves groups without a wish.
    pub consumer_assignors: Vec<Assignor>,
    /// `group.consumer.migration.policy`
    pub migration_policy: MigrationPolicy,
    /// For groups without settings of their own, and for members that have not sent a heartbeat since the load.
    pub consumer_defaults: ConsumerGroupSettings,
}

/// Which groups with members may change their protocol.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum MigrationPolicy {
    Disabled,
    /// From classic to consumer groups.
    Upgrade,
    /// From consumer to classic groups.
    Downgrade,
    Bidirectional,
}

impl Default for GroupConfig {
    /// Kafka's defaults.
    fn default() -> Self {
        GroupConfig {
            min_session_timeout_ms: 6_000,
            max_session_timeout_ms: 1_800_000,
            initial_rebalance_delay_ms: 3_000,
            max_size: i32::MAX as usize,
            offset_metadata_max_size: 4_096,
            offsets_retention_ms: 10_080 * 60_000,
            offsets_retention_check_interval_ms: 600_000,
            consumer_max_size: i32::MAX as usize,
            share_max_size: 200,
            streams_max_size: i32::MAX as usize,
            consumer_assignors: vec![Assignor::Uniform, Assignor::Range],
            migration_policy: MigrationPolicy::Bidirectional,
            consumer_defaults: ConsumerGroupSettings::default(),
        }
    }
}

/// Settings of a consumer group (`ConfigResource` type GROUP).
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct ConsumerGroupSettings {
    /// `consumer.session.timeout.ms`
    pub session_timeout_ms: i32,
    /// `consumer.heartbeat.interval.ms`
    pub heartbeat_interval_ms: i32,
    /// `consumer.assignment.interval.ms`
    pub assignment_interval_ms: i32,
}

impl Default for ConsumerGroupSettings {
    /// Kafka's defaults.
    fn default() -> Self {
        ConsumerGroupSettings {
            session_timeout_ms: 45_000,
            heartbeat_interval_ms: 5_000,
            assignment_interval_ms: 1_000,
        }
    }
}
