//! Group configuration.

use super::reason;
use crate::property::{Owner, Section, boolean, int, list, long, same, string};

pub(super) const SECTION: Section = Section {
    title: "Group configuration",
    intro: "Set per group.",
    owner: Owner::Group,
    rows: &[
        int("consumer.session.timeout.ms")
            .default("45000")
            .at_least(1)
            .ms()
            .synonyms(&[same("group.consumer.session.timeout.ms")])
            .doc("Time without heartbeats after which a member is removed."),
        int("consumer.heartbeat.interval.ms")
            .default("5000")
            .at_least(1)
            .ms()
            .synonyms(&[same("group.consumer.heartbeat.interval.ms")])
            .doc("Heartbeat interval for members."),
        int("consumer.assignment.interval.ms")
            .default("1000")
            .at_least(0)
            .ms()
            .synonyms(&[same("group.consumer.assignment.interval.ms")])
            .doc("Minimum time between two assignments of the group."),
        int("share.session.timeout.ms")
            .default("45000")
            .at_least(1)
            .ms()
            .synonyms(&[same("group.share.session.timeout.ms")])
            .doc("Time without heartbeats after which a member is removed."),
        int("share.heartbeat.interval.ms")
            .default("5000")
            .at_least(1)
            .ms()
            .synonyms(&[same("group.share.heartbeat.interval.ms")])
            .doc("Heartbeat interval for members."),
        int("share.assignment.interval.ms")
            .default("1000")
            .at_least(0)
            .ms()
            .synonyms(&[same("group.share.assignment.interval.ms")])
            .doc("Minimum time between two assignments of the group."),
        string("share.auto.offset.reset")
            .default("latest")
            .offset_reset()
            .doc("Start position of a new group: latest, earliest or by_duration:<ISO 8601 duration>."),
        int("share.delivery.count.limit")
            .default("5")
            .at_least(2)
            .synonyms(&[same("group.share.delivery.count.limit")])
            .doc("Maximum number of deliveries of a record."),
        string("share.isolation.level")
            .default("read_uncommitted")
            .one_of(&["read_committed", "read_uncommitted"])
            .doc("read_committed: records of open and aborted transactions are not delivered."),
        int("share.partition.max.record.locks")
            .default("2000")
            .at_least(100)
            .synonyms(&[same("group.share.partition.max.record.locks")])
            .doc("Maximum number of locked records per partition."),
        int("share.record.lock.duration.ms")
            .default("30000")
            .at_least(1000)
            .ms()
            .synonyms(&[same("group.share.record.lock.duration.ms")])
            .doc("How long a record is locked for the member that received it."),
        boolean("share.renew.acknowledge.enable")
            .default("true")
            .doc("Let members renew the lock of a record."),
        string("errors.deadletterqueue.topic.name")
            .default("")
            .doc(
                "Topic for records that a share group gives up, its dead-letter queue; empty: none. It needs \
                 errors.deadletterqueue.group.enable=true, and the cluster share.version=2. New in Kafka 4.4.",
            ),
        boolean("errors.deadletterqueue.copy.record.enable")
            .default("false")
            .doc(
                "Copy the records to the dead-letter queue. Otherwise, it gets only headers that name them. \
                 New in Kafka 4.4.",
            ),
        int("streams.session.timeout.ms")
            .default("45000")
            .at_least(1)
            .ms()
            .synonyms(&[same("group.streams.session.timeout.ms")])
            .doc("Time without heartbeats after which a member is removed."),
        int("streams.heartbeat.interval.ms")
            .default("5000")
            .at_least(1)
            .ms()
            .synonyms(&[same("group.streams.heartbeat.interval.ms")])
            .doc("Heartbeat interval for members."),
        int("streams.assignment.interval.ms")
            .default("1000")
            .at_least(0)
            .ms()
            .synonyms(&[same("group.streams.assignment.interval.ms")])
            .doc("Minimum time between two assignments of the group."),
        int("streams.initial.rebalance.delay.ms")
            .default("3000")
            .at_least(0)
            .ms()
            .synonyms(&[same("group.streams.initial.rebalance.delay.ms")])
            .doc("How long the first assignment of an empty group waits for more members."),
        int("streams.num.standby.replicas")
            .default("0")
            .at_least(0)
            .synonyms(&[same("group.streams.num.standby.replicas")])
            .doc("Standby copies of each task."),
        string("streams.assignor.name")
            .default("sticky")
            .one_of(&["sticky"])
            .no_effect(reason::ONE_ASSIGNOR)
            .doc("Assignor of the group."),
        list("streams.rack.aware.assignment.tags")
            .default("")
            .low()
            .synonyms(&[same("group.streams.rack.aware.assignment.tags")])
            .doc("Client tags that each member must have. Like Kafka's, the assignor does not use them."),
        int("streams.task.offset.interval.ms")
            .default("60000")
            .at_least(1)
            .ms()
            .internal()
            .synonyms(&[same("group.streams.task.offset.interval.ms")])
            .doc("How often members report how much of the state of their tasks they have."),
        int("streams.num.warmup.replicas")
            .default("2")
            .at_least(0)
            .internal()
            .synonyms(&[same("group.streams.num.warmup.replicas")])
            .no_effect(reason::WARMUP_TASKS)
            .doc("Largest number of tasks that build a copy of their state before they move."),
        long("streams.acceptable.recovery.lag")
            .default("10000")
            .at_least(0)
            .internal()
            .synonyms(&[same("group.streams.acceptable.recovery.lag")])
            .doc("Missing records with which members consider a copy of the state as complete."),
        boolean("consumer.assignor.offload.enable")
            .default("true")
            .synonyms(&[same("group.consumer.assignor.offload.enable")])
            .no_effect(reason::ASSIGNED_ON_SHARD)
            .doc("Compute the group's assignments on a background thread."),
        boolean("share.assignor.offload.enable")
            .default("true")
            .synonyms(&[same("group.share.assignor.offload.enable")])
            .no_effect(reason::ASSIGNED_ON_SHARD)
            .doc("Compute the group's assignments on a background thread."),
        boolean("streams.assignor.offload.enable")
            .default("true")
            .synonyms(&[same("group.streams.assignor.offload.enable")])
            .no_effect(reason::ASSIGNED_ON_SHARD)
            .doc("Compute the group's assignments on a background thread."),
    ],
};
