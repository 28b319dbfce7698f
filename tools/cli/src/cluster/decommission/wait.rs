//! Waits for the end of a decommission, and shows its progress and its obstacles on standard error.
//!
//! The order is in the cluster's metadata, so a new controller continues with it, and any broker can tell its state.

use std::collections::BTreeSet;
use std::time::Duration;

use balancer::{BalanceRequest, Cause, Selection};
use client::{AskError, Cluster};
use operations::balance::{Ordered, Place, Stage, is_absent, replica_counts, text};
use reactor::Instant;
use types::ErrorCode;

use crate::CliError;
use crate::output::{self, Progress};

const PAUSE_MIN: Duration = Duration::from_millis(200);
const PAUSE_MAX: Duration = Duration::from_secs(2);
/// Keeps the log of a job short.
const NOTE_EVERY: Duration = Duration::from_secs(5);
/// The broker that is asked may learn a moment after the controller that a broker was unregistered.
const STALE_MAX: Duration = Duration::from_secs(3);

/// `afterwards` says what happens if this command ends earlier.
pub async fn until_done(
    cluster: &Cluster,
    ordered: Ordered,
    timeout: Option<Duration>,
    afterwards: &str,
) -> Result<Ordered, CliError> {
    output::note(&format!("ringlog: waiting; after Ctrl-C, {afterwards}"));
    let mut wait = Wait::new(ordered);
    // Boxed, because the compiler limits the depth of types.
    let following = Box::pin(wait.follow(cluster, afterwards));
    let outcome = match timeout {
        Some(timeout) => reactor::timeout(timeout, following).await.map_err(|_| timeout),
        None => Ok(following.await),
    };
    match outcome {
        Ok(followed) => followed.map(|()| Ordered {
            stage: Stage::Done,
            ..wait.ordered
        }),
        Err(timeout) => Err(CliError::Unfinished(format!(
            "{} after {timeout:?}; {afterwards}",
            wait.unfinished()
        ))),
    }
}

struct Wait {
    /// With the latest status.
    ordered: Ordered,
    /// Brokers that were unregistered without a replica. They count as done even if they start again.
    forgotten: BTreeSet<i32>,
}

impl Wait {
    fn new(ordered: Ordered) -> Wait {
        Wait {
            ordered,
            forgotten: BTreeSet::new(),
        }
    }

    async fn follow(&mut self, cluster: &Cluster, afterwards: &str) -> Result<(), CliError> {
        let began = reactor::now();
        let mut notes = Notes::new(self.left().0);
        let mut missing_since: Option<Instant> = None;
        loop {
            if self.missing().is_none() {
                notes.tell(self);
            }
            let waited = reactor::now().saturating_since(began);
            reactor::sleep((waited / 10).clamp(PAUSE_MIN, PAUSE_MAX)).await;
            match self.look(cluster).await {
                Ok(()) => notes.error.clear(),
                Err(error) if is_final(&error) => {
                    return Err(CliError::Explained {
                        text: format!("{error}; {afterwards}"),
                        cause: Box::new(error.into()),
                    });
                }
                Err(error) => {
                    notes.tell_error(&error);
                    continue;
                }
            }
            if self.open().next().is_none() {
                return Ok(());
            }
            let now = reactor::now();
            match self.missing() {
                Some(place) if now.saturating_since(*missing_since.get_or_insert(now)) >= STALE_MAX => {
                    return Err(CliError::Cancelled(cancelled(place)));
                }
                Some(_) => {}
                None => missing_since = None,
            }
        }
    }

    /// An order disappears when it is cancelled, and also when the cluster has forgotten its broker.
    async fn look(&mut self, cluster: &Cluster) -> Result<(), AskError> {
        self.ordered.status = cluster.balance_status(false).await?;
        if self.missing().is_some() {
            let mut present = BTreeSet::from_iter(replica_counts(cluster).await?.into_keys());
            present.extend(cluster.describe_brokers().await?.iter().map(|broker| broker.id));
            let Ordered { places, status, .. } = &self.ordered;
            let missing = places.iter().filter(|place| place.order(status).is_none());
            let mut absent = Vec::from_iter(missing.map(|place| place.broker));
            absent.retain(|id| !present.contains(id) && !self.forgotten.contains(id));
            for id in absent {
                if is_forgotten(cluster, id).await? {
                    self.forgotten.insert(id);
                }
            }
        }
        Ok(())
    }

    fn open(&self) -> impl Iterator<Item = &Place> {
        let places = self.ordered.places.iter();
        places.filter(|place| !self.forgotten.contains(&place.broker) && !place.is_done(&self.ordered.status))
    }

    /// A place that is not done and has no order.
    fn missing(&self) -> Option<&Place> {
        self.open()
            .find(|place| place.order(&self.ordered.status).is_none())
    }

    /// The replicas that have to leave, and their bytes.
    fn left(&self) -> (usize, u64) {
        let orders = self.open().filter_map(|place| place.order(&self.ordered.status));
        orders.fold((0, 0), |(count, bytes), order| {
            (count + order.replica_count, bytes + order.bytes)
        })
    }

    fn progress(&self) -> String {
        let (count, bytes) = self.left();
        if count == 0 {
            return "no replica is left; waiting until the cluster unregisters the brokers that are down"
                .to_owned();
        }
        let running = self.ordered.status.running.iter();
        let moving = running
            .filter(|step| self.open().any(|place| place.is_left_by(step)))
            .count();
        let is_blocked = self
            .ordered
            .obstacles()
            .iter()
            .any(|obstacle| !obstacle.cause.is_transient());
        let remark = if is_blocked { ", blocked" } else { "" };
        format!("{} left, {moving} moving{remark}", text::replicas(count, bytes))
    }

