//! Liveness of brokers: what the controller knows about them beyond the metadata log.
//!
//! Pure: the caller passes the time and the events. Nothing here is stored. A new controller starts a full
//! session for every unfenced broker, so that a change of controller never costs a broker its partitions.
//!
//! Sessions use the controller's own clock. The controller counts a session from when a heartbeat *arrived*,
//! the broker from when it was *sent*. So the broker stops serving before the controller gives its partitions
//! to others.
//!
//! | event | meaning | the broker is fenced |
//! |---|---|---|
//! | no heartbeat | it hangs, or is unreachable | after `broker.session.timeout.ms`: its own or the controller's, whichever is longer |
//! | its process is gone | it crashed | at once |
//! | heartbeats, but it does not read a change of its partitions | it has lost the store | after [`UNREAD_SESSIONS`] and one more |
//! | many brokers silent at the same time | the network or the store has failed | one session later |
//! | no event for half a session | the controller was suspended; heartbeats are unread | half a session later |
//! | a third fence within a minute | it flaps | and stays fenced for 1 s, then 2, 4 .. 60 s |
//! | the controller's process is new, and has heard no broker | all may have crashed | together with all others, see [`Liveness::suspect_outage`] |

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use engine::planted::{self, Bug};
use reactor::Instant;
use types::{BrokerId, LeanCollect, Offset};

use super::deposals::{LeadershipChange, UnreadChanges};
use super::features::all_report_logs;
use super::impairments::{Impairments, Link};
use super::isolation::Isolation;
use super::log_comparison::LogReports;
use super::request::HealthReport;
use super::settings::Settings;
use crate::image::{BrokerImage, ClusterImage};
use config::ClusterTiming;

/// A broker flaps if it is fenced this often within [`FLAP_WINDOW`].
const FLAP_COUNT: usize = 3;
const FLAP_WINDOW: Duration = Duration::from_secs(60);
const HOLD_MIN: Duration = Duration::from_secs(1);
const HOLD_MAX: Duration = Duration::from_secs(60);
/// A controller is replaced after a silence of at least this, or of half a session. This is the default of
/// `controller.quorum.fetch.timeout.ms`, and the time after which brokers suspect the controller.
const SILENCE_BEFORE_TAKEOVER: Duration = Duration::from_millis(500);
/// The heartbeats of a broker count for so many sessions after the deadline of an unread change. It stops serving after the
/// first. The second spares a slow broker the failover of all its partitions.
const UNREAD_SESSIONS: u32 = 2;
const HANDOVER_EVERY_MS: u64 = 250;
/// Delay before the rest of the work that did not fit one tick.
const CONTINUE_AFTER: Duration = Duration::from_millis(50);

/// The controller's state of one broker.
#[derive(Clone, Debug)]
struct Broker {
    /// `None`: fenced, by the decisions made so far.
    session: Option<Session>,
    /// The last offset of the metadata log that the broker has applied, according to its heartbeats.
    metadata_offset: Offset,
    /// Offset at which the log has the broker's controlled shutdown.
    shutdown_offset: Option<Offset>,
    /// The broker has failed and its fencing was decided, but may not be in the log yet. A store that rejects
    /// writes gets the same fencing again and again; it counts as one failure.
    is_fencing: bool,
    flaps: Flaps,
    unread: UnreadChanges,
    /// When a new process has replaced its registration at this controller.
    restarted_at: Option<Instant>,
}

impl Default for Broker {
    fn default() -> Self {
        Broker {
            session: None,
            metadata_offset: Offset(-1),
            shutdown_offset: None,
            is_fencing: false,
            flaps: Flaps::default(),
            unread: UnreadChanges::default(),
            restarted_at: None,
        }
    }
}

#[derive(Copy, Clone, Debug)]
struct Session {
    last_heartbeat: Instant,
    /// The broker's process was found dead after the last heartbeat.
    is_gone: bool,
    /// The broker is silent together with many others, and gets one more session.
    has_reprieve: bool,
    /// The session was extended because the controller was suspended. At most once per heartbeat.
    has_grace: bool,
}

