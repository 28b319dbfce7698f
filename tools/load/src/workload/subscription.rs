//! A subscription of a workload: a consumer group that reads one topic, and commits as Kafka's Java client does by default.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use cli::CliError;
use client::{AskError, Cluster, FetchConfig, Membership, MembershipConfig};
use futures_util::future::{Either, select};
use reactor::sync::Notify;

use crate::consumer::{Arrivals, Consumer, Place};
use crate::leaders::Leaders;
use crate::run::Run;

const HEARTBEAT_PAUSE: Duration = Duration::from_secs(3);
const COMMIT_PAUSE: Duration = Duration::from_secs(5);
const SESSION_TIMEOUT: Duration = Duration::from_secs(45);

/// Stops the fetches of all consumers, so that a backlog grows. They stay in their groups.
#[derive(Default)]
pub struct Pause {
    is_on: Cell<bool>,
    changed: Notify,
}

impl Pause {
    pub fn set(&self, is_on: bool) {
        self.is_on.set(is_on);
        self.changed.notify_waiters();
    }

    async fn until(&self, is_on: bool) {
        while self.is_on.get() != is_on {
            self.changed.notified().await;
        }
    }
}

pub struct Subscription {
    pub run: Rc<Run>,
    pub pause: Rc<Pause>,
    pub leaders: Rc<Leaders>,
    pub fetch: FetchConfig,
    pub group: String,
    /// By partition. The topic is new, so they begin at 0.
    pub places: Vec<Rc<Place>>,
    /// The generation of each member. `None` until the member is ready to fetch.
    pub generations: RefCell<Vec<Option<i32>>>,
}

impl Subscription {
    /// Whether all members have their partitions of the same generation.
    pub fn is_stable(&self) -> bool {
        let generations = self.generations.borrow();
        generations
            .iter()
            .all(|own| own.is_some() && Some(own) == generations.first())
    }

    /// Is the member with this number until the task is aborted. A failure ends the run.
    pub async fn take_part(self: Rc<Self>, number: usize) {
        // A join holds up its connection until the other members have joined, too. A coordinator that hangs leaves time for a retry.
        let cluster = self.leaders.cluster.beside(self.run.answer_timeout());
        let membership = Membership::new(MembershipConfig {
            group: self.group.clone(),
            topics: vec![self.leaders.name.clone()],
            session_timeout: SESSION_TIMEOUT,
            rebalance_timeout: self.run.timeout,
        });
        loop {
            let generation = self.read_generation(&cluster, &membership, number).await;
            self.generations.borrow_mut()[number] = None;
            if let Err(error) = generation {
                return self
                    .run
                    .fail(format!("a consumer of {}: {error}", self.leaders.name));
            }
        }
    }

    /// Joins, and reads until the next rebalance.
    async fn read_generation(
        &self,
        cluster: &Cluster,
        membership: &Membership,
        number: usize,
    ) -> Result<(), CliError> {
        let assignment = client::retry(self.run.timeout, async || membership.join(cluster).await).await?;
        let partitions = assignment.partitions.values().flatten();
        let places = partitions.filter_map(|partition| self.places.get(usize::try_from(*partition).ok()?));
        let places: Vec<_> = places.cloned().collect();
        let consumer =
            Consumer::new(self.run.clone(), self.leaders.clone(), places.clone(), self.fetch).with_sessions();
        // Otherwise it connects for its first fetch.
        let _ = consumer.connect(&self.leaders.cluster).await;
        self.generations.borrow_mut()[number] = Some(assignment.generation);
        let arrivals = Arrivals(self.run.clone());
        let reading = async {
            loop {
                self.pause.until(false).await;
                if let Either::Left(_) =
                    select(pin!(consumer.read(&arrivals)), pin!(self.pause.until(true))).await
                {
                    // It has no partition, or the run has failed.
                    return std::future::pending().await;
                }
            }
        };
        let staying = self.stay(cluster, membership, &places);
        Ok(select(pin!(reading), pin!(staying)).await.factor_first().0?)
    }

    /// Sends heartbeats and commits until the group rebalances.
    async fn stay(
        &self,
        cluster: &Cluster,
        membership: &Membership,
        places: &[Rc<Place>],
    ) -> Result<(), AskError> {
        let (mut beat_at, mut commit_at) = (reactor::now() + HEARTBEAT_PAUSE, reactor::now() + COMMIT_PAUSE);
        loop {
            reactor::sleep_until(beat_at.min(commit_at)).await;
            let stays = if beat_at <= commit_at {
                beat_at = reactor::now() + HEARTBEAT_PAUSE;
                client::retry(self.run.timeout, async || membership.heartbeat(cluster).await).await?
            } else {
                commit_at = reactor::now() + COMMIT_PAUSE;
                let offset =
                    |place: &Rc<Place>| ((self.leaders.name.clone(), place.partition), place.offset.get());
                let offsets: BTreeMap<_, _> = places.iter().map(offset).collect();
                client::retry(self.run.timeout, async || {
                    membership.commit(cluster, &offsets).await
                })
                .await?
            };
            if !stays {
                return Ok(());
            }
        }
    }
}
