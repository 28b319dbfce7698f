//! The clusters of a seed, their clients, and the faults in and between them.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use reactor::sim::seeds::Violation;
use reactor::sim::{Chance, ProcessId, World};

use super::clients::{self, Peer};
use super::history::History;
use crate::access::Access;
use crate::cluster::Cluster;
use crate::invariants::{LIVENESS, ONE_WRITER};
use crate::model::Model;
use crate::nemesis::Nemesis;
use crate::producer::{Acks, Producer};
use crate::steps;
use crate::transactional_producer::{Outcomes, PARTITIONS, TransactionalProducer};

/// The number of the producer that writes to the mirror.
pub const LOCAL_PRODUCER: u32 = 1_000;
/// Without faults, each step must finish within this time. It includes the timeouts of connections that a fault has left behind.
const STEP_MAX: Duration = Duration::from_secs(60);
const TICK: Duration = Duration::from_millis(50);
const RETRY_AFTER: Duration = Duration::from_millis(200);
const KEY_COUNT: u64 = 12;

pub struct Stage<'a> {
    pub world: Rc<World>,
    pub sides: Vec<&'a mut Cluster>,
    /// Indexes into `sides`.
    pub source: usize,
    pub mirror: usize,
    pub chance: Chance,
    pub is_compacted: bool,
    /// Starts brokers that are down.
    pub is_supervised: bool,
    /// While this is set, the local producer must get no acknowledgement.
    pub is_read_only: bool,
    /// The local producer's records and their responses.
    pub local: Model,
    local_producer: Option<ProcessId>,
    /// The producers and the group on the source.
    writers: Vec<ProcessId>,
    producer_count: u32,
    /// By side.
    readers: Vec<ProcessId>,
    /// Takes the violations that the readers find.
    verdict: Model,
}

