//! Keeps parsed objects within a limit, and loads each only once for all callers.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use futures_util::FutureExt;
use futures_util::future::{LocalBoxFuture, Shared};
use reactor::Instant;

use super::RemoteReadError;

/// Memory that an item needs beside its value: the key, the future and the map entry. Generous, so that the search for the oldest item
/// stays short.
const ITEM_BYTES: usize = 4096;

/// The load continues if this is dropped.
pub(super) type Loading<V> = Shared<LocalBoxFuture<'static, Result<Rc<V>, RemoteReadError>>>;

/// Values by the key of their object. Errors are not kept.
pub(super) struct Cache<V>(Rc<RefCell<Items<V>>>);

struct Items<V> {
    by_key: BTreeMap<String, Item<V>>,
    bytes: usize,
    bytes_max: usize,
    next_id: u64,
}

struct Item<V> {
    id: u64,
    value: Loading<V>,
    /// `None` while it loads. Such items are bounded by their callers.
    bytes: Option<usize>,
    asked_at: Instant,
    used_at: Instant,
}

impl<V: 'static> Cache<V> {
    pub fn new(bytes_max: usize) -> Cache<V> {
        Cache(Rc::new(RefCell::new(Items {
            by_key: BTreeMap::new(),
            bytes: 0,
            bytes_max,
            next_id: 0,
        })))
    }

    /// The value as it was at `since` or later. `load` runs only if needed, and also returns the size of the value.
    pub fn get(
        &self,
        key: String,
        since: Instant,
        load: impl Future<Output = Result<(V, usize), RemoteReadError>> + 'static,
    ) -> Loading<V> {
        let now = reactor::now();
        let mut items = self.0.borrow_mut();
        if let Some(item) = items.by_key.get_mut(&key).filter(|item| item.asked_at >= since) {
            item.used_at = now;
            return item.value.clone();
        }
        items.remove(&key);
        items.next_id += 1;
        let (id, shared, own_key) = (items.next_id, self.0.clone(), key.clone());
        let task = reactor::spawn(async move {
            let loaded = load.await;
            let bytes = loaded.as_ref().ok().map(|(_, bytes)| *bytes);
            shared.borrow_mut().handle_loaded(&own_key, id, bytes);
            loaded.map(|(value, _)| Rc::new(value))
        });
        let value = task.boxed_local().shared();
        let item = Item {
            id,
            value: value.clone(),
            bytes: None,
            asked_at: now,
            used_at: now,
        };
        items.by_key.insert(key, item);
        value
    }

    pub fn remove_unused(&self, is_unused: impl Fn(Instant) -> bool) {
        let mut items = self.0.borrow_mut();
        items
            .by_key
            .retain(|_, item| item.bytes.is_none() || !is_unused(item.used_at));
        items.bytes = items.by_key.values().filter_map(|item| item.bytes).sum();
    }

    pub fn is_empty(&self) -> bool {
        self.0.borrow().by_key.is_empty()
    }
}

impl<V> Items<V> {
    fn remove(&mut self, key: &str) {
        self.bytes -= self.by_key.remove(key).and_then(|item| item.bytes).unwrap_or(0);
    }

    /// A value that alone exceeds the limit stays until the next one arrives.
    fn handle_loaded(&mut self, key: &str, id: u64, bytes: Option<usize>) {
        if self.by_key.get(key).is_none_or(|item| item.id != id) {
            return;
        }
        let Some(bytes) = bytes.map(|bytes| bytes + ITEM_BYTES) else {
            return self.remove(key);
        };
        while self.bytes + bytes > self.bytes_max
            && let Some(oldest) = self.oldest()
        {
            self.remove(&oldest);
        }
        if let Some(item) = self.by_key.get_mut(key) {
            item.bytes = Some(bytes);
            self.bytes += bytes;
        }
    }

    fn oldest(&self) -> Option<String> {
        let loaded = self.by_key.iter().filter(|(_, item)| item.bytes.is_some());
        loaded
            .min_by_key(|(_, item)| item.used_at)
            .map(|(key, _)| key.clone())
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    /// Breaks in production: each consumer downloads the manifest, or the indexes of a long replay fill the memory.
    #[test]
    fn callers_share_a_load_and_old_values_leave() {
        let ran = reactor::run(reactor::Config::default(), async {
            let (cache, loads) = (Cache::new(2 * ITEM_BYTES), Rc::new(Cell::new(0)));
            let get = |key: &str| {
                let loads = loads.clone();
                cache.get(key.to_owned(), Instant::default(), async move {
                    loads.set(loads.get() + 1);
                    Ok((loads.get(), 0))
                })
            };
            drop(get("a"));
            let mut seen = Vec::new();
            for key in ["a", "b", "c", "c", "a"] {
                seen.push(*get(key).await.unwrap());
            }
            seen
        });
        assert_eq!(ran.unwrap(), [1, 2, 3, 3, 4]);
    }
}
