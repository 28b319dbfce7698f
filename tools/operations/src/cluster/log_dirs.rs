//! `ringlog cluster log-dirs`.

use std::cmp::Reverse;

use client::{AskError, Cluster, Disks, refused, retry};
use net::disk_usage::DiskUsage;
use net::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse};
use reactor::join_all;
use serde_json::{Value, json};
use types::LeanSort;

use super::{DISK_USES, left_out};
use crate::{Answer, Error, Table, number, request};

/// Topics that the command names for each directory.
const LARGEST_TOPICS: usize = 5;

request! {
    pub struct LogDirs: "cluster log-dirs" -> LogDirsReport {
        broker: Option<i32> => "broker",
        partitions: bool => "partitions",
    }
}

pub struct LogDirsReport {
    /// The directories or the partitions, as Kafka's protocol describes them.
    pub table: Table,
    /// The uses of each online directory's file system, with the id of its broker. Only ringlog brokers tell them.
    pub usages: Vec<(i32, DiskUsage)>,
    /// By broker and directory, and then the largest first.
    pub topics: Vec<TopicOnDisk>,
}

/// The replicas of one topic in one directory.
pub struct TopicOnDisk {
    pub broker: i32,
    pub directory: String,
    pub name: String,
    pub partition_count: usize,
    pub bytes: u64,
}

impl LogDirsReport {
    /// The largest topics of each directory.
    pub fn largest_topics(&self) -> impl Iterator<Item = &TopicOnDisk> {
        let directories = self
            .topics
            .chunk_by(|one, next| (one.broker, &one.directory) == (next.broker, &next.directory));
        directories.flat_map(|topics| topics.iter().take(LARGEST_TOPICS))
    }
}

impl LogDirs {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<LogDirsReport>, Error> {
        let answers = self.describe(cluster).await?;
        if self.partitions {
            let report = LogDirsReport {
                table: partitions(&answers, false),
                usages: Vec::new(),
                topics: Vec::new(),
            };
            return Ok(Answer::new(partitions(&answers, true).to_json(), report));
        }
        let (disks, failure) = match cluster.disks(self.broker).await {
            Ok(disks) => (disks, None),
            Err(error) => (
                Disks::default(),
                Some(format!("only the logs are counted: {error}")),
            ),
        };
        let report = LogDirsReport {
            table: dirs(&answers, false),
            usages: disks.directories,
            topics: topics(&answers),
        };
        let mut json = dirs(&answers, true).to_json();
        for row in json.as_array_mut().into_iter().flatten() {
            let of_broker = report
                .usages
                .iter()
                .filter(|(broker, _)| row["broker"] == *broker);
            let mut usages = of_broker.map(|(_, usage)| usage);
            let own = usages.clone().find(|usage| row["directory"] == usage.path);
            let of_journal = usages.find(|usage| usage.is_journal_disk);
            row["usage"] = own.map_or(Value::Null, usage_json);
            row["journal_disk_usage"] = of_journal.map_or(Value::Null, usage_json);
            let is_here =
                |topic: &&TopicOnDisk| row["broker"] == topic.broker && row["directory"] == topic.directory;
            let largest: Value = report.largest_topics().filter(is_here).map(topic_json).collect();
            row["largest_topics"] = largest;
        }
        let warnings = left_out::warnings(&disks.missing);
        Ok(Answer::new(json, report).warning(failure).warning(warnings))
    }

    async fn describe(&self, cluster: &Cluster) -> Result<Vec<(i32, DescribeLogDirsResponse)>, AskError> {
        let request = DescribeLogDirsRequest(
            kafka_protocol::messages::DescribeLogDirsRequest::default().with_topics(None),
        );
        let ask = async |broker| {
            let answer = cluster.ask_broker(broker, &request).await?;
            refused(format!("broker {broker}"), answer.error_code, None)?;
            Ok::<_, AskError>((broker, answer))
        };
        retry(cluster.timeout(), async || {
            // A broker that has been fenced since the last try must not be asked again.
            cluster.refresh().await?;
            let brokers = match self.broker {
                Some(broker) => vec![broker],
                None => cluster.brokers().into_keys().collect(),
            };
            join_all(brokers.into_iter().map(&ask))
                .await
                .into_iter()
                .collect()
        })
        .await
    }
}

