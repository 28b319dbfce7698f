//! Connections over real sockets, on each backend this machine has: order, hostile input, limits, shutdown, the client.

use std::cell::RefCell;
use std::future::Future;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use kafka_protocol::messages::{
    ApiVersionsResponse as CrateApiVersionsResponse, MetadataRequest, MetadataResponse,
    api_versions_response::ApiVersion,
};
use net::client::{Client, ClientError, ClientOptions};
use net::connection::{Conduct, Connections, Drained, Limits, Order, Reply, Request, Service, Wait};
use net::fetch::{FetchPartitionResponse, FetchResponse, FetchTopicResponse};
use net::frame_receiver::{LostConnection, receive_single};
use net::listener::Listener;
use net::member_proof::MEMBER_PROOF;
use net::message::{decode_request, encode_response};
use net::messages::{ApiVersionsRequest, ApiVersionsResponse};
use net::produce::{
    ProducePartition, ProducePartitionResponse, ProduceRequest, ProduceResponse, ProduceTopic,
    ProduceTopicResponse,
};
use net::shape;
use net::transport::Transport;
use reactor::sync::{Budget, Notify};
use reactor::{BackendChoice, Config, SendChunk};
use types::ErrorCode;

/// A small broker. Produce appends at once, and answers when the test allows it or in reverse order. Metadata answers
/// with a cluster id of the requested length. Fetch never answers.
#[derive(Default)]
struct Toy {
    /// First bytes of the records, in the order they were taken.
    log: RefCell<Vec<u8>>,
    /// Produce requests wait for their answers until there are this many.
    hold_until: RefCell<usize>,
    arrived: Notify,
    fetches: Rc<RefCell<usize>>,
    proofs: RefCell<usize>,
}

struct ToyService(Rc<Toy>);

impl Service for ToyService {
    fn conduct(api_key: i16) -> Conduct {
        let (order, wait) = match api_key {
            0 => (Order::Pipelined, Wait::Short),
            1 => (Order::Alone, Wait::ForData),
            11 => (Order::Alone, Wait::ForOthers),
            _ => (Order::Alone, Wait::Short),
        };
        Conduct { order, wait }
    }

    fn call(&self, request: Request) -> impl Future<Output = Reply> + 'static {
        let toy = self.0.clone();
        let mut request = request;
        let body = std::mem::take(&mut request.body);
        let version = request.header.api_version;
        let correlation_id = request.header.correlation_id;
        let key = request.header.api_key;
        // the ordered part: before the future is polled a second time
        let produced = (key == 0).then(|| toy.take_records(version, body.clone()));
        async move {
            match (key, produced) {
                (_, Some(Some(answer))) => {
                    while toy.log.borrow().len() < *toy.hold_until.borrow() {
                        toy.arrived.notified().await;
                    }
                    answer.map_or(Reply::None, |answer| {
                        answer.to_frame(version, correlation_id).into()
                    })
                }
                (1, _) => {
                    *toy.fetches.borrow_mut() += 1;
                    let _alive = Alive(toy.fetches.clone());
                    std::future::pending().await
                }
                (11, _) => std::future::pending().await,
                (13, _) => {
                    let _all = request.connection.memory.charge(1 << 30, Order::Alone);
                    std::future::pending().await
                }
                (MEMBER_PROOF, _) => {
                    request.connection.memory.grant_to_broker();
                    *toy.proofs.borrow_mut() += 1;
                    Reply::None
                }
                (3, _) => metadata(version, correlation_id, body.freeze()),
                (18, _) => api_versions(version, correlation_id, body.freeze()),
                (12, _) => panic!("a handler's bug"),
                _ => Reply::refuse("not served"),
            }
        }
    }
}

struct Alive(Rc<RefCell<usize>>);

impl Drop for Alive {
    fn drop(&mut self) {
        *self.0.borrow_mut() -= 1;
    }
}

impl Toy {
    fn take_records(&self, version: i16, body: BytesMut) -> Option<Option<ProduceResponse>> {
        let request = ProduceRequest::parse(version, body).ok()?;
        let mut response = ProduceResponse::default();
        for topic in request.topics {
            let mut partitions = Vec::new();
            for partition in topic.partitions {
                self.log.borrow_mut().push(partition.records?[0]);
                let base_offset = self.log.borrow().len() as i64 - 1;
                partitions.push(ProducePartitionResponse::appended(
                    partition.index,
                    base_offset,
                    -1,
                    0,
                ));
            }
            response.topics.push(ProduceTopicResponse {
                name: topic.name,
                topic_id: topic.topic_id,
                partitions,
            });
        }
        self.arrived.notify_waiters();
        Some((request.acks != 0).then_some(response))
    }
}

