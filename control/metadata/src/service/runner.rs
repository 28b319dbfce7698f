//! The control thread's main task. It follows the metadata log, and leads while this member is the
//! controller.
//!
//! ```text
//!            campaign won                      deposed, or the store names another controller
//! following ---------------> taking over -> leading ------------------------------------> following
//!     |  read, apply, publish                 | decide, append, apply, publish
//! ```

use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use engine::planted::{self, Bug};
use futures_util::future::{Either, LocalBoxFuture, select};
use reactor::Instant;

use super::broker_watch::BrokerWatch;
use super::call_router::CallRouter;
use super::missed_move;
use super::peers::Peers;
use super::port::ServiceFault;
use super::pre_vote;
use super::queue::Queue;
use super::replay::Replayed;
use super::session::Session;
use super::shared_state::{SharedState, Suspicion};
use super::snapshots::Snapshots;
use crate::image::{ClusterImage, Delta};
use crate::record::Record;
use crate::store::{LastCreation, LeadError, Leadership};
use types::{Backoff, BrokerId, ControllerEpoch};

/// Publishes images to the shards. Runs on the control thread.
pub trait Publish: Send + 'static {
    /// Resolves when every shard uses `image`. `delta` holds the changes since the previous image.
    fn publish(&mut self, image: Arc<ClusterImage>, delta: Arc<Delta>) -> LocalBoxFuture<'_, ()>;
}

/// The state of the main task.
pub(super) struct Runner {
    pub(super) state: Rc<SharedState>,
    pub(super) router: Rc<CallRouter>,
    pub(super) session: Arc<Session>,
    pub(super) queue: Rc<Queue>,
    pub(super) watch: Rc<BrokerWatch>,
    /// `None` in a cluster of one broker.
    pub(super) peers: Option<Rc<dyn Peers>>,
    pub(super) seen: Replayed,
    pub(super) publish: Box<dyn Publish>,
    pub(super) snapshots: Snapshots,
    pub(super) last_creation: LastCreation,
    /// The cluster has one broker: nobody sends heartbeats.
    pub(super) is_alone: bool,
    /// The shards have started and receive images.
    pub(super) has_shards: bool,
    /// As the controller: the store rejected a write, and the next one waits until then.
    pub(super) refused_until: Option<Instant>,
    /// Initial records of a new cluster, in addition to the controller's own.
    pub(super) first_records: Vec<Record>,
}

/// Why this member stopped leading.
pub(super) enum Ended {
    Stopped,
    Deposed,
    /// This member has ended the log in this store.
    Moved,
}

/// The previous controller, and why it was suspected.
pub(super) type Predecessor = (BrokerId, Suspicion);

type Campaign = Pin<Box<dyn Future<Output = Result<ControllerEpoch, LeadError>>>>;

/// Random delay before a campaign, so that members that miss the controller at the same moment do not all ask
/// the store at once.
const HOLD_OFF_MAX: Duration = Duration::from_millis(40);
/// A broker with a stalled disk lets the others campaign first.
const STALLED_HOLD_OFF: Duration = Duration::from_millis(300);
/// Pause between two campaigns of this member. It doubles while the member leads only shortly: otherwise two
/// members that cannot reach each other would depose each other in turn.
const CAMPAIGN_BACKOFF: Backoff = Backoff::from_millis(250, 30_000);
const LED_LONG: Duration = Duration::from_secs(20);
/// Pause after a campaign that a shared store rejected. A full etcd writes an alarm into its log for each
/// try.
const REJECTED_PAUSE: Duration = Duration::from_secs(1);

/// When this member may campaign again.
#[derive(Default)]
struct CampaignBackoff {
    not_before: Option<Instant>,
    /// Consecutive terms that ended within [`LED_LONG`].
    short_terms: u32,
    /// The epoch that the last campaign has won.
    won: Option<ControllerEpoch>,
}

impl CampaignBackoff {
    fn tried(&mut self) {
        self.won = None;
        self.not_before = Some(reactor::now() + CAMPAIGN_BACKOFF.first);
    }

    fn refused(&mut self) {
        self.not_before = Some(reactor::now() + REJECTED_PAUSE);
    }

    fn led(&mut self, time: Duration) {
        self.short_terms = if time > LED_LONG { 0 } else { self.short_terms + 1 };
        self.not_before = Some(reactor::now() + CAMPAIGN_BACKOFF.delay_at(self.short_terms));
    }

    fn left(&self) -> Duration {
        self.not_before
            .map_or(Duration::ZERO, |at| at.saturating_since(reactor::now()))
    }
}

impl Runner {
    /// Runs until the member is stopped, or the log fails.
    pub(super) async fn run(mut self) -> Result<(), ServiceFault> {
        let mut backoff = CampaignBackoff::default();
        loop {
            if self.state.leading().is_none() {
                match self.follow(&mut backoff).await? {
                    Some((epoch, predecessor)) => self.take_over(epoch, predecessor).await?,
                    None => break,
                }
            }
            let Some(epoch) = self.state.leading() else {
                continue;
            };
            let began = reactor::now();
            match self.lead(epoch).await? {
                Ended::Stopped => {
                    self.state.log().resign(epoch).await;
                    break;
                }
                Ended::Moved => {
                    for call in self.queue.take_all() {
                        self.router.submit(call);
                    }
                    self.relocate(true).await?;
                    backoff = CampaignBackoff::default();
                }
                Ended::Deposed => {
                    tracing::info!(epoch = epoch.0, "another member is the controller");
                    backoff.led(reactor::now().saturating_since(began));
                    self.state.set_leading(None);
                    for call in self.queue.take_all() {
                        self.router.submit(call);
                    }
                }
            }
        }
        self.snapshots.finish(&self.state.log(), &self.seen.image).await;
        Ok(())
    }

