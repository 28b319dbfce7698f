//! Replicas of a compacted topic are down for longer than `delete.retention.ms`.

use std::time::Duration;

use reactor::sim::LinkSpeed;
use reactor::sim::seeds::Violation;

use super::clients::{check_each_leader, read, run_only, write};
use crate::access::{Leaders, pause};
use crate::cluster::Cluster;
use crate::invariants::COMPACTION_CONTINUES;
use crate::plan::Plan;
use crate::producer::create_topic_with;
use crate::scenario::Scenario;
use crate::steps::{self, run};
use crate::transactional_producer::{Outcomes, TransactionalProducer};

const DELETED: u8 = 1;
pub(super) const ABORTED: u8 = 2;
pub(super) const BUSY: u8 = 3;

/// Two brokers miss a tombstone and an abort marker. The first returns to a leader that has restarted since its compaction, and the
/// second finds only the first. Then the second is away once more, and returns over a slow link while the purges continue.
pub struct Absence;

impl Scenario for Absence {
    const SEEDS: u64 = 3;
    const NAME: &'static str = "absence";

    fn plan(_: u64) -> Plan {
        Plan {
            min_insync: 1,
            // Shorter than the absences. Otherwise the producer, and so the purges, would wait for a replica that returns.
            lag_max: Duration::from_secs(2),
            properties: &[
                "transaction.state.log.num.partitions=1",
                "transaction.state.log.min.isr=1",
                "log.cleaner.backoff.ms=200",
                // A copy takes a fetch for each batch.
                "replica.fetch.max.bytes=1",
            ],
            ..Plan::quiet(3, 1)
        }
    }

    fn live(seed: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        let [stays, first, second] = [0, 1, 2].map(|step| ((seed + step) % 3) as usize);
        purge_alone(cluster, stays)?;
        for brokers in [
            &[][..],
            &[stays, first],
            &[first],
            &[first, second],
            &[stays, first, second],
        ] {
            run_only(cluster, brokers)?;
        }
        check_each_leader(cluster, &[(ABORTED, 1), (BUSY, 8)])?;
        return_slowly(cluster, second, [stays, first])
    }
}

/// All brokers get the first records. Then only one runs, and purges a tombstone and an abort marker.
pub(super) fn purge_alone(cluster: &mut Cluster, stays: usize) -> Result<(), Violation> {
    let configs = [
        ("cleanup.policy", "compact"),
        ("delete.retention.ms", "200"),
        ("segment.ms", "100"),
        ("flush.messages", "1"),
        ("min.cleanable.dirty.ratio", "0"),
    ];
    run(cluster, "a topic is created", async move |access| {
        create_topic_with(&access, 3, &configs).await
    })?;
    write(cluster, async |mut producer| {
        producer.put(DELETED, Some(1)).await;
        producer.put(ABORTED, Some(1)).await;
        producer.commit(None).await;
        producer.put(ABORTED, Some(2)).await;
    })?;

    run_only(cluster, &[stays])?;
    write(cluster, async |mut producer| {
        producer.put(DELETED, None).await;
        for value in 1..=8 {
            producer.put(BUSY, Some(value)).await;
            producer.commit(None).await;
            reactor::sleep(Duration::from_millis(300)).await;
        }
    })?;
    let table = run(cluster, "a consumer reads", async |access| {
        read(access, Leaders::default()).await
    })?;
    if table.as_ref().is_none_or(|table| table.contains_key(&DELETED)) {
        return Err(Violation {
            invariant: COMPACTION_CONTINUES,
            text: format!("the leader serves {table:?}"),
        });
    }
    Ok(())
}

/// The copy takes longer than the time between two purges, and must end all the same.
fn return_slowly(cluster: &mut Cluster, broker: usize, others: [usize; 2]) -> Result<(), Violation> {
    let mut producer = TransactionalProducer::new(steps::access(cluster), true, Outcomes::default());
    cluster.start_client("deleter", async move {
        producer.identify().await;
        for key in 10..50 {
            producer.put(key, Some(1)).await;
        }
        loop {
            producer.put(DELETED, None).await;
            producer.commit(None).await;
            reactor::sleep(Duration::from_millis(400)).await;
        }
    });
    run_only(cluster, &others)?;
    let min = Duration::from_millis(40);
    for other in others {
        let (from, to) = (cluster.brokers[other].host, cluster.brokers[broker].host);
        cluster
            .world
            .set_link(from, to, Some(LinkSpeed { min, max: min }));
    }
    run_only(cluster, &[0, 1, 2])?;
    run(cluster, "the slow replica is in sync", async |access| {
        while !access.is_fully_replicated().await {
            pause().await;
        }
    })
}
