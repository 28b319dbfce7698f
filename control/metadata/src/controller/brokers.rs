//! Registers, unfences, fences and unregisters brokers.

use std::collections::BTreeSet;

use super::balance;
use super::decider::{Context, Controller, Decision};
use super::error::ApiError;
use super::features;
use super::impairments::Link;
use super::producer_ids::check_broker_epoch;
use super::request::{PreviousShutdown, RegisterBroker, UnfenceBroker, UnregisterBroker};
use super::response::{RegisteredBroker, Response};
use super::roles::check_roles;
use crate::image::{BrokerImage, ClusterImage, Impairment};
use crate::record::{BrokerRegistrationChangeRecord, Record, RegisterBrokerRecord, UnregisterBrokerRecord};
use types::{BrokerEpoch, BrokerId, DirectoryId, ErrorCode, LeanCollect, UuidText};

/// Name of the listener that a broker registers for its control thread.
pub const CONTROL_LISTENER: &str = "CONTROLLER";

impl Controller {
    /// A new process gets a new epoch and starts fenced. A repeated request of the same process keeps its
    /// epoch.
    ///
    /// While the registered process is alive, another one is a second broker with the same id, unless it
    /// [is the successor](is_successor). A request that knows an older registration than the
    /// current one is stale: it waited at a controller that was cut off from the store until a successor had
    /// registered. (Or the process is behind with the log, and asks again.)
    pub(super) fn register_broker(
        &self,
        context: &mut Context<'_>,
        request: RegisterBroker,
        image: &ClusterImage,
    ) -> Result<Decision, ApiError> {
        check_registration(&request, image)?;
        let (id, now) = (request.broker_id, context.now);
        let existing = image.node(id);
        let predecessor = existing.filter(|broker| broker.incarnation_id != request.incarnation_id);
        if let Some(predecessor) = predecessor {
            if request.known_epoch < Some(predecessor.epoch) {
                return Err(ApiError::new(
                    ErrorCode::StaleBrokerEpoch,
                    "A later process of that broker has registered.",
                ));
            }
            let is_alive = !predecessor.fenced && context.liveness.is_live(now, id);
            if is_alive && !is_successor(&request, predecessor) {
                return Err(ApiError::duplicate_broker());
            }
            if request.previous_shutdown == PreviousShutdown::Unclean
                && context.liveness.awaits_outage(now, id)
            {
                return Err(ApiError::new(
                    ErrorCode::StaleBrokerEpoch,
                    "The controller has yet to learn whether the other brokers have crashed, too.",
                ));
            }
        }
        let amended = existing.filter(|broker| broker.incarnation_id == request.incarnation_id);
        let broker_epoch = amended.map_or(BrokerEpoch(context.next_offset.0), |broker| broker.epoch);
        let mut records = vec![Record::from(RegisterBrokerRecord {
            broker_id: id,
            incarnation_id: request.incarnation_id,
            broker_epoch,
            end_points: request.endpoints,
            features: request.features,
            rack: request.rack,
            fenced: amended.is_none_or(|broker| broker.fenced),
            in_controlled_shutdown: amended.is_some_and(|broker| broker.in_controlled_shutdown),
            log_dirs: request.log_dirs.clone(),
            // The field raises the record's version, so it is absent without a cordon.
            cordoned_log_dirs: match amended {
                Some(broker) => broker.cordoned_log_dirs.clone(),
                None => Some(request.cordoned_log_dirs).filter(|cordoned| !cordoned.is_empty()),
            },
            impairment: amended
                .and_then(|broker| broker.impairment)
                .map_or(0, Impairment::code),
            full_log_dirs: amended.map_or_else(Vec::new, |broker| broker.full_log_dirs.clone()),
            ..RegisterBrokerRecord::default()
        })];
        if amended.is_none() {
            let shutdown = request.previous_shutdown;
            let (online, outdated) = (&request.log_dirs, &request.outdated_log_dirs);
            records.extend(self.remove_previous_process(id, shutdown, online, outdated, image));
            // The broker died and came back before its session ended.
            let has_failed = shutdown == PreviousShutdown::Unclean;
            if has_failed && predecessor.is_some_and(|broker| broker.is_active()) {
                context.liveness.fenced_for_failure(now, id);
            }
            context.liveness.registered(id, predecessor.map(|_| context.now));
        }
        Ok(Decision {
            response: Response::RegisterBroker(RegisteredBroker { broker_epoch }),
            records,
        })
    }

    pub(super) fn unfence_broker(
        &self,
        context: &mut Context<'_>,
        request: &UnfenceBroker,
        image: &ClusterImage,
    ) -> Result<Decision, ApiError> {
        let broker = check_broker_epoch(request.broker_id, request.broker_epoch, image)?;
        let mut records = Vec::new();
        if broker.fenced {
            context.liveness.unfenced(context.now, broker.id);
            records = self.unfence(broker, image);
        }
        Ok(Decision {
            response: Response::UnfenceBroker,
            records,
        })
    }

