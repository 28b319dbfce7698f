//! Steps of scenarios.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use kafka_protocol::messages::create_topics_request::CreatableReplicaAssignment;
use reactor::sim::seeds::{NO_PANIC, Violation};
use reactor::sim::{ProcessId, Stuck};
use types::ErrorCode;

use crate::access::{Access, pause};
use crate::cluster::{Cluster, Ways};
use crate::invariants::LIVENESS;
use crate::nemesis::Nemesis;
use crate::producer::{Acks, Producer, create_topic};
use crate::reader::Reader;
use crate::{metadata, requests};

/// Without faults, each step must finish within this time.
const HEALTHY_MAX: Duration = Duration::from_secs(10);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
/// Shorter than a session: the broker still leads.
const ALONE: Duration = Duration::from_millis(300);

pub fn access(cluster: &Cluster) -> Rc<Access> {
    Rc::new(Access::new(cluster.model.clone(), cluster.addresses()))
}

/// Starts the producers and readers of the plan.
pub fn start_clients(cluster: &mut Cluster) -> Vec<ProcessId> {
    let mut clients = Vec::new();
    let plan = cluster.plan.clone();
    for number in 0..plan.producers + plan.acks_leader_producers {
        let acks = if number < plan.producers {
            Acks::All
        } else {
            Acks::Leader
        };
        let producer = Producer::new(number as u32, acks, plan.producer_pause, access(cluster));
        clients.push(cluster.start_client(&format!("producer-{number}"), producer.run()));
    }
    for number in 0..plan.readers {
        let reader = Reader::new(number as u32, access(cluster));
        clients.push(cluster.start_client(&format!("reader-{number}"), reader.run()));
    }
    clients
}

/// Causes the faults of the plan, and repairs them at the end.
pub fn cause_faults(seed: u64, cluster: &mut Cluster) -> Result<(), Violation> {
    let mut nemesis = Nemesis::new(seed, cluster.world.now());
    let end = cluster.world.now() + cluster.plan.trouble;
    while cluster.world.now() < end {
        nemesis.act(cluster);
        let until = nemesis.next().min(end);
        step(cluster, until.saturating_since(cluster.world.now()))?;
        metadata::check(cluster)?;
    }
    nemesis.end(cluster);
    Ok(())
}

/// Kills random brokers one after the other, and starts each of them again. Every second one loses the others before.
pub fn kill_brokers(
    cluster: &mut Cluster,
    kills: usize,
    pause: Duration,
    check: impl Fn() -> Result<(), Violation>,
) -> Result<(), Violation> {
    for kill in 0..kills {
        cluster.run_for(pause);
        let victim = (cluster.world.random_u64() % cluster.brokers.len() as u64) as usize;
        // What it tells clients now is not yet on other brokers, and is lost with it.
        if kill % 2 == 1 {
            cluster.isolate(&[victim], Ways::Both);
            cluster.run_for(ALONE);
        }
        if let Some(process) = cluster.brokers[victim].process {
            cluster.world.kill(process);
        }
        cluster.reunite();
        cluster.run_for(pause);
        cluster.start_missing();
        check()?;
    }
    Ok(())
}

/// Creates a topic with up to three replicas, within [`HEALTHY_MAX`].
pub fn make_topic(cluster: &mut Cluster) -> Result<(), Violation> {
    let access = access(cluster);
    let replicas = cluster.plan.brokers.min(3) as i16;
    let creator = cluster.start_client("creator", async move { create_topic(&access, replicas).await });
    wait_for(cluster, creator, "a topic is created")
}

/// Creates a topic with these indexes of brokers as its replicas, and waits until a broker shows them in sync.
pub fn make_assigned_topic<const N: usize>(
    cluster: &mut Cluster,
    name: &'static str,
    assignment: &[[usize; N]],
) -> Result<(), Violation> {
    let partitions = (0..).zip(assignment).map(|(partition, brokers)| {
        CreatableReplicaAssignment::default()
            .with_partition_index(partition)
            .with_broker_ids(brokers.iter().map(|index| (*index as i32 + 1).into()).collect())
    });
    let mut request = requests::creation(name, -1, -1);
    request.topics[0].assignments = partitions.collect();
    run(cluster, "a topic is created", async move |access| {
        let answer = access
            .ask(access.any_broker(), &request)
            .await
            .expect("an answer");
        assert_eq!(ErrorCode::from_code(answer.topics[0].error_code), ErrorCode::None);
        while !access.is_fully_replicated().await {
            pause().await;
        }
    })
}

