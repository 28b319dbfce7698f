//! Counters of the requests to a bucket.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use super::BucketError;

/// Each part of an upload counts as a `Put`, as on the store's bill.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verb {
    Get,
    Put,
    List,
    Delete,
}

impl Verb {
    pub const ALL: [Verb; 4] = [Verb::Get, Verb::Put, Verb::List, Verb::Delete];

    pub fn name(self) -> &'static str {
        match self {
            Verb::Get => "get",
            Verb::Put => "put",
            Verb::List => "list",
            Verb::Delete => "delete",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    Ok,
    NotFound,
    ConditionFailed,
    Denied,
    /// Every other error.
    Failed,
}

impl Outcome {
    pub const ALL: [Outcome; 5] = [
        Outcome::Ok,
        Outcome::NotFound,
        Outcome::ConditionFailed,
        Outcome::Denied,
        Outcome::Failed,
    ];

    pub fn name(self) -> &'static str {
        match self {
            Outcome::Ok => "ok",
            Outcome::NotFound => "not_found",
            Outcome::ConditionFailed => "condition_failed",
            Outcome::Denied => "denied",
            Outcome::Failed => "failed",
        }
    }

    pub(super) fn of<T>(result: &Result<T, BucketError>) -> Outcome {
        match result {
            Ok(_) => Outcome::Ok,
            Err(BucketError::NotFound) => Outcome::NotFound,
            Err(BucketError::ConditionFailed) => Outcome::ConditionFailed,
            Err(BucketError::Denied(_)) => Outcome::Denied,
            Err(
                BucketError::NoBucket
                | BucketError::Unavailable(_)
                | BucketError::TooShort { .. }
                | BucketError::Invalid(_),
            ) => Outcome::Failed,
        }
    }
}

/// Requests that have ended. A driver's own retries do not count.
#[derive(Debug, Default)]
pub struct Requests([[AtomicU64; Outcome::ALL.len()]; Verb::ALL.len()]);

impl Requests {
    pub fn count(&self, verb: Verb, outcome: Outcome) -> u64 {
        self.0[verb as usize][outcome as usize].load(Relaxed)
    }

    pub fn total(&self) -> u64 {
        self.0.iter().flatten().map(|count| count.load(Relaxed)).sum()
    }

    pub(super) fn add(&self, verb: Verb, outcome: Outcome) {
        self.0[verb as usize][outcome as usize].fetch_add(1, Relaxed);
    }
}
