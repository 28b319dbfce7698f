//! A set of schema ids that is cheap to copy.

use std::sync::Arc;

use schemas::frame::SchemaKey;

/// With 100,000 schemas, a change after a copy moves 16 KB, and the copy itself counts 256 references.
const BUCKET_COUNT: usize = 256;

/// The ids and guids of all contexts. Copies share the buckets that have not changed.
///
/// Each context counts its ids from 1, so an id can be inserted several times. It is known until it is removed as often.
#[derive(Clone, Debug)]
pub struct Known {
    /// Each is sorted.
    buckets: [Arc<Vec<SchemaKey>>; BUCKET_COUNT],
}

impl Default for Known {
    fn default() -> Known {
        let empty = Arc::new(Vec::new());
        Known {
            buckets: std::array::from_fn(|_| empty.clone()),
        }
    }
}

impl Known {
    pub fn contains(&self, id: SchemaKey) -> bool {
        self.buckets[bucket_of(id)].binary_search(&id).is_ok()
    }

    pub fn insert(&mut self, id: SchemaKey) {
        let bucket = Arc::make_mut(&mut self.buckets[bucket_of(id)]);
        let (Ok(at) | Err(at)) = bucket.binary_search(&id);
        bucket.insert(at, id);
    }

    pub fn remove(&mut self, id: SchemaKey) {
        let bucket = &mut self.buckets[bucket_of(id)];
        if let Ok(at) = bucket.binary_search(&id) {
            Arc::make_mut(bucket).remove(at);
        }
    }
}

fn bucket_of(id: SchemaKey) -> usize {
    let lowest_byte = match id {
        SchemaKey::Id(id) => id.to_le_bytes()[0],
        SchemaKey::Guid(guid) => guid[0],
    };
    usize::from(lowest_byte)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a deletion in one context stops the producers of another one.
    #[test]
    fn an_id_stays_until_its_last_context_removes_it() {
        let id = SchemaKey::Id(7);
        let mut known = Known::default();
        known.insert(id);
        known.insert(id);
        let copy = known.clone();
        known.remove(id);
        assert!(known.contains(id));
        known.remove(id);
        assert!(!known.contains(id));
        assert!(copy.contains(id), "a copy does not change");
        assert!(!copy.contains(SchemaKey::Id(7 + 256)));
    }
}
