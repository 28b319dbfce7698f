//! The addresses that replace the name of a store's member while the name server is slow or fails.
//!
//! The clients of etcd and ZooKeeper resolve a name for each connection, within their timeouts. They still get the name when that works:
//! a proxy may route by it, and ZooKeeper's client follows a moved name during its session.

use std::net::SocketAddr;
use std::time::Duration;

use config::Endpoint;

/// A slower name server would take much of a call's timeout.
const LOOKUP_TIMEOUT: Duration = Duration::from_millis(250);

/// Runs on the thread of tokio. Empty: use the name.
pub(super) async fn addresses(member: &Endpoint) -> Vec<SocketAddr> {
    match tokio::time::timeout(LOOKUP_TIMEOUT, reactor::resolve(&member.host, member.port)).await {
        Ok(Ok(_)) => Vec::new(),
        Ok(Err(_)) | Err(_) => reactor::last_good_addresses(&member.host, member.port),
    }
}
