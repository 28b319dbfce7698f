//! The simulated machines of a seed and their brokers.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use config::{BrokerConfig, DirectoryUse, Settings};
use metadata::store::StoreConfig;
use metadata::store::kv::memory::MemoryCluster;
use metadata::store::shared::SharedConfig;
use reactor::BackendChoice;
use reactor::sim::{HostId, ProcessId, World, WorldConfig};
use tiered::bucket::simulated::SimulatedBucket;

use crate::access::Access;
use crate::log_mover::LogMover;
use crate::model::Model;
use crate::nemesis;
use crate::plan::{Plan, StoreKind};

pub const PORT: u16 = 9092;
pub const CONTROL_PORT: u16 = 9093;
/// The machines are not on loopback, and a configured secret would cost each run its key stretching.
pub const OPEN_QUORUM: &str = "ringlog.cluster.secret.required=false";
/// Most shards of a broker that restarts with another number of them.
const SHARDS_MAX: u64 = 3;
/// A broker has the first [`Plan::log_dirs`] of these.
pub const LOG_DIRS: &[&str] = &["/data", "/data2"];
/// A process that changes some hundred files has ended after this time.
const CHANGE_MAX: Duration = Duration::from_secs(10);

pub struct Cluster {
    pub world: Rc<World>,
    /// The start of the names of its brokers' machines.
    name: &'static str,
    pub plan: Plan,
    pub model: Model,
    pub brokers: Vec<Broker>,
    /// The brokers that [`Cluster::start_missing`] leaves down.
    pub absent: BTreeSet<usize>,
    /// Properties of single brokers, which replace those of the plan at the next start.
    pub properties: BTreeMap<usize, Vec<String>>,
    /// The store, which runs on a machine of its own.
    pub store: MemoryCluster,
    /// Brokers whose address of the store leads to another one, from their next start.
    pub other_stores: BTreeMap<usize, MemoryCluster>,
    store_host: HostId,
    /// Brokers use it if the plan sets `ringlog.remote.url`. Its clients are their indexes.
    pub bucket: SimulatedBucket,
    /// It acts only if the plan moves logs.
    pub log_mover: LogMover,
    /// Each client has its own machine, and with it its own network links.
    clients: Vec<HostId>,
}

/// Blocked directions of a network partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ways {
    Both,
    /// The isolated brokers receive messages but cannot send any.
    Out,
    In,
}

pub struct Broker {
    pub host: HostId,
    pub process: Option<ProcessId>,
    pub advertised_host: String,
    shard_count: usize,
}

impl Broker {
    /// Adds a machine with this name. The broker is not started yet.
    pub fn new(world: &World, name: String, shard_count: usize) -> Broker {
        Broker {
            host: world.add_host(&name),
            process: None,
            advertised_host: name,
            shard_count,
        }
    }
}

impl Cluster {
    pub fn new(seed: u64, plan: Plan, is_traced: bool) -> Cluster {
        let world = World::new(WorldConfig {
            trace: is_traced,
            ..WorldConfig::new(seed)
        });
        Cluster::in_world(Rc::new(world), "broker", seed, plan)
    }

    /// Another cluster in the same world, with its own machines and its own store. Its brokers are not started yet.
    pub fn beside(&self, name: &'static str, plan: Plan) -> Cluster {
        let plan = match self.plan.moves_logs {
            true => plan.with_log_moves(),
            false => plan,
        };
        Cluster::in_world(self.world.clone(), name, self.world.random_u64(), plan)
    }

    fn in_world(world: Rc<World>, name: &'static str, seed: u64, plan: Plan) -> Cluster {
        let brokers = (0..plan.brokers)
            .map(|index| Broker::new(&world, format!("{name}-{}", index + 1), plan.shards))
            .collect();
        let store = MemoryCluster::new(nemesis::quick_store());
        let mut cluster = Cluster {
            store,
            other_stores: BTreeMap::new(),
            store_host: world.add_host("store"),
            bucket: SimulatedBucket::new(!seed),
            model: Model::new(plan.partitions),
            absent: (plan.brokers - plan.spare_brokers..plan.brokers).collect(),
            properties: BTreeMap::new(),
            world,
            name,
            plan,
            brokers,
            log_mover: LogMover::default(),
            clients: Vec::new(),
        };
        if cluster.plan.moves_logs {
            let access = Access::new(cluster.model.clone(), cluster.addresses());
            let moves = cluster.log_mover.clone().run(access, cluster.brokers.len());
            cluster.start_client(&format!("log-mover-of-{name}"), moves);
        }
        cluster
    }

