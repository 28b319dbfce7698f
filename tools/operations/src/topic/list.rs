//! `ringlog topic list`.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use client::{Cluster, Rate, Size, Topic, Usage};
use serde_json::json;
use types::LeanSort;

use crate::mirror::read_only_topics;
use crate::{Answer, Error, Table, choice, number, request};

request! {
    #[derive(Default)]
    pub struct List: "topic list" -> Listing {
        internal: bool => "internal",
        sizes: bool => "sizes",
        /// `None`: by name.
        sort: Option<Sort> => "sort",
    }
}

choice! { pub enum Sort { Name = "name", Partitions = "partitions", Size = "size", Rate = "rate" } }

pub struct Listing {
    pub table: Table,
    /// Partitions that the sizes lack.
    pub unknown_count: usize,
}

impl List {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Listing>, Error> {
        let listing = if self.sizes || self.sort == Some(Sort::Size) {
            let usage = cluster.usage().await?;
            self.listing(cluster, &usage.topics, Some(&usage), None).await
        } else {
            let topics = cluster.topics(None).await?;
            self.listing(cluster, &topics, None, None).await
        };
        Ok(Answer::new(listing.table.to_json(), listing))
    }

    /// Rates need two looks at the cluster, so the caller measures them.
    pub async fn listing(
        &self,
        cluster: &Cluster,
        topics: &[Topic],
        usage: Option<&Usage>,
        rates: Option<&BTreeMap<String, Rate>>,
    ) -> Listing {
        // Kafka has no mirrors, and a broker that hangs must not hold up the list. Boxed, because the compiler limits the depth of types.
        let links = reactor::timeout(cluster.broker_timeout(), Box::pin(read_only_topics(cluster))).await;
        let links = links.ok().and_then(Result::ok).unwrap_or_default();
        let shown = topics.iter().filter(|topic| self.internal || !topic.is_internal);
        let rows = shown.map(|topic| {
            let size = usage.map(|usage| usage.size(topic));
            let rate = rates.and_then(|rates| rates.get(&topic.name).copied());
            (topic, size.unwrap_or_default(), rate.unwrap_or_default())
        });
        let mut rows: Vec<(&Topic, Size, Rate)> = rows.collect();
        // Equal topics stay in the order of their names.
        rows.lean_sort_by_key(|(topic, size, rate)| {
            Reverse(match self.sort.unwrap_or(Sort::Name) {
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
        columns.extend((!links.is_empty()).then_some("MIRROR"));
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
            row.push(json!(engine::format::partition_metadata::to_base64(topic.id)));
            row.extend(links.get(&topic.name).map(|link| json!(link)));
            table.row(row);
        }
        let unknown_count = rows.iter().map(|(_, size, _)| size.unknown_count).sum();
        Listing { table, unknown_count }
    }
}