fn metadata(version: i16, correlation_id: i32, body: Bytes) -> Reply {
    let Ok(request) = decode_request::<MetadataRequest>(version, body) else {
        return Reply::refuse("malformed");
    };
    let name = request
        .topics
        .and_then(|topics| topics.into_iter().next())
        .and_then(|topic| topic.name);
    let length: usize = name.and_then(|name| name.parse().ok()).unwrap_or(1);
    let id = "x".repeat(length);
    let response = MetadataResponse::default().with_cluster_id(Some(id.into()));
    encode_response(version, correlation_id, &response)
        .unwrap()
        .into()
}

fn api_versions(version: i16, correlation_id: i32, body: Bytes) -> Reply {
    let mut response = CrateApiVersionsResponse::default();
    for api in shape::apis() {
        let range = ApiVersion::default().with_api_key(api.key);
        response.api_keys.push(
            range
                .with_min_version(api.version_min)
                .with_max_version(api.version_max),
        );
    }
    if decode_request::<ApiVersionsRequest>(version, body).is_err() {
        response.error_code = ErrorCode::UnsupportedVersion.code();
        return encode_response(0, correlation_id, &ApiVersionsResponse(response))
            .unwrap()
            .into();
    }
    encode_response(version, correlation_id, &ApiVersionsResponse(response))
        .unwrap()
        .into()
}

struct Broker {
    toy: Rc<Toy>,
    connections: Connections<ToyService>,
    budget: Budget,
    address: SocketAddr,
}

impl Broker {
    fn start(limits: Limits, budget_bytes: usize) -> Broker {
        Broker::start_with(limits, Budget::new(budget_bytes))
    }

    fn start_with(limits: Limits, budget: Budget) -> Broker {
        let toy = Rc::new(Toy::default());
        let connections = Connections::new(Rc::new(ToyService(toy.clone())), limits, budget.clone(), 0, 1);
        let listening = Listener::bind(SocketAddr::from(([127, 0, 0, 1], 0))).unwrap();
        let address = listening.local_addr();
        let accepting = connections.clone();
        let name: Rc<str> = "PLAINTEXT".into();
        reactor::spawn(async move {
            while let Ok(incoming) = listening.accept().await {
                accepting.serve(incoming.accept().await.unwrap(), &name, ());
            }
        })
        .detach();
        Broker {
            toy,
            connections,
            budget,
            address,
        }
    }

    async fn client(&self) -> Client {
        Client::connect(self.address, ClientOptions::default())
            .await
            .unwrap()
    }

    fn closed(&self, label: &str) -> u64 {
        let closed = self.connections.counters().closed();
        closed
            .iter()
            .find(|(name, _)| *name == label)
            .map_or(0, |(_, count)| *count)
    }

    /// Checks that no connection and no memory is left when all clients are gone.
    async fn settled(&self) {
        until(|| self.connections.is_empty()).await;
        assert_eq!(self.connections.counters().connections_open.get(), 0);
        assert_eq!(self.budget.available(), self.budget.total());
    }
}

async fn until(condition: impl Fn() -> bool) {
    let patience = async {
        while !condition() {
            reactor::sleep(Duration::from_millis(1)).await;
        }
    };
    reactor::timeout(Duration::from_secs(60), patience)
        .await
        .expect("does not happen");
}

/// Runs the test on every backend the machine allows.
fn on_each_backend<F: Future<Output = ()>>(test: impl Fn() -> F) {
    for backend in [BackendChoice::Epoll, BackendChoice::Uring] {
        if let Err(why) = reactor::probe(backend) {
            reactor::skip_test(why);
            continue;
        }
        let config = Config {
            backend,
            name: "net-test".into(),
            ..Config::default()
        };
        reactor::run(config, async {
            reactor::timeout(Duration::from_secs(300), test())
                .await
                .expect("stuck")
        })
        .unwrap();
    }
}

fn produce(acks: i16, record: u8) -> ProduceRequest {
    let partition = ProducePartition {
        index: 0,
        records: Some(BytesMut::from(&[record; 100][..])),
    };
    ProduceRequest {
        transactional_id: None,
        acks,
        timeout_ms: 1000,
        topics: vec![ProduceTopic {
            partitions: vec![partition],
            ..ProduceTopic::default()
        }],
    }
}

