//! Faults that stay.

use std::time::Duration;

use reactor::Signal;
use reactor::sim::seeds::Violation;

use crate::cluster::{Cluster, Ways};
use crate::plan::StoreKind;
use crate::steps;

const SLOW_REQUEST: Duration = Duration::from_secs(3);
/// The resolver waits this long for a dead first server of `resolv.conf`.
const SLOW_NAME: Duration = Duration::from_secs(5);
/// Longer than the store's lease.
const BLIND_BEFORE_ELECTION: Duration = Duration::from_secs(12);
const VOTER_COUNT: usize = 3;

/// No cut separates a broker from the clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    HungDisk,
    SlowDisk,
    FullDisk,
    /// The host loses power, so nothing closes its connections.
    Vanished,
    /// The victim loses the other brokers and the store.
    CutFromAll(Ways),
    /// The victim still reaches the external store.
    CutFromBrokers(Ways),
    /// The victim loses both other replicas, and still reaches the controller.
    CutFromReplicas(Ways),
    CutFromOneReplica(Ways),
    CutFromController(Ways),
    /// The victim loses the external store or the voters, and still reaches the other replicas.
    CutFromStore,
    /// As [`Fault::CutFromStore`]. Later a leader crashes and restarts, and the victim is the next replica.
    BlindSuccessor,
    /// The victim is killed, and its name becomes slow, as in Docker.
    SlowNameOfDeadBroker,
    /// All names become slow, and the victim stops.
    SlowNames,
    /// The counter-case: no broker is better than another, so no leader may move.
    AllDisksSlow,
}

/// A broker with a fault. The numbers are indexes of brokers.
#[derive(Clone, Copy, Debug)]
pub struct Victim {
    pub broker: usize,
    pub fault: Fault,
    /// The healthy replicas of its partitions. Only the second one may be the controller.
    pub peers: [usize; 2],
    pub controller: usize,
}

impl Fault {
    /// Any two of these leave three of five brokers undisturbed.
    pub const OF_ONE_HOST: [Fault; 7] = [
        Fault::HungDisk,
        Fault::SlowDisk,
        Fault::FullDisk,
        Fault::Vanished,
        Fault::CutFromAll(Ways::Both),
        Fault::CutFromAll(Ways::Out),
        Fault::CutFromAll(Ways::In),
    ];

    pub fn all() -> impl Iterator<Item = Fault> {
        let others = [
            Fault::AllDisksSlow,
            Fault::CutFromStore,
            Fault::BlindSuccessor,
            Fault::SlowNameOfDeadBroker,
            Fault::SlowNames,
        ];
        let cuts = [Ways::Both, Ways::Out, Ways::In].into_iter().flat_map(|ways| {
            [
                Fault::CutFromBrokers(ways),
                Fault::CutFromReplicas(ways),
                Fault::CutFromOneReplica(ways),
                Fault::CutFromController(ways),
            ]
        });
        Fault::OF_ONE_HOST.into_iter().chain(others).chain(cuts)
    }
}

impl Victim {
    /// The healthy broker that clients ask for metadata. Of a single cut link, the cluster may give up either end.
    pub fn informant(&self) -> usize {
        match self.fault {
            Fault::CutFromController(_) => self.peers[0],
            _ => self.peers[1],
        }
    }

    /// Causes the first of two events. Its own stall is the subject of another case.
    pub fn prepare(&self, cluster: &mut Cluster) -> Result<(), Violation> {
        if self.fault != Fault::BlindSuccessor {
            return Ok(());
        }
        self.cut_from_store(cluster);
        steps::step(cluster, BLIND_BEFORE_ELECTION)
    }

    pub fn begin(&self, cluster: &mut Cluster) {
        let world = cluster.world.clone();
        let host = cluster.brokers[self.broker].host;
        let process = |index: usize| cluster.brokers[index].process.expect("a started broker");
        world.note(&format!("fault of broker {}: {:?}", self.broker + 1, self.fault));
        match self.fault {
            Fault::HungDisk => world.disk(host).set_device_delay(Duration::MAX),
            Fault::SlowDisk => world.disk(host).set_device_delay(SLOW_REQUEST),
            Fault::FullDisk => world.disk(host).fill(),
            Fault::Vanished => {
                world.power_cut(host);
                cluster.absent.insert(self.broker);
            }
            Fault::CutFromAll(ways) => cluster.isolate(&[self.broker], ways),
            Fault::CutFromBrokers(ways) => self.cut(cluster, 0..cluster.brokers.len(), ways),
            Fault::CutFromReplicas(ways) => self.cut(cluster, self.peers, ways),
            Fault::CutFromOneReplica(ways) => self.cut(cluster, [self.peers[0]], ways),
            Fault::CutFromController(ways) => self.cut(cluster, [self.controller], ways),
            Fault::CutFromStore => self.cut_from_store(cluster),
            Fault::BlindSuccessor => world.kill(process(self.peers[0])),
            Fault::SlowNameOfDeadBroker => {
                world.set_name_delay(host, SLOW_NAME);
                world.kill(process(self.broker));
                cluster.absent.insert(self.broker);
            }
            Fault::SlowNames => {
                for broker in &cluster.brokers {
                    world.set_name_delay(broker.host, SLOW_NAME);
                }
                world.signal(process(self.broker), Signal::Terminate);
                cluster.absent.insert(self.broker);
            }
            Fault::AllDisksSlow => {
                for broker in &cluster.brokers {
                    world.disk(broker.host).set_device_delay(SLOW_REQUEST);
                }
            }
        }
    }

    /// A full disk stays full only if the other program also takes the blocks that the broker frees.
    pub fn sustain(&self, cluster: &Cluster) {
        if self.fault == Fault::FullDisk {
            cluster.world.disk(cluster.brokers[self.broker].host).fill();
        }
    }

    fn cut(&self, cluster: &Cluster, others: impl IntoIterator<Item = usize>, ways: Ways) {
        for other in others.into_iter().filter(|other| *other != self.broker) {
            cluster.cut(self.broker, other, ways);
        }
    }

    fn cut_from_store(&self, cluster: &Cluster) {
        let id = self.broker as i32 + 1;
        match cluster.plan.store {
            StoreKind::Memory => cluster.at_store(move |store| store.set_partitioned(id, true)),
            StoreKind::Quorum | StoreKind::Embedded => self.cut(cluster, 0..VOTER_COUNT, Ways::Both),
        }
    }
}

pub fn repair_all(cluster: &mut Cluster) {
    cluster.reunite();
    cluster.absent.clear();
    for broker in &cluster.brokers {
        let disk = cluster.world.disk(broker.host);
        disk.set_device_delay(Duration::ZERO);
        disk.unfill();
    }
}
