//! Transactions.

use super::reason;
use crate::property::{Owner, Section, boolean, int, short};

pub(super) const SECTION: Section = Section {
    title: "Transactions",
    intro: "The transaction coordinator and its topic.",
    owner: Owner::Broker,
    rows: &[
        int("transaction.max.timeout.ms")
            .default("900000")
            .at_least(1)
            .ms()
            .high()
            .doc("Longest transaction timeout that a producer may request."),
        int("transactional.id.expiration.ms")
            .default("604800000")
            .at_least(1)
            .ms()
            .high()
            .doc("Time without use after which a transactional id expires."),
        int("transaction.state.log.num.partitions")
            .default("50")
            .at_least(1)
            .high()
            .doc("Partitions of the transaction state topic."),
        short("transaction.state.log.replication.factor")
            .default("3")
            .at_least(1)
            .high()
            .doc("Replicas of the transaction state topic. In a smaller cluster it has one on each broker, and grows when more arrive."),
        int("transaction.state.log.min.isr")
            .default("2")
            .at_least(1)
            .high()
            .doc("In-sync replicas that the transaction state topic needs."),
        int("transaction.state.log.segment.bytes")
            .default("104857600")
            .at_least(1)
            .bytes()
            .high()
            .doc("Segment size of the transaction state topic."),
        int("transaction.state.log.load.buffer.size")
            .default("5242880")
            .at_least(1)
            .bytes()
            .high()
            .no_effect(reason::OFFSETS_BUFFER)
            .doc("Bytes read at a time when transactions are loaded."),
        int("transaction.abort.timed.out.transaction.cleanup.interval.ms")
            .default("10000")
            .at_least(1)
            .ms()
            .low()
            .doc("How often transactions past their timeout are aborted."),
        int("transaction.remove.expired.transaction.cleanup.interval.ms")
            .default("3600000")
            .at_least(1)
            .ms()
            .low()
            .doc("How often expired transactional ids are removed."),
        boolean("transaction.partition.verification.enable")
            .default("true")
            .low()
            .cluster_wide()
            .no_effect(reason::ALWAYS_VERIFIED)
            .doc("Check that a partition is part of the transaction before records are appended to it."),
        boolean("transaction.two.phase.commit.enable")
            .default("false")
            .low()
            .no_effect(reason::NO_TWO_PHASE_COMMIT)
            .doc("Allow transactions whose outcome an external coordinator decides."),
        int("add.partitions.to.txn.retry.backoff.ms")
            .default("20")
            .at_least(1)
            .ms()
            .high()
            .doc("Longest pause before the broker retries to add a partition to a transaction. The first pauses are shorter."),
        int("add.partitions.to.txn.retry.backoff.max.ms")
            .default("100")
            .at_least(0)
            .ms()
            .high()
            .doc("Longest time for which the broker retries to add a partition to a transaction."),
    ],
};
