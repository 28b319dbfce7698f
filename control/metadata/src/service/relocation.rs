//! Takes this broker to the next store when the metadata log has ended (ADR 20).
//!
//! A broker usually reads the end itself, and gives the next store its first image. One that was down or cut off may never read it,
//! because the previous store is gone. That broker asks the next store, or the voters, whether the cluster has moved.

use std::cell::Cell;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use config::Endpoint;
use engine::planted::{self, Bug};
use futures_util::future::{Either, select};
use types::Offset;

use super::follower::cannot_follow;
use super::log_writes::Obstacle;
use super::peers::Peers;
use super::port::ServiceFault;
use super::replay::Replayed;
use super::shared_state::SharedState;
use super::store_survey;
use crate::controller::{continuation, last_move};
use crate::image::Delta;
use crate::store::{Member, Opened, SnapshotId, StoreConfig, Successor};

/// The time that the last controller gets to import the log for all. The others then try after a random part of it.
const HOLD_OFF: Duration = Duration::from_millis(400);
/// Pause after the next store has rejected the log.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// How often a broker without its store or its session asks whether the cluster has moved.
const ASK_EVERY: Duration = Duration::from_millis(250);
/// How long a broker that was left behind may wait for a read or an append of the previous store, which may never answer.
const FOLLOW_TIMEOUT: Duration = Duration::from_secs(2);
/// How often a starting broker asks. The first pause outlasts the sessions that the previous store has granted.
const ASK_AT_START_EVERY: Duration = Duration::from_secs(3);

/// Messages leave out the default of `ringlog.store.prefix`.
const DEFAULT_PREFIX: &str = "/ringlog";

/// The store of `ringlog.store.next`.
pub struct NextStore {
    /// Equal on all brokers that mean the same store.
    address: String,
    config: StoreConfig,
}

impl NextStore {
    pub fn new(url: &str, config: StoreConfig) -> NextStore {
        let address = match config.shared().filter(|shared| shared.prefix != DEFAULT_PREFIX) {
            Some(shared) => format!("{url} with the prefix {}", shared.prefix),
            None => url.to_owned(),
        };
        NextStore { address, config }
    }
}

pub(super) struct Relocation {
    current: StoreConfig,
    next: Option<(String, Successor)>,
    /// An earlier process has moved already, and the configuration still names both stores.
    had_moved: bool,
    is_switching: Cell<bool>,
    has_moved: Cell<bool>,
    /// The cluster has moved without this broker.
    is_left_behind: Cell<bool>,
    cluster_id: Option<String>,
    peers: Option<Rc<dyn Peers>>,
}

impl Relocation {
    pub(super) fn new(
        current: StoreConfig,
        next: Option<NextStore>,
        member: &Member,
        peers: Option<Rc<dyn Peers>>,
    ) -> Relocation {
        let had_moved = next
            .as_ref()
            .is_some_and(|next| next.config.kind() == current.kind());
        let next = next.filter(|_| !had_moved);
        Relocation {
            current,
            next: next.map(|next| (next.address, Successor::new(next.config, member.clone()))),
            had_moved,
            is_switching: Cell::new(false),
            has_moved: Cell::new(false),
            is_left_behind: Cell::new(false),
            cluster_id: member.cluster_id.clone(),
            peers,
        }
    }

    /// The store that this broker uses.
    pub(super) fn store(&self) -> &StoreConfig {
        let next = self.next.as_ref().filter(|_| self.has_moved.get());
        next.map_or(&self.current, |(_, next)| &next.config)
    }

    /// The store that this broker is prepared for, and its address.
    pub(super) fn next(&self) -> Option<&(String, Successor)> {
        self.next.as_ref().filter(|_| !self.has_moved.get())
    }

    /// Whether `ringlog.store` names the previous store.
    pub(super) fn has_old_setting(&self) -> bool {
        self.had_moved || self.has_moved.get()
    }

    pub(super) fn is_left_behind(&self) -> bool {
        self.is_left_behind.get()
    }

    /// Fails with the remedy unless this broker is prepared for a store of this kind.
    fn successor(&self, kind: &str) -> Result<&Successor, ServiceFault> {
        let (from, to) = (self.store().kind(), kind.to_owned());
        if self.cluster_id.is_none() {
            return Err(ServiceFault::MovedBefore(to));
        }
        let next = self.next().map(|(_, next)| next);
        next.filter(|next| next.config.kind() == kind)
            .ok_or(ServiceFault::Moved { from, to })
    }

