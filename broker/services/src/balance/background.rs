//! A [`Balancer`] whose methods run on a helper thread, one at a time. A plan takes up to seconds.

use std::cell::RefCell;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use balancer::{Balancer, Facts, Report, Status};
use metadata::image::ClusterImage;
use node::Node;
use reactor::Instant;
use reactor::sync::{Budget, Reservation, lock};
use shard::topic_config;
use types::{BrokerId, Offset, TopicIdPartition};

use super::facts;
use super::round::Reporters;

pub struct BackgroundBalancer {
    pub reporters: Reporters,
    node: Arc<Node>,
    began: Instant,
    /// Only the job of an [`Access`] locks it, so no thread waits for it.
    state: Arc<Mutex<State>>,
    /// One slot, for the [`Access`].
    slot: Budget,
    /// Events since the last job, with their times, the oldest first. It has at most one report of each broker.
    inbox: RefCell<Vec<(Duration, Event)>>,
    /// The last status, with the offset of its image.
    last_status: RefCell<Option<(Offset, Status)>>,
}

/// The exclusive use of a [`BackgroundBalancer`].
pub struct Access<'a> {
    owner: &'a BackgroundBalancer,
    _slot: Reservation,
}

enum Event {
    Report(BrokerId, Report),
    Refusal(TopicIdPartition, String),
}

#[derive(Default)]
struct State {
    balancer: Balancer,
    facts: Facts,
    /// The offset of the image and the voters from which `facts` were built. In an idle cluster, they stay the same.
    source: Option<(Offset, Vec<BrokerId>)>,
}

impl BackgroundBalancer {
    pub fn new(node: &Arc<Node>) -> BackgroundBalancer {
        BackgroundBalancer {
            reporters: Reporters::new(),
            node: node.clone(),
            began: reactor::now(),
            state: Arc::default(),
            slot: Budget::new(1),
            inbox: RefCell::default(),
            last_status: RefCell::default(),
        }
    }

    pub fn age(&self) -> Duration {
        reactor::now().saturating_since(self.began)
    }

    /// Replaces a report that the rules have not seen yet. Its counters only grow, so the newer one includes it.
    pub fn add_report(&self, broker: BrokerId, report: Report) {
        let mut inbox = self.inbox.borrow_mut();
        inbox.retain(|(_, event)| !matches!(event, Event::Report(of, _) if *of == broker));
        inbox.push((self.age(), Event::Report(broker, report)));
    }

    /// The controller has rejected a step of the partition or its cancellation, or has not answered.
    pub fn add_refusal(&self, key: TopicIdPartition, answer: String) {
        self.inbox
            .borrow_mut()
            .push((self.age(), Event::Refusal(key, answer)));
    }

    /// The last result of [`Access::status`], and the offset of its image.
    pub fn last_status(&self) -> Option<(Offset, Status)> {
        self.last_status.borrow().clone()
    }

    /// Callers get it in the order of their calls. Read the image afterwards, so that it has the changes of the previous caller.
    pub async fn access(&self) -> Access<'_> {
        Access {
            owner: self,
            _slot: self.slot.reserve(1).await,
        }
    }
}

impl Access<'_> {
    /// Passes the waiting events to the rules, and then calls `work` with the time and the facts of `image`. The thread has a low
    /// priority, so that a plan delays neither producers nor heartbeats.
    ///
    /// Await the result: the job of a dropped future could run after the next one.
    pub async fn run<T: Send + 'static>(
        &self,
        image: &Arc<ClusterImage>,
        work: impl FnOnce(&mut Balancer, Duration, &Facts) -> T + Send + 'static,
    ) -> T {
        let owner = self.owner;
        let (events, now) = (owner.inbox.take(), owner.age());
        let (state, node, image) = (owner.state.clone(), owner.node.clone(), image.clone());
        reactor::background_low_priority(move || {
            let mut guard = lock(&state);
            let state = &mut *guard;
            for (at, event) in events {
                match event {
                    Event::Report(broker, report) => state.balancer.handle_report(at, broker.0, report),
                    Event::Refusal(key, answer) => {
                        state
                            .balancer
                            .handle_refusal(at, key.topic_id, key.partition.0, &answer)
                    }
                }
            }
            let source = (image.position().offset, node.control.voter_ids());
            if state.source.as_ref() != Some(&source) {
                let view = topic_config::view(&node, &image);
                state.facts = facts::of(&node.config, &view, &image, &source.1);
                state.source = Some(source);
            }
            work(&mut state.balancer, now, &state.facts)
        })
        .await
    }

    pub async fn status(&self, image: &Arc<ClusterImage>) -> Status {
        let status = self
            .run(image, |balancer, now, facts| balancer.status(now, facts))
            .await;
        let last = (image.position().offset, status.clone());
        self.owner.last_status.replace(Some(last));
        status
    }
}
