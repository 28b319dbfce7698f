//! `ringlog group lag`.

use std::cmp::Reverse;

use clap::{Args, ValueEnum};
use client::{Cluster, Lags, ListedGroup, PartitionLag};
use serde_json::{Value, json};

use crate::CliError;
use crate::invocation::Answer;
use crate::output::{Style, Table, View, Watch, number};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Lag {
    #[arg(value_name = "GROUP")]
    groups: Vec<String>,
    /// All groups that read topics, as without a GROUP.
    #[arg(long, conflicts_with = "groups")]
    all: bool,
    /// Only the lag in this topic, and only the groups that have offsets of it.
    #[arg(long, value_name = "TOPIC")]
    topic: Option<String>,
    /// The unit that a row sums up. By default a partition if groups are named, and otherwise a group.
    #[arg(long, value_name = "ROW")]
    by: Option<By>,
    /// The order of the rows: the largest lag first, or by name.
    #[arg(long, value_name = "KEY", default_value = "lag")]
    sort: Sort,
    #[command(flatten)]
    watch: Watch,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum By {
    Group,
    Topic,
    Partition,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Sort {
    Lag,
    Name,
}

struct Report {
    table: Table,
    total: u64,
    /// Partitions whose lag is unknown.
    unknown_count: usize,
    lacks_coordinator: bool,
}

impl Lag {
    pub fn run(self) -> Result<(), CliError> {
        self.target.run(async |cluster| {
            let look = async || Ok(self.report(&cluster).await?.view(self.target.json));
            self.watch.run(look).await
        })
    }

    async fn report(&self, cluster: &Cluster) -> Result<Report, CliError> {
        let mut lags = cluster.lags(&self.groups).await?;
        if let Some(topic) = &self.topic {
            lags.groups.retain_mut(|group| {
                group.partitions.retain(|partition| partition.topic == *topic);
                !group.partitions.is_empty()
            });
        }
        let by = self.by.unwrap_or(if self.groups.is_empty() {
            By::Group
        } else {
            By::Partition
        });
        let mut rows = rows(&lags, by);
        if self.sort == Sort::Lag {
            rows.sort_by_cached_key(|(_, partitions)| Reverse(sum(partitions)));
        }
        let table = table(&rows, by);
        let total = rows
            .iter()
            .filter_map(|(_, partitions)| sum(partitions))
            .fold(0, u64::saturating_add);
        let partitions = lags.groups.iter().flat_map(|group| &group.partitions);
        Ok(Report {
            table,
            total,
            unknown_count: partitions.filter(|partition| partition.lag.is_none()).count(),
            lacks_coordinator: lags.lacks_coordinator,
        })
    }
}

impl Answer for Lag {
    async fn answer(self, cluster: &Cluster) -> Result<Value, CliError> {
        Ok(self.report(cluster).await?.to_json())
    }
}

impl Report {
    fn is_complete(&self) -> bool {
        self.unknown_count == 0 && !self.lacks_coordinator
    }

    fn to_json(&self) -> Value {
        json!({"total_lag": self.total, "complete": self.is_complete(), "rows": self.table.to_json()})
    }

    fn view(&self, is_json: bool) -> View {
        let unknown = self.unknown_count;
        let mut view = if is_json {
            View::json(&self.to_json())
        } else {
            let mut view = View::table(&self.table, false);
            let bound = if self.is_complete() { "" } else { "at least " };
            let total = format!("total lag {bound}{}", view.number(self.total, number::grouped));
            view.line(&[]);
            view.line(&[(Style::Heading, &total)]);
            view
        };
        if unknown > 0 {
            view.warn(format!("the lag lacks partitions without a leader: {unknown}"));
        }
        if self.lacks_coordinator {
            view.warn("groups may be missing: a partition of __consumer_offsets has no leader".to_owned());
        }
        view
    }
}

/// A group with the partitions that one row sums up.
type Row<'a> = (&'a ListedGroup, &'a [PartitionLag]);

fn rows(lags: &Lags, by: By) -> Vec<Row<'_>> {
    let mut rows = Vec::new();
    for found in &lags.groups {
        // A group without offsets gets a row, too.
        if by == By::Group || found.partitions.is_empty() {
            rows.push((&found.group, &found.partitions[..]));
        } else {
            let parts = found
                .partitions
                .chunk_by(|one, next| by == By::Topic && one.topic == next.topic);
            rows.extend(parts.map(|partitions| (&found.group, partitions)));
        }
    }
    rows
}

/// `None` if no lag is known. An offset beyond the end of one partition does not make up for the lag of another.
fn sum(partitions: &[PartitionLag]) -> Option<u64> {
    let lags = partitions.iter().filter_map(|partition| partition.lag);
    lags.map(|lag| lag.max(0).cast_unsigned())
        .reduce(u64::saturating_add)
}

fn table(rows: &[Row<'_>], by: By) -> Table {
    let columns = match by {
        By::Group => vec!["GROUP", "STATE", "TOPICS", "PARTITIONS", "LAG"],
        By::Topic => vec!["GROUP", "STATE", "TOPIC", "PARTITIONS", "LAG"],
        By::Partition => vec!["GROUP", "STATE", "TOPIC", "PARTITION", "OFFSET", "END", "LAG"],
    };
    let mut table = Table::new(columns).with_unit(&["LAG"], number::grouped);
    for (group, partitions) in rows {
        let (first, lag) = (partitions.first(), sum(partitions));
        let topic = json!(first.map(|first| &first.topic));
        let mut row = vec![json!(group.id), json!(group.state)];
        match by {
            By::Group => {
                let topics = partitions.chunk_by(|one, next| one.topic == next.topic);
                row.extend([json!(topics.count()), json!(partitions.len()), json!(lag)]);
            }
            By::Topic => row.extend([topic, json!(partitions.len()), json!(lag)]),
            By::Partition => row.extend([
                topic,
                json!(first.map(|first| first.partition)),
                json!(first.and_then(|first| Some(first.committed.as_ref()?.offset))),
                json!(first.and_then(|first| first.end)),
                json!(first.and_then(|first| first.lag)),
            ]),
        }
        table.row(row);
        match lag {
            None => {}
            Some(0) => table.style("LAG", Style::Good),
            // No member works on it.
            Some(_) if group.state == "Empty" => table.style("LAG", Style::Bad),
            Some(_) => table.style("LAG", Style::Warning),
        }
    }
    table
}
