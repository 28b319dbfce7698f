//! All producers of a run: their start, their end, and the checks in between.

use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::select;
use reactor::{Instant, Task};

use super::{Config, Producer};
use crate::run::Run;

/// How soon the end of a run is noticed.
const TICK: Duration = Duration::from_millis(10);
/// The search for stalled partitions visits all of them.
const CHECK_PAUSE: Duration = Duration::from_millis(250);

pub struct Producers {
    pub config: Rc<Config>,
    pub run: Rc<Run>,
    pub all: Vec<Rc<Producer>>,
}

impl Producers {
    /// Follows the schedule until each record is accounted for.
    pub async fn produce(&self) {
        reactor::sleep_until(self.run.start()).await;
        let follow = |producer: &Rc<Producer>| reactor::spawn(producer.clone().follow_leaders());
        let tasks: Vec<_> = self.all.iter().map(follow).collect();
        select(pin!(self.watch()), pin!(self.run.abandoned())).await;
        tasks.iter().for_each(Task::abort);
        let now = reactor::now();
        for producer in &self.all {
            let brokers: Vec<i32> = producer.links.borrow().keys().copied().collect();
            brokers.into_iter().for_each(|broker| producer.drop_link(broker));
            producer.abandon(true, now);
        }
        let schedule = &self.config.schedule;
        let end = match schedule.end() {
            Some(end) if end <= self.run.until() => end,
            None if schedule.is_taken() && self.run.is_whole() => self.run.start(),
            Some(_) | None => self.run.until().min(now),
        };
        self.run.lasted_until(end);
    }

    async fn watch(&self) {
        let (mut checked_at, mut has_given_up) = (reactor::now(), false);
        loop {
            reactor::sleep(TICK).await;
            let now = reactor::now();
            if now >= self.run.sends_until() && !std::mem::replace(&mut has_given_up, true) {
                self.all.iter().for_each(|producer| producer.give_up(now));
            }
            if self.all.iter().all(|producer| producer.is_done(now)) {
                return;
            }
            if now >= checked_at + CHECK_PAUSE {
                checked_at = now;
                self.all.iter().for_each(|producer| producer.check(now));
            }
        }
    }

    /// Sets the records per second from `start` on.
    pub fn set_rate(&self, start: Instant, rate: f64) {
        self.config.schedule.set_rate(start, rate);
        self.all
            .iter()
            .for_each(|producer| producer.changed.notify_waiters());
    }
}
