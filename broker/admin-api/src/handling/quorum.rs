//! Forwards clients' requests to the metadata quorum.

use std::rc::Rc;
use std::time::Duration;

use api::handling::reply::text;
use api::request::{Call, Outcome};
use config::{Endpoint, StoreUrl};
use kafka_protocol::messages::describe_quorum_request::{PartitionData, TopicData};
use kafka_protocol::messages::{DescribeClusterRequest, DescribeQuorumRequest, TopicName};
use kafka_protocol::protocol::{Encodable, HeaderVersion};
use membership::quorum_wire::RaftVoterRequest;
use metadata::controller::is_decommissioned;
use metadata::quorum::VoterChange;
use metadata::service::CONTROL_LISTENER;
use net::messages::Throttled;
use node::cluster::connection_pool::ask_voter;
use shard::Shard;
use types::{BrokerId, ErrorCode};

/// The answer of the quorum's leader, through the first voter that responds. `None` if none does.
pub async fn ask<T: kafka_protocol::protocol::Request>(
    shard: &Shard,
    timeout: Duration,
    request: &T,
) -> Option<T::Response> {
    let StoreUrl::Quorum(voters) = &shard.node.config.store else {
        return None;
    };
    // Ask this broker's own replica first: it responds at once, even if the leader does not.
    let own = shard.node.id.0;
    let (listed, others): (Vec<_>, Vec<_>) = voters.iter().partition(|(id, _)| *id == own);
    // An observer's replica also knows a leader that this broker's list lacks.
    let registered = shard.image().broker(shard.node.id).and_then(|broker| {
        let control = broker.endpoint(CONTROL_LISTENER).filter(|_| listed.is_empty())?;
        let (host, port) = (control.host.clone(), control.port);
        Some((own, Endpoint { host, port }))
    });
    for (id, endpoint) in registered.iter().chain(listed).chain(others) {
        match ask_voter(endpoint, &shard.node.control_connector, timeout, request).await {
            Ok(answer) => return Some(answer),
            Err(error) => tracing::debug!(voter = *id, %error, "a quorum voter does not respond"),
        }
    }
    None
}

/// The former address of a machine often drops all packets, and `cluster health` must not wait long for it.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// The dedicated controllers that do not answer at their address in the metadata log, with that address. Clients cannot ask them, so
/// the controller's broker checks those that have registered another address.
pub async fn moved_controllers(shard: &Shard) -> Vec<(i32, Endpoint)> {
    let (node, image) = (&shard.node, shard.image());
    if !image.has_dedicated_controllers() || node.control.controller_broker() != Some(node.id) {
        return Vec::new();
    }
    let topic = TopicData::default()
        .with_topic_name(TopicName(text("__cluster_metadata")))
        .with_partitions(vec![PartitionData::default()]);
    let request = DescribeQuorumRequest::default().with_topics(vec![topic]);
    let Some(quorum) = ask(shard, PROBE_TIMEOUT, &request).await else {
        return Vec::new();
    };
    let doubtful = quorum.nodes.iter().filter_map(|voter| {
        let controller = image.node(BrokerId(voter.node_id.0))?;
        let (registered, logged) = (controller.endpoint(CONTROL_LISTENER)?, voter.listeners.first()?);
        let (host, port) = (logged.host.to_string(), logged.port);
        let differs = registered.host != host || registered.port != port;
        (differs && controller.is_dedicated_controller() && !controller.fenced)
            .then_some((voter.node_id.0, Endpoint { host, port }))
    });
    let probes = Vec::from_iter(doubtful)
        .into_iter()
        .map(|(id, logged)| async move {
            let request = DescribeClusterRequest::default();
            let asked = Box::pin(ask_voter(
                &logged,
                &node.control_connector,
                PROBE_TIMEOUT,
                &request,
            ));
            let answers = matches!(reactor::timeout(PROBE_TIMEOUT, asked).await, Ok(Ok(_)));
            (!answers).then_some((id, logged))
        });
    reactor::join_all(probes).await.into_iter().flatten().collect()
}

/// Longer than the own replica waits for the leader, see `quorum_wire::apis`.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(8);

/// Forwards a change of the voters.
pub async fn change<T: RaftVoterRequest>(shard: Rc<Shard>, mut call: Call) -> Outcome
where
    T::Response: Encodable + HeaderVersion + Throttled,
{
    let request: T = call.decode()?;
    if let Err(code) = call.context.authorize_for_cluster() {
        return call.reply(&T::response(code, None));
    }
    if let Some(VoterChange::Add(added)) = request.change()
        && is_decommissioned(&shard.image(), added.voter.key.id)
    {
        let message = "the broker is decommissioned; first run ringlog cluster decommission ID --cancel";
        return call.reply(&T::response(ErrorCode::InvalidRequest, Some(message.to_owned())));
    }
    let answer = ask(&shard, CHANGE_TIMEOUT, &request).await;
    let unreachable = || {
        let message = "no voter of the quorum answers".to_owned();
        T::response(ErrorCode::RequestTimedOut, Some(message))
    };
    call.reply(&answer.unwrap_or_else(unreachable))
}
