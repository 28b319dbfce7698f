//! The usage of many entities.

use std::collections::BTreeMap;

use reactor::Instant;

/// The quota usage of an entity.
pub trait Usage {
    /// How much usage would be lost if this entry were dropped. Zero: nothing.
    fn weight(&self, now: Instant) -> f64;
}

/// Usage by entity. Clients choose their ids, so the number of entities is bounded. If there are too many, those
/// that used least are forgotten, and begin again.
#[derive(Clone, Debug)]
pub struct Accounts<K, V> {
    by_entity: BTreeMap<K, V>,
    max: usize,
}

impl<K: Clone + Ord, V: Default + Usage> Accounts<K, V> {
    pub fn new(max: usize) -> Accounts<K, V> {
        Accounts {
            by_entity: BTreeMap::new(),
            max,
        }
    }

    pub fn get(&self, entity: &K) -> Option<&V> {
        self.by_entity.get(entity)
    }

    pub fn get_mut(&mut self, entity: &K) -> Option<&mut V> {
        self.by_entity.get_mut(entity)
    }

    /// The usage of `entity`. A new one has used nothing.
    pub fn open(&mut self, now: Instant, entity: &K) -> &mut V {
        if self.by_entity.len() >= self.max && !self.by_entity.contains_key(entity) {
            self.forget_least(now);
        }
        self.by_entity.entry(entity.clone()).or_default()
    }

    /// Makes room for half of the maximum, so that a flood of new ids costs little for each of them.
    fn forget_least(&mut self, now: Instant) {
        let mut weights: Vec<f64> = self.by_entity.values().map(|usage| usage.weight(now)).collect();
        let middle = weights.len() / 2;
        let (_, median, _) = weights.select_nth_unstable_by(middle, f64::total_cmp);
        let least = median.max(0.0);
        self.by_entity.retain(|_, usage| usage.weight(now) > least);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client_quota::Rate;

    /// Breaks in production: a client that connects with ever new ids fills the memory, or makes the broker forget
    /// who else is throttled.
    #[test]
    fn a_flood_of_entities_displaces_itself() {
        let now = Instant::default() + std::time::Duration::from_secs(100);
        let mut accounts: Accounts<u64, Rate> = Accounts::new(100);
        accounts.open(now, &0).record(now, 1000.0);
        for id in 1..10_000 {
            accounts.open(now, &id).record(now, 1.0);
            assert!(accounts.by_entity.len() <= 100);
        }
        assert_eq!(accounts.get(&0).map(|rate| rate.sum(now)), Some(1000.0));
    }
}
