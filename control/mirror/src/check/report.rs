//! The report of `ringlog mirror check`. The JSON of the command has these keys.

use serde::{Deserialize, Serialize};

use crate::{Omission, Problem, ProblemKind, TopicProblem};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct CheckReport {
    pub source_cluster_id: String,
    pub source_broker_count: u32,
    pub topics: Vec<CheckedTopic>,
    pub group_count: u32,
    pub acl_count: u32,
    pub quota_count: u32,
    /// One replica of each partition.
    pub bytes: u64,
    /// The source does not show the sizes of its logs, so they are estimated from a sample of records.
    pub is_size_estimated: bool,
    /// The throughput of a short read from the source.
    pub measured_bytes_per_second: Option<u64>,
    /// The duration of the first copy, at the measured throughput or the link's limit.
    pub copy_seconds: Option<u64>,
    /// Problems that keep topics from being copied. The command then fails.
    pub problems: Vec<TopicProblem>,
    /// The things that a link cannot copy, each with its remedy.
    pub omissions: Vec<Omission>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct CheckedTopic {
    pub name: String,
    pub partition_count: u32,
    /// On this cluster.
    pub replication_factor: i16,
    /// The sum of the offset ranges. Compaction and markers make the number of records smaller.
    pub record_count: u64,
    pub bytes: u64,
}

impl CheckReport {
    /// Sums up the topics. `limit` is the link's throughput over all brokers.
    pub fn estimate_duration(&mut self, limit: Option<u64>) {
        let sizes = self.topics.iter().map(|topic| topic.bytes);
        self.bytes = sizes.fold(0, u64::saturating_add);
        let rate = self.measured_bytes_per_second.into_iter().chain(limit).min();
        self.copy_seconds = match self.bytes {
            0 => Some(0),
            bytes => rate.map(|rate| bytes.div_ceil(rate.max(1))),
        };
    }

    /// Compares the replicas of the topics that are not tiered with the free space of all log directories.
    pub fn compare_room(&mut self, is_tiered: impl Fn(&str) -> bool, free_bytes: u64) {
        let on_disks = self.topics.iter().filter(|topic| !is_tiered(&topic.name));
        let replicas = |topic: &CheckedTopic| u64::from(topic.replication_factor.unsigned_abs());
        let sizes = on_disks.map(|topic| topic.bytes.saturating_mul(replicas(topic)));
        let needed_bytes = sizes.fold(0, u64::saturating_add);
        if needed_bytes <= free_bytes {
            return;
        }
        let cause = format!(
            "All replicas need about {} MiB, but the log directories have {} MiB free.",
            needed_bytes.div_ceil(1 << 20),
            free_bytes >> 20
        );
        let remedy = "Add disks or brokers, select fewer topics, or create the link with --tiered or a lower --replication-factor.";
        // Compaction makes an estimate from offsets far too large, so it must not fail the command.
        if self.is_size_estimated {
            let omission = Omission::of_link(
                "records that may not fit on the disks",
                format!("{cause} {remedy}"),
            );
            self.omissions.push(omission);
        } else {
            let problem = Problem::new(ProblemKind::DiskFull, cause, remedy);
            self.problems.push(TopicProblem { topic: None, problem });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report() -> CheckReport {
        let topic = |name: &str| CheckedTopic {
            name: name.to_owned(),
            replication_factor: 3,
            bytes: 500,
            ..CheckedTopic::default()
        };
        CheckReport {
            topics: vec![topic("a"), topic("b")],
            measured_bytes_per_second: Some(100),
            ..CheckReport::default()
        }
    }

    /// Breaks in production: the operator plans the move for an hour, and the throttle makes it a day.
    #[test]
    fn the_lower_throughput_decides_the_duration() {
        let seconds = |limit| {
            let mut report = report();
            report.estimate_duration(limit);
            report.copy_seconds
        };
        assert_eq!(
            [None, Some(30), Some(900)].map(seconds),
            [Some(10), Some(34), Some(10)]
        );
    }

    /// Breaks in production: the first copy fills the disks, or a guess keeps the operator from moving.
    #[test]
    fn all_replicas_need_room() {
        let findings = |is_size_estimated, tiered: &str| {
            let mut report = CheckReport {
                is_size_estimated,
                ..report()
            };
            report.compare_room(|name| name == tiered, 2999);
            (report.problems.len(), report.omissions.len())
        };
        assert_eq!(findings(false, ""), (1, 0));
        assert_eq!(findings(true, ""), (0, 1));
        assert_eq!(findings(false, "a"), (0, 0));
    }
}
