//! State that the tasks of the control thread share: the log, the current image and the controller.

use std::cell::{Cell, RefCell};
use std::pin::pin;
use std::sync::Arc;

use futures_util::future::{Either, select};
use reactor::Instant;
use reactor::sync::Notify;
use types::{ControllerEpoch, Offset};

use super::log_writes::Obstacle;
use super::metrics::ControlMetrics;
use super::relocation::Relocation;
use super::session::Session;
use crate::image::ClusterImage;
use crate::store::{Leadership, Member, MetaLog};

/// Invariants: every shard of this broker uses `image`. While `leading` is set, only the runner appends.
pub(super) struct SharedState {
    pub(super) me: Member,
    pub(super) session: Arc<Session>,
    pub(super) relocation: Relocation,
    log: RefCell<MetaLog>,
    log_replaced: Notify,
    image: RefCell<Arc<ClusterImage>>,
    leading: Cell<Option<ControllerEpoch>>,
    /// The controller, according to the store.
    controller: RefCell<Option<Leadership>>,
    /// The last known controller, however long ago.
    last_controller: RefCell<Option<Leadership>>,
    /// The latest epoch whose controller's process is known to be dead.
    gone: Cell<Option<ControllerEpoch>>,
    suspected: Cell<Option<Suspicion>>,
    stopping: Cell<bool>,
    metrics: Arc<ControlMetrics>,
    /// Notified when any of the above changes.
    changed: Notify,
}

/// The controller of this epoch seems to be dead.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) struct Suspicion {
    pub(super) epoch: ControllerEpoch,
    /// When the controller last answered.
    pub(super) silent_since: Instant,
    /// The controller's process is dead, not only silent.
    pub(super) is_gone: bool,
}

impl Suspicion {
    pub(super) fn gone(epoch: ControllerEpoch, silent_since: Instant) -> Suspicion {
        Suspicion {
            epoch,
            silent_since,
            is_gone: true,
        }
    }
}

impl SharedState {
    pub(super) fn new(
        me: Member,
        session: Arc<Session>,
        relocation: Relocation,
        log: MetaLog,
        image: ClusterImage,
        metrics: Arc<ControlMetrics>,
    ) -> SharedState {
        let controller = log.controller();
        metrics.set_controller(controller.as_ref());
        metrics.set_store(relocation.store().kind());
        SharedState {
            me,
            session,
            relocation,
            log: RefCell::new(log),
            log_replaced: Notify::new(),
            image: RefCell::new(Arc::new(image)),
            leading: Cell::new(None),
            last_controller: RefCell::new(controller.clone()),
            controller: RefCell::new(controller),
            gone: Cell::new(None),
            suspected: Cell::new(None),
            stopping: Cell::new(false),
            metrics,
            changed: Notify::new(),
        }
    }

    /// A move replaces the log, so no task keeps the handle.
    pub(super) fn log(&self) -> MetaLog {
        self.log.borrow().clone()
    }

    pub(super) fn replace_log(&self, log: MetaLog) {
        self.set_controller(log.controller());
        self.log.replace(log);
        self.metrics.set_store(self.relocation.store().kind());
        self.log_replaced.notify_waiters();
    }

    /// Waits for an event of the log. `None`: a move has replaced the log.
    async fn of_log<T>(&self, event: impl AsyncFnOnce(&MetaLog) -> T) -> Option<T> {
        let (replaced, log) = (self.log_replaced.notified(), self.log());
        match select(pin!(replaced), pin!(event(&log))).await {
            Either::Left(_) => None,
            Either::Right((event, _)) => Some(event),
        }
    }

    /// When a broker last asked this member of a quorum for the metadata log.
    pub(super) fn last_broker_fetch(&self) -> Option<Instant> {
        let image = self.image();
        match self.log() {
            MetaLog::Quorum(log) => log.last_observer_fetch(&|id| !image.is_dedicated_controller(id)),
            MetaLog::Embedded(_) | MetaLog::Shared(_) => None,
        }
    }

    pub(super) fn image(&self) -> Arc<ClusterImage> {
        self.image.borrow().clone()
    }

    pub(super) fn set_image(&self, image: Arc<ClusterImage>) {
        self.metrics().follow_roles(&image);
        // A node is ready through an image, perhaps before the next look of `StoreWatch`.
        self.metrics().set_lost_vote(self.log().has_lost_vote());
        *self.image.borrow_mut() = image;
        self.changed.notify_waiters();
    }

    /// Last offset of the metadata log that every shard has applied.
    pub(super) fn offset(&self) -> Offset {
        self.image.borrow().position().offset
    }

    /// This member's epoch as the active controller.
    pub(super) fn leading(&self) -> Option<ControllerEpoch> {
        self.leading.get()
    }

