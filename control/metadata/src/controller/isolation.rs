//! Decides whether the active controller is cut off from the brokers, while it keeps its majority among dedicated controllers.
//!
//! Pure. Silence alone proves nothing, because all brokers may be down. But a broker that does not reach the leader asks the other
//! voters for it, and their heartbeats report that. The successor is such a voter, so one election ends the outage.

use std::collections::BTreeMap;
use std::time::Duration;

use engine::planted::{self, Bug};
use reactor::Instant;
use types::BrokerId;

/// A report dates a request later than it was, by its own time in transit. A guess.
const TRANSIT_MAX: Duration = Duration::from_millis(250);
/// Time in which a broker reaches the leader that a voter has named. A guess.
const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, Default)]
pub struct Isolation {
    /// When this controller last heard any broker, or took over.
    heard_at: Instant,
    /// The controllers that a broker has asked since then, each with the time of its first report.
    asked: BTreeMap<BrokerId, Instant>,
}

impl Isolation {
    /// A broker's heartbeat or its fetch of the metadata log has arrived at this time.
    pub fn broker_heard(&mut self, at: Instant) {
        if at > self.heard_at {
            self.heard_at = at;
            self.asked.clear();
        }
    }

    /// Another controller reports that a broker has asked it for the metadata log, `age` ago.
    pub(super) fn reported(&mut self, now: Instant, controller: BrokerId, age: Duration) {
        if now.saturating_since(self.heard_at) > age.saturating_add(TRANSIT_MAX) {
            self.asked.entry(controller).or_insert(now);
        }
    }

    /// The voter that should lead instead, because brokers reach it and not this controller.
    pub fn successor(&self, now: Instant, voters: &[BrokerId]) -> Option<BrokerId> {
        let is_overdue = |since: &Instant| now.saturating_since(*since) >= ARRIVAL_TIMEOUT;
        let mut voters = voters
            .iter()
            .copied()
            .filter(|_| !planted::is(Bug::IsolatedControllerStays));
        voters.find(|id| self.asked.get(id).is_some_and(is_overdue))
    }
}
