//! This broker, as the console's gate sees it.

use std::io;
use std::sync::Arc;

use config::{BrokerConfig, Endpoint};
use futures_util::future::LocalBoxFuture;
use net::actor::Actor;
use net::transport::Transport;
use node::Node;
use ringlog_console::{Account, Broker, Browser, Passwords};
use security::listeners::AuthenticationTable;

use super::shards::Shards;
use super::{accounts, dial};

pub struct LocalBroker {
    pub node: Arc<Node>,
    pub shards: Shards,
}

impl Broker for LocalBroker {
    fn config(&self) -> &BrokerConfig {
        &self.node.config
    }

    fn cluster_id(&self) -> &str {
        &self.node.cluster_id
    }

    fn advertised_hosts(&self) -> Vec<String> {
        self.node.listeners.advertised_hosts()
    }

    fn address(&self) -> String {
        let advertised = self.node.listeners.advertised();
        let mut listeners = advertised.iter().map(|one| &one.listener);
        let between_brokers =
            listeners.find(|listener| listener.name == self.node.config.replication.listener);
        // Nobody connects to this address, so any name serves.
        between_brokers.map_or_else(
            || "localhost:0".to_owned(),
            |listener| listener.endpoint.to_string(),
        )
    }

    fn requires_authentication(&self) -> bool {
        AuthenticationTable::of(&self.node)
            .entrances()
            .protection
            .is_authenticated
    }

    fn passwords(&self, browser: &Browser) -> Passwords {
        accounts::passwords(&AuthenticationTable::of(&self.node).entrances(), browser)
    }

    fn check_password<'a>(
        self: Arc<Self>,
        browser: &'a Browser,
        user: &'a str,
        password: &'a str,
    ) -> LocalBoxFuture<'a, Option<Account>> {
        Box::pin(accounts::of_password(self, browser, user, password))
    }

    fn check_certificate(self: Arc<Self>, browser: &Browser) -> Option<Account> {
        accounts::of_certificate(self, browser)
    }

    fn connect_here<'a>(&'a self, actor: &'a Actor) -> LocalBoxFuture<'a, io::Result<Transport>> {
        Box::pin(dial::here(self, actor))
    }

    fn connect_to<'a>(
        &'a self,
        other: &'a Endpoint,
        actor: &'a Actor,
    ) -> LocalBoxFuture<'a, io::Result<Transport>> {
        Box::pin(dial::other(&self.node, other, actor))
    }
}