impl Session {
    fn begin(now: Instant) -> Self {
        Session {
            last_heartbeat: now,
            is_gone: false,
            has_reprieve: false,
            has_grace: false,
        }
    }
}

/// Recent fences of a broker. Time during which it is held down does not count towards [`FLAP_WINDOW`].
#[derive(Clone, Debug, Default)]
struct Flaps {
    /// Times of the last fences, at most [`FLAP_COUNT`].
    fences: VecDeque<Instant>,
    hold: Duration,
    held_until: Option<Instant>,
}

impl Flaps {
    fn fenced(&mut self, now: Instant) {
        self.fences
            .retain(|fence| now.saturating_since(*fence) < FLAP_WINDOW);
        self.fences.push_back(now);
        if self.fences.len() < FLAP_COUNT {
            self.hold = Duration::ZERO;
            return;
        }
        self.hold = (self.hold * 2).clamp(HOLD_MIN, HOLD_MAX);
        self.held_until = Some(now + self.hold);
        while self.fences.len() >= FLAP_COUNT {
            self.fences.pop_front();
        }
        for fence in &mut self.fences {
            *fence += self.hold;
        }
    }

    fn is_held(&self, now: Instant) -> bool {
        self.held_until.is_some_and(|until| now < until)
    }
}

/// The liveness of all brokers; see the module.
#[derive(Clone, Debug)]
pub struct Liveness {
    /// The controller's own `broker.session.timeout.ms`. No session is shorter.
    session_timeout: Duration,
    /// `None` before the first decision.
    settings: Option<Arc<Settings>>,
    /// Minimum time for which no majority has heard a controller when another one takes over.
    predecessor_silence: Duration,
    unclean_elections: Timer,
    leader_balance: Timer,
    /// Runs while there are delegation tokens.
    token_check: Timer,
    brokers: BTreeMap<BrokerId, Broker>,
    /// Time of the last event. A long gap before the next one means that this process was suspended.
    last_event: Option<Instant>,
    /// The brokers that may have crashed together. Empty once one of them is heard.
    outage: BTreeSet<BrokerId>,
    log_reports: LogReports,
    impairments: Impairments,
    isolation: Isolation,
    /// Runs from the first heartbeat on.
    handover: Timer,
    /// The offset of an image in which nothing is left to hand over to these brokers, while these links are broken.
    pub(super) handed_over_at: Option<(Offset, BTreeSet<BrokerId>, BTreeSet<Link>)>,
}

impl Liveness {
    pub fn new(timing: &ClusterTiming) -> Self {
        let session_timeout = Duration::from_millis(timing.session_timeout_ms);
        Liveness {
            session_timeout,
            predecessor_silence: predecessor_silence(
                session_timeout,
                Duration::from_millis(timing.heartbeat_interval_ms),
            ),
            unclean_elections: Timer::every(Some(timing.unclean_election_interval_ms)),
            leader_balance: Timer::every(timing.leader_balance_interval_ms),
            token_check: Timer::every(Some(timing.token_check_interval_ms)),
            brokers: BTreeMap::new(),
            last_event: None,
            outage: BTreeSet::new(),
            log_reports: LogReports::default(),
            impairments: Impairments::new(timing),
            handover: Timer::every(Some(HANDOVER_EVERY_MS)),
            handed_over_at: None,
            isolation: Isolation::default(),
            settings: None,
        }
    }

    /// Adopts the timeouts and intervals that are in effect among the registered nodes.
    pub(super) fn follow(&mut self, now: Instant, settings: Arc<Settings>) {
        if self
            .settings
            .as_ref()
            .is_some_and(|known| Arc::ptr_eq(known, &settings))
        {
            return;
        }
        let (timing, heartbeat_interval) = (&settings.config.cluster, settings.heartbeat_interval);
        self.predecessor_silence = predecessor_silence(self.session_timeout, heartbeat_interval);
        self.impairments.set_timing(timing, heartbeat_interval);
        self.unclean_elections
            .set_interval(now, Some(timing.unclean_election_interval_ms));
        self.leader_balance
            .set_interval(now, timing.leader_balance_interval_ms);
        self.token_check
            .set_interval(now, Some(timing.token_check_interval_ms));
        self.settings = Some(settings);
    }

