//! `ringlog topic describe`.

use clap::Args;
use client::{AddedReplicas, Cluster, DescribedTopic, Partition, Topic};
use config::MinInsync;
use operations::topic::describe::{COLUMNS, cells, configs, mark, partitions, tiers, to_json};
use serde_json::json;

use crate::CliError;
use crate::output::{self, Table};
use crate::request::request;
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Describe {
    /// Topics to describe. By default, all topics.
    #[arg(value_name = "TOPIC")]
    topics: Vec<String>,
    #[command(flatten)]
    filter: Filter,
    #[command(flatten)]
    target: Target,
}

/// Selects unhealthy partitions instead of topics. A partition is shown if it matches any of the flags.
#[derive(Debug, Clone, Copy, Args)]
struct Filter {
    /// Only partitions with replicas that are out of sync, other than those that a reassignment is adding.
    #[arg(long)]
    under_replicated_partitions: bool,
    /// Only partitions without a leader, or whose leader cannot be reached or has lost their log directory.
    #[arg(long)]
    unavailable_partitions: bool,
    /// Only partitions with exactly min.insync.replicas replicas in sync.
    #[arg(long)]
    at_min_isr_partitions: bool,
    /// Only partitions with fewer than min.insync.replicas replicas in sync.
    #[arg(long)]
    under_min_isr_partitions: bool,
}

impl Filter {
    fn is_any(self) -> bool {
        self.under_replicated_partitions
            || self.unavailable_partitions
            || self.at_min_isr_partitions
            || self.under_min_isr_partitions
    }

    /// As in Kafka's tool, `minimum` is the configured value, also for a partition with fewer replicas.
    fn matches(
        self,
        added: &AddedReplicas,
        topic: &Topic,
        partition: &Partition,
        minimum: MinInsync,
    ) -> bool {
        let minimum = minimum.among(added.original_replicas(topic, partition).count());
        let in_sync = partition.isr.len();
        (self.under_replicated_partitions && added.lacks_replica(topic, partition))
            || (self.unavailable_partitions && !partition.is_available())
            || (self.at_min_isr_partitions && in_sync == minimum)
            || (self.under_min_isr_partitions && in_sync < minimum)
    }
}

request!(Describe => topic::Describe { topics });

impl Describe {
    pub fn run(self) -> Result<(), CliError> {
        let request = self.request();
        let (topics, unhealthy, stale) = self.target.run(async |cluster| {
            let topics = request.describe(&cluster).await?;
            let unhealthy = match self.filter.is_any() {
                true => Some(unhealthy_partitions(&cluster, &topics, self.filter).await),
                false => None,
            };
            Ok((topics, unhealthy, cluster.stale_metadata().await))
        })?;
        self.print(&topics, unhealthy);
        stale.iter().for_each(|warning| output::warn(warning));
        Ok(())
    }

    fn print(&self, topics: &[DescribedTopic], unhealthy: Option<Table>) {
        let Some(table) = unhealthy else {
            output::emit(
                self.target.json,
                || topics.iter().map(to_json).collect(),
                || topics.iter().map(to_text).collect::<Vec<_>>().join("\n\n"),
            );
            return;
        };
        self.target
            .print(table.into(), |table: &Table| match table.is_empty() {
                true => String::new(),
                false => table.to_string(),
            });
    }
}

fn to_text(described: &DescribedTopic) -> String {
    let mut text = format!(
        "topic {}  id {}  partitions {}",
        described.topic.name,
        engine::format::partition_metadata::to_base64(described.topic.id),
        described.topic.partitions.len()
    );
    if let Some(mark) = mark(described) {
        let role = operations::mirror::text::mark(&mark);
        text.push_str(&format!("\n  {}", types::printable::line(&role)));
    }
    for (name, value) in configs(described) {
        text.push_str(&format!("\n  {name}={}", types::printable::line(value)));
    }
    text.push_str(&format!("\n{}", partitions(described)));
    if !described.tiers.is_empty() {
        text.push_str(&format!("\n{}", tiers(described)));
    }
    text
}

/// The selected partitions of all topics.
async fn unhealthy_partitions(cluster: &Cluster, described: &[DescribedTopic], filter: Filter) -> Table {
    let mut topics: Vec<Topic> = described.iter().map(|one| one.topic.clone()).collect();
    let added = cluster.added_replicas(&mut topics).await;
    let mut columns = vec!["TOPIC"];
    columns.extend(COLUMNS);
    let mut table = Table::new(columns);
    for (topic, described) in topics.iter().zip(described) {
        let minimum = described.min_insync_replicas;
        let partitions = topic.partitions.iter();
        for partition in partitions.filter(|partition| filter.matches(&added, topic, partition, minimum)) {
            let mut row = vec![json!(topic.name)];
            row.extend(cells(partition));
            table.row(row);
        }
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unhealthy_partitions_are_selected_by_kind() {
        // After a failure, an operator looks for these partitions. If the command missed one, a user would
        // find it.
        let none = Filter {
            under_replicated_partitions: false,
            unavailable_partitions: false,
            at_min_isr_partitions: false,
            under_min_isr_partitions: false,
        };
        let topic = Topic {
            name: "t".to_owned(),
            id: uuid::Uuid::nil(),
            is_internal: false,
            partitions: Vec::new(),
        };
        let selected = |replicas: &[i32], adding: &[i32], leader, isr: &[i32]| {
            let added = AddedReplicas([("t".to_owned(), [(0, adding.to_vec())].into())].into());
            let partition = Partition {
                index: 0,
                leader,
                leader_epoch: 0,
                replicas: replicas.to_vec(),
                isr: isr.to_vec(),
                offline: Vec::new(),
            };
            let filter = [
                Filter {
                    under_replicated_partitions: true,
                    ..none
                },
                Filter {
                    unavailable_partitions: true,
                    ..none
                },
                Filter {
                    at_min_isr_partitions: true,
                    ..none
                },
                Filter {
                    under_min_isr_partitions: true,
                    ..none
                },
            ];
            filter.map(|filter| filter.matches(&added, &topic, &partition, MinInsync::Set(2)))
        };
        let kinds = |leader, isr: &[i32]| selected(&[1, 2, 3], &[], leader, isr);
        assert_eq!(kinds(1, &[1, 2, 3]), [false, false, false, false]);
        assert_eq!(kinds(1, &[1, 2]), [true, false, true, false]);
        assert_eq!(kinds(1, &[1]), [true, false, false, true]);
        assert_eq!(kinds(-1, &[1]), [true, true, false, true]);
        assert_eq!(selected(&[1], &[], 1, &[1]), [false, false, false, true]);
        assert_eq!(selected(&[1, 2], &[2], 1, &[1]), [false, false, false, true]);
        assert_eq!(selected(&[1, 2, 3], &[3], 1, &[1]), [true, false, false, true]);
        assert!(!none.is_any());
    }
}
