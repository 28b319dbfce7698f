//! The model's state, the events that a test causes, and the passing of time.

use std::collections::BTreeMap;
use std::time::Duration;

use config::BalanceMode;
use types::DirectoryId;
use uuid::Uuid;

use super::invariants::EventTimes;
use crate::{Action, Balancer, BrokerFacts, Facts, PartitionFacts, Step, TopicFacts};

pub const MB: u64 = 1_000_000;
pub const GB: u64 = 1_000 * MB;
pub const MINUTE: Duration = Duration::from_secs(60);
/// The default of `ringlog.balance.window.ms`.
pub const WINDOW: Duration = Duration::from_secs(600);

/// The positions of a topic and of its partition.
pub type At = (usize, usize);

#[derive(Default)]
pub struct Cluster {
    pub now: Duration,
    pub facts: Facts,
    pub logs: BTreeMap<At, Log>,
    pub machines: BTreeMap<i32, Machine>,
    pub balancer: Balancer,
    /// When the balancer was made.
    pub born: Duration,
    /// The time between rounds while no move runs. The balancer's own would make days take long.
    pub idle_tick: Duration,
    /// The time between checks of the moves, if they should end between two rounds, too.
    pub copy_tick: Option<Duration>,
    pub started: Vec<Step>,
    pub cancelled: Vec<(Step, String)>,
    pub(super) event_times: EventTimes,
}

/// Retention keeps the size steady.
#[derive(Clone, Default)]
pub struct Log {
    pub bytes: u64,
    pub produced_per_second: f64,
    /// From the leader.
    pub read_per_second: f64,
    pub replicas: BTreeMap<i32, Replica>,
}

#[derive(Clone, Copy, Default)]
pub struct Replica {
    pub bytes: u64,
    pub bytes_in: u64,
    pub bytes_out: u64,
    pub future_bytes: Option<u64>,
}

#[derive(Default)]
pub struct Machine {
    pub shard_count: usize,
    /// Each disk is a file system with one log directory.
    pub disks: Vec<Disk>,
    /// The machine's reports get lost.
    pub is_mute: bool,
    pub can_vote: bool,
    /// The machine copies nothing.
    pub is_stalled: bool,
    pub is_bucket_away: bool,
}

pub struct Disk {
    pub id: DirectoryId,
    pub capacity_bytes: u64,
    pub foreign_bytes: u64,
    /// The bytes of removed replicas, each with the time of its deletion.
    pub removed: Vec<(Duration, u64)>,
}

pub fn directory(broker: i32, position: usize) -> DirectoryId {
    DirectoryId(Uuid::from_u128(1000 * broker as u128 + position as u128))
}

impl Log {
    pub fn new(bytes: u64, produced_per_second: f64) -> Log {
        Log {
            bytes,
            produced_per_second,
            ..Log::default()
        }
    }
}

impl Cluster {
    /// Brokers from 1 on, each with one core and a disk of 1 TB. "" is no rack.
    pub fn new(mode: BalanceMode, racks: &[&str]) -> Cluster {
        let mut cluster = Cluster {
            idle_tick: 2 * MINUTE,
            ..Cluster::default()
        };
        cluster.facts.settings.mode = mode;
        cluster.facts.changes_leaders = true;
        racks
            .iter()
            .for_each(|rack| cluster.add_broker(rack, &[1000 * GB]));
        cluster
    }

    /// Adds a broker with the lowest free id.
    pub fn add_broker(&mut self, rack: &str, capacities: &[u64]) {
        let id = (1..).find(|id| self.facts.broker(*id).is_none()).unwrap();
        let broker = BrokerFacts {
            id,
            epoch: self.now.as_secs() as i64,
            rack: (!rack.is_empty()).then(|| rack.to_owned()),
            knows_balancer: true,
            ..BrokerFacts::default()
        };
        self.facts.brokers.insert(id as usize - 1, broker);
        let machine = Machine {
            shard_count: 1,
            ..Machine::default()
        };
        self.machines.insert(id, machine);
        capacities
            .iter()
            .for_each(|capacity| self.add_disk(id, *capacity));
        self.event_times.changed_at.insert(id, self.now);
    }

    pub fn add_disk(&mut self, broker: i32, capacity_bytes: u64) {
        let id = directory(broker, self.machines[&broker].disks.len());
        self.machine(broker).disks.push(Disk {
            id,
            capacity_bytes,
            foreign_bytes: 0,
            removed: Vec::new(),
        });
        self.broker(broker).directories.push(id);
    }

    /// Returns its position. Replicas take the directories of their broker in turn.
    pub fn add_topic(&mut self, partitions: impl IntoIterator<Item = (Vec<i32>, Log)>) -> usize {
        let position = self.facts.topics.len();
        let mut topic = TopicFacts {
            name: format!("t{position:03}"),
            id: Uuid::from_u128(position as u128 + 1),
            ..TopicFacts::default()
        };
        for (index, (replicas, mut log)) in partitions.into_iter().enumerate() {
            let whole = Replica {
                bytes: log.bytes,
                ..Replica::default()
            };
            log.replicas = replicas.iter().map(|id| (*id, whole)).collect();
            self.logs.insert((position, index), log);
            let directories = replicas
                .iter()
                .map(|id| &self.facts.broker(*id).unwrap().directories);
            topic.partitions.push(PartitionFacts {
                index: index as i32,
                directories: directories.map(|own| own[index % own.len()]).collect(),
                isr: replicas.clone(),
                leader: replicas.first().copied(),
                replicas,
                ..PartitionFacts::default()
            });
        }
        self.facts.topics.push(topic);
        position
    }

