//! `ringlog reassign --verify`: the state of moves. Removes the throttles when all moves are done.
//!
//! The balancer's moves do not count: they use no such throttle, and the next one may begin at any time.

use std::collections::BTreeMap;

use balancer::assignment::Assignment;
use client::{AskError, Cluster};
use serde_json::json;

use super::ongoing::{Key, Ongoing};
use super::{Running, throttle};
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
    pub balancer_move_count: usize,
}

impl Verify {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Verified>, Error> {
        let running = Running::ask(cluster, None).await?;
        let table = match &self.from {
            None => ongoing_table(&running.of_operators),
            Some(assignments) => states_table(cluster, assignments, &running).await?,
        };
        let (is_done, balancer_move_count) = (running.of_operators.is_empty(), running.of_balancer.len());
        if is_done {
            throttle::clear(cluster).await?;
        }
        let json =
            json!({"partitions": table.to_json(), "done": is_done, "balancer_moves": balancer_move_count});
        Ok(Answer::new(
            json,
            Verified {
                table,
                is_done,
                balancer_move_count,
            },
        ))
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
async fn states_table(
    cluster: &Cluster,
    assignments: &[Assignment],
    running: &Running,
) -> Result<Table, AskError> {
    let mut found: BTreeMap<Key, Vec<i32>> = BTreeMap::new();
    for topic in cluster.topics(None).await? {
        let name = topic.name;
        let partitions = topic.partitions.into_iter();
        found.extend(partitions.map(|partition| ((name.clone(), partition.index), partition.replicas)));
    }
    found.extend(running.of_balancer.clone());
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
            Some(now) if running.of_operators.contains_key(&key) => (now, "moving"),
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