    /// Follows the log until this member becomes the controller (returned with the controller that it
    /// replaced), or is to stop (`None`).
    async fn follow(
        &mut self,
        backoff: &mut CampaignBackoff,
    ) -> Result<Option<(ControllerEpoch, Option<Predecessor>)>, ServiceFault> {
        let mut campaign: Option<Campaign> = None;
        let mut dead = None;
        let mut said = String::new();
        loop {
            let state = self.state.clone();
            let changed = state.changed().notified();
            self.catch_up().await?;
            if state.is_stopping() {
                return Ok(None);
            }
            if self.relocate(false).await? {
                (campaign, dead, *backoff) = (None, None, CampaignBackoff::default());
                continue;
            }
            self.check_namesake(backoff)?;
            if campaign.is_none()
                && backoff.left().is_zero()
                && let Some(predecessor) = self.reason_to_lead()
            {
                backoff.tried();
                dead = state
                    .suspicion()
                    .and_then(|known| Some((state.controller()?.controller, known)));
                campaign = Some(self.campaign(predecessor));
            }
            let log = state.log();
            let grown = log.wait_past(self.seen.next);
            let left = backoff.left();
            let wait = async {
                match left {
                    left if left.is_zero() => std::future::pending().await,
                    left => reactor::sleep(left).await,
                }
            };
            let something = select(Box::pin(changed), select(Box::pin(grown), Box::pin(wait)));
            let running = async {
                match &mut campaign {
                    Some(campaign) => campaign.await,
                    None => std::future::pending().await,
                }
            };
            match select(Box::pin(running), something).await {
                Either::Left((result, _)) => {
                    campaign = None;
                    match result {
                        Ok(epoch) => {
                            backoff.won = Some(epoch);
                            return Ok(Some((epoch, dead)));
                        }
                        Err(LeadError::Append(error)) => return Err(error.into()),
                        Err(error) => {
                            if matches!(error, LeadError::Unavailable(_)) && !state.log().is_local() {
                                backoff.refused();
                            }
                            // a store that takes no writes gives the same reason at each try
                            let why = error.to_string();
                            if why != said {
                                tracing::info!(%error, "not the controller");
                                said = why;
                            }
                        }
                    }
                }
                Either::Right((Either::Right((Either::Left((Err(fault), _)), _)), _)) => {
                    return Err(crate::store::AppendError::Fault(fault).into());
                }
                Either::Right(_) => {}
            }
        }
    }

    /// Reacts if another process with this node's id has deposed this one in a shared store (invariant 24). The registered process
    /// campaigns again at once, before the other one can register. A process that has never registered stops.
    fn check_namesake(&self, backoff: &mut CampaignBackoff) -> Result<(), ServiceFault> {
        let is_namesake = |known: &Leadership| {
            known.controller == self.state.me.id && backoff.won.is_some_and(|won| known.epoch > won)
        };
        let Some(namesake) = self.state.controller().filter(is_namesake) else {
            return Ok(());
        };
        if self.state.log().is_local() || planted::is(Bug::CopyReplacesController) {
            return Ok(());
        }
        if self.watch.is_registered(&self.seen.image) {
            *backoff = CampaignBackoff::default();
        } else if self.session.broker_epoch().is_none() {
            return Err(ServiceFault::IdTaken(namesake.endpoint));
        }
        Ok(())
    }

    /// Whether this member should campaign, and the epoch that it would replace. It should if there is no
    /// controller, the controller is believed dead, or the controller was an earlier process of this member.
    fn reason_to_lead(&self) -> Option<Option<ControllerEpoch>> {
        match self.state.controller() {
            None => Some(None),
            Some(known) if known.controller == self.state.me.id => Some(Some(known.epoch)),
            Some(known) => self.state.suspicion().map(|_| Some(known.epoch)),
        }
    }

    fn campaign(&self, predecessor: Option<ControllerEpoch>) -> Campaign {
        let (state, session) = (self.state.clone(), self.watch.session_timeout());
        let peers = self.peers.clone().filter(|_| !state.log().is_local());
        let mut hold_off = HOLD_OFF_MAX.mul_f64((reactor::random_u64() % 1000) as f64 / 1000.0);
        if peers.is_some() && self.session.health().disks().stalled.is_some() {
            hold_off += STALLED_HOLD_OFF;
        }
        Box::pin(async move {
            reactor::sleep(hold_off).await;
            if let Some(obstacle) = missed_move::obstacle_to_leading(&state).await {
                return Err(LeadError::Unavailable(obstacle.to_owned()));
            }
            if let Some(peers) = peers
                && !pre_vote::may_campaign(&state, &*peers, session).await
                && let Some(controller) = state.controller()
            {
                return Err(LeadError::Taken(controller));
            }
            state.log().lead(predecessor).await
        })
    }
}
