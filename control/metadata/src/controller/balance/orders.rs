//! The orders to decommission brokers and log directories: how they are given, cancelled and fulfilled.

use std::collections::BTreeMap;

use config::Decommission;
use types::{BrokerId, DirectoryId, ErrorCode, LeanCollect, LeanSort};

use super::feature::check_support;
use super::state;
use crate::controller::configs;
use crate::controller::decider::{Context, Controller};
use crate::controller::error::ApiError;
use crate::controller::request::UnregisterBroker;
use crate::image::{ClusterImage, ConfigResource, ResourceKind};
use crate::record::Record;

type Orders = BTreeMap<BrokerId, Decommission>;

/// Adds all orders or none. The balancer has checked that they can end; the controller checks what must never happen.
pub(super) fn add(
    added: Vec<Decommission>,
    voters: &[BrokerId],
    image: &ClusterImage,
) -> Result<Vec<Record>, ApiError> {
    let mut orders = read(image);
    for order in added {
        check(&order, voters, image)?;
        let known = orders.entry(order.broker).or_insert_with(|| order.clone());
        match (known.directories.is_empty(), order.directories.is_empty()) {
            // A later range must not cancel what an operator has ordered by id.
            (true, true) => known.is_by_range &= order.is_by_range,
            (true, false) => {}
            (false, true) => *known = order,
            (false, false) => {
                known.directories.extend(order.directories);
                known.directories.lean_sort_by_key(|directory| directory.id);
                known.directories.dedup_by_key(|directory| directory.id);
            }
        }
        configs::check_length(state::to_json(known))?;
    }
    let records = changes(&orders, image);
    if records.is_empty() {
        return Ok(records);
    }
    let is_leaving = |id: BrokerId| orders.get(&id).is_some_and(|order| order.directories.is_empty());
    if image.brokers().keys().all(|id| is_leaving(*id)) {
        return Err(invalid("No broker would be left.".to_owned()));
    }
    check_support(image, is_leaving)?;
    Ok(records)
}

/// Without directories, the broker's whole order ends. A directory cannot be exempted from the order of its whole broker.
pub(super) fn cancel(cancelled: Vec<(BrokerId, Vec<DirectoryId>)>, image: &ClusterImage) -> Vec<Record> {
    let mut orders = read(image);
    for (broker, directories) in cancelled {
        let Some(order) = orders.get_mut(&broker) else {
            continue;
        };
        let had_directories = !order.directories.is_empty();
        order.directories.retain(|kept| !directories.contains(&kept.id));
        if directories.is_empty() || (had_directories && order.directories.is_empty()) {
            orders.remove(&broker);
        }
    }
    changes(&orders, image)
}

impl Controller {
    /// Afterwards, a new broker with the same id inherits nothing.
    pub(super) fn forget_broker(
        &self,
        context: &mut Context<'_>,
        id: BrokerId,
        image: &ClusterImage,
    ) -> Result<Vec<Record>, ApiError> {
        if !state::is_decommissioned(image, id) {
            return Err(invalid(format!("Broker {id} is not decommissioned.")));
        }
        check_no_voter(id, context.voters)?;
        if image.partitions_of(id).next().is_some() {
            return Err(invalid(format!("Broker {id} still has replicas.")));
        }
        let mut records = match image.broker(id) {
            Some(broker) if !broker.fenced => return Err(invalid(format!("Broker {id} is running."))),
            Some(_) => {
                let request = UnregisterBroker { broker_id: id };
                self.unregister_broker(context, &request, image)?.records
            }
            None => vec![state::decommission_record(id, None)],
        };
        let resource = ConfigResource::new(ResourceKind::Broker, &id.to_string());
        let names = image.config(&resource).into_iter().flat_map(|own| own.keys());
        records.extend(names.map(|name| configs::record(&resource, name, None)));
        Ok(records)
    }
}

/// An unregistered broker counts while a partition names it.
pub(super) fn knows_broker(image: &ClusterImage, broker: BrokerId) -> bool {
    image.broker(broker).is_some() || image.partitions_of(broker).next().is_some()
}

/// A directory that has failed is no longer registered. It counts while a partition names it.
pub(super) fn knows_directory(image: &ClusterImage, broker: BrokerId, directory: DirectoryId) -> bool {
    let registered = image.broker(broker);
    registered.is_some_and(|broker| broker.log_dirs.contains(&directory))
        || image.replica_count(broker, directory) > 0
}

fn check(order: &Decommission, voters: &[BrokerId], image: &ClusterImage) -> Result<(), ApiError> {
    let id = order.broker;
    if !knows_broker(image, id) {
        let message = format!("Broker {id} is not registered, and has no replicas.");
        return Err(ApiError::new(ErrorCode::BrokerIdNotRegistered, message));
    }
    let mut directories = order.directories.iter();
    if let Some(unknown) = directories.find(|directory| !knows_directory(image, id, directory.id)) {
        let message = format!("Broker {id} has no log directory {:?}.", unknown.path);
        return Err(ApiError::new(ErrorCode::LogDirNotFound, message));
    }
    match order.directories.is_empty() {
        true => check_no_voter(id, voters),
        false => Ok(()),
    }
}

/// The broker of an embedded store is its only voter.
fn check_no_voter(id: BrokerId, voters: &[BrokerId]) -> Result<(), ApiError> {
    match voters {
        [only] if *only == id => Err(invalid(format!(
            "Broker {id} has the only copy of the cluster's metadata."
        ))),
        _ if voters.contains(&id) => Err(invalid(format!(
            "Broker {id} is a voter of the metadata quorum. Repeat the decommission, which hands its vote over."
        ))),
        _ => Ok(()),
    }
}

fn read(image: &ClusterImage) -> Orders {
    let orders = state::decommissions(image);
    orders.map(|order| (order.broker, order)).lean_collect()
}

/// The records that replace the image's orders by `orders`.
fn changes(orders: &Orders, image: &ClusterImage) -> Vec<Record> {
    let before = read(image);
    let ended = before.keys().filter(|id| !orders.contains_key(id));
    let changed = orders.keys().filter(|id| before.get(id) != orders.get(id));
    let records = ended.chain(changed);
    records
        .map(|id| state::decommission_record(*id, orders.get(id)))
        .collect()
}

fn invalid(message: String) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, message)
}
