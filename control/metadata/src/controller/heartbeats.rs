//! BrokerHeartbeat: a broker is alive, and learns its state (KIP-631).
//!
//! ```text
//!  fenced --- caught up, not held down ---> unfenced --- wants to stop, leads ---> in controlled shutdown
//!    ^  \                                      |                                           |
//!    |   wants to stop: may stop               | wants to be fenced, is silent, is gone    | leads nothing, and all know it:
//!    +-----------------------------------------+-------------------------------------------+ may stop
//! ```

use std::collections::BTreeSet;
use std::time::Duration;

use super::brokers::change_of;
use super::decider::{Context, Controller, Decision};
use super::error::ApiError;
use super::producer_ids::check_broker_epoch;
use super::request::BrokerHeartbeat;
use super::response::{BrokerStatus, Response};
use crate::image::{ApplyError, BrokerImage, ClusterImage, Impairment};
use crate::record::{BrokerRegistrationChangeRecord, Record};
use types::{DirectoryId, ErrorCode, Offset};

/// The next state of a broker.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum Next {
    Fenced,
    Unfenced,
    InControlledShutdown,
    /// The broker is fenced, and may end its process.
    MayStop,
}

impl Controller {
    pub(super) fn broker_heartbeat(
        &self,
        context: &mut Context<'_>,
        request: &BrokerHeartbeat,
        image: &ClusterImage,
    ) -> Result<Decision, ApiError> {
        let broker = check_broker_epoch(request.broker_id, request.broker_epoch, image)?;
        let now = context.now;
        // A broker of an earlier release does not report this offset, and must not be fenced for a slow deletion.
        let received = Offset(request.received_offset.unwrap_or(i64::MAX));
        context.liveness.received(broker.id, received);
        context
            .liveness
            .heartbeat(now, broker.id, request.metadata_offset);
        context
            .liveness
            .health_reported(now, broker, request.health.as_ref());
        let isolation = context.liveness.isolation();
        if !broker.is_dedicated_controller() {
            isolation.broker_heard(now);
        } else if let Some(age_ms) = request.broker_fetch_age_ms.filter(|_| broker.id != self.node_id) {
            isolation.reported(now, broker.id, Duration::from_millis(age_ms));
        }
        // The epoch may be slightly larger than the offset of the registration. Do not require an offset
        // beyond the log's end.
        let registered_at = broker.epoch.0.min(image.position().offset.0);
        let overdue_for = context.liveness.overdue_for(now, broker.id);
        let is_caught_up = request.metadata_offset.0 >= registered_at && overdue_for.is_none();
        // The broker deducts this from its session.
        let deducted = context.majority_silence.max(overdue_for.unwrap_or_default());
        let next = next(context, request, broker, is_caught_up, image);
        let is_alone = image.nodes().len() == 1;
        let mut records = match next {
            Next::Unfenced if broker.fenced => {
                tracing::debug!(broker = broker.id.0, "to be unfenced");
                context.liveness.unfenced(now, broker.id);
                self.unfence(broker, image)
            }
            // A cluster of one broker stops with it. No other broker needs the records, and each would slow
            // down the next start.
            Next::MayStop if is_alone => Vec::new(),
            Next::Fenced | Next::MayStop if !broker.fenced => {
                tracing::debug!(broker = broker.id.0, "to be fenced at its own request");
                context.liveness.fenced_on_request(broker.id);
                let mut records = self.fence(&BTreeSet::from([broker.id]), context.broken_links(), image);
                // The mark tells a successor that the broker still serves the last records of a leadership that it has just lost.
                if next == Next::MayStop && !broker.in_controlled_shutdown {
                    records.insert(0, shutdown_mark(broker));
                }
                records
            }
            Next::InControlledShutdown if !broker.in_controlled_shutdown => {
                tracing::debug!(broker = broker.id.0, "to start its controlled shutdown");
                self.begin_shutdown(context, broker, image)
            }
            Next::Fenced | Next::Unfenced | Next::InControlledShutdown | Next::MayStop => Vec::new(),
        };
        self.take_directories_offline(request, image, &mut records)
            .map_err(|error| ApiError::new(ErrorCode::UnknownServerError, error.to_string()))?;
        Ok(Decision {
            response: Response::BrokerHeartbeat(BrokerStatus {
                is_caught_up,
                is_fenced: matches!(next, Next::Fenced | Next::MayStop),
                should_shut_down: next == Next::MayStop,
                majority_silence_ms: u64::try_from(deducted.as_millis()).unwrap_or(u64::MAX),
                compares_clocks: true,
                majority_clock_ms: context.majority_clock.map(|time| time.0),
                impairment: broker.impairment.map_or(0, Impairment::code),
            }),
            records,
        })
    }

