//! Checks an operator's request for a decommission, and rejects one that cannot end.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use config::{BalanceGoal, BalanceMode, Decommission, DecommissionedDirectory};
use types::{BrokerId, DirectoryId, ErrorCode, Refusal, printable};

use super::action::Orders;
use super::cluster_state::Delays;
use super::description::may_hold_metadata_log;
use super::disk_usage::DiskUsage;
use super::replica_summary::ReplicaSummary;
use super::view::{Observations, View};
use super::votes;
use crate::api::Selection;
use crate::facts::Facts;
use crate::layout::Move;
use crate::obstacle::{Cause, Obstacle};

pub(super) fn decommission(
    now: Duration,
    facts: &Facts,
    observed: &Observations,
    selection: &Selection,
) -> Result<Orders, Refusal> {
    let mut known = ReplicaSummary::of(facts).holders;
    known.extend(facts.brokers.iter().map(|broker| broker.id));
    let whole = |id: i32, is_by_range| Decommission {
        broker: BrokerId(id),
        directories: Vec::new(),
        is_by_range,
    };
    let mut orders = Orders::default();
    match selection {
        Selection::Brokers(ids) => {
            // An order by id replaces one by range, which a later range could cancel.
            let is_new =
                |id: &i32| !facts.is_leaving(*id) || facts.order(*id).is_some_and(|order| order.is_by_range);
            let ids: BTreeSet<i32> = ids.iter().copied().filter(is_new).collect();
            orders.added.extend(ids.into_iter().map(|id| whole(id, false)));
        }
        Selection::From(first) => {
            let new = known.range(first..).filter(|id| !facts.is_leaving(**id));
            orders.added.extend(new.map(|id| whole(*id, true)));
            let lower = facts
                .decommissions
                .iter()
                .filter(|order| order.is_by_range && order.broker.0 < *first);
            orders
                .cancelled
                .extend(lower.map(|order| (order.broker, Vec::new())));
        }
        Selection::Directory { broker, .. } if !known.contains(broker) => {
            return Err(unknown_broker(*broker));
        }
        Selection::Directory { broker, path } => orders
            .added
            .extend(of_directory(now, facts, observed, *broker, path)?),
    }
    if let Some(unknown) = orders.added.iter().find(|order| !known.contains(&order.broker.0)) {
        return Err(unknown_broker(unknown.broker.0));
    }
    if orders.added.iter().any(|order| !facts.is_leaving(order.broker.0)) {
        let imagined = with_orders(facts, &orders);
        let leaving = orders.added.iter().filter(|order| order.directories.is_empty());
        let handovers = votes::handovers(now, &imagined, observed, leaving.map(|order| order.broker.0))?;
        orders.warnings = dry_run(now, &imagined, observed, &orders)?;
        orders.warnings.extend(handovers.iter().map(votes::warning));
        orders.handovers = handovers;
    }
    if let Selection::Directory { broker, path } = selection
        && !facts.is_leaving(*broker)
        && observed.meters.last(*broker).is_some()
        && may_hold_metadata_log(facts, observed, *broker, path)
    {
        orders.warnings.push(format!(
            "{} holds the metadata log of broker {broker}, which does not move. Keep the directory first in log.dirs, also when it \
             has no replicas.",
            printable::line(path)
        ));
    }
    Ok(orders)
}

pub(super) fn cancel(facts: &Facts, selection: &Selection) -> Result<Orders, Refusal> {
    let orders = facts.decommissions.iter();
    let whole = |order: &Decommission| (order.broker, Vec::new());
    let cancelled = match selection {
        Selection::Brokers(ids) => orders
            .filter(|order| ids.contains(&order.broker.0))
            .map(whole)
            .collect(),
        Selection::From(first) => {
            let in_range = orders.filter(|order| order.broker.0 >= *first && order.directories.is_empty());
            in_range.map(whole).collect()
        }
        Selection::Directory { broker, .. } if facts.is_leaving(*broker) => {
            let message =
                format!("All of broker {broker} is decommissioned. Cancel that without --directory.");
            return Err(Refusal::new(ErrorCode::InvalidRequest, message));
        }
        Selection::Directory { broker, path } => {
            let found = ordered_directory(facts, *broker, path);
            Vec::from_iter(found.map(|directory| (BrokerId(*broker), vec![directory.id])))
        }
    };
    Ok(Orders {
        cancelled,
        ..Orders::default()
    })
}

