//! A term lasts while this broker is the controller of one epoch and the balancer has work. Each has a new [`balancer::Balancer`].

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::select;
use metadata::controller::has_noted_throttles;
use metadata::image::ClusterImage;
use reactor::Instant;
use reactor::sync::Notify;
use types::{ControllerEpoch, Offset};

use super::actions;
use super::background::BackgroundBalancer;
use super::facts::has_work;
use super::host::Host;
use super::progress_log::ProgressLog;
use super::round::{ROUND_TIMEOUT, round};
use crate::local;

/// The pause after a turn is this multiple of its planning time, so that turns use at most a third of a core.
const PAUSE_FACTOR: u32 = 2;
/// A plan with low priority can take long on a busy machine. Moves should not wait twice as long for their successors.
const PAUSE_MAX: Duration = Duration::from_secs(10);
/// Noted throttles expire by time alone, and rounds may be 30 s apart.
const THROTTLES_POLL: Duration = Duration::from_secs(2);

pub struct Term {
    pub epoch: ControllerEpoch,
    pub balancer: Rc<BackgroundBalancer>,
    /// Metadata offset of the image that the last turn used. `None` until the first turn has ended.
    offset: Cell<Option<Offset>>,
    report_interval: Cell<Duration>,
    due: Notify,
    turned: Notify,
}

/// When the next turn may begin, and when it must.
struct Schedule {
    pause: Duration,
    timeout: Option<Duration>,
}

impl Term {
    /// The term that is due, which is started if need be. A term ends by itself, between two turns. An abort could lose the audit
    /// events of the actions that end its work.
    pub fn ensure(host: &Rc<Host>, image: &ClusterImage) -> Option<Rc<Term>> {
        let epoch = host.controller_epoch()?;
        if !has_work(&host.node.config, image) {
            return None;
        }
        let latest = host.term.borrow().clone();
        match latest {
            Some(term) if term.epoch == epoch => return Some(term),
            Some(ended) => ended.due.notify_one(),
            None => {}
        }
        let term = Rc::new(Term {
            epoch,
            balancer: Rc::new(BackgroundBalancer::new(&host.node)),
            offset: Cell::new(None),
            report_interval: Cell::new(ROUND_TIMEOUT),
            due: Notify::new(),
            turned: Notify::new(),
        });
        host.term.replace(Some(term.clone()));
        let running = TermTask {
            host: host.clone(),
            term: term.clone(),
        };
        reactor::spawn(running.run()).detach();
        Some(term)
    }

    /// Makes a turn due if the image is new, or if the term has to end.
    pub fn follow(&self, host: &Host, image: &ClusterImage) {
        if !self.is_current(host) || self.offset.get() < Some(image.position().offset) {
            self.due.notify_one();
        }
    }

    /// Before its first turn, a status would lack the planned steps and the obstacles.
    pub fn has_turned(&self) -> bool {
        self.offset.get().is_some()
    }

    pub async fn first_turn(&self) {
        loop {
            let turned = self.turned.notified();
            if self.has_turned() {
                return;
            }
            turned.await;
        }
    }

    fn is_current(&self, host: &Host) -> bool {
        host.controller_epoch() == Some(self.epoch)
    }
}

/// The task of a term. Its end frees the place for the next term, also after a panic.
struct TermTask {
    host: Rc<Host>,
    term: Rc<Term>,
}

impl TermTask {
    async fn run(self) {
        let epoch = self.term.epoch.0;
        tracing::info!(epoch, "balancer: running on this broker");
        let began = reactor::now();
        round(&self.host, &self.term.balancer, ROUND_TIMEOUT).await;
        select(Box::pin(self.turns()), Box::pin(self.rounds(began))).await;
        tracing::info!(epoch, "balancer: stopped on this broker");
    }

    /// Never ends. A slow broker does not change the interval, because that counts from the beginning of a round.
    async fn rounds(&self, mut began: Instant) {
        let term = &self.term;
        loop {
            let interval = term.report_interval.get();
            let left = (began + interval).saturating_since(reactor::now());
            // A turn that starts moves shortens the interval.
            if reactor::timeout(left, term.turned.notified()).await.is_err() {
                began = reactor::now();
                round(&self.host, &term.balancer, ROUND_TIMEOUT.min(interval)).await;
                term.due.notify_one();
            }
        }
    }

    async fn turns(&self) {
        let mut progress_log = ProgressLog::default();
        while let Some(next) = self.turn(&mut progress_log).await {
            reactor::sleep(next.pause).await;
            let due = self.term.due.notified();
            match next.timeout {
                Some(timeout) => {
                    let _due_either_way = reactor::timeout(timeout, due).await;
                }
                None => due.await,
            }
        }
    }

    /// `None`: the term has ended.
    async fn turn(&self, progress_log: &mut ProgressLog) -> Option<Schedule> {
        let (host, term) = (&self.host, &self.term);
        let access = term.balancer.access().await;
        let mut image = local::image(&host.main).await?;
        if !term.is_current(host) {
            return None;
        }
        progress_log.follow_moves(&image);
        if !has_work(&host.node.config, &image) {
            return None;
        }
        let (offset, began) = (image.position().offset, reactor::now());
        let planning = access.run(&image, |balancer, now, facts| {
            let actions = balancer.turn(now, facts);
            (actions, balancer.report_interval(&facts.settings))
        });
        let (actions, report_interval) = planning.await;
        let took = reactor::now().saturating_since(began);
        if !actions.is_empty() {
            actions::carry_out(host, term, progress_log, &actions).await;
            // With the earlier image, a step that has just started would be neither planned nor running.
            image = local::image(&host.main).await?;
        }
        let status = access.status(&image).await;
        if !term.is_current(host) {
            return None;
        }
        progress_log.follow_obstacles(&status.obstacles);
        host.metrics.show(&status);
        term.offset.set(Some(offset));
        term.report_interval.set(report_interval);
        term.turned.notify_waiters();
        Some(Schedule {
            pause: took.saturating_mul(PAUSE_FACTOR).min(PAUSE_MAX),
            timeout: has_noted_throttles(&image).then_some(THROTTLES_POLL),
        })
    }
}

impl Drop for TermTask {
    fn drop(&mut self) {
        let mut latest = self.host.term.borrow_mut();
        if latest.take_if(|latest| Rc::ptr_eq(latest, &self.term)).is_some() {
            self.host.metrics.hide();
        }
    }
}