impl<'a> Stage<'a> {
    /// The first cluster is the source, and the second is the mirror. Starts a reader in each.
    pub fn new(mut sides: Vec<&'a mut Cluster>, chance: Chance, is_compacted: bool) -> Stage<'a> {
        let (history, verdict) = (History::default(), Model::new(PARTITIONS));
        let mut readers = Vec::new();
        for (side, cluster) in sides.iter_mut().enumerate() {
            let access = Peer::new(cluster).access;
            let reading = history.clone().watch(side, access, is_compacted, verdict.clone());
            readers.push(cluster.start_client("reader", reading));
        }
        Stage {
            world: sides[0].world.clone(),
            sides,
            source: 0,
            mirror: 1,
            chance,
            is_compacted,
            is_supervised: true,
            is_read_only: true,
            local: Model::new(PARTITIONS),
            local_producer: None,
            writers: Vec::new(),
            producer_count: 0,
            readers,
            verdict,
        }
    }

    pub fn source_access(&self) -> Rc<Access> {
        steps::access(&*self.sides[self.source])
    }

    fn producer(&mut self) -> Producer {
        self.producer_count += 1;
        let pause = Duration::from_millis(60);
        let mut producer = Producer::new(self.producer_count, Acks::All, pause, self.source_access());
        producer.key_count = self.is_compacted.then_some(KEY_COUNT);
        producer
    }

    fn start_writer(&mut self, name: &str, life: impl Future<Output = ()> + 'static) {
        let writer = self.sides[self.source].start_client(name, life);
        self.writers.push(writer);
    }

    /// Starts an idempotent producer and a group on the source.
    pub fn start_writers(&mut self) {
        let (producer, access) = (self.producer(), self.source_access());
        self.start_writer("producer", producer.run());
        self.start_writer("group", clients::commit(access));
    }

    /// A transaction is open most of the time.
    pub fn start_transactions(&mut self) {
        let producer =
            TransactionalProducer::new(self.source_access(), self.chance.coin(), Outcomes::default());
        self.start_writer(
            "transactional-producer",
            producer.lingering(Duration::from_millis(800)).run(),
        );
    }

    pub fn stop_writers(&mut self) {
        for writer in self.writers.drain(..) {
            self.world.kill(writer);
        }
    }

    /// Writes `record_count` records to each partition of the source. That commits the records of stopped
    /// producers, too.
    pub fn write(&mut self, record_count: u64) -> Result<(), Violation> {
        let mut producer = self.producer();
        let writing = async move {
            for partition in 0..PARTITIONS {
                for _ in 0..record_count.div_ceil(3) {
                    producer.write(partition, 3).await;
                }
            }
        };
        self.complete("the source takes writes", writing)
    }

    /// Starts a producer that keeps trying to write to the mirror.
    pub fn start_local_producer(&mut self) {
        (self.local, self.is_read_only) = (Model::new(PARTITIONS), true);
        let cluster = &mut *self.sides[self.mirror];
        let access = Rc::new(Access::new(self.local.clone(), cluster.addresses()));
        let mut producer = Producer::new(LOCAL_PRODUCER, Acks::All, Duration::from_millis(300), access);
        producer.key_count = self.is_compacted.then_some(1);
        self.local_producer = Some(cluster.start_client("local-producer", producer.run()));
    }

    pub fn stop_local_producer(&mut self) {
        if let Some(producer) = self.local_producer.take() {
            self.world.kill(producer);
        }
    }

    pub fn stop_source_reader(&self) {
        self.world.kill(self.readers[self.source]);
    }

    /// The source has lost acknowledged records, and gives their offsets again.
    pub fn forget_acknowledgements(&mut self) {
        let cluster = &mut *self.sides[self.source];
        let figures = cluster.model.with(|state| state.figures.clone());
        cluster.model = Model::new(PARTITIONS);
        cluster.model.with(|state| state.figures = figures);
    }

    /// Keeps a broker of the mirror from reaching the source, until the network heals.
    pub fn cut_off(&self, broker: usize) {
        let host = self.sides[self.mirror].brokers[broker].host;
        for other in &self.sides[self.source].brokers {
            self.world.partition(host, other.host);
        }
    }

    /// Causes faults in both clusters and between them. Then it repairs all faults, also earlier ones.
    pub fn cause_faults(&mut self, length: Duration) -> Result<(), Violation> {
        let (now, sides) = (self.world.now(), [self.source, self.mirror]);
        let mut nemeses = sides.map(|side| (side, Nemesis::new(self.chance.next_u64(), now)));
        while self.world.now() < now + length {
            for (side, nemesis) in &mut nemeses {
                nemesis.act(&mut *self.sides[*side]);
            }
            let [one, other] = sides.map(|side| {
                let brokers = &self.sides[side].brokers;
                brokers[self.chance.index(brokers.len())].host
            });
            match self.chance.below(50) {
                0 => self.world.partition(one, other),
                1 => self.world.reset_connections(one, other),
                _ => {}
            }
            self.tick()?;
        }
        for (side, nemesis) in &mut nemeses {
            nemesis.end(&mut *self.sides[*side]);
        }
        Ok(())
    }

    pub fn run_for(&mut self, length: Duration) -> Result<(), Violation> {
        let end = self.world.now() + length;
        while self.world.now() < end {
            if self.is_supervised {
                self.sides.iter_mut().for_each(|cluster| cluster.start_missing());
            }
            self.tick()?;
        }
        Ok(())
    }

    fn tick(&self) -> Result<(), Violation> {
        let outcome = self.world.run_for(TICK);
        for partition in (0..PARTITIONS).filter(|_| self.is_read_only) {
            let end = self.local.with(|state| state.acknowledged_end(partition));
            if end > 0 {
                return Err(Violation {
                    invariant: ONE_WRITER,
                    text: format!(
                        "the read-only partition {partition} has acknowledged a write that ends at {end}"
                    ),
                });
            }
        }
        let models = self.sides.iter().map(|cluster| &cluster.model);
        match models
            .chain([&self.verdict, &self.local])
            .find_map(Model::violation)
        {
            Some(violation) => Err(violation),
            None => steps::check(&*self.sides[0], outcome),
        }
    }

    /// Runs a client to its end, and returns its result.
    pub fn complete<T: 'static>(
        &mut self,
        what: &str,
        life: impl Future<Output = T> + 'static,
    ) -> Result<T, Violation> {
        self.world.note(&format!("waiting until {what}"));
        let result = Rc::new(Cell::new(None));
        let slot = result.clone();
        let client = self.sides[0].start_client("operator", async move { slot.set(Some(life.await)) });
        let end = self.world.now() + STEP_MAX;
        while self.world.is_running(client) && self.world.now() < end {
            self.run_for(TICK)?;
        }
        result.take().ok_or_else(|| Violation {
            invariant: LIVENESS,
            text: format!("not reached within {STEP_MAX:?}: {what}"),
        })
    }

    /// Repeats an attempt with the source and the mirror until it succeeds. Its error says what is still missing.
    pub fn retry<T: 'static>(
        &mut self,
        what: &str,
        attempt: impl AsyncFn(&Peer, &Peer) -> Result<T, String> + 'static,
    ) -> Result<T, Violation> {
        let [source, mirror] = [self.source, self.mirror].map(|side| Peer::new(&*self.sides[side]));
        let blocker = Rc::new(RefCell::new(String::from("none")));
        let slot = blocker.clone();
        let outcome = self.complete(what, async move {
            loop {
                match attempt(&source, &mirror).await {
                    Ok(result) => return result,
                    Err(why) => *slot.borrow_mut() = why,
                }
                reactor::sleep(RETRY_AFTER).await;
            }
        });
        outcome.map_err(|violation| Violation {
            text: format!(
                "{}\nlast blocker until {what}: {}",
                violation.text,
                blocker.borrow()
            ),
            ..violation
        })
    }

    /// For the message of a failure. Nothing is checked any more.
    pub fn describe_link(&mut self) -> String {
        let (peer, status) = (Peer::new(&*self.sides[self.mirror]), Rc::new(Cell::new(None)));
        let slot = status.clone();
        let client =
            self.sides[0].start_client("operator", async move { slot.set(Some(peer.status().await)) });
        let until = self.world.now() + STEP_MAX;
        let _may_be_stuck = self.world.run_while(until, || self.world.is_running(client));
        format!("status in cluster {}: {:?}", self.mirror + 1, status.take())
    }
}
