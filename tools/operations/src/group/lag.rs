//! `ringlog group lag`.

use std::cmp::Reverse;

use client::{Cluster, Lags, ListedGroup, PartitionLag, TimeLags};
use net::lag::Lookup;
use serde_json::json;

use crate::{Answer, Error, OPERAND, Style, Table, choice, listed, number, request};

request! {
    #[derive(Default)]
    pub struct Lag: "group lag" -> Report {
        /// Empty: all groups that read topics.
        groups: Vec<String> => OPERAND,
        topic: Option<String> => "topic",
        by: Option<By> => "by",
        /// `None`: by lag.
        sort: Option<Sort> => "sort",
        open_logs: bool => "open-logs",
    }
}

choice! { pub enum By { Group = "group", Topic = "topic", Partition = "partition" } }
choice! { pub enum Sort { Lag = "lag", Time = "time", Name = "name" } }

pub struct Report {
    pub table: Table,
    pub total: u64,
    /// Partitions whose lag is unknown.
    unknown_count: usize,
    /// Partitions with records, but without a commit.
    uncommitted_count: usize,
    /// Partitions with lag whose leader has told no time.
    unanswered_count: usize,
    /// Partitions with lag whose leader knows no time, or only a lower bound.
    untimed_count: usize,
    /// Groups that also read topics which the user may not describe.
    hiding_groups: Vec<String>,
    lacks_coordinator: bool,
}

impl Lag {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Report>, Error> {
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
        let partitions = lags.groups.iter().flat_map(|group| &group.partitions);
        let lookup = if self.open_logs {
            Lookup::AllLogs
        } else {
            Lookup::OpenLogs
        };
        let times = cluster.time_lags(partitions.clone(), lookup).await;
        let now_ms = reactor::wall_ms();
        let age_ms = |partitions: &[PartitionLag]| time_lag_ms(partitions, &times, now_ms);
        let mut rows = rows(&lags, by);
        rows.sort_by_cached_key(|(_, partitions)| {
            Reverse(match self.sort.unwrap_or(Sort::Lag) {
                Sort::Lag => sum(partitions),
                Sort::Time => age_ms(partitions),
                Sort::Name => None,
            })
        });
        let table = table(&rows, by, &age_ms);
        let total = rows
            .iter()
            .filter_map(|(_, partitions)| sum(partitions))
            .fold(0, u64::saturating_add);
        let is_untimed = |partition: &&PartitionLag| {
            partition.lag.is_some() && times.of(partition).is_partial && !times.is_unanswered(partition)
        };
        let is_uncommitted =
            |partition: &&PartitionLag| partition.committed.is_none() && partition.lag > Some(0);
        // The lag in one topic lacks nothing of the others.
        let hiding = lags
            .groups
            .iter()
            .filter(|found| found.has_hidden_topics && self.topic.is_none());
        let report = Report {
            table,
            total,
            uncommitted_count: partitions.clone().filter(is_uncommitted).count(),
            unanswered_count: partitions
                .clone()
                .filter(|partition| times.is_unanswered(partition))
                .count(),
            untimed_count: partitions.clone().filter(is_untimed).count(),
            hiding_groups: hiding.map(|found| found.group.id.clone()).collect(),
            unknown_count: partitions.filter(|partition| partition.lag.is_none()).count(),
            lacks_coordinator: lags.lacks_coordinator,
        };
        let json = json!({
            "total_lag": total,
            "complete": report.is_complete(),
            "time_lag_complete": report.is_complete() && report.unanswered_count + report.untimed_count == 0,
            "uncommitted_partitions": report.uncommitted_count,
            "rows": report.table.to_json(),
        });
        let warnings = report.warnings();
        Ok(Answer::new(json, report).warning(warnings))
    }
}

impl Report {
    pub fn is_complete(&self) -> bool {
        self.unknown_count == 0 && !self.lacks_coordinator && self.hiding_groups.is_empty()
    }

    fn warnings(&self) -> Vec<String> {
        let (unknown, uncommitted) = (self.unknown_count, self.uncommitted_count);
        let mut warnings = Vec::new();
        if uncommitted > 0 {
            warnings.push(format!(
                "partitions without a committed offset count from their first record: {uncommitted}"
            ));
        }
        if unknown > 0 {
            warnings.push(format!("the lag lacks partitions without a leader: {unknown}"));
        }
        if self.unanswered_count > 0 {
            warnings.push(format!(
                "the time lag lacks partitions whose leader has not told it (Kafka cannot): {}",
                self.unanswered_count
            ));
        }
        if self.untimed_count > 0 {
            warnings.push(format!(
                "the time lag may be too low for partitions whose log is closed (see --open-logs), or whose next record is in object \
                 storage or has no timestamp: {}",
                self.untimed_count
            ));
        }
        if !self.hiding_groups.is_empty() {
            let groups = listed("group", &self.hiding_groups);
            warnings.push(format!(
                "the lag of {groups} is incomplete: it needs DESCRIBE on all topics that the members read"
            ));
        }
        if self.lacks_coordinator {
            warnings
                .push("groups may be missing: a partition of __consumer_offsets has no leader".to_owned());
        }
        warnings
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

/// The age of the oldest unread record. `None` if none is known.
fn time_lag_ms(partitions: &[PartitionLag], times: &TimeLags, now_ms: i64) -> Option<u64> {
    sum(partitions).and(times.oldest(partitions).age_ms(now_ms))
}

fn table(rows: &[Row<'_>], by: By, age_ms: &dyn Fn(&[PartitionLag]) -> Option<u64>) -> Table {
    let mut columns = match by {
        By::Group => vec!["GROUP", "STATE", "TOPICS", "PARTITIONS", "LAG"],
        By::Topic => vec!["GROUP", "STATE", "TOPIC", "PARTITIONS", "LAG"],
        By::Partition => vec!["GROUP", "STATE", "TOPIC", "PARTITION", "OFFSET", "END", "LAG"],
    };
    columns.push("TIME LAG");
    let mut table = Table::new(columns)
        .with_unit(&["LAG"], number::grouped)
        .with_unit(&["TIME LAG"], number::age)
        .with_key("TIME LAG", "time_lag_ms");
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
        row.push(json!(age_ms(partitions)));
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
