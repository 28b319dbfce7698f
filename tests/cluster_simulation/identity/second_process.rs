//! One process owns a broker's id.

use std::mem::swap;
use std::time::Duration;

use reactor::disk;
use reactor::sim::seeds::Violation;

use super::steps::{A_WHILE, VICTIM, back_up, check_records, kill, restart_victim};
use crate::cluster::{Broker, Cluster};
use crate::damage::Backup;
use crate::invariants::ONE_PROCESS;
use crate::plan::{Plan, StoreKind};
use crate::scenario::Scenario;
use crate::steps;

/// The name of the second machine.
const COPY: &str = "copy";

/// A second machine has an older copy of a broker's directory. It gets the id only while the first machine hangs, and then keeps it.
pub struct SecondProcess;

impl Scenario for SecondProcess {
    const SEEDS: u64 = 3;
    const NAME: &'static str = "second-process";
    const MOVES_LOGS: bool = true;

    fn plan(_: u64) -> Plan {
        Plan::quiet(3, 1)
    }

    fn live(_: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        steps::make_topic(cluster)?;
        restart_victim(cluster)?;
        steps::check_writes(cluster)?;
        let backup = back_up(cluster);
        steps::check_writes(cluster)?;

        let mut other = switch_to_copy(cluster, &backup);
        let original = other.process.expect("a started broker");
        cluster.log_mover.set_active(true);
        // The copy cannot ask the original, so only the controller can tell them apart.
        cluster.world.block(cluster.brokers[VICTIM].host, other.host);
        for host in [other.advertised_host.clone(), COPY.to_owned()] {
            let event = format!("a copy has started beside a live broker, as {host}");
            cluster.brokers[VICTIM].advertised_host = host;
            cluster.start(VICTIM);
            expect_running(cluster, &other, [false, true], &event)?;
        }
        cluster.world.move_name(other.host, cluster.brokers[VICTIM].host);
        cluster.start(VICTIM);
        let event = "a copy has started, and the original's name leads to it";
        expect_running(cluster, &other, [false, true], event)?;
        cluster.world.move_name(other.host, other.host);
        cluster.world.set_refuses(other.host, true);
        cluster.start(VICTIM);
        let event = "a copy has started, and the original refuses new connections";
        expect_running(cluster, &other, [false, true], event)?;
        cluster.world.set_refuses(other.host, false);
        cluster.reunite();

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

/// A second machine has a copy of the controller's directory. The other brokers have lost the store, so only these two can campaign.
pub struct ControllerCopy;

impl Scenario for ControllerCopy {
    const SEEDS: u64 = 3;
    const NAME: &'static str = "controller-copy";
    const MOVES_LOGS: bool = true;

    fn plan(_: u64) -> Plan {
        Plan {
            spare_brokers: 2,
            ..Plan::quiet(3, 1)
        }
    }

    fn live(_: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        // The victim starts alone, and becomes the controller.
        steps::step(cluster, A_WHILE / 4)?;
        cluster.absent.clear();
        steps::make_topic(cluster)?;
        steps::check_writes(cluster)?;
        let backup = back_up(cluster);
        cluster.log_mover.set_active(true);
        cluster.at_store(|store| (2..=3).for_each(|id| store.set_partitioned(id, true)));

        let mut original = switch_to_copy(cluster, &backup);
        cluster.start(VICTIM);
        expect_running(
            cluster,
            &original,
            [false, true],
            "a copy has started beside the controller",
        )?;
        cluster.world.set_refuses(original.host, true);
        cluster.start(VICTIM);
        let event = "a copy has started, and the controller refuses new connections";
        expect_running(cluster, &original, [false, true], event)?;
        cluster.world.set_refuses(original.host, false);
        cluster.world.block(cluster.brokers[VICTIM].host, original.host);
        // A supervisor starts the copy again and again, so the original leads only shortly each time.
        for _ in 0..3 {
            cluster.start(VICTIM);
            let event = "a copy has started that does not reach the controller";
            expect_running(cluster, &original, [false, true], event)?;
        }
        swap(&mut cluster.brokers[VICTIM], &mut original);
        cluster.reunite();
        check_records(cluster)
    }
}

/// A second machine has a copy of a voter's directory, and the voter's name leads to it. Then the controller dies.
pub struct VoterCopy;

impl Scenario for VoterCopy {
    const SEEDS: u64 = 6;
    const NAME: &'static str = "voter-copy";

    fn plan(_: u64) -> Plan {
        Plan {
            store: StoreKind::Quorum,
            ..Plan::quiet(3, 1)
        }
    }

    fn live(_: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        steps::make_topic(cluster)?;
        restart_victim(cluster)?;
        steps::check_writes(cluster)?;
        let controller = steps::find_controller(cluster)?;
        let backup = Backup::with_metadata(&cluster.world.disk(cluster.brokers[VICTIM].host));

        let mut original = switch_to_copy(cluster, &backup);
        cluster.brokers[VICTIM].advertised_host = original.advertised_host.clone();
        cluster
            .world
            .move_name(original.host, cluster.brokers[VICTIM].host);
        cluster.start(VICTIM);
        steps::step(cluster, Duration::from_millis(500))?;
        assert!(cluster.is_running(VICTIM), "the copy has not started");
        kill(cluster, controller);
        steps::step(cluster, Duration::from_millis(900))?;
        cluster.start(controller);
        steps::step(cluster, A_WHILE)?;
        expect_running(
            cluster,
            &original,
            [false, true],
            "a copy of a voter has campaigned",
        )?;
        cluster.world.move_name(original.host, original.host);
        swap(&mut cluster.brokers[VICTIM], &mut original);
        check_records(cluster)
    }
}

/// Makes a new machine with the backup the victim's machine. Returns the original, which keeps running.
fn switch_to_copy(cluster: &mut Cluster, backup: &Backup) -> Broker {
    let mut other = Broker::new(&cluster.world, COPY.to_owned(), cluster.plan.shards);
    swap(&mut cluster.brokers[VICTIM], &mut other);
    let dirs = cluster.log_dirs();
    cluster.change_files(VICTIM, move || {
        dirs.iter().try_for_each(|dir| disk::create_dir_all(dir.as_ref()))
    });
    backup.replace_directory(cluster, VICTIM);
    other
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
