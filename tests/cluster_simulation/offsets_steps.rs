//! Steps of the schedules around the only partition of `__consumer_offsets`, on three brokers.

use std::cell::Cell;
use std::rc::Rc;

use reactor::Signal;
use reactor::sim::ProcessId;
use reactor::sim::seeds::Violation;

use crate::access::pause;
use crate::cluster::Cluster;
use crate::groups::committed_offset;
use crate::invariants::GROUP_OFFSETS;
use crate::steps;

pub const BROKERS: usize = 3;
pub const OFFSETS: &str = "__consumer_offsets";

pub fn others(broker: usize) -> impl Iterator<Item = usize> {
    (0..BROKERS).filter(move |other| *other != broker)
}

pub fn stop(cluster: &mut Cluster, brokers: impl IntoIterator<Item = usize>) -> Result<(), Violation> {
    // The wait would otherwise start them again.
    cluster.absent.extend(0..BROKERS);
    for broker in brokers {
        let process = cluster.brokers[broker].process.expect("a started broker");
        cluster.world.signal(process, Signal::Terminate);
        steps::wait_for(cluster, process, "a broker stops")?;
    }
    cluster.absent.clear();
    Ok(())
}

/// A client that asks for the group's stable offset until it gets one.
pub struct Question {
    client: ProcessId,
    pub offset: Rc<Cell<Option<i64>>>,
}

pub fn ask(cluster: &mut Cluster, group: &'static str) -> Question {
    let (access, offset) = (steps::access(cluster), Rc::new(Cell::new(None)));
    let found = offset.clone();
    let client = cluster.start_client("consumer", async move {
        while found.get().is_none() {
            pause().await;
            found.set(committed_offset(&access, group, 0, true).await);
        }
    });
    Question { client, offset }
}

pub fn check(cluster: &mut Cluster, question: Question, committed: i64) -> Result<(), Violation> {
    steps::wait_for(cluster, question.client, "the group has a coordinator")?;
    match question.offset.get() {
        Some(found) if found == committed => Ok(()),
        found => Err(Violation {
            invariant: GROUP_OFFSETS,
            text: format!("the group has committed {committed}, and finds {found:?}"),
        }),
    }
}

/// Starts the brokers that are down. Returns the leader.
pub fn await_in_sync(cluster: &mut Cluster) -> Result<usize, Violation> {
    let (access, leader) = (steps::access(cluster), Rc::new(Cell::new(None)));
    let found = leader.clone();
    let observer = cluster.start_client("observer", async move {
        while found.get().is_none() {
            pause().await;
            let topic = access.topic_named(OFFSETS).await;
            let partition = topic.and_then(|mut topic| topic.partitions.pop());
            let in_sync = partition.filter(|partition| partition.isr_nodes.len() == BROKERS);
            found.set(in_sync.and_then(|partition| usize::try_from(partition.leader_id.0 - 1).ok()));
        }
    });
    steps::wait_for(cluster, observer, "all replicas are in sync")?;
    Ok(leader.get().expect("the observer has ended"))
}
