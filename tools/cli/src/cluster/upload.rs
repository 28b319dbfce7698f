//! `ringlog cluster upload`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use clap::Args;
use client::{Cluster, Tail};
use operations::duration::parse_interval;
use operations::listed;
use reactor::join_all;
use serde_json::{Value, json};

use crate::CliError;
use crate::output::{self, Table};
use crate::target::Target;

const ASK_EVERY: Duration = Duration::from_millis(200);
const NOTE_EVERY: Duration = Duration::from_secs(10);

#[derive(Debug, Args)]
pub struct Upload {
    /// Wait at most so long, like 90s or 2h. Then say what the bucket still lacks.
    #[arg(long, value_name = "DURATION", value_parser = parse_interval, default_value = "10m")]
    wait: Duration,
    #[command(flatten)]
    target: Target,
}

/// The sum of the brokers' answers.
#[derive(Default)]
struct Progress {
    broker_count: usize,
    partition_count: usize,
    uploaded_count: usize,
    grown_count: usize,
    missing: BTreeSet<Tail>,
    /// Brokers that have not finished, with the reason.
    late_brokers: BTreeMap<i32, String>,
    local_topic_count: usize,
    local_topics: Vec<String>,
}

impl Upload {
    pub fn run(self) -> Result<(), CliError> {
        let progress = self.target.run(async |cluster| self.follow(&cluster).await)?;
        if progress.grown_count > 0 {
            output::warn(&format!(
                "{} partitions have newer records by now: stop their producers, and run this again",
                progress.grown_count
            ));
        }
        output::emit(self.target.json, || progress.to_json(), || progress.to_text());
        match progress.failed_count() {
            0 => Ok(()),
            failed => Err(CliError::Some {
                failed,
                total: progress.partition_count + progress.broker_count,
                what: "uploads and backups",
            }),
        }
    }

    async fn follow(&self, cluster: &Cluster) -> Result<Progress, CliError> {
        let began = reactor::now();
        let (mut begun, mut noted_at) = (BTreeSet::new(), began);
        let mut is_first_round = true;
        loop {
            let mut progress = ask(cluster, &mut begun).await?;
            let now = reactor::now();
            let has_expired = now.saturating_since(began) >= self.wait;
            // A restore takes offsets only if all brokers have saved their log ends after them. The second round does that.
            if is_first_round && progress.late_brokers.is_empty() {
                if has_expired {
                    let reason = "it has not saved its log ends after the backups of offsets";
                    progress.late_brokers = begun.iter().map(|id| (*id, reason.to_owned())).collect();
                    return Ok(progress);
                }
                is_first_round = false;
                begun.clear();
                continue;
            }
            if progress.failed_count() == 0 || has_expired {
                return Ok(progress);
            }
            if now.saturating_since(noted_at) >= NOTE_EVERY {
                output::note(&format!("ringlog: waiting: {}", progress.summary()));
                noted_at = now;
            }
            reactor::sleep(ASK_EVERY).await;
        }
    }
}

/// Asks all live brokers. `begun` has those that have answered before.
async fn ask(cluster: &Cluster, begun: &mut BTreeSet<i32>) -> Result<Progress, CliError> {
    cluster.metadata(Some(&[])).await?;
    let brokers: Vec<i32> = cluster.brokers().into_keys().collect();
    let answers = join_all(brokers.iter().map(|id| cluster.upload(*id, !begun.contains(id)))).await;
    let mut progress = Progress {
        broker_count: brokers.len(),
        ..Progress::default()
    };
    for (id, answer) in brokers.into_iter().zip(answers) {
        match answer {
            Ok(Some(upload)) => {
                begun.insert(id);
                progress.add(id, upload);
            }
            Err(error) if error.is_retriable() => drop(progress.late_brokers.insert(id, error.to_string())),
            Err(error) if error.code() != Some(types::ErrorCode::InvalidRequest) => return Err(error.into()),
            Ok(None) | Err(_) => {
                return Err(CliError::Bucket(format!(
                    "broker {id} has no ringlog.remote.url, or its version lacks this command"
                )));
            }
        }
    }
    Ok(progress)
}

impl Progress {
    fn add(&mut self, broker: i32, upload: client::Upload) {
        self.partition_count = self.partition_count.max(upload.partition_count);
        self.uploaded_count += upload.uploaded_count;
        self.grown_count += upload.grown_count;
        self.missing.extend(upload.missing);
        if upload.local_topic_count > self.local_topic_count {
            (self.local_topic_count, self.local_topics) = (upload.local_topic_count, upload.local_topics);
        }
        if !upload.has_backups {
            let cause = upload
                .backup_problem
                .map_or(String::new(), |problem| format!(": {problem}"));
            let reason = format!("its backups of metadata and offsets are not written{cause}");
            self.late_brokers.insert(broker, reason);
        } else if !upload.is_counted {
            self.late_brokers
                .insert(broker, "it has not looked at its partitions yet".to_owned());
        }
    }

    /// During an election two brokers may count a partition, or none. So both the names and the numbers must be complete.
    fn failed_count(&self) -> usize {
        let lacking_count = self.partition_count.saturating_sub(self.uploaded_count);
        lacking_count.max(self.missing.len()) + self.late_brokers.len()
    }

    fn summary(&self) -> String {
        let backups = if self.late_brokers.is_empty() {
            "are"
        } else {
            "are not"
        };
        format!(
            "{} of {} partitions are uploaded; metadata and offsets {backups} backed up",
            self.uploaded_count, self.partition_count
        )
    }

    fn missing_table(&self) -> Table {
        let mut table = Table::new(["TOPIC", "PARTITION", "FROM", "BELOW", "CAUSE"]);
        for tail in &self.missing {
            table.row([
                json!(tail.topic),
                json!(tail.partition),
                json!(tail.from),
                json!(tail.below),
                json!(tail.cause),
            ]);
        }
        table
    }

    fn broker_table(&self) -> Table {
        let mut table = Table::new(["BROKER", "CAUSE"]);
        for (broker, cause) in &self.late_brokers {
            table.row([json!(broker), json!(cause)]);
        }
        table
    }

    fn to_json(&self) -> Value {
        json!({
            "complete": self.failed_count() == 0,
            "partitions": self.partition_count,
            "uploaded": self.uploaded_count,
            "grown": self.grown_count,
            "missing": self.missing_table().to_json(),
            "late_brokers": self.broker_table().to_json(),
            "local_topic_count": self.local_topic_count,
            "local_topics": self.local_topics,
        })
    }

    fn to_text(&self) -> String {
        let mut parts = vec![self.summary()];
        let tables = [self.missing_table(), self.broker_table()];
        parts.extend(
            tables
                .iter()
                .filter(|table| !table.is_empty())
                .map(Table::to_string),
        );
        if self.local_topic_count > 0 {
            let names = match self.local_topics.len() == self.local_topic_count {
                true => listed("topic", &self.local_topics),
                false => format!("{} topics", self.local_topic_count),
            };
            parts.push(format!(
                "the bucket gets no records of {names}: a restore creates such topics empty"
            ));
        }
        parts.join("\n")
    }
}
