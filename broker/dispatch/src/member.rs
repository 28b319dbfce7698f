//! The requests with which another broker proves its membership, or acts for a user of its console.

use api::handling::brokers::is_between_brokers;
use net::actor::{Actor, Verdict};
use net::connection::{Reply, Request};
use net::member_proof::{Judged, new_nonce};
use security::listeners::AuthenticationTable;
use shard::Shard;
use types::Principal;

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
            .protection
            .is_authenticated
    {
        return Verdict::NeedsAuthentication.frame(header.correlation_id).into();
    }
    connection.act_as(&actor);
    Verdict::Accepted.frame(header.correlation_id).into()
}