    fn unfinished(&self) -> String {
        let names = Vec::from_iter(self.open().map(Place::to_string));
        let is = if names.len() == 1 { "is" } else { "are" };
        let state = if self.left().0 == 0 {
            "unregistered"
        } else {
            "empty"
        };
        format!("{} {is} not {state}", names.join(", "))
    }
}

/// An unregistered broker may have replicas of topics that the user may not describe. The check of a dry run sees those, too.
async fn is_forgotten(cluster: &Cluster, broker: i32) -> Result<bool, AskError> {
    let request = BalanceRequest::Decommission {
        selection: Selection::Brokers(vec![broker]),
        validate_only: true,
    };
    match Box::pin(cluster.balance(&request)).await {
        Err(error) if error.code() == Some(ErrorCode::BrokerIdNotRegistered) => Ok(true),
        Err(error) if !is_final(&error) => Err(error),
        _ => Ok(false),
    }
}

/// Only a broker's refusal ends the wait. A broker that is killed can cause any other error, and one that is not upgraded yet may
/// become the controller for a while.
fn is_final(error: &AskError) -> bool {
    error.code().is_some() && !error.is_retriable() && !is_absent(error)
}

fn cancelled(place: &Place) -> String {
    let or = match place.directories.is_empty() {
        true => "the broker was unregistered before it was empty",
        false => "the directory has left log.dirs",
    };
    format!("the decommission of {place} was cancelled, or {or}")
}

/// The progress and the obstacles that have been printed to standard error.
struct Notes {
    bar: Progress,
    /// The replicas at the start.
    total: usize,
    line: String,
    line_at: Option<Instant>,
    obstacles: BTreeSet<(Cause, Option<i32>)>,
    error: String,
}

impl Notes {
    fn new(total: usize) -> Notes {
        Notes {
            bar: Progress::start((total > 0).then_some(total as u64)),
            total,
            line: String::new(),
            line_at: None,
            obstacles: BTreeSet::new(),
            error: String::new(),
        }
    }

    fn tell(&mut self, wait: &Wait) {
        let obstacles = wait.ordered.obstacles();
        // A lasting obstacle is shown again if it returns. The transient ones come and go all the time.
        let present = BTreeSet::from_iter(obstacles.iter().map(|one| (one.cause, one.broker)));
        self.obstacles
            .retain(|key| key.0.is_transient() || present.contains(key));
        for obstacle in obstacles {
            if !self.obstacles.insert((obstacle.cause, obstacle.broker)) {
                continue;
            }
            let partitions = text::held_up(obstacle).map_or_else(String::new, |names| format!(" ({names})"));
            let kind = if obstacle.cause.is_transient() {
                "waiting"
            } else {
                "warning: blocked"
            };
            self.bar
                .note(&format!("ringlog: {kind}: {}{partitions}", obstacle.message));
        }
        let (line, now) = (wait.progress(), reactor::now());
        let is_due = self
            .line_at
            .is_none_or(|at| now.saturating_since(at) >= NOTE_EVERY);
        if !self.bar.is_shown() && is_due && line != self.line {
            output::note(&line);
            (self.line, self.line_at) = (line.clone(), Some(now));
        }
        self.bar
            .show(self.total.saturating_sub(wait.left().0) as u64, line);
    }

    fn tell_error(&mut self, error: &AskError) {
        let error = error.to_string();
        if error != self.error {
            self.bar.note(&format!("ringlog: {error}; trying again"));
            self.error = error;
        }
    }
}

#[cfg(test)]
mod tests {
    use balancer::{DecommissionStatus, Status};
    use client::refused;

    use super::*;

    /// Breaks in production: a change of the controller ends the command, or it waits forever although its ACL was removed.
    #[test]
    fn only_a_final_refusal_ends_the_wait() {
        let ends = |code: ErrorCode| is_final(&refused("balancer", code.code(), None).unwrap_err());
        assert!(!ends(ErrorCode::NotController) && !ends(ErrorCode::RequestTimedOut));
        assert!(!ends(ErrorCode::UnsupportedVersion) && !is_final(&AskError::NoBalancer));
        assert!(ends(ErrorCode::ClusterAuthorizationFailed));
    }

    /// Breaks in production: the chart stops a broker with replicas, because its decommission was cancelled or another one has ended.
    #[test]
    fn a_broker_without_an_order_is_done_only_if_it_was_forgotten() {
        let order = |broker, replica_count| DecommissionStatus {
            broker,
            directories: Vec::new(),
            may_hold_metadata_log: false,
            is_up: true,
            replica_count,
            bytes: 0,
        };
        let mut wait = Wait::new(Ordered {
            stage: Stage::Begun,
            places: [3, 4, 5].map(Place::whole).to_vec(),
            status: Status {
                decommissions: vec![order(3, 0), order(4, 2)],
                ..Status::default()
            },
        });
        assert_eq!(wait.missing(), Some(&Place::whole(5)));
        wait.forgotten.insert(5);
        assert_eq!(wait.missing(), None);
        assert_eq!(wait.unfinished(), "broker 4 is not empty");
        wait.ordered.status.decommissions[1].replica_count = 0;
        assert_eq!(wait.open().count(), 0);
    }
}
