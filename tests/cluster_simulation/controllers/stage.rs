//! The machines of brokers and controllers, and the bootstrap servers in their files.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use config::{BrokerConfig, DirectoryUse, Endpoint, Settings};
use metadata::quorum::{ReplicaKey, Voter, VoterSet};
use reactor::BackendChoice;
use reactor::sim::{Chance, HostId, ProcessId, SimDisk};
use types::{BrokerId, DirectoryId};
use uuid::Uuid;

use super::disk::{self, CLUSTER_ID, DATA, DiskCopy};
use crate::cluster::{CONTROL_PORT, Cluster};

/// Node ids.
pub const BROKERS: [i32; 2] = [1, 2];
pub const CONTROLLERS: [i32; 3] = [11, 12, 13];
/// A controller that runs only while it replaces the others.
pub const SPARE: i32 = 14;
const CHANGE_MAX: Duration = Duration::from_secs(10);

pub struct Stage<'a> {
    pub cluster: &'a mut Cluster,
    pub chance: Chance,
    /// Controllers get their directories from `kafka-storage format`.
    pub is_formatted: bool,
    controllers: BTreeMap<i32, Controller>,
}

struct Controller {
    host: HostId,
    process: Option<ProcessId>,
    properties: Vec<String>,
}

impl<'a> Stage<'a> {
    /// No node runs yet.
    pub fn new(seed: u64, cluster: &'a mut Cluster) -> Stage<'a> {
        let controllers = CONTROLLERS.into_iter().chain([SPARE]).map(|id| {
            let controller = Controller {
                host: cluster.world.add_host(&endpoint(id).host),
                process: None,
                properties: Vec::new(),
            };
            (id, controller)
        });
        Stage {
            controllers: controllers.collect(),
            cluster,
            chance: Chance::new(seed),
            is_formatted: seed.is_multiple_of(2),
        }
    }

    /// Sets `controller.quorum.bootstrap.servers` for the next start of these nodes.
    pub fn configure(&mut self, nodes: &[i32], servers: &[i32]) {
        let servers = Vec::from_iter(servers.iter().map(|id| endpoint(*id).to_string())).join(",");
        self.note(&format!("{nodes:?} get the bootstrap servers {servers}"));
        for id in nodes {
            let role = if BROKERS.contains(id) {
                "broker"
            } else {
                "controller"
            };
            let properties = vec![
                format!("process.roles={role}"),
                format!("controller.quorum.bootstrap.servers={servers}"),
                "controller.listener.names=CONTROLLER".to_owned(),
                format!("ringlog.cluster.id={CLUSTER_ID}"),
            ];
            if let Some(controller) = self.controllers.get_mut(id) {
                controller.properties = properties;
            } else {
                self.cluster.properties.insert(index(*id), properties);
            }
        }
    }

    /// Starts those that do not run. The steps of other scenarios restart a broker from now on.
    pub fn start(&mut self, nodes: &[i32]) {
        for id in nodes {
            let Some(controller) = self.controllers.get_mut(id) else {
                self.cluster.absent.remove(&index(*id));
                self.cluster.start(index(*id));
                continue;
            };
            let world = &self.cluster.world;
            if controller
                .process
                .is_some_and(|process| world.is_running(process))
            {
                continue;
            }
            let config = controller_config(*id, &controller.properties);
            let life = async move {
                let ended = ringlog::serve::run(config, BackendChoice::Auto, None, None, |_| {}).await;
                reactor::sim::trace_line(&format!("the controller has stopped: {ended:?}"));
            };
            controller.process = Some(world.start(controller.host, &endpoint(*id).host, life));
        }
    }

    /// Kills each node, or cuts its power. It stays down until [`Stage::start`].
    pub fn crash(&mut self, nodes: &[i32]) {
        for id in nodes {
            let process = match self.controllers.get(id) {
                Some(controller) => controller.process,
                None => {
                    self.cluster.absent.insert(index(*id));
                    self.cluster.brokers[index(*id)].process
                }
            };
            let (world, host) = (&self.cluster.world, self.host(*id));
            if self.chance.happens(250_000) {
                world.power_cut(host);
                world.power_on(host);
            } else if let Some(process) = process.filter(|process| world.is_running(*process)) {
                world.kill(process);
            }
        }
    }

    pub fn restart(&mut self, nodes: &[i32]) {
        self.crash(nodes);
        self.start(nodes);
    }

    /// The controller still reaches the other controllers.
    pub fn cut_from_brokers(&self, controller: i32) {
        self.note(&format!("controller {controller} loses the brokers"));
        for broker in BROKERS {
            self.cluster
                .world
                .partition(self.host(controller), self.host(broker));
        }
    }

    pub fn disk(&self, id: i32) -> SimDisk {
        self.cluster.world.disk(self.host(id))
    }

    pub fn copy_disks(&self) -> [DiskCopy; 3] {
        CONTROLLERS.map(|id| DiskCopy::of(&self.disk(id)))
    }

    pub fn replace_disk(&self, id: i32, copy: DiskCopy) {
        self.on_machine(id, move || copy.restore());
    }

    /// The command line is always the same, and so are the directory ids.
    pub fn format(&self, id: i32) {
        let voters = VoterSet::new(CONTROLLERS.map(|id| Voter {
            key: ReplicaKey::new(BrokerId(id), DirectoryId(Uuid::from_u128(1_000 + id as u128))),
            endpoint: endpoint(id),
        }));
        self.on_machine(id, move || disk::format(id, &voters));
    }

    /// Runs a command on the machine of a stopped node.
    pub fn on_machine(&self, id: i32, command: impl FnOnce() -> io::Result<()> + 'static) {
        let world = &self.cluster.world;
        let process = world.start(self.host(id), "command", async move {
            command().expect("the command succeeds");
        });
        let has_ended = world.run_until_ended(process, world.now() + CHANGE_MAX);
        assert!(
            has_ended.expect("the simulation runs"),
            "the command takes too long"
        );
    }

    /// Counts a case of the scenario, and marks it in the trace.
    pub fn count(&self, case: &'static str) {
        self.note(case);
        let model = &self.cluster.model;
        model.with(|state| *state.figures.faults.entry(case).or_default() += 1);
    }

    fn note(&self, text: &str) {
        self.cluster.world.note(&format!("operator: {text}"));
    }

    fn host(&self, id: i32) -> HostId {
        match self.controllers.get(&id) {
            Some(controller) => controller.host,
            None => self.cluster.brokers[index(id)].host,
        }
    }
}

/// A broker's index in the [`Cluster`].
pub fn index(broker: i32) -> usize {
    broker as usize - 1
}

/// The address of a node's control listener.
pub fn endpoint(id: i32) -> Endpoint {
    let role = if BROKERS.contains(&id) {
        "broker"
    } else {
        "controller"
    };
    Endpoint {
        host: format!("{role}-{id}"),
        port: CONTROL_PORT,
    }
}

fn controller_config(id: i32, properties: &[String]) -> BrokerConfig {
    let pairs = [
        format!("node.id={id}"),
        format!("listeners=CONTROLLER://0.0.0.0:{CONTROL_PORT}"),
        format!("advertised.listeners=CONTROLLER://{}", endpoint(id)),
        format!("log.dirs={DATA}"),
        format!("default.replication.factor={}", BROKERS.len()),
        "ringlog.admin.listener=none".to_owned(),
        "ringlog.journal.file.bytes=1048576".to_owned(),
        "ringlog.journal.file.count=2".to_owned(),
        "message.max.bytes=65536".to_owned(),
        crate::cluster::OPEN_QUORUM.to_owned(),
    ];
    let mut settings = Settings::default();
    for pair in pairs.iter().chain(properties) {
        settings.add_pair(pair).expect("a property");
    }
    let (config, _) =
        BrokerConfig::for_directory(settings, &|_| DirectoryUse::Quorum).expect("a configuration");
    config
}
