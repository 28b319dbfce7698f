//! `ringlog cluster log-dirs`.

use client::{AskError, Cluster, Disks, refused, retry};
use net::disk_usage::DiskUsage;
use net::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse};
use reactor::join_all;
use serde_json::{Value, json};

use super::{DISK_USES, left_out};
use crate::{Answer, Error, Table, number, request};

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
}

impl LogDirs {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<LogDirsReport>, Error> {
        let answers = self.describe(cluster).await?;
        if self.partitions {
            let report = LogDirsReport {
                table: partitions(&answers, false),
                usages: Vec::new(),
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
        let mut json = dirs(&answers, true).to_json();
        for row in json.as_array_mut().into_iter().flatten() {
            let of_broker = disks
                .directories
                .iter()
                .filter(|(broker, _)| row["broker"] == *broker);
            let mut usages = of_broker.map(|(_, usage)| usage);
            let own = usages.clone().find(|usage| row["directory"] == usage.path);
            let of_journal = usages.find(|usage| usage.is_journal_disk);
            row["usage"] = own.map_or(Value::Null, usage_json);
            row["journal_disk_usage"] = of_journal.map_or(Value::Null, usage_json);
        }
        let warnings = left_out::warnings(&disks.missing);
        let report = LogDirsReport {
            table: dirs(&answers, false),
            usages: disks.directories,
        };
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
