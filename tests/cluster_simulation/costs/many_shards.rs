//! Counts the calls between the shards of three brokers, and their connections.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use reactor::sim::seeds::Violation;

use super::at_most;
use super::scrape::{ADMIN_LISTENER, sum};
use crate::access::{Access, Leaders};
use crate::cluster::Cluster;
use crate::plan::Plan;
use crate::producer::{Acks, Producer};
use crate::scenario::Scenario;
use crate::steps;

const BROKERS: [usize; 3] = [0, 1, 2];
const PARTITIONS: usize = 96;
const RECORDS: u64 = 32;
const CALLS: &str = "ringlog_shard_calls_total";
/// The scrapes, the clients and the other requests of brokers.
const OTHER_CONNECTIONS_MAX: u64 = 16;

/// Even seeds have 16 shards, and odd seeds 64. The first broker leads all partitions.
pub struct ManyShards;

impl Scenario for ManyShards {
    const SEEDS: u64 = 2;
    const NAME: &'static str = "many-shards";

    fn plan(seed: u64) -> Plan {
        Plan {
            shards: if seed.is_multiple_of(2) { 16 } else { 64 },
            properties: &[ADMIN_LISTENER],
            ..Plan::quiet(3, PARTITIONS)
        }
    }

    fn live(_: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        steps::find_controller(cluster)?;
        steps::make_assigned_topic(cluster, crate::access::TOPIC, &[[0, 1, 2]; PARTITIONS])?;
        steps::check_writes(cluster)?;
        steps::step(cluster, Duration::from_secs(2))?;
        let connections = sum(cluster, &BROKERS, "ringlog_connections_accepted_total")?;
        at_most(
            "connections",
            connections,
            2 * cluster.plan.shards as u64 + OTHER_CONNECTIONS_MAX,
        )?;

        let idle = calls_during(cluster, |cluster| steps::step(cluster, Duration::from_secs(3)))?;
        at_most("calls of an idle cluster", idle, 0)?;
        at_most(
            "calls to produce and replicate",
            calls_during(cluster, produce)?,
            RECORDS,
        )?;

        let consumed = Rc::new(Cell::new(0));
        cluster.start_client("consumer", consume(steps::access(cluster), consumed.clone()));
        // A new consumer's idle partitions are refreshed often. The next refresh comes after the measurement.
        steps::step(cluster, Duration::from_secs(12))?;
        let before = consumed.get();
        let calls = calls_during(cluster, produce)?;
        assert_eq!(
            consumed.get() - before,
            RECORDS,
            "the consumer gets each record alone"
        );
        // A fetch then takes five messages: the signal, and two calls with their answers.
        at_most("calls to produce, replicate and fetch", calls, 3 * RECORDS)
    }
}

fn produce(cluster: &mut Cluster) -> Result<(), Violation> {
    let number = cluster.world.polls() as u32;
    steps::run(cluster, "the records are written", async move |access| {
        let mut producer = Producer::new(number, Acks::All, Duration::ZERO, access);
        for partition in 0..RECORDS {
            producer.write(partition as usize, 1).await;
            reactor::sleep(Duration::from_millis(50)).await;
        }
    })?;
    steps::step(cluster, Duration::from_secs(2))
}

/// Fetches all partitions without a session, as librdkafka does. Counts the responses that have records.
async fn consume(access: Rc<Access>, consumed: Rc<Cell<u64>>) {
    let leaders = access.leaders(&Leaders::default()).await.expect("the topic");
    let mut request = leaders.fetch(0, -1, 0).with_max_wait_ms(500);
    let first = request.topics[0].partitions[0].clone();
    request.topics[0].partitions = (0..PARTITIONS as i32)
        .map(|index| first.clone().with_partition(index))
        .collect();
    loop {
        let response = access.ask(0, &request).await.expect("a response");
        let mut has_records = false;
        for (asked, found) in request.topics[0]
            .partitions
            .iter_mut()
            .zip(&response.responses[0].partitions)
        {
            assert_eq!((found.partition_index, found.error_code), (asked.partition, 0));
            has_records |= found.records.as_ref().is_some_and(|records| !records.is_empty());
            asked.fetch_offset = found.high_watermark;
        }
        consumed.set(consumed.get() + u64::from(has_records));
    }
}

fn calls_during(
    cluster: &mut Cluster,
    work: impl FnOnce(&mut Cluster) -> Result<(), Violation>,
) -> Result<u64, Violation> {
    let before = sum(cluster, &BROKERS, CALLS)?;
    work(cluster)?;
    Ok(sum(cluster, &BROKERS, CALLS)? - before)
}
