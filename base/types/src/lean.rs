//! Sorting and collecting that compile to little code, for callers off the hot path.
//!
//! The standard library generates a whole sort, some thirty functions, for each closure that orders a slice. It does so also for each
//! iterator that is collected into a `BTreeMap`. The results here are the same, at the cost of an indirect call or a search for each item.

use std::cmp::Ordering;

/// Stable sorts that share one algorithm among all types.
pub trait LeanSort<T> {
    fn lean_sort_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    fn lean_sort_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        self.lean_sort_by(|one, other| key(one).cmp(&key(other)));
    }
}

impl<T> LeanSort<T> for [T] {
    fn lean_sort_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        let order = sorted_indexes(self.len(), &mut |one, other| compare(&self[one], &self[other]));
        permute(order, &mut |one, other| self.swap(one, other));
    }
}

pub trait LeanCollect: Iterator + Sized {
    /// Collects into a `BTreeMap` or a `BTreeSet` by inserting each item. As with `collect`, the last value of a key counts.
    fn lean_collect<C: Default + Extend<Self::Item> + FromIterator<Self::Item>>(self) -> C {
        let mut collection = C::default();
        collection.extend(self);
        collection
    }
}

impl<I: Iterator> LeanCollect for I {}

fn sorted_indexes(len: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<usize> {
    let mut order: Vec<usize> = (0..len).collect();
    order.sort_by(|one, other| compare(*one, *other));
    order
}

/// Moves the item at `order[i]` to `i`, one cycle of the permutation after the other.
fn permute(mut order: Vec<usize>, swap: &mut dyn FnMut(usize, usize)) {
    for start in 0..order.len() {
        let mut to = start;
        loop {
            let from = std::mem::replace(&mut order[to], to);
            if from == start {
                break;
            }
            swap(to, from);
            to = from;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    /// Breaks in production: a command lists its rows in the wrong order, or loses one.
    #[test]
    fn every_short_list_gets_the_results_of_the_standard_library() {
        for len in 0..=5 {
            for digits in 0..5_u32.pow(len) {
                let items = (0..len).map(|at| (digits / 5_u32.pow(at) % 5, at));
                let (mut lean, mut standard) = (Vec::from_iter(items.clone()), Vec::from_iter(items.clone()));
                lean.lean_sort_by_key(|(key, _)| *key);
                standard.sort_by_key(|(key, _)| *key);
                assert_eq!(lean, standard);
                assert_eq!(BTreeMap::from_iter(items.clone()), items.lean_collect());
            }
        }
    }
}
