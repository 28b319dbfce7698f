//! The cost of waiting, measured in turns of the event loop and sleeps instead of time.

mod common;

use std::io::{Read, Write};
use std::time::Duration;

use bytes::BytesMut;
use reactor::{Listener, Metrics, SendChunk, metrics, sleep};

/// Turns, sleeps and active timers.
fn counts() -> [u64; 3] {
    let Metrics {
        turns,
        sleeps,
        timers,
        ..
    } = metrics();
    [turns, sleeps, timers]
}

on_both! {
    /// A single client waits for one response at a time. Each may cost at most one turn of the event loop. Another turn
    /// would be a useless wake-up. A timer would delay the response.
    async fn a_round_trip_costs_one_turn() {
        const ROUND_TRIPS: u64 = 500;
        let listener = Listener::bind(common::any_port()).expect("bind");
        let address = listener.local_addr();
        let client = std::thread::spawn(move || {
            let mut client = std::net::TcpStream::connect(address).expect("connect");
            client.set_nodelay(true).expect("an option");
            let mut answer = [0; 128];
            for _ in 0..ROUND_TRIPS {
                client.write_all(&[7; 128]).expect("write");
                client.read_exact(&mut answer).expect("read");
            }
        });
        let socket = listener.accept().await.expect("accept").0.attach().expect("attach");
        let before = counts();
        let mut received = BytesMut::new();
        while socket.recv(&mut received).await.expect("recv") > 0 {
            socket.send(vec![SendChunk::Bytes(received.split().freeze())]).await.expect("send");
        }
        let after = counts();
        client.join().expect("the client ends");
        // a few more turns are allowed: for a split message, the listener's events and the end of the stream
        assert!(after[0] - before[0] <= ROUND_TRIPS + 20, "{before:?} {after:?}");
        assert!(after[1] - before[1] <= ROUND_TRIPS + 20, "{before:?} {after:?}");
        assert_eq!(after[2], before[2], "no timer is set");
    }
}

on_both! {
    /// A sleep shorter than a millisecond costs one sleep. Rounded down it would spin, rounded up it would take too
    /// long.
    async fn a_timer_costs_one_sleep() {
        for wait in [Duration::from_micros(50), Duration::from_micros(1500), Duration::from_millis(30)] {
            let before = counts();
            sleep(wait).await;
            let after = counts();
            assert!(after[0] - before[0] <= 4 && after[1] - before[1] <= 4, "{wait:?}: {before:?} {after:?}");
        }
    }
}
