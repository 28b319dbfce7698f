//! Interface between a shard and its client connections. The shard does not know what the requests mean.

use std::rc::Rc;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use metadata::image::ClusterImage;
use net::actor::Actor;
use net::connection::{ConnectionContext, ConnectionCounters, ConnectionId, Connections, Service};
use net::transport::Transport;
use node::access::{REVOKED, is_revoked};
use node::admission::Admission;
use reactor::Instant;

use super::Shard;

/// Creates the connections of a shard. They must not own the shard, because the shard owns them.
pub type ConnectClients = fn(&Rc<Shard>) -> Box<dyn Clients>;

/// [`Connections`] with any service.
pub trait Clients {
    fn serve(&self, transport: Transport, listener: &Rc<str>, admission: Admission);

    /// Serves a connection of this broker's console, which has its own limits.
    fn serve_actor(&self, transport: Transport, listener: &Rc<str>, actor: &Actor);

    /// Serves a connection of this broker itself, with the rights of a member of the cluster.
    fn serve_member(&self, transport: Transport, listener: &Rc<str>);

    /// Answers the requests already received, then closes. After `timeout`, closes the connections anyway.
    fn drain(&self, timeout: Duration) -> LocalBoxFuture<'_, ()>;

    /// The connection that was idle longest, and since when. Ignores connections of the listener `protected`.
    fn longest_idle(&self, protected: &str) -> Option<(Instant, ConnectionId)>;

    /// Closes a connection to make room for others.
    fn displace(&self, id: ConnectionId) -> LocalBoxFuture<'_, ()>;

    /// Closes the connections of a listener, as [`drain`](Self::drain) does with all.
    fn close_listener<'a>(&'a self, listener: &'a str, timeout: Duration) -> LocalBoxFuture<'a, ()>;

    fn disconnect_all(&self);

    /// Closes the connections of users and delegation tokens that `image` does not have.
    fn revoke_sessions(&self, image: &ClusterImage);

    fn counters(&self) -> &ConnectionCounters;

    /// The open connections, oldest first.
    fn contexts(&self) -> Vec<Rc<ConnectionContext>>;

    /// Memory in use: for the bytes of requests, and for unsent responses and decoded entries.
    fn memory_bytes(&self) -> (usize, usize);
}

impl Shard {
    /// Ends the requests that wait for a stalled disk. Their clients then look for the new leaders, and not only after their timeouts.
    pub fn disconnect_clients(&self) {
        if let Some(clients) = self.clients() {
            clients.disconnect_all();
        }
    }
}

impl<S: Service> Clients for Connections<S> {
    fn serve(&self, transport: Transport, listener: &Rc<str>, admission: Admission) {
        Connections::serve(self, transport, listener, admission);
    }

    fn serve_actor(&self, transport: Transport, listener: &Rc<str>, actor: &Actor) {
        Connections::serve_actor(self, transport, listener, actor);
    }

    fn serve_member(&self, transport: Transport, listener: &Rc<str>) {
        Connections::serve_member(self, transport, listener);
    }

    fn drain(&self, timeout: Duration) -> LocalBoxFuture<'_, ()> {
        Box::pin(async move {
            let _drained = Connections::drain(self, timeout).await;
        })
    }

    fn longest_idle(&self, protected: &str) -> Option<(Instant, ConnectionId)> {
        Connections::longest_idle(self, protected)
    }

    fn displace(&self, id: ConnectionId) -> LocalBoxFuture<'_, ()> {
        Box::pin(Connections::displace(self, id))
    }

    fn close_listener<'a>(&'a self, listener: &'a str, timeout: Duration) -> LocalBoxFuture<'a, ()> {
        Box::pin(Connections::close_listener(self, listener, timeout))
    }

    fn disconnect_all(&self) {
        Connections::disconnect_all(self);
    }

    fn revoke_sessions(&self, image: &ClusterImage) {
        Connections::revoke_sessions(self, REVOKED, |session| is_revoked(session, image));
    }

    fn counters(&self) -> &ConnectionCounters {
        Connections::counters(self)
    }

    fn contexts(&self) -> Vec<Rc<ConnectionContext>> {
        Connections::contexts(self)
    }

    fn memory_bytes(&self) -> (usize, usize) {
        Connections::memory_bytes(self)
    }
}