fn ordered_directory<'a>(facts: &'a Facts, broker: i32, path: &str) -> Option<&'a DecommissionedDirectory> {
    facts
        .order(broker)?
        .directories
        .iter()
        .find(|one| Path::new(&one.path) == Path::new(path))
}

/// Only the broker knows the paths of its log directories. `None`: the order exists.
fn of_directory(
    now: Duration,
    facts: &Facts,
    observed: &Observations,
    broker: i32,
    path: &str,
) -> Result<Option<Decommission>, Refusal> {
    if ordered_directory(facts, broker, path).is_some() {
        return Ok(None);
    }
    let Some(meter) = observed.meters.fresh(now, broker) else {
        return Err(match facts.broker(broker).filter(|one| one.is_active()) {
            Some(one) if one.knows_balancer => no_report(),
            Some(_) => older_broker(broker),
            None => {
                let message = format!(
                    "Broker {broker} is down, so its log directories are unknown. Start it, or decommission all of it."
                );
                Refusal::new(ErrorCode::BrokerNotAvailable, message)
            }
        });
    };
    let (directories, shown) = (&meter.report.directories, printable::line(path));
    let Some(found) = directories
        .iter()
        .find(|one| Path::new(&one.path) == Path::new(path))
    else {
        let paths: Vec<_> = directories.iter().map(|one| printable::line(&one.path)).collect();
        let message = format!(
            "Broker {broker} has no log directory {shown}. It has {}.",
            paths.join(", ")
        );
        return Err(Refusal::new(ErrorCode::LogDirNotFound, message));
    };
    let Some(id) = found.id else {
        let message = format!(
            "Broker {broker} could not read {shown} at its start, so the directory has no id. Remove it from log.dirs, or replace its \
             disk, and restart the broker."
        );
        return Err(Refusal::new(ErrorCode::LogDirNotFound, message));
    };
    check_directories_named(facts, broker)?;
    let path = found.path.clone();
    Ok((!facts.is_leaving(broker)).then(|| Decommission {
        broker: BrokerId(broker),
        directories: vec![DecommissionedDirectory { id, path }],
        is_by_range: false,
    }))
}

/// A replica whose directory the metadata does not name may be in any of them. The directory would count as empty while it is there.
fn check_directories_named(facts: &Facts, broker: i32) -> Result<(), Refusal> {
    let is_unnamed = |id: &DirectoryId| id.is_reserved() && *id != DirectoryId::LOST;
    let directories = facts.partitions().filter_map(|(_, one)| one.directory_of(broker));
    let count = directories.filter(is_unnamed).count();
    if count == 0 || facts.is_leaving(broker) {
        return Ok(());
    }
    let message = format!(
        "The metadata names no log directory for {} of broker {broker}, as in Kafka before 3.7. Decommission all of the broker.",
        partitions(count)
    );
    Err(Refusal::new(ErrorCode::InvalidRequest, message))
}

fn with_orders(facts: &Facts, orders: &Orders) -> Facts {
    let mut facts = facts.clone();
    let all = &mut facts.decommissions;
    all.retain(|known| !orders.cancelled.iter().any(|(broker, _)| *broker == known.broker));
    for added in &orders.added {
        match all.iter_mut().find(|known| known.broker == added.broker) {
            None => all.push(added.clone()),
            Some(known) if added.directories.is_empty() => known.clone_from(added),
            Some(known) => known.directories.extend_from_slice(&added.directories),
        }
    }
    facts
}

