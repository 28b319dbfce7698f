//! The request and the result of `ringlog cluster store` and `ringlog cluster move-store`.

use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StoreAction {
    /// Asks each broker which store it uses.
    Status,
    /// Reports the status, lets each broker try its next store, and lists the obstacles to a move.
    DryRun,
    /// Does a dry run, and then ends the metadata log in its store, if there is no obstacle.
    Move,
}

/// The metadata stores of a cluster's brokers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct StoreStatus {
    /// The kind of store that has the metadata, or that is about to get it.
    pub store: String,
    /// The kind of store before the last move.
    pub previous: Option<String>,
    pub has_controller: bool,
    pub brokers: Vec<BrokerStore>,
    /// Why the metadata cannot move now.
    pub obstacles: Vec<String>,
}

/// One registered broker.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct BrokerStore {
    pub id: i32,
    pub is_fenced: bool,
    /// The kind of store that it uses. `None`: it has not answered.
    pub store: Option<String>,
    /// The broker's `ringlog.store.next`, unless it has moved there.
    pub next: Option<String>,
    /// The broker's `ringlog.store` still names the previous store.
    pub has_old_setting: bool,
}

impl StoreStatus {
    /// The address of the store that the brokers are prepared for.
    pub fn next(&self) -> Option<&str> {
        let mut settled = self.brokers.iter().filter(|broker| self.has(broker));
        settled.find_map(|broker| broker.next.as_deref())
    }

    /// Whether the store has a controller, and all brokers that answer use it.
    pub fn is_settled(&self) -> bool {
        let mut answering = self.brokers.iter().filter(|broker| broker.store.is_some());
        self.has_controller && answering.all(|broker| self.has(broker))
    }

    fn has(&self, broker: &BrokerStore) -> bool {
        broker.store.as_ref() == Some(&self.store)
    }
}
