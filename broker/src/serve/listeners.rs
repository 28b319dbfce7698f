//! Opens and closes the listeners for clients, at the start and whenever the broker's configuration changes.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use config::{
    BrokerConfig, ClientListeners, ConfigView, Endpoint, Listener as Address, ListenerSecurity, Overrides,
};
use metadata::image::{ClusterImage, ConfigResource, ResourceKind};
use metadata::service::Registrar;
use net::listener::Listener;
use node::Node;
use node::cluster::tls::BrokerTls;
use node::machine::address::{self, ListenError};
use reactor::Task;
use security::listeners::{
    AuthenticationTable, Entrance, Entrances, ListenerAuthentication, OpenError, advertised, open,
};
use security::tls::{Certificates, OfferedTls};
use shard::{Router, Shard, ShardId, topic_config};
use types::LeanCollect;

use super::{accept, registration};

/// Pause before another attempt to open a listener, or to register its address.
const RETRY_AFTER: Duration = Duration::from_secs(5);
/// How long the clients of a closed listener may take to read their last answers.
const FAREWELL_TIMEOUT: Duration = Duration::from_secs(5);

/// The open listeners, by name.
pub struct OpenListeners {
    certificates: Arc<Certificates>,
    /// For the listener between brokers.
    brokers: Option<BrokerTls>,
    inter_broker: String,
    open: BTreeMap<String, Open>,
    settings: ClientListeners,
    /// The configuration that they have.
    overrides: Overrides,
    /// The listeners that could not be opened or changed, each with the reason.
    failures: BTreeMap<String, String>,
    /// A listener was closed, because changes that cannot be made demand another security than `settings` has.
    lacks_security: bool,
}

struct Open {
    address: Address,
    bound: SocketAddr,
    security: Option<ListenerSecurity>,
    tls: Option<OfferedTls>,
    authentication: Option<Arc<ListenerAuthentication>>,
    state: State,
}

enum State {
    /// Connections are refused until the broker serves, so that clients try another broker at once.
    Bound(Listener),
    Accepting(Task<()>),
}

impl OpenListeners {
    /// Opens the listeners that the configuration has at the start.
    pub async fn open(
        config: &BrokerConfig,
        certificates: &Arc<Certificates>,
        brokers: Option<&BrokerTls>,
    ) -> Result<OpenListeners, OpenError> {
        let mut listeners = OpenListeners {
            certificates: certificates.clone(),
            brokers: brokers.cloned(),
            inter_broker: config.replication.listener.clone(),
            open: BTreeMap::new(),
            settings: config.listeners.clone(),
            overrides: Overrides::new(),
            failures: BTreeMap::new(),
            lacks_security: false,
        };
        // A listener on 0.0.0.0 would also take the port of one with an IPv6 address (KIP-797).
        let (wildcards, others): (Vec<_>, Vec<_>) = config
            .listeners
            .bound
            .iter()
            .partition(|one| one.endpoint.is_wildcard());
        for address in others.into_iter().chain(wildcards) {
            listeners.open_one(&config.listeners, address, None).await?;
        }
        Ok(listeners)
    }

    /// The bound addresses.
    pub fn bound(&self) -> BTreeMap<String, SocketAddr> {
        let open = self.open.iter();
        open.map(|(name, open)| (name.clone(), open.bound)).lean_collect()
    }

    /// `spare`: the socket of this start's settings. It stays if the new address cannot be used, so that the broker can be
    /// reached and corrected.
    async fn open_one(
        &mut self,
        settings: &ClientListeners,
        address: &Address,
        spare: Option<(Address, Listener)>,
    ) -> Result<(), OpenError> {
        let name = &address.name;
        let (address, socket) = match spare {
            None => (address.clone(), address::reserve(&address.endpoint).await?),
            Some((known, socket)) if known == *address => (known, socket),
            Some((known, socket)) => {
                let port = socket.local_addr().port();
                drop(socket); // it may be in the way of the new address
                match address::reserve(&address.endpoint).await {
                    Ok(new) => (address.clone(), new),
                    Err(error) => {
                        tracing::error!(%error, "the listener stays on the address of this start, {known}");
                        let host = known.endpoint.host.clone();
                        (known, address::reserve(&Endpoint { host, port }).await?)
                    }
                }
            }
        };
        let security = settings.security.get(name);
        let brokers = self.brokers.as_ref().filter(|_| *name == self.inter_broker);
        let opened = open(name, socket, security, &self.certificates, brokers).await?;
        let open = Open {
            bound: opened.socket.local_addr(),
            address,
            security: security.cloned(),
            tls: opened.tls,
            authentication: opened.authentication,
            state: State::Bound(opened.socket),
        };
        self.open.insert(name.clone(), open);
        Ok(())
    }

