//! Describes steps and decommissions for people. A reason follows from the mark alone, so that the next controller gives the same one.

use std::path::Path;

use config::{BalanceChange, BalanceGoal, Decommission, MoveMark};
use types::UuidText;

use super::key::PartitionKey;
use super::replica_summary::MarkedMove;
use super::view::{Observations, targets};
use crate::api::{DecommissionStatus, StepStatus};
use crate::facts::Facts;
use crate::layout::Move;

pub(super) fn of_planned(
    facts: &Facts,
    observed: &Observations,
    planned: &Move,
    mark: &MoveMark,
) -> StepStatus {
    let directory = match &mark.change {
        BalanceChange::Replicas { .. } => None,
        BalanceChange::Directory(place) | BalanceChange::Recreate(place) => {
            let reported = observed
                .meters
                .last(place.broker.0)
                .into_iter()
                .flat_map(|meter| &meter.report.directories);
            let path = reported
                .filter(|one| one.id == Some(place.directory))
                .map(|one| one.path.clone())
                .next();
            Some((
                place.broker.0,
                path.unwrap_or_else(|| UuidText(place.directory.0).to_string()),
            ))
        }
    };
    StepStatus {
        topic: planned.topic.clone(),
        partition: planned.index,
        goal: mark.goal,
        reason: reason(facts, planned, mark),
        from: planned.from.clone(),
        to: planned.to.clone(),
        directory,
        bytes: planned.bytes,
        copied_bytes: 0,
    }
}

pub(super) fn of_running(
    facts: &Facts,
    observed: &Observations,
    key: PartitionKey,
    marked: MarkedMove<'_>,
) -> StepStatus {
    let MarkedMove {
        topic,
        partition,
        mark,
    } = marked;
    let running = Move {
        topic: topic.name.clone(),
        index: partition.index,
        from: partition
            .replicas
            .iter()
            .copied()
            .filter(|id| !partition.adding.contains(id))
            .collect(),
        to: partition.target().map(|(id, _)| id).collect(),
        bytes: observed
            .meters
            .bytes(key, partition)
            .saturating_mul(targets(mark).len() as u64),
        ..Move::default()
    };
    let copied = targets(mark)
        .iter()
        .map(|place| observed.copied_bytes(key, marked, place.broker.0));
    StepStatus {
        copied_bytes: copied.fold(0, u64::saturating_add),
        ..of_planned(facts, observed, &running, mark)
    }
}

fn reason(facts: &Facts, planned: &Move, mark: &MoveMark) -> String {
    let sources: Vec<i32> = match &mark.change {
        BalanceChange::Replicas { .. } => planned
            .from
            .iter()
            .copied()
            .filter(|id| !planned.to.contains(id))
            .collect(),
        BalanceChange::Directory(place) | BalanceChange::Recreate(place) => vec![place.broker.0],
    };
    let is_down = |id: i32| facts.broker(id).is_none_or(|broker| broker.is_fenced);
    let is_cause = |id: &i32| {
        if mark.goal == BalanceGoal::Heal {
            is_down(*id)
        } else {
            facts.order(*id).is_some()
        }
    };
    let id = sources
        .iter()
        .copied()
        .find(is_cause)
        .or(sources.first().copied())
        .unwrap_or_default();
    match (mark.goal, &mark.change) {
        (BalanceGoal::Heal, _) if is_down(id) => format!("broker {id} is down"),
        (BalanceGoal::Heal, _) => format!("broker {id} has lost the replica"),
        (BalanceGoal::Decommission, _)
            if facts.order(id).is_some_and(|order| !order.directories.is_empty()) =>
        {
            format!("a log directory of broker {id} is decommissioned")
        }
        (BalanceGoal::Decommission, _) => format!("broker {id} is decommissioned"),
        (BalanceGoal::Disk, _) => format!("a file system of broker {id} is too full"),
        (BalanceGoal::ReplicationFactor, _) => "the topic has fewer replicas than were wanted".to_owned(),
        (BalanceGoal::Racks, _) => "replicas share a rack".to_owned(),
        (BalanceGoal::Leaders, _) => "the leaders are uneven over brokers or cores".to_owned(),
        (BalanceGoal::Load, BalanceChange::Replicas { .. }) => "the load of the brokers is uneven".to_owned(),
        (BalanceGoal::Load, _) => format!("the log directories of broker {id} are uneven"),
    }
}

/// With a quorum or the embedded store, the first of `log.dirs` holds the metadata log. Only a report tells which one that is.
pub(super) fn may_hold_metadata_log(facts: &Facts, observed: &Observations, broker: i32, path: &str) -> bool {
    let meter = observed.meters.last(broker);
    let first = meter.and_then(|meter| meter.report.directories.first());
    !facts.voters.is_empty() && first.is_none_or(|first| Path::new(&first.path) == Path::new(path))
}

pub(super) fn of_decommission(
    facts: &Facts,
    observed: &Observations,
    order: &Decommission,
) -> DecommissionStatus {
    let broker = order.broker.0;
    let remaining = facts.partitions().filter(|(_, partition)| {
        partition
            .directory_of(broker)
            .is_some_and(|directory| facts.is_emptied(broker, directory))
    });
    let sizes = remaining.map(|(topic, partition)| {
        observed
            .meters
            .bytes(PartitionKey::new(topic.id, partition.index), partition)
    });
    let (replica_count, bytes) = sizes.fold((0, 0), |(count, sum), bytes| {
        (count + 1, bytes.saturating_add(sum))
    });
    DecommissionStatus {
        broker,
        directories: order
            .directories
            .iter()
            .map(|directory| directory.path.clone())
            .collect(),
        may_hold_metadata_log: order
            .directories
            .iter()
            .any(|directory| may_hold_metadata_log(facts, observed, broker, &directory.path)),
        is_up: facts.broker(broker).is_some_and(|broker| !broker.is_fenced),
        replica_count,
        bytes,
    }
}
