//! Whether the store accepts writes, learned from this member's transactions and keep-alives.

use super::log::{Shared, StoreMetaLog};
use crate::store::kv::{Outcome, Rejection, StoreError, Transaction};

/// Why the store accepts no writes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Outage {
    /// The store does not answer, or has no majority.
    Unavailable(String),
    /// The store answers, but is full or gives us no permission. Only a successful write ends this state.
    WritesRejected(String),
}

impl Outage {
    fn reason(&self) -> &str {
        match self {
            Outage::Unavailable(reason) | Outage::WritesRejected(reason) => reason,
        }
    }
}

impl StoreMetaLog {
    /// See [`crate::store::MetaLog::refusal`].
    pub fn refusal(&self) -> Option<String> {
        let state = self.shared().state.borrow();
        state.outage.as_ref().map(|outage| outage.reason().to_owned())
    }

    /// See [`crate::store::MetaLog::refusal_changed`].
    pub async fn refusal_changed(&self, seen: Option<&str>) -> Option<String> {
        loop {
            let changed = self.shared().changed.notified();
            let refusal = self.refusal();
            if refusal.as_deref() != seen {
                return refusal;
            }
            changed.await;
        }
    }
}

impl Shared {
    /// Sends a transaction once, and notes whether the store accepts writes.
    pub(super) async fn transact(&self, transaction: &Transaction) -> Outcome {
        let outcome = self.store.transact(transaction).await;
        match &outcome {
            Outcome::Done(_) => self.takes_writes(),
            Outcome::NoSpace(why) => self.refuses_writes(&no_space(self.store.name(), why)),
            Outcome::Rejected(Rejection::Denied(why)) => self.refuses_writes(why),
            Outcome::Refused
            | Outcome::LeaseLost
            | Outcome::Rejected(Rejection::TooLarge)
            | Outcome::Unknown(_) => {}
        }
        outcome
    }

    pub(super) fn takes_writes(&self) {
        if self.state.borrow_mut().outage.take().is_some() {
            tracing::debug!(store = self.store.name(), "the store takes writes again");
            self.changed.notify_waiters();
        }
    }

    pub(super) fn refuses_writes(&self, why: &str) {
        self.begin_outage(Outage::WritesRejected(why.to_owned()));
    }

    /// The store has answered a call that writes nothing.
    pub(super) fn answers(&self) {
        let is_back = matches!(self.state.borrow().outage, Some(Outage::Unavailable(_)));
        if is_back {
            self.takes_writes();
        }
    }

    /// The store has not answered for a while.
    pub(super) fn is_away(&self, error: &StoreError) {
        let outage = match error {
            StoreError::Unavailable(_) => Outage::Unavailable(error.to_string()),
            StoreError::Refused(_) => Outage::WritesRejected(error.to_string()),
        };
        self.begin_outage(outage);
    }

    /// Operators are told by the callers of [`StoreMetaLog::refusal`].
    fn begin_outage(&self, outage: Outage) {
        let is_news = {
            let mut state = self.state.borrow_mut();
            let is_news = match (&state.outage, &outage) {
                (None, _) | (Some(Outage::Unavailable(_)), Outage::WritesRejected(_)) => true,
                (Some(_), _) => false,
            };
            if is_news {
                state.outage = Some(outage.clone());
            }
            is_news
        };
        if is_news {
            tracing::debug!(reason = outage.reason(), "the store takes no writes");
            self.changed.notify_waiters();
        }
    }
}

/// Includes the remedy: operators read this in an alert.
pub(super) fn no_space(store: &str, why: &str) -> String {
    match store {
        "etcd" => format!(
            "etcd has no space ({why}): compact and defragment it, then `etcdctl alarm disarm`, or raise --quota-backend-bytes"
        ),
        _ => format!("{store} has no space ({why})"),
    }
}