    /// Applies changes of an earlier run, which are in the metadata. A listener that cannot be opened is left out, and
    /// [`follow`](Self::follow) tries again.
    pub async fn apply_stored(&mut self, image: &ClusterImage, config: &BrokerConfig) {
        let own = ConfigResource::new(ResourceKind::Broker, &config.node_id.to_string());
        let stored = topic_config::overrides(image, &own).iter();
        let stored = stored.filter(|(name, _)| config::changes_listeners(name));
        let stored: Overrides = stored
            .map(|(name, value)| (name.clone(), value.clone()))
            .lean_collect();
        if !stored.is_empty() {
            self.change(config, stored, &mut |_| {}).await;
        }
    }

    /// Makes the configuration's changes. Calls `closing` with the name of each listener that is no longer wanted.
    async fn change(&mut self, config: &BrokerConfig, overrides: Overrides, closing: &mut impl FnMut(&str)) {
        let none = Overrides::new();
        let view = ConfigView::new(config, &none, &overrides);
        let wanted = view.client_listeners();
        let mut wanted = match wanted {
            Ok(wanted) => wanted,
            Err(error) => {
                tracing::error!(%error, "changed listeners do not fit this broker's other settings");
                // Nobody gets in with less than the changes demand. They do not concern a listener that they do not name.
                let mut others = overrides.clone();
                others.remove("listener.security.protocol.map");
                let without_map = ConfigView::new(config, &none, &others);
                let is_weaker = |name: &String, open: &Open| {
                    let view = if view.names_listener(name) {
                        &view
                    } else {
                        &without_map
                    };
                    kept(open.security.as_ref()) != kept(view.listener_security(name).as_ref())
                };
                let weaker = self.open.iter().filter(|(name, open)| is_weaker(name, open));
                let weaker: Vec<String> = weaker.map(|(name, _)| name.clone()).collect();
                self.lacks_security |= !weaker.is_empty();
                for name in weaker {
                    drop(self.close(&name, closing));
                }
                self.overrides = overrides;
                return;
            }
        };
        self.overrides = overrides;
        self.lacks_security = false;
        let unwanted = self.open.iter().filter(|(name, open)| !open.fits(name, &wanted));
        let unwanted: Vec<String> = unwanted.map(|(name, _)| name.clone()).collect();
        let mut spare: BTreeMap<String, (Address, Listener)> = unwanted
            .into_iter()
            .filter_map(|name| Some((name.clone(), self.close(&name, closing)?)))
            .lean_collect();
        let mut failures = BTreeMap::new();
        let mut new = BTreeSet::new();
        for address in &wanted.bound {
            let name = &address.name;
            let done = match self.open.get_mut(name) {
                Some(open) => open.use_keys(name, wanted.security.get(name), &self.certificates),
                None => {
                    new.insert(name.clone());
                    self.open_one(&wanted, address, spare.remove(name)).await
                }
            };
            if let Err(error) = done {
                failures.insert(name.clone(), error.to_string());
            }
        }
        for (name, error) in &failures {
            // One line for a failure that lasts.
            if self.failures.get(name) != Some(error) {
                tracing::error!(error, "the listener {name} cannot be changed; trying again");
            }
        }
        new.retain(|name| !self.failures.contains_key(name));
        for warning in wanted.warnings_about(&new) {
            tracing::warn!("{warning}");
        }
        self.failures = failures;
        self.keep_addresses(&mut wanted);
        self.settings = address::name_this_machine(wanted).await;
    }

    /// Returns the socket, if it has no clients yet.
    fn close(&mut self, name: &str, closing: &mut impl FnMut(&str)) -> Option<(Address, Listener)> {
        closing(name);
        let closed = self.open.remove(name)?;
        self.certificates.forget(name);
        if let Some(tls) = closed.tls {
            tls.end();
        }
        match closed.state {
            State::Bound(socket) => Some((closed.address, socket)),
            State::Accepting(accepting) => {
                accepting.abort();
                tracing::info!(listener = name, "closed");
                None
            }
        }
    }

    /// A listener with clients has its address until the broker starts again.
    fn keep_addresses(&self, wanted: &mut ClientListeners) {
        for listener in &mut wanted.bound {
            let Some(open) = self.open.get(&listener.name) else {
                continue;
            };
            let advertised = wanted.advertised.iter_mut();
            // unless the broker has another address for clients
            for same in advertised.filter(|advertised| is_address_of(advertised, listener)) {
                same.clone_from(&open.address);
                if same.endpoint.is_wildcard() {
                    same.endpoint.host.clear(); // clients get the name of this machine
                }
            }
            listener.clone_from(&open.address);
        }
    }

    /// Tells the shards of the listeners, and their addresses to clients.
    pub fn publish(&self, node: &Node) {
        for (name, open) in &self.open {
            AuthenticationTable::of(node).opened(name, open.authentication.clone());
        }
        AuthenticationTable::of(node).set_entrances(self.entrances(node));
        let mut addresses = advertised(&self.settings, &self.bound());
        addresses.retain(|one| self.open.contains_key(&one.listener.name));
        node.listeners.advertise(addresses);
        let names: Vec<&str> = self.open.keys().map(String::as_str).collect();
        node.admissions.set_listeners(&names, &self.inter_broker);
    }

