//! Finds out whether the cluster has moved to another store without this broker.
//!
//! The previous store need not show that: it may be gone, emptied, or restored from a backup of before the move. So the broker asks the
//! next store and the other brokers. A prepared broker leads only if that store or most brokers deny a move, so a cluster works while
//! its next store is down. An unprepared broker carries on if nobody answers: it may be the only one that is left.

use std::pin::pin;
use std::time::Duration;

use config::Endpoint;
use engine::planted::{self, Bug};
use futures_util::StreamExt;
use futures_util::future::{Either, LocalBoxFuture, select};
use futures_util::stream::FuturesUnordered;
use types::{BrokerId, Offset};

use super::port::ServiceFault;
use super::probe::control_endpoint;
use super::relocation::Relocation;
use super::shared_state::SharedState;
use super::store_survey;
use crate::controller::last_move;
use crate::image::ClusterImage;
use crate::store::StoreConfig;

/// How often a broker without its store or its session asks.
const ASK_EVERY: Duration = Duration::from_millis(250);
/// How often a starting broker and the controller ask. The first pause outlasts the sessions that the previous store has granted.
const ASK_SELDOM_EVERY: Duration = Duration::from_secs(3);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
/// A silent address delays the election of a controller by this much.
const BEFORE_LEADING_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a broker that was left behind may wait for a read or an append of the previous store, which may never answer.
const FOLLOW_TIMEOUT: Duration = Duration::from_secs(2);

/// Offsets of the metadata log that this broker has seen. A log in another store counts as a missed move only if it lies beyond them:
/// a restored backup of that store may show an earlier move to it.
#[derive(Clone, Copy, Default)]
pub(super) struct Known {
    /// The broker's current store has had the log from this offset on, at the latest. A missed move has a higher offset.
    pub(super) since: Offset,
    /// The end offset up to which the broker had followed the log before this start. Zero once it has opened its store.
    pub(super) reached: Offset,
}

impl Known {
    fn of(image: &ClusterImage) -> Known {
        Known {
            since: last_move(image).map_or(Offset::ZERO, |last| last.next_offset()),
            reached: Offset::ZERO,
        }
    }
}

/// Another store has continued the log.
struct Found {
    kind: String,
    at: Offset,
    /// A broker may join that store. A quorum without a controller may still need the first snapshot of this broker.
    is_open: bool,
}

enum Answer {
    Moved(Found),
    /// etcd or ZooKeeper has not continued the log.
    NextStoreUnused,
    /// The broker uses this one's store, and knows no later move.
    Unmoved(BrokerId),
}

#[derive(Default)]
struct Answers {
    found: Option<Found>,
    is_next_store_unused: bool,
    unmoved: Vec<BrokerId>,
}

/// For a start: waits for the previous store, or returns the kind of store to which the cluster has moved.
pub(super) async fn unless_moved<T>(
    own: &Relocation,
    known: Known,
    waiting: impl Future<Output = T>,
) -> Result<T, String> {
    let moved = async {
        loop {
            reactor::sleep(ASK_SELDOM_EVERY).await;
            if let Some(kind) = find(own, known).await {
                return kind;
            }
        }
    };
    match select(pin!(waiting), pin!(moved)).await {
        Either::Left((ended, _)) => Ok(ended),
        Either::Right((kind, _)) => Err(kind),
    }
}

/// The kind of store to which the cluster has moved, if this broker may join it.
pub(super) async fn find(own: &Relocation, known: Known) -> Option<String> {
    let found = ask(own, known, ANSWER_TIMEOUT).await?;
    found.is_open.then_some(found.kind)
}

/// [`find`] for a starting broker that has read `image`, and may soon lead. Without `ringlog.store.next`, it asks the registered brokers.
pub(super) async fn find_before_leading(state: &SharedState, image: &ClusterImage) -> Option<String> {
    let (own, controller) = (&state.relocation, state.log().controller());
    if controller.is_some_and(|known| known.controller != state.me.id) || planted::is(Bug::LeadsWithoutAsking)
    {
        return None;
    }
    let known = Known::of(image);
    let found = match own.next() {
        Some(_) => ask(own, known, BEFORE_LEADING_TIMEOUT).await?,
        None => {
            let others = other_nodes(image, state.me.id);
            ask_brokers(own, known, others, BEFORE_LEADING_TIMEOUT)
                .await
                .found?
        }
    };
    (found.is_open || own.next().is_none()).then_some(found.kind)
}

/// Why a prepared broker may not campaign in its store. One with a session has just heard its controller, so it has missed nothing.
///
/// Timeline of the loss if silence counted as a denial: the broker misses the move, and an operator restores the previous store. The
/// broker reaches only that store, and leads a second cluster.
pub(super) async fn obstacle_to_leading(state: &SharedState) -> Option<&'static str> {
    let (own, me, image) = (&state.relocation, state.me.id, state.image());
    let (_, next) = own.next()?;
    if state.session.is_live(reactor::now()) || planted::is(Bug::LeadsWithoutAsking) {
        return None;
    }
    let mut brokers = voters(own);
    brokers.extend(other_nodes(&image, me));
    let answers = ask_brokers(own, Known::of(&image), brokers, BEFORE_LEADING_TIMEOUT).await;
    if answers.found.is_some() {
        return Some("the metadata has moved to the next store");
    }
    let do_most_deny = |ids: Vec<BrokerId>| {
        let denying = ids.iter().filter(|id| **id == me || answers.unmoved.contains(id));
        denying.count() * 2 > ids.len()
    };
    let next_voters = next.config.voter_endpoints().into_iter().map(|(id, _)| id);
    let others = image.nodes().keys().copied().filter(|id| *id != me);
    let is_denied = answers.is_next_store_unused
        || do_most_deny(next_voters.collect())
        || do_most_deny(others.chain([me]).collect());
    (!is_denied).then_some(
        "neither the next store nor most brokers answer, so the metadata may have moved. If it has not, start them, or start this broker \
         without ringlog.store.next",
    )
}

