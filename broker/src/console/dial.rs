//! Connections on which the console is one of its users: with the user's principal and the browser's address.

use std::io;
use std::rc::Rc;

use config::Endpoint;
use net::actor::{Actor, Verdict};
use net::listener::connect_to_self;
use net::sasl::AuthenticationError;
use net::transport::Transport;
use node::Node;
use node::cluster::connector::is_closed;
use security::listeners::AuthenticationTable;
use shard::Shard;
use types::Principal;

use super::broker::LocalBroker;

const NO_SECRET: &str = "the console acts for its users only on brokers that recognise this one: set ringlog.cluster.secret on all brokers";
const CLOSED: &str = "that broker does not let the console act for a user: it needs this release of ringlog, and the same \
                      ringlog.cluster.secret";
const NEEDS_AUTHENTICATION: &str =
    "that broker requires authentication, and this one does not: open the console of that broker";

/// Connects to this broker, past its listeners. So it needs no secret, no trust in its own certificate, and no route to its
/// advertised address, which a container often lacks.
pub async fn here(broker: &LocalBroker, actor: &Actor) -> io::Result<Transport> {
    let (transport, incoming) = connect_to_self().await?;
    let actor = actor.clone();
    let serving = broker.shards.run(async move |shard: Rc<Shard>| {
        let transport = incoming.accept().await?;
        let clients = shard.clients().ok_or(io::ErrorKind::ConnectionRefused)?;
        // Metadata then names the addresses at which this broker reaches the others.
        let listener = Rc::from(shard.node.config.replication.listener.as_str());
        clients.serve_actor(transport, &listener, &actor);
        io::Result::Ok(())
    });
    serving.await.map_err(|_| io::ErrorKind::ConnectionRefused)??;
    Ok(transport)
}

/// Connects to another broker's listener for brokers. A connection that is still a member's is never returned.
pub async fn other(node: &Node, endpoint: &Endpoint, actor: &Actor) -> io::Result<Transport> {
    let obstacle = match node.secret.bytes() {
        None => NO_SECRET,
        Some(_) => match announce(node, endpoint, actor).await {
            Ok((transport, Verdict::Accepted)) => return Ok(transport),
            Ok((_, Verdict::NeedsAuthentication)) => return Err(refusal(NEEDS_AUTHENTICATION)),
            Err(error) if is_closed(&error) => CLOSED,
            Err(error) => return Err(error),
        },
    };
    // An ordinary connection has this broker's address and certificate. They grant nothing only where nobody is told apart.
    let is_open_to_all = node.authorizer.is_none()
        && !AuthenticationTable::of(node)
            .entrances()
            .protection
            .is_authenticated;
    match is_open_to_all && actor.principal() == Principal::anonymous() {
        true => node.connector.connect_unproven(endpoint).await,
        false => Err(refusal(obstacle)),
    }
}

async fn announce(node: &Node, endpoint: &Endpoint, actor: &Actor) -> io::Result<(Transport, Verdict)> {
    let transport = node.connector.connect_aside(endpoint).await?;
    let verdict = actor.announce(&transport).await?;
    Ok((transport, verdict))
}

/// The client shows the text of this kind of error.
fn refusal(why: &str) -> io::Error {
    AuthenticationError::Refused(why.to_owned()).into()
}
