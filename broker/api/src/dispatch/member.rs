//! Other brokers of the cluster, as clients of this one.

use config::StoreUrl;
use net::actor::{Actor, Verdict};
use net::connection::{Reply, Request};
use net::member_proof::{Judged, new_nonce};
use node::access::RequestContext;
use node::cluster::connection_pool::BROKER_CLIENT_ID;
use node::cluster::transition::inter_broker_listener;
use security::listeners::AuthenticationTable;
use shard::Shard;
use types::{AclOperation, CLUSTER_NAME, Principal, ResourceType};

use crate::request::Call;

/// Whether the client counts as another broker although it has not proved it. Only a cluster that requires no secret has such brokers.
pub(super) fn passes_for_broker(shard: &Shard, context: &RequestContext, client_id: &str) -> bool {
    client_id.starts_with(BROKER_CLIENT_ID)
        && shard.node.config.store != StoreUrl::Embedded
        && !shard.node.secret.is_required()
        && context.allows(AclOperation::ClusterAction, ResourceType::Cluster, CLUSTER_NAME)
}

/// Whether the client is another broker, which may name the user for whom it asks. Without a secret, the cluster already trusts any
/// client that may replicate, on the listener between brokers. Brokers never use SASL there.
pub(super) fn is_broker(shard: &Shard, call: &Call) -> bool {
    let (context, connection) = (&call.context, &call.context.connection);
    context.principal.is_member()
        || (passes_for_broker(shard, context, &call.request.header.client_id)
            && is_between_brokers(shard, &connection.listener)
            && connection.session.borrow().is_none()
            && !connection.has_actor.get())
}

/// Answers a client that proves that it is a broker of this cluster.
pub(super) fn answer_proof(shard: &Shard, request: &Request) -> Reply {
    let Request {
        connection,
        header,
        body,
        ..
    } = request;
    if connection.has_actor.get() {
        return Reply::refuse("it claims to be a broker, on a connection of the console");
    }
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
            connection.admit_as_member();
            answer.into()
        }
        Judged::Refused(why) => Reply::refuse(why),
    }
}

/// Answers another broker's console, which turns its connection into that of a user.
pub(super) fn answer_act_as(shard: &Shard, request: &Request) -> Reply {
    let (connection, header) = (&request.connection, &request.header);
    if !connection.principal.borrow().is_member() {
        return Reply::refuse("it wants to act as a user, and has not proved that it is a broker");
    }
    let Some(actor) = Actor::decode(header.api_version, &request.body) else {
        return Reply::refuse("it wants to act as a user, with a malformed request");
    };
    // While authentication is introduced broker by broker, the other console may still admit everybody.
    if actor.principal() == Principal::anonymous()
        && AuthenticationTable::of(&shard.node)
            .entrances()
            .requires_authentication
    {
        return Verdict::NeedsAuthentication.frame(header.correlation_id).into();
    }
    connection.act_as(&actor);
    Verdict::Accepted.frame(header.correlation_id).into()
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