fn metadata_request(answer_bytes: usize) -> MetadataRequest {
    let topic = kafka_protocol::messages::metadata_request::MetadataRequestTopic::default();
    let name = kafka_protocol::protocol::StrBytes::from_string(answer_bytes.to_string());
    MetadataRequest::default().with_topics(Some(vec![topic.with_name(Some(name.into()))]))
}

#[test]
fn pipelined_produce_is_taken_in_order_and_answered_in_order() {
    on_each_backend(async || {
        let broker = Broker::start(Limits::default(), 1 << 20);
        *broker.toy.hold_until.borrow_mut() = 20; // the first answer waits for the last request
        let client = broker.client().await;
        let mut pending = Vec::new();
        for record in 0..20 {
            pending.push(client.send_produce(produce(-1, record)).await.unwrap().unwrap());
        }
        assert!(client.send_produce(produce(0, 20)).await.unwrap().is_none());
        let after = client.call(&metadata_request(5)).await.unwrap();
        assert_eq!(after.cluster_id.as_deref(), Some("xxxxx"));
        for (offset, pending) in pending.into_iter().enumerate() {
            let answer = pending.answer().await.unwrap();
            assert_eq!(
                answer.responses[0].partition_responses[0].base_offset,
                offset as i64
            );
        }
        assert_eq!(*broker.toy.log.borrow(), (0..=20).collect::<Vec<u8>>());
        drop(client);
        broker.settled().await;
        assert_eq!(broker.closed("peer_closed"), 1);
        assert_eq!(broker.connections.counters().requests.get(), 23);
        assert_eq!(broker.connections.counters().requests_in_flight.get(), 0);
    });
}

/// Sends bytes, ends, and returns all that comes back.
async fn exchange(broker: &Broker, bytes: &[u8]) -> Bytes {
    let socket = Transport::connect(broker.address).await.unwrap();
    // the broker may close before it has received all bytes
    let _ = socket
        .send(vec![SendChunk::Bytes(Bytes::copy_from_slice(bytes))])
        .await;
    let mut answer = BytesMut::new();
    while let Ok(1..) = socket.recv(&mut answer).await {}
    answer.freeze()
}

