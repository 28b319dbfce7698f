//! Limits on the number and rate of connections: `max.connections`, `max.connections.per.ip` with its
//! overrides, and `max.connection.creation.rate`. Pure: no sockets, no clock.
//!
//! As in Kafka, clients wait to be accepted while the broker has `max.connections`, or while they connect too
//! quickly. A connection above the limit of its address is rejected. Connections of other brokers never wait
//! if they have a listener of their own: the broker closes the client connection that was idle longest.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use config::ListenerConnectionLimits;
use reactor::Instant;

/// Limits that an operator can change at any time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Limits {
    pub connections: u32,
    pub connections_per_ip: u32,
    /// Addresses with their own limit.
    pub connections_by_ip: BTreeMap<IpAddr, u32>,
    /// New connections per second.
    pub creation_rate: u32,
    /// Listeners with their own limits. Their connections count for the broker, too.
    pub by_listener: BTreeMap<String, ListenerConnectionLimits>,
}

#[derive(Debug)]
pub struct Quota {
    limits: Limits,
    /// The listener whose connections never wait.
    protected: Option<String>,
    open: u32,
    /// Only addresses with connections.
    open_by_ip: BTreeMap<IpAddr, u32>,
    /// Listeners that have had connections.
    open_by_listener: BTreeMap<String, u32>,
    pace: Pace,
    /// Only listeners with a rate of their own.
    pace_by_listener: BTreeMap<String, Pace>,
}

/// Spreads new connections.
#[derive(Debug, Default)]
struct Pace {
    /// The time at which the last connection would have come at exactly the allowed rate.
    until: Instant,
}

impl Pace {
    /// Counts a new connection. Returns how long it must wait.
    fn count(&mut self, now: Instant, per_second: u32) -> Duration {
        let pause = PACE_WINDOW / per_second.max(1);
        self.until = self.until.max(now) + pause;
        let ahead = self.until.saturating_since(now);
        let wait = ahead.saturating_sub(PACE_WINDOW).min(PACE_WINDOW);
        if wait == PACE_WINDOW {
            self.until = now + PACE_WINDOW * 2; // no connection waits longer
        }
        wait
    }
}

/// The address already has its maximum number of connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("its address already has {max} connections (max.connections.per.ip)")]
pub struct TooManyOfAddress {
    pub max: u32,
}

/// Kafka's window: so much time's worth of connections may come at once, and no connection waits longer.
const PACE_WINDOW: Duration = Duration::from_secs(1);

impl Quota {
    /// `listeners`: the names of all listeners for clients and brokers.
    pub fn new(limits: Limits, listeners: &[&str], inter_broker: &str) -> Quota {
        Quota {
            limits,
            protected: protected(listeners, inter_broker),
            open: 0,
            open_by_ip: BTreeMap::new(),
            open_by_listener: BTreeMap::new(),
            pace: Pace::default(),
            pace_by_listener: BTreeMap::new(),
        }
    }

    /// Takes the names of all listeners after a change.
    pub fn set_listeners(&mut self, listeners: &[&str], inter_broker: &str) {
        self.protected = protected(listeners, inter_broker);
    }

    pub fn set_limits(&mut self, limits: Limits) {
        self.limits = limits;
    }

    /// Whether the next connection of `listener` is allowed now.
    pub fn has_room(&self, listener: &str) -> bool {
        let of_listener = self.open_by_listener.get(listener).copied().unwrap_or(0);
        let max = self.own_limits(listener).open_connections;
        let is_listener_full = max.is_some_and(|max| of_listener >= max);
        !is_listener_full && (self.open < self.limits.connections || self.is_protected(listener))
    }

    fn own_limits(&self, listener: &str) -> ListenerConnectionLimits {
        self.limits.by_listener.get(listener).copied().unwrap_or_default()
    }

    fn is_protected(&self, listener: &str) -> bool {
        self.protected.as_deref() == Some(listener)
    }

    /// Counts a new connection of `listener`. Returns how long it must wait.
    pub fn pace(&mut self, now: Instant, listener: &str) -> Duration {
        let of_broker = match self.is_protected(listener) {
            true => Duration::ZERO,
            false => self.pace.count(now, self.limits.creation_rate),
        };
        let Some(per_second) = self.own_limits(listener).connections_per_second else {
            return of_broker;
        };
        let pace = self.pace_by_listener.entry(listener.to_owned()).or_default();
        of_broker.max(pace.count(now, per_second))
    }

    /// Counts a connection of this address to `listener`. [`Quota::ended`] must follow when it ends.
    pub fn take(&mut self, listener: &str, ip: IpAddr) -> Result<(), TooManyOfAddress> {
        let ip = key(ip);
        let of_ip = self.open_by_ip.get(&ip).copied().unwrap_or(0);
        let max = self.limits.connections_by_ip.get(&ip);
        let max = max.copied().unwrap_or(self.limits.connections_per_ip);
        if of_ip >= max {
            return Err(TooManyOfAddress { max });
        }
        self.open_by_ip.insert(ip, of_ip + 1);
        *self.open_by_listener.entry(listener.to_owned()).or_default() += 1;
        self.open += 1;
        Ok(())
    }

    pub fn ended(&mut self, listener: &str, ip: IpAddr) {
        self.open = self.open.saturating_sub(1);
        if let Some(of_listener) = self.open_by_listener.get_mut(listener) {
            *of_listener = of_listener.saturating_sub(1);
        }
        if let Some(of_ip) = self.open_by_ip.get_mut(&key(ip)) {
            *of_ip -= 1;
            if *of_ip == 0 {
                self.open_by_ip.remove(&key(ip));
            }
        }
    }

