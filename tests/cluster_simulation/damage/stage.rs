//! Plays episodes. Each begins and ends with three equal replicas that are in sync, so an intact copy is always left.

use std::time::Duration;

use reactor::Signal;
use reactor::sim::seeds::Violation;
use reactor::sim::{Chance, ProcessId};

use super::disk::{Backup, Replica};
use super::episode::{Circumstance, End, Episode, Kind, Return, Victims};
use crate::access::{Access, pause};
use crate::cluster::Cluster;
use crate::invariants::{LIVENESS, REPAIRED};
use crate::producer::{Acks, Producer};
use crate::reader::Reader;
use crate::{replicas, steps};

pub const BROKERS: usize = 3;
/// Clients write for up to this time before the damage. Some episodes then include a checkpoint.
const LOAD_MAX: Duration = Duration::from_secs(3);
/// `ringlog.log.idle.ms`, and two looks for idle logs.
const UNTIL_CLOSED: Duration = Duration::from_millis(3_200);
/// Some brokers are back before they are fenced, others after it.
const OUTAGE_MAX: Duration = Duration::from_secs(2);
/// Brokers that start together do so within this time of each other.
const START_GAP_MAX: Duration = Duration::from_millis(200);
/// Longer than two brokers may wait for the third before they elect leaders.
const ABSENCE_MAX: Duration = Duration::from_secs(12);
/// A broker ends within this time after SIGTERM, also if no controller answers.
const STOP_MAX: Duration = Duration::from_secs(60);
/// The active segment rolls, the scrubber finds the damage, and the replica fetches the records within this time.
const REPAIR_MAX: Duration = Duration::from_secs(30);
const LOOK_EVERY: Duration = Duration::from_millis(250);

pub struct Stage<'a> {
    cluster: &'a mut Cluster,
    chance: Chance,
    clients: Vec<ProcessId>,
    /// Each client has a number of its own, because a new producer numbers its records from 0.
    last_number: u32,
    /// Older copies of each broker's data directory, all of them without damage.
    backups: [Vec<Backup>; BROKERS],
}

