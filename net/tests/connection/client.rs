//! The client of this crate.

use std::net::SocketAddr;

use bytes::{Bytes, BytesMut};
use kafka_protocol::messages::MetadataRequest;
use net::client::{Client, ClientError, ClientOptions};
use net::connection::Limits;
use net::fetch::{FetchPartitionResponse, FetchResponse, FetchTopicResponse};
use net::listener::Listener;
use net::messages::ApiVersionsRequest;
use net::shape;
use net::transport::Transport;
use reactor::SendChunk;
use types::ErrorCode;

use crate::broker::{Broker, on_each_backend};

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
                            inspector: reactor::Inspector::NONE,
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
