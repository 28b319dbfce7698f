//! The disk space of a run: an estimate before it, and a guard that ends it before a log directory is full.

use std::collections::BTreeMap;
use std::time::Duration;

use cli::output::{self, number};
use client::{AskError, Cluster, refused};
use engine::batch::HEADER_BYTES;
use kafka_protocol::messages::DescribeLogDirsRequest;
use reactor::join_all;

use super::file::Workload;
use crate::environment::Environment;
use crate::run::Run;

/// A fast disk takes about a gigabyte in this time.
const CHECK_PAUSE: Duration = Duration::from_millis(500);
/// A broker rejects all producers before its disk is full: ringlog at 16 MiB plus 8 MiB for each core.
const FLOOR_BYTES_MIN: u64 = 1_000_000_000;

pub struct SpaceGuard {
    /// It has its own connections, so that no other request waits for a slow disk.
    cluster: Cluster,
    /// The bytes that must stay free, by broker and log directory.
    floors: BTreeMap<i32, BTreeMap<String, u64>>,
    /// The free bytes above the floors at the start.
    room_bytes: u64,
}

struct Directory {
    path: String,
    free_bytes: u64,
    total_bytes: u64,
}

impl SpaceGuard {
    /// Warns of brokers that it cannot guard.
    pub async fn start(cluster: &Cluster, min_free_bytes: Option<u64>) -> SpaceGuard {
        let cluster = cluster.beside(cluster.timeout());
        let brokers = Vec::from_iter(cluster.brokers().into_keys());
        let answers = join_all(brokers.iter().map(|broker| directories(&cluster, *broker))).await;
        let (mut floors, mut room_bytes, mut failure) = (BTreeMap::<_, BTreeMap<_, _>>::new(), 0, None);
        for (broker, answer) in brokers.into_iter().zip(answers) {
            let found = answer.map_err(|error| failure = Some(error)).unwrap_or_default();
            for directory in found {
                let floor = min_free_bytes.unwrap_or(directory.default_floor());
                room_bytes = directory
                    .free_bytes
                    .saturating_sub(floor)
                    .saturating_add(room_bytes);
                floors.entry(broker).or_default().insert(directory.path, floor);
            }
        }
        if let Some(error) = failure {
            output::warn(&format!(
                "the run cannot watch the free disk space, and may fill a disk: {error}"
            ));
        }
        SpaceGuard {
            cluster,
            floors,
            room_bytes,
        }
    }

    /// Prints the estimate beside the free space.
    pub fn announce(&self, estimate: &Estimate) {
        estimate
            .retention_warning
            .iter()
            .for_each(|warning| output::warn(warning));
        let needed = estimate
            .bytes
            .map_or("as much as the brokers can write".to_owned(), |bytes| {
                format!("about {}", number::bytes(bytes))
            });
        let room = number::bytes(self.room_bytes);
        match (self.floors.is_empty(), estimate.bytes > Some(self.room_bytes)) {
            (true, _) => output::note(&format!("disk space: {needed}")),
            (false, false) => output::note(&format!("disk space: {needed}, of {room} that the run may use")),
            (false, true) => output::warn(&format!(
                "at its full rate, the run needs {needed} of disk space, and it fails when it has used {room}"
            )),
        }
    }

    /// Fails the run when a directory falls below its floor. Each broker has its own loop, because another one may hang.
    pub async fn watch(&self, run: &Run) {
        let loops = self.floors.iter().map(async |(broker, floors)| {
            while !run.is_over() {
                reactor::sleep(CHECK_PAUSE).await;
                for directory in directories(&self.cluster, *broker).await.unwrap_or_default() {
                    if let Some(floor) = floors
                        .get(&directory.path)
                        .filter(|floor| directory.free_bytes < **floor)
                    {
                        run.fail_gracefully(format!(
                            "{} of broker {broker} has {} free, and {} must stay free (--min-free-bytes)",
                            directory.path,
                            number::bytes(directory.free_bytes),
                            number::bytes(*floor)
                        ));
                    }
                }
            }
        });
        join_all(loops).await;
    }
}

impl Directory {
    /// Alerts usually fire below a tenth of the disk. A disk that is near that already still allows a small run.
    fn default_floor(&self) -> u64 {
        (self.total_bytes / 10)
            .max(FLOOR_BYTES_MIN)
            .min(self.free_bytes / 2)
    }
}

