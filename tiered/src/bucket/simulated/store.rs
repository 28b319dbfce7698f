//! The simulated store, and the requests that are on their way to it.

use std::collections::BTreeMap;
use std::mem::take;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use reactor::{Chance, Instant};

use super::connection::Connection;
use super::faults::{Faults, RequestDelivery};
use super::objects::{Change, Objects};
use crate::bucket::Bucket;

/// The test's side of the store. Clones share it. Only the requests of [`SimulatedBucket::connect`] need a reactor.
#[derive(Clone)]
pub struct SimulatedBucket(Arc<Mutex<State>>);

/// The requests of a client that wait until [`SimulatedBucket::release`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Held {
    All,
    /// Conditional writes, and writes of a manifest that lack their condition.
    ConditionalPuts,
    Deletes,
}

/// A request on its way.
pub(super) struct Request {
    pub(super) client: usize,
    /// [`Held::All`] for a request of no special kind.
    pub(super) kind: Held,
    pub(super) effect: Box<dyn FnOnce(&mut Objects) + Send>,
}

/// The course of one request.
pub(super) struct Journey {
    pub(super) delivery: RequestDelivery,
    pub(super) way_there: Duration,
    pub(super) way_back: Duration,
    /// The time until the request takes effect.
    pub(super) arrival: Duration,
}

pub(super) struct State {
    objects: Objects,
    chance: Chance,
    faults: Faults,
    /// By time of arrival, then by number.
    travelling: BTreeMap<(Instant, u64), Request>,
    holds: BTreeMap<usize, Held>,
    held: Vec<Request>,
    request_count: u64,
    last_client: Option<usize>,
}

impl SimulatedBucket {
    /// An empty store without faults.
    pub fn new(seed: u64) -> SimulatedBucket {
        SimulatedBucket(Arc::new(Mutex::new(State {
            objects: Objects::default(),
            chance: Chance::new(seed),
            faults: Faults::default(),
            travelling: BTreeMap::new(),
            holds: BTreeMap::new(),
            held: Vec::new(),
            request_count: 0,
            last_client: None,
        })))
    }

    /// The bucket as one client uses it. The number names the client in changes and holds.
    pub fn connect(&self, client: usize) -> Bucket {
        Bucket::new("simulated://bucket", Connection::new(self.clone(), client))
    }

    /// Applies to requests that are sent from now on.
    pub fn set_faults(&self, faults: Faults) {
        self.state().faults = faults;
    }

    /// Holds back requests of a client. Their callers give up after some time.
    pub fn hold(&self, client: usize, held: Held) {
        self.state().holds.insert(client, held);
    }

    pub fn is_holding(&self, client: usize) -> bool {
        self.state().held.iter().any(|request| request.client == client)
    }

    /// Ends the hold. The requests that have waited take effect now, in their order.
    pub fn release(&self, client: usize) {
        let mut state = self.state();
        state.holds.remove(&client);
        for request in take(&mut state.held) {
            state.receive(request);
        }
    }

    /// Applies the requests that have arrived by `now`.
    pub fn advance(&self, now: Instant) {
        let mut state = self.state();
        while let Some(first) = state
            .travelling
            .first_entry()
            .filter(|first| first.key().0 <= now)
        {
            let request = first.remove();
            state.receive(request);
        }
    }

    /// Applies all requests that are on their way, also the late ones.
    pub fn deliver_all(&self) {
        self.advance(Instant::from_nanos(u64::MAX));
    }

    /// The changes since the last call, in their order.
    pub fn take_changes(&self) -> Vec<Change> {
        take(&mut self.state().objects.changes)
    }

    pub fn objects(&self) -> BTreeMap<String, Bytes> {
        self.state().objects.by_key.clone()
    }

    /// The requests that were sent so far.
    pub fn request_count(&self) -> u64 {
        self.state().request_count
    }

    /// The sender of the latest request.
    pub fn last_client(&self) -> Option<usize> {
        self.state().last_client
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// Decides what happens to the next request.
    pub(super) fn plan(&mut self, client: usize) -> Journey {
        self.request_count += 1;
        self.last_client = Some(client);
        let delivery = self.faults.choose(&mut self.chance);
        let way_there = self.chance.duration_below(self.faults.delay_max);
        let lateness = match delivery {
            RequestDelivery::Late => self.chance.duration_below(self.faults.late_max),
            _ => Duration::ZERO,
        };
        Journey {
            delivery,
            way_there,
            way_back: self.chance.duration_below(self.faults.delay_max),
            arrival: way_there + lateness,
        }
    }

    /// Sends the request that was planned last.
    pub(super) fn send(&mut self, arrival: Instant, request: Request) {
        self.travelling.insert((arrival, self.request_count), request);
    }

    fn receive(&mut self, request: Request) {
        let hold = self.holds.get(&request.client);
        if hold.is_some_and(|held| [Held::All, request.kind].contains(held)) {
            self.held.push(request);
        } else {
            (request.effect)(&mut self.objects);
        }
    }
}