    /// Continues the log that ends with `seen` in the next store. Returns the change of the image.
    pub(super) async fn continue_log(
        &self,
        state: &SharedState,
        seen: &mut Replayed,
        has_ended_it: bool,
    ) -> Result<Delta, ServiceFault> {
        let last =
            last_move(&seen.image).ok_or_else(|| cannot_follow("the log has ended without a successor"))?;
        let (to, is_meant) = (
            last.to,
            self.next().is_some_and(|(address, _)| *address == last.address),
        );
        let may_import = is_meant && last.importers.contains(&state.me.id);
        let successor = self.successor(&to)?;
        tracing::info!(
            offset = seen.next.0,
            to,
            "the metadata log has ended in this store"
        );
        let (record, position) = continuation(&seen.image);
        let (image, delta) = seen.image.apply(&[record]).map_err(cannot_follow)?;
        let image = image.at(position);
        let hold_off = match has_ended_it {
            true => Duration::ZERO,
            false => HOLD_OFF + HOLD_OFF.mul_f64((reactor::random_u64() % 1000) as f64 / 1000.0),
        };
        let log_writes = state.metrics().log_writes();
        log_writes.set(Obstacle::Move, Some(&format!("the metadata is moving to {to}")));
        let mut said = String::new();
        let first = loop {
            match successor.prepare(&image, hold_off, may_import).await {
                Ok(first) => break first,
                Err(error) => {
                    let reason = format!("the metadata cannot move to {to}: {error}");
                    log_writes.set(Obstacle::Move, Some(&reason));
                    if reason != said {
                        tracing::error!(%error, to, "the next store does not take the metadata; retrying");
                        said = reason;
                    }
                    reactor::sleep(RETRY_PAUSE).await;
                }
            }
        };
        self.switch(successor, first, Some(state)).await?;
        log_writes.set(Obstacle::Move, None);
        seen.image = image;
        Ok(delta)
    }

    /// Opens the store of this kind, which the cluster has reached without this broker.
    pub(super) async fn join(&self, kind: &str, state: Option<&SharedState>) -> Result<Opened, ServiceFault> {
        self.switch(self.successor(kind)?, None, state).await
    }

    async fn switch(
        &self,
        successor: &Successor,
        first: Option<(SnapshotId, Vec<u8>)>,
        state: Option<&SharedState>,
    ) -> Result<Opened, ServiceFault> {
        self.is_switching.set(true);
        state.inspect(|state| state.log().close());
        let opened = successor.open(first).await.map_err(cannot_follow)?;
        self.has_moved.set(true);
        self.is_left_behind.set(false);
        state.inspect(|state| state.replace_log(opened.log.clone()));
        tracing::info!(
            store = self.store().kind(),
            "this broker uses the next metadata store"
        );
        Ok(opened)
    }

    /// For a start: waits for the previous store, or returns the kind of store to which the cluster has moved after `known`.
    pub(super) async fn unless_moved<T>(
        &self,
        known: Offset,
        waiting: impl Future<Output = T>,
    ) -> Result<T, String> {
        let moved = async {
            loop {
                reactor::sleep(ASK_AT_START_EVERY).await;
                if let Some(kind) = self.find(known).await {
                    return kind;
                }
            }
        };
        match select(pin!(waiting), pin!(moved)).await {
            Either::Left((ended, _)) => Ok(ended),
            Either::Right((kind, _)) => Err(kind),
        }
    }

    /// Runs beside a broker that is prepared for a move. Resolves only if the broker must restart to follow it.
    pub(super) async fn watch(state: &SharedState) -> ServiceFault {
        let own = &state.relocation;
        while let Some((_, next)) = own.next() {
            reactor::sleep(ASK_EVERY).await;
            let has_lost_store = state.metrics().log_writes().refusal().is_some();
            let kind = next.config.kind();
            if (has_lost_store || !state.session.is_live(reactor::now()))
                && own.find(state.offset()).await.as_deref() == Some(kind)
                && own.next().is_some()
            {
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

    /// The kind of store to which the cluster has moved after `known`, if that can be proved now.
    pub(super) async fn find(&self, known: Offset) -> Option<String> {
        let cluster_id = self.cluster_id.as_deref()?;
        if planted::is(Bug::MoveNotSought) {
            return None;
        }
        let next = self.next().map(|(_, next)| next);
        if let Some(next) = next
            && reactor::timeout(ASK_AT_START_EVERY, next.is_active_after(cluster_id, known)).await == Ok(true)
        {
            return Some(next.config.kind().to_owned());
        }
        let stores = [self.store()].into_iter().chain(next.map(|next| &next.config));
        let voters: Vec<Endpoint> = stores.flat_map(StoreConfig::voter_endpoints).collect();
        let peers = self.peers.as_deref()?;
        let asked = voters.iter().map(|voter| store_survey::ask(peers, voter, false));
        // Only a session proves that the other broker's store has a controller.
        let answers = reactor::join_all(asked).await.into_iter().flatten();
        let mut moved = answers.filter(|other| other.has_session && other.cluster_id == cluster_id);
        moved.find_map(|other| {
            let last = other.last_move?;
            let is_later = last.to == other.store && last.to != self.store().kind() && last.offset >= known.0;
            is_later.then_some(last.to)
        })
    }
}
