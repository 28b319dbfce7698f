//! Typed configuration of a topic: its overrides, then the values of its broker.

use super::mirror::{MIRROR, MirrorTopic};
use super::read::Reader;
use super::remote_topic::RemoteTopic;
use super::replica_counts::MinInsync;
use super::throttled::ThrottledReplicas;

/// Smaller segments would hold hardly a batch.
const INTERNAL_SEGMENT_BYTES_MIN: u32 = 1024;

/// All settings that a partition needs. Resolved once per change and shared, so that requests need no lookup.
#[derive(Clone, Debug, PartialEq)]
pub struct TopicConfig {
    pub cleanup_policy: CleanupPolicy,
    pub compression: Compression,
    /// Largest produced batch, as compressed by the producer.
    pub max_message_bytes: u32,
    pub min_insync_replicas: MinInsync,
    /// Whether share groups may use the topic as their dead-letter queue.
    pub takes_dead_letters: bool,
    /// Whether each key that is not null must name a schema of the registry.
    pub validates_key_schema: bool,
    /// Whether each value that is not null must name a schema of the registry.
    pub validates_value_schema: bool,
    /// `None`: the schema of a key may belong to any subject.
    pub key_subject_strategy: Option<SubjectStrategy>,
    /// `None`: the schema of a value may belong to any subject.
    pub value_subject_strategy: Option<SubjectStrategy>,
    pub message_timestamp_type: TimestampType,
    pub message_timestamp_before_max_ms: u64,
    pub message_timestamp_after_max_ms: u64,

    pub segment_bytes: u32,
    pub segment_ms: u64,
    pub segment_jitter_ms: u64,
    pub segment_index_bytes: u32,
    pub index_interval_bytes: u32,
    pub preallocate: bool,
    pub durability: Durability,
    /// `None`: no sync by count.
    pub flush_messages: Option<u64>,
    /// `None`: no sync by time.
    pub flush_ms: Option<u64>,

    /// `None`: kept forever.
    pub retention_ms: Option<u64>,
    /// Per partition; `None`: no limit.
    pub retention_bytes: Option<u64>,
    pub file_delete_delay_ms: u64,
    pub remote: RemoteTopic,
    /// The mark of a topic that is or was a mirror. An unreadable mark is read-only, and names no link.
    pub mirror: Option<MirrorTopic>,

    pub min_cleanable_dirty_ratio: f64,
    pub min_compaction_lag_ms: u64,
    /// `None`: no upper bound.
    pub max_compaction_lag_ms: Option<u64>,
    /// How long a tombstone is kept.
    pub delete_retention_ms: u64,

    /// Replicas whose leaders obey `leader.replication.throttled.rate` while the replica is not in sync.
    pub leader_throttled: ThrottledReplicas,
    /// Replicas that obey `follower.replication.throttled.rate` when they fetch.
    pub follower_throttled: ThrottledReplicas,
    /// Whether the balancer moves the topic only for healing and decommissions.
    pub is_excluded_from_balance: bool,
    /// The racks whose replicas are preferred as leaders, the best first.
    pub leader_racks: Vec<String>,
}

/// The failures that an acknowledged record survives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// Power failure.
    Journal,
    /// End of the process.
    PageCache,
}

/// How old segments are cleaned up. If neither is set, they are kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CleanupPolicy {
    pub delete: bool,
    pub compact: bool,
}

/// The codec in which batches are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Compression {
    /// Batches keep the producer's codec.
    Producer,
    Uncompressed,
    /// `None`: the codec's own default.
    Gzip {
        level: Option<i32>,
    },
    Snappy,
    Lz4 {
        level: i32,
    },
    Zstd {
        level: i32,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimestampType {
    CreateTime,
    LogAppendTime,
}

/// How serializers name the subjects of a topic's schemas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SubjectStrategy {
    Topic,
    Record,
    TopicRecord,
}

impl SubjectStrategy {
    /// Confluent's classes, in the order of the variants.
    pub(crate) const CLASSES: &[&str] = &[
        "io.confluent.kafka.serializers.subject.TopicNameStrategy",
        "io.confluent.kafka.serializers.subject.RecordNameStrategy",
        "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy",
    ];

    fn read(reader: &Reader<'_>, name: &'static str) -> Option<SubjectStrategy> {
        let class = reader.text(name)?;
        let mut all = Self::CLASSES
            .iter()
            .zip([Self::Topic, Self::Record, Self::TopicRecord]);
        all.find_map(|(known, strategy)| (*known == class).then_some(strategy))
    }
}

