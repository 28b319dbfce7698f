//! Ports for the real servers that tests start.

use std::net::TcpListener;
use std::sync::atomic::{AtomicU16, Ordering};

/// A free port that no other test gets, below the range for outgoing connections. Otherwise a client that
/// tries to reach a stopped server could connect to itself and block the port.
pub fn free_port() -> u16 {
    let range = std::fs::read_to_string("/proc/sys/net/ipv4/ip_local_port_range").expect("reads");
    let lowest_outgoing: u16 = range
        .split_whitespace()
        .next()
        .and_then(|port| port.parse().ok())
        .expect("a port");
    let count = lowest_outgoing.saturating_sub(PORT_FIRST).max(PORTS_MIN);
    // other processes of these tests start far away, also those with the next pid
    let begin = (std::process::id() as u16).wrapping_mul(101);
    loop {
        let number = begin.wrapping_add(PORTS_TRIED.fetch_add(1, Ordering::Relaxed));
        let port = PORT_FIRST + number % count;
        if TcpListener::bind(("127.0.0.1", port)).is_ok() {
            return port;
        }
    }
}

/// Lower ports belong to well-known services.
const PORT_FIRST: u16 = 10_000;
/// A tuned machine uses nearly all ports for outgoing connections. The tests then have to share some of those.
const PORTS_MIN: u16 = 2_000;
static PORTS_TRIED: AtomicU16 = AtomicU16::new(0);