impl<'a> Stage<'a> {
    pub fn new(cluster: &'a mut Cluster, chance: Chance) -> Stage<'a> {
        Stage {
            cluster,
            chance,
            clients: Vec::new(),
            last_number: 0,
            backups: Default::default(),
        }
    }

    pub fn play(&mut self, episode: Episode) -> Result<(), Violation> {
        self.cluster.world.note(&format!("episode: {episode}"));
        self.start_producers();
        self.start_reader();
        self.run_up_to(LOAD_MAX / 3)?;
        (0..BROKERS).for_each(|broker| self.back_up(broker));
        self.run_up_to(LOAD_MAX)?;
        self.await_in_sync()?;
        let is_quiet = episode.circumstance == Circumstance::Idle || self.chance.below(3) == 0;
        if is_quiet {
            self.kill_clients();
            self.run_up_to(LOAD_MAX)?;
        }

        let victims = self.victims(episode);
        match episode.circumstance {
            Circumstance::Open => {}
            Circumstance::Idle => steps::step(self.cluster, UNTIL_CLOSED)?,
            Circumstance::Down(end) => self.end(&victims, end)?,
            Circumstance::AllDown(end) => self.end(&Vec::from_iter(0..BROKERS), end)?,
        }
        self.damage(episode, &victims);
        if episode.returning == Return::Two {
            self.cluster.absent.insert(self.chance.index(BROKERS));
        }
        self.run_up_to(OUTAGE_MAX)?;
        self.restart()?;

        // A reader from the first offset meets the damage before the scrubber does.
        if self.chance.coin() {
            self.start_reader();
            self.run_up_to(OUTAGE_MAX)?;
        }
        if is_quiet {
            self.start_producers();
        }
        if let Some(absent) = self.cluster.absent.first().copied() {
            self.run_without(absent, episode.kind == Kind::None || victims == [absent])?;
        }
        self.await_repair()?;
        self.kill_clients();
        self.read_all()
    }

    /// Stops each broker in turn, so that other replicas lead and serve all records from their own files.
    pub fn read_from_other_leaders(&mut self) -> Result<(), Violation> {
        self.cluster.world.note("the brokers restart in turn");
        for broker in 0..BROKERS {
            self.await_in_sync()?;
            self.end(&[broker], End::Stop)?;
            self.read_all()?;
        }
        self.await_in_sync()
    }

    fn victims(&mut self, episode: Episode) -> Vec<usize> {
        let latest = self
            .cluster
            .model
            .with(|state| state.latest_leader(episode.partition));
        let (leader, _) = latest.expect("a client has written");
        match episode.victims {
            Victims::Leader => vec![leader],
            Victims::Follower => vec![(leader + 1 + self.chance.index(BROKERS - 1)) % BROKERS],
            Victims::Two => {
                let intact = self.chance.index(BROKERS);
                (0..BROKERS).filter(|broker| *broker != intact).collect()
            }
        }
    }

    fn end(&mut self, brokers: &[usize], end: End) -> Result<(), Violation> {
        let cluster = &*self.cluster;
        for broker in brokers.iter().map(|index| &cluster.brokers[*index]) {
            let process = broker.process.expect("a started broker");
            match end {
                End::Stop => cluster.world.signal(process, Signal::Terminate),
                End::Kill => cluster.world.kill(process),
                End::PowerCut => cluster.world.power_cut(broker.host),
            }
        }
        let is_any_running = || brokers.iter().any(|broker| cluster.is_running(*broker));
        let ran = cluster
            .world
            .run_while(cluster.world.now() + STOP_MAX, is_any_running);
        steps::check(cluster, ran.map(drop))?;
        if is_any_running() {
            return Err(Violation {
                invariant: LIVENESS,
                text: format!("a broker still runs {STOP_MAX:?} after SIGTERM"),
            });
        }
        Ok(())
    }

    fn damage(&mut self, episode: Episode, victims: &[usize]) {
        self.cluster.model.with(|state| {
            state.has_damage = episode.kind != Kind::None;
            for word in episode.words() {
                *state.figures.faults.entry(word).or_default() += 1;
            }
        });
        let older_counts = self.backups.each_ref().map(Vec::len);
        // Later episodes also restore the copy of a broker that was down, which may claim a clean stop.
        for broker in 0..BROKERS {
            if !self.cluster.is_running(broker) {
                self.back_up(broker);
            }
        }
        for &broker in victims {
            let backup = &self.backups[broker][self.chance.index(older_counts[broker])];
            let replica = Replica {
                cluster: self.cluster,
                broker,
                partition: episode.partition,
            };
            let done = replica.damage(episode.kind, backup, &mut self.chance);
            let done = done.as_deref().unwrap_or("nothing");
            self.cluster
                .world
                .note(&format!("damage on broker {}: {done}", broker + 1));
        }
    }

    fn back_up(&mut self, broker: usize) {
        let disk = self.cluster.world.disk(self.cluster.brokers[broker].host);
        self.backups[broker].push(Backup::of(&disk));
    }

    /// Starts the brokers that are down, beginning with any of them.
    fn restart(&mut self) -> Result<(), Violation> {
        let first = self.chance.index(BROKERS);
        for broker in (first..first + BROKERS).map(|broker| broker % BROKERS) {
            if self.cluster.absent.contains(&broker) {
                // It refuses connections. Otherwise the clients' timeouts would use up the time for an election.
                self.cluster.world.power_on(self.cluster.brokers[broker].host);
            } else if !self.cluster.is_running(broker) {
                self.cluster.start(broker);
                self.run_up_to(START_GAP_MAX)?;
            }
        }
        Ok(())
    }

    /// Two intact brokers must serve every partition. If one of them is damaged, they may also wait for the third.
    fn run_without(&mut self, absent: usize, are_others_intact: bool) -> Result<(), Violation> {
        self.cluster
            .world
            .note(&format!("broker {} stays away", absent + 1));
        if are_others_intact {
            self.read_all().map_err(|violation| Violation {
                text: format!("{}, while broker {} is away", violation.text, absent + 1),
                ..violation
            })?;
        } else {
            self.run_up_to(ABSENCE_MAX)?;
        }
        self.cluster.absent.clear();
        Ok(())
    }

    /// Waits until all replicas have the same bytes, up to a record that was written after the damage, and are in sync.
    fn await_repair(&mut self) -> Result<(), Violation> {
        steps::check_writes(self.cluster)?;
        let deadline = self.cluster.world.now() + REPAIR_MAX;
        for partition in 0..self.cluster.plan.partitions {
            let end = self.cluster.model.with(|state| state.acknowledged_end(partition));
            while let Err(difference) = replicas::check_equal(self.cluster, partition, end) {
                if self.cluster.world.now() >= deadline {
                    return Err(Violation {
                        invariant: REPAIRED,
                        text: format!("not within {REPAIR_MAX:?}: {}", difference.text),
                    });
                }
                self.cluster.start_missing();
                steps::step(self.cluster, LOOK_EVERY)?;
            }
        }
        self.await_in_sync()?;
        self.cluster.world.note("the replicas are equal and in sync");
        self.cluster.model.with(|state| state.has_damage = false);
        Ok(())
    }

    /// Asks every broker, because one of them may not know yet that a replica has left the ISR.
    fn await_in_sync(&mut self) -> Result<(), Violation> {
        let (model, addresses) = (self.cluster.model.clone(), self.cluster.addresses());
        let observer = self.cluster.start_client("observer", async move {
            for broker in 0..BROKERS {
                let access = Access::through(model.clone(), addresses.clone(), broker);
                while !access.is_fully_replicated().await {
                    pause().await;
                }
            }
        });
        steps::wait_for(self.cluster, observer, "all replicas are in sync")
    }

    fn read_all(&mut self) -> Result<(), Violation> {
        steps::check_writes(self.cluster)?;
        let reader = Reader::new(self.next_number(), steps::access(self.cluster));
        let reading = self.cluster.start_client("last-reader", reader.read_all());
        steps::wait_for(self.cluster, reading, "all records are read")
    }

    fn start_producers(&mut self) {
        let plan = self.cluster.plan.clone();
        let idempotent = std::iter::repeat_n(Acks::All, plan.producers);
        for acks in idempotent.chain(std::iter::repeat_n(Acks::Leader, plan.acks_leader_producers)) {
            let number = self.next_number();
            let producer = Producer::new(number, acks, plan.producer_pause, steps::access(self.cluster));
            let client = self
                .cluster
                .start_client(&format!("producer-{number}"), producer.run());
            self.clients.push(client);
        }
    }

    fn start_reader(&mut self) {
        let number = self.next_number();
        let reader = Reader::new(number, steps::access(self.cluster));
        let client = self
            .cluster
            .start_client(&format!("reader-{number}"), reader.run());
        self.clients.push(client);
    }

    fn kill_clients(&mut self) {
        for client in self.clients.drain(..) {
            self.cluster.world.kill(client);
        }
    }

    fn next_number(&mut self) -> u32 {
        self.last_number += 1;
        self.last_number
    }

    fn run_up_to(&mut self, limit: Duration) -> Result<(), Violation> {
        steps::step(self.cluster, self.chance.duration_below(limit))
    }
}
