//! `ringlog reassign --verify`: the state of moves. Removes the throttles when all moves are done.

use std::collections::BTreeMap;

use balancer::assignment::Assignment;
use client::{AskError, Cluster};
use serde_json::json;

use super::ongoing::{self, Key, Ongoing};
use super::throttle;
use crate::{Answer, Error, Parsed, Table, request};

request! {
    #[derive(Default)]
    pub struct Verify: "reassign --verify" -> Verified {
        /// `None`: all moves.
        from: Option<Parsed<Vec<Assignment>>> => "from",
    }
}

pub struct Verified {
    pub table: Table,
    pub is_done: bool,
}

impl Verify {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Verified>, Error> {
        let ongoing = ongoing::ongoing(cluster, None).await?;
        let table = match &self.from {
            None => ongoing_table(&ongoing),
            Some(assignments) => states_table(cluster, assignments).await?,
        };
        let is_done = ongoing.is_empty();
        if is_done {
            throttle::clear(cluster).await?;
        }
        let json = json!({"partitions": table.to_json(), "done": is_done});
        Ok(Answer::new(json, Verified { table, is_done }))
    }
}

fn ongoing_table(ongoing: &BTreeMap<Key, Ongoing>) -> Table {
    let mut table = Table::new(["TOPIC", "PARTITION", "REPLICAS", "ADDING", "REMOVING"]);
    for ((topic, partition), found) in ongoing {
        table.row([
            json!(topic),
            json!(partition),
            json!(found.replicas),
            json!(found.adding),
            json!(found.removing),
        ]);
    }
    table
}

/// Compares each partition of a plan with its replicas in the cluster.
async fn states_table(cluster: &Cluster, assignments: &[Assignment]) -> Result<Table, AskError> {
    let ongoing = ongoing::ongoing(cluster, None).await?;
    let mut found: BTreeMap<Key, Vec<i32>> = BTreeMap::new();
    for topic in cluster.topics(None).await? {
        let name = topic.name;
        let partitions = topic.partitions.into_iter();
        found.extend(partitions.map(|partition| ((name.clone(), partition.index), partition.replicas)));
    }
    let mut table = Table::new(["TOPIC", "PARTITION", "WANTED", "NOW", "STATE"]);
    for Assignment {
        topic,
        partition,
        replicas: wanted,
        ..
    } in assignments
    {
        let key = (topic.clone(), *partition);
        let (now, state) = match found.remove(&key) {
            None => (Vec::new(), "no such partition"),
            Some(now) if ongoing.contains_key(&key) => (now, "moving"),
            Some(now) if now == *wanted => (now, "done"),
            Some(now) => (now, "elsewhere"),
        };
        table.row([
            json!(topic),
            json!(partition),
            json!(wanted),
            json!(now),
            json!(state),
        ]);
    }
    Ok(table)
}
