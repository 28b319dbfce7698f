//! This broker's membership: registers it, then sends heartbeats to the current controller.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use engine::clock::MajorityTime;
use engine::planted::{self, Bug};
use reactor::sync::Notify;
use reactor::{Instant, oneshot};
use types::{BrokerEpoch, ControllerEpoch, DirectoryId, ErrorCode, Offset, Timestamp, UuidText};
use uuid::Uuid;

use super::call_router::CallRouter;
use super::heartbeat_times::silent_max;
use super::port::{CallError, ServiceFault};
use super::session::Session;
use super::shared_state::{SharedState, Suspicion};
use crate::controller::{
    BrokerHeartbeat, BrokerStatus, CONTROL_LISTENER, PreviousShutdown, RegisterBroker, Request, Response,
    UnfenceBroker, check_roles,
};
use crate::image::{BrokerImage, Impairment, registered_shards};
use crate::record::{BrokerEndpoint, FeatureRange};

/// The details that a broker registers with.
#[derive(Clone, Debug, PartialEq)]
pub struct Registration {
    pub endpoints: Vec<BrokerEndpoint>,
    pub features: Vec<FeatureRange>,
    pub rack: Option<String>,
    pub log_dirs: Vec<DirectoryId>,
    /// The cordon at the start. The broker reports later changes with [`crate::controller::AssignDirectories`].
    pub cordoned_log_dirs: Vec<DirectoryId>,
    pub previous_shutdown: PreviousShutdown,
    /// The broker epochs that the marks of a clean shutdown name.
    pub clean_epochs: Vec<BrokerEpoch>,
    /// The latest processes that have used each log directory, including this one.
    pub incarnations: BTreeMap<DirectoryId, Vec<Uuid>>,
}

impl Registration {
    /// The directories that the registered process has used, but that do not name it: they are copies from before its start.
    ///
    /// Timeline of the loss otherwise: the last in-sync replica starts from such a copy, which shows no damage. It leads, and the
    /// other replicas truncate the records that it lacks.
    fn outdated_since(&self, registered: &BrokerImage) -> Vec<DirectoryId> {
        if !registered.is_named_by_log_dirs() || planted::is(Bug::OutdatedCopyTrusted) {
            return Vec::new();
        }
        let lacks_it = |ids: &Vec<Uuid>| !ids.contains(&registered.incarnation_id);
        let used = registered.log_dirs.iter().copied();
        used.filter(|dir| self.incarnations.get(dir).is_some_and(lacks_it))
            .collect()
    }

    /// A clean shutdown counts only if it ended the registered process. Otherwise the directory is an older copy, or the
    /// registered process has crashed and its successor has stopped before it could register.
    fn shutdown_of(&self, registered: Option<BrokerEpoch>) -> PreviousShutdown {
        match registered {
            Some(epoch) if self.clean_epochs.iter().any(|clean| *clean != epoch) => PreviousShutdown::Unclean,
            Some(_) | None => self.previous_shutdown,
        }
    }
}

/// Deducted from a session: the clocks of two machines do not run at quite the same rate.
const SESSION_MARGIN_PERCENT: u32 = 5;
/// The time of day in an answer that took longer is too inexact.
const CLOCK_ROUND_TRIP_MAX: Duration = Duration::from_secs(2);
/// A controller takes a dead process for alive for up to two sessions and a half, if many brokers have died with it.
pub(super) const PREDECESSOR_SESSIONS: u32 = 3;
const RETRY_PAUSE: Duration = Duration::from_millis(50);
/// Pause after the store rejected a write. It will not recover soon, and a full etcd writes an alarm into its
/// log for each try.
const REJECTED_PAUSE: Duration = Duration::from_secs(1);

pub(super) struct Membership {
    pub(super) state: Rc<SharedState>,
    pub(super) router: Rc<CallRouter>,
    pub(super) session: Arc<Session>,
    pub(super) session_timeout: Duration,
    pub(super) heartbeat_every: Duration,
    pub(super) registration: RefCell<Option<Registration>>,
    leaving: Cell<bool>,
    /// When a controller last answered.
    heard: Cell<Instant>,
    changed: Notify,
}

