//! Recognises the other brokers of the cluster among the clients of this one.

use config::StoreUrl;
use node::access::RequestContext;
use node::cluster::connection_pool::BROKER_CLIENT_ID;
use node::cluster::transition::inter_broker_listener;
use shard::Shard;
use types::{AclOperation, CLUSTER_NAME, ResourceType};

use crate::request::Call;

/// Whether the client counts as another broker although it has not proved it. Only a cluster that requires no secret has such brokers.
#[inline]
pub fn passes_for_broker(shard: &Shard, context: &RequestContext, client_id: &str) -> bool {
    client_id.starts_with(BROKER_CLIENT_ID)
        && shard.node.config.store != StoreUrl::Embedded
        && !shard.node.secret.is_required()
        && context.allows(AclOperation::ClusterAction, ResourceType::Cluster, CLUSTER_NAME)
}

/// Whether the client is another broker, which may name the user for whom it asks. Without a secret, the cluster already trusts any
/// client that may replicate, on the listener between brokers. Brokers never use SASL there.
pub fn is_broker(shard: &Shard, call: &Call) -> bool {
    let (context, connection) = (&call.context, &call.context.connection);
    context.principal.is_member()
        || (passes_for_broker(shard, context, &call.request.header.client_id)
            && is_between_brokers(shard, &connection.listener)
            && connection.session.borrow().is_none()
            && !connection.has_actor.get())
}

/// During a rolling restart that changes the listener between brokers, they use different ones.
pub fn is_between_brokers(shard: &Shard, listener: &str) -> bool {
    let own = &shard.node.config.replication;
    let image = shard.cluster.image();
    let mut used = image
        .brokers()
        .values()
        .map(|broker| inter_broker_listener(broker).unwrap_or(&own.earlier_listener));
    own.listener == listener || used.any(|name| name == listener)
}
