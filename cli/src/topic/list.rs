//! `ringlog topic list`.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use clap::{Args, ValueEnum};
use client::{Cluster, Rate, Sample, Size, Topic, Usage};
use serde_json::{Value, json};

use crate::CliError;
use crate::invocation::{Answer, needs_terminal};
use crate::output::{Table, View, Watch, number};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct List {
    /// Also show internal topics.
    #[arg(long)]
    internal: bool,
    /// Also show the bytes of one copy (SIZE) and of all replicas (ON DISK).
    #[arg(long)]
    sizes: bool,
    /// Also show sizes, and the records and bytes that arrive in a second. Measures for one --interval.
    #[arg(long)]
    rates: bool,
    /// The order of the topics: by name, or the largest number first. Adds the columns that it needs.
    #[arg(long, value_name = "KEY", default_value = "name")]
    sort: Sort,
    #[command(flatten)]
    watch: Watch,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Sort {
    Name,
    Partitions,
    Size,
    Rate,
}

struct Listing {
    table: Table,
    /// Partitions that the sizes lack.
    unknown_count: usize,
}

impl List {
    pub fn run(self) -> Result<(), CliError> {
        self.target.run(async |cluster| {
            let mut sample = None;
            if self.has_rates() {
                sample = Some(cluster.sample().await?);
                reactor::sleep(self.watch.interval).await;
            }
            let look = async || Ok(self.view(&self.look(&cluster, sample.as_mut()).await?));
            self.watch.run(look).await
        })
    }

    fn has_rates(&self) -> bool {
        self.rates || self.sort == Sort::Rate
    }

    async fn look(&self, cluster: &Cluster, sample: Option<&mut Sample>) -> Result<Listing, CliError> {
        Ok(if let Some(sample) = sample {
            let rates = cluster.rates(sample).await?;
            self.listing(&sample.usage.topics, Some(&sample.usage), Some(&rates))
        } else if self.sizes || self.sort == Sort::Size {
            let usage = cluster.usage().await?;
            self.listing(&usage.topics, Some(&usage), None)
        } else {
            self.listing(&cluster.topics(None).await?, None, None)
        })
    }

    fn listing(
        &self,
        topics: &[Topic],
        usage: Option<&Usage>,
        rates: Option<&BTreeMap<String, Rate>>,
    ) -> Listing {
        let shown = topics.iter().filter(|topic| self.internal || !topic.is_internal);
        let rows = shown.map(|topic| {
            let size = usage.map(|usage| usage.size(topic));
            let rate = rates.and_then(|rates| rates.get(&topic.name).copied());
            (topic, size.unwrap_or_default(), rate.unwrap_or_default())
        });
        let mut rows: Vec<(&Topic, Size, Rate)> = rows.collect();
        // Equal topics stay in the order of their names.
        rows.sort_by_key(|(topic, size, rate)| {
            Reverse(match self.sort {
                Sort::Name => 0,
                Sort::Partitions => topic.partitions.len() as u64,
                Sort::Size => size.bytes,
                Sort::Rate => rate.bytes_per_second.ceil() as u64,
            })
        });
        let mut columns = vec!["TOPIC", "PARTITIONS", "REPLICAS"];
        columns.extend(usage.iter().flat_map(|_| ["SIZE", "ON DISK"]));
        columns.extend(rates.iter().flat_map(|_| ["RECORDS/S", "BYTES/S"]));
        columns.push("ID");
        let mut table = Table::new(columns)
            .with_unit(&["SIZE", "ON DISK", "BYTES/S"], number::bytes)
            .with_unit(&["RECORDS/S"], number::grouped);
        for (topic, size, rate) in &rows {
            let mut row = vec![
                json!(topic.name),
                json!(topic.partitions.len()),
                json!(topic.replication_factor()),
            ];
            if usage.is_some() {
                let is_known = size.unknown_count < topic.partitions.len();
                row.extend([size.bytes, size.replicas_bytes].map(|bytes| json!(is_known.then_some(bytes))));
            }
            if rates.is_some() {
                // Rounded up, so that 0 means no record at all.
                row.extend(
                    [rate.records_per_second, rate.bytes_per_second].map(|rate| json!(rate.ceil() as u64)),
                );
            }
            row.push(json!(engine::log::partition_metadata::to_base64(topic.id)));
            table.row(row);
        }
        let unknown_count = rows.iter().map(|(_, size, _)| size.unknown_count).sum();
        Listing { table, unknown_count }
    }

    fn view(&self, listing: &Listing) -> View {
        let mut view = View::table(&listing.table, self.target.json);
        let unknown = listing.unknown_count;
        if unknown > 0 {
            view.warn(format!(
                "the sizes lack partitions without a replica on a live broker: {unknown}"
            ));
        }
        view
    }
}

impl Answer for List {
    async fn answer(self, cluster: &Cluster) -> Result<Value, CliError> {
        if self.has_rates() || self.watch.watch {
            return Err(needs_terminal());
        }
        Ok(self.look(cluster, None).await?.table.to_json())
    }
}
