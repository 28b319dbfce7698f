//! A subscription of a workload: a consumer group that reads one topic, and commits its offsets.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use cli::CliError;
use client::{AskError, Cluster, FetchConfig, Membership, MembershipConfig};
use engine::batch::Batch;
use futures_util::future::{Either, select};
use futures_util::{StreamExt, TryStreamExt, stream};
use reactor::Instant;
use reactor::sync::Notify;

use super::settings::Commits;
use crate::consumer::{Arrivals, Brought, Consumer, Place, Reader};
use crate::leaders::Leaders;
use crate::run::Run;

const HEARTBEAT_PAUSE: Duration = Duration::from_secs(3);
/// Kafka's default of `max.in.flight.requests.per.connection` for consumers, which users cannot change.
const COMMITS_IN_FLIGHT: usize = 100;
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
    /// The index among the subscriptions of the topic.
    pub number: usize,
    pub fetch: FetchConfig,
    pub commits: Commits,
    pub group: String,
    /// By partition. The topic is new, so they begin at 0.
    pub places: Vec<Rc<Place>>,
    /// The generation of each member. `None` until the member is ready to fetch.
    pub generations: RefCell<Vec<Option<i32>>>,
}

/// The reader of one member.
struct Member {
    arrivals: Arrivals,
    /// A fetch has brought records.
    moved: Notify,
}

impl Reader for Member {
    fn batch(&self, batch: Batch<'_>, now: Instant) {
        self.arrivals.batch(batch, now);
    }

    fn fetched(&self, _asked: Instant, _now: Instant, brought: Brought) {
        if brought.records > 0 {
            self.moved.notify_one();
        }
    }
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
        let member = Member {
            arrivals: Arrivals {
                run: self.run.clone(),
                subscription: self.number,
            },
            moved: Notify::new(),
        };
        let reading = async {
            loop {
                self.pause.until(false).await;
                if let Either::Left(_) =
                    select(pin!(consumer.read(&member)), pin!(self.pause.until(true))).await
                {
                    // It has no partition, or the run has failed.
                    return std::future::pending().await;
                }
            }
        };
        let beating = pin!(self.beat(cluster, membership));
        let committing = pin!(self.commit(cluster, membership, &places, &member.moved));
        let staying = async { select(beating, committing).await.factor_first().0 };
        Ok(select(pin!(reading), pin!(staying)).await.factor_first().0?)
    }

    /// Sends heartbeats until the group rebalances.
    async fn beat(&self, cluster: &Cluster, membership: &Membership) -> Result<(), AskError> {
        loop {
            reactor::sleep(HEARTBEAT_PAUSE).await;
            if !client::retry(self.run.timeout, async || membership.heartbeat(cluster).await).await? {
                return Ok(());
            }
        }
    }

    /// Commits until the group rebalances. No commit waits for the one before, or a slow coordinator would get fewer of them.
    async fn commit(
        &self,
        cluster: &Cluster,
        membership: &Membership,
        places: &[Rc<Place>],
        moved: &Notify,
    ) -> Result<(), AskError> {
        let mut sent = vec![0; places.len()];
        let next_offsets = |()| {
            let mut offsets = BTreeMap::new();
            for (place, sent) in places.iter().zip(&mut sent) {
                let has_moved = std::mem::replace(sent, place.offset.get()) != *sent;
                // An automatic commit has all partitions, and the commit of a poll has only those of its records.
                if has_moved || self.commits != Commits::AfterEachFetch {
                    offsets.insert((self.leaders.name.clone(), place.partition), *sent);
                }
            }
            offsets
        };
        let commit = |offsets: BTreeMap<(String, i32), i64>| async move {
            client::retry(self.run.timeout, async || {
                membership.commit(cluster, &offsets).await
            })
            .await
        };
        let turns = stream::repeat(()).then(|()| self.commit_turn(moved));
        let mut commits = pin!(
            turns
                .map(next_offsets)
                .map(commit)
                .buffer_unordered(COMMITS_IN_FLIGHT)
        );
        while commits.try_next().await? == Some(true) {}
        Ok(())
    }

    async fn commit_turn(&self, moved: &Notify) {
        match self.commits {
            Commits::Every(pause) => reactor::sleep(pause).await,
            Commits::AfterEachFetch => moved.notified().await,
        }
    }
}
