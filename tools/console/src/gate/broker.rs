//! The gate's interface to the broker in whose process it runs.

use std::io;
use std::rc::Rc;
use std::sync::Arc;

use config::{BrokerConfig, Endpoint};
use futures_util::future::LocalBoxFuture;
use net::actor::Actor;
use net::transport::Transport;

use super::Browser;

/// The listeners may change while the broker runs, so the gate asks again for each request.
pub trait Broker: Send + Sync {
    fn config(&self) -> &BrokerConfig;

    fn cluster_id(&self) -> &str;

    fn advertised_hosts(&self) -> Vec<String>;

    /// `HOST:PORT` under which Metadata names this broker to the console.
    fn address(&self) -> String;

    /// Whether the console may show nothing without a login.
    fn requires_authentication(&self) -> bool;

    fn passwords(&self, browser: &Browser) -> Passwords;

    /// A wrong password is logged, and answered after a delay.
    fn check_password<'a>(
        self: Arc<Self>,
        browser: &'a Browser,
        user: &'a str,
        password: &'a str,
    ) -> LocalBoxFuture<'a, Option<Account>>;

    /// `None`: the browser has no certificate that a client could authenticate with.
    fn check_certificate(self: Arc<Self>, browser: &Browser) -> Option<Account>;

    /// A connection to this broker, which has the actor's permissions and no others.
    fn connect_here<'a>(&'a self, actor: &'a Actor) -> LocalBoxFuture<'a, io::Result<Transport>>;

    /// A connection to another broker, which has the actor's permissions and no others.
    fn connect_to<'a>(
        &'a self,
        other: &'a Endpoint,
        actor: &'a Actor,
    ) -> LocalBoxFuture<'a, io::Result<Transport>>;
}

/// Whether a browser can log in with a password.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Passwords {
    Accepted,
    /// The cluster's passwords travel in TLS, and this one would not.
    NeedTls,
    /// Clients need a certificate, alone or with a password.
    NeedCertificate,
    /// Clients authenticate with Kerberos or tokens only.
    Unused,
}

/// A user of the cluster who has proved it.
#[derive(Clone)]
pub struct Account {
    pub user: String,
    pub credential: Rc<dyn Credential>,
}

/// The password or certificate of a login.
pub trait Credential {
    /// False once the same login would fail.
    fn is_valid(&self) -> LocalBoxFuture<'_, bool>;
}
