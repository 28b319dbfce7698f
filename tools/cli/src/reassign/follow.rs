//! Waits for moves and shows their progress.

use std::collections::BTreeSet;
use std::time::Duration;

use balancer::Move;
use balancer::assignment::Assignment;
use client::{AskError, Cluster};
use operations::reassign::ongoing::Key;
use operations::reassign::{MoveState, Placement, Running, observe};
use types::LeanCollect;

use crate::output::{self, Progress, number};

const EVERY: Duration = Duration::from_secs(1);

/// Waits until all moves have ended, and prints the progress to standard error. It does not wait if the balancer moves a partition again.
pub async fn until_ended(cluster: &Cluster, moves: &[Move]) -> Result<Vec<Placement>, AskError> {
    let plan = Vec::from_iter(moves.iter().map(Assignment::from));
    let keys: Vec<Key> = moves
        .iter()
        .map(|moved| (moved.topic.clone(), moved.index))
        .collect();
    let bytes_total: u64 = moves.iter().map(|moved| moved.bytes).sum();
    let progress = Progress::start(Some(bytes_total).filter(|bytes| *bytes > 0));
    let (mut bytes_done, mut noted) = (0, String::new());
    loop {
        let left = Running::ask(cluster, Some(&keys)).await?.of_operators;
        if left.is_empty() {
            let (placements, _) = Placement::ask(cluster, &plan).await?;
            if placements.iter().all(|found| found.state != MoveState::Moving) {
                return Ok(placements);
            }
        }
        let copied = copied(cluster, moves, bytes_total).await;
        let text = format!(
            "{} of {} partitions done, {} of {} copied",
            moves.len().saturating_sub(left.len()),
            moves.len(),
            copied.map_or_else(|| "?".to_owned(), number::bytes),
            number::bytes(bytes_total),
        );
        bytes_done = copied.unwrap_or(bytes_done);
        // without a terminal, each change prints a new line
        if !progress.is_shown() && noted != text {
            output::note(&text);
            noted.clone_from(&text);
        }
        progress.show(bytes_done, text);
        reactor::sleep(EVERY).await;
    }
}

/// Bytes that the new replicas have. `None` if a broker does not answer; the moves continue.
async fn copied(cluster: &Cluster, moves: &[Move], bytes_total: u64) -> Option<u64> {
    let mut wanted: BTreeSet<(i32, Key)> = BTreeSet::new();
    for moved in moves {
        let key = (moved.topic.clone(), moved.index);
        wanted.extend(moved.added().map(|id| (id, key.clone())));
    }
    let brokers: BTreeSet<i32> = wanted.iter().map(|(id, _)| *id).lean_collect();
    let brokers: Vec<i32> = brokers.into_iter().collect();
    let replicas = observe::replicas(cluster, &brokers).await.ok()?;
    let there = replicas
        .into_iter()
        .filter_map(|(id, key, bytes)| wanted.contains(&(id, key)).then_some(bytes));
    // logs with new records grow beyond the planned size
    Some(there.sum::<u64>().min(bytes_total))
}
