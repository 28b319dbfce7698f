//! Partitions of a link that one broker of the source leads, and the task that fetches them on one connection.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use mirror::Problem;
use mirror::copy::problems;
use reactor::Instant;
use reactor::sync::Notify;

use super::actions;
use super::entry::Entry;
use super::link::Link;
use super::session::SourceKey;

mod connection;

/// Fetches partitions from one broker of the source. It ends when it has no partition left, or when its
/// connection fails. A fetch costs nothing for a partition without news.
pub(super) struct Fetcher {
    pub address: String,
    /// Among the connections to that address. Each partition begins on number 0.
    number: usize,
    /// The arrival of the last response that has reported all changes of the session's partitions.
    pub heard_at: Cell<Instant>,
    /// Actions that have not ended. Only the next fetch can name their partitions again.
    pub busy_count: Cell<usize>,
    entries: RefCell<BTreeMap<SourceKey, Rc<Entry>>>,
    /// The time at which the fetch in flight was sent, once the source counts as unreachable.
    silent_since: Cell<Option<Instant>>,
    /// Partitions whose next request may differ from the one in the session.
    changed: RefCell<BTreeSet<SourceKey>>,
    wake: Notify,
    /// The end of the last delay that the source has imposed (KIP-219).
    throttled_until: Cell<Option<Instant>>,
}

/// A quota delays only some responses, and its problem must not flicker. A guess.
const THROTTLE_SHOWN_FOR: Duration = Duration::from_secs(5);

impl Fetcher {
    /// The caller adds a partition before it awaits anything.
    pub fn start(link: &Rc<Link>, address: &str, number: usize) -> Rc<Fetcher> {
        let fetcher = Rc::new(Fetcher {
            address: address.to_owned(),
            number,
            heard_at: Cell::default(),
            busy_count: Cell::new(0),
            entries: RefCell::default(),
            silent_since: Cell::new(None),
            changed: RefCell::default(),
            wake: Notify::new(),
            throttled_until: Cell::new(None),
        });
        link.fetchers
            .borrow_mut()
            .insert((address.to_owned(), number), fetcher.clone());
        reactor::spawn(run(link.clone(), fetcher.clone())).detach();
        fetcher
    }

    pub fn add(&self, entry: &Rc<Entry>) {
        self.entries
            .borrow_mut()
            .insert(entry.source_key(), entry.clone());
        self.mark_changed(entry.source_key());
    }

    pub fn remove(&self, entry: &Rc<Entry>) {
        let key = entry.source_key();
        let mut entries = self.entries.borrow_mut();
        // A mirror that was deleted and created again has the same key.
        if entries.get(&key).is_some_and(|known| Rc::ptr_eq(known, entry)) {
            entries.remove(&key);
            self.mark_changed(key);
        }
    }

    pub fn mark_changed(&self, key: SourceKey) {
        self.changed.borrow_mut().insert(key);
        self.wake.notify_one();
    }

    /// The problem that delays all the fetcher's partitions, although no request has failed.
    pub fn problem(&self, now: Instant) -> Option<Problem> {
        match (self.silent_since.get(), self.throttled_until.get()) {
            (Some(_), _) => Some(problems::silent(&self.address)),
            (None, Some(until)) if now < until + THROTTLE_SHOWN_FOR => Some(problems::throttled()),
            (None, _) => None,
        }
    }

    pub fn partition_count(&self) -> usize {
        self.entries.borrow().len()
    }

    fn is_empty(&self) -> bool {
        self.entries.borrow().is_empty()
    }

    fn entry(&self, key: &SourceKey) -> Option<Rc<Entry>> {
        self.entries.borrow().get(key).cloned()
    }

    fn all_entries(&self) -> Vec<Rc<Entry>> {
        self.entries.borrow().values().cloned().collect()
    }

    fn changed_entries(&self) -> Vec<Rc<Entry>> {
        self.changed
            .borrow()
            .iter()
            .filter_map(|key| self.entry(key))
            .collect()
    }

    /// Whether the next fetch will bring records at once.
    fn has_backlog(&self) -> bool {
        let is_ready = |entry: Rc<Entry>| !entry.is_busy() && entry.is_behind();
        self.changed
            .borrow()
            .iter()
            .any(|key| self.entry(key).is_some_and(is_ready))
    }
}

async fn run(link: Rc<Link>, fetcher: Rc<Fetcher>) {
    let fetcher_count = &link.worker.fetcher_count;
    fetcher_count.set(fetcher_count.get() + 1);
    let fetched = connection::fetch_all(&link, &fetcher).await;
    fetcher_count.set(fetcher_count.get() - 1);
    link.fetchers
        .borrow_mut()
        .remove(&(fetcher.address.clone(), fetcher.number));
    if let Err(problem) = fetched {
        let problem = Arc::new(problem);
        // The failure began with the silence. Otherwise the status would hide it again, as one that an election may explain.
        let since = fetcher.silent_since.get().unwrap_or_else(reactor::now);
        for entry in fetcher.all_entries() {
            entry.with(|copy| copy.handle_failure(since, problem.clone()));
            actions::execute(&entry);
        }
    }
}
