//! Input that is no request, handlers that panic, and clients that stall.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use net::connection::Limits;
use net::transport::Transport;
use reactor::SendChunk;

use crate::broker::{Broker, metadata_request, on_each_backend, until};

/// Sends bytes, ends, and returns all that comes back.
pub async fn exchange(broker: &Broker, bytes: &[u8]) -> Bytes {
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
