//! Topic configuration.

use super::reason;
use super::synonym;
use crate::property::{Owner, Section, boolean, double, int, list, long, same, string};
use crate::topic::SubjectStrategy;

pub(super) const SECTION: Section = Section {
    title: "Topic configuration",
    intro: "Set per topic, when it is created or later. Without a value, the topic inherits the broker \
     property that the table names.",
    owner: Owner::Topic,
    rows: &[
        list("cleanup.policy")
            .default("delete")
            .each_of(&["compact", "delete"])
            .synonyms(&[same("log.cleanup.policy")])
            .doc(
                "How old segments are cleaned up: delete them, compact them by key, both, or (empty) keep \
                 them forever.",
            ),
        string("compression.type")
            .default("producer")
            .one_of(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"])
            .synonyms(&[same("compression.type")])
            .doc(
                "Codec in which batches are stored; producer: as the producer sent them. With any other \
                 value, the broker recompresses batches that differ.",
            ),
        int("compression.gzip.level")
            .default("-1")
            .between_or(1, 9, -1)
            .synonyms(&[same("compression.gzip.level")])
            .doc("Level for compression.type gzip; -1: the codec's default."),
        int("compression.lz4.level")
            .default("9")
            .between(1, 17)
            .synonyms(&[same("compression.lz4.level")])
            .doc("Level for compression.type lz4."),
        int("compression.zstd.level")
            .default("3")
            .between(-131072, 22)
            .synonyms(&[same("compression.zstd.level")])
            .doc("Level for compression.type zstd."),
        long("delete.retention.ms")
            .default("86400000")
            .at_least(0)
            .ms()
            .synonyms(&[same("log.cleaner.delete.retention.ms")])
            .doc(
                "How long a tombstone stays in a compacted log, so that a slow reader still sees the \
                 deletion.",
            ),
        long("file.delete.delay.ms")
            .default("60000")
            .at_least(0)
            .ms()
            .synonyms(&[same("log.segment.delete.delay.ms")])
            .doc("Time between a segment's removal from the log and the removal of its files."),
        long("flush.messages")
            .default("9223372036854775807")
            .at_least(1)
            .synonyms(&[same("log.flush.interval.messages")])
            .doc(
                "Number of records after which a partition's segment is synced. With ringlog.durability=journal, \
                 all records are synced before they are acknowledged.",
            ),
        long("flush.ms")
            .default("9223372036854775807")
            .at_least(0)
            .ms()
            .synonyms(synonym::FLUSH_MS)
            .doc("Longest time that a record waits for a sync."),
        list("follower.replication.throttled.replicas")
            .default("")
            .throttled_replicas()
            .doc("Replicas whose fetching is throttled, as partition:broker, or * for all."),
        list("leader.replication.throttled.replicas")
            .default("")
            .throttled_replicas()
            .doc("Replicas whose leaders are throttled, as partition:broker, or * for all."),
        int("index.interval.bytes")
            .default("4096")
            .at_least(0)
            .bytes()
            .synonyms(&[same("log.index.interval.bytes")])
            .doc("Bytes of records between two entries of the offset index."),
        int("internal.segment.bytes")
            .bytes()
            .internal()
            .doc("Segment size below the ordinary limit, for tests; at least 1024."),
        long("local.retention.bytes")
            .default("-2")
            .at_least(-2)
            .bytes()
            .synonyms(&[same("log.local.retention.bytes")])
            .doc("Local size of a tiered partition beyond which uploaded segments leave the disk; -2: as retention.bytes."),
        long("local.retention.ms")
            .default("-2")
            .at_least(-2)
            .ms()
            .synonyms(&[same("log.local.retention.ms")])
            .doc("Age at which uploaded segments of a tiered topic leave the disk; -2: as retention.ms."),
        long("max.compaction.lag.ms")
            .default("9223372036854775807")
            .at_least(1)
            .ms()
            .synonyms(&[same("log.cleaner.max.compaction.lag.ms")])
            .doc("Age at which a record is compacted regardless of the ratio."),
        int("max.message.bytes")
            .default("1048588")
            .at_least(0)
            .bytes()
            .synonyms(&[same("message.max.bytes")])
            .doc("Largest record batch, as compressed by the producer."),
        long("message.timestamp.after.max.ms")
            .default("3600000")
            .at_least(0)
            .ms()
            .synonyms(&[same("log.message.timestamp.after.max.ms")])
            .doc("How far in the future a record's timestamp may be, with CreateTime."),
        long("message.timestamp.before.max.ms")
            .default("9223372036854775807")
            .at_least(0)
            .ms()
            .synonyms(&[same("log.message.timestamp.before.max.ms")])
            .doc("How old a record's timestamp may be, with CreateTime."),
        string("message.timestamp.type")
            .default("CreateTime")
            .one_of(&["CreateTime", "LogAppendTime"])
            .synonyms(&[same("log.message.timestamp.type")])
            .doc(
                "Meaning of a record's timestamp: when the producer created it (CreateTime), or when the \
                 broker appended it (LogAppendTime).",
            ),
        double("min.cleanable.dirty.ratio")
            .default("0.5")
            .ratio(0.0, 1.0)
            .synonyms(&[same("log.cleaner.min.cleanable.ratio")])
            .doc("Share of a log that must be uncompacted before a compaction starts."),
        long("min.compaction.lag.ms")
            .default("0")
            .at_least(0)
            .ms()
            .synonyms(&[same("log.cleaner.min.compaction.lag.ms")])
            .doc("Minimum age at which compaction may remove a record."),
        int("min.insync.replicas")
            .kafka_default("1", "acks=all would be answered with one copy")
            .at_least(1)
            .synonyms(&[same("min.insync.replicas")])
            .doc(
                "Replicas that must have a record before acks=all is answered. With fewer replicas in \
                 sync, such produce requests are rejected. Unset: 2 for a partition with three or more replicas, otherwise 1.",
            ),
        boolean("preallocate")
            .default("false")
            .synonyms(&[same("log.preallocate")])
            .doc("Reserve the whole segment on disk when it is created."),
        boolean("remote.log.copy.disable")
            .default("false")
            .doc("Stop the uploads; remote records stay readable. The local limits must be -2, or those of the whole log."),
        boolean("remote.log.delete.on.disable")
            .default("false")
            .doc("Allow remote.storage.enable to be switched off, which deletes the remote records."),
        boolean("remote.storage.enable")
            .default("false")
            .doc("Upload closed segments to ringlog.remote.url, and keep only local.retention.* on the disks. Not with compaction."),
        long("retention.bytes")
            .default("-1")
            .bytes()
            .synonyms(&[same("log.retention.bytes")])
            .doc("Size of a partition beyond which its oldest segments are deleted; -1: no limit."),
        long("retention.ms")
            .default("604800000")
            .at_least(-1)
            .ms()
            .synonyms(synonym::RETENTION_MS)
            .doc("Age at which records are deleted; -1: never."),
        int("segment.bytes")
            .default("1073741824")
            .at_least(1048576)
            .bytes()
            .synonyms(&[same("log.segment.bytes")])
            .doc(
                "Size at which a segment is closed and a new one started. \
                 A busy segment exceeds it by what arrives during one write to the disk, \
                 or by an eighth among many busy ones.",
            ),
        int("segment.index.bytes")
            .default("10485760")
            .at_least(4)
            .bytes()
            .synonyms(&[same("log.index.size.max.bytes")])
            .doc("Size at which an index is full and its segment is closed."),
        long("segment.jitter.ms")
            .default("0")
            .at_least(0)
            .ms()
            .synonyms(synonym::ROLL_JITTER_MS)
            .doc("Maximum random time subtracted from segment.ms, so that segments do not all roll at once."),
        long("segment.ms")
            .default("604800000")
            .at_least(1)
            .ms()
            .synonyms(synonym::ROLL_MS)
            .doc("Age at which a segment is closed even if it is not full."),
        boolean("unclean.leader.election.enable")
            .default("false")
            .synonyms(&[same("unclean.leader.election.enable")])
            .doc("Allow a replica that is not in sync to become leader. Acknowledged records may be lost."),
        int("max.decompressed.message.bytes")
            .default("2147483639")
            .at_least(0)
            .bytes()
            .synonyms(&[same("max.decompressed.message.bytes")])
            .no_effect(reason::DECOMPRESSED)
            .doc("Largest record after decompression. New in Kafka 4.4."),
        long("remote.copy.lag.ms")
            .default("0")
            .at_least(-1)
            .ms()
            .synonyms(&[same("log.remote.copy.lag.ms")])
            .doc(
                "Age at which a closed segment may be copied to tiered storage; 0: at once; -1: \
                 local.retention.ms. New in Kafka 4.4.",
            ),
        long("remote.copy.lag.bytes")
            .default("-1")
            .at_least(-1)
            .bytes()
            .synonyms(&[same("log.remote.copy.lag.bytes")])
            .doc(
                "Bytes after a closed segment at which it may be copied to tiered storage; 0: at \
                 once; -1: local.retention.bytes. New in Kafka 4.4.",
            ),
        string("ringlog.durability")
            .default("journal")
            .one_of(&["journal", "page-cache"])
            .synonyms(&[same("ringlog.durability")])
            .doc(
                "Failures that an acknowledged record survives. journal: a power failure; page-cache: only \
                 the end of the process, as in Kafka. Then flush.messages and flush.ms limit the loss.",
            ),
        boolean("ringlog.delete.protection")
            .default("false")
            .synonyms(&[same("ringlog.delete.protection")])
            .doc("Reject the deletion of the topic or its records, and configs that keep fewer records."),
        boolean("ringlog.balance.exclude").default("false").doc(
            "The balancer moves the topic's partitions only to replace dead replicas, or for a decommission.",
        ),
        list("ringlog.leader.racks")
            .default("")
            .synonyms(&[same("ringlog.leader.racks")])
            .doc(
                "Racks whose replicas are preferred as leaders, the best first. If none of them is in sync, another replica leads. \
                 Empty: the first replica is preferred.",
            ),
        boolean("ringlog.remote.backup")
            .default("true")
            .doc("Keep a copy of a compacted topic at ringlog.remote.url, for a restore. The topic stays whole on the disks."),
        string("ringlog.remote.restored")
            .restored()
            .internal()
            .doc("Where a restored topic continues in the bucket. ringlog topic restore sets it, and it never changes."),
        int("ringlog.wanted.replicas")
            .at_least(1)
            .internal()
            .doc("The replication factor to which a mirrored or restored topic grows when the cluster has the brokers."),
        string("ringlog.mirror")
            .internal()
            .doc("The link and the phase of a topic that is or was a mirror. Only the ringlog mirror commands change it."),
        boolean("confluent.key.schema.validation")
            .default("false")
            .doc("Reject records whose key names no schema of the registry. Null keys pass. Needs ringlog.schema.registry."),
        boolean("confluent.value.schema.validation")
            .default("false")
            .doc("Reject records whose value names no schema of the registry. Tombstones pass. Needs ringlog.schema.registry."),
        string("confluent.key.subject.name.strategy")
            .one_of(SubjectStrategy::CLASSES)
            .doc(
                "With confluent.key.schema.validation, accept only the schemas of the subjects that this \
                 strategy names. Unset: of any subject.",
            ),
        string("confluent.value.subject.name.strategy")
            .one_of(SubjectStrategy::CLASSES)
            .doc(
                "With confluent.value.schema.validation, accept only the schemas of the subjects that this \
                 strategy names. Unset: of any subject.",
            ),
        boolean("errors.deadletterqueue.group.enable")
            .default("false")
            .doc("Let share groups use this topic as their dead-letter queue. New in Kafka 4.4."),
    ],
};