    /// A topic whose replicas go round the present brokers.
    pub fn add_spread_topic(&mut self, replica_count: usize, logs: impl IntoIterator<Item = Log>) -> usize {
        let count = self.facts.brokers.len();
        let replicas = |index: usize| {
            (0..replica_count)
                .map(|own| ((index + own) % count) as i32 + 1)
                .collect()
        };
        self.add_topic(
            logs.into_iter()
                .enumerate()
                .map(|(index, log)| (replicas(index), log)),
        )
    }

    pub fn broker(&mut self, id: i32) -> &mut BrokerFacts {
        self.facts
            .brokers
            .iter_mut()
            .find(|broker| broker.id == id)
            .unwrap()
    }

    pub fn machine(&mut self, id: i32) -> &mut Machine {
        self.machines.get_mut(&id).unwrap()
    }

    pub fn partition(&self, (topic, index): At) -> &PartitionFacts {
        &self.facts.topics[topic].partitions[index]
    }

    pub fn partitions(&self) -> impl Iterator<Item = (At, &PartitionFacts, &Log)> {
        self.logs.iter().map(|(at, log)| (*at, self.partition(*at), log))
    }

    pub fn is_up(&self, id: i32) -> bool {
        self.facts.broker(id).is_some_and(|broker| !broker.is_fenced)
    }

    pub fn kill(&mut self, id: i32) {
        if self.is_up(id) {
            self.broker(id).is_fenced = true;
            let started = self.event_times.changed_at.insert(id, self.now);
            if started.is_some_and(|at| self.now - at >= self.facts.settings.dead / 6) {
                self.event_times.absences.remove(&id);
            }
            self.elect_leaders();
            self.turns();
        }
    }

    pub fn start(&mut self, id: i32) {
        if self.facts.broker(id).is_some_and(|broker| broker.is_fenced) {
            let broker = self.broker(id);
            (broker.is_fenced, broker.epoch) = (false, broker.epoch + 1);
            for replica in self.logs.values_mut().filter_map(|log| log.replicas.get_mut(&id)) {
                (replica.bytes_in, replica.bytes_out) = (0, 0);
            }
            let killed = self.event_times.changed_at.insert(id, self.now);
            let absence = killed.map_or(Duration::ZERO, |at| self.age(at));
            *self.event_times.absences.entry(id).or_default() += absence;
            self.turns();
        }
    }

    pub fn fail_disk(&mut self, broker: i32, position: usize) {
        self.broker(broker)
            .directories
            .retain(|id| *id != directory(broker, position));
        self.event_times
            .failed_at
            .entry(directory(broker, position))
            .or_insert(self.now);
        self.elect_leaders();
    }

    pub fn change_controller(&mut self) {
        (self.balancer, self.born) = (Balancer::default(), self.now);
        self.event_times.forget();
        self.round();
    }

    pub fn run(&mut self, duration: Duration) {
        let end = self.now + duration;
        while self.now < end {
            self.tick(end - self.now);
        }
    }

    /// Returns the time that it took.
    pub fn run_until(&mut self, limit: Duration, is_done: impl Fn(&Cluster) -> bool) -> Duration {
        let began = self.now;
        while !is_done(self) {
            assert!(
                self.now - began < limit,
                "not done after {limit:?}: {:#?}",
                self.status()
            );
            self.tick(limit);
        }
        self.now - began
    }

    /// Runs until no step has started or run for one and a half windows, in which any imbalance would have begun a rebalance.
    pub fn settle(&mut self) {
        let (began, mut quiet_since) = (self.now, self.now);
        while self.now - quiet_since < WINDOW * 3 / 2 {
            assert!(
                self.now - began < 30 * WINDOW,
                "ENDS: the steps do not end: {:#?}",
                self.status()
            );
            let count = self.started.len();
            self.tick(WINDOW);
            if self.started.len() > count || self.is_moving() {
                quiet_since = self.now;
            }
        }
    }

    pub fn is_moving(&self) -> bool {
        self.facts
            .partitions()
            .any(|(_, partition)| partition.mark.is_some())
    }

    fn tick(&mut self, most: Duration) {
        let is_copying = self
            .partitions()
            .any(|(_, partition, _)| partition.mark.as_ref().is_some_and(|mark| self.is_copying(mark)));
        let step = match is_copying {
            true => self.balancer.report_interval(&self.facts.settings),
            false => self.idle_tick,
        };
        let end = self.now + step.min(most);
        while let Some(tick) = self.copy_tick.filter(|tick| is_copying && self.now + *tick < end) {
            self.advance(tick);
            self.turns();
        }
        self.advance(end - self.now);
        self.round();
    }

    pub fn round(&mut self) {
        let ids: Vec<i32> = self.facts.brokers.iter().map(|broker| broker.id).collect();
        for id in ids {
            if self.is_up(id) && !self.machines[&id].is_mute {
                let report = self.report(id);
                self.balancer.handle_report(self.now - self.born, id, report);
                self.record_report(id);
            }
        }
        self.turns();
        self.check_running_moves();
    }

    /// Each change of the metadata causes another turn.
    pub fn turns(&mut self) {
        for _ in 0..1000 {
            let actions: Vec<Action> = self.balancer.turn(self.now - self.born, &self.facts);
            if actions.is_empty() {
                return;
            }
            actions.into_iter().for_each(|action| self.carry_out(action));
        }
        panic!("ENDS: the balancer acts for ever: {:#?}", self.status());
    }
}
