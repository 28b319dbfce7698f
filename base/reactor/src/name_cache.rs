//! The last good addresses of host names, and the lookups that are running. All threads of a process share them.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::clock::Instant;
use crate::oneshot;
use crate::sync::lock;

#[derive(Clone, Default)]
pub(crate) struct NameCache(Arc<Mutex<BTreeMap<String, Name>>>);

/// The result of a successful lookup.
#[derive(Clone)]
pub(crate) struct Resolved {
    /// The host's addresses, with port 0. An `IpAddr` would lose the scope of a link-local address.
    addresses: Vec<SocketAddr>,
    pub(crate) asked_at: Instant,
}

/// A caller's share in the lookups of a name.
pub(crate) struct SharedLookup {
    /// The result of the next lookup that ends.
    pub(crate) result: oneshot::Receiver<io::Result<Resolved>>,
    /// The start of the latest lookup.
    pub(crate) asked_at: Instant,
}

/// One question to the resolver. Its drop publishes the result, so callers get an error if it never runs.
pub(crate) struct NameQuery {
    cache: NameCache,
    pub(crate) host: String,
    asked_at: Instant,
    found: io::Result<Vec<SocketAddr>>,
}

#[derive(Default)]
struct Name {
    last_good: Option<Resolved>,
    asked_at: Instant,
    running_count: usize,
    waiters: Vec<oneshot::Sender<io::Result<Resolved>>>,
}

impl NameCache {
    pub(crate) fn last_good(&self, host: &str) -> Option<Resolved> {
        lock(&self.0).get(host)?.last_good.clone()
    }

    /// Joins the running lookups of the name. The caller must run the query, if there is one.
    pub(crate) fn join(&self, now: Instant, host: &str) -> (SharedLookup, Option<NameQuery>) {
        let mut names = lock(&self.0);
        if names.len() >= NAMES_MAX && !names.contains_key(host) {
            evict_one(&mut names);
        }
        let name = names.entry(host.to_owned()).or_default();
        let is_overdue = now >= name.asked_at + ASK_AGAIN_AFTER && name.running_count < RUNNING_MAX;
        let query = (name.running_count == 0 || is_overdue).then(|| {
            name.running_count += 1;
            name.asked_at = now;
            NameQuery {
                cache: self.clone(),
                host: host.to_owned(),
                asked_at: now,
                found: Err(io::ErrorKind::ResourceBusy.into()),
            }
        });
        let (waiter, result) = oneshot::channel();
        name.waiters.retain(|waiter| !waiter.is_closed());
        name.waiters.push(waiter);
        let asked_at = name.asked_at;
        (SharedLookup { result, asked_at }, query)
    }
}

/// Names without an address go first. Names with a running lookup stay: the queue of the helper threads bounds their number.
fn evict_one(names: &mut BTreeMap<String, Name>) {
    let idle = names.iter().filter(|(_, name)| name.running_count == 0);
    let oldest = idle.min_by_key(|(_, name)| (name.last_good.is_some(), name.asked_at));
    if let Some(host) = oldest.map(|(host, _)| host.clone()) {
        names.remove(&host);
    }
}

impl Resolved {
    pub(crate) fn with_port(mut self, port: u16) -> Vec<SocketAddr> {
        for address in &mut self.addresses {
            address.set_port(port);
        }
        self.addresses
    }
}

impl NameQuery {
    pub(crate) fn finish(mut self, found: io::Result<Vec<SocketAddr>>) {
        self.found = match found {
            Ok(addresses) if addresses.is_empty() => Err(io::ErrorKind::AddrNotAvailable.into()),
            found => found,
        };
    }
}

impl Drop for NameQuery {
    fn drop(&mut self) {
        let mut names = lock(&self.cache.0);
        let Some(name) = names.get_mut(&self.host) else {
            return;
        };
        name.running_count -= 1;
        let asked_at = self.asked_at;
        let result = self.found.as_ref().map(|addresses| {
            // A slow answer must not undo a move that a later lookup has found.
            let later = name.last_good.take().filter(|known| known.asked_at > asked_at);
            let addresses = addresses.clone();
            name.last_good
                .insert(later.unwrap_or(Resolved { addresses, asked_at }))
                .clone()
        });
        let waiters = std::mem::take(&mut name.waiters);
        drop(names);
        for waiter in waiters {
            let result = result
                .clone()
                .map_err(|error| io::Error::new(error.kind(), error.to_string()));
            let _may_have_timed_out = waiter.send(result);
        }
    }
}

/// Several names for each broker of a very large cluster.
const NAMES_MAX: usize = 4096;
/// A lookup cannot be cancelled, so another one runs beside it after this time. Docker takes seconds for the name of a stopped
/// container, and answers at once when the container is back.
const ASK_AGAIN_AFTER: Duration = Duration::from_secs(1);
/// Bounds the threads that one name takes. It covers the resolver's default timeout of five seconds.
const RUNNING_MAX: usize = 5;

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> Instant {
        Instant::default() + Duration::from_millis(ms)
    }

    fn addresses(number: u8) -> Vec<SocketAddr> {
        vec![([10, 0, 0, number], 0).into()]
    }

    /// Breaks in production: the retries for a dead broker's name take all threads, and no other name resolves.
    #[test]
    fn a_slow_name_has_few_lookups() {
        let cache = NameCache::default();
        let queries: Vec<_> = (0..10_000)
            .filter_map(|ms| cache.join(at(ms), "dead").1)
            .collect();
        assert_eq!(queries.len(), RUNNING_MAX);
        assert_eq!(lock(&cache.0)["dead"].waiters.len(), 1);
        assert!(cache.join(at(10_000), "live").1.is_some());
    }

    /// Breaks in production: a broker loses the address of another one, or returns to its former address.
    #[test]
    fn failures_and_late_answers_change_no_address() {
        let cache = NameCache::default();
        let [slow, quick, failing] = [0, 1_000, 2_000].map(|ms| cache.join(at(ms), "moved").1.unwrap());
        quick.finish(Ok(addresses(2)));
        slow.finish(Ok(addresses(1)));
        failing.finish(Ok(Vec::new()));
        assert_eq!(cache.last_good("moved").unwrap().addresses, addresses(2));
    }

    /// Breaks in production: unknown names in requests fill the memory, or displace the names of brokers.
    #[test]
    fn unknown_names_are_evicted_first() {
        let cache = NameCache::default();
        cache.join(at(0), "broker").1.unwrap().finish(Ok(addresses(1)));
        for number in 0..=NAMES_MAX {
            cache.join(at(1), &format!("unknown-{number}"));
        }
        assert_eq!(lock(&cache.0).len(), NAMES_MAX);
        assert!(cache.last_good("broker").is_some());
    }
}
