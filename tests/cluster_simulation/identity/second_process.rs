//! One process owns a broker's id.

use std::mem::swap;

use reactor::disk;
use reactor::sim::seeds::Violation;

use super::steps::{A_WHILE, VICTIM, back_up, check_records, kill, restart_victim, restore};
use crate::cluster::{Broker, Cluster, LOG_DIRS};
use crate::invariants::ONE_PROCESS;
use crate::plan::Plan;
use crate::scenario::Scenario;
use crate::steps;

/// A second machine has an older copy of a broker's directory. It gets the id only while the first machine hangs, and then keeps it.
pub struct SecondProcess;

impl Scenario for SecondProcess {
    const SEEDS: u64 = 3;
    const NAME: &'static str = "second-process";

    fn plan(_: u64) -> Plan {
        Plan::quiet(3, 1)
    }

    fn live(_: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        steps::make_topic(cluster)?;
        restart_victim(cluster)?;
        steps::check_writes(cluster)?;
        let backup = back_up(cluster);
        steps::check_writes(cluster)?;

        let original = cluster.brokers[VICTIM].process.expect("a started broker");
        let mut other = Broker::new(&cluster.world, "copy".to_owned(), cluster.plan.shards);
        swap(&mut cluster.brokers[VICTIM], &mut other);
        cluster.change_files(VICTIM, || disk::create_dir_all(LOG_DIRS[0].as_ref()));
        restore(cluster, &backup);
        cluster.start(VICTIM);
        expect_running(
            cluster,
            &other,
            [false, true],
            "a copy has started beside a live broker",
        )?;

        cluster.world.pause(original);
        cluster.start(VICTIM);
        steps::step(cluster, A_WHILE)?;
        steps::check_writes(cluster)?;
        cluster.world.resume(original);
        expect_running(cluster, &other, [true, false], "a superseded process has resumed")?;

        kill(cluster, VICTIM);
        swap(&mut cluster.brokers[VICTIM], &mut other);
        cluster.start(VICTIM);
        swap(&mut cluster.brokers[VICTIM], &mut other);
        expect_running(
            cluster,
            &other,
            [false, false],
            "a superseded broker has restarted",
        )?;
        check_records(cluster)
    }
}

/// Checks after a while whether the copy and the original run.
fn expect_running(
    cluster: &mut Cluster,
    original: &Broker,
    expected: [bool; 2],
    event: &str,
) -> Result<(), Violation> {
    steps::step(cluster, A_WHILE)?;
    let runs = |broker: &Broker| {
        broker
            .process
            .is_some_and(|process| cluster.world.is_running(process))
    };
    match [&cluster.brokers[VICTIM], original].map(runs) {
        found if found == expected => Ok(()),
        [copy, original] => Err(Violation {
            invariant: ONE_PROCESS,
            text: format!("{event}; the copy runs: {copy}, the original runs: {original}"),
        }),
    }
}
