//! An operator asks whether a broker may stop, some time after a fault. After a yes the broker stops, the fault stays, and every partition
//! must take writes. After a no the fault ends, and the answer must become a yes.

use std::time::Duration;

use reactor::Signal;
use reactor::sim::Chance;
use reactor::sim::seeds::Violation;

use crate::access::{TOPIC, pause};
use crate::cluster::{Cluster, Ways};
use crate::invariants::STOP_PROMISE;
use crate::plan::{Plan, StoreKind};
use crate::scenario::Scenario;
use crate::{requests, steps};

/// Longer than the controller takes for an answer, and shorter than a step may take.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(8);
/// With the ten seconds of the next write, the time of invariant 25. The sessions of a cluster without a controller have ended by then.
const FAILOVER: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug)]
enum Fault {
    /// No broker reaches the shared store.
    StoreDown,
    /// The victim does not reach the shared store, so its metadata gets old.
    Blind,
    Killed,
    Isolated,
    None,
}

/// The seeds take these in turn. With five brokers, the first two voters have no replica, like dedicated controllers.
const STORIES: [(Fault, StoreKind, usize); 8] = [
    (Fault::StoreDown, StoreKind::Memory, 3),
    (Fault::Blind, StoreKind::Memory, 3),
    (Fault::Killed, StoreKind::Quorum, 5),
    (Fault::Isolated, StoreKind::Quorum, 3),
    (Fault::None, StoreKind::Quorum, 3),
    (Fault::Killed, StoreKind::Memory, 3),
    (Fault::Isolated, StoreKind::Quorum, 5),
    (Fault::Blind, StoreKind::Memory, 5),
];

const YES: &str = "a stop beside a fault is allowed";
const NO: &str = "a stop is refused";

pub struct MayStop;

impl Scenario for MayStop {
    const SEEDS: u64 = 32;
    const NAME: &'static str = "may-stop";
    const CASES: &'static [&'static str] = &[YES, NO];

    fn plan(seed: u64) -> Plan {
        let (_, store, brokers) = story(seed);
        Plan {
            store,
            ..Plan::quiet(brokers, 3)
        }
    }

    fn live(seed: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        let ((fault, _, count), mut chance) = (story(seed), Chance::new(seed));
        let [a, b, c] = [count - 3, count - 2, count - 1];
        steps::find_controller(cluster)?;
        steps::make_assigned_topic(cluster, TOPIC, &[[a, b, c], [b, c, a], [c, a, b]])?;
        steps::check_writes(cluster)?;

        let [victim, stopping, asked] = [(); 3].map(|()| chance.below(count as u64) as usize);
        cluster
            .world
            .note(&format!("{fault:?} with broker {}", victim + 1));
        cause(cluster, fault, victim);
        steps::step(cluster, Duration::from_millis(chance.pick(&[1, 100, 3_000])))?;
        let is_allowed = may_stop(cluster, asked, stopping)?;
        match (is_allowed, fault) {
            (true, Fault::None) => {}
            (true, _) => count_case(cluster, YES),
            (false, _) => {
                count_case(cluster, NO);
                cluster.reunite();
                cluster.absent.clear();
                await_yes(cluster, stopping)?;
            }
        }

        cluster.absent.insert(stopping);
        if let Some(process) = cluster.brokers[stopping]
            .process
            .filter(|_| cluster.is_running(stopping))
        {
            match chance.happens(500_000) {
                true => cluster.world.signal(process, Signal::Terminate),
                false => cluster.world.kill(process),
            }
        }
        steps::step(cluster, FAILOVER)?;
        // A broker that cannot hand its partitions over serves them until its supervisor kills it.
        kill(cluster, stopping);
        steps::check_writes(cluster).map_err(|outage| Violation {
            invariant: STOP_PROMISE,
            text: format!(
                "broker {} was allowed to stop after {fault:?}: {}",
                stopping + 1,
                outage.text
            ),
        })
    }
}

fn story(seed: u64) -> (Fault, StoreKind, usize) {
    STORIES[seed as usize % STORIES.len()]
}

fn cause(cluster: &mut Cluster, fault: Fault, victim: usize) {
    let blind = |index: usize| cluster.at_store(move |store| store.set_partitioned(index as i32 + 1, true));
    match fault {
        Fault::StoreDown => (0..cluster.brokers.len()).for_each(blind),
        Fault::Blind => blind(victim),
        Fault::Killed => kill(cluster, victim),
        Fault::Isolated => cluster.isolate(&[victim], Ways::Both),
        Fault::None => {}
    }
}

fn kill(cluster: &mut Cluster, index: usize) {
    cluster.absent.insert(index);
    if let Some(process) = cluster.brokers[index]
        .process
        .filter(|_| cluster.is_running(index))
    {
        cluster.world.kill(process);
    }
}

fn may_stop(cluster: &mut Cluster, asked: usize, stopping: usize) -> Result<bool, Violation> {
    let address = cluster.addresses()[asked].to_string();
    steps::run(cluster, "may-stop ends", async move |_| {
        is_yes(&address, stopping).await
    })
}

fn await_yes(cluster: &mut Cluster, stopping: usize) -> Result<(), Violation> {
    cluster.start_missing();
    steps::step(cluster, FAILOVER)?;
    let address = cluster.addresses()[0].to_string();
    steps::run(
        cluster,
        "a broker of a recovered cluster may stop",
        async move |_| {
            while !is_yes(&address, stopping).await {
                pause().await;
            }
        },
    )
}

/// An error is a no, as it is for a script.
async fn is_yes(address: &str, stopping: usize) -> bool {
    let ask = async {
        let client = requests::connect(address, ANSWER_TIMEOUT).await.ok()?;
        let check = client.check_stop(&[stopping as i32 + 1]).await;
        reactor::sim::trace_line(&format!("may-stop: {check:?}"));
        check.ok()
    };
    matches!(reactor::timeout(ANSWER_TIMEOUT, Box::pin(ask)).await, Ok(Some(check)) if check.may_stop())
}

fn count_case(cluster: &Cluster, case: &'static str) {
    cluster
        .model
        .with(|state| *state.figures.faults.entry(case).or_default() += 1);
}
