//! `ringlog reassign --verify`: the state of moves. Removes the throttles when all moves are done.
//!
//! The balancer's moves do not count: they use no such throttle, and the next one may begin at any time.

use std::collections::BTreeMap;

use balancer::assignment::Assignment;
use client::Cluster;
use serde_json::json;

use super::ongoing::{Key, Ongoing};
use super::{Placement, Running, throttle};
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
    /// The partitions of the plan that neither have its replicas, nor move.
    pub missed_count: usize,
    pub balancer_move_count: usize,
}

impl Verify {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Verified>, Error> {
        let (table, missed_count, running) = match &self.from {
            None => {
                let running = Running::ask(cluster, None).await?;
                (ongoing_table(&running.of_operators), 0, running)
            }
            Some(plan) => {
                let (placements, running) = Placement::ask(cluster, plan).await?;
                let missed = placements.iter().filter_map(Placement::failure);
                (plan_table(&placements), missed.count(), running)
            }
        };
        let (is_idle, balancer_move_count) = (running.of_operators.is_empty(), running.of_balancer.len());
        if is_idle {
            throttle::clear(cluster).await?;
        }
        let is_done = is_idle && missed_count == 0;
        let json =
            json!({"partitions": table.to_json(), "done": is_done, "balancer_moves": balancer_move_count});
        Ok(Answer::new(
            json,
            Verified {
                table,
                is_done,
                missed_count,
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

fn plan_table(placements: &[Placement]) -> Table {
    let mut table = Table::new(["TOPIC", "PARTITION", "WANTED", "NOW", "STATE"]);
    for found in placements {
        table.row([
            json!(found.key.0),
            json!(found.key.1),
            json!(found.wanted),
            json!(found.now),
            json!(found.state.name()),
        ]);
    }
    table
}