    /// Advances simulated time. A panic on any machine fails the test.
    pub fn run_for(&mut self, length: Duration) {
        self.world.run_for(length).expect("the simulation runs");
        assert_eq!(self.world.panics().first(), None);
    }

    pub fn addresses(&self) -> Vec<SocketAddr> {
        let address = |broker: &Broker| SocketAddr::new(broker.host.ip(), PORT);
        self.brokers.iter().map(address).collect()
    }

    pub fn is_running(&self, index: usize) -> bool {
        self.brokers[index]
            .process
            .is_some_and(|process| self.world.is_running(process))
    }

    pub fn start_missing(&mut self) {
        for index in 0..self.brokers.len() {
            if !self.absent.contains(&index) {
                self.start(index);
            }
        }
    }

    /// Starts a broker unless it already runs.
    pub fn start(&mut self, index: usize) {
        if self.is_running(index) {
            return;
        }
        self.brokers[index].shard_count = self.next_shard_count(index);
        let config = self.config(index);
        let store = Some(self.store_of(index));
        let bucket = Some(self.bucket.connect(index));
        let life = async move {
            let ended = ringlog::serve::run(config, BackendChoice::Auto, store, bucket, |serving| {
                reactor::sim::trace_line(&serving.announcement);
            });
            match ended.await {
                Ok(()) => reactor::sim::trace_line("the broker has stopped"),
                Err(error) => reactor::sim::trace_line(&format!("the broker has stopped: {error}")),
            }
        };
        let host = self.brokers[index].host;
        let name = format!("{}-{}", self.name, index + 1);
        let process = self.world.start(host, &name, life);
        self.brokers[index].process = Some(process);
        self.model.with(|state| state.figures.starts += 1);
    }

    /// The shared store as a broker reaches it.
    pub fn store_of(&self, index: usize) -> StoreConfig {
        StoreConfig::Memory {
            cluster: self.other_stores.get(&index).unwrap_or(&self.store).clone(),
            shared: SharedConfig {
                prefix: "/ringlog".to_owned(),
                lease: self.plan.store_lease,
                dir: Some("/data".into()),
            },
        }
    }

    /// Changes the store from a process in the simulated world, because the store uses that world's clock.
    pub fn at_store(&self, f: impl FnOnce(&MemoryCluster) + 'static) {
        let store = self.store.clone();
        self.world
            .start(self.store_host, "store", async move { f(&store) });
    }

    /// Isolates these brokers from the other brokers and the store. They still reach clients and each other.
    pub fn isolate(&self, minority: &[usize], ways: Ways) {
        for index in minority {
            for other in (0..self.brokers.len()).filter(|other| !minority.contains(other)) {
                self.cut(*index, other, ways);
            }
            let id = *index as i32 + 1;
            self.at_store(move |store| store.set_partitioned(id, true));
        }
    }

    /// Blocks the link between two brokers. The directions are those of the first one.
    pub fn cut(&self, one: usize, other: usize, ways: Ways) {
        self.log_mover.set_active(true);
        let (one, other) = (self.brokers[one].host, self.brokers[other].host);
        if ways != Ways::In {
            self.world.block(one, other);
        }
        if ways != Ways::Out {
            self.world.block(other, one);
        }
    }

    /// Removes all network partitions.
    pub fn reunite(&self) {
        self.log_mover.set_active(false);
        self.world.heal();
        let ids: Vec<i32> = (1..).take(self.brokers.len()).collect();
        self.at_store(move |store| ids.iter().for_each(|id| store.set_partitioned(*id, false)));
    }

    /// Starts a client on a machine of its own.
    pub fn start_client(&mut self, name: &str, life: impl Future<Output = ()> + 'static) -> ProcessId {
        let host = self.world.add_host(name);
        self.clients.push(host);
        self.world.start(host, name, life)
    }