/// Waits until all brokers are active, and returns the controller's index.
pub fn find_controller(cluster: &mut Cluster) -> Result<usize, Violation> {
    let addresses = cluster.addresses();
    let found = Rc::new(Cell::new(None));
    let controller = found.clone();
    let asking = cluster.start_client("operator", async move {
        while controller.get().is_none() {
            pause().await;
            if let Ok(client) = requests::connect(&addresses[0].to_string(), REQUEST_TIMEOUT).await
                && let Ok(brokers) = client.describe_brokers().await
                && brokers.iter().filter(|broker| !broker.is_fenced).count() == addresses.len()
            {
                controller.set(
                    brokers
                        .iter()
                        .find(|broker| broker.is_controller)
                        .map(|broker| broker.id),
                );
            }
        }
    });
    wait_for(cluster, asking, "all brokers are active")?;
    Ok(found.get().expect("a controller") as usize - 1)
}

/// Runs a client to its end.
pub fn run<T: 'static>(
    cluster: &mut Cluster,
    what: &str,
    client: impl AsyncFnOnce(Rc<Access>) -> T + 'static,
) -> Result<T, Violation> {
    let (access, result) = (access(cluster), Rc::new(Cell::new(None)));
    let (name, slot) = (format!("client-{}", cluster.world.polls()), result.clone());
    let process = cluster.start_client(&name, async move { slot.set(Some(client(access).await)) });
    wait_for(cluster, process, what)?;
    Ok(result.take().expect("the client has ended"))
}

/// A new producer writes to every partition within [`HEALTHY_MAX`]. Stopped brokers are started.
pub fn check_writes(cluster: &mut Cluster) -> Result<(), Violation> {
    let number = 500 + cluster.world.random_u64() as u32 % 1_000_000;
    let access = access(cluster);
    let partitions = cluster.plan.partitions;
    let probe = cluster.start_client(&format!("probe-{number}"), async move {
        let mut producer = Producer::new(number, Acks::All, Duration::ZERO, access);
        for partition in 0..partitions {
            producer.write(partition, 1).await;
        }
    });
    wait_for(cluster, probe, "every partition accepts writes")
}

/// Runs until the process has ended, within [`HEALTHY_MAX`].
pub fn wait_for(cluster: &mut Cluster, process: ProcessId, what: &str) -> Result<(), Violation> {
    let deadline = cluster.world.now() + HEALTHY_MAX;
    while cluster.world.is_running(process) {
        if cluster.world.now() >= deadline {
            return Err(Violation {
                invariant: LIVENESS,
                text: format!("not reached within {HEALTHY_MAX:?}: {what}"),
            });
        }
        // a broker may end by itself, for example after a disk error; a supervisor would restart it
        cluster.start_missing();
        let until = (cluster.world.now() + Duration::from_millis(200)).min(deadline);
        let is_stuck = cluster
            .world
            .run_while(until, || cluster.world.is_running(process));
        check(cluster, is_stuck.map(|_| ()))?;
    }
    Ok(())
}

pub fn step(cluster: &mut Cluster, duration: Duration) -> Result<(), Violation> {
    let outcome = cluster.world.run_for(duration);
    check(cluster, outcome)
}

/// Reports what went wrong while the world ran.
pub fn check(cluster: &Cluster, outcome: Result<(), Stuck>) -> Result<(), Violation> {
    if let Some(violation) = cluster.model.violation() {
        return Err(violation);
    }
    if let Some(panic) = cluster.world.panics().first() {
        return Err(Violation {
            invariant: NO_PANIC,
            text: panic.clone(),
        });
    }
    outcome.map_err(|stuck| Violation {
        invariant: LIVENESS,
        text: stuck.to_string(),
    })
}
