//! Topics.

use super::reason;
use crate::property::{Owner, Section, boolean, class, int, string};

pub(super) const SECTION: Section = Section {
    title: "Topics",
    intro: "Defaults and rules for topics. Topics can override those in the table of topic configuration.",
    owner: Owner::Broker,
    rows: &[
        boolean("auto.create.topics.enable")
            .default("true")
            .high()
            .doc("Create a topic when a client that allows it asks for its metadata."),
        int("num.partitions")
            .default("1")
            .at_least(1)
            .doc("Partitions of a topic that is created without a count."),
        int("default.replication.factor")
            .kafka_default("1", "one lost disk would lose records")
            .doc(
                "Replicas of a topic that is created without a count. Unset: three, or one on each broker of a smaller cluster. \
                 Brokers that are down count.",
            ),
        boolean("delete.topic.enable")
            .default("true")
            .high()
            .doc("Allow topics to be deleted."),
        int("min.insync.replicas")
            .kafka_default("1", "acks=all would be answered with one copy")
            .at_least(1)
            .high()
            .cluster_wide()
            .doc(
                "Replicas that must have a record before acks=all is answered. With fewer replicas in \
                 sync, such produce requests are rejected. Unset: 2 for a partition with three or more replicas, otherwise 1.",
            ),
        int("message.max.bytes")
            .default("1048588")
            .at_least(0)
            .bytes()
            .high()
            .cluster_wide()
            .doc("Largest record batch, as compressed by the producer."),
        string("compression.type")
            .default("producer")
            .one_of(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"])
            .high()
            .cluster_wide()
            .doc(
                "Codec in which batches are stored; producer: as the producer sent them. With any other \
                 value, the broker recompresses batches that differ.",
            ),
        int("compression.gzip.level")
            .default("-1")
            .between_or(1, 9, -1)
            .cluster_wide()
            .doc("Level for compression.type gzip; -1: the codec's default."),
        int("compression.lz4.level")
            .default("9")
            .between(1, 17)
            .cluster_wide()
            .doc("Level for compression.type lz4."),
        int("compression.zstd.level")
            .default("3")
            .between(-131072, 22)
            .cluster_wide()
            .doc("Level for compression.type zstd."),
        boolean("unclean.leader.election.enable")
            .default("false")
            .high()
            .cluster_wide()
            .doc("Allow a replica that is not in sync to become leader. Acknowledged records may be lost."),
        int("max.request.partition.size.limit")
            .default("2000")
            .at_least(1)
            .doc(
                "Maximum number of partitions per answer to DescribeTopicPartitions; the client requests \
                 the rest in further pages.",
            ),
        class("create.topic.policy.class.name")
            .low()
            .refused_unless_default(reason::JAVA_RULES)
            .doc("Java class that checks requests to create topics."),
        class("alter.config.policy.class.name")
            .low()
            .refused_unless_default(reason::JAVA_RULES)
            .doc("Java class that checks requests to alter configuration."),
    ],
};
