//! DescribeQuorum, and DescribeCluster of the controllers.

use config::Endpoint;
use kafka_protocol::messages::describe_cluster_response::DescribeClusterBroker;
use kafka_protocol::messages::describe_quorum_response::{
    self as response, Listener, Node, PartitionData, TopicData,
};
use kafka_protocol::messages::{
    BrokerId, DescribeClusterRequest, DescribeClusterResponse, DescribeQuorumRequest, DescribeQuorumResponse,
    TopicName,
};
use kafka_protocol::protocol::StrBytes;
use metadata::quorum::{Description, ReplicaState, VoterSet};
use metadata::store::kraft::{Leaderless, Offer, told_silent};
use net::text;
use reactor::Instant;
use types::ErrorCode;
use uuid::Uuid;

use super::mapping::node;
use super::{LISTENER, TOPIC, tagged};

const ENDPOINT_CONTROLLERS: i8 = 2;
const WITH_DIRECTORIES: i16 = 2;
const NO_LEADER: BrokerId = BrokerId(-1);

/// The response of the leader.
pub fn described(request: &DescribeQuorumRequest, quorum: &Description) -> DescribeQuorumResponse {
    answered(request, &quorum.voter_set, || described_log(quorum))
}

/// The response of a voter that knows no leader: Kafka's error code, and what the voter knows of the others.
pub(super) fn leaderless(request: &DescribeQuorumRequest, quorum: &Leaderless) -> DescribeQuorumResponse {
    let reason = match quorum.silent.is_empty() {
        true => format!("the quorum has no leader in epoch {}", quorum.epoch),
        false => format!(
            "the quorum has no leader in epoch {}: {}",
            quorum.epoch,
            told_silent(&quorum.silent)
        ),
    };
    answered(request, &quorum.voter_set, || {
        PartitionData::default()
            .with_partition_index(0)
            .with_error_code(ErrorCode::NotLeaderOrFollower.code())
            .with_error_message(Some(text(reason.as_str())))
            .with_leader_id(NO_LEADER)
            .with_leader_epoch(quorum.epoch.0)
            .with_high_watermark(quorum.high_watermark.0)
            .with_current_voters(states(&quorum.voters))
    })
}

fn answered(
    request: &DescribeQuorumRequest,
    voters: &VoterSet,
    log: impl Fn() -> PartitionData,
) -> DescribeQuorumResponse {
    let topics = request.topics.iter().map(|topic| {
        let partitions = topic.partitions.iter().map(|partition| {
            let is_known = topic.topic_name.0.as_str() == TOPIC && partition.partition_index == 0;
            if is_known {
                log()
            } else {
                PartitionData::default()
                    .with_partition_index(partition.partition_index)
                    .with_error_code(ErrorCode::UnknownTopicOrPartition.code())
            }
        });
        TopicData::default()
            .with_topic_name(topic.topic_name.clone())
            .with_partitions(partitions.collect())
    });
    let nodes = voters.iter().map(|voter| {
        let listener = Listener::default()
            .with_name(text(LISTENER))
            .with_host(text(voter.endpoint.host.as_str()))
            .with_port(voter.endpoint.port);
        Node::default()
            .with_node_id(node(voter.key.id))
            .with_listeners(vec![listener])
    });
    DescribeQuorumResponse::default()
        .with_topics(topics.collect())
        .with_nodes(nodes.collect())
}

fn described_log(quorum: &Description) -> PartitionData {
    PartitionData::default()
        .with_partition_index(0)
        .with_leader_id(node(quorum.leader))
        .with_leader_epoch(quorum.epoch.0)
        .with_high_watermark(quorum.high_watermark.0)
        .with_current_voters(states(&quorum.voters))
        .with_observers(states(&quorum.observers))
}

fn states(states: &[ReplicaState]) -> Vec<response::ReplicaState> {
    let (now, wall_ms) = (reactor::now(), reactor::wall_ms());
    states.iter().map(|one| state(one, now, wall_ms)).collect()
}

fn state(state: &ReplicaState, now: Instant, wall_ms: i64) -> response::ReplicaState {
    let time = |at: Option<Instant>| match at {
        Some(at) => wall_ms - i64::try_from(now.saturating_since(at).as_millis()).unwrap_or(0),
        None => -1,
    };
    response::ReplicaState::default()
        .with_replica_id(node(state.key.id))
        .with_replica_directory_id(state.key.directory.0)
        .with_log_end_offset(state.end_offset.0)
        .with_last_fetch_timestamp(time(state.fetched_at))
        .with_last_caught_up_timestamp(time(state.caught_up_at))
}

/// The response if no leader can be asked. Kafka's tools read the error code of the partition.
pub fn refused(code: ErrorCode) -> DescribeQuorumResponse {
    let partition = PartitionData::default()
        .with_partition_index(0)
        .with_error_code(code.code());
    DescribeQuorumResponse::default()
        .with_error_code(code.code())
        .with_topics(vec![
            TopicData::default()
                .with_topic_name(TopicName(StrBytes::from_static_str(TOPIC)))
                .with_partitions(vec![partition]),
        ])
}

/// Removes what `version` lacks: the addresses and directories of the voters.
pub fn at_version(mut response: DescribeQuorumResponse, version: i16) -> DescribeQuorumResponse {
    if version < WITH_DIRECTORIES {
        response.nodes.clear();
        let partitions = response.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
        for partition in partitions {
            for state in partition
                .current_voters
                .iter_mut()
                .chain(&mut partition.observers)
            {
                state.replica_directory_id = Uuid::nil();
            }
        }
    }
    response
}

/// Describes the controllers, for clients that have their addresses (KIP-919), and for members without a cluster id.
pub(super) fn controllers(offer: Offer, endpoint_type: i8) -> DescribeClusterResponse {
    if endpoint_type != ENDPOINT_CONTROLLERS {
        return DescribeClusterResponse::default()
            .with_error_code(ErrorCode::MismatchedEndpointType.code())
            .with_error_message(Some(text("this is a listener of controllers")));
    }
    let brokers = offer.voters.into_iter().map(|(id, endpoint)| {
        DescribeClusterBroker::default()
            .with_broker_id(node(id))
            .with_host(text(endpoint.host))
            .with_port(i32::from(endpoint.port))
    });
    DescribeClusterResponse::default()
        .with_endpoint_type(ENDPOINT_CONTROLLERS)
        .with_cluster_id(text(offer.id))
        .with_controller_id(offer.leader.map_or(NO_LEADER, node))
        .with_brokers(brokers.collect())
        .with_cluster_authorized_operations(i32::MIN)
        .with_unknown_tagged_fields(tagged::proposal(!offer.is_settled))
}

pub(super) fn ask_offer() -> DescribeClusterRequest {
    DescribeClusterRequest::default().with_endpoint_type(ENDPOINT_CONTROLLERS)
}

/// `None` for an error, or an invalid port.
pub(super) fn read_offer(response: &DescribeClusterResponse) -> Option<Offer> {
    let voters = response.brokers.iter().map(|voter| {
        let (host, port) = (voter.host.to_string(), u16::try_from(voter.port).ok()?);
        Some((types::BrokerId(voter.broker_id.0), Endpoint { host, port }))
    });
    let leader = response.controller_id;
    (response.error_code == ErrorCode::None.code()).then_some(Offer {
        id: response.cluster_id.to_string(),
        is_settled: !tagged::is_proposal(&response.unknown_tagged_fields),
        leader: (leader != NO_LEADER).then_some(types::BrokerId(leader.0)),
        voters: voters.collect::<Option<_>>()?,
    })
}
