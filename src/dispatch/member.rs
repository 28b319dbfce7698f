//! Other brokers of the cluster, as clients of this one.

use config::StoreUrl;
use net::connection::{Reply, Request};
use net::member_proof::{Judged, new_nonce};
use types::{AclOperation, CLUSTER_NAME, Principal, ResourceType};

use crate::access::RequestContext;
use crate::cluster::connection_pool::BROKER_CLIENT_ID;
use crate::cluster::transition::inter_broker_listener;
use crate::shard::Shard;

/// Whether the client counts as another broker although it has not proved it. Only a cluster that requires no secret has such brokers.
pub(super) fn passes_for_broker(shard: &Shard, context: &RequestContext, client_id: &str) -> bool {
    client_id.starts_with(BROKER_CLIENT_ID)
        && shard.node.config.store != StoreUrl::Embedded
        && !shard.node.secret.is_required()
        && context.allows(AclOperation::ClusterAction, ResourceType::Cluster, CLUSTER_NAME)
}

/// Answers a client that proves that it is a broker of this cluster.
pub(super) fn answer_proof(shard: &Shard, request: &Request) -> Reply {
    let Request {
        connection,
        header,
        body,
        ..
    } = request;
    if !is_between_brokers(shard, &connection.listener) {
        return Reply::refuse("it claims to be a broker, on a listener that brokers do not use");
    }
    let keys = shard.node.connector.transition().keys(&shard.node.secret);
    match connection
        .member_proof
        .judge(keys, header.api_version, header.correlation_id, body, new_nonce())
    {
        Judged::Unproven(answer) => answer.into(),
        Judged::Proven(answer) => {
            connection.principal.replace(Principal::member());
            connection.memory.grant_to_broker();
            answer.into()
        }
        Judged::Refused(why) => Reply::refuse(why),
    }
}

/// During a rolling restart that changes the listener between brokers, they use different ones.
fn is_between_brokers(shard: &Shard, listener: &str) -> bool {
    let own = &shard.node.config.replication;
    let image = shard.cluster.image();
    let mut used = image
        .brokers()
        .values()
        .map(|broker| inter_broker_listener(broker).unwrap_or(&own.earlier_listener));
    own.listener == listener || used.any(|name| name == listener)
}