    /// A listener that cannot be opened still requires authentication.
    fn entrances(&self, node: &Node) -> Entrances {
        let entrance = |open: &Open| Entrance {
            authentication: open.authentication.clone(),
            tls: open.tls.as_ref().map(OfferedTls::server),
            needs_certificate: open
                .security
                .as_ref()
                .is_some_and(ListenerSecurity::needs_certificate),
        };
        let mut protection = node.config.protection_with(&self.settings);
        protection.is_authenticated |= self.lacks_security;
        Entrances {
            protection,
            open: self.open.values().map(entrance).collect(),
        }
    }

    /// Accepts clients. A listener whose port another program has taken meanwhile is closed, and [`follow`](Self::follow) tries again.
    pub fn accept(&mut self, node: &Arc<Node>, main: &Rc<Router>) -> Result<(), ListenError> {
        let mut outcome = Ok(());
        for (name, mut open) in std::mem::take(&mut self.open) {
            if let State::Bound(mut socket) = open.state {
                if let Err(error) = address::listen(&mut socket) {
                    if let Some(tls) = open.tls {
                        tls.end();
                    }
                    self.failures.insert(name, error.to_string());
                    outcome = Err(error);
                    continue;
                }
                let accepting = accept::accept(socket, name.clone(), node.clone(), main.clone());
                open.state = State::Accepting(reactor::spawn(accepting));
            }
            self.open.insert(name, open);
        }
        outcome
    }

    /// Follows the broker's configuration until the broker ends. Expects that clients are accepted.
    pub async fn follow(mut self, node: Arc<Node>, main: Rc<Router>, registrar: Registrar) {
        let mut registered = node.listeners.advertised();
        loop {
            let changed = node.listeners.changed(&self.overrides);
            let is_complete = self.failures.is_empty() && registered == node.listeners.advertised();
            let overrides = match is_complete {
                true => changed.await,
                false => {
                    let changed = reactor::timeout(RETRY_AFTER, changed).await;
                    changed.unwrap_or_else(|_| self.overrides.clone())
                }
            };
            let closing = &mut |listener: &str| {
                AuthenticationTable::of(&node).closed(listener);
                say_goodbye(&main, listener);
            };
            self.change(&node.config, overrides, closing).await;
            self.publish(&node);
            if let Err(error) = self.accept(&node, &main) {
                tracing::error!(%error, "a listener cannot be opened; trying again");
                self.publish(&node);
            }
            let advertised = node.listeners.advertised();
            if registered == advertised {
                continue;
            }
            match registrar.advertise(registration::endpoints(&node)).await {
                Ok(()) => registered = advertised,
                Err(error) => tracing::warn!(%error, "other brokers do not know the changed listeners yet"),
            }
        }
    }
}

/// Whether clients are told the address on which the listener listens.
fn is_address_of(advertised: &Address, listener: &Address) -> bool {
    let (told, bound) = (&advertised.endpoint, &listener.endpoint);
    let is_same_host = told.host == bound.host || (told.host.is_empty() && bound.is_wildcard());
    advertised.name == listener.name && told.port == bound.port && is_same_host
}

/// The security settings that cannot change while a listener is open.
fn kept(security: Option<&ListenerSecurity>) -> Option<ListenerSecurity> {
    security.map(ListenerSecurity::without_stores)
}

impl Open {
    /// Whether it can stay open. Before it has clients, it can also be replaced because of its address.
    fn fits(&self, name: &str, wanted: &ClientListeners) -> bool {
        let Some(address) = wanted.bound.iter().find(|listener| listener.name == name) else {
            return false;
        };
        let security = wanted.security.get(name);
        match self.state {
            State::Bound(_) => self.address == *address && self.security.as_ref() == security,
            State::Accepting(_) => kept(self.security.as_ref()) == kept(security),
        }
    }

    /// Gives an open listener its new keystore and truststore.
    fn use_keys(
        &mut self,
        name: &str,
        security: Option<&ListenerSecurity>,
        certificates: &Arc<Certificates>,
    ) -> Result<(), OpenError> {
        if self.security.as_ref() == security {
            return Ok(());
        }
        let settings = security.and_then(|security| security.tls.as_ref());
        if let (Some(tls), Some(settings)) = (&mut self.tls, settings) {
            tls.change(name, settings, certificates)?;
        }
        self.security = security.cloned();
        Ok(())
    }
}

/// Closes the connections of a listener.
fn say_goodbye(main: &Router, listener: &str) {
    for shard in (0..main.shard_count()).map(ShardId) {
        let listener = listener.to_owned();
        drop(main.send(shard, async move |shard: Rc<Shard>| {
            if let Some(connections) = shard.clients() {
                connections.close_listener(&listener, FAREWELL_TIMEOUT).await;
            }
        }));
    }
}
