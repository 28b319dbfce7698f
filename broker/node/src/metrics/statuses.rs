//! Answers of an HTTP port, by their status.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// Only the broker chooses a status, so there are few. One thread counts, and a scrape reads.
#[derive(Debug, Default)]
pub struct Statuses(Mutex<BTreeMap<u16, u64>>);

impl Statuses {
    pub fn count(&self, status: u16) {
        *self.lock().entry(status).or_default() += 1;
    }

    pub fn counts(&self) -> BTreeMap<u16, u64> {
        self.lock().clone()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<u16, u64>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