impl Membership {
    pub(super) fn new(
        state: Rc<SharedState>,
        router: Rc<CallRouter>,
        session: Arc<Session>,
        session_timeout: Duration,
        heartbeat_every: Duration,
    ) -> Membership {
        Membership {
            state,
            router,
            session,
            session_timeout,
            heartbeat_every,
            registration: RefCell::new(None),
            leaving: Cell::new(false),
            heard: Cell::new(reactor::now()),
            changed: Notify::new(),
        }
    }

    /// Registers the only broker of a cluster, and unfences it.
    pub(super) async fn join_alone(&self, registration: Registration) -> Result<BrokerEpoch, CallError> {
        self.state
            .metrics()
            .start_waits_for("the metadata log to take the registration");
        let epoch = self.register(&registration).await?;
        self.registration.replace(Some(registration));
        let unfence = UnfenceBroker {
            broker_id: self.state.me.id,
            broker_epoch: epoch,
        };
        self.router.call(Request::UnfenceBroker(unfence)).await?;
        self.session.registered(epoch);
        self.session.set_unlimited();
        Ok(epoch)
    }

    /// Registers, starts to send heartbeats, and waits until the controller unfences this broker.
    pub(super) async fn join(
        self: &Rc<Self>,
        registration: Registration,
        registered: oneshot::Sender<()>,
    ) -> Result<BrokerEpoch, CallError> {
        self.state
            .metrics()
            .start_waits_for("the controller to register this broker");
        let epoch = self.register_with_retries(&registration).await?;
        self.registration.replace(Some(registration));
        self.session.registered(epoch);
        self.state
            .metrics()
            .start_waits_for("the controller to unfence this broker");
        let _nobody_may_wait = registered.send(());
        reactor::spawn(self.clone().send_heartbeats()).detach();
        reactor::spawn(self.clone().extend_without_controller()).detach();
        loop {
            let changed = self.changed.notified();
            if !self.session.is_fenced() {
                return Ok(self.session.broker_epoch().unwrap_or(epoch));
            }
            if self.state.is_stopping() {
                return Err(CallError::Stopped);
            }
            changed.await;
        }
    }

    /// Replaces the addresses for clients. The process stays the same, and keeps its epoch.
    pub(super) async fn advertise(&self, endpoints: Vec<BrokerEndpoint>) -> Result<(), CallError> {
        let changed = match &mut *self.registration.borrow_mut() {
            Some(registration) => {
                registration.endpoints = endpoints;
                let offline = self.session.offline();
                registration
                    .log_dirs
                    .retain(|directory| !offline.contains(directory));
                registration.clone()
            }
            None => return Ok(()), // it is leaving
        };
        self.register(&changed).await.map(drop)
    }

    /// Asks the controller to move this broker's leaderships elsewhere. Waits until they are moved,
    /// `timeout` expires, or no controller answers: if all brokers stop together, the last ones have no
    /// controller.
    pub(super) async fn leave(&self, timeout: Duration) {
        self.leaving.set(true);
        self.changed.notify_waiters();
        let left = async {
            loop {
                let changed = self.changed.notified();
                if self.registration.borrow().is_none()
                    || reactor::now().saturating_since(self.heard.get()) > self.session_timeout
                {
                    return;
                }
                let _changed_or_late = reactor::timeout(self.session_timeout / 4, changed).await;
            }
        };
        if self.registration.borrow().is_some() && reactor::timeout(timeout, left).await.is_err() {
            tracing::warn!("stopping, although no controller has moved this broker's leaderships");
        }
    }

    pub(super) fn is_leaving(&self) -> bool {
        self.leaving.get()
    }

    /// Resolves when a later process has registered with this broker's id. This one must stop then (invariant 24).
    pub(super) async fn superseded(&self) -> ServiceFault {
        let me = &self.state.me;
        loop {
            let changed = self.state.changed().notified();
            if let Some(epoch) = self.own_epoch()
                && let Some(owner) = self.state.image().node(me.id)
                && owner.epoch > epoch
                && owner.incarnation_id != me.incarnation_id
            {
                let first = owner.endpoints.first();
                let address = first.map(|first| config::host_and_port(&first.host, first.port));
                return ServiceFault::Superseded(address.unwrap_or_default());
            }
            changed.await;
        }
    }

    fn own_epoch(&self) -> Option<BrokerEpoch> {
        self.session
            .broker_epoch()
            .filter(|_| !planted::is(Bug::SupersededRegistersAgain))
    }