    /// A node serves for its own timeout after a heartbeat. With a shorter one here, two leaders would acknowledge `acks=1`.
    fn timeout_of(&self, node: BrokerId) -> Duration {
        let settings = self.settings.as_ref();
        let registered = settings.and_then(|settings| settings.session_timeouts.get(&node).copied());
        registered.unwrap_or_default().max(self.session_timeout)
    }

    /// This process has become the controller. `predecessor` is the previous controller's broker, with the
    /// time at which this member last heard it. Its session does not start again. It runs from when a
    /// majority may last have heard that controller, which answered its own broker's heartbeats until then.
    pub fn took_over(
        &mut self,
        now: Instant,
        image: &ClusterImage,
        predecessor: Option<(BrokerId, Instant)>,
    ) {
        self.brokers.clear();
        self.impairments.forget();
        self.isolation = Isolation::default();
        self.isolation.broker_heard(now);
        self.outage.clear();
        self.log_reports = LogReports::default();
        self.last_event = Some(now);
        self.unclean_elections.restart(now);
        self.leader_balance.restart(now);
        self.token_check.stop();
        if !image.delegation_tokens().is_empty() {
            self.token_check.hurry(now);
        }
        for broker in image.nodes().values().filter(|broker| !broker.fenced) {
            self.unfenced(now, broker.id);
        }
        if let Some((id, heard)) = predecessor
            && let Some(session) = self.brokers.get_mut(&id).and_then(|state| state.session.as_mut())
        {
            let silence = now.saturating_since(heard);
            session.last_heartbeat = heard.min(now) + silence.saturating_sub(self.predecessor_silence);
        }
    }

    /// This process has become the controller before it has registered, so all brokers may have crashed. They leave the ISR
    /// together, unless one of them is heard. Returns them.
    ///
    /// Timeline of the outage otherwise: brokers 1 and 2 register again, and leave the ISR in turn. Broker 3 stays away, and is
    /// the whole ISR. It could have acknowledged records alone, so no other broker may lead.
    pub fn suspect_outage(&mut self, image: &ClusterImage) -> Vec<BrokerId> {
        if all_report_logs(image) && !planted::is(Bug::OutageEndsInTurn) {
            let unfenced = image.brokers().values().filter(|broker| !broker.fenced);
            self.outage = unfenced.map(|broker| broker.id).lean_collect();
        }
        self.outage.iter().copied().collect()
    }

    /// A crashed broker wants to register. Returns whether it must wait until the others are heard or fenced.
    pub(super) fn awaits_outage(&mut self, now: Instant, broker: BrokerId) -> bool {
        let must_wait = self.outage.contains(&broker) && self.outage.len() > 1;
        if must_wait {
            self.gone(now, broker);
        }
        must_wait
    }

    /// When the last session of the brokers of an outage ends.
    fn outage_end(&self) -> Option<Instant> {
        self.outage.iter().filter_map(|id| self.end(*id)).max()
    }

    pub(super) fn log_reports(&mut self) -> &mut LogReports {
        &mut self.log_reports
    }

    /// A heartbeat of the broker's current registration has arrived.
    pub fn heartbeat(&mut self, now: Instant, broker: BrokerId, metadata_offset: Offset) {
        self.detect_suspension(now);
        if self.outage.contains(&broker) {
            self.outage.clear();
        }
        let timeout = self.timeout_of(broker);
        let state = self.brokers.entry(broker).or_default();
        state.metadata_offset = metadata_offset;
        state.unread.applied_up_to(metadata_offset);
        if state.unread.overdue_for(now) > Some(timeout * UNREAD_SESSIONS) {
            return;
        }
        state.is_fencing = false;
        if let Some(session) = &mut state.session {
            *session = Session::begin(now);
        }
    }

    /// Call it after [`Liveness::received`].
    pub(super) fn health_reported(
        &mut self,
        now: Instant,
        broker: &BrokerImage,
        report: Option<&HealthReport>,
    ) {
        let metadata_wait = self
            .brokers
            .entry(broker.id)
            .or_default()
            .unread
            .unreceived_for(now);
        self.impairments.reported(now, broker, report, metadata_wait);
        self.handover.start(now);
    }

