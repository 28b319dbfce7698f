//! `ringlog reassign --status`: the load of each broker, the progress of the moves, and the throttles.

use std::collections::BTreeMap;

use client::{AskError, Cluster, Topic};
use futures_util::future::{join, join_all};
use serde_json::{Value, json};

use super::observe::{self, Sizes};
use super::ongoing::{self, Key, Ongoing};
use super::throttle;
use crate::output::{Table, number};

pub struct Status {
    brokers: BTreeMap<i32, Broker>,
    moves: BTreeMap<Key, Ongoing>,
    throttled_topics: Vec<String>,
    /// Partitions whose first replica is in sync and does not lead.
    electable_count: usize,
}

#[derive(Default)]
struct Broker {
    rack: Option<String>,
    is_up: bool,
    replica_count: usize,
    leader_count: usize,
    /// `None`: the broker has not answered.
    sizes: Option<Sizes>,
    throttle: Option<u64>,
}

impl Status {
    /// A broker that does not answer soon is listed without its bytes and its throttle.
    pub async fn ask(cluster: &Cluster) -> Result<Status, AskError> {
        let moves = ongoing::ongoing(cluster, None).await?;
        let topics = cluster.topics(None).await?;
        let throttled_topics = throttle::throttled_topics(cluster, &topics).await?;
        let up = cluster.metadata(Some(&[])).await?.brokers;
        let asked = up.iter().map(|broker| async move {
            let id = broker.node_id.0;
            let rack = broker.rack.as_ref().map(|rack| rack.to_string());
            (id, Broker::ask(cluster, id, rack).await)
        });
        let mut status = Status {
            brokers: join_all(asked).await.into_iter().collect(),
            moves,
            throttled_topics,
            electable_count: 0,
        };
        status.count(&topics);
        Ok(status)
    }

    /// Also adds the brokers that are down and still have replicas.
    fn count(&mut self, topics: &[Topic]) {
        for topic in topics {
            for partition in &topic.partitions {
                for id in &partition.replicas {
                    let broker = self.brokers.entry(*id).or_default();
                    broker.replica_count += 1;
                    broker.leader_count += usize::from(partition.leader == *id);
                }
                let can_lead = |id: &i32| *id != partition.leader && partition.isr.contains(id);
                let is_electable = partition.replicas.first().is_some_and(can_lead)
                    && !self.moves.contains_key(&(topic.name.clone(), partition.index));
                self.electable_count += usize::from(is_electable);
            }
        }
    }

    pub fn json(&self) -> Value {
        json!({
            "brokers": self.brokers_table().to_json(),
            "moves": self.moves_table().to_json(),
            "throttled_topics": self.throttled_topics,
            "electable_partitions": self.electable_count,
        })
    }

    pub fn text(&self) -> String {
        let mut parts = vec![self.brokers_table().to_string()];
        parts.push(match self.moves.is_empty() {
            true => "no moves in progress".to_owned(),
            false => self.moves_table().to_string(),
        });
        if !self.throttled_topics.is_empty() {
            parts.push(format!("throttled topics: {}", self.throttled_topics.join(", ")));
        }
        if self.electable_count > 0 {
            let count = self.electable_count;
            parts.push(format!(
                "{count} partitions are not led by their preferred leader"
            ));
        }
        parts.join("\n\n")
    }

    fn brokers_table(&self) -> Table {
        let columns = ["BROKER", "RACK", "UP", "BYTES", "REPLICAS", "LEADERS", "THROTTLE"];
        let mut table = Table::new(columns).with_unit(&["BYTES", "THROTTLE"], number::bytes);
        for (id, broker) in &self.brokers {
            table.row([
                json!(id),
                json!(broker.rack),
                json!(broker.is_up),
                json!(broker.sizes.as_ref().map(|sizes| sizes.values().sum::<u64>())),
                json!(broker.replica_count),
                json!(broker.leader_count),
                json!(broker.throttle),
            ]);
        }
        table
    }

    fn moves_table(&self) -> Table {
        let columns = [
            "TOPIC",
            "PARTITION",
            "REPLICAS",
            "ADDING",
            "REMOVING",
            "COPIED",
            "COPY",
        ];
        let mut table = Table::new(columns).with_unit(&["COPIED", "COPY"], number::bytes);
        for (key, moving) in &self.moves {
            let size_on = |id: &i32| self.brokers.get(id)?.sizes.as_ref()?.get(key).copied();
            let sources = moving.replicas.iter().filter(|id| !moving.adding.contains(id));
            let size = sources.filter_map(size_on).max();
            // The brokers answer at different moments, so a copy can seem larger than its source.
            let copied = |size: u64| {
                let copies = moving.adding.iter().filter_map(size_on);
                copies.map(|copy| copy.min(size)).sum::<u64>()
            };
            table.row([
                json!(key.0),
                json!(key.1),
                json!(moving.replicas),
                json!(moving.adding),
                json!(moving.removing),
                json!(size.map(copied)),
                json!(size.map(|size| size * moving.adding.len() as u64)),
            ]);
        }
        table
    }
}

impl Broker {
    async fn ask(cluster: &Cluster, id: i32, rack: Option<String>) -> Broker {
        let (sizes, throttle) = join(observe::sizes_on(cluster, id), throttle::rate(cluster, id)).await;
        Broker {
            rack,
            is_up: true,
            sizes: sizes.ok(),
            throttle: throttle.unwrap_or_default(),
            ..Broker::default()
        }
    }
}