    /// Runs another process on a broker's machine. It never yields, so a running broker sees all its changes at once.
    pub fn change_files(&self, index: usize, change: impl FnOnce() -> io::Result<()> + 'static) {
        let process = self.world.start(self.brokers[index].host, "damage", async move {
            match change() {
                // A running broker may have replaced the file since it was chosen.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {
                    reactor::sim::trace_line("the file is gone")
                }
                changed => changed.expect("a disk without errors"),
            }
        });
        let has_ended = self.world.run_until_ended(process, self.world.now() + CHANGE_MAX);
        assert!(
            has_ended.expect("the simulation runs"),
            "the damage takes too long"
        );
    }

    pub fn rack(&self, index: usize) -> Option<usize> {
        index.checked_rem(self.plan.racks)
    }

    pub fn log_dirs(&self) -> &'static [&'static str] {
        &LOG_DIRS[..self.plan.log_dirs]
    }

    fn next_shard_count(&self, index: usize) -> usize {
        let is_chosen = match self.brokers[index].process {
            None => self.plan.are_shards_mixed,
            Some(_) => self.plan.are_shards_changing,
        };
        if !is_chosen {
            return self.brokers[index].shard_count;
        }
        let count = 1 + self.world.random_u64() % SHARDS_MAX;
        self.world
            .note(&format!("broker {} gets {count} shards", index + 1));
        count as usize
    }

    /// The first brokers are the voters of a quorum.
    pub fn store_url(&self, kind: StoreKind, voter_count: usize) -> String {
        match kind {
            StoreKind::Embedded => "embedded".to_owned(),
            StoreKind::Memory => "etcd://store:2379".to_owned(),
            StoreKind::Quorum => {
                let voters = (1..=voter_count).map(|id| format!("{id}@{}-{id}:{CONTROL_PORT}", self.name));
                format!("quorum://{}", voters.collect::<Vec<_>>().join(","))
            }
        }
    }

    fn config(&self, index: usize) -> BrokerConfig {
        let mut settings = Settings::default();
        let shard_count = self.brokers[index].shard_count;
        let cores: Vec<String> = (0..shard_count).map(|core| core.to_string()).collect();
        let replication = self.plan.brokers.min(3);
        let pairs = [
            format!("node.id={}", index + 1),
            format!("listeners=PLAINTEXT://0.0.0.0:{PORT}"),
            format!(
                "advertised.listeners=PLAINTEXT://{}:{PORT}",
                self.brokers[index].advertised_host
            ),
            format!("ringlog.control.listener=0.0.0.0:{CONTROL_PORT}"),
            format!("log.dirs={}", self.log_dirs().join(",")),
            format!("ringlog.cores={}", cores.join(",")),
            "ringlog.admin.listener=none".to_owned(),
            "ringlog.console=off".to_owned(),
            "ringlog.journal.file.bytes=1048576".to_owned(),
            "ringlog.journal.file.count=2".to_owned(),
            "ringlog.memory.request.bytes=1048576".to_owned(),
            "message.max.bytes=65536".to_owned(),
            "socket.request.max.bytes=1048576".to_owned(),
            format!("default.replication.factor={replication}"),
            format!("min.insync.replicas={}", self.plan.min_insync),
            format!("replica.lag.time.max.ms={}", self.plan.lag_max.as_millis()),
            format!("replica.fetch.wait.max.ms={}", self.plan.fetch_wait.as_millis()),
        ];
        let mut own = self.properties.get(&index).into_iter().flatten();
        let has_servers = own.any(|pair| pair.starts_with("controller.quorum.bootstrap.servers="));
        let store = (!has_servers).then(|| format!("ringlog.store={}", self.store_url(self.plan.store, 3)));
        let others = self.plan.properties.iter().map(|pair| (*pair).to_owned());
        let idle = self.plan.moves_logs.then(|| "ringlog.log.idle.ms=1".to_owned());
        let rack = self.rack(index).map(|rack| format!("broker.rack=rack-{rack}"));
        let own = Vec::from_iter(self.properties.get(&index).into_iter().flatten().cloned());
        let has_secret = own.iter().any(|pair| pair.starts_with("ringlog.cluster.secret="));
        for pair in pairs
            .into_iter()
            .chain(store)
            .chain(rack)
            .chain(idle)
            .chain((!has_secret).then(|| OPEN_QUORUM.to_owned()))
            .chain(others)
            .chain(own)
        {
            settings.add_pair(&pair).expect("a property");
        }
        let configured = match has_servers {
            true => BrokerConfig::for_directory(settings, &|_| DirectoryUse::Quorum),
            false => BrokerConfig::from_settings(settings),
        };
        let (config, _) = configured.expect("a configuration");
        config
    }
}