    /// Whether the controller's own disk is much slower than the others, and a successor can be elected without it.
    pub fn should_resign(&self, now: Instant, own: &BrokerImage, voters: &[BrokerId]) -> bool {
        self.impairments.has_stalled_disk(now, own) && {
            let responsive = self.impairments.responsive(now);
            let electors = voters
                .iter()
                .filter(|id| **id != own.id && responsive.contains(id));
            voters.is_empty() || electors.count() * 2 > voters.len()
        }
    }

    pub fn isolation(&mut self) -> &mut Isolation {
        &mut self.isolation
    }

    pub(super) fn impairments(&mut self) -> &mut Impairments {
        &mut self.impairments
    }

    pub(super) fn handover(&mut self) -> &mut Timer {
        &mut self.handover
    }

    /// The broker has received the metadata log up to `offset`, and may still be applying it.
    pub(super) fn received(&mut self, broker: BrokerId, offset: Offset) {
        let state = self.brokers.entry(broker).or_default();
        state.unread.received_up_to(offset);
    }

    /// The metadata log up to `offset` may have changed a leadership of the broker.
    pub fn leadership_changed(
        &mut self,
        now: Instant,
        broker: BrokerId,
        offset: Offset,
        change: LeadershipChange,
    ) {
        let state = self.brokers.entry(broker).or_default();
        state.unread.push(now, offset, change);
    }

    /// How long the broker should have known a change of its leaderships that it has not read, according to its heartbeats.
    pub(super) fn overdue_for(&self, now: Instant, broker: BrokerId) -> Option<Duration> {
        self.brokers.get(&broker)?.unread.overdue_for(now)
    }

    /// The broker's process is dead: nothing listens on its port. A later heartbeat revokes this.
    pub fn gone(&mut self, now: Instant, broker: BrokerId) {
        self.detect_suspension(now);
        let state = self.brokers.get_mut(&broker);
        if let Some(session) = state.and_then(|state| state.session.as_mut()) {
            session.is_gone = true;
        }
    }

    /// When [`super::Controller::tick`] is next due, unless another event comes first. `None`: there is no
    /// deadline.
    pub fn next_deadline(&self) -> Option<Instant> {
        let others = self.brokers.keys().filter(|id| !self.outage.contains(id));
        let ends = others.filter_map(|id| self.end(*id)).chain(self.outage_end());
        // A regular tick, also when all brokers are well: if it comes late, this process was suspended.
        let has_sessions = self.brokers.values().any(|state| state.session.is_some());
        let pulse = self
            .last_event
            .filter(|_| has_sessions)
            .map(|last| last + self.session_timeout / 4);
        let timers = [
            self.unclean_elections.due,
            self.leader_balance.due,
            self.token_check.due,
            self.handover.due,
        ];
        ends.chain(pulse).chain(timers.into_iter().flatten()).min()
    }

    /// Whether the broker has a session that has not ended.
    pub fn is_live(&self, now: Instant, broker: BrokerId) -> bool {
        self.end(broker).is_some_and(|end| now < end)
    }

    /// Whether the broker flaps, and stays fenced until its hold ends.
    pub fn is_held_down(&self, now: Instant, broker: BrokerId) -> bool {
        self.brokers
            .get(&broker)
            .is_some_and(|state| state.flaps.is_held(now))
    }

    /// When the broker's session ends; `None` if it has none.
    fn end(&self, broker: BrokerId) -> Option<Instant> {
        let session = self.brokers.get(&broker)?.session?;
        let count = match session {
            Session { is_gone: true, .. } => 0,
            Session {
                has_reprieve: true, ..
            } => 2,
            _ => 1,
        };
        Some(session.last_heartbeat + self.timeout_of(broker) * count)
    }

