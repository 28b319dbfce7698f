//! A pool against a broker that serves ApiVersions only, on simulated machines.

use std::cell::Cell;

use futures_util::future::join;
use kafka_protocol::messages::ApiVersionsResponse as PlainApiVersions;
use kafka_protocol::messages::api_versions_response::ApiVersion;
use net::frame_receiver::FrameReceiver;
use net::header::RequestHeader;
use net::listener::Listener;
use net::message::encode_response;
use net::messages::{ApiVersionsRequest, ApiVersionsResponse};
use reactor::SendChunk;
use reactor::sim::{HostId, World, WorldConfig};

use super::*;

const PORT: u16 = 9092;

/// Connections to the broker: all that it has accepted, and those that are open.
#[derive(Clone, Default)]
struct Accepted {
    count: Rc<Cell<u32>>,
    open: Rc<Cell<u32>>,
}

async fn broker(accepted: Accepted) {
    let listener = Listener::bind(([0, 0, 0, 0], PORT).into()).expect("a free port");
    loop {
        let incoming = listener.accept().await.expect("a connection");
        let open = accepted.open.clone();
        accepted.count.set(accepted.count.get() + 1);
        open.set(open.get() + 1);
        reactor::spawn(async move {
            let transport = incoming.accept().await.expect("no handshake");
            let mut frames = FrameReceiver::new(transport.clone(), 1 << 20);
            while let Ok(mut frame) = frames.receive().await {
                let header = RequestHeader::split_from(&mut frame).expect("a header");
                let served = ApiVersion::default().with_api_key(18).with_max_version(4);
                let versions = ApiVersionsResponse(PlainApiVersions::default().with_api_keys(vec![served]));
                let answer = encode_response(header.api_version, header.correlation_id, &versions);
                let answer = vec![SendChunk::Bytes(answer.expect("encodes"))];
                if transport.send(answer).await.is_err() {
                    break;
                }
            }
            open.set(open.get() - 1);
        })
        .detach();
    }
}

/// Runs `asking` on a machine beside the broker's.
fn run<F: Future<Output = ()> + 'static>(
    asking: impl FnOnce(Rc<World>, [HostId; 2], Endpoint, Accepted) -> F,
) {
    let world = Rc::new(World::new(WorldConfig::new(1)));
    let hosts = [world.add_host("broker"), world.add_host("client")];
    let accepted = Accepted::default();
    world.start(hosts[0], "broker", broker(accepted.clone()));
    let to = Endpoint {
        host: hosts[0].ip().to_string(),
        port: PORT,
    };
    let client = world.start(hosts[1], "client", asking(world.clone(), hosts, to, accepted));
    let deadline = world.now() + Duration::from_secs(3600);
    let has_ended = world.run_until_ended(client, deadline).expect("not stuck");
    assert!(has_ended && world.panics().is_empty(), "{:?}", world.panics());
}

async fn ask(pool: &ConnectionPool, to: &Endpoint, purpose: Purpose) -> Result<(), ClientError> {
    let answer = pool.ask(to, purpose, &ApiVersionsRequest::default()).await;
    answer.map(drop)
}

#[test]
fn callers_share_the_connection_of_their_purpose() {
    // Each transaction would open connections to every broker. With one connection for all, elections would wait for
    // fetches.
    run(async |_, _, to, accepted| {
        let pool = ConnectionPool::default();
        let at_once = join(
            ask(&pool, &to, Purpose::Elections),
            ask(&pool, &to, Purpose::Elections),
        );
        assert!(matches!(at_once.await, (Ok(()), Ok(()))));
        ask(&pool, &to, Purpose::Elections).await.expect("an answer");
        assert_eq!(accepted.count.get(), 1);
        ask(&pool, &to, Purpose::MetadataLog).await.expect("an answer");
        assert_eq!(accepted.count.get(), 2);
    });
}

#[test]
fn an_attempt_that_its_caller_gives_up_is_begun_anew() {
    // The next request would get the timeout of the one before.
    run(async |_, _, to, _| {
        let pool = ConnectionPool::default();
        let given_up = reactor::timeout(Duration::from_nanos(1), ask(&pool, &to, Purpose::Elections)).await;
        assert!(given_up.is_err());
        reactor::sleep(QUORUM_TIMEOUT * 2).await;
        ask(&pool, &to, Purpose::Elections).await.expect("an answer");
    });
}

#[test]
fn a_lost_connection_is_replaced() {
    // A broker that has restarted would not be reached any more.
    run(async |world, [broker, client], to, accepted| {
        let pool = ConnectionPool::default();
        ask(&pool, &to, Purpose::Elections).await.expect("an answer");
        world.reset_connections(broker, client);
        reactor::sleep(Duration::from_secs(1)).await;
        assert!(pool.0.by_key.borrow().is_empty(), "its descriptor is free again");
        ask(&pool, &to, Purpose::Elections).await.expect("an answer");
        assert_eq!(accepted.count.get(), 2);
        // The broker's machine has no power: nothing comes back.
        world.partition(broker, client);
        let answer = ask(&pool, &to, Purpose::Elections).await;
        assert!(matches!(answer, Err(ClientError::Timeout(_))));
        world.heal();
        ask(&pool, &to, Purpose::Elections).await.expect("an answer");
        assert_eq!(accepted.count.get(), 3);
    });
}

#[test]
fn an_idle_connection_closes() {
    // Every shard would hold connections to all brokers that it has ever asked.
    run(async |_, _, to, accepted| {
        let pool = ConnectionPool::default();
        for _ in 0..3 {
            ask(&pool, &to, Purpose::Elections).await.expect("an answer");
            reactor::sleep(IDLE_MAX - Duration::from_secs(1)).await;
        }
        assert_eq!((accepted.count.get(), accepted.open.get()), (1, 1));
        reactor::sleep(Duration::from_secs(2)).await;
        assert_eq!((accepted.count.get(), accepted.open.get()), (1, 0));
    });
}

#[test]
fn a_doubted_connection_is_replaced_unless_it_is_new() {
    // After two voters have swapped their addresses, a third one would ask the wrong one for ever.
    run(async |_, _, to, accepted| {
        let pool = ConnectionPool::default();
        for (pause, count) in [(Duration::ZERO, 1), (Duration::ZERO, 1), (DOUBTED_AGE_MAX, 2)] {
            reactor::sleep(pause).await;
            pool.doubt(&to);
            ask(&pool, &to, Purpose::Elections).await.expect("an answer");
            assert_eq!(accepted.count.get(), count);
        }
    });
}

/// Breaks in production: a retry overtakes an abandoned marker, or markers wait on a connection to a machine that has vanished.
#[test]
fn the_connection_of_an_abandoned_request_stays_until_its_timeout() {
    run(async |world, [broker, client], to, accepted| {
        let (pool, request) = (ConnectionPool::default(), ApiVersionsRequest::default());
        let is_answered = async |process| {
            let obsolete = reactor::sleep(MARKERS_TIMEOUT / 8);
            let asked = pool.ask_until(
                &to,
                Uuid::from_u128(process),
                Purpose::Markers,
                &request,
                obsolete,
            );
            asked.await.map(Result::unwrap).is_some()
        };
        assert!(is_answered(1).await);
        world.partition(broker, client);
        assert!(!is_answered(1).await);
        world.heal();
        for (pause, process, count) in [
            (Duration::ZERO, 1, 1),
            (MARKERS_TIMEOUT, 1, 2),
            (Duration::ZERO, 2, 3),
        ] {
            reactor::sleep(pause).await;
            assert!(is_answered(process).await);
            assert_eq!(accepted.count.get(), count);
        }
    });
}
