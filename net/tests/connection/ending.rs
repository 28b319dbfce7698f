//! Clients that go, and a broker that stops.

use std::time::Duration;

use net::client::ClientError;
use net::connection::{Drained, Limits};

use crate::broker::{Broker, metadata_request, on_each_backend, produce, until};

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
