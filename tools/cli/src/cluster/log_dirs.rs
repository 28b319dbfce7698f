//! `ringlog cluster log-dirs`.

use clap::Args;
use client::{AskError, Cluster, refused, retry};
use net::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse};
use reactor::join_all;
use serde_json::{Value, json};

use crate::CliError;
use crate::output::{self, Table, number};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct LogDirs {
    /// Only this broker.
    #[arg(long, value_name = "ID")]
    broker: Option<i32>,
    /// List each partition.
    #[arg(long)]
    partitions: bool,
    #[command(flatten)]
    target: Target,
}

impl LogDirs {
    pub fn run(self) -> Result<(), CliError> {
        let table = self
            .target
            .run(async |cluster| Ok(self.table(&self.ask(&cluster).await?, self.target.json)))?;
        output::emit(self.target.json, || table.to_json(), || table.to_string());
        Ok(())
    }

    async fn ask(&self, cluster: &Cluster) -> Result<Vec<(i32, DescribeLogDirsResponse)>, AskError> {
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

    fn table(&self, answers: &[(i32, DescribeLogDirsResponse)], json: bool) -> Table {
        match self.partitions {
            true => partitions(answers, json),
            false => dirs(answers, json),
        }
    }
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
