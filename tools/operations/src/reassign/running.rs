//! Tells the reassignments of operators from those of the balancer. Kafka's requests list them alike.

use std::collections::BTreeMap;

use balancer::StepStatus;
use client::{AskError, Cluster};
use types::LeanCollect;

use super::ongoing::{Key, Ongoing, ongoing};
use crate::balance;

#[derive(Debug, PartialEq, Eq)]
pub struct Running {
    /// The moves that the balancer has not reported as its own. It reports none for a topic that the user may not describe.
    pub of_operators: BTreeMap<Key, Ongoing>,
    /// The balancer's moves, each with the replicas before it.
    pub of_balancer: BTreeMap<Key, Vec<i32>>,
}

impl Running {
    /// The reassignments of `keys`, or of all partitions.
    pub async fn ask(cluster: &Cluster, keys: Option<&[Key]>) -> Result<Running, AskError> {
        let mut moves = ongoing(cluster, keys).await?;
        let status = match moves.is_empty() {
            true => None,
            false => balance::glance(cluster).await,
        };
        let steps = status.map(|status| status.running).unwrap_or_default();
        if !steps.is_empty() {
            // A move of the balancer that has ended before the status would pass for an operator's.
            let later = ongoing(cluster, keys).await?;
            moves.retain(|key, _| later.contains_key(key));
        }
        Ok(Running::of(moves, steps))
    }

    fn of(mut moves: BTreeMap<Key, Ongoing>, steps: Vec<StepStatus>) -> Running {
        let own = steps.into_iter().filter_map(|step| {
            let (key, _) = moves.remove_entry(&(step.topic, step.partition))?;
            Some((key, step.from))
        });
        let of_balancer = own.lean_collect();
        Running {
            of_operators: moves,
            of_balancer,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::balance::fixtures;

    /// Breaks in production: `--verify` never ends beside a busy balancer, or removes the throttle of an operator's move.
    #[test]
    fn only_moves_in_the_status_are_the_balancers() {
        let key = |partition| ("t".to_owned(), partition);
        let found = Ongoing {
            replicas: vec![1, 4],
            adding: vec![1],
            removing: vec![4],
        };
        let step = |partition| StepStatus {
            partition,
            ..fixtures::step()
        };
        let moves = BTreeMap::from([(key(0), found.clone()), (key(1), found.clone())]);
        let expected = Running {
            of_operators: BTreeMap::from([(key(1), found)]),
            of_balancer: BTreeMap::from([(key(0), vec![4])]),
        };
        assert_eq!(Running::of(moves, vec![step(0), step(2)]), expected);
    }
}
