//! A broker that starts does not lead replicated partitions in its previous process's epoch. Its logs may lack records of that epoch.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use reactor::Chance;
use reactor::sim::seeds::Violation;

use crate::access::pause;
use crate::cluster::{Cluster, Ways};
use crate::damage::{Backup, Kind, Replica};
use crate::plan::Plan;
use crate::scenario::Scenario;
use crate::transactional_producer::{Outcomes, PARTITIONS, TRANSACTION_TIMEOUT, TransactionalProducer};
use crate::{replicas, steps};

const STATE_TOPIC: &str = "__transaction_state";
/// Enough for the elections after an outage, and for all replicas to catch up.
const A_WHILE: Duration = Duration::from_secs(15);
/// The copy needs the current high watermark. Otherwise its coordinator waits for the followers, and never starts its timer.
const UNTIL_CHECKPOINT: Duration = Duration::from_millis(400);
/// Enough for a start, and shorter than a session.
const UNTIL_TIMER_FIRES: Duration = Duration::from_millis(300);

/// All brokers die, and the transaction coordinator's broker returns with an older copy of its directory. That copy ends with an open
/// transaction, which has timed out. An abort before the registration would take the offset and the epoch of another record.
pub struct Predecessor;

impl Scenario for Predecessor {
    const SEEDS: u64 = 3;
    const NAME: &'static str = "predecessor";
    const MOVES_LOGS: bool = true;

    fn plan(_: u64) -> Plan {
        Plan {
            properties: &[
                "transaction.state.log.num.partitions=1",
                "transaction.abort.timed.out.transaction.cleanup.interval.ms=10",
                "replica.high.watermark.checkpoint.interval.ms=100",
            ],
            ..Plan::quiet(3, PARTITIONS)
        }
    }

    fn live(seed: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        steps::make_topic(cluster)?;
        begin_transaction(cluster, "first-producer")?;
        let broker = coordinator(cluster)?;
        steps::step(cluster, UNTIL_CHECKPOINT)?;
        let backup = Backup::of(&cluster.world.disk(cluster.brokers[broker].host));
        begin_transaction(cluster, "second-producer")?;
        steps::step(cluster, TRANSACTION_TIMEOUT)?;

        for process in cluster.brokers.iter().filter_map(|broker| broker.process) {
            cluster.world.kill(process);
        }
        let replica = Replica {
            cluster,
            broker,
            partition: 0,
        };
        replica.damage(Kind::OldDirectory, &backup, &mut Chance::new(seed));
        // While the others are silent, the registration waits. So the coordinator's timer fires before it.
        for other in (0..cluster.brokers.len()).filter(|other| *other != broker) {
            cluster.cut(broker, other, Ways::Out);
        }
        cluster.start_missing();
        steps::step(cluster, UNTIL_TIMER_FIRES)?;
        cluster.reunite();
        steps::step(cluster, A_WHILE)?;
        replicas::check_identical(cluster, STATE_TOPIC, 0)
    }
}

/// A new producer fences the one before, and leaves a transaction open.
fn begin_transaction(cluster: &mut Cluster, name: &str) -> Result<(), Violation> {
    let producer = TransactionalProducer::new(steps::access(cluster), false, Outcomes::default());
    let beginning = cluster.start_client(name, producer.begin_and_leave());
    steps::wait_for(cluster, beginning, "a transaction begins")
}

/// The index of the broker that coordinates all transactions.
fn coordinator(cluster: &mut Cluster) -> Result<usize, Violation> {
    let (access, leader_id) = (steps::access(cluster), Rc::new(Cell::new(0)));
    let found = leader_id.clone();
    let asking = cluster.start_client("observer", async move {
        loop {
            match access.topic_named(STATE_TOPIC).await {
                Some(topic) => return found.set(topic.partitions[0].leader_id.0),
                None => pause().await,
            }
        }
    });
    steps::wait_for(cluster, asking, "the coordinator is known")?;
    Ok(leader_id.get() as usize - 1)
}
