//! Log.

use super::reason;
use super::synonym;
use crate::property::{Owner, Section, boolean, int, list, long, string};

pub(super) const SECTION: Section = Section {
    title: "Log",
    intro: "Where and how partitions are stored.",
    owner: Owner::Broker,
    rows: &[
        list("log.dirs")
            .high()
            .flag("--data-dir")
            .doc("Directories for the data, separated by commas. Each is locked by one process."),
        list("log.dir")
            .default("data")
            .high()
            .kafka_default("/tmp/kafka-logs", "many systems erase /tmp")
            .doc("Directory for the data if log.dirs is unset."),
        list("cordoned.log.dirs")
            .default("")
            .per_broker()
            .doc(
                "Entries of log.dirs that get no new replicas; * stands for all of them, so the broker gets none. \
                 Existing replicas stay. It needs metadata.version 4.3-IV0.",
            ),
        long("log.dir.failure.timeout.ms")
            .default("30000")
            .at_least(1)
            .ms()
            .low()
            .no_effect(reason::DIRECTORY_FAILURES)
            .doc("Time after which a broker stops if it cannot report a failed directory to the controller."),
        int("log.segment.bytes")
            .default("1073741824")
            .at_least(1048576)
            .bytes()
            .high()
            .cluster_wide()
            .doc(
                "Size at which a segment is closed and a new one started. \
                 A busy segment exceeds it by what arrives during one write to the disk, \
                 or by an eighth among many busy ones.",
            ),
        long("log.roll.ms")
            .ms()
            .high()
            .cluster_wide()
            .synonyms(synonym::ROLL_MS)
            .doc("Age at which a segment is closed even if it is not full; unset: log.roll.hours."),
        int("log.roll.hours")
            .default("168")
            .at_least(1)
            .hours()
            .high()
            .synonyms(synonym::ROLL_MS)
            .doc("Age in hours at which a segment is closed if log.roll.ms is unset."),
        long("log.roll.jitter.ms")
            .ms()
            .high()
            .cluster_wide()
            .synonyms(synonym::ROLL_JITTER_MS)
            .doc(
                "Maximum random time subtracted from log.roll.ms, so that segments do not all roll at \
                 once; unset: log.roll.jitter.hours.",
            ),
        int("log.roll.jitter.hours")
            .default("0")
            .at_least(0)
            .hours()
            .high()
            .synonyms(synonym::ROLL_JITTER_MS)
            .doc(
                "Maximum random time in hours subtracted from the roll time if log.roll.jitter.ms is unset.",
            ),
        int("log.index.interval.bytes")
            .default("4096")
            .at_least(0)
            .bytes()
            .cluster_wide()
            .doc(
                "Bytes of records between two entries of the offset index. Smaller: quicker seeks, \
                 larger index.",
            ),
        int("log.index.size.max.bytes")
            .default("10485760")
            .at_least(4)
            .bytes()
            .cluster_wide()
            .doc("Size at which an index is full and its segment is closed."),
        boolean("log.preallocate")
            .default("false")
            .cluster_wide()
            .doc("Reserve the whole segment on disk when it is created."),
        long("log.flush.interval.messages")
            .default("9223372036854775807")
            .at_least(1)
            .high()
            .cluster_wide()
            .doc(
                "Number of records after which a partition's segment is synced. With ringlog.durability=journal, \
                 all records are synced before they are acknowledged.",
            ),
        long("log.flush.interval.ms")
            .ms()
            .high()
            .cluster_wide()
            .synonyms(synonym::FLUSH_MS)
            .doc("Longest time that a record waits for a sync; unset: log.flush.scheduler.interval.ms."),
        long("log.flush.scheduler.interval.ms")
            .default("9223372036854775807")
            .ms()
            .high()
            .doc("Value of log.flush.interval.ms if that is unset."),
        int("log.flush.offset.checkpoint.interval.ms")
            .default("60000")
            .at_least(0)
            .ms()
            .high()
            .doc(
                "How often the recovery points are written. After a crash, the log is checked from there. \
                 All checkpoint files are written together, at the shortest of this interval, \
                 log.flush.start.offset.checkpoint.interval.ms and \
                 replica.high.watermark.checkpoint.interval.ms; 0: only the others count.",
            ),
        int("log.flush.start.offset.checkpoint.interval.ms")
            .default("60000")
            .at_least(0)
            .ms()
            .high()
            .doc(
                "Longest interval between writes of the logs' start offsets; see \
                 log.flush.offset.checkpoint.interval.ms.",
            ),
        string("log.message.timestamp.type")
            .default("CreateTime")
            .one_of(&["CreateTime", "LogAppendTime"])
            .cluster_wide()
            .doc(
                "Meaning of a record's timestamp: when the producer created it (CreateTime), or when the \
                 broker appended it (LogAppendTime).",
            ),
        long("log.message.timestamp.before.max.ms")
            .default("9223372036854775807")
            .at_least(0)
            .ms()
            .cluster_wide()
            .doc("How old a record's timestamp may be, with CreateTime."),
        long("log.message.timestamp.after.max.ms")
            .default("3600000")
            .at_least(0)
            .ms()
            .cluster_wide()
            .doc("How far in the future a record's timestamp may be, with CreateTime."),
        int("producer.id.expiration.ms")
            .default("86400000")
            .at_least(1)
            .ms()
            .low()
            .cluster_wide()
            .doc("Time after an idempotent producer's last record at which its state is deleted."),
        int("producer.id.expiration.check.interval.ms")
            .default("600000")
            .at_least(1)
            .ms()
            .low()
            .internal()
            .doc("How often expired producers are looked for."),
    ],
};
