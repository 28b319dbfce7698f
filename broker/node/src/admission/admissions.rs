//! Counts the accepted connections of all shards.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};

use super::connection_rates::{ConnectionRates, RateLimits, TooQuick};
use super::quota::{Limits, Quota, TooManyOfAddress};

/// The lock is taken twice per connection.
#[derive(Debug)]
pub struct Admissions(Mutex<State>);

#[derive(Debug)]
struct State {
    quota: Quota,
    /// The configured limits, including hosts whose addresses are not resolved yet.
    configured: (Limits, Vec<(String, u32)>),
    /// Increases with each change of the limits.
    revision: u64,
    rates: ConnectionRates,
    /// Increases with each change of the cluster's quotas.
    rates_revision: u64,
    /// At most one task per listener, and the one that closes connections above the limit.
    waiting: Vec<Waker>,
}

/// One accepted connection. Dropping this frees its place.
#[derive(Debug)]
pub struct Admission {
    admissions: Arc<Admissions>,
    listener: Arc<str>,
    ip: IpAddr,
}

impl Drop for Admission {
    fn drop(&mut self) {
        self.admissions
            .change(|state| state.quota.ended(&self.listener, self.ip));
    }
}

impl Admissions {
    /// Without limits until [`Admissions::set_limits`].
    pub fn new(listeners: &[&str], inter_broker: &str) -> Arc<Admissions> {
        let unlimited = Limits {
            connections: u32::MAX,
            connections_per_ip: u32::MAX,
            connections_by_ip: BTreeMap::new(),
            creation_rate: u32::MAX,
            by_listener: BTreeMap::new(),
        };
        Arc::new(Admissions(Mutex::new(State {
            quota: Quota::new(unlimited.clone(), listeners, inter_broker),
            configured: (unlimited, Vec::new()),
            revision: 0,
            rates: ConnectionRates::default(),
            rates_revision: 0,
            waiting: Vec::new(),
        })))
    }

    /// Takes the names of all listeners after a change.
    pub fn set_listeners(&self, listeners: &[&str], inter_broker: &str) {
        self.change(|state| state.quota.set_listeners(listeners, inter_broker));
    }

    /// Sets the limits. Returns a revision for [`Admissions::complete_limits`] if they changed: every shard
    /// reports the same change. `names` are hosts with their own limits whose addresses are not resolved yet.
    pub fn set_limits(&self, limits: &Limits, names: &[(String, u32)]) -> Option<u64> {
        self.change(|state| {
            let (known, known_names) = &state.configured;
            if known == limits && known_names == names {
                return None;
            }
            state.configured = (limits.clone(), names.to_vec());
            state.revision += 1;
            state.quota.set_limits(limits.clone());
            Some(state.revision)
        })
    }

    /// Adds the resolved addresses to the limits of `revision`. Does nothing if the limits have changed since
    /// then: this is checked under the same lock, so that old limits cannot replace new ones.
    pub fn complete_limits(&self, revision: u64, limits: Limits) {
        self.change(|state| {
            if state.revision == revision {
                state.quota.set_limits(limits);
            }
        });
    }

    /// Makes the next configuration change resolve the names again, because some had no address.
    pub fn retry_look_up(&self, revision: u64) {
        self.change(|state| {
            if state.revision == revision {
                state.configured.1.clear();
            }
        });
    }

    /// Sets the limits of the cluster's quotas. Returns a revision for [`Admissions::complete_rates`].
    pub fn set_rates(&self, limits: RateLimits) -> u64 {
        let mut state = self.lock();
        state.rates_revision += 1;
        state.rates.set_limits(limits);
        state.rates_revision
    }

    /// Replaces the limits of `revision` by those with the addresses of all hosts, unless they have changed since.
    pub fn complete_rates(&self, revision: u64, limits: RateLimits) {
        let mut state = self.lock();
        if state.rates_revision == revision {
            state.rates.set_limits(limits);
        }
    }

