//! A link on one shard: its fetchers, and the partitions that wait for a leader on the source or for the controller.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::{Arc, Mutex};

use config::MirrorLink;
use engine::replica::Throttle;
use reactor::Instant;
use reactor::sync::Notify;
use types::{LeaderEpoch, TopicIdPartition};
use uuid::Uuid;

use super::entry::Entry;
use super::fetcher::Fetcher;
use super::requests::PendingChanges;
use super::worker::Worker;
use super::{actions, routes};

/// The most connections from one shard to one broker. With Linux's default window of 4 MiB and a round trip
/// of 70 ms, they carry about as much as a core copies.
const CONNECTIONS_MAX: usize = 8;

/// Another one replaces it when a setting changes that concerns the connections.
pub(super) struct Link {
    pub worker: Rc<Worker>,
    pub settings: MirrorLink,
    /// The addresses of the source's brokers, from the last Metadata.
    pub brokers: RefCell<BTreeMap<i32, String>>,
    /// By address and the number of the connection.
    pub fetchers: RefCell<BTreeMap<(String, usize), Rc<Fetcher>>>,
    /// Partitions whose leaders the next Metadata after these times must name.
    pub waiting: RefCell<BTreeMap<(Instant, TopicIdPartition), Rc<Entry>>>,
    /// A partition has begun to wait, or the link has closed.
    pub wake: Notify,
    pub pending_changes: PendingChanges,
    throttle: RefCell<Option<Arc<Mutex<Throttle>>>>,
    is_closed: Cell<bool>,
}

impl Link {
    pub fn start(worker: Rc<Worker>, settings: MirrorLink) -> Rc<Link> {
        let link = Rc::new(Link {
            worker,
            settings,
            brokers: RefCell::default(),
            fetchers: RefCell::default(),
            waiting: RefCell::default(),
            wake: Notify::new(),
            pending_changes: PendingChanges::default(),
            throttle: RefCell::default(),
            is_closed: Cell::new(false),
        });
        reactor::spawn(routes::run(link.clone())).detach();
        link
    }

    /// Whether the partitions can continue with these settings.
    pub fn copies_as(&self, other: &MirrorLink) -> bool {
        let own = &self.settings;
        own.source == other.source
            && own.config_file == other.config_file
            && own.skips_acls == other.skips_acls
            && own.is_paused == other.is_paused
            && own.follows_truncation == other.follows_truncation
    }

    pub fn set_rate(&self, bytes_per_second: Option<u64>) {
        let rate = bytes_per_second.filter(|rate| *rate > 0);
        self.throttle
            .replace(rate.map(|rate| self.worker.copiers.throttle(self.settings.id, rate)));
    }

    pub fn throttle(&self) -> Option<Arc<Mutex<Throttle>>> {
        self.throttle.borrow().clone()
    }

    pub fn is_closed(&self) -> bool {
        self.is_closed.get()
    }

    /// The tasks end when the entries are retired, too.
    pub fn close(&self) {
        self.is_closed.set(true);
        self.waiting.take();
        self.pending_changes.clear();
        self.wake.notify_one();
    }

    /// Asks the source for the partition's leader, not before `from`. A partition that has a fetcher continues meanwhile.
    pub fn find_leader(&self, entry: &Rc<Entry>, from: Instant) {
        // A retired entry would take the place of its successor, which has the same key.
        if !self.is_closed() && !self.settings.is_paused && !entry.is_retired() {
            self.waiting.borrow_mut().insert((from, entry.key), entry.clone());
            self.wake.notify_one();
        }
    }

    /// The broker at `address` leads the partition of the topic with this id, in this epoch.
    pub fn route(self: &Rc<Self>, entry: &Rc<Entry>, address: &str, topic_id: Uuid, epoch: LeaderEpoch) {
        let is_routed = entry.with(|copy| {
            copy.handle_route(reactor::now(), topic_id, epoch);
            copy.ask(i16::MAX).is_some()
        });
        if is_routed {
            entry.assign(Some(self.fetcher(address, 0)));
        }
        actions::execute(entry);
    }

    /// Divides partitions among the connections to their leader, because each has at most one fetch and one TCP window in flight.
    pub fn spread(self: &Rc<Self>, address: &str, entries: &[Rc<Entry>]) {
        for entry in entries {
            let size = |number: &usize| {
                self.fetchers
                    .borrow()
                    .get(&(address.to_owned(), *number))
                    .map_or(0, |fetcher| fetcher.partition_count())
            };
            entry.assign(
                (1..CONNECTIONS_MAX)
                    .min_by_key(size)
                    .map(|number| self.fetcher(address, number)),
            );
        }
    }

    fn fetcher(self: &Rc<Self>, address: &str, number: usize) -> Rc<Fetcher> {
        let known = self.fetchers.borrow().get(&(address.to_owned(), number)).cloned();
        known.unwrap_or_else(|| Fetcher::start(self, address, number))
    }
}