    async fn register(&self, registration: &Registration) -> Result<BrokerEpoch, CallError> {
        let image = self.state.image();
        let mut endpoints = registration.endpoints.clone();
        let control = &self.state.me.endpoint;
        if control.port != 0 {
            endpoints.push(BrokerEndpoint {
                name: CONTROL_LISTENER.to_owned(),
                host: control.host.clone(),
                port: control.port,
                ..BrokerEndpoint::default()
            });
        }
        // A process that has registered replaces no registration but its own. Timeline of the loss otherwise: a successor
        // acknowledges records and stops. This process registers as cleanly stopped, and leads without those records.
        let registered = image.node(self.state.me.id);
        let known_epoch = self.own_epoch().or(registered.map(|broker| broker.epoch));
        let outdated = registered.map_or_else(Vec::new, |broker| registration.outdated_since(broker));
        let request = RegisterBroker {
            broker_id: self.state.me.id,
            cluster_id: image.cluster_id().to_owned(),
            incarnation_id: self.state.me.incarnation_id,
            endpoints,
            features: registration.features.clone(),
            rack: registration.rack.clone(),
            log_dirs: registration.log_dirs.clone(),
            cordoned_log_dirs: registration.cordoned_log_dirs.clone(),
            previous_shutdown: match outdated.is_empty() {
                true => registration.shutdown_of(known_epoch),
                false => PreviousShutdown::Unclean,
            },
            outdated_log_dirs: outdated.clone(),
            known_epoch,
        };
        // A controller of an earlier release would accept the request.
        if registered_shards(&request.features) == Some(0) {
            check_roles(&request, &image)?;
        }
        match self.router.call(Request::RegisterBroker(request)).await?.response {
            Response::RegisterBroker(registered) => {
                for directory in outdated {
                    tracing::warn!(
                        directory_id = %UuidText(directory.0),
                        "a log directory is a copy from before this broker's previous start: its replicas count as incomplete"
                    );
                }
                Ok(registered.broker_epoch)
            }
            other => {
                tracing::error!(?other, "unexpected kind of answer");
                Err(CallError::Undecided)
            }
        }
    }

    /// Retries until a controller answers: a starting cluster has none for a while. Also retries until this
    /// process knows the registration that it replaces. If the earlier process had another disk, or its address is silent, it
    /// looks like a second broker with this id until its session ends.
    async fn register_with_retries(&self, registration: &Registration) -> Result<BrokerEpoch, CallError> {
        let mut first_rejection: Option<(Option<ControllerEpoch>, Instant)> = None;
        loop {
            let error = match self.register(registration).await {
                Err(error) if !self.state.is_stopping() => error,
                other => return other,
            };
            let wait = format!("the controller to register this broker ({error})");
            self.state.metrics().start_waits_for(&wait);
            // No heartbeat runs yet that would give up a connection whose packets vanish.
            if let Some(controller) = self.state.controller().filter(|_| error == CallError::Undecided) {
                self.router.unlink(controller.epoch);
            }
            if is_taken(&error) {
                // Each new controller begins the sessions anew.
                let controller = self.state.last_controller().map(|last| last.epoch);
                first_rejection.take_if(|(by, _)| *by != controller);
                let (_, since) = *first_rejection.get_or_insert((controller, reactor::now()));
                if reactor::now().saturating_since(since) >= self.session_timeout * PREDECESSOR_SESSIONS {
                    return Err(error);
                }
            } else if !is_temporary(&error) {
                return Err(error);
            }
            reactor::sleep(registration_pause(&error)).await;
        }
    }

    /// Sends heartbeats until this process ends.
    async fn send_heartbeats(self: Rc<Self>) {
        self.heard.set(reactor::now());
        let mut due = reactor::now();
        let mut registers_not_before = due;
        loop {
            if self.state.is_stopping() || self.registration.borrow().is_none() {
                return;
            }
            let sent = reactor::now();
            self.restart_silence_if_suspended(due);
            let controller = self.state.controller();
            let is_epoch_over = self.send_heartbeat(sent).await == Some(true);
            if is_epoch_over && reactor::now() >= registers_not_before {
                if let Err(error) = self.register_again().await {
                    registers_not_before = reactor::now() + registration_pause(&error);
                }
            } else {
                self.restart_silence_if_suspended(sent + self.silent_max());
            }
            if let Some(controller) = controller
                && controller.controller != self.state.me.id
                && reactor::now().saturating_since(self.heard.get()) > self.silent_max()
            {
                self.router.unlink(controller.epoch);
                self.state.suspect(Suspicion {
                    epoch: controller.epoch,
                    silent_since: self.heard.get(),
                    is_gone: false,
                });
            }
            let next = self
                .heartbeat_every
                .saturating_sub(reactor::now().saturating_since(sent));
            due = reactor::now() + next;
            let changed = self.changed.notified();
            let _changed_or_due = reactor::timeout(next, changed).await;
        }
    }

