//! Takes this broker to the next store when the metadata log has ended (ADR 20).
//!
//! A broker usually reads the end itself. One that was down or cut off may never read it: see [`super::missed_move`].

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use types::ControllerEpoch;

use super::follower::cannot_follow;
use super::last_copy;
use super::log_writes::Obstacle;
use super::peers::Peers;
use super::port::ServiceFault;
use super::replay::Replayed;
use super::shared_state::SharedState;
use crate::controller::{continuation, last_move};
use crate::image::{ClusterImage, Delta, MetadataPosition};
use crate::store::{Beginning, Member, OpenError, Opened, StoreConfig, Successor};

/// The time that the last controller gets to continue the log for all. The others then try after a random part of it.
const HOLD_OFF: Duration = Duration::from_millis(400);
/// Pause after the next store has failed.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// Keeps the log readable after a night without the next store.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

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
    pub(super) is_switching: Cell<bool>,
    has_moved: Cell<bool>,
    /// The cluster has moved without this broker.
    pub(super) is_left_behind: Cell<bool>,
    pub(super) cluster_id: Option<String>,
    pub(super) peers: Option<Rc<dyn Peers>>,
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

    /// For the controller that is about to end the log with `ended`, in this epoch: writes the metadata to the next store. If that
    /// fails, the log does not end.
    pub(super) async fn upload(&self, ended: &ClusterImage, epoch: ControllerEpoch) -> Result<(), String> {
        let Some(last) = last_move(ended).filter(|last| last.upload.is_some()) else {
            return Ok(());
        };
        let Some((_, next)) = self.next().filter(|(address, _)| *address == last.address) else {
            return Err("the controller has another ringlog.store.next".to_owned());
        };
        let offset = ended.position().offset;
        let (record, position) = continuation(&ended.clone().at(MetadataPosition { offset, epoch }));
        let (first, _) = ended.apply(&[record]).map_err(|error| error.to_string())?;
        let uploaded = next.upload(&first.at(position)).await;
        uploaded.map_err(|error| error.to_string())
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
        let is_meant = self.next().is_some_and(|(address, _)| *address == last.address);
        let may_upload = is_meant && last.importers.contains(&state.me.id);
        let successor = self.successor(&last.to)?;
        tracing::info!(
            offset = seen.next.0,
            to = last.to,
            "the metadata log has ended in this store"
        );
        let (record, position) = continuation(&seen.image);
        let (image, delta) = seen.image.apply(&[record]).map_err(cannot_follow)?;
        let image = image.at(position);
        let hold_off = match has_ended_it {
            true => Duration::ZERO,
            false => HOLD_OFF + HOLD_OFF.mul_f64((reactor::random_u64() % 1000) as f64 / 1000.0),
        };
        let log_id = last.upload.map(|upload| upload.log_id);
        let saved = last_copy::save(&successor.config, log_id, &state.me, image.clone());
        let begin = async || successor.begin(&image, hold_off, may_upload).await;
        let (beginning, ()) =
            futures_util::future::join(until_done(&last.to, Some(state), begin), saved).await;
        self.switch(successor, beginning, Some(state)).await?;
        seen.image = image;
        Ok(delta)
    }

    /// Opens the store of this kind, which the cluster has reached without this broker.
    pub(super) async fn join(&self, kind: &str, state: Option<&SharedState>) -> Result<Opened, ServiceFault> {
        let (successor, cluster_id) = (
            self.successor(kind)?,
            self.cluster_id.as_deref().unwrap_or_default(),
        );
        self.is_switching.set(true);
        let beginning = until_done(kind, state, async || successor.join(cluster_id).await).await;
        self.switch(successor, beginning, state).await
    }

    async fn switch(
        &self,
        successor: &Successor,
        beginning: Beginning,
        state: Option<&SharedState>,
    ) -> Result<Opened, ServiceFault> {
        self.is_switching.set(true);
        state.inspect(|state| state.log().close());
        let opened = successor.open(beginning).await.map_err(cannot_follow)?;
        self.has_moved.set(true);
        self.is_left_behind.set(false);
        if let Some(state) = state {
            state.replace_log(opened.log.clone());
            state.metrics().log_writes().set(Obstacle::Move, None);
        }
        tracing::info!(
            store = self.store().kind(),
            "this broker uses the next metadata store"
        );
        Ok(opened)
    }
}

/// Repeats `step` until the store of the kind `to` lets it succeed, and tells operators why it does not.
async fn until_done(
    to: &str,
    state: Option<&SharedState>,
    step: impl AsyncFn() -> Result<Beginning, OpenError>,
) -> Beginning {
    let report = |reason: &str| {
        if let Some(state) = state {
            state.metrics().start_waits_for("the next metadata store");
            state.metrics().log_writes().set(Obstacle::Move, Some(reason));
        }
    };
    report(&format!("the metadata is moving to {to}"));
    let mut log_at = reactor::now();
    loop {
        let error = match step().await {
            Ok(beginning) => return beginning,
            Err(error) => error,
        };
        let reason = format!(
            "the metadata cannot move to {to}: {error}. Check ringlog.store.next; if that store is lost, `ringlog cluster \
             restore-store` writes the metadata to another one"
        );
        report(&reason);
        if reactor::now() >= log_at {
            tracing::error!(reason, "waiting for the next store");
            log_at = reactor::now() + LOG_INTERVAL;
        }
        reactor::sleep(RETRY_PAUSE).await;
    }
}