    /// Whether a connection must be closed: another broker has connected, or the limit was lowered.
    pub fn is_exceeded(&self) -> bool {
        self.open > self.limits.connections
    }

    /// The listener whose connections are never closed for others.
    pub fn protected(&self) -> Option<&str> {
        self.protected.as_deref()
    }
}

/// Brokers have precedence if no client uses their listener.
fn protected(listeners: &[&str], inter_broker: &str) -> Option<String> {
    let is_separate = listeners.len() > 1 && listeners.contains(&inter_broker);
    is_separate.then(|| inter_broker.to_owned())
}

/// A dual-stack listener reports IPv4 addresses as IPv6.
fn key(ip: IpAddr) -> IpAddr {
    ip.to_canonical()
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLIENTS: &str = "PLAINTEXT";
    const BROKERS: &str = "REPLICATION";

    fn limits(connections: u32, connections_per_ip: u32) -> Limits {
        Limits {
            connections,
            connections_per_ip,
            connections_by_ip: BTreeMap::new(),
            creation_rate: u32::MAX,
            by_listener: BTreeMap::new(),
        }
    }

    fn quota(limits: Limits) -> Quota {
        Quota::new(limits, &[CLIENTS, BROKERS], BROKERS)
    }

    fn ip(last: u8) -> IpAddr {
        [10, 0, 0, last].into()
    }

    /// Breaks in production: clients that keep opening connections exhaust the broker's descriptors and
    /// memory.
    #[test]
    fn clients_wait_at_the_connection_limit() {
        let mut quota = quota(limits(2, 10));
        for last in [1, 2] {
            assert!(quota.has_room(CLIENTS));
            quota.take(CLIENTS, ip(last)).unwrap();
        }
        assert!(!quota.has_room(CLIENTS) && !quota.is_exceeded());
        quota.ended(CLIENTS, ip(1));
        assert!(quota.has_room(CLIENTS));
        assert_eq!(
            quota.open_by_ip.len(),
            1,
            "addresses that have gone take no memory"
        );
    }

    /// Breaks in production: clients that use all connections stop replication.
    #[test]
    fn a_broker_displaces_a_client() {
        let mut quota = quota(limits(1, 10));
        quota.take(CLIENTS, ip(1)).unwrap();
        assert!(quota.has_room(BROKERS));
        quota.take(BROKERS, ip(2)).unwrap();
        assert!(quota.is_exceeded());
        quota.ended(CLIENTS, ip(1));
        assert!(!quota.is_exceeded() && !quota.has_room(CLIENTS));
        assert!(
            !Quota::new(limits(0, 1), &[CLIENTS], CLIENTS).has_room(CLIENTS),
            "one for all"
        );
    }

    /// Breaks in production: one host with a connection leak locks out all others.
    #[test]
    fn connections_above_the_limit_of_their_address_are_rejected() {
        let mut limits = limits(100, 2);
        limits.connections_by_ip.insert(ip(9), 3);
        let mut quota = quota(limits.clone());
        quota.take(CLIENTS, ip(1)).unwrap();
        quota.take(CLIENTS, "::ffff:10.0.0.1".parse().unwrap()).unwrap();
        assert_eq!(quota.take(CLIENTS, ip(1)), Err(TooManyOfAddress { max: 2 }));
        for _ in 0..3 {
            quota.take(CLIENTS, ip(9)).unwrap();
        }
        assert_eq!(quota.take(CLIENTS, ip(9)), Err(TooManyOfAddress { max: 3 }));
        quota.ended(CLIENTS, ip(1));
        quota.take(CLIENTS, ip(1)).unwrap();
        limits.connections = 4;
        quota.set_limits(limits);
        assert!(
            quota.is_exceeded(),
            "a lower limit holds for those who are there, too"
        );
    }

    /// Breaks in production: after a restart all clients reconnect at once, and slow each other down.
    #[test]
    fn connections_above_the_rate_wait() {
        let mut limits = limits(100, 100);
        limits.creation_rate = 10;
        let mut quota = quota(limits.clone());
        let now = reactor::now();
        for _ in 0..10 {
            assert_eq!(
                quota.pace(now, CLIENTS),
                Duration::ZERO,
                "a second's worth may come at once"
            );
        }
        assert_eq!(quota.pace(now, CLIENTS), Duration::from_millis(100));
        assert_eq!(quota.pace(now, CLIENTS), Duration::from_millis(200));
        assert_eq!(quota.pace(now, BROKERS), Duration::ZERO);
        assert_eq!(quota.pace(now + PACE_WINDOW, CLIENTS), Duration::ZERO);
        limits.creation_rate = 0;
        quota.set_limits(limits);
        for _ in 0..5 {
            assert!(quota.pace(now, CLIENTS) <= PACE_WINDOW);
        }
    }

    /// Breaks in production: clients of a public listener use up the connections of the internal one.
    #[test]
    fn a_listener_has_limits_of_its_own() {
        let mut limits = limits(100, 100);
        let own = ListenerConnectionLimits {
            open_connections: Some(2),
            connections_per_second: Some(1),
        };
        limits.by_listener.insert(CLIENTS.to_owned(), own);
        let mut quota = quota(limits);
        let now = reactor::now();
        assert_eq!(quota.pace(now, CLIENTS), Duration::ZERO);
        assert!(quota.pace(now, CLIENTS) > Duration::ZERO);
        assert_eq!(quota.pace(now, "OTHER"), Duration::ZERO);
        quota.take(CLIENTS, ip(1)).unwrap();
        quota.take(CLIENTS, ip(2)).unwrap();
        assert!(!quota.has_room(CLIENTS) && quota.has_room("OTHER") && quota.has_room(BROKERS));
        quota.ended(CLIENTS, ip(1));
        assert!(quota.has_room(CLIENTS));
    }
}
