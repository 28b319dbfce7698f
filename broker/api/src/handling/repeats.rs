//! Bounds how often one request gets the same answer. A short request could otherwise repeat a large group until the memory is full.

use std::collections::HashMap;
use std::hash::{BuildHasher, Hash, RandomState};

/// Kafka answers each repetition, so a client that names a group twice by accident gets the same here.
const ANSWERS_MAX: u8 = 4;

/// Counts the names of one request by their hashes.
#[derive(Default)]
pub struct Repeats(HashMap<u64, u8>, RandomState);

impl Repeats {
    /// Whether the response has room for another answer about `name`.
    pub fn admit(&mut self, name: impl Hash) -> bool {
        let count = self.0.entry(self.1.hash_one(name)).or_default();
        *count = count.saturating_add(1);
        *count <= ANSWERS_MAX
    }

    /// Keeps the partitions of a topic that get an answer.
    pub fn bound_partitions(&mut self, topic: impl Hash, indexes: &mut Vec<i32>) {
        let topic = self.1.hash_one(topic);
        indexes.retain(|index| self.admit((topic, index)));
    }
}

/// The names that get an answer, in their order.
pub fn bounded<T: Hash>(mut names: Vec<T>) -> Vec<T> {
    let mut repeats = Repeats::default();
    names.retain(|name| repeats.admit(name));
    names
}
