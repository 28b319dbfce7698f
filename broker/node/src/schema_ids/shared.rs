//! The known ids between the registry's thread and the shards.

use std::cell::RefCell;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use super::catch_ups::CatchUps;
use super::known::Known;

thread_local! {
    /// The set that this thread has read last. It keeps its address in use, so no other set can have the same one.
    static LAST_READ: RefCell<Option<Arc<Known>>> = const { RefCell::new(None) };
}

/// One for each broker whose registry is on.
///
/// The registry's thread keeps its own [`Known`], and publishes it after it has replayed records. It does so before it answers
/// a write or a request to catch up.
#[derive(Debug, Default)]
pub struct SchemaIds {
    published: Mutex<Arc<Known>>,
    /// The address of the published set. A shard takes the lock only once after each change.
    address: AtomicUsize,
    refused_batches: AtomicU64,
    pub catch_ups: Arc<CatchUps>,
}

impl SchemaIds {
    pub fn publish(&self, known: &Known) {
        let known = Arc::new(known.clone());
        let mut published = self.published.lock().unwrap_or_else(PoisonError::into_inner);
        self.address.store(Arc::as_ptr(&known).addr(), Ordering::Release);
        let previous = std::mem::replace(&mut *published, known);
        drop(published);
        drop(previous);
    }

    /// Calls `read` with the latest set.
    pub fn read<T>(&self, read: impl FnOnce(&Known) -> T) -> T {
        let address = self.address.load(Ordering::Acquire);
        LAST_READ.with_borrow_mut(|last| {
            last.take_if(|known| Arc::as_ptr(known).addr() != address);
            let latest = || {
                self.published
                    .lock()
                    .unwrap_or_else(PoisonError::into_inner)
                    .clone()
            };
            read(last.get_or_insert_with(latest))
        })
    }

    pub fn count_refusal(&self) {
        self.refused_batches.fetch_add(1, Ordering::Relaxed);
    }

    /// Batches that were refused with INVALID_RECORD because a key or a value had no known schema id.
    pub fn refused_batches(&self) -> u64 {
        self.refused_batches.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use schemas::frame::SchemaKey;

    use super::*;

    /// Breaks in production: a shard refuses a new id for ever.
    #[test]
    fn a_reader_sees_each_publication() {
        let (ids, other_broker) = (SchemaIds::default(), SchemaIds::default());
        let mut known = Known::default();
        for id in (1..4).map(SchemaKey::Id) {
            assert!(!ids.read(|known| known.contains(id)));
            known.insert(id);
            ids.publish(&known);
            assert!(ids.read(|known| known.contains(id)));
            assert!(!other_broker.read(|known| known.contains(id)));
        }
    }
}