fn topics(answers: &[(i32, DescribeLogDirsResponse)]) -> Vec<TopicOnDisk> {
    let mut all = Vec::new();
    for (broker, answer) in answers {
        for dir in &answer.results {
            let topics = dir.topics.iter().map(|topic| {
                let sizes = topic.partitions.iter().map(|one| one.partition_size_bytes);
                TopicOnDisk {
                    broker: *broker,
                    directory: dir.log_dir.to_string(),
                    name: topic.name.to_string(),
                    partition_count: topic.partitions.len(),
                    bytes: sizes.filter_map(|bytes| u64::try_from(bytes).ok()).sum(),
                }
            });
            let mut topics = Vec::from_iter(topics);
            topics.lean_sort_by_key(|topic| Reverse(topic.bytes));
            all.append(&mut topics);
        }
    }
    all
}

fn topic_json(topic: &TopicOnDisk) -> Value {
    json!({"topic": topic.name, "partitions": topic.partition_count, "bytes": topic.bytes})
}

fn usage_json(usage: &DiskUsage) -> Value {
    let mut all = json!({
        "directory": usage.path,
        "used": usage.used,
        "reserved": usage.reserved,
        "largest_strays": usage.largest_strays,
    });
    for one in &DISK_USES {
        all[one.name.to_lowercase()] = json!((one.bytes)(usage));
    }
    all
}

/// A number for JSON, a size with unit for text. -1: the broker did not report it.
fn size(bytes: i64, json: bool) -> Value {
    match u64::try_from(bytes) {
        Ok(bytes) if json => json!(bytes),
        Ok(bytes) => json!(number::bytes(bytes)),
        Err(_) => Value::Null,
    }
}

/// Text has the last column only if some directory is cordoned.
fn dirs(answers: &[(i32, DescribeLogDirsResponse)], json: bool) -> Table {
    let mut columns = vec![
        "BROKER",
        "DIRECTORY",
        "PARTITIONS",
        "LOGS",
        "USABLE",
        "TOTAL",
        "ERROR",
    ];
    let mut all = answers.iter().flat_map(|(_, answer)| &answer.results);
    if json || all.any(|dir| dir.is_cordoned) {
        columns.push("CORDONED");
    }
    let mut table = Table::new(columns);
    for (broker, answer) in answers {
        for dir in &answer.results {
            let partitions = || dir.topics.iter().flat_map(|topic| &topic.partitions);
            let logs = partitions().map(|partition| partition.partition_size_bytes).sum();
            table.row([
                json!(broker),
                json!(&*dir.log_dir),
                json!(partitions().count()),
                size(logs, json),
                size(dir.usable_bytes, json),
                size(dir.total_bytes, json),
                match types::ErrorCode::from_code(dir.error_code) {
                    types::ErrorCode::None => Value::Null,
                    error => json!(error.name()),
                },
                json!(dir.is_cordoned),
            ]);
        }
    }
    table
}

fn partitions(answers: &[(i32, DescribeLogDirsResponse)], json: bool) -> Table {
    let mut table = Table::new([
        "BROKER",
        "DIRECTORY",
        "TOPIC",
        "PARTITION",
        "SIZE",
        "OFFSET LAG",
        "FUTURE",
    ]);
    for (broker, answer) in answers {
        for dir in &answer.results {
            for topic in &dir.topics {
                for partition in &topic.partitions {
                    table.row([
                        json!(broker),
                        json!(&*dir.log_dir),
                        json!(&*topic.name),
                        json!(partition.partition_index),
                        size(partition.partition_size_bytes, json),
                        json!(partition.offset_lag),
                        json!(partition.is_future),
                    ]);
                }
            }
        }
    }
    table
}
