//! Accepts connections, and assigns them to the shards in turn. A follower chooses its shard by its source port.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use config::StoreUrl;
use net::listener::Listener;
use node::Node;
use node::admission::{Admissions, Rejected};
use reactor::{Instant, PortClass, join_all};
use shard::{Router, Shard, ShardId};

/// Interval of the log lines while `max.connections` is reached.
const LOG_LIMIT_EVERY: Duration = Duration::from_secs(60);

/// Pause if there are too many connections, but none may be closed.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// Connections of too quick clients that are held before they are closed. Further ones are closed at once.
const HELD_MAX: usize = 1000;

/// Accepts the connections of one listener until it fails.
pub async fn accept(listener: Listener, name: String, node: Arc<Node>, main: Rc<Router>) {
    let mut turns = (0..main.shard_count()).cycle().map(ShardId);
    let has_followers = node.config.store != StoreUrl::Embedded && name == node.config.replication.listener;
    let mut logged_at: Option<Instant> = None;
    // One more reference for each connection that is closed later.
    let held = Rc::new(());
    loop {
        if !node.admissions.has_room(&name) {
            let now = reactor::now();
            if logged_at.is_none_or(|logged_at| now.saturating_since(logged_at) >= LOG_LIMIT_EVERY) {
                tracing::warn!(
                    listener = name,
                    "max.connections is reached: new clients wait until others disconnect"
                );
                logged_at = Some(now);
            }
            node.admissions.until_room(&name).await;
        }
        let incoming = match listener.accept().await {
            Ok(incoming) => incoming,
            Err(error) => {
                tracing::error!(%error, listener = name, "the listener has failed and accepts no more connections");
                return;
            }
        };
        // A hung disk may block the shards. The client would wait for one of them, instead of asking another broker.
        if node.session.is_out_of_service(reactor::now()) {
            continue;
        }
        let peer = incoming.peer_addr();
        if let Err(cause) = node.admissions.check_rate(&name, peer.ip()) {
            node.rejection_log.log(&Rejected {
                peer,
                listener: &name,
                client_id: "",
                cause: &cause,
            });
            if Rc::strong_count(&held) <= HELD_MAX {
                let held = held.clone();
                reactor::spawn(async move {
                    reactor::sleep(cause.delay).await;
                    drop((incoming, held));
                })
                .detach();
            }
            continue;
        }
        node.admissions.pace(&name).await;
        // Another listener may have accepted the last allowed connection meanwhile.
        node.admissions.until_room(&name).await;
        let chosen = PortClass::number_of(peer.port(), main.shard_count()).filter(|_| has_followers);
        match (
            node.admissions.take(&name, peer.ip()),
            chosen.map(ShardId).or_else(|| turns.next()),
        ) {
            (Ok(admission), Some(shard)) => {
                let name = name.clone();
                drop(main.send(shard, move |shard: Rc<Shard>| {
                    shard::adopt(shard, incoming, name, admission)
                }));
            }
            (Ok(_), None) => return,
            (Err(cause), _) => node.rejection_log.log(&Rejected {
                peer,
                listener: &name,
                client_id: "",
                cause: &cause,
            }),
        }
    }
}

/// Closes the connection that was idle longest, whenever there are more than allowed.
pub async fn enforce_limit(admissions: Arc<Admissions>, main: Rc<Router>) {
    loop {
        admissions.until_exceeded().await;
        let protected = admissions.protected().unwrap_or_default();
        let asked = (0..main.shard_count()).map(|index| {
            let protected = protected.clone();
            main.send(ShardId(index), async move |shard: Rc<Shard>| {
                let connections = shard.clients()?;
                connections.longest_idle(&protected)
            })
        });
        let found = join_all(asked).await.into_iter().enumerate();
        let found = found.filter_map(|(index, idle)| {
            let (since, id) = idle.ok().flatten()?;
            Some((since, ShardId(index), id))
        });
        let Some((_, shard, id)) = found.min_by_key(|(since, shard, _)| (*since, shard.0)) else {
            // There are only connections of other brokers, or the shards have ended.
            reactor::sleep(RETRY_AFTER).await;
            continue;
        };
        let _shard_may_have_ended = main
            .send(shard, async move |shard: Rc<Shard>| {
                if let Some(connections) = shard.clients() {
                    connections.displace(id).await;
                }
            })
            .await;
    }
}
