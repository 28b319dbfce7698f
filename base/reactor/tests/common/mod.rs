//! Runs every test over both drivers. Without io_uring, that half is skipped, which fails with `CI=true`.
#![allow(dead_code)] // why: each test binary uses its part

pub mod page_cache;
pub mod seccomp;

use std::future::Future;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use reactor::{BackendChoice, Config, Listener, SendChunk, Socket};

/// Ends tests that hang. No test measures time.
const WATCHDOG: Duration = Duration::from_secs(600);

pub fn run_with<F: Future>(config: Config, test: F) -> Option<F::Output> {
    if let Err(why) = reactor::probe(config.backend) {
        reactor::skip_test(why);
        return None;
    }
    let wanted = config.backend;
    let watched = reactor::timeout(WATCHDOG, async move {
        let backend = reactor::current().expect("a reactor").backend;
        assert_eq!(backend == reactor::Backend::Uring, wanted == BackendChoice::Uring);
        // the watchdog's timer is set after this first step, so that tests can count their own timers
        reactor::yield_now().await;
        test.await
    });
    Some(
        reactor::run(config, watched)
            .expect("the reactor runs")
            .expect("the test ends"),
    )
}

pub fn config(backend: BackendChoice) -> Config {
    Config {
        backend,
        name: "test".to_owned(),
        ..Config::default()
    }
}

#[macro_export]
macro_rules! on_both {
    ($(#[$doc:meta])* async fn $name:ident() $body:block) => {
        $(#[$doc])*
        mod $name {
            #[allow(unused_imports)]
            use super::*;

            async fn test() $body

            #[test]
            fn uring() {
                common::run_with(common::config(reactor::BackendChoice::Uring), test());
            }

            #[test]
            fn epoll() {
                common::run_with(common::config(reactor::BackendChoice::Epoll), test());
            }
        }
    };
}

pub fn any_port() -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], 0))
}

/// Both ends of a new connection on this reactor.
pub async fn pair() -> (Socket, Socket) {
    let listener = Listener::bind(any_port()).expect("bind");
    let client = Socket::connect(listener.local_addr()).await.expect("connect");
    let (server, _) = listener.accept().await.expect("accept");
    (client, server.attach().expect("attach"))
}

/// Test data in which neighbouring positions differ, also across buffer sizes.
pub fn pattern(len: usize) -> Bytes {
    (0..len)
        .map(|i| ((i * 31) ^ (i >> 8) ^ (i >> 16)) as u8)
        .collect::<Vec<u8>>()
        .into()
}

pub fn piece(bytes: &Bytes) -> Vec<SendChunk> {
    vec![SendChunk::Bytes(bytes.clone())]
}

/// Receives all bytes until the peer has finished sending.
pub async fn drain(socket: &Socket) -> BytesMut {
    let mut buf = BytesMut::new();
    while socket.recv(&mut buf).await.expect("recv") > 0 {}
    buf
}

/// Replaces `assert_eq`, which would print megabytes of data.
#[track_caller]
pub fn assert_same(got: &[u8], want: &[u8]) {
    assert_eq!(got.len(), want.len(), "lengths differ");
    if let Some(at) = (0..got.len()).find(|&i| got[i] != want[i]) {
        panic!("differs first at byte {at}: {} instead of {}", got[at], want[at]);
    }
}