/// Runs beside a broker that is prepared for a move. Resolves only if the broker must restart to follow it.
pub(super) async fn watch(state: &SharedState) -> ServiceFault {
    let own = &state.relocation;
    let mut controller_asks_at = reactor::now();
    while let Some((_, next)) = own.next() {
        reactor::sleep(ASK_EVERY).await;
        let (now, kind, image) = (reactor::now(), next.config.kind(), state.image());
        let is_well = state.metrics().log_writes().refusal().is_none() && state.session.is_live(now);
        // The controller asks in any case, because it may have been elected while nobody answered.
        let is_due =
            state.leading().is_some() && now >= controller_asks_at && !planted::is(Bug::LeadsWithoutAsking);
        if is_well && !is_due {
            continue;
        }
        controller_asks_at = now + ASK_SELDOM_EVERY;
        let timeout = if is_well {
            BEFORE_LEADING_TIMEOUT
        } else {
            ANSWER_TIMEOUT
        };
        let found = ask(own, Known::of(&image), timeout).await;
        if let Some(found) = found.filter(|found| found.is_open && found.kind == kind && own.next().is_some())
        {
            // The shards have applied records that the cluster's log lacks.
            if image.position().offset >= found.at {
                return ServiceFault::LeftBehind(kind);
            }
            own.is_left_behind.set(true);
            state.changed().notify_waiters();
            reactor::sleep(FOLLOW_TIMEOUT).await;
            if own.next().is_some() && !own.is_switching.get() {
                return ServiceFault::LeftBehind(kind);
            }
        }
    }
    std::future::pending().await
}

/// [`ask_brokers`] with the voters of both stores in the configuration.
async fn ask(own: &Relocation, known: Known, timeout: Duration) -> Option<Found> {
    ask_brokers(own, known, voters(own), timeout).await.found
}

fn voters(own: &Relocation) -> Vec<(BrokerId, Endpoint)> {
    let stores = [own.store()]
        .into_iter()
        .chain(own.next().map(|(_, next)| &next.config));
    stores.flat_map(StoreConfig::voter_endpoints).collect()
}

fn other_nodes(image: &ClusterImage, me: BrokerId) -> Vec<(BrokerId, Endpoint)> {
    let others = image.nodes().values().filter(|node| node.id != me);
    others
        .filter_map(|node| Some((node.id, control_endpoint(node)?)))
        .collect()
}

/// Asks the next store and `brokers` at once whether the cluster has made a later move than this broker knows.
async fn ask_brokers(
    own: &Relocation,
    known: Known,
    brokers: Vec<(BrokerId, Endpoint)>,
    timeout: Duration,
) -> Answers {
    // A directory without a cluster id has missed no move.
    let Some(cluster_id) = own
        .cluster_id
        .as_deref()
        .filter(|_| !planted::is(Bug::MoveNotSought))
    else {
        return Answers {
            is_next_store_unused: true,
            ..Answers::default()
        };
    };
    let mut pending = FuturesUnordered::<LocalBoxFuture<'_, Option<Answer>>>::new();
    pending.push(Box::pin(async {
        let (_, next) = own.next()?;
        let log = next.active_log(cluster_id).await?;
        Some(match log.start > known.since && log.end > known.reached {
            true => Answer::Moved(Found {
                kind: next.config.kind().to_owned(),
                at: log.start,
                is_open: true,
            }),
            false => Answer::NextStoreUnused,
        })
    }));
    for (id, at) in brokers {
        pending.push(Box::pin(async move {
            let other = store_survey::ask(own.peers.as_deref()?, &at, None).await;
            let other = other.filter(|other| other.cluster_id == cluster_id)?;
            let has_same_store = other.store == own.store().kind();
            let Some(last) = other.last_move.filter(|last| last.next_offset() > known.since) else {
                return has_same_store.then_some(Answer::Unmoved(id));
            };
            (last.to == other.store && !has_same_store).then_some(Answer::Moved(Found {
                at: last.next_offset(),
                kind: last.to,
                is_open: other.has_session,
            }))
        }));
    }
    let mut answers = Answers::default();
    let asked = async {
        while !answers.found.as_ref().is_some_and(|found| found.is_open)
            && let Some(answer) = pending.next().await
        {
            match answer {
                Some(Answer::Moved(found)) => answers.found = Some(found),
                Some(Answer::NextStoreUnused) => answers.is_next_store_unused = true,
                Some(Answer::Unmoved(id)) => answers.unmoved.push(id),
                None => {}
            }
        }
    };
    let _done_or_late = reactor::timeout(timeout, asked).await;
    answers
}