    /// If this task runs much later than it was due, this process was suspended itself (SIGSTOP, a suspended
    /// machine). Then the silence is not the controller's.
    fn restart_silence_if_suspended(&self, due: Instant) {
        let late = reactor::now().saturating_since(due);
        if late > self.silent_max() / 2 {
            tracing::info!(ms = late.as_millis(), "this process was suspended for a while");
            self.heard.set(reactor::now());
        }
    }

    /// Silence after which the controller is suspected. Short enough for another controller to take over
    /// before the brokers' sessions end.
    pub(super) fn silent_max(&self) -> Duration {
        silent_max(self.heartbeat_every, self.session_timeout)
    }

    /// Sends one heartbeat. Returns whether this broker's epoch is over, or `None` without an answer.
    async fn send_heartbeat(&self, sent: Instant) -> Option<bool> {
        let asked = self.router.call(Request::BrokerHeartbeat(self.heartbeat()?));
        // A longer wait is useless: the next heartbeat says the same, and another controller may take over
        // meanwhile.
        match reactor::timeout(self.silent_max(), asked).await.ok()? {
            Ok(decided) => {
                self.heard.set(reactor::now());
                if let Response::BrokerHeartbeat(status) = decided.response {
                    self.compare_clocks(sent, status);
                    self.session
                        .health()
                        .set_impairment(Impairment::from_code(status.impairment));
                    self.apply_status(sent, status, decided.offset).await;
                    self.heard.set(reactor::now()); // it was not the controller that took so long
                }
                Some(false)
            }
            Err(CallError::Refused(error)) => {
                self.heard.set(reactor::now());
                // The active controller has received the heartbeat, as a shared store has just confirmed.
                // Only the records that it needs cannot be written.
                if error.code == ErrorCode::KafkaStorageError
                    && !self.state.log().is_local()
                    && !self.session.is_fenced()
                {
                    self.extend_session(sent, Duration::ZERO);
                }
                Some(
                    error.code == ErrorCode::StaleBrokerEpoch
                        || error.code == ErrorCode::BrokerIdNotRegistered,
                )
            }
            Err(CallError::Busy) => {
                self.heard.set(reactor::now());
                None
            }
            Err(_) => None,
        }
    }

    /// The heartbeat's content. `None` before the broker is registered.
    pub(super) fn heartbeat(&self) -> Option<BrokerHeartbeat> {
        Some(BrokerHeartbeat {
            broker_id: self.state.me.id,
            broker_epoch: self.session.broker_epoch()?,
            metadata_offset: self.state.offset(),
            received_offset: Some(self.state.log().end_offset().0 - 1),
            want_fence: self.is_useless(),
            want_shutdown: self.leaving.get(),
            clock_ms: Some(reactor::wall_ms()),
            offline_log_dirs: self.session.offline(),
            health: self.session.health().report(),
            broker_fetch_age_ms: self
                .state
                .last_broker_fetch()
                .filter(|_| self.state.image().is_dedicated_controller(self.state.me.id))
                .map(|at| reactor::now().saturating_since(at).as_millis() as u64),
        })
    }

    /// A broker whose disk hangs asks to be fenced when it has handed everything over. Its shards may block in any system call, so
    /// clients should not even ask it for metadata.
    fn is_useless(&self) -> bool {
        let (health, own) = (self.session.health(), self.state.me.id);
        health.impairment() == Some(Impairment::DiskStalled)
            && health.disks().is_hung
            && self
                .state
                .image()
                .partitions_of(own)
                .all(|(_, _, partition)| partition.leader.is_some() && !partition.isr.contains(&own))
    }

    /// Extends the session by its length, counted from `asked` or from when a majority last heard the
    /// answering controller. No controller gives this broker's partitions to others before that.
    pub(super) fn extend_session(&self, asked: Instant, majority_silence: Duration) {
        let margin = self.session_timeout * SESSION_MARGIN_PERCENT / 100;
        let length = self.session_timeout.saturating_sub(margin);
        self.session
            .extend(asked + length.saturating_sub(majority_silence));
    }

