//! DescribeQuorum: the voters of the metadata log, and each replica's progress (KIP-595, KIP-836, KIP-853).
//!
//! The broker of a single-broker cluster is the only voter, like a single Kafka node in combined mode. etcd
//! and ZooKeeper have their own quorums, which their own tools describe.

use std::rc::Rc;

use api::handling::reply::text;
use api::request::{Call, Outcome};
use api::{Api, Keeper};
use kafka_protocol::messages::describe_quorum_response::{Listener, Node};
use kafka_protocol::messages::{BrokerId, DescribeQuorumRequest, DescribeQuorumResponse};
use membership::quorum_wire::{describe, describe_at_version, describe_refused};
use metadata::quorum::{Description, ReplicaKey, ReplicaState, VoterSet};
use node::cluster::connection_pool::QUORUM_TIMEOUT;
use node::log_dirs::DirIndex;
use shard::Shard;
use types::{AclOperation, DirectoryId, ErrorCode, ResourceType};

use crate::handling::quorum;

pub static API: Api = Api::new(55, "DescribeQuorum", (0, 2), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Describe, ResourceType::Cluster)])
.where_kept_by(Keeper::Brokers);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: DescribeQuorumRequest = call.decode()?;
    if let Err(code) = call.context.authorize_for_cluster() {
        return call.reply(&describe_at_version(describe_refused(code), call.version()));
    }
    let answer = match shard.node.control.store() {
        "embedded" => alone(&shard, call.listener(), &request),
        _ => {
            let answer = quorum::ask(&shard, QUORUM_TIMEOUT, &request).await;
            answer.unwrap_or_else(|| describe_refused(ErrorCode::LeaderNotAvailable))
        }
    };
    call.reply(&describe_at_version(answer, call.version()))
}

/// This broker alone keeps the log: it is the leader, and all written records are committed.
fn alone(shard: &Shard, listener: &str, request: &DescribeQuorumRequest) -> DescribeQuorumResponse {
    let (node, now) = (&shard.node, reactor::now());
    let position = shard.image().position();
    let directory = node.log_dirs.get(DirIndex::FIRST).id();
    let own = ReplicaState {
        key: ReplicaKey::new(node.id, directory.unwrap_or(DirectoryId::MIGRATING)),
        end_offset: position.offset.next(),
        fetched_at: Some(now),
        caught_up_at: Some(now),
    };
    let quorum = Description {
        leader: node.id,
        epoch: position.epoch,
        high_watermark: own.end_offset,
        voters: vec![own],
        observers: Vec::new(),
        voter_set: VoterSet::default(),
    };
    let brokers = shard.cluster.endpoints(listener).into_iter();
    let nodes = brokers.map(|broker| {
        let listener = Listener::default()
            .with_name(text(listener))
            .with_host(text(broker.host))
            .with_port(broker.port);
        Node::default()
            .with_node_id(BrokerId(broker.id))
            .with_listeners(vec![listener])
    });
    describe(request, &quorum).with_nodes(nodes.collect())
}
