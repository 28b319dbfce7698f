//! Lets time pass, checks each image as soon as it is written, and stops and starts brokers.

use std::rc::Rc;
use std::time::Duration;

use metadata::image::ClusterImage;
use reactor::sim::seeds::Violation;
use reactor::sim::{Chance, HostId, ProcessId};
use reactor::{Instant, Signal};
use types::BrokerId;

use super::history::History;
use super::images::{self, id_of, index_of};
use super::rules::Rules;
use crate::cluster::Cluster;
use crate::invariants::ENDS;
use crate::reader::Reader;
use crate::{replicas, steps};

/// Each goal must be reached within this time. It includes the cooldown of partitions that an earlier episode has moved.
pub const STEP_MAX: Duration = Duration::from_secs(60);
pub const TICK: Duration = Duration::from_millis(100);
const LAST_READER: u32 = 1_000;

pub type Outcome<T = ()> = Result<T, Violation>;

pub struct Stage<'a> {
    pub cluster: &'a mut Cluster,
    pub chance: Chance,
    pub history: History,
    pub rules: Rules,
    /// Starts the brokers that are down and not absent.
    pub is_supervised: bool,
    /// The machine of the operator's commands.
    pub desk: HostId,
}

impl<'a> Stage<'a> {
    pub fn new(cluster: &'a mut Cluster, chance: Chance) -> Stage<'a> {
        Stage {
            chance,
            history: History::new(cluster.store.clone(), cluster.world.now()),
            rules: Rules::default(),
            is_supervised: true,
            desk: cluster.world.add_host("operator"),
            cluster,
        }
    }

    pub fn now(&self) -> Instant {
        self.cluster.world.now()
    }

    pub fn image(&self) -> Rc<ClusterImage> {
        self.history.image().clone()
    }

    /// The brokers that are not absent.
    pub fn members(&self) -> Vec<BrokerId> {
        let indexes = 0..self.cluster.brokers.len();
        let present = indexes.filter(|index| !self.cluster.absent.contains(index));
        present.map(id_of).collect()
    }

    /// Returns whether `is_done` has become true. If an image makes it true, no broker has acted on that image yet.
    pub fn run_until(&mut self, limit: Duration, is_done: impl Fn(&Stage<'_>) -> bool) -> Outcome<bool> {
        let deadline = self.now() + limit;
        while !is_done(self) {
            if self.now() >= deadline {
                return Ok(false);
            }
            self.tick(deadline)?;
        }
        Ok(true)
    }

    pub fn run_for(&mut self, length: Duration) -> Outcome {
        self.run_until(length, |_| false).map(drop)
    }

    pub fn run_up_to(&mut self, limit: Duration) -> Outcome {
        let length = self.chance.duration_below(limit);
        self.run_for(length)
    }

    /// Ends at the next write to the store, at the latest.
    fn tick(&mut self, deadline: Instant) -> Outcome {
        if self.is_supervised {
            self.cluster.start_missing();
        }
        let until = deadline.min(self.now() + TICK);
        let ran = self.cluster.world.run_while(until, || !self.history.is_behind());
        steps::check(self.cluster, ran.map(drop))?;
        let now = self.now();
        while let Some(begun) = self.history.advance(now) {
            for one in &begun {
                self.cluster.world.note(&self.history.describe_move(one));
                self.count("moves");
            }
            self.rules.check(&self.history, &begun)?;
        }
        Ok(())
    }

    pub fn count(&self, case: &'static str) {
        let model = &self.cluster.model;
        model.with(|state| *state.figures.faults.entry(case).or_default() += 1);
    }

    pub fn expect(&mut self, limit: Duration, what: &str, is_done: impl Fn(&Stage<'_>) -> bool) -> Outcome {
        self.cluster.world.note(&format!("waiting until {what}"));
        match self.run_until(limit, is_done)? {
            true => Ok(()),
            false => Err(Violation {
                invariant: ENDS,
                text: format!("not reached within {limit:?}: {what}"),
            }),
        }
    }

    pub fn wait(&mut self, what: &str, is_done: impl Fn(&ClusterImage) -> bool) -> Outcome {
        self.expect(STEP_MAX, what, |stage| is_done(stage.history.image()))
    }

    /// Runs a client to its end.
    pub fn complete(&mut self, what: &str, life: impl Future<Output = ()> + 'static) -> Outcome {
        let client = self.cluster.world.start(self.desk, "client", life);
        self.expect(STEP_MAX, what, |stage| !stage.cluster.world.is_running(client))
    }

    /// Waits until the cluster is healthy, has no state of the balancer, and has written no metadata for `quiet`.
    pub fn settle(&mut self, quiet: Duration) -> Outcome {
        let members = self.members();
        let what = format!(
            "all brokers are active, all replicas are in sync, no mark, order or throttle is left, and no metadata is written for {quiet:?}"
        );
        self.expect(STEP_MAX + 2 * quiet, &what, |stage| {
            let image = stage.history.image();
            stage.now() >= stage.history.written_at() + quiet
                && members.iter().all(|id| images::is_active(image, *id))
                && images::is_replicated(image)
                && !images::has_leftovers(image)
        })
    }

    /// Any member that `is_fit`. Without one, an earlier episode has left a cluster that this one cannot use.
    pub fn choose(
        &mut self,
        what: &str,
        is_fit: impl Fn(&ClusterImage, BrokerId) -> bool,
    ) -> Outcome<BrokerId> {
        let mut fit = self.members();
        fit.retain(|id| is_fit(self.history.image(), *id));
        if fit.is_empty() {
            return Err(Violation {
                invariant: ENDS,
                text: format!("the episode needs {what}, and finds none"),
            });
        }
        Ok(self.chance.pick(&fit))
    }

    /// A broker with at least four large replicas.
    pub fn choose_busy(&mut self) -> Outcome<BrokerId> {
        self.choose("a broker with four replicas", |image, id| {
            let large = images::partitions(image).filter(|(key, _)| images::is_large(image, *key));
            large.filter(|(_, state)| state.replicas.contains(&id)).count() >= 4
        })
    }

    /// Keeps the broker from being started, and returns its process.
    fn make_absent(&mut self, broker: BrokerId) -> ProcessId {
        self.cluster.absent.insert(index_of(broker));
        let process = self.cluster.brokers[index_of(broker)].process;
        process.expect("a started broker")
    }

    pub fn kill(&mut self, broker: BrokerId) {
        let process = self.make_absent(broker);
        self.cluster.world.kill(process);
    }

    /// The process is killed, or its machine loses power and answers no more.
    pub fn lose(&mut self, broker: BrokerId) {
        if self.chance.coin() {
            let host = self.cluster.brokers[index_of(broker)].host;
            self.cluster.world.power_cut(host);
        }
        self.kill(broker);
    }

    pub fn stop(&mut self, broker: BrokerId) -> Outcome {
        let process = self.make_absent(broker);
        self.cluster.world.signal(process, Signal::Terminate);
        self.expect(STEP_MAX, &format!("broker {broker} has stopped"), |stage| {
            !stage.cluster.world.is_running(process)
        })
    }

    /// Starts absent brokers together.
    pub fn start(&mut self, brokers: &[BrokerId]) -> Outcome {
        let before = self.image();
        for broker in brokers {
            self.cluster.absent.remove(&index_of(*broker));
        }
        let what = format!("the brokers {:?} have joined", images::numbers(brokers));
        let epoch = |image: &ClusterImage, id: BrokerId| image.broker(id).map(|broker| broker.epoch);
        self.wait(&what, |image| {
            let mut brokers = brokers.iter();
            brokers.all(|id| images::is_active(image, *id) && epoch(image, *id) != epoch(&before, *id))
        })
    }

    /// Kills the controller, and starts its broker again. Returns at the first image of its successor.
    pub fn kill_controller(&mut self) -> Outcome {
        if let Some(broker) = self.depose_controller()? {
            self.cluster.absent.remove(&index_of(broker));
        }
        Ok(())
    }

    /// Like [`Stage::kill_controller`], but returns when the killed broker has joined again.
    pub fn restart_controller(&mut self) -> Outcome {
        let killed = self.depose_controller()?;
        self.start(killed.as_slice())
    }

    /// Returns the killed broker. `None` if the controller is down already.
    fn depose_controller(&mut self) -> Outcome<Option<BrokerId>> {
        let members = self.members();
        let Some(controller) = self.history.controller.filter(|id| members.contains(id)) else {
            return Ok(None);
        };
        self.count("controller-kills");
        self.kill(controller);
        self.expect(STEP_MAX, "another broker is the controller", |stage| {
            stage.history.controller != Some(controller)
        })?;
        Ok(Some(controller))
    }

    /// Stops the producers, reads all records, and compares the replicas.
    pub fn check_records(&mut self, producers: Vec<ProcessId>) -> Outcome {
        for producer in producers {
            self.cluster.world.kill(producer);
        }
        // Once this write is acknowledged, the producers' last requests are finished or rejected.
        steps::check_writes(self.cluster)?;
        let reader = Reader::new(LAST_READER, steps::access(self.cluster));
        self.complete("all records are read", reader.read_all())?;
        replicas::check(self.cluster)?;
        crate::metadata::check(self.cluster)
    }
}