async fn directories(cluster: &Cluster, broker: i32) -> Result<Vec<Directory>, AskError> {
    let request = DescribeLogDirsRequest::default().with_topics(Some(Vec::new()));
    let answer = cluster.ask_broker_briefly(broker, &request).await?;
    refused(
        format!("the log directories of broker {broker}"),
        answer.error_code,
        None,
    )?;
    let known = answer.results.iter().filter_map(|result| {
        Some(Directory {
            path: result.log_dir.to_string(),
            free_bytes: result.usable_bytes.try_into().ok()?,
            total_bytes: result.total_bytes.try_into().ok()?,
        })
    });
    match Vec::from_iter(known) {
        none if none.is_empty() => Err(AskError::Incomplete {
            what: "DescribeLogDirs",
            lacks: "the free space".to_owned(),
        }),
        known => Ok(known),
    }
}

/// The space of all replicas, without compression.
#[derive(Debug)]
pub struct Estimate {
    /// `None` for a run that searches its rate.
    bytes: Option<u64>,
    retention_warning: Option<String>,
}

impl Estimate {
    pub fn of(
        workload: &Workload,
        batch_records: f64,
        replicas: usize,
        environment: &Environment,
    ) -> Estimate {
        let config = |name: &str| {
            let value = environment
                .topic_configs
                .get(name)
                .or(environment.broker_configs.get(name));
            value?.parse::<u64>().ok().map(|number| number as f64)
        };
        let bytes_per_s =
            workload.rate * (workload.record_bytes() as f64 + HEADER_BYTES as f64 / batch_records);
        let mut bytes = bytes_per_s * workload.planned().as_secs_f64();
        let mut retention_warning = None;
        if let Some(retained) = config("retention.bytes") {
            // The fallbacks are Kafka's defaults.
            let segment = config("segment.bytes").unwrap_or(f64::from(1 << 30));
            let check_s = config("log.retention.check.interval.ms").unwrap_or(300e3) / 1e3;
            let delay_s = config("file.delete.delay.ms").unwrap_or(60e3) / 1e3;
            let partitions = workload.topics as f64 * workload.partitions as f64;
            let kept = partitions * (retained + segment) + bytes_per_s * (check_s + delay_s);
            bytes = bytes.min(kept);
            retention_warning = (kept > 2.0 * partitions * retained).then(|| {
                format!(
                    "the topics will exceed their retention.bytes: brokers free only whole segments of {} (segment.bytes), every \
                     {check_s} s (log.retention.check.interval.ms), and {delay_s} s later (file.delete.delay.ms)",
                    number::bytes(segment as u64)
                )
            });
        }
        Estimate {
            bytes: (workload.rate > 0.0).then_some((bytes * replicas as f64) as u64),
            retention_warning,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a user relies on `retention.bytes`, and the run fills the disk.
    #[test]
    fn the_estimate_counts_replicas_headers_and_the_delay_of_retention() {
        let file = "topics: 1\npartitionsPerTopic: 2\nmessageSize: 930\nproducersPerTopic: 1\nproducerRate: 1000\ntestDurationMinutes: 9";
        let workload = Workload::parse(file, &[]).unwrap();
        let estimate = |configs: &[(&str, u64)]| {
            let mut environment = Environment::default();
            environment.topic_configs.extend(
                configs
                    .iter()
                    .map(|(name, value)| ((*name).to_owned(), value.to_string())),
            );
            let estimate = Estimate::of(&workload, 1.0, 3, &environment);
            (
                estimate.bytes.unwrap() / 1_000_000,
                estimate.retention_warning.is_some(),
            )
        };
        assert_eq!(estimate(&[]), (1800, false));
        assert_eq!(estimate(&[("retention.bytes", 1_000_000)]), (1800, true));
        let prompt = [
            ("retention.bytes", 10_000_000),
            ("segment.bytes", 2_000_000),
            ("log.retention.check.interval.ms", 1000),
            ("file.delete.delay.ms", 0),
        ];
        assert_eq!(estimate(&prompt), (75, false));
    }

    /// Breaks in production: a run fills a disk, or no run starts on a disk that is nine tenths full.
    #[test]
    fn a_tenth_of_the_disk_or_half_of_its_free_space_stays_free() {
        let floor_mb = |(free_mb, total_mb): (u64, u64)| {
            let directory = Directory {
                path: String::new(),
                free_bytes: free_mb * 1_000_000,
                total_bytes: total_mb * 1_000_000,
            };
            directory.default_floor() / 1_000_000
        };
        let disks = [(90_000, 100_000), (6000, 100_000), (4000, 5000), (300, 300)];
        assert_eq!(disks.map(floor_mb), [10_000, 3000, 1000, 150]);
    }
}