/// Plans all decommissions of `facts`, because they share the remaining brokers. Returns the warnings.
fn dry_run(
    now: Duration,
    facts: &Facts,
    observed: &Observations,
    orders: &Orders,
) -> Result<Vec<String>, Refusal> {
    let mut staying = facts.brokers.iter().filter(|broker| !facts.is_leaving(broker.id));
    check_broker_count(facts, staying.clone().count())?;
    if let Some(older) = staying.find(|broker| !broker.knows_balancer) {
        return Err(older_broker(older.id));
    }
    let view = View::new(
        now,
        facts,
        ReplicaSummary::of(facts),
        observed,
        BalanceMode::Off,
        Delays::Kept,
    );
    let mut balancer_goals = view.balancer_goals();
    balancer_goals.grows = false;
    let plan = view.plan(&DiskUsage::of(&view), balancer_goals);
    let mut warnings = Vec::new();
    for obstacle in plan
        .obstacles
        .iter()
        .filter(|one| one.goal == BalanceGoal::Decommission)
    {
        let is_new = orders
            .added
            .iter()
            .any(|order| Some(order.broker.0) == obstacle.broker);
        match obstacle.cause {
            Cause::NoLeader if !is_new => {}
            Cause::TooFewBrokers | Cause::NoRoom | Cause::NoLeader => {
                let message = format!("The decommission could not end. {}", counted(obstacle));
                return Err(Refusal::new(ErrorCode::InvalidReplicaAssignment, message));
            }
            _ => warnings.push(format!("The decommission has to wait. {}", counted(obstacle))),
        }
    }
    if plan.obstacles.iter().any(|one| one.cause == Cause::NoReport) {
        return Err(no_report());
    }
    let racks = |ids: &[i32]| {
        ids.iter()
            .filter_map(|id| facts.broker(*id)?.rack.as_ref())
            .collect::<BTreeSet<_>>()
            .len()
    };
    let loses_rack = |planned: &&Move| racks(&planned.to) < racks(&planned.from);
    match plan.moves.iter().filter(loses_rack).count() {
        0 => {}
        count => warnings.push(format!(
            "{} will be in fewer racks, because no broker with room could keep the number.",
            partitions(count)
        )),
    }
    Ok(warnings)
}

/// Unlike the plan, this also sees the partitions that are moving.
fn check_broker_count(facts: &Facts, staying_count: usize) -> Result<(), Refusal> {
    let leaving = facts
        .partitions()
        .filter(|(_, partition)| partition.target().any(|(id, _)| facts.is_leaving(id)));
    let most = leaving
        .map(|(_, partition)| partition.target().count())
        .max()
        .unwrap_or(0);
    let message = match staying_count {
        0 => "No broker would be left. Add brokers first.".to_owned(),
        count if count < most => format!(
            "Too few brokers would be left: {count}, for partitions with {most} replicas. Add a broker, or lower the replication factor."
        ),
        _ => return Ok(()),
    };
    Err(Refusal::new(ErrorCode::InvalidReplicaAssignment, message))
}

fn counted(obstacle: &Obstacle) -> String {
    format!(
        "{} This affects {}.",
        obstacle.message,
        partitions(obstacle.partition_count)
    )
}

fn partitions(count: usize) -> String {
    format!("{count} partition{}", if count == 1 { "" } else { "s" })
}

fn unknown_broker(id: i32) -> Refusal {
    let message = format!(
        "Broker {id} is not registered, and has no replicas. ringlog cluster brokers lists the brokers."
    );
    Refusal::new(ErrorCode::BrokerIdNotRegistered, message)
}

fn older_broker(id: i32) -> Refusal {
    let message = format!(
        "The version of broker {id} has no balancer. Upgrade it first, or use ringlog reassign --drain."
    );
    Refusal::new(ErrorCode::UnsupportedVersion, message)
}

/// Clients retry this by themselves.
pub(super) fn no_report() -> Refusal {
    let message = "A broker has not reported its disks, so the decommission cannot be checked. Try again.";
    Refusal::new(ErrorCode::RequestTimedOut, message)
}
