//! The brokers of a cluster and a connection to each.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use config::host_and_port;
use futures_util::future::LocalBoxFuture;
use kafka_protocol::messages::find_coordinator_response::Coordinator;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::{FindCoordinatorRequest, MetadataRequest, MetadataResponse, TopicName};
use kafka_protocol::protocol::Request;
use net::client::{Client, ClientError, ClientOptions};
use net::produce::ProduceRequest;
use net::tls::HandshakeError;
use reactor::Instant;
use types::{ErrorCode, LeanCollect, LeanSort};

use super::{AskError, Endpoint, Security, Topic, mismatch, refused, retry, text};

/// `key_type` of FindCoordinator.
const OF_GROUPS: i8 = 0;
const OF_TRANSACTIONS: i8 = 1;

/// How a tool reaches its cluster.
#[derive(Debug, Clone)]
pub struct ClientConfig {
    /// `HOST:PORT`, several separated by commas.
    pub bootstrap: String,
    /// How long to wait for one answer, and how long to try again what may succeed later.
    pub timeout: Duration,
    /// How long to try again to reach a broker, and to create a topic. Zero: one try, for measuring a start.
    pub retry_timeout: Duration,
    pub security: Security,
}

/// The cluster as its clients see it. What it knows of brokers is refreshed by every metadata answer.
///
/// Tasks of one thread may share it, and may be dropped at any await: no borrow is held across one, a request is queued
/// as a whole, and an answer without a reader is thrown away. They share the connections, on which answers keep their order.
pub struct Cluster {
    config: ClientConfig,
    /// Names are looked up when they are needed: one that is not known now must not stand in the way of the others.
    bootstrap: Vec<String>,
    answer_bytes_max: usize,
    brokers: RefCell<BTreeMap<i32, String>>,
    controller: Cell<i32>,
    connections: RefCell<BTreeMap<Node, Rc<Client>>>,
    broker_timeout: Duration,
    /// When `brokers` was last replaced.
    learnt_at: Cell<Instant>,
}

/// A guess: far above the time that a busy broker takes for an answer.
const BROKER_TIMEOUT: Duration = Duration::from_secs(5);

/// The requests of one page need only one refresh.
const BROKERS_AGE_MAX: Duration = Duration::from_millis(500);

const NO_CONTROLLER: i32 = -1;

/// The peer of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Node {
    Bootstrap,
    Broker(i32),
}

impl Cluster {
    /// Reaches one broker of the bootstrap list, once it runs, and learns of the others.
    #[reactor::boxed(?Send)]
    pub async fn connect(config: ClientConfig) -> Result<Cluster, AskError> {
        let named = config.bootstrap.split(',').map(str::trim);
        let bootstrap: Vec<String> = named
            .filter(|address| !address.is_empty())
            .map(str::to_owned)
            .collect();
        for address in &bootstrap {
            parse(address)?;
        }
        let cluster = Cluster {
            broker_timeout: BROKER_TIMEOUT.min(config.timeout),
            config,
            bootstrap,
            answer_bytes_max: ClientOptions::default().answer_bytes_max,
            brokers: RefCell::default(),
            controller: Cell::new(NO_CONTROLLER),
            connections: RefCell::default(),
            learnt_at: Cell::new(reactor::now()),
        };
        retry(cluster.config.retry_timeout, async || {
            match cluster.metadata_now(Some(&[])).await {
                Err(error) if error.is_cut_off() => Err(cluster.mismatch().await.unwrap_or(error)),
                answer => answer,
            }
        })
        .await?;
        Ok(cluster)
    }

    /// A second client for this cluster and user, with its own connections, for requests that would delay
    /// other requests. It connects when it is first asked.
    pub fn beside(&self, timeout: Duration) -> Cluster {
        self.beside_with_limit(timeout, ClientOptions::default().answer_bytes_max)
    }

    /// [`Cluster::beside`], where a larger answer than `answer_bytes_max` ends its connection, before it takes any memory.
    pub fn beside_with_limit(&self, timeout: Duration, answer_bytes_max: usize) -> Cluster {
        Cluster {
            config: ClientConfig {
                timeout,
                ..self.config.clone()
            },
            bootstrap: self.bootstrap.clone(),
            answer_bytes_max,
            brokers: self.brokers.clone(),
            controller: self.controller.clone(),
            connections: RefCell::default(),
            broker_timeout: self.broker_timeout,
            learnt_at: self.learnt_at.clone(),
        }
    }