    pub(super) fn unregister_broker(
        &self,
        context: &mut Context<'_>,
        request: &UnregisterBroker,
        image: &ClusterImage,
    ) -> Result<Decision, ApiError> {
        let id = request.broker_id;
        let Some(broker) = image.node(id) else {
            return Err(ApiError::new(
                ErrorCode::BrokerIdNotRegistered,
                format!("Broker ID {id} is not currently registered"),
            ));
        };
        let is_own = id == self.node_id;
        if broker.is_dedicated_controller() {
            // It may still run, as in Kafka, whose tool unregisters a voter right after its removal. It then registers again.
            if is_own || context.voters.contains(&id) {
                return Err(ApiError::new(
                    ErrorCode::InvalidRequest,
                    format!("Controller {id} is a voter. Remove it from the quorum first."),
                ));
            }
        } else if !broker.fenced && (is_own || context.liveness.is_live(context.now, id)) {
            // Its clients would find no leaders for their partitions, and a cluster of one broker would not
            // recover from that.
            return Err(ApiError::new(
                ErrorCode::InvalidRequest,
                format!(
                    "Broker {id} is running. Stop it first: only a broker that is down can be unregistered."
                ),
            ));
        }
        let mut records = self.remove_unregistered(id, image);
        records.push(Record::from(UnregisterBrokerRecord {
            broker_id: id,
            broker_epoch: broker.epoch,
            ..UnregisterBrokerRecord::default()
        }));
        records.extend(balance::forget_decommission(image, id));
        context.liveness.unregistered(id);
        Ok(Decision {
            response: Response::UnregisterBroker,
            records,
        })
    }

    /// The records that unfence a broker and elect it where it can lead.
    pub(super) fn unfence(&self, broker: &BrokerImage, image: &ClusterImage) -> Vec<Record> {
        let change = BrokerRegistrationChangeRecord {
            fenced: -1,
            ..change_of(broker)
        };
        let mut records = vec![Record::from(change)];
        records.extend(self.elect_returning(broker.id, image));
        records
    }

    /// The records that fence brokers and replace them as leaders.
    pub(super) fn fence(
        &self,
        brokers: &BTreeSet<BrokerId>,
        broken_links: BTreeSet<Link>,
        image: &ClusterImage,
    ) -> Vec<Record> {
        let mut records = self.withdraw(brokers, image, broken_links, |_| true);
        let registered = brokers.iter().filter_map(|id| image.node(*id));
        records.extend(registered.filter(|broker| !broker.fenced).map(|broker| {
            Record::from(BrokerRegistrationChangeRecord {
                fenced: 1,
                ..change_of(broker)
            })
        }));
        records
    }
}

/// A registration change without any changed field.
pub(super) fn change_of(broker: &BrokerImage) -> BrokerRegistrationChangeRecord {
    BrokerRegistrationChangeRecord {
        broker_id: broker.id,
        broker_epoch: broker.epoch,
        ..BrokerRegistrationChangeRecord::default()
    }
}

/// Whether the new process has locked a directory of the registered one, which has therefore ended.
///
/// A copy of a directory passes, too. So the control thread asks the registered process first (`service::predecessor`).
fn is_successor(request: &RegisterBroker, registered: &BrokerImage) -> bool {
    // Kafka before 3.7 registered no directories. A process with its metadata log has its directories, too.
    registered.log_dirs.is_empty() || request.log_dirs.iter().any(|id| registered.log_dirs.contains(id))
}

fn check_registration(request: &RegisterBroker, image: &ClusterImage) -> Result<(), ApiError> {
    if request.cluster_id != image.cluster_id() {
        return Err(ApiError::new(
            ErrorCode::InconsistentClusterId,
            format!(
                "Expected cluster ID {}, but got cluster ID {}",
                image.cluster_id(),
                request.cluster_id
            ),
        ));
    }
    let invalid = |message: String| Err(ApiError::new(ErrorCode::InvalidRegistration, message));
    let directories: BTreeSet<DirectoryId> = request.log_dirs.iter().copied().lean_collect();
    if directories.is_empty() {
        return invalid("No directories specified in request".to_owned());
    }
    if directories.iter().any(|directory| directory.is_reserved()) {
        return invalid("Reserved directory ID in request".to_owned());
    }
    if directories.len() != request.log_dirs.len() {
        return invalid("Duplicate directory ID in request".to_owned());
    }
    let others = image
        .nodes()
        .values()
        .filter(|broker| broker.id != request.broker_id);
    for other in others {
        if let Some(shared) = other.log_dirs.iter().find(|id| directories.contains(id)) {
            return invalid(format!(
                "Broker {} is already registered with directory {}",
                other.id,
                UuidText(shared.0)
            ));
        }
    }
    check_roles(request, image)?;
    features::check_registration(request, image)
}