    pub(super) fn set_leading(&self, epoch: Option<ControllerEpoch>) {
        self.leading.set(epoch);
        self.metrics.set_voter_ids(self.log().voters());
        self.metrics.set_leading(epoch);
        self.metrics.set_controller(self.log().controller().as_ref());
        self.changed.notify_waiters();
    }

    pub(super) fn metrics(&self) -> &ControlMetrics {
        &self.metrics
    }

    pub(super) fn controller(&self) -> Option<Leadership> {
        self.controller.borrow().clone()
    }

    /// Keeps `controller` equal to what the store says.
    pub(super) async fn follow_controller(&self) {
        loop {
            self.report_controller();
            let seen = self.controller();
            let changed = self.of_log(async |log| log.controller_changed(seen.as_ref()).await);
            if let Some(controller) = changed.await {
                self.set_controller(controller);
            }
        }
    }

    fn set_controller(&self, controller: Option<Leadership>) {
        if let Some(controller) = &controller {
            tracing::info!(
                id = controller.controller.0,
                epoch = controller.epoch.0,
                "controller changed"
            );
            self.last_controller.replace(Some(controller.clone()));
        }
        self.metrics.set_controller(controller.as_ref());
        *self.controller.borrow_mut() = controller;
        self.changed.notify_waiters();
    }

    /// Records a suspicion that the controller of an epoch is dead.
    pub(super) fn suspect(&self, suspicion: Suspicion) {
        if suspicion.is_gone {
            self.gone(suspicion.epoch);
        }
        let is_news = self.suspected.get().is_none_or(|known| {
            known.epoch < suspicion.epoch
                || known.epoch == suspicion.epoch && !known.is_gone && suspicion.is_gone
        });
        if is_news {
            tracing::info!(
                epoch = suspicion.epoch.0,
                gone = suspicion.is_gone,
                "the controller does not answer"
            );
            self.suspected.set(Some(suspicion));
            self.report_controller();
            self.changed.notify_waiters();
        }
    }

    pub(super) fn last_controller(&self) -> Option<Leadership> {
        self.last_controller.borrow().clone()
    }

    /// The process that was the controller in this epoch is dead.
    pub(super) fn gone(&self, epoch: ControllerEpoch) {
        self.gone.set(self.gone.get().max(Some(epoch)));
    }

    pub(super) fn is_gone(&self, epoch: ControllerEpoch) -> bool {
        self.gone.get() == Some(epoch)
    }

    /// The suspicion against the current controller.
    pub(super) fn suspicion(&self) -> Option<Suspicion> {
        let controller = self.controller.borrow();
        let epoch = controller.as_ref()?.epoch;
        self.suspected.get().filter(|known| known.epoch == epoch)
    }

    /// Drops the suspicion: the controller has answered.
    pub(super) fn trust(&self, epoch: ControllerEpoch) {
        if self.suspected.get().is_some_and(|known| known.epoch == epoch) {
            self.suspected.set(None);
            self.report_controller();
        }
    }

    /// Reports a missing or silent controller, without which this broker can change no metadata.
    fn report_controller(&self) {
        let reason = match self.controller() {
            None => Some("there is no controller".to_owned()),
            Some(known) => self
                .suspicion()
                .map(|_| format!("the controller, broker {}, does not answer", known.controller.0)),
        };
        self.metrics
            .log_writes()
            .set(Obstacle::Controller, reason.as_deref());
    }

    /// Keeps the metrics up to date about whether the log rejects writes.
    pub(super) async fn follow_refusals(&self) {
        let mut seen: Option<String> = None;
        loop {
            let changed = self.of_log(async |log| log.refusal_changed(seen.as_deref()).await);
            seen = changed.await.flatten();
            self.metrics.log_writes().set(Obstacle::Refused, seen.as_deref());
            if seen.is_some() {
                super::last_copy::save_current(self).await;
            }
        }
    }

    pub(super) fn stop(&self) {
        self.stopping.set(true);
        self.changed.notify_waiters();
    }

    /// Waits until this member is to stop.
    pub(super) async fn stopped(&self) {
        loop {
            let changed = self.changed.notified();
            if self.is_stopping() {
                return;
            }
            changed.await;
        }
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.stopping.get()
    }

    /// For loops that check a condition again after each change; see [`Notify`].
    pub(super) fn changed(&self) -> &Notify {
        &self.changed
    }

    /// Waits until every shard has applied the log up to `offset`.
    pub(super) async fn reached(&self, offset: Offset) {
        loop {
            let changed = self.changed.notified();
            if self.offset() >= offset {
                return;
            }
            changed.await;
        }
    }
}
