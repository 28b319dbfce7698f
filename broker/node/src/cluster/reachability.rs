//! Failures to connect to other brokers: which ones the log reports, and when they make this broker unready.
//!
//! A broker that stops or starts cannot be reached either. So a failure counts only if it lasts while the cluster takes that
//! broker for alive. A refused certificate or secret is reported at once.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use config::{Endpoint, host_and_port};
use metadata::image::ClusterImage;
use reactor::Instant;
use types::BrokerId;
use uuid::Uuid;

/// Longer than an election, after which the new controller fences the dead one.
const TIMEOUT_MIN: Duration = Duration::from_secs(3);
/// Longer than the pauses between attempts to connect.
const FORGET_AFTER: Duration = Duration::from_secs(10);
/// For each address. Keeps the log readable after a night.
const LOG_INTERVAL: Duration = Duration::from_secs(30);

/// The failures to connect to other brokers. All threads of a broker share them.
#[derive(Clone, Debug, Default)]
pub struct Reachability(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    session_timeout: Duration,
    others: BTreeMap<BrokerId, Other>,
    /// By address.
    outages: BTreeMap<String, Outage>,
}

/// Another registered broker.
#[derive(Debug)]
struct Other {
    incarnation_id: Uuid,
    addresses: Vec<String>,
    is_fenced: bool,
    /// `None`: it was never seen unfenced before.
    fenced_at: Option<Instant>,
}

/// Attempts to connect to one address, none of which has succeeded.
#[derive(Debug)]
struct Outage {
    since: Instant,
    last: Instant,
    error: String,
    /// Since when the error is the same.
    error_since: Instant,
    logged_at: Option<Instant>,
}

impl Reachability {
    pub fn new(session_timeout: Duration) -> Reachability {
        Reachability(Arc::new(Mutex::new(State {
            session_timeout,
            ..State::default()
        })))
    }

    /// Takes the registrations of the first image, or of one in which they have changed.
    pub fn follow(&self, now: Instant, image: &ClusterImage, own: BrokerId) {
        let mut state = self.lock();
        state.others.retain(|id, _| image.broker(*id).is_some());
        for broker in image.brokers().values().filter(|broker| broker.id != own) {
            let endpoints = broker.endpoints.iter();
            let other = Other {
                incarnation_id: broker.incarnation_id,
                addresses: endpoints
                    .map(|endpoint| host_and_port(&endpoint.host, endpoint.port))
                    .collect(),
                is_fenced: broker.fenced,
                fenced_at: None,
            };
            state.register(now, broker.id, other);
        }
    }

    /// An attempt counts as failed until it succeeds: callers drop those that take too long.
    pub fn attempting(&self, now: Instant, to: &Endpoint) {
        let address = to.to_string();
        let due = self.lock().attempt(now, &address);
        report(&address, due);
    }

    pub fn connected(&self, to: &Endpoint) {
        if self
            .lock()
            .outages
            .remove(&to.to_string())
            .is_some_and(|outage| outage.logged_at.is_some())
        {
            tracing::info!(address = %to, "connected to the other broker again");
        }
    }

    pub fn failed(&self, now: Instant, to: &Endpoint, error: &io::Error) {
        let address = to.to_string();
        let due = self.lock().fail(now, &address, error);
        report(&address, due);
    }