    fn begin_shutdown(
        &self,
        context: &mut Context<'_>,
        broker: &BrokerImage,
        image: &ClusterImage,
    ) -> Vec<Record> {
        let mut records = vec![shutdown_mark(broker)];
        // The broker leads partitions without other replicas until it stops.
        let is_shared = |found: &super::elections::Found<'_>| found.2.replicas.len() > 1;
        records.extend(self.withdraw(
            &BTreeSet::from([broker.id]),
            image,
            context.broken_links(),
            is_shared,
        ));
        records
    }

    /// Log directories failed: other replicas, if any, take over their partitions (KIP-858).
    fn take_directories_offline(
        &self,
        request: &BrokerHeartbeat,
        image: &ClusterImage,
        records: &mut Vec<Record>,
    ) -> Result<(), ApplyError> {
        let Some(broker) = image.node(request.broker_id) else {
            return Ok(());
        };
        let is_offline = |directory: &DirectoryId| request.offline_log_dirs.contains(directory);
        if !broker.log_dirs.iter().any(is_offline) {
            return Ok(());
        }
        let online = broker.log_dirs.iter().copied().filter(|id| !is_offline(id));
        let next = image.apply(records.iter())?.0;
        records.extend(self.set_online_directories(broker, online.collect(), &next));
        Ok(())
    }
}

fn shutdown_mark(broker: &BrokerImage) -> Record {
    Record::from(BrokerRegistrationChangeRecord {
        in_controlled_shutdown: 1,
        ..change_of(broker)
    })
}

fn next(
    context: &mut Context<'_>,
    request: &BrokerHeartbeat,
    broker: &BrokerImage,
    is_caught_up: bool,
    image: &ClusterImage,
) -> Next {
    if broker.fenced {
        let is_ready = is_caught_up && !context.liveness.is_held_down(context.now, broker.id);
        return match (request.want_shutdown, request.want_fence) {
            (true, _) => Next::MayStop,
            (false, false) if is_ready => Next::Unfenced,
            (false, _) => Next::Fenced,
        };
    }
    let leads = || {
        image
            .partitions_of(broker.id)
            .any(|(_, _, partition)| partition.leader == Some(broker.id) && partition.replicas.len() > 1)
    };
    if broker.in_controlled_shutdown {
        if leads() {
            return Next::InControlledShutdown;
        }
        // Wait until all brokers know the new leaders, so that clients learn them from any broker before this
        // one stops.
        let told_at = context
            .liveness
            .shutdown_offset(broker.id, image.position().offset);
        let lowest = context.liveness.lowest_active_offset(image);
        return if lowest.is_none_or(|lowest| lowest >= told_at) {
            Next::MayStop
        } else {
            Next::InControlledShutdown
        };
    }
    match (request.want_fence, request.want_shutdown) {
        (false, false) => Next::Unfenced,
        (true, false) => Next::Fenced,
        (true, true) => Next::MayStop,
        (false, true) if leads() => Next::InControlledShutdown,
        (false, true) => Next::MayStop,
    }
}
