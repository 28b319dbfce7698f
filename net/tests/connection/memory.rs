//! The memory that the connections of a shard share.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use kafka_protocol::messages::MetadataRequest;
use net::connection::Limits;
use net::frame_receiver::{LostConnection, receive_single};
use net::listener::Listener;
use net::member_proof::MEMBER_PROOF;
use net::produce::ProduceRequest;
use net::transport::Transport;
use reactor::SendChunk;
use reactor::sync::Budget;

use crate::broker::{Broker, metadata_request, on_each_backend, produce, until};
use crate::hostile::exchange;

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
fn authentication_reserves_only_bytes_that_have_arrived_and_never_waits_for_memory() {
    // Forty clients that had sent four bytes each kept all others from authenticating.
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