    /// The unfenced brokers whose session has ended.
    pub(super) fn silent(&mut self, now: Instant, image: &ClusterImage) -> Vec<BrokerId> {
        self.detect_suspension(now);
        let mut unfenced_count = 0;
        let mut quiet_count = 0;
        for broker in image.nodes().values() {
            let timeout = self.timeout_of(broker.id);
            let state = self.brokers.entry(broker.id).or_default();
            if broker.fenced {
                state.session = None;
                state.is_fencing = false;
                continue;
            }
            // If the log did not take a fence, the broker is still unfenced, and is fenced again.
            let session = state.session.get_or_insert_with(|| Session::begin(now));
            unfenced_count += 1;
            let silence = now.saturating_since(session.last_heartbeat);
            // Counts brokers that fell silent within the same session, also those with half of it left.
            if !session.is_gone && silence >= timeout / 2 {
                quiet_count += 1;
            }
        }
        self.brokers.retain(|id, _| image.node(*id).is_some());
        let is_mass = quiet_count >= 2 && quiet_count * 3 > unfenced_count;
        for session in self
            .brokers
            .values_mut()
            .filter_map(|state| state.session.as_mut())
        {
            session.has_reprieve = is_mass && !session.is_gone;
        }
        let has_ended = |id: &BrokerId| self.is_gone(*id) || self.end(*id).is_some_and(|end| end <= now);
        let mut silent = Vec::from_iter(self.brokers.keys().copied().filter(has_ended));
        self.outage
            .retain(|id| image.broker(*id).is_some_and(|broker| !broker.fenced));
        if !self.outage.iter().all(|id| silent.contains(id)) {
            silent.retain(|id| !self.outage.contains(id));
        }
        silent
    }

    /// The broker is unfenced and may lead partitions.
    pub(super) fn unfenced(&mut self, now: Instant, broker: BrokerId) {
        let state = self.brokers.entry(broker).or_default();
        state.session = Some(Session::begin(now));
        state.is_fencing = false;
        state.shutdown_offset = None;
    }

    /// Whether the broker's process was found dead.
    pub(super) fn is_gone(&self, broker: BrokerId) -> bool {
        let session = self.brokers.get(&broker).and_then(|state| state.session);
        session.is_some_and(|session| session.is_gone)
    }

    /// The broker was fenced at its own request.
    pub(super) fn fenced_on_request(&mut self, broker: BrokerId) {
        let state = self.brokers.entry(broker).or_default();
        state.session = None;
        state.shutdown_offset = None;
    }

    /// The broker was fenced because it failed. Returns whether the failure is new, not a retry after the log
    /// rejected the fence.
    pub(super) fn fenced_for_failure(&mut self, now: Instant, broker: BrokerId) -> bool {
        self.fenced_on_request(broker);
        let state = self.brokers.entry(broker).or_default();
        if std::mem::replace(&mut state.is_fencing, true) {
            return false;
        }
        state.flaps.fenced(now);
        if state.flaps.is_held(now) {
            tracing::warn!(
                node = broker.0,
                hold_ms = state.flaps.hold.as_millis() as u64,
                "a node fails repeatedly, and stays fenced for a while"
            );
        }
        true
    }

    /// A new process of the broker has registered.
    pub(super) fn registered(&mut self, broker: BrokerId, restarted_at: Option<Instant>) {
        self.fenced_on_request(broker);
        self.outage.remove(&broker);
        let state = self.brokers.entry(broker).or_default();
        state.metadata_offset = Offset(-1);
        state.restarted_at = restarted_at;
    }

    /// The brokers to which no leaders return yet. A new process may have another address, as a pod does, and Kubernetes' DNS and the JVM
    /// each cache the former one for 30 s. An operator who has set a shorter interval wants the leaders back sooner.
    pub(super) fn just_restarted(&self, now: Instant) -> BTreeSet<BrokerId> {
        const ADDRESS_CACHES: Duration = Duration::from_secs(60);
        let delay = ADDRESS_CACHES.min(self.leader_balance.interval.unwrap_or_default());
        let is_new = |state: &Broker| state.restarted_at.is_some_and(|at| now < at + delay);
        let brokers = self.brokers.iter().filter(|(_, state)| is_new(state));
        brokers.map(|(id, _)| *id).lean_collect()
    }

    pub(super) fn unregistered(&mut self, broker: BrokerId) {
        self.brokers.remove(&broker);
    }