    /// The addresses and errors, if this broker reaches none of the other live brokers. One that it reaches shows that the
    /// fault is elsewhere.
    pub fn isolation(&self, now: Instant) -> Option<String> {
        self.lock().isolation(now)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn report(address: &str, error: Option<String>) {
    if let Some(error) = error {
        tracing::warn!(address, error, "cannot connect to another broker");
    }
}

impl State {
    fn register(&mut self, now: Instant, id: BrokerId, mut other: Other) {
        match self
            .others
            .get(&id)
            .filter(|known| known.incarnation_id == other.incarnation_id)
        {
            Some(known) if known.is_fenced => other.fenced_at = known.fenced_at,
            Some(_) => other.fenced_at = Some(now),
            // The failures were those of an earlier process.
            None => self
                .outages
                .retain(|address, _| !other.addresses.contains(address)),
        }
        self.others.insert(id, other);
    }

    /// Returns the error, if the log is to report it now.
    fn attempt(&mut self, now: Instant, address: &str) -> Option<String> {
        self.outages
            .retain(|_, outage| now.saturating_since(outage.last) < FORGET_AFTER);
        let outage = self.outages.entry(address.to_owned()).or_insert_with(|| Outage {
            since: now,
            last: now,
            error: "no answer".to_owned(),
            error_since: now,
            logged_at: None,
        });
        outage.last = now;
        let mut others = self.others.values();
        let is_lasting = others.any(|other| {
            self.lasting_outage(now, other)
                .is_some_and(|(at, _)| at == address)
        });
        self.outages.get_mut(address).filter(|_| is_lasting)?.due(now)
    }

    /// Returns the error, if the log is to report it now.
    fn fail(&mut self, now: Instant, address: &str, error: &io::Error) -> Option<String> {
        let outage_timeout = self.outage_timeout();
        let outage = self.outages.get_mut(address)?;
        let text = error.to_string();
        if outage.error != text {
            (outage.error, outage.error_since) = (text, now);
        }
        match error.kind() {
            io::ErrorKind::InvalidData | io::ErrorKind::PermissionDenied => outage.due(now),
            // Something runs there, and closes every connection.
            io::ErrorKind::ConnectionAborted
                if now.saturating_since(outage.error_since) >= outage_timeout =>
            {
                outage.due(now)
            }
            _ => None,
        }
    }

    fn isolation(&self, now: Instant) -> Option<String> {
        let is_recent = |at: Instant| now.saturating_since(at) < FORGET_AFTER;
        // Brokers that cannot reach each other take turns as the controller, and fence each other.
        let live = self
            .others
            .iter()
            .filter(|(_, other)| other.alive_until(now).is_some_and(is_recent));
        let told = live.map(|(id, other)| {
            let (address, outage) = self.lasting_outage(now, other)?;
            Some(format!("broker {} at {address}: {}", id.0, outage.error))
        });
        let told: Vec<String> = told.collect::<Option<_>>()?;
        (!told.is_empty()).then(|| told.join("; "))
    }

    /// An outage during which the controller would have fenced a dead broker.
    fn lasting_outage<'a>(&'a self, now: Instant, other: &'a Other) -> Option<(&'a str, &'a Outage)> {
        let alive_until = other.alive_until(now)?;
        other.addresses.iter().find_map(|address| {
            let outage = self.outages.get(address)?;
            let is_lasting =
                outage.last.min(alive_until).saturating_since(outage.since) >= self.outage_timeout();
            (is_lasting && now.saturating_since(outage.last) < FORGET_AFTER)
                .then_some((address.as_str(), outage))
        })
    }

    fn outage_timeout(&self) -> Duration {
        TIMEOUT_MIN.max(self.session_timeout * 2)
    }
}

impl Other {
    fn alive_until(&self, now: Instant) -> Option<Instant> {
        match self.is_fenced {
            true => self.fenced_at,
            false => Some(now),
        }
    }
}

impl Outage {
    fn due(&mut self, now: Instant) -> Option<String> {
        if self
            .logged_at
            .is_some_and(|at| now.saturating_since(at) < LOG_INTERVAL)
        {
            return None;
        }
        self.logged_at = Some(now);
        Some(self.error.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Instant {
        Instant::default() + Duration::from_secs(seconds)
    }

    fn register(state: &mut State, second: u64, id: i32, is_fenced: bool) {
        let other = Other {
            incarnation_id: Uuid::nil(),
            addresses: vec![format!("h:{id}")],
            is_fenced,
            fenced_at: None,
        };
        state.register(at(second), BrokerId(id), other);
    }

    /// Tries once a second, and returns the lines for the log.
    fn fail(
        state: &mut State,
        seconds: std::ops::Range<u64>,
        address: &str,
        kind: io::ErrorKind,
    ) -> Vec<String> {
        let error = io::Error::new(kind, "why");
        let said = seconds.flat_map(|second| {
            [
                state.attempt(at(second), address),
                state.fail(at(second), address, &error),
            ]
        });
        said.flatten().collect()
    }

    /// Breaks in production: a broker with a wrong address or authority is silent, and gets clients.
    #[test]
    fn live_brokers_that_cannot_be_reached_are_reported() {
        let mut state = State::default();
        register(&mut state, 0, 2, false);
        register(&mut state, 0, 3, false);
        assert_eq!(
            fail(&mut state, 0..5, "h:2", io::ErrorKind::ConnectionRefused),
            ["why"]
        );
        assert_eq!(state.isolation(at(5)), None, "the fault may be that of broker 2");
        assert_eq!(fail(&mut state, 0..1, "h:3", io::ErrorKind::InvalidData), ["why"]);
        assert!(fail(&mut state, 1..5, "h:3", io::ErrorKind::InvalidData).is_empty());
        assert_eq!(
            state.isolation(at(5)).unwrap(),
            "broker 2 at h:2: why; broker 3 at h:3: why"
        );
        assert_eq!(state.isolation(at(20)), None);
    }

    /// Breaks in production: the death of one broker takes the other out of the load balancer.
    #[test]
    fn a_dead_broker_is_no_fault_of_this_one() {
        let mut state = State::default();
        register(&mut state, 0, 2, false);
        register(&mut state, 1, 2, true);
        assert!(fail(&mut state, 0..8, "h:2", io::ErrorKind::ConnectionRefused).is_empty());
        assert_eq!(state.isolation(at(8)), None);
    }
}
