//! Share groups (KIP-932).

use super::reason;
use crate::property::{Owner, Section, boolean, int, short, string};

pub(super) const SECTION: Section = Section {
    title: "Share groups (KIP-932)",
    intro: "Bounds and defaults of share groups.",
    owner: Owner::Broker,
    rows: &[
        int("group.share.session.timeout.ms")
            .default("45000")
            .at_least(1)
            .ms()
            .doc("Time without heartbeats after which a member is removed."),
        int("group.share.min.session.timeout.ms")
            .default("45000")
            .at_least(1)
            .ms()
            .doc("Smallest session timeout that a group may configure."),
        int("group.share.max.session.timeout.ms")
            .default("60000")
            .at_least(1)
            .ms()
            .doc("Largest session timeout that a group may configure."),
        int("group.share.heartbeat.interval.ms")
            .default("5000")
            .at_least(1)
            .ms()
            .doc("Heartbeat interval for members."),
        int("group.share.min.heartbeat.interval.ms")
            .default("5000")
            .at_least(1)
            .ms()
            .doc("Smallest heartbeat interval that a group may configure."),
        int("group.share.max.heartbeat.interval.ms")
            .default("15000")
            .at_least(1)
            .ms()
            .doc("Largest heartbeat interval that a group may configure."),
        int("group.share.assignment.interval.ms")
            .default("1000")
            .at_least(0)
            .ms()
            .cluster_wide()
            .doc("Minimum time between two assignments of a group."),
        int("group.share.min.assignment.interval.ms")
            .default("0")
            .at_least(0)
            .ms()
            .doc("Smallest assignment interval that a group may configure."),
        int("group.share.max.assignment.interval.ms")
            .default("15000")
            .at_least(0)
            .ms()
            .doc("Largest assignment interval that a group may configure."),
        int("group.share.delivery.count.limit")
            .default("5")
            .between(2, 10)
            .doc("Maximum number of deliveries of a record."),
        int("group.share.min.delivery.count.limit")
            .default("2")
            .between(2, 5)
            .doc("Smallest delivery count that a group may configure."),
        int("group.share.max.delivery.count.limit")
            .default("10")
            .between(5, 25)
            .doc("Largest delivery count that a group may configure."),
        int("group.share.record.lock.duration.ms")
            .default("30000")
            .between(1000, 3600000)
            .ms()
            .doc("How long a record is locked for the member that received it."),
        int("group.share.min.record.lock.duration.ms")
            .default("15000")
            .between(1000, 30000)
            .ms()
            .doc("Smallest lock duration that a group may configure."),
        int("group.share.max.record.lock.duration.ms")
            .default("60000")
            .between(30000, 3600000)
            .ms()
            .doc("Largest lock duration that a group may configure."),
        int("group.share.partition.max.record.locks")
            .default("2000")
            .between(100, 10000)
            .doc("Maximum number of locked records per partition."),
        int("group.share.min.partition.max.record.locks")
            .default("100")
            .between(100, 2000)
            .doc("Smallest number of record locks that a group may configure."),
        int("group.share.max.partition.max.record.locks")
            .default("4000")
            .between(2000, 10000)
            .doc("Largest number of record locks that a group may configure."),
        int("group.share.max.size")
            .default("200")
            .between(1, 1000)
            .doc("Largest number of members of a group."),
        int("group.share.max.share.sessions")
            .default("2000")
            .at_least(1)
            .doc("Maximum number of share sessions."),
        int("share.coordinator.state.topic.num.partitions")
            .default("50")
            .at_least(1)
            .high()
            .doc("Partitions of the topic with the progress of share groups, when it is created."),
        short("share.coordinator.state.topic.replication.factor")
            .default("3")
            .at_least(1)
            .high()
            .doc("Replicas of the topic with the progress of share groups. In a smaller cluster it has one on each broker, and grows when more arrive."),
        short("share.coordinator.state.topic.min.isr")
            .default("2")
            .at_least(1)
            .high()
            .doc("In-sync replicas that the topic with the progress of share groups needs."),
        int("share.coordinator.state.topic.segment.bytes")
            .default("104857600")
            .at_least(1)
            .bytes()
            .high()
            .doc(
                "Segment size of the topic with the progress of share groups. Smaller values count as 1 MiB.",
            ),
        int("share.coordinator.state.topic.compression.codec")
            .default("0")
            .high()
            .no_effect(reason::OFFSETS_PLAIN)
            .doc("Codec of the batches with the progress of share groups, by number."),
        boolean("errors.deadletterqueue.auto.create.topics.enable")
            .default("false")
            .cluster_wide()
            .doc(
                "Create the topic of a group's dead-letter queue when the first record needs it. New in \
                 Kafka 4.4.",
            ),
        string("errors.deadletterqueue.topic.name.prefix")
            .default("dlq.")
            .cluster_wide()
            .doc(
                "Names of dead-letter queues have to start with this text; empty: any name. New in Kafka \
                 4.4.",
            ),
    ],
};
