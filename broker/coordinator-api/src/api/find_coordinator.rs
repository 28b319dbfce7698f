//! FindCoordinator: the broker that coordinates a group or a transactional id. Creates their internal topics at the
//! first request.

use std::rc::Rc;

use api::Api;
use api::handling::reply::text;
use api::handling::{auto_create, cut_off, locate};
use api::request::{Call, Outcome};
use coordinator::partition_for;
use kafka_protocol::messages::find_coordinator_response::Coordinator;
use kafka_protocol::messages::{BrokerId, FindCoordinatorRequest, FindCoordinatorResponse};
use metadata::controller::{InternalTopic, all_serve_transactions};
use node::cluster::follower_contacts::SessionLapse;
use shard::{Endpoint, Shard};
use types::{AclOperation, CLUSTER_NAME, ErrorCode, ResourceType};

pub static API: Api = Api::new(10, "FindCoordinator", (0, 6), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[
    (AclOperation::Describe, ResourceType::Group),
    (AclOperation::Describe, ResourceType::TransactionalId),
    (AclOperation::ClusterAction, ResourceType::Cluster),
]);

const KEY_GROUP: i8 = 0;
const KEY_TRANSACTION: i8 = 1;
/// `group:topic id:partition`. Asked by brokers.
const KEY_SHARE: i8 = 2;
const SHARE_SINCE: i16 = 6;

/// An error code and its message.
type Refusal = (ErrorCode, &'static str);

const NOT_READY: Refusal = (
    ErrorCode::CoordinatorNotAvailable,
    "the coordinators' topic is not ready",
);
const CUT_OFF: Refusal = (
    ErrorCode::CoordinatorNotAvailable,
    "this broker is cut off from the others",
);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: FindCoordinatorRequest = call.decode()?;
    let batched = call.version() >= 4;
    let keys = if batched {
        request.coordinator_keys
    } else {
        vec![request.key]
    };
    let mut coordinators = Vec::with_capacity(keys.len());
    let mut is_cut_off = false;
    for key in keys {
        let found = match request.key_type {
            KEY_GROUP => {
                coordinator(&shard, &call, (ResourceType::Group, InternalTopic::OFFSETS), &key).await
            }
            KEY_TRANSACTION => {
                let kind = (ResourceType::TransactionalId, InternalTopic::TRANSACTIONS);
                coordinator(&shard, &call, kind, &key).await
            }
            KEY_SHARE if call.version() >= SHARE_SINCE => {
                let kind = (ResourceType::Cluster, InternalTopic::SHARE_STATE);
                coordinator(&shard, &call, kind, &key).await
            }
            _ => Err((
                ErrorCode::InvalidRequest,
                "this broker coordinates groups and transactions only",
            )),
        };
        is_cut_off |= found.as_ref().err() == Some(&CUT_OFF);
        let answer = Coordinator::default().with_key(key);
        coordinators.push(match found {
            Ok(broker) => answer
                .with_node_id(BrokerId(broker.id))
                .with_host(text(broker.host))
                .with_port(i32::from(broker.port)),
            Err((code, message)) => answer
                .with_node_id(BrokerId(-1))
                .with_port(-1)
                .with_error_code(code.code())
                .with_error_message(Some(text(message))),
        });
    }
    if is_cut_off && let Some(close) = cut_off::count_answer(&call.context.connection) {
        return Ok(close);
    }
    let response = match coordinators.pop() {
        Some(one) if !batched => FindCoordinatorResponse::default()
            .with_error_code(one.error_code)
            .with_error_message(one.error_message)
            .with_node_id(one.node_id)
            .with_host(one.host)
            .with_port(one.port),
        last => {
            coordinators.extend(last);
            FindCoordinatorResponse::default().with_coordinators(coordinators)
        }
    };
    call.reply(&response)
}

async fn coordinator(
    shard: &Rc<Shard>,
    call: &Call,
    (resource, topic): (ResourceType, &str),
    key: &str,
) -> Result<Endpoint, Refusal> {
    let denied = |code| (code, "the client may not use it");
    let name = match resource {
        ResourceType::Cluster => CLUSTER_NAME,
        _ => key,
    };
    call.context.authorize(resource, name).map_err(denied)?;
    if topic == InternalTopic::TRANSACTIONS && !all_serve_transactions(&shard.image()) {
        let why = "transactions begin when all brokers have the version that supports them";
        return Err((ErrorCode::CoordinatorNotAvailable, why));
    }
    if shard.image().topic_by_name(topic).is_none() {
        auto_create::create(shard, call, vec![topic.to_owned()]).await;
    }
    partition_leader(shard, call, topic, key)
}

/// The leader of the partition of an internal topic to which `key` belongs.
fn partition_leader(shard: &Shard, call: &Call, topic: &str, key: &str) -> Result<Endpoint, Refusal> {
    let image = shard.image();
    let topic = image.topic_by_name(topic).ok_or(NOT_READY)?;
    let index = partition_for(key, topic.partition_count() as i32);
    let partition = locate::partition(topic, index).ok_or(NOT_READY)?;
    if SessionLapse::of(&shard.node).is_some_and(|lapse| lapse.cuts_off(partition)) {
        return Err(CUT_OFF);
    }
    let leader = partition.leader.ok_or(NOT_READY)?;
    let mut brokers = shard.cluster.endpoints(call.listener()).into_iter();
    brokers.find(|broker| broker.id == leader.0).ok_or(NOT_READY)
}
