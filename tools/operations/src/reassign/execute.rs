//! Starts and cancels moves, together with their throttles.

use std::collections::{BTreeMap, BTreeSet};

use balancer::Move;
use balancer::assignment::Assignment;
use client::{AskError, Cluster};
use config::Unit;
use serde_json::{Value, json};
use types::LeanCollect;

use super::ongoing::{self, Key, Outcomes};
use super::propose::of_assignments;
use super::{Placement, Running, throttle};
use crate::{Always, Answer, Error, Parsed, number, request, units};

request! {
    pub struct Start: "reassign" -> Begun {
        from: Parsed<Vec<Assignment>> => "from",
        execute: Always => "execute",
        no_wait: Always => "no-wait",
        throttle: Option<Parsed<u64>> => "throttle",
    }
}

request! {
    #[derive(Default)]
    pub struct Cancel: "reassign --cancel" -> Failures {
        /// `None`: all moves, also those of the balancer.
        from: Option<Parsed<Vec<Assignment>>> => "from",
    }
}

/// The moves that have begun. The controller finishes them without this client.
pub struct Begun {
    pub moves: Vec<Move>,
    /// The cluster does not remove their throttle by itself.
    pub leaves_throttle: bool,
}

/// The partitions that the controller has refused, out of `total`.
pub struct Failures {
    pub errors: Vec<(Key, AskError)>,
    pub total: usize,
}

impl Failures {
    fn of(outcomes: Outcomes) -> Failures {
        let total = outcomes.len();
        let errors = outcomes
            .into_iter()
            .filter_map(|(key, result)| Some((key, result.err()?)));
        Failures {
            errors: errors.collect(),
            total,
        }
    }

    fn results(&self) -> impl Iterator<Item = Value> {
        let errors = self.errors.iter();
        errors.map(|(key, error)| result(key, "refused", Some(error.to_string())))
    }

    /// The number of partitions if none has failed, or else an error with the first cause.
    pub fn explained(self) -> Result<usize, Error> {
        let (failed, total) = (self.errors.len(), self.total);
        match self.errors.into_iter().next() {
            Some((_, first)) => Err(Error::Partitions {
                failed,
                total,
                first: Box::new(first),
            }),
            None => Ok(total),
        }
    }
}

impl Start {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Begun>, Error> {
        let (_, plan) = of_assignments(cluster, &self.from).await?;
        let (begun, failures) = begin(cluster, &plan.moves, self.throttle.as_deref().copied()).await?;
        let json = executed(&begun.moves, None, &failures).json;
        failures.explained()?;
        Ok(Answer::new(json, begun))
    }
}

/// The answer to `--execute`, with a result for each partition. `ended`: `None` if nobody has waited for the moves that have begun.
/// The value is the number of moves that have not failed.
pub fn executed(begun: &[Move], ended: Option<&[Placement]>, refused: &Failures) -> Answer<usize> {
    let (state, mut results) = match ended {
        None => {
            let of_move = |moved: &Move| result(&(moved.topic.clone(), moved.index), "begun", None);
            ("begun", Vec::from_iter(begun.iter().map(of_move)))
        }
        Some(ended) => {
            let of_placement = |found: &Placement| result(&found.key, found.state.name(), found.failure());
            ("done", Vec::from_iter(ended.iter().map(of_placement)))
        }
    };
    let missed = ended.unwrap_or_default().iter().filter_map(Placement::failure);
    let count = begun.len() - missed.count();
    results.extend(refused.results());
    let state = if count == results.len() {
        state
    } else {
        "incomplete"
    };
    Answer::new(
        json!({"partitions": count, "state": state, "results": results}),
        count,
    )
}

fn result((topic, partition): &Key, state: &str, error: Option<String>) -> Value {
    json!({"topic": topic, "partition": partition, "state": state, "error": error})
}

pub fn parse_rate(text: &str) -> Result<u64, String> {
    let rate = match units::convert(text, Unit::BytesPerSecond)? {
        Some(bytes) => u64::try_from(bytes).ok(),
        None => text.parse().ok(),
    };
    let rate = rate.filter(|rate| *rate > 0);
    rate.ok_or_else(|| "expected bytes per second above 0, such as 50MB".to_owned())
}

pub async fn begin(
    cluster: &Cluster,
    moves: &[Move],
    bytes_per_second: Option<u64>,
) -> Result<(Begun, Failures), Error> {
    let mut leaves_throttle = false;
    if let Some(rate) = bytes_per_second {
        leaves_throttle = !throttle::note(cluster, moves, rate).await?;
        throttle::set(cluster, moves, rate).await?;
    }
    let assignments: Vec<Assignment> = moves.iter().map(Assignment::from).collect();
    let outcomes = ongoing::start(cluster, &assignments).await?;
    let succeeded = outcomes.iter().filter(|(_, result)| result.is_ok());
    let succeeded: BTreeSet<&Key> = succeeded.map(|(key, _)| key).lean_collect();
    let moves = moves
        .iter()
        .filter(|moved| succeeded.contains(&(moved.topic.clone(), moved.index)))
        .cloned()
        .collect();
    Ok((
        Begun {
            moves,
            leaves_throttle,
        },
        Failures::of(outcomes),
    ))
}

impl Cancel {
    /// Removes the throttles if no operator's move is left.
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Failures>, Error> {
        let running = Running::ask(cluster, None).await?;
        let is_named = |key: &Key| match &self.from {
            None => true,
            Some(named) => named
                .iter()
                .any(|one| one.topic == key.0 && one.partition == key.1),
        };
        let mut keys: Vec<Key> = running.of_operators.into_keys().filter(is_named).collect();
        // A plan names its own moves, and not what the balancer does with the same partitions later.
        if self.from.is_none() {
            keys.extend(running.of_balancer.keys().cloned());
        }
        let outcomes = ongoing::cancel(cluster, &keys).await?;
        let cancelled = Vec::from_iter(
            outcomes
                .iter()
                .filter(|(_, result)| result.is_ok())
                .map(|(key, _)| key),
        );
        let balancer_count = cancelled
            .iter()
            .filter(|key| running.of_balancer.contains_key(**key))
            .count();
        let mut results = Vec::from_iter(cancelled.iter().map(|key| result(key, "cancelled", None)));
        let (cancelled_count, ended_count) = (cancelled.len(), keys.len().saturating_sub(outcomes.len()));
        let failures = Failures::of(outcomes);
        results.extend(failures.results());
        let ended = (ended_count > 0).then(|| {
            let moves = number::counted(ended_count, "move");
            format!("{moves} had ended before the cancellation")
        });
        // An error would hide that the moves are cancelled.
        let throttled = throttle::clear_if_idle(cluster).await.err();
        let throttled = throttled.map(|error| {
            format!("throttles may be left, which `ringlog reassign --verify` removes: {error}")
        });
        let warning = (balancer_count > 0).then(|| {
            format!(
                "this includes {} of the balancer, which will plan again; to stop it, set ringlog.balance=off, cancel the decommission, or give a topic that grows ringlog.balance.exclude=true",
                number::counted(balancer_count, "move")
            )
        });
        let json =
            json!({"cancelled": cancelled_count, "balancer_moves": balancer_count, "results": results});
        Ok(Answer::new(json, failures).warning([warning, ended, throttled].into_iter().flatten()))
    }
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
