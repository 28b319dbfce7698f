//! Chooses the ports of the brokers that measurements start.

use std::net::TcpListener;
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering};

use crate::shell::{self, Done};

const PORT_FIRST: u16 = 10_000;
/// A tuned machine has nearly only ephemeral ports. Some of those are used then.
const PORTS_MIN: u16 = 2_000;

static PORTS_TRIED: AtomicU32 = AtomicU32::new(0);

/// A free port that this process has not chosen before. It lies below the ephemeral ports, because any outgoing connection could
/// take one of those before the broker binds it.
pub fn free_port() -> Done<u16> {
    let count = u32::from(first_ephemeral()?.saturating_sub(PORT_FIRST).max(PORTS_MIN));
    // Consecutive pids begin far apart, so that two commands can run side by side.
    let number = || std::process::id() * 101 + PORTS_TRIED.fetch_add(1, Ordering::Relaxed);
    (0..count)
        .map(|_| PORT_FIRST + (number() % count) as u16)
        .find(|port| TcpListener::bind(("127.0.0.1", *port)).is_ok())
        .ok_or_else(|| format!("no free port between {PORT_FIRST} and net.ipv4.ip_local_port_range"))
}

fn first_ephemeral() -> Done<u16> {
    let range = shell::read(Path::new("/proc/sys/net/ipv4/ip_local_port_range"))?;
    let first = range.split_whitespace().next().and_then(|port| port.parse().ok());
    first.ok_or_else(|| format!("invalid net.ipv4.ip_local_port_range: {range}"))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// Breaks in production: a broker of `compare` finds its port in use, and the table lacks a round.
    #[test]
    fn ports_are_distinct_and_not_ephemeral() {
        let ports: BTreeSet<u16> = (0..20).map(|_| free_port().expect("a free port")).collect();
        assert_eq!(ports.len(), 20);
        let end = first_ephemeral().expect("the range").max(PORT_FIRST + PORTS_MIN);
        assert!(ports.last() < Some(&end));
    }
}