impl CleanupPolicy {
    pub(super) fn read(reader: &Reader<'_>, remote: &RemoteTopic) -> CleanupPolicy {
        let policies = reader.list("cleanup.policy").unwrap_or_default();
        let has = |policy: &str| policies.iter().any(|known| known == policy);
        CleanupPolicy {
            delete: has("delete"),
            // A broker's default can become compact after the topic was tiered. Uploaded segments never change.
            compact: has("compact") && !remote.is_tiered,
        }
    }
}

impl TopicConfig {
    pub(super) fn read(reader: &Reader<'_>, remote: RemoteTopic) -> TopicConfig {
        let throttled = |name| ThrottledReplicas::read(&reader.list(name).unwrap_or_default());
        TopicConfig {
            cleanup_policy: CleanupPolicy::read(reader, &remote),
            compression: compression(reader),
            max_message_bytes: reader.count("max.message.bytes"),
            min_insync_replicas: MinInsync::read(reader),
            takes_dead_letters: reader.boolean("errors.deadletterqueue.group.enable"),
            validates_key_schema: reader.boolean("confluent.key.schema.validation"),
            validates_value_schema: reader.boolean("confluent.value.schema.validation"),
            key_subject_strategy: SubjectStrategy::read(reader, "confluent.key.subject.name.strategy"),
            value_subject_strategy: SubjectStrategy::read(reader, "confluent.value.subject.name.strategy"),
            message_timestamp_type: match reader.text("message.timestamp.type").as_deref() {
                Some("LogAppendTime") => TimestampType::LogAppendTime,
                _ => TimestampType::CreateTime,
            },
            message_timestamp_before_max_ms: reader.amount("message.timestamp.before.max.ms"),
            message_timestamp_after_max_ms: reader.amount("message.timestamp.after.max.ms"),
            segment_bytes: match reader.count("internal.segment.bytes") {
                0 => reader.count("segment.bytes"),
                for_tests => for_tests.max(INTERNAL_SEGMENT_BYTES_MIN),
            },
            segment_ms: reader.amount("segment.ms"),
            segment_jitter_ms: reader.amount("segment.jitter.ms"),
            segment_index_bytes: reader.count("segment.index.bytes"),
            index_interval_bytes: reader.count("index.interval.bytes"),
            preallocate: reader.boolean("preallocate"),
            durability: match reader.text("ringlog.durability").as_deref() {
                Some("page-cache") => Durability::PageCache,
                _ => Durability::Journal,
            },
            flush_messages: reader.limit_below_max("flush.messages"),
            flush_ms: reader.limit_below_max("flush.ms"),
            retention_ms: reader.limit("retention.ms"),
            retention_bytes: reader.limit("retention.bytes"),
            file_delete_delay_ms: reader.amount("file.delete.delay.ms"),
            remote,
            mirror: reader.text(MIRROR).map(|text| MirrorTopic::read(&text)),
            min_cleanable_dirty_ratio: reader.ratio("min.cleanable.dirty.ratio"),
            min_compaction_lag_ms: reader.amount("min.compaction.lag.ms"),
            max_compaction_lag_ms: reader.limit_below_max("max.compaction.lag.ms"),
            delete_retention_ms: reader.amount("delete.retention.ms"),
            leader_throttled: throttled("leader.replication.throttled.replicas"),
            follower_throttled: throttled("follower.replication.throttled.replicas"),
            is_excluded_from_balance: reader.boolean("ringlog.balance.exclude"),
            leader_racks: reader.list("ringlog.leader.racks").unwrap_or_default(),
        }
    }
}

fn compression(reader: &Reader<'_>) -> Compression {
    let gzip_level = reader.i32("compression.gzip.level");
    let lz4_level = reader.i32("compression.lz4.level");
    let zstd_level = reader.i32("compression.zstd.level");
    match reader.text("compression.type").as_deref() {
        Some("uncompressed") => Compression::Uncompressed,
        Some("gzip") => Compression::Gzip {
            level: (gzip_level != -1).then_some(gzip_level),
        },
        Some("snappy") => Compression::Snappy,
        Some("lz4") => Compression::Lz4 { level: lz4_level },
        Some("zstd") => Compression::Zstd { level: zstd_level },
        _ => Compression::Producer,
    }
}
