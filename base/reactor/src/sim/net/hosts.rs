//! Addresses, names and power of the hosts.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use super::{HostId, Net, ProcessId, State};

/// First port for connects and for binds to port 0.
const EPHEMERAL_PORT: u16 = 32_768;

pub(super) struct NetHost {
    pub(super) name: String,
    /// The time that each lookup of the name takes.
    pub(super) name_delay: Duration,
    /// The host whose address the name has.
    name_target: HostId,
    pub(super) is_up: bool,
    /// Rejects every connect.
    pub(super) refuses: bool,
    next_port: u16,
}

impl HostId {
    /// The host's IP address.
    pub fn ip(self) -> IpAddr {
        let n = self.0 + 1;
        IpAddr::V4(Ipv4Addr::new(10, 0, (n >> 8) as u8, n as u8))
    }
}

impl Net {
    pub(in super::super) fn add_host(&self, name: &str) -> HostId {
        self.with(|state| {
            state.hosts.push(NetHost {
                name: name.to_owned(),
                name_delay: Duration::ZERO,
                name_target: HostId(state.hosts.len()),
                is_up: true,
                refuses: false,
                next_port: EPHEMERAL_PORT,
            });
            HostId(state.hosts.len() - 1)
        })
    }

    pub(in super::super) fn set_refuses(&self, host: HostId, refuses: bool) {
        self.with(|state| state.hosts[host.0].refuses = refuses);
    }

    /// Cuts the host's power. It loses the state of its connections and listeners, and its peers are not notified.
    pub(in super::super) fn power_lost(&self, host: HostId) {
        self.with(|state| {
            state.hosts[host.0].is_up = false;
            state.listeners.retain(|(of, _), _| *of != host);
            state.forget_sides_of(host);
        });
    }

    pub(in super::super) fn power_back(&self, host: HostId) {
        self.with(|state| {
            if !std::mem::replace(&mut state.hosts[host.0].is_up, true) {
                state.paths_changed();
            }
        });
    }

    /// Closes the sockets of an ended process, as the kernel does.
    pub(in super::super) fn process_ended(&self, process: ProcessId) {
        self.with(|state| {
            state.close_listeners_of(process);
            state.close_sides_of(process);
        });
    }

    pub(crate) fn name_of(&self, host: HostId) -> String {
        self.with(|state| state.hosts[host.0].name.clone())
    }

    pub(in super::super) fn set_name_delay(&self, host: HostId, delay: Duration) {
        self.with(|state| state.hosts[host.0].name_delay = delay);
    }

    pub(in super::super) fn move_name(&self, host: HostId, target: HostId) {
        self.with(|state| state.hosts[host.0].name_target = target);
    }

    pub(crate) fn name_delay(&self, name: &str) -> Duration {
        self.with(|state| {
            state
                .host_named(name)
                .map_or(Duration::ZERO, |host| host.name_delay)
        })
    }

    /// Resolves a host name.
    pub(crate) fn resolve(&self, name: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
        if let Ok(ip) = name.parse::<IpAddr>() {
            return Ok(vec![SocketAddr::new(ip, port)]);
        }
        if name == "localhost" {
            return Ok(vec![SocketAddr::new(Ipv4Addr::LOCALHOST.into(), port)]);
        }
        let found = self.with(|state| state.host_named(name).map(|host| host.name_target));
        match found {
            Some(host) => Ok(vec![SocketAddr::new(host.ip(), port)]),
            None => Err(io::Error::new(
                io::ErrorKind::NotFound,
                "no host of this world has that name",
            )),
        }
    }
}

impl State {
    fn host_named(&self, name: &str) -> Option<&NetHost> {
        self.hosts.iter().find(|host| host.name == name)
    }

    /// The host with an address, as `here` resolves it.
    pub(super) fn host_of(&self, here: HostId, ip: IpAddr) -> Option<HostId> {
        if ip.is_loopback() || ip.is_unspecified() {
            return Some(here);
        }
        (0..self.hosts.len()).map(HostId).find(|host| host.ip() == ip)
    }

    /// A free port of the host.
    pub(super) fn free_port(&mut self, host: HostId) -> u16 {
        loop {
            let entry = &mut self.hosts[host.0];
            let port = entry.next_port;
            entry.next_port = port.checked_add(1).unwrap_or(EPHEMERAL_PORT);
            if !self.listeners.contains_key(&(host, port)) {
                return port;
            }
        }
    }
}
