//! Starts, verifies and cancels moves, together with their throttles.

use std::collections::{BTreeMap, BTreeSet};

use client::{AskError, Cluster};

use super::assignment::Assignment;
use super::layout::Move;
use super::ongoing::{self, Key, Outcomes};
use super::{follow, show, throttle};
use crate::CliError;
use crate::output::{self, Table};

/// The partitions that the controller has refused, out of `total`.
pub struct Failures {
    errors: Vec<AskError>,
    total: usize,
}

impl Failures {
    fn of(outcomes: Outcomes) -> Failures {
        let total = outcomes.len();
        let errors = outcomes.into_iter().filter_map(|(_, result)| result.err());
        Failures {
            errors: errors.collect(),
            total,
        }
    }

    pub fn print(&self) {
        for error in &self.errors {
            output::note(&error.to_string());
        }
    }

    /// The number of partitions if none has failed. For a caller that has printed the failures.
    pub fn counted(&self) -> Result<usize, CliError> {
        match self.errors.len() {
            0 => Ok(self.total),
            failed => Err(CliError::Some {
                failed,
                total: self.total,
                what: "partitions",
            }),
        }
    }

    /// Like [`Failures::counted`], with the first cause in the error.
    pub fn explained(self) -> Result<usize, CliError> {
        match (self.counted(), self.errors.into_iter().next()) {
            (Err(some), Some(first)) => Err(CliError::Explained {
                text: format!("{some}; the first is {first}"),
                cause: Box::new(first.into()),
            }),
            (counted, _) => counted,
        }
    }
}

/// Returns the moves that have begun. The controller finishes them without this client.
pub async fn begin(
    cluster: &Cluster,
    moves: &[Move],
    bytes_per_second: Option<u64>,
) -> Result<(Vec<Move>, Failures), AskError> {
    if let Some(rate) = bytes_per_second {
        throttle::set(cluster, moves, rate).await?;
    }
    let assignments: Vec<Assignment> = moves.iter().map(Assignment::from).collect();
    let outcomes = ongoing::start(cluster, &assignments).await?;
    let succeeded = outcomes.iter().filter(|(_, result)| result.is_ok());
    let succeeded: BTreeSet<&Key> = succeeded.map(|(key, _)| key).collect();
    let begun = moves
        .iter()
        .filter(|moved| succeeded.contains(&(moved.topic.clone(), moved.index)))
        .cloned()
        .collect();
    Ok((begun, Failures::of(outcomes)))
}

/// The state of the moves, and whether all are done. Then it removes the throttles.
pub async fn verify(
    cluster: &Cluster,
    assignments: Option<&[Assignment]>,
) -> Result<(Table, bool), AskError> {
    let ongoing = ongoing::ongoing(cluster, None).await?;
    let table = match assignments {
        None => show::ongoing(&ongoing),
        Some(assignments) => show::states(assignments, &follow::states(cluster, assignments).await?),
    };
    if ongoing.is_empty() {
        throttle::clear(cluster).await?;
    }
    Ok((table, ongoing.is_empty()))
}

/// Cancels the named moves, or all. Removes the throttles if no move is left.
pub async fn cancel(cluster: &Cluster, assignments: Option<&[Assignment]>) -> Result<Failures, AskError> {
    let ongoing = ongoing::ongoing(cluster, None).await?;
    let is_named = |key: &Key| match assignments {
        None => true,
        Some(named) => named
            .iter()
            .any(|one| one.topic == key.0 && one.partition == key.1),
    };
    let keys: Vec<Key> = ongoing.into_keys().filter(is_named).collect();
    let failures = Failures::of(ongoing::cancel(cluster, &keys).await?);
    if ongoing::ongoing(cluster, None).await?.is_empty() {
        throttle::clear(cluster).await?;
    }
    Ok(failures)
}

/// Elects the preferred leaders of the moved partitions now, instead of waiting for the controller's next
/// check.
pub async fn elect_preferred_leaders(cluster: &Cluster, moves: &[Move]) -> Result<(), AskError> {
    let mut leaders: BTreeMap<Key, i32> = BTreeMap::new();
    for topic in cluster.topics(None).await? {
        let name = topic.name;
        let partitions = topic.partitions.into_iter();
        leaders.extend(partitions.map(|partition| ((name.clone(), partition.index), partition.leader)));
    }
    let keys: Vec<Key> = moves
        .iter()
        .map(|moved| ((moved.topic.clone(), moved.index), moved.to.first().copied()))
        .filter(|(key, preferred)| leaders.get(key).copied() != *preferred)
        .map(|(key, _)| key)
        .collect();
    match keys.is_empty() {
        true => Ok(()),
        false => ongoing::elect_preferred(cluster, &keys).await,
    }
}