#[test]
fn hostile_input_closes_its_own_connection_only() {
    on_each_backend(async || {
        let broker = Broker::start(Limits::default(), 1 << 20);
        let bystander = broker.client().await;
        for (bytes, label) in [
            (&b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"[..], "http"),
            (
                &[0x16, 0x03, 0x01, 0x02, 0x00, 0x01, 0x00, 0x01, 0xfc, 0x03, 0x03],
                "tls",
            ),
            (&[0xff, 0xff, 0xff, 0xff, 0, 0], "frame_negative"),
            (&[0x7f, 0xff, 0xff, 0xff, 0, 0], "frame_too_large"),
            (&[0, 0, 0, 4, 0, 99, 0, 0], "unknown_api"),
            (&[0, 0, 0, 2, 0, 3], "header_malformed"),
            // metadata v1 with 2^31 - 1 topics
            (
                &[
                    0, 0, 0, 14, 0, 3, 0, 1, 0, 0, 0, 1, 0xff, 0xff, 0x7f, 0xff, 0xff, 0xff,
                ],
                "handler",
            ),
        ] {
            let before = broker.closed(label);
            assert!(exchange(&broker, bytes).await.is_empty(), "{label}");
            until(|| broker.closed(label) == before + 1).await;
        }
        // a frame larger than the whole budget can never be received
        assert!(exchange(&broker, &[0, 0x20, 0, 0]).await.is_empty());
        bystander.call(&metadata_request(1)).await.unwrap();
        drop(bystander);
        broker.settled().await;
    });
}

#[test]
fn a_handler_that_panics_takes_its_connection_along_and_no_other() {
    on_each_backend(async || {
        let broker = Broker::start(Limits::default(), 1 << 20);
        let bystander = broker.client().await;
        let heartbeat = [0, 0, 0, 10, 0, 12, 0, 0, 0, 0, 0, 1, 0xff, 0xff];
        assert!(exchange(&broker, &heartbeat).await.is_empty());
        until(|| broker.closed("handler_failed") == 1).await;
        bystander.call(&metadata_request(1)).await.unwrap();
        drop(bystander);
        broker.settled().await;
    });
}

#[test]
fn acks_0_and_close_at_once_loses_nothing() {
    on_each_backend(async || {
        let broker = Broker::start(
            Limits {
                in_flight_max: 3,
                ..Limits::default()
            },
            1 << 20,
        );
        let socket = Transport::connect(broker.address).await.unwrap();
        let mut pieces = Vec::new();
        for record in 0..50 {
            let header = net::header::RequestHeader {
                api_key: 0,
                api_version: 7,
                correlation_id: 1,
                client_id: "".into(),
            };
            pieces.extend(produce(0, record).to_pieces(7, &header));
        }
        socket.send(pieces).await.unwrap();
        drop(socket);
        until(|| broker.closed("peer_closed") == 1).await;
        broker.settled().await;
        assert_eq!(*broker.toy.log.borrow(), (0..50).collect::<Vec<u8>>());
    });
}

#[test]
fn a_client_that_does_not_read_is_read_no_further() {
    on_each_backend(async || {
        let limits = Limits {
            unsent_bytes_max: 200_000,
            ..Limits::default()
        };
        let broker = Broker::start(limits, 1 << 20);
        let socket = Transport::connect(broker.address).await.unwrap();
        let greedy = socket.clone();
        // thousands of requests for 32 KB each, sent by a client that reads nothing
        let sending = reactor::spawn(async move {
            let mut frame = BytesMut::from(&[0, 0, 0, 21, 0, 3, 0, 2, 0, 0, 0, 1, 0xff, 0xff][..]);
            frame.extend_from_slice(&[0, 0, 0, 1, 0, 5]);
            frame.extend_from_slice(b"30000");
            let frame = frame.freeze();
            for _ in 0..20_000 {
                if greedy.send(vec![SendChunk::Bytes(frame.clone())]).await.is_err() {
                    return;
                }
            }
        });
        let counters = broker.connections.counters().clone();
        // the broker stops reading
        let mut seen = u64::MAX;
        while seen != counters.requests.get() {
            seen = counters.requests.get();
            reactor::sleep(Duration::from_millis(200)).await;
        }
        assert!(
            seen < 2000,
            "{seen} requests were handled for a client that reads nothing"
        );
        broker.client().await.call(&metadata_request(1)).await.unwrap();
        // and continues when the client reads
        let mut answers = BytesMut::new();
        while counters.requests.get() < seen + 100 {
            answers.clear();
            assert!(socket.recv(&mut answers).await.unwrap() > 0);
        }
        sending.abort();
        socket.shutdown();
        drop(socket);
        broker.settled().await;
    });
}

#[test]
fn idle_connections_and_half_requests_are_closed() {
    on_each_backend(async || {
        let limits = Limits {
            idle_max: Duration::from_millis(60),
            ..Limits::default()
        };
        let broker = Broker::start(limits, 1 << 20);
        assert!(exchange(&broker, &[]).await.is_empty());
        assert!(exchange(&broker, &[0, 0, 1, 0, 0, 0]).await.is_empty());
        broker.settled().await;
        assert_eq!(broker.closed("idle"), 2);
    });
}

#[test]
fn clients_that_fill_the_memory_with_halves_are_given_up() {
    on_each_backend(async || {
        let limits = Limits {
            memory_wait_max: Duration::from_millis(100),
            ..Limits::default()
        };
        let broker = Broker::start(limits, 64 * 1024);
        let halves = send_halves(&broker, 4, 30_000).await;
        until(|| broker.closed("no_memory") >= 2).await;
        drop(halves);
        until(|| broker.connections.is_empty()).await;
        broker.client().await.call(&metadata_request(1)).await.unwrap();
        broker.settled().await;
    });
}

/// A broker whose memory is held by clients that have each sent half a request. Only the bytes kept for small
/// requests are free. It closes such clients after `memory_wait_max`.
async fn full_of_halves(memory_wait_max: Duration) -> (Broker, Vec<Transport>) {
    let limits = Limits {
        memory_wait_max,
        ..Limits::default()
    };
    let broker = Broker::start_with(limits, Budget::keeping(512 * 1024, 64 * 1024));
    let halves = send_halves(&broker, 20, 40_000).await;
    (broker, halves)
}

/// Clients that have each sent the first `size_bytes` of a request of 60,000 bytes.
async fn send_halves(broker: &Broker, count: usize, size_bytes: usize) -> Vec<Transport> {
    let mut halves = Vec::new();
    for _ in 0..count {
        let socket = Transport::connect(broker.address).await.unwrap();
        let mut half = vec![0u8; size_bytes];
        half[..4].copy_from_slice(&60_000i32.to_be_bytes());
        socket.send(vec![SendChunk::Bytes(half.into())]).await.unwrap();
        halves.push(socket);
    }
    halves
}

#[test]
fn clients_with_halves_do_not_stop_the_others() {
    // Two hundred clients that began a 100 MB request each stopped every client of the broker for a minute.
    on_each_backend(async || {
        // longer than this test: without overtaking, a request would wait for ever
        let (broker, halves) = full_of_halves(Duration::from_secs(3600)).await;
        until(|| broker.budget.available() < 110 * 1024).await;
        let client = broker.client().await;
        client.call(&metadata_request(1)).await.unwrap();
        assert_eq!(broker.closed("no_memory"), 0);
        drop((client, halves));

        // a request larger than the kept bytes waits until half requests are dropped, and is not dropped itself
        let (broker, halves) = full_of_halves(Duration::from_millis(100)).await;
        let client = broker.client().await;
        let large = MetadataRequest::default().with_topics(Some(vec![
            kafka_protocol::messages::metadata_request::MetadataRequestTopic::default().with_name(Some(
                kafka_protocol::messages::TopicName("1".repeat(30_000).into()),
            )),
        ]));
        drop(client.call(&large).await);
        until(|| broker.closed("no_memory") >= 1).await;
        client.call(&metadata_request(1)).await.unwrap();
        drop(halves);
        until(|| broker.connections.len() == 1).await;
        drop(client);
        broker.settled().await;
    });
}

fn long_produce(record: u8, size_bytes: usize) -> ProduceRequest {
    let mut long = produce(-1, record);
    long.topics[0].partitions[0].records = Some(BytesMut::from(&vec![record; size_bytes][..]));
    long
}

#[test]
fn a_stalled_disk_holds_producers_back_and_counts_the_requests_of_those_that_left() {
    // Producers were disconnected and came back. Their old requests stayed in memory, but no longer counted.
    on_each_backend(async || {
        let limits = Limits {
            memory_wait_max: Duration::from_millis(500),
            ..Limits::default()
        };
        let broker = Broker::start_with(limits, Budget::keeping(1 << 20, 256 << 10));
        *broker.toy.hold_until.borrow_mut() = usize::MAX;
        let gone = broker.client().await;
        let _unanswered = gone.send_produce(long_produce(0, 200_000)).await.unwrap();
        until(|| broker.toy.log.borrow().len() == 1).await;
        let (_, id) = broker.connections.longest_idle("").unwrap();
        broker.connections.displace(id).await;
        assert!(broker.connections.memory_bytes().0 > 200_000);

        let mut producers = Vec::new();
        for record in 1..=10 {
            let client = broker.client().await;
            producers.push(reactor::spawn(async move {
                let pending = client.send_produce(long_produce(record, 200_000)).await;
                pending.unwrap().unwrap().answer().await.is_ok()
            }));
        }
        until(|| broker.budget.has_waiters()).await;
        reactor::sleep(3 * limits.memory_wait_max).await;
        assert!(broker.toy.log.borrow().len() <= 5);
        broker.client().await.call(&metadata_request(1)).await.unwrap();

        *broker.toy.hold_until.borrow_mut() = 0;
        broker.toy.arrived.notify_waiters();
        for producer in producers {
            assert!(producer.await);
        }
        assert_eq!(broker.closed("no_memory"), 0);
        broker.settled().await;
        assert_eq!(broker.connections.memory_bytes(), (0, 0));
    });
}

#[test]
fn a_broker_waits_for_no_memory_that_clients_hold() {
    // Producers kept all memory while they waited for followers and coordinators, whose requests waited for that memory.
    on_each_backend(async || {
        let limits = Limits {
            memory_wait_max: Duration::from_secs(3600),
            ..Limits::default()
        };
        let broker = Broker::start_with(limits, Budget::keeping(1 << 20, 256 << 10));
        *broker.toy.hold_until.borrow_mut() = usize::MAX;
        let empty_request = |key: i16| {
            let frame = [
                &[0, 0, 0, 10][..],
                &key.to_be_bytes(),
                &[0, 0, 0, 0, 0, 1, 0xff, 0xff],
            ]
            .concat();
            vec![SendChunk::Bytes(frame.into())]
        };
        let producer = broker.client().await;
        let _unanswered = producer.send_produce(long_produce(1, 780_000)).await.unwrap();
        until(|| broker.toy.log.borrow().len() == 1).await;
        let greedy = Transport::connect(broker.address).await.unwrap();
        greedy.send(empty_request(13)).await.unwrap();
        until(|| broker.connections.memory_bytes().1 >= limits.work_bytes_max).await;

        let header = net::header::RequestHeader {
            api_key: 0,
            api_version: 7,
            correlation_id: 2,
            client_id: "".into(),
        };
        let client = Transport::connect(broker.address).await.unwrap();
        client.send(produce(-1, 2).to_pieces(7, &header)).await.unwrap();
        let member = Transport::connect(broker.address).await.unwrap();
        member.send(empty_request(MEMBER_PROOF)).await.unwrap();
        until(|| *broker.toy.proofs.borrow() == 1).await;
        member
            .send(long_produce(3, 500_000).to_pieces(7, &header))
            .await
            .unwrap();
        until(|| broker.toy.log.borrow().len() == 2).await;
        assert_eq!(*broker.toy.log.borrow(), [1, 3]);
    });
}

#[test]
fn half_read_requests_that_fill_the_memory_all_finish() {
    // They waited for each other, until the broker closed some of these healthy connections.
    on_each_backend(async || {
        let limits = Limits {
            memory_wait_max: Duration::from_secs(3600),
            ..Limits::default()
        };
        let broker = Broker::start_with(limits, Budget::keeping(1 << 20, 256 << 10));
        let header = net::header::RequestHeader {
            api_key: 0,
            api_version: 7,
            correlation_id: 1,
            client_id: "".into(),
        };
        let pieces = long_produce(1, 250_000).to_pieces(7, &header);
        let request = SendChunk::gather(&pieces).await.unwrap().freeze();
        let mut sockets = Vec::new();
        for _ in 0..20 {
            let socket = Transport::connect(broker.address).await.unwrap();
            let first = vec![SendChunk::Bytes(request.slice(..38_000))];
            socket.send(first).await.unwrap();
            sockets.push(socket);
        }
        until(|| broker.connections.memory_bytes().0 == 20 * 38_000).await;
        for socket in &sockets {
            let (socket, rest) = (socket.clone(), vec![SendChunk::Bytes(request.slice(38_000..))]);
            reactor::spawn(async move { socket.send(rest).await.unwrap() }).detach();
        }
        until(|| broker.toy.log.borrow().len() == 20).await;
        drop(sockets);
        broker.settled().await;
        assert_eq!(broker.connections.memory_bytes(), (0, 0));
    });
}

#[test]
fn answers_that_nobody_reads_have_a_common_limit() {
    // Each connection had its own limit, so a hundred of them took a hundred times as much.
    const ANSWER_BYTES: usize = 32_000;
    on_each_backend(async || {
        let limits = Limits {
            work_bytes_max: 1 << 20,
            memory_wait_max: Duration::from_millis(100),
            ..Limits::default()
        };
        let broker = Broker::start(limits, 1 << 20);
        let bystander = broker.client().await;
        let mut request = BytesMut::from(&[0, 0, 0, 21, 0, 3, 0, 2, 0, 0, 0, 1, 0xff, 0xff][..]);
        request.extend_from_slice(&[0, 0, 0, 1, 0, 5]);
        request.extend_from_slice(ANSWER_BYTES.to_string().as_bytes());
        let requests = Bytes::from(request.repeat(1000));
        let mut greedy = Vec::new();
        for _ in 0..3 {
            let socket = Transport::connect(broker.address).await.unwrap();
            socket
                .send(vec![SendChunk::Bytes(requests.clone())])
                .await
                .unwrap();
            greedy.push(socket);
        }
        until(|| {
            assert!(broker.connections.memory_bytes().1 < limits.work_bytes_max + 2 * ANSWER_BYTES);
            broker.closed("no_memory") == 3
        })
        .await;
        bystander.call(&metadata_request(1)).await.unwrap();
        drop((bystander, greedy));
        broker.settled().await;
        assert_eq!(broker.connections.memory_bytes(), (0, 0));
    });
}

#[test]
fn a_login_reserves_only_bytes_that_have_arrived_and_never_waits_for_memory() {
    // Forty clients that had sent four bytes each kept all others from logging in.
    on_each_backend(async || {
        let listening = Listener::bind(SocketAddr::from(([127, 0, 0, 1], 0))).unwrap();
        let room = Budget::keeping(256 << 10, 128 << 10);
        let begin = async |announced: i32, sent: usize| {
            let client = Transport::connect(listening.local_addr()).await.unwrap();
            let server = listening.accept().await.unwrap().accept().await.unwrap();
            let room = room.clone();
            let received = reactor::spawn(async move {
                let received = receive_single(&server, 1 << 20, Some(&room)).await;
                received.map(|(frame, _)| frame.len())
            });
            let bytes = [&announced.to_be_bytes()[..], &vec![0; sent]].concat();
            client.send(vec![SendChunk::Bytes(bytes.into())]).await.unwrap();
            (client, received)
        };
        let _silent = begin(500_000, 0).await;
        assert_eq!(begin(100_000, 100_000).await.1.await, Ok(100_000));
        let _half = begin(500_000, 136 << 10).await;
        until(|| room.available() == 128 << 10).await;
        let no_memory = LostConnection::Io(std::io::ErrorKind::OutOfMemory);
        assert_eq!(begin(100_000, 20_000).await.1.await, Err(no_memory));
        assert_eq!(begin(60_000, 60_000).await.1.await, Ok(60_000));
    });
}

#[test]
fn a_short_request_after_a_long_one_does_not_wait_for_memory() {
    on_each_backend(async || {
        let limits = Limits {
            memory_wait_max: Duration::from_secs(3600),
            ..Limits::default()
        };
        let broker = Broker::start_with(limits, Budget::keeping(512 * 1024, 64 * 1024));
        let client = broker.client().await;
        let mut long = produce(-1, 42);
        long.topics[0].partitions[0].records = Some(BytesMut::from(&[42; 30_000][..]));
        let pending = client.send_produce(long).await.unwrap().unwrap();
        pending.answer().await.unwrap();
        let halves = send_halves(&broker, 20, 40_000).await;
        until(|| broker.budget.available() < 110 * 1024).await;
        client.call(&metadata_request(1)).await.unwrap();
        drop((client, halves));
        broker.settled().await;
    });
}

#[test]
fn a_request_may_be_as_large_as_the_memory() {
    on_each_backend(async || {
        let limits = Limits {
            memory_wait_max: Duration::from_millis(100),
            ..Limits::default()
        };
        let broker = Broker::start(limits, 256 * 1024);
        let mut request = vec![0; 4 + 256 * 1024]; // its length, and what is no valid request
        request[..4].copy_from_slice(&(256 * 1024i32).to_be_bytes());
        exchange(&broker, &request).await;
        until(|| broker.connections.is_empty()).await;
        assert_eq!(broker.closed("no_memory"), 0);
        broker.settled().await;
    });
}

#[test]
fn a_fetch_ends_when_its_client_goes() {
    on_each_backend(async || {
        let broker = Broker::start(Limits::default(), 1 << 20);
        let client = broker.client().await;
        let fetch = kafka_protocol::messages::FetchRequest::default();
        let pending = client.send(&fetch).await.unwrap();
        until(|| *broker.toy.fetches.borrow() == 1).await;
        drop(client);
        assert!(matches!(pending.answer().await, Err(ClientError::Lost(_))));
        broker.settled().await;
        assert_eq!(*broker.toy.fetches.borrow(), 0);
    });
}

#[test]
fn a_client_that_goes_while_its_group_gathers_holds_no_descriptor() {
    // 3,000 clients that joined a group and went away held 3,000 descriptors until the rebalance timed out.
    on_each_backend(async || {
        let broker = Broker::start(Limits::default(), 1 << 20);
        let client = broker.client().await;
        let join = kafka_protocol::messages::JoinGroupRequest::default();
        let pending = client.send(&join).await.unwrap();
        until(|| broker.connections.counters().requests_in_flight.get() == 1).await;
        drop(client);
        assert!(matches!(pending.answer().await, Err(ClientError::Lost(_))));
        until(|| broker.connections.is_empty()).await;
    });
}

#[test]
fn draining_answers_what_was_asked_and_cuts_off_what_hangs() {
    on_each_backend(async || {
        let broker = Broker::start(Limits::default(), 1 << 20);
        *broker.toy.hold_until.borrow_mut() = 2;
        let client = broker.client().await;
        let idle = broker.client().await;
        let pending = client.send_produce(produce(-1, 1)).await.unwrap().unwrap();
        let connections = broker.connections.clone();
        until(|| broker.toy.log.borrow().len() == 1).await;
        let draining = reactor::spawn(async move { connections.drain(Duration::from_secs(60)).await });
        until(|| broker.closed("shutdown") == 1).await; // the idle one is gone, the other waits
        *broker.toy.hold_until.borrow_mut() = 1;
        broker.toy.arrived.notify_waiters();
        assert_eq!(pending.answer().await.unwrap().responses.len(), 1);
        assert_eq!(draining.await, Drained { cut_off: 0 });
        assert!(matches!(
            idle.call(&metadata_request(1)).await,
            Err(ClientError::Lost(_))
        ));
        broker.settled().await;

        let broker = Broker::start(Limits::default(), 1 << 20);
        let client = broker.client().await;
        let _hangs = client
            .send(&kafka_protocol::messages::FetchRequest::default())
            .await
            .unwrap();
        until(|| *broker.toy.fetches.borrow() == 1).await;
        assert_eq!(
            broker.connections.drain(Duration::from_millis(50)).await,
            Drained { cut_off: 1 }
        );
        broker.settled().await;
    });
}

#[test]
fn long_requests_arrive_whole() {
    on_each_backend(async || {
        let broker = Broker::start(Limits::default(), 8 << 20);
        let client = broker.client().await;
        let mut request = produce(-1, 42);
        request.topics[0].partitions[0].records = Some(BytesMut::from(&vec![42u8; 5 << 20][..]));
        let answer = client
            .send_produce(request)
            .await
            .unwrap()
            .unwrap()
            .answer()
            .await
            .unwrap();
        assert_eq!(answer.responses[0].partition_responses[0].error_code, 0);
        assert!(broker.connections.counters().bytes_in.get() > 5 << 20);
        drop(client);
        broker.settled().await;
    });
}

#[test]
fn the_client_negotiates_and_says_what_is_wrong() {
    on_each_backend(async || {
        let broker = Broker::start(Limits::default(), 1 << 20);
        let client = broker.client().await;
        assert_eq!(client.version_of::<MetadataRequest>().unwrap(), 13);
        assert_eq!(client.version_of::<ApiVersionsRequest>().unwrap(), 5);
        let unserved = client.version_of::<kafka_protocol::messages::ControllerRegistrationRequest>();
        assert!(matches!(unserved, Err(ClientError::NotServed { api_key: 70 })));
        for version in 0..=5 {
            let answer = client
                .call_at(version, &ApiVersionsRequest::default())
                .await
                .unwrap();
            assert_eq!(answer.api_keys.len(), shape::apis().count(), "v{version}");
        }
        // ports nobody listens on
        let gone = Listener::bind(SocketAddr::from(([127, 0, 0, 1], 0)))
            .unwrap()
            .local_addr();
        let refused = Client::connect(gone, ClientOptions::default()).await;
        assert!(matches!(refused, Err(ClientError::Connect { .. })));
    });
}

#[test]
fn records_travel_from_a_file_to_the_client() {
    on_each_backend(async || {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("00.log");
        std::fs::write(&path, b"0123456789").unwrap();
        let file = reactor::File::open(&path, reactor::OpenMode::Read).unwrap();
        let listening = Listener::bind(SocketAddr::from(([127, 0, 0, 1], 0))).unwrap();
        let response = FetchResponse {
            throttle_time_ms: 0,
            error: ErrorCode::None,
            session_id: 0,
            topics: vec![FetchTopicResponse {
                name: "t".into(),
                topic_id: Default::default(),
                partitions: vec![FetchPartitionResponse {
                    records: vec![
                        SendChunk::Bytes(Bytes::from_static(b"memory ")),
                        SendChunk::File {
                            file,
                            offset: 2,
                            len: 5,
                        },
                    ],
                    ..FetchPartitionResponse::failed(0, ErrorCode::None)
                }],
            }],
            node_endpoints: Vec::new(),
        };
        let address = listening.local_addr();
        let receiver = reactor::spawn(async move {
            let socket = Transport::connect(address).await.unwrap();
            let mut bytes = BytesMut::new();
            while socket.recv(&mut bytes).await.unwrap() > 0 {}
            bytes.freeze()
        });
        let incoming = listening.accept().await.unwrap();
        let socket = incoming.accept().await.unwrap();
        socket.send(response.into_pieces(11, 1)).await.unwrap();
        socket.shutdown();
        let mut frame = receiver.await.slice(8..);
        let read: kafka_protocol::messages::FetchResponse =
            kafka_protocol::protocol::Decodable::decode(&mut frame, 11).unwrap();
        assert_eq!(
            read.responses[0].partitions[0].records.as_deref(),
            Some(&b"memory 23456"[..])
        );
    });
}
