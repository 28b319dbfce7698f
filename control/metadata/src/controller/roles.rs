//! Rules for dedicated controllers. Such a node registers and sends heartbeats like a broker, but the image does not list it among the
//! brokers. So it gets no partitions, and clients do not learn of it.

use types::{BrokerId, ErrorCode};

use super::error::ApiError;
use super::request::{RegisterBroker, UnregisterBroker};
use crate::image::{ClusterImage, registered_shards};

/// Rejects a dedicated controller that would leave replicas without a broker. Also keeps dedicated controllers and earlier releases
/// apart: those would take them for brokers, and place partitions on them.
pub(crate) fn check_roles(request: &RegisterBroker, image: &ClusterImage) -> Result<(), ApiError> {
    let id = request.broker_id;
    let others = image.nodes().values().filter(|node| node.id != id);
    match registered_shards(&request.features) {
        None if others.clone().any(|node| node.is_dedicated_controller()) => Err(ApiError::new(
            ErrorCode::UnsupportedVersion,
            "The cluster has dedicated controllers, which this version does not support.",
        )),
        Some(0) if image.partitions_of(id).next().is_some() => Err(ApiError::new(
            ErrorCode::InvalidRegistration,
            format!(
                "Node {id} has replicas, so its process.roles must contain broker. Move them with `ringlog reassign --drain {id}`, \
                 or give the controller another node.id."
            ),
        )),
        Some(0) => {
            let older = others.filter(|node| registered_shards(&node.features).is_none());
            let older = Vec::from_iter(older.map(|node| node.id.to_string()));
            if older.is_empty() {
                return Ok(());
            }
            let message = format!(
                "These brokers have a version without dedicated controllers: {}. Upgrade or unregister them first.",
                older.join(", ")
            );
            Err(ApiError::new(ErrorCode::UnsupportedVersion, message))
        }
        None | Some(_) => Ok(()),
    }
}

/// The request that carries out UnregisterController (KIP-1312). It never removes a broker.
pub fn unregister_controller(id: BrokerId, image: &ClusterImage) -> Result<UnregisterBroker, ApiError> {
    match image.is_dedicated_controller(id) {
        true => Ok(UnregisterBroker { broker_id: id }),
        false => Err(ApiError::new(
            ErrorCode::ControllerIdNotRegistered,
            format!("Controller ID {id} is not currently registered."),
        )),
    }
}

/// The broker that runs the cluster's own tasks, such as the balancer, while the controller is a dedicated one. That has no
/// listener for brokers, and no settings to reach theirs. The oldest registration keeps the tasks in place when brokers join.
pub(crate) fn stand_in(image: &ClusterImage) -> Option<BrokerId> {
    let brokers = image.active_brokers();
    let chosen = brokers.min_by_key(|broker| (broker.impairment.is_some(), broker.epoch));
    chosen.map(|broker| broker.id)
}
