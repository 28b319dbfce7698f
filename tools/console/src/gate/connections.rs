//! The client through which the pages ask the cluster as one user.

use std::fmt;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use client::{AskError, ClientConfig, Cluster, Dialer, Security};
use config::Endpoint;
use futures_util::future::LocalBoxFuture;
use net::actor::Actor;
use net::transport::Transport;

use super::Broker;

/// Quotas and the audit trail know the console by this client id.
pub const CLIENT_ID: &str = "ringlog-console";

/// A person waits for the page, and can reload it.
const TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_TIMEOUT: Duration = Duration::from_secs(1);
/// A page waits no longer for a broker that hangs. It names that broker, and shows the others.
const BROKER_TIMEOUT: Duration = Duration::from_millis(1500);

pub async fn connect(broker: Arc<dyn Broker>, actor: Actor) -> Result<Cluster, AskError> {
    let bootstrap = broker.address();
    let dialer = AsUser {
        broker,
        actor,
        bootstrap: bootstrap.clone(),
    };
    let config = ClientConfig {
        bootstrap,
        timeout: TIMEOUT,
        retry_timeout: RETRY_TIMEOUT,
        security: Security::of_dialer(Arc::new(dialer)),
    };
    Ok(Cluster::connect(config)
        .await?
        .with_broker_timeout(BROKER_TIMEOUT))
}

struct AsUser {
    broker: Arc<dyn Broker>,
    actor: Actor,
    /// The client keeps this address of the own broker, also when the broker advertises a new one.
    bootstrap: String,
}

impl Dialer for AsUser {
    fn client_id(&self) -> &'static str {
        CLIENT_ID
    }

    fn user(&self) -> Option<&str> {
        Some(&self.actor.user)
    }

    fn dial<'a>(&'a self, address: &'a str) -> LocalBoxFuture<'a, io::Result<Transport>> {
        if address == self.bootstrap || address == self.broker.address() {
            return self.broker.connect_here(&self.actor);
        }
        Box::pin(async {
            let other = Endpoint::parse(address).map_err(|_| io::ErrorKind::InvalidInput)?;
            self.broker.connect_to(&other, &self.actor).await
        })
    }
}

impl fmt::Debug for AsUser {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.actor.fmt(f)
    }
}