    /// Offset at which the log has the broker's shutdown. The first call sets it to `at`.
    pub(super) fn shutdown_offset(&mut self, broker: BrokerId, at: Offset) -> Offset {
        let state = self.brokers.entry(broker).or_default();
        *state.shutdown_offset.get_or_insert(at)
    }

    /// The offset up to which every active broker has the metadata log; `None` if none is active.
    pub(super) fn lowest_active_offset(&self, image: &ClusterImage) -> Option<Offset> {
        let active = image.active_brokers();
        active
            .map(|broker| {
                let state = self.brokers.get(&broker.id);
                state.map_or(Offset(-1), |state| state.metadata_offset)
            })
            .min()
    }

    pub(super) fn unclean_elections(&mut self) -> &mut Timer {
        &mut self.unclean_elections
    }

    pub(super) fn leader_balance(&mut self) -> &mut Timer {
        &mut self.leader_balance
    }

    pub fn token_check(&self) -> Timer {
        self.token_check
    }

    pub(super) fn token_check_mut(&mut self) -> &mut Timer {
        &mut self.token_check
    }

    /// Detects that this process was suspended, so that it does not blame the brokers for heartbeats that it
    /// did not read.
    fn detect_suspension(&mut self, now: Instant) {
        let Some(last) = self.last_event.replace(now) else {
            return;
        };
        let slept = now.saturating_since(last);
        if slept <= self.session_timeout / 2 {
            return;
        }
        tracing::warn!(
            slept_ms = slept.as_millis() as u64,
            "the controller was suspended for a while; silent brokers get more time"
        );
        let halves = Vec::from_iter(self.brokers.keys().map(|id| self.timeout_of(*id) / 2));
        for (state, half) in self.brokers.values_mut().zip(halves) {
            let Some(session) = &mut state.session else {
                continue;
            };
            let silence = now.saturating_since(session.last_heartbeat);
            if !session.has_grace && silence > half {
                session.has_grace = true;
                // Leaves half a session from now.
                session.last_heartbeat += silence - half;
            }
        }
    }
}

/// Other members may have heard the previous controller up to one heartbeat later than this one.
fn predecessor_silence(session_timeout: Duration, heartbeat_interval: Duration) -> Duration {
    SILENCE_BEFORE_TAKEOVER
        .min(session_timeout / 2)
        .saturating_sub(heartbeat_interval)
}

/// Repeats work at an interval.
#[derive(Copy, Clone, Debug)]
pub struct Timer {
    interval: Option<Duration>,
    due: Option<Instant>,
}

impl Timer {
    fn every(interval_ms: Option<u64>) -> Self {
        Timer {
            interval: interval_ms.map(Duration::from_millis),
            due: None,
        }
    }

    /// A new interval delays no work that is due sooner. A timer that had none starts.
    fn set_interval(&mut self, now: Instant, interval_ms: Option<u64>) {
        let interval = interval_ms.map(Duration::from_millis);
        let before = std::mem::replace(&mut self.interval, interval);
        if before != interval && (self.due.is_some() || before.is_none()) {
            let next = interval.map(|interval| now + interval);
            self.due = next.map(|next| self.due.map_or(next, |due| due.min(next)));
        }
    }

    pub fn due(self) -> Option<Instant> {
        self.due
    }

    /// Starts to count, unless it does so already.
    pub(super) fn start(&mut self, now: Instant) {
        if self.due.is_none() {
            self.restart(now);
        }
    }

    pub(super) fn stop(&mut self) {
        self.due = None;
    }

    fn restart(&mut self, now: Instant) {
        self.due = self.interval.map(|interval| now + interval);
    }

    pub(super) fn is_due(&self, now: Instant) -> bool {
        self.due.is_some_and(|due| due <= now)
    }

    /// All the work was done.
    pub(super) fn done(&mut self, now: Instant) {
        self.restart(now);
    }

    /// Part of the work was done; the rest follows soon.
    pub(super) fn done_in_part(&mut self, now: Instant) {
        self.due = Some(now + CONTINUE_AFTER);
    }

    /// Makes the work due now, because a change may have made it possible.
    pub(super) fn hurry(&mut self, now: Instant) {
        self.due = Some(now);
    }
}

#[cfg(test)]
#[path = "liveness_tests.rs"]
mod tests;
