//! The order of requests and answers, and long requests.

use bytes::BytesMut;
use net::connection::Limits;
use net::transport::Transport;

use crate::broker::{Broker, metadata_request, on_each_backend, produce, until};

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