    /// Counts a new connection for the quota of its address. Connections of brokers have none if they have a
    /// listener of their own.
    pub fn check_rate(&self, listener: &str, ip: IpAddr) -> Result<(), TooQuick> {
        let mut state = self.lock();
        if state.quota.protected() == Some(listener) {
            return Ok(());
        }
        state.rates.open(reactor::now(), ip)
    }

    pub fn has_room(&self, listener: &str) -> bool {
        self.lock().quota.has_room(listener)
    }

    /// Waits until another connection of `listener` is allowed.
    pub async fn until_room(&self, listener: &str) {
        self.until(|quota| quota.has_room(listener)).await;
    }

    /// Waits as `max.connection.creation.rate` requires.
    pub async fn pace(&self, listener: &str) {
        let wait = self.lock().quota.pace(reactor::now(), listener);
        if !wait.is_zero() {
            reactor::sleep(wait).await;
        }
    }

    /// Waits until there are more connections than allowed.
    pub async fn until_exceeded(&self) {
        self.until(Quota::is_exceeded).await;
    }

    /// The listener whose connections are never closed for others.
    pub fn protected(&self) -> Option<String> {
        self.lock().quota.protected().map(str::to_owned)
    }

    pub fn take(self: &Arc<Self>, listener: &str, ip: IpAddr) -> Result<Admission, TooManyOfAddress> {
        self.change(|state| state.quota.take(listener, ip))?;
        Ok(Admission {
            admissions: self.clone(),
            listener: listener.into(),
            ip,
        })
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let (result, waiting) = {
            let mut state = self.lock();
            (change(&mut state), std::mem::take(&mut state.waiting))
        };
        waiting.into_iter().for_each(Waker::wake);
        result
    }

    async fn until(&self, condition: impl Fn(&Quota) -> bool) {
        poll_fn(|cx: &mut Context<'_>| {
            let mut state = self.lock();
            if condition(&state.quota) {
                return Poll::Ready(());
            }
            state.waiting.retain(|waker| !waker.will_wake(cx.waker()));
            state.waiting.push(cx.waker().clone());
            Poll::Pending
        })
        .await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLIENTS: &str = "PLAINTEXT";

    fn limits(connections_per_ip: u32, own: &[(IpAddr, u32)]) -> Limits {
        Limits {
            connections: u32::MAX,
            connections_per_ip,
            connections_by_ip: own.iter().copied().collect(),
            creation_rate: u32::MAX,
            by_listener: BTreeMap::new(),
        }
    }

    /// Number of connections that one address can have at the same time.
    fn admitted(admissions: &Arc<Admissions>, ip: IpAddr) -> usize {
        let taken: Vec<Admission> = std::iter::from_fn(|| admissions.take(CLIENTS, ip).ok())
            .take(100)
            .collect();
        taken.len()
    }

    /// Breaks in production: an operator lowers a limit, and a late answer of a slow name server restores the
    /// old one.
    #[test]
    fn late_addresses_do_not_restore_old_limits() {
        let admissions = Admissions::new(&[CLIENTS], CLIENTS);
        let ip = IpAddr::from([10, 0, 0, 1]);
        let names = [("client".to_owned(), 7)];
        let first = admissions.set_limits(&limits(5, &[]), &names).expect("new");
        let second = admissions.set_limits(&limits(3, &[]), &names).expect("new");
        admissions.complete_limits(first, limits(5, &[(ip, 7)]));
        assert_eq!(admitted(&admissions, ip), 3);
        admissions.complete_limits(second, limits(3, &[(ip, 7)]));
        assert_eq!(admitted(&admissions, ip), 7);
        // the other shards report the same change
        assert_eq!(admissions.set_limits(&limits(3, &[]), &names), None);
        assert_eq!(admitted(&admissions, ip), 7);
        assert!(admissions.set_limits(&limits(3, &[]), &[]).is_some());
        assert_eq!(admitted(&admissions, ip), 3);
    }
}