    /// Boxed for the same reason as [`Cluster::open`].
    fn mismatch(&self) -> LocalBoxFuture<'_, Option<AskError>> {
        Box::pin(async {
            if self.config.security.dialer().is_some() {
                return None;
            }
            for address in &self.bootstrap {
                let (host, _) = parse(address).ok()?;
                for resolved in resolve(address).await.unwrap_or_default() {
                    if let Some(mismatch) = mismatch::find(&self.config.security, resolved, host).await {
                        let address = address.clone();
                        return Some(AskError::Mismatch { address, mismatch });
                    }
                }
            }
            None
        })
    }

    /// The addresses as the user gave them.
    pub fn bootstrap(&self) -> &str {
        &self.config.bootstrap
    }

    pub fn timeout(&self) -> Duration {
        self.config.timeout
    }

    pub fn retry_timeout(&self) -> Duration {
        self.config.retry_timeout
    }

    /// How long a survey of all brokers waits for one of them. A slower broker is reported, and holds up nothing.
    pub fn broker_timeout(&self) -> Duration {
        self.broker_timeout
    }

    pub fn with_broker_timeout(self, broker_timeout: Duration) -> Cluster {
        Cluster {
            broker_timeout,
            ..self
        }
    }

    /// Why replicas by hand were refused: a broker that is not registered may be on its way.
    pub async fn judge_replicas(&self, brokers: impl Iterator<Item = i32>, refusal: AskError) -> AskError {
        if refusal.code() != Some(ErrorCode::InvalidReplicaAssignment)
            || self.metadata_now(Some(&[])).await.is_err()
        {
            return refusal;
        }
        let known = self.brokers.borrow();
        let missing = brokers.into_iter().find(|broker| !known.contains_key(broker));
        missing.map_or(refusal, |broker| AskError::UnknownBroker { broker })
    }

    /// Brokers by id, with the address they tell clients.
    pub fn brokers(&self) -> BTreeMap<i32, String> {
        self.brokers.borrow().clone()
    }

    pub fn security(&self) -> &Security {
        &self.config.security
    }

    /// A broker, for connections that do not go through this client.
    #[reactor::boxed(?Send)]
    pub async fn endpoint(&self, broker: i32) -> Result<Endpoint, AskError> {
        let name = self.brokers.borrow().get(&broker).cloned();
        let name = name.ok_or(AskError::UnknownBroker { broker })?;
        self.endpoint_at(&name).await
    }

    async fn endpoint_at(&self, name: &str) -> Result<Endpoint, AskError> {
        Ok(Endpoint {
            name: name.to_owned(),
            addresses: match self.config.security.dialer() {
                Some(_) => Vec::new(),
                None => resolve(name).await?,
            },
            host: parse(name)?.0.to_owned(),
            security: self.config.security.clone(),
        })
    }

    /// Any broker: one of the bootstrap list, else one of those that the cluster has named.
    #[reactor::boxed(?Send)]
    pub async fn any(&self) -> Result<Rc<Client>, AskError> {
        if let Some(client) = self.live(Node::Bootstrap) {
            return Ok(client);
        }
        let mut addresses = self.bootstrap.clone();
        addresses.extend(self.brokers().into_values());
        let mut failure = None;
        for address in &addresses {
            match self.reach(address).await {
                Ok(client) => return Ok(self.keep(Node::Bootstrap, client)),
                Err(error) => failure = Some(more_telling(failure, error)),
            }
        }
        let bootstrap = self.config.bootstrap.clone();
        Err(match failure {
            Some(failure) => AskError::Bootstrap {
                bootstrap,
                source: Box::new(failure),
            },
            None => AskError::Address { address: bootstrap },
        })
    }

    /// Connects to the first of a name's addresses that answers.
    async fn reach(&self, address: &str) -> Result<Client, AskError> {
        if self.config.security.dialer().is_some() {
            return self.dial(address).await;
        }
        let mut failure = None;
        for resolved in resolve(address).await? {
            match self.open(address, resolved).await {
                Ok(client) => return Ok(client),
                Err(error) => failure = Some(more_telling(failure, error)),
            }
        }
        Err(failure.unwrap_or_else(|| no_address(address)))
    }

    /// Boxed for the same reason as [`Cluster::open`].
    fn dial<'a>(&'a self, address: &'a str) -> LocalBoxFuture<'a, Result<Client, AskError>> {
        Box::pin(async { Ok(self.endpoint_at(address).await?.client(self.options()).await?) })
    }

    /// Boxed, because every command contains this future, and the compiler limits the depth of types.
    fn open<'a>(
        &'a self,
        address: &'a str,
        resolved: SocketAddr,
    ) -> LocalBoxFuture<'a, Result<Client, AskError>> {
        Box::pin(self.open_now(address, resolved))
    }

    async fn open_now(&self, address: &str, resolved: SocketAddr) -> Result<Client, AskError> {
        let (host, _) = parse(address)?;
        let (mut refusal, mut lifetime) = (None, None);
        let connecting = async {
            let connected = self.config.security.log_in(resolved, host).await;
            lifetime = connected.as_ref().ok().and_then(|(_, lifetime)| *lifetime);
            connected.map(|(transport, _)| transport).map_err(|error| {
                // other failures may pass, like those of a connection without TLS
                let is_refusal = |cause: &&HandshakeError| {
                    matches!(cause, HandshakeError::Tls(_) | HandshakeError::NotTls)
                };
                refusal = HandshakeError::of(&error).filter(is_refusal).cloned();
                ClientError::connect(resolved.to_string(), &error)
            })
        };
        let opened = Client::begin(self.options(), connecting).await;
        match refusal {
            Some(cause) => Err(AskError::Handshake {
                address: address.to_owned(),
                cause,
            }),
            None => self.check_cluster(address, opened?.with_lifetime(lifetime)).await,
        }
    }

    /// See [`Security::only_for_cluster`].
    async fn check_cluster(&self, address: &str, client: Client) -> Result<Client, AskError> {
        let Some(expected) = &self.config.security.cluster_id else {
            return Ok(client);
        };
        let request = MetadataRequest::default()
            .with_topics(Some(Vec::new()))
            .with_allow_auto_topic_creation(false);
        match client.call(&request).await?.cluster_id {
            Some(found) if found.as_str() == expected => Ok(client),
            Some(found) => Err(AskError::OtherCluster {
                address: address.to_owned(),
                expected: expected.clone(),
                found: found.to_string(),
            }),
            None => Err(AskError::Incomplete {
                what: "Metadata",
                lacks: "the cluster id".to_owned(),
            }),
        }
    }

    #[reactor::boxed(?Send)]
    pub async fn broker(&self, broker: i32) -> Result<Rc<Client>, AskError> {
        if let Some(client) = self.live(Node::Broker(broker)) {
            return Ok(client);
        }
        if !self.brokers.borrow().contains_key(&broker) {
            // it may have started since
            self.metadata_now(Some(&[])).await?;
        }
        let address = self.brokers.borrow().get(&broker).cloned();
        let address = address.ok_or(AskError::UnknownBroker { broker })?;
        let client = self.reach(&address).await?;
        Ok(self.keep(Node::Broker(broker), client))
    }

    fn options(&self) -> ClientOptions {
        let mut options = ClientOptions {
            timeout: self.config.timeout,
            answer_bytes_max: self.answer_bytes_max,
            ..ClientOptions::default()
        };
        if let Some(client_id) = self.config.security.client_id {
            options.client_id = client_id.into();
        }
        options
    }

    /// A connection that has closed meanwhile, because it was idle or its broker has restarted, is not worth a request.
    fn live(&self, node: Node) -> Option<Rc<Client>> {
        let connections = self.connections.borrow();
        let is_live = |client: &&Rc<Client>| !client.is_lost() && !client.is_expiring();
        connections.get(&node).filter(is_live).cloned()
    }

    /// Stores a new connection. If concurrent requests have each connected, the first one wins.
    fn keep(&self, node: Node, client: Client) -> Rc<Client> {
        self.live(node).unwrap_or_else(|| {
            let client = Rc::new(client);
            self.connections.borrow_mut().insert(node, client.clone());
            client
        })
    }

    /// Asks any broker.
    pub async fn ask_any<R: Request>(&self, request: &R) -> Result<R::Response, AskError> {
        let client = self.any().await?;
        self.forget_lost(&client, client.call(request).await)
    }

    pub async fn ask_broker<R: Request>(&self, broker: i32, request: &R) -> Result<R::Response, AskError> {
        let client = self.broker(broker).await?;
        self.forget_lost(&client, client.call(request).await)
    }

    /// Asks a question for a survey of all brokers: see [`Cluster::broker_timeout`]. It may be sent twice.
    pub async fn ask_broker_briefly<R: Request>(
        &self,
        broker: i32,
        request: &R,
    ) -> Result<R::Response, AskError> {
        self.call_briefly(broker, &async |client: &Client| client.call(request).await)
            .await
    }

    /// [`Cluster::ask_broker_briefly`] for a request whose form depends on the connection.
    pub(crate) async fn call_briefly<T>(
        &self,
        broker: i32,
        call: &impl AsyncFn(&Client) -> Result<T, ClientError>,
    ) -> Result<T, AskError> {
        let (timeout, is_kept) = (self.broker_timeout(), self.live(Node::Broker(broker)).is_some());
        // Boxed, because the compiler limits the depth of types.
        let attempt = || Box::pin(self.call_within(timeout, broker, call));
        match attempt().await {
            // A machine that has restarted, or a firewall, resets an old connection only when it is used.
            Err(AskError::Connection(ClientError::Lost(_))) if is_kept => attempt().await,
            answer => answer,
        }
    }

    /// Unlike a timeout around [`Cluster::ask_broker`], gives up the connection: its peer may never answer again.
    pub(crate) async fn call_within<T>(
        &self,
        timeout: Duration,
        broker: i32,
        call: &impl AsyncFn(&Client) -> Result<T, ClientError>,
    ) -> Result<T, AskError> {
        let deadline = reactor::now() + timeout;
        let connected = reactor::timeout(timeout, self.broker(broker)).await;
        let client = connected.map_err(|_| ClientError::Timeout(timeout))??;
        let left = deadline.saturating_since(reactor::now());
        let answer = reactor::timeout(left, call(&client)).await;
        self.forget_lost(&client, answer.unwrap_or(Err(ClientError::Timeout(timeout))))
    }

    /// Asks at a version of the caller's choice.
    pub async fn ask_broker_at<R: Request>(
        &self,
        broker: i32,
        version: i16,
        request: &R,
    ) -> Result<R::Response, AskError> {
        let client = self.broker(broker).await?;
        self.forget_lost(&client, client.call_at(version, request).await)
    }

    /// Sends records with acks=0, to which there is no answer. A connection that broke is noticed by the next request.
    #[reactor::boxed(?Send)]
    pub async fn send_unanswered(&self, broker: i32, request: ProduceRequest) -> Result<(), AskError> {
        // Also a closed one: that is how a broker reports that it has rejected earlier records.
        let kept = self.connections.borrow().get(&Node::Broker(broker)).cloned();
        let client = match kept {
            Some(client) => client,
            None => self.broker(broker).await?,
        };
        let sent = client.send_produce(request).await;
        self.forget_lost(&client, sent).map(|_| ())
    }

    /// Asks the controller, or whom the cluster names as such: a KRaft broker forwards to the real one. One that takes no connection has
    /// not heard the request: any other broker passes it on.
    pub async fn ask_controller<R: Request>(&self, request: &R) -> Result<R::Response, AskError> {
        // Inside a broker, that broker passes the request on. It answers when it has the change, so the next question finds it.
        if self.config.security.dialer().is_some() {
            return self.ask_any(request).await;
        }
        let controller = self.controller.get();
        let is_known = self.brokers.borrow().contains_key(&controller);
        if !is_known || self.broker(controller).await.is_err() {
            self.controller.set(NO_CONTROLLER);
            return self.ask_any(request).await;
        }
        let answer = self.ask_broker(controller, request).await;
        if answer.as_ref().is_err_and(AskError::is_lost_connection) {
            // another one may be controller by now
            self.controller.set(NO_CONTROLLER);
        }
        answer
    }

    /// A connection that failed is made anew by the next request. Another request may have done so already.
    pub(crate) fn forget_lost<T>(
        &self,
        client: &Rc<Client>,
        answer: Result<T, ClientError>,
    ) -> Result<T, AskError> {
        let answer = answer.map_err(AskError::from);
        if answer.as_ref().is_err_and(AskError::is_lost_connection) {
            let mut connections = self.connections.borrow_mut();
            connections.retain(|_, kept| !Rc::ptr_eq(kept, client));
        }
        answer
    }

    /// A connection keeps the APIs that its broker offered at first. The next request makes a new one, which learns the present ones.
    pub(crate) fn forget_connections_without<R: Request>(&self) {
        let mut connections = self.connections.borrow_mut();
        connections.retain(|_, kept| kept.versions().contains_key(&R::KEY));
    }

    /// For a client that lives long: learns which brokers have come and gone, as a new client does when it connects.
    #[reactor::boxed(?Send)]
    pub async fn refresh(&self) -> Result<(), AskError> {
        if reactor::now().saturating_since(self.learnt_at.get()) >= BROKERS_AGE_MAX {
            self.metadata(Some(&[])).await?;
        }
        Ok(())
    }

    /// Topics by name; `None` for all. Never creates one. Waits for a broker that answers.
    #[reactor::boxed(?Send)]
    pub async fn metadata(&self, topics: Option<&[&str]>) -> Result<MetadataResponse, AskError> {
        retry(self.config.retry_timeout, async || {
            self.metadata_now(topics).await
        })
        .await
    }

    #[reactor::boxed(?Send)]
    async fn metadata_now(&self, topics: Option<&[&str]>) -> Result<MetadataResponse, AskError> {
        let topics = topics.map(|names| {
            let named = |name: &&str| MetadataRequestTopic::default().with_name(Some(TopicName(text(name))));
            names.iter().map(named).collect()
        });
        let request = MetadataRequest::default()
            .with_topics(topics)
            .with_allow_auto_topic_creation(false);
        let answer = self.ask_any(&request).await?;
        refused("metadata", answer.error_code, None)?;
        *self.brokers.borrow_mut() = answer
            .brokers
            .iter()
            .map(|broker| (broker.node_id.0, host_and_port(&broker.host, broker.port)))
            .lean_collect();
        self.controller.set(answer.controller_id.0);
        self.learnt_at.set(reactor::now());
        Ok(answer)
    }

    /// One topic with its partitions, whether they have leaders or not.
    #[reactor::boxed(?Send)]
    pub async fn topic(&self, name: &str) -> Result<Topic, AskError> {
        let mut topics = self.topics(Some(&[name])).await?;
        topics.pop().ok_or_else(|| AskError::Incomplete {
            what: "Metadata",
            lacks: format!("topic {name}"),
        })
    }

    /// Whether the broker that is asked knows a topic.
    #[reactor::boxed(?Send)]
    pub async fn has_topic(&self, name: &str) -> Result<bool, AskError> {
        match self.topic(name).await {
            Ok(_) => Ok(true),
            Err(AskError::NoTopic { .. }) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// A topic that has been created a moment ago: brokers hear of it one after the other.
    #[reactor::boxed(?Send)]
    pub async fn new_topic(&self, name: &str) -> Result<Topic, AskError> {
        retry(self.config.retry_timeout, async || {
            self.topic(name).await.map_err(to_come)
        })
        .await
    }

    /// A topic all of whose partitions have leaders; waits for them, and for the topic.
    #[reactor::boxed(?Send)]
    pub async fn led_topic(&self, name: &str) -> Result<Topic, AskError> {
        retry(self.config.timeout, async || {
            let topic = self.topic(name).await.map_err(to_come)?;
            match topic.partitions.iter().find(|partition| partition.leader < 0) {
                None => Ok(topic),
                Some(partition) => Err(AskError::NoLeader {
                    topic: topic.name.clone(),
                    partition: partition.index,
                }),
            }
        })
        .await
    }

    /// Topics by name, `None` for all, each an error of its own if it does not exist.
    #[reactor::boxed(?Send)]
    pub async fn topics(&self, names: Option<&[&str]>) -> Result<Vec<Topic>, AskError> {
        let answer = self.metadata(names).await?;
        let mut topics = answer
            .topics
            .into_iter()
            .map(Topic::from_metadata)
            .collect::<Result<Vec<_>, AskError>>()?;
        topics.lean_sort_by(|a, b| a.name.cmp(&b.name));
        Ok(topics)
    }

    /// The broker that coordinates a group; waits until there is one.
    #[reactor::boxed(?Send)]
    pub async fn coordinator(&self, group: &str) -> Result<i32, AskError> {
        self.find_coordinator(OF_GROUPS, group).await
    }

    /// The broker that coordinates the transactions of a producer; waits until there is one.
    #[reactor::boxed(?Send)]
    pub async fn transaction_coordinator(&self, transactional_id: &str) -> Result<i32, AskError> {
        self.find_coordinator(OF_TRANSACTIONS, transactional_id).await
    }

    pub async fn ask_coordinator<R: Request>(
        &self,
        group: &str,
        request: &R,
    ) -> Result<R::Response, AskError> {
        let coordinator = self.coordinator(group).await?;
        self.ask_broker(coordinator, request).await
    }

    async fn find_coordinator(&self, key_type: i8, key: &str) -> Result<i32, AskError> {
        let find = async || self.coordinator_now(key_type, key).await;
        retry(self.config.timeout, find).await
    }

    async fn coordinator_now(&self, key_type: i8, key: &str) -> Result<i32, AskError> {
        let request = FindCoordinatorRequest::default()
            .with_key(text(key))
            .with_coordinator_keys(vec![text(key)])
            .with_key_type(key_type);
        let client = self.any().await?;
        // the older form asks for one key, the newer one (v4, KIP-699) for several: only one of them may be filled
        let request = match client.version_of::<FindCoordinatorRequest>()? {
            0..=3 => request.with_coordinator_keys(Vec::new()),
            _ => request.with_key(text("")),
        };
        let answer = self.ask_any(&request).await?;
        let what = || match key_type {
            OF_TRANSACTIONS => format!("coordinator of transactional id {key}"),
            _ => format!("coordinator of group {key}"),
        };
        let found = match answer.coordinators.into_iter().next() {
            Some(found) => found,
            None => Coordinator::default()
                .with_node_id(answer.node_id)
                .with_host(answer.host)
                .with_port(answer.port)
                .with_error_code(answer.error_code)
                .with_error_message(answer.error_message),
        };
        refused(what(), found.error_code, found.error_message.as_ref())?;
        let address = host_and_port(&found.host, found.port);
        self.brokers
            .borrow_mut()
            .entry(found.node_id.0)
            .or_insert(address);
        Ok(found.node_id.0)
    }
}

/// Picks the error to report. An answer of a broker is more informative than an address at which no broker listens.
fn more_telling(earlier: Option<AskError>, later: AskError) -> AskError {
    let has_answered = |error: &AskError| error.is_cut_off() || error.lacks_token() || !error.is_retriable();
    earlier
        .filter(|earlier| has_answered(earlier) && !has_answered(&later))
        .unwrap_or(later)
}

/// A topic that is not there yet is worth another try.
fn to_come(error: AskError) -> AskError {
    match error {
        AskError::NoTopic { topic } => AskError::Refused {
            what: format!("topic {topic}"),
            code: ErrorCode::UnknownTopicOrPartition,
            message: None,
        },
        error => error,
    }
}

pub(super) async fn resolve(address: &str) -> Result<Vec<SocketAddr>, AskError> {
    if let Ok(parsed) = address.parse() {
        return Ok(vec![parsed]);
    }
    let (host, port) = parse(address)?;
    let found = reactor::resolve(host, port).await;
    found.map_err(|source| AskError::Resolve {
        address: address.to_owned(),
        source,
    })
}

/// Host and port, for as far as they can be told apart without asking anybody.
fn parse(address: &str) -> Result<(&str, u16), AskError> {
    let host_and_port = address
        .rsplit_once(':')
        .and_then(|(host, port)| Some((host, port.parse::<u16>().ok()?)));
    host_and_port
        .filter(|(host, _)| !host.is_empty())
        .ok_or_else(|| no_address(address))
}

fn no_address(address: &str) -> AskError {
    AskError::Address {
        address: address.to_owned(),
    }
}
