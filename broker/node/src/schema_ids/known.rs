//! A set of schema ids that is cheap to copy.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use registry::SubjectGroup;
use schemas::frame::SchemaKey;

/// With 100,000 schemas, a change after a copy moves 16 KB, and the copy itself counts 256 references for each set.
const BUCKET_COUNT: usize = 256;

/// The ids and guids of all contexts. Copies share the buckets that have not changed.
///
/// Each context counts its ids from 1, so an id can be inserted several times. It is known until it is removed as often.
#[derive(Clone, Debug, Default)]
pub struct Known {
    ids: Buckets<SchemaKey>,
    /// A hash for each id and guid of each version, with the group of its subject. It takes a quarter of the pair's memory.
    grouped: Buckets<u64>,
}

impl Known {
    pub fn contains(&self, id: SchemaKey) -> bool {
        self.ids.contains(bucket_of(id), &id)
    }

    pub fn insert(&mut self, id: SchemaKey) {
        self.ids.insert(bucket_of(id), id);
    }

    pub fn remove(&mut self, id: SchemaKey) {
        self.ids.remove(bucket_of(id), &id);
    }

    /// Whether a subject of the group has a version with this id.
    pub fn is_in_group(&self, group: SubjectGroup, id: SchemaKey) -> bool {
        let (bucket, hash) = hashed(group, id);
        self.grouped.contains(bucket, &hash)
    }

    pub fn add_to_group(&mut self, group: SubjectGroup, id: SchemaKey) {
        let (bucket, hash) = hashed(group, id);
        self.grouped.insert(bucket, hash);
    }

    pub fn remove_from_group(&mut self, group: SubjectGroup, id: SchemaKey) {
        let (bucket, hash) = hashed(group, id);
        self.grouped.remove(bucket, &hash);
    }
}

/// Each bucket is sorted.
#[derive(Clone, Debug)]
struct Buckets<T>([Arc<Vec<T>>; BUCKET_COUNT]);

impl<T> Default for Buckets<T> {
    fn default() -> Self {
        let empty = Arc::new(Vec::new());
        Buckets(std::array::from_fn(|_| empty.clone()))
    }
}

impl<T: Clone + Ord> Buckets<T> {
    fn contains(&self, bucket: u8, item: &T) -> bool {
        self.0[usize::from(bucket)].binary_search(item).is_ok()
    }

    fn insert(&mut self, bucket: u8, item: T) {
        let bucket = Arc::make_mut(&mut self.0[usize::from(bucket)]);
        let (Ok(at) | Err(at)) = bucket.binary_search(&item);
        bucket.insert(at, item);
    }

    fn remove(&mut self, bucket: u8, item: &T) {
        let bucket = &mut self.0[usize::from(bucket)];
        if let Ok(at) = bucket.binary_search(item) {
            Arc::make_mut(bucket).remove(at);
        }
    }
}

fn bucket_of(id: SchemaKey) -> u8 {
    match id {
        SchemaKey::Id(id) => id.to_le_bytes()[0],
        SchemaKey::Guid(guid) => guid[0],
    }
}

/// The bucket and the hash of a pair.
fn hashed(group: SubjectGroup, id: SchemaKey) -> (u8, u64) {
    let mut hasher = DefaultHasher::new();
    (group, id).hash(&mut hasher);
    let hash = hasher.finish();
    (hash.to_le_bytes()[0], hash)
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