    /// The first comparison lets records expire. So it waits for the metadata, in which a retention may have been raised.
    fn compare_clocks(&self, sent: Instant, status: BrokerStatus) {
        if status.is_caught_up && reactor::now().saturating_since(sent) <= CLOCK_ROUND_TRIP_MAX {
            self.session.clock().compare(match status.majority_clock_ms {
                Some(ms) => MajorityTime::At(Timestamp(ms)),
                None if status.compares_clocks => MajorityTime::Unknown,
                None => MajorityTime::NotCompared,
            });
        }
    }

    async fn apply_status(&self, sent: Instant, status: BrokerStatus, offset: Offset) {
        // While its session was over or it was fenced, others may have got this broker's partitions. It serves again only once its shards
        // know that. If that takes too long, the next heartbeat tries again.
        let goes_on = self.session.is_live(reactor::now()) && !self.session.is_fenced();
        let is_current = status.is_fenced
            || goes_on
            || reactor::timeout(self.silent_max(), self.state.reached(offset))
                .await
                .is_ok();
        if !status.is_fenced && is_current {
            self.extend_session(sent, Duration::from_millis(status.majority_silence_ms));
        }
        if is_current && self.session.is_fenced() != status.is_fenced {
            let role = self
                .state
                .image()
                .node(self.state.me.id)
                .map_or("broker", |own| own.role());
            match status.is_fenced {
                // the broker asked for it
                true if self.leaving.get() => {
                    tracing::info!("the controller has fenced this {role} for its shutdown")
                }
                true => tracing::warn!("the controller has fenced this {role}"),
                false => tracing::info!("the controller has unfenced this {role}"),
            }
            self.session.set_fenced(status.is_fenced);
        }
        // Only shards that know the new leaders pass their last records on to them.
        let is_applied = async || {
            reactor::timeout(self.silent_max(), self.state.reached(offset))
                .await
                .is_ok()
        };
        if status.should_shut_down && self.leaving.get() && is_applied().await {
            self.registration.replace(None);
        }
        self.changed.notify_waiters();
    }

    /// Registers again: the controller no longer knows this registration.
    async fn register_again(&self) -> Result<(), CallError> {
        let Some(mut registration) = self.registration.borrow().clone() else {
            return Ok(());
        };
        self.session.set_fenced(true);
        // The process is the same, so its logs have lost nothing.
        registration.previous_shutdown = PreviousShutdown::Clean;
        registration.clean_epochs.clear();
        let registered = self.register(&registration).await;
        let epoch = registered.inspect_err(|error| tracing::warn!(%error, "not registered"))?;
        tracing::info!(epoch = epoch.0, "registered again");
        self.session.registered(epoch);
        Ok(())
    }
}

fn is_taken(error: &CallError) -> bool {
    matches!(error, CallError::Refused(error) if error.code == ErrorCode::DuplicateBrokerRegistration)
}

/// Whether a retry may get another answer.
fn is_temporary(error: &CallError) -> bool {
    match error {
        CallError::NoController | CallError::Undecided | CallError::Busy => true,
        CallError::Refused(refused) => {
            refused.code == ErrorCode::StaleBrokerEpoch || is_refused_by_store(error)
        }
        _ => false,
    }
}

/// The store rejects writes at the moment.
fn is_refused_by_store(error: &CallError) -> bool {
    matches!(error, CallError::Refused(error) if error.code == ErrorCode::KafkaStorageError)
}

fn registration_pause(error: &CallError) -> Duration {
    match is_refused_by_store(error) {
        true => REJECTED_PAUSE,
        false => RETRY_PAUSE,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::ApiError;

    #[test]
    fn registration_backs_off_while_the_store_rejects_writes() {
        // Brokers that start beside a full etcd would fill its log with alarms.
        let refused = |code| CallError::Refused(ApiError::new(code, String::new()));
        let by_store = refused(ErrorCode::KafkaStorageError);
        assert!(is_temporary(&by_store));
        assert_eq!(registration_pause(&by_store), REJECTED_PAUSE);
        let behind = refused(ErrorCode::StaleBrokerEpoch);
        for soon in [behind, CallError::NoController, CallError::Busy] {
            assert!(is_temporary(&soon));
            assert_eq!(registration_pause(&soon), RETRY_PAUSE);
        }
    }
}
