//! The stories that operators live through, on the model of a cluster with the default settings and virtual time.

mod decommissions;
mod disks;
mod growth;
mod healing;
mod leaders;
mod operators;
mod rebalancing;

use config::BalanceMode;

use crate::model::{Cluster, Log, MB};

/// Partitions of 500 MB with 1 MB/s each. A copy takes 10 s.
fn logs(count: usize) -> Vec<Log> {
    vec![Log::new(500 * MB, 1e6); count]
}

/// An even cluster with one topic of three replicas.
fn even_cluster(mode: BalanceMode, racks: &[&str], partition_count: usize) -> Cluster {
    let mut cluster = Cluster::new(mode, racks);
    cluster.add_spread_topic(3, logs(partition_count));
    cluster.round();
    cluster
}
