//! Steps that these schedules share.

use std::time::Duration;

use reactor::Chance;
use reactor::sim::seeds::Violation;

use crate::cluster::Cluster;
use crate::damage::{Backup, Kind, Replica};
use crate::reader::Reader;
use crate::steps;

/// The index of the broker that gets the fault.
pub const VICTIM: usize = 0;
/// Enough for a failover, for a broker to join the ISR, and for a rejected one to give up.
pub const A_WHILE: Duration = Duration::from_secs(4);

/// Afterwards the victim is not the controller.
pub fn restart_victim(cluster: &mut Cluster) -> Result<(), Violation> {
    kill(cluster, VICTIM);
    steps::step(cluster, A_WHILE / 2)?;
    cluster.start(VICTIM);
    steps::step(cluster, A_WHILE / 2)
}

pub fn kill(cluster: &Cluster, broker: usize) {
    cluster
        .world
        .kill(cluster.brokers[broker].process.expect("a started broker"));
}

pub fn back_up(cluster: &Cluster) -> Backup {
    Backup::of(&cluster.world.disk(cluster.brokers[VICTIM].host))
}

pub fn restore(cluster: &Cluster, backup: &Backup) {
    let replica = Replica {
        cluster,
        broker: VICTIM,
        partition: 0,
    };
    replica.damage(Kind::OldDirectory, backup, &mut Chance::new(0));
}

/// The cluster takes a write, and serves all acknowledged records.
pub fn check_records(cluster: &mut Cluster) -> Result<(), Violation> {
    steps::check_writes(cluster)?;
    let reader = Reader::new(0, steps::access(cluster));
    let reading = cluster.start_client("reader", reader.read_all());
    steps::wait_for(cluster, reading, "all records are read")
}
