//! The causes that keep a partition from being copied, and their remedies.

use config::MirrorStop;
use types::{ErrorCode, Offset};

use crate::{Problem, ProblemKind};

const KEEP_OR_COPY_ANEW: &str = "Keep the mirror's records with `ringlog mirror failover --topic`, \
    or copy the topic anew with `ringlog topic delete`.";
const RETRIES: &str = "The copy retries by itself. If the problem stays, look at the source's log.";

pub fn stop_problem(stop: MirrorStop) -> Problem {
    match stop {
        MirrorStop::Diverged {
            end,
            common_end: Some(common_end),
        } if !end.is_some() => Problem::new(
            ProblemKind::Diverged,
            format!("A rollback discards the records from offset {common_end} on."),
            "Wait until the partition's leader has saved them in a file.",
        ),
        MirrorStop::Diverged {
            end,
            common_end: Some(common_end),
        } => Problem::new(
            ProblemKind::Diverged,
            format!(
                "The source lacks the mirror's records from offset {common_end} to its end at {end}, \
                 as after an unclean election or a failover."
            ),
            "`ringlog mirror resume --truncate` saves these records in a file and removes them. \
             `ringlog mirror failover --topic` keeps them.",
        ),
        MirrorStop::Diverged {
            end,
            common_end: None,
        } => Problem {
            kind: ProblemKind::Diverged,
            cause: format!(
                "The source has lost records below the mirror's end at offset {end}, and no truncation can make both logs equal."
            ),
            remedy: KEEP_OR_COPY_ANEW.to_owned(),
            lacks_common_end: true,
            group: None,
        },
        MirrorStop::Gap { end, source_start } => Problem::new(
            ProblemKind::Gap,
            format!(
                "The source has deleted the records from offset {end} to its log start at {source_start} before they were copied."
            ),
            "`ringlog mirror resume --truncate` removes the mirror's records and continues there. \
             It saves those on the leader's disk in a file, but not those that are only in object storage. \
             `ringlog mirror failover --topic` keeps them.",
        ),
        MirrorStop::Stale { end, .. } => Problem::new(
            ProblemKind::Stale,
            format!(
                "The mirror was behind for longer than delete.retention.ms. The source may have removed tombstones or transaction markers \
                 after offset {end}."
            ),
            "`ringlog mirror resume --truncate` saves the partition's records in a file, and copies it anew. If a whole copy takes longer \
             than delete.retention.ms, first raise that config on the source, or the link's throttle.",
        ),
    }
}

/// An error code of the source for a topic or a partition.
pub fn refused(code: ErrorCode) -> Problem {
    match code {
        ErrorCode::TopicAuthorizationFailed => Problem::new(
            ProblemKind::Denied,
            "The source does not allow the link's principal to read the topic (TOPIC_AUTHORIZATION_FAILED).",
            "On the source, allow that principal READ on the topic.",
        ),
        ErrorCode::UnknownTopicOrPartition | ErrorCode::UnknownTopicId | ErrorCode::InconsistentTopicId => {
            Problem::new(
                ProblemKind::SourceDeleted,
                "The source no longer has the topic or the partition. The mirror keeps its records.",
                "Make the mirror writable with `ringlog mirror failover --topic`, or remove it with `ringlog topic delete`.",
            )
        }
        ErrorCode::LeaderNotAvailable
        | ErrorCode::NotLeaderOrFollower
        | ErrorCode::FencedLeaderEpoch
        | ErrorCode::UnknownLeaderEpoch
        | ErrorCode::KafkaStorageError => Problem::new(
            ProblemKind::NoLeader,
            format!(
                "The partition has no working leader on the source ({}).",
                code.name()
            ),
            "Start the source's brokers that have this partition. If they are gone for good, run `ringlog mirror failover`.",
        ),
        ErrorCode::CorruptMessage => Problem::new(
            ProblemKind::Corrupt,
            "The source cannot read the next records (CORRUPT_MESSAGE).",
            "On the source, elect a replica whose log is intact.",
        ),
        code => unexpected(&format!("answers {}", code.name())),
    }
}

pub fn replaced() -> Problem {
    Problem::new(
        ProblemKind::SourceReplaced,
        "The source's topic was deleted and created again. The mirror keeps the records of the earlier one.",
        KEEP_OR_COPY_ANEW,
    )
}

pub fn old_format(offset: Offset) -> Problem {
    Problem::new(
        ProblemKind::OldFormat,
        format!(
            "The source's record at offset {offset} has a format from before Kafka 0.11, which ringlog does not store."
        ),
        "Delete the old records on the source, or exclude the topic and copy it with MirrorMaker 2, which changes its offsets.",
    )
}

pub fn corrupt(offset: Offset, why: &str) -> Problem {
    Problem::new(
        ProblemKind::Corrupt,
        format!("The source's batch at offset {offset} is invalid: {why}."),
        "The copy retries by itself. If the problem stays, elect a replica on the source whose log is intact.",
    )
}

/// `what` continues the sentence "The source ...".
pub fn unexpected(what: &str) -> Problem {
    Problem::new(ProblemKind::Other, format!("The source {what}."), RETRIES)
}

pub fn disk_full() -> Problem {
    Problem::new(
        ProblemKind::DiskFull,
        "The disk of the mirror's leader is full.",
        "Free space, move partitions to other disks, or use tiered storage. The copy then continues by itself.",
    )
}

/// A fetch has waited for its response for seconds.
pub fn silent(address: &str) -> Problem {
    Problem::new(
        ProblemKind::Unreachable,
        format!("The source's broker at {address} does not answer a fetch in time."),
        "Check that this broker runs, and that the network to it neither drops packets nor is overloaded.",
    )
}

pub fn throttled() -> Problem {
    Problem::new(
        ProblemKind::Throttled,
        "The source delays the fetches because of a quota.",
        "On the source, raise the quotas of the link's principal, or of the client id ringlog-mirror.",
    )
}

/// A failure in this cluster. `what` continues the sentence "The mirror's leader ...".
pub fn local(what: &str) -> Problem {
    Problem::new(
        ProblemKind::Other,
        format!("The mirror's leader {what}."),
        "The copy retries by itself. If the problem stays, look at `ringlog cluster health` and at the broker's log.",
    )
}
