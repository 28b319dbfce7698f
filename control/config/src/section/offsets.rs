//! Committed offsets.

use super::reason;
use crate::property::{Owner, Section, int, long, short};

pub(super) const SECTION: Section = Section {
    title: "Committed offsets",
    intro: "The topic __consumer_offsets and its content.",
    owner: Owner::Broker,
    rows: &[
        int("offset.metadata.max.bytes")
            .default("4096")
            .bytes()
            .high()
            .doc("Largest text that a client may attach to a committed offset."),
        int("offsets.topic.num.partitions")
            .default("50")
            .at_least(1)
            .high()
            .doc("Partitions of the offsets topic. Must not change once the topic exists."),
        short("offsets.topic.replication.factor")
            .default("3")
            .at_least(1)
            .high()
            .doc("Replicas of the offsets topic. In a smaller cluster it has one on each broker, and grows when more arrive."),
        int("offsets.topic.segment.bytes")
            .default("104857600")
            .at_least(1)
            .bytes()
            .high()
            .doc("Segment size of the offsets topic. Small segments make compaction and loading fast."),
        int("offsets.topic.compression.codec")
            .default("0")
            .high()
            .no_effect(reason::OFFSETS_PLAIN)
            .doc("Codec of the batches in the offsets topic, by number."),
        int("offsets.load.buffer.size")
            .default("5242880")
            .at_least(1)
            .bytes()
            .high()
            .no_effect(reason::OFFSETS_BUFFER)
            .doc("Bytes read at a time when offsets are loaded."),
        int("offsets.commit.timeout.ms")
            .default("5000")
            .at_least(1)
            .ms()
            .high()
            .doc("Longest time that an offset commit waits until it is durable."),
        int("offsets.retention.minutes")
            .default("10080")
            .at_least(1)
            .minutes()
            .high()
            .doc("How long the offsets of a group without members are kept."),
        long("offsets.retention.check.interval.ms")
            .default("600000")
            .at_least(1)
            .ms()
            .high()
            .doc("How often expired offsets are deleted."),
    ],
};
