//! The clients of these scenarios. They use the first partition as a table of numbers.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use kafka_protocol::messages::ElectLeadersRequest;
use reactor::sim::seeds::Violation;

use crate::access::{Access, Leaders, pause};
use crate::cluster::Cluster;
use crate::invariants::SAME_ANSWERS;
use crate::steps::run;
use crate::transactional_producer::{Outcomes, TransactionalProducer};
use crate::{requests, steps, transactions};

/// The last committed record of each key. `None` is a tombstone.
pub type Table = BTreeMap<u8, Option<u8>>;

/// Runs a new producer, which aborts the open transaction of the one before.
pub fn write(
    cluster: &mut Cluster,
    work: impl AsyncFnOnce(TransactionalProducer) + 'static,
) -> Result<(), Violation> {
    run(cluster, "a producer writes", async |access| {
        let mut producer = TransactionalProducer::new(access, true, Outcomes::default());
        producer.identify().await;
        work(producer).await;
    })
}

/// Kills all brokers but these, starts those of them that are down, and leaves them the time to catch up.
pub fn run_only(cluster: &mut Cluster, brokers: &[usize]) -> Result<(), Violation> {
    cluster.absent = (0..cluster.brokers.len())
        .filter(|index| !brokers.contains(index))
        .collect();
    for index in cluster.absent.iter().filter(|index| cluster.is_running(**index)) {
        cluster
            .world
            .kill(cluster.brokers[*index].process.expect("it runs"));
    }
    cluster.start_missing();
    steps::step(cluster, Duration::from_secs(4))
}

/// Makes each broker the leader in turn. Its log must start at 0, and a `read_committed` consumer must get these keys and values.
pub fn check_each_leader(cluster: &mut Cluster, expected: &[(u8, u8)]) -> Result<(), Violation> {
    let tables = with_each_leader(cluster, read)?;
    for (broker, table) in tables.into_iter().enumerate() {
        let values = table
            .iter()
            .flatten()
            .filter_map(|(key, value)| Some((*key, (*value)?)));
        if !values.eq(expected.iter().copied()) {
            return Err(Violation {
                invariant: SAME_ANSWERS,
                text: format!("broker {} serves {table:?} instead of {expected:?}", broker + 1),
            });
        }
    }
    Ok(())
}

/// Makes each broker the leader of all partitions in turn, and runs a client then. Each broker must have a replica of each partition.
pub fn with_each_leader<T: 'static>(
    cluster: &mut Cluster,
    client: impl AsyncFn(Rc<Access>, Leaders) -> T + Copy + 'static,
) -> Result<Vec<T>, Violation> {
    let (broker_count, partitions) = (cluster.brokers.len(), 0..cluster.plan.partitions);
    let with_leader = |broker| {
        let partitions = partitions.clone();
        run(cluster, "the next replica leads", async move |access| {
            let mut leaders = Leaders::default();
            for partition in partitions {
                leaders = elect(&access, partition, broker, broker_count).await;
            }
            client(access, leaders).await
        })
    };
    (0..broker_count).map(with_leader).collect()
}

async fn elect(access: &Access, partition: usize, broker: usize, count: usize) -> Leaders {
    let replicas = (0..count).map(|step| ((broker + step) % count) as i32 + 1);
    let order = requests::reassignment(partition as i32, replicas);
    let election = ElectLeadersRequest::default().with_topic_partitions(None);
    loop {
        let _repeated = access.ask(broker, &order).await;
        let _repeated = access.ask(broker, &election).await;
        match access.leaders(&Leaders::default()).await {
            Some(leaders) if leaders.of(partition).is_some_and(|(leader, _)| leader == broker) => {
                return leaders;
            }
            _ => pause().await,
        }
    }
}

/// Reads up to the last stable offset. `None` if the log does not start at 0.
pub async fn read(access: Rc<Access>, mut leaders: Leaders) -> Option<Table> {
    let (mut next, mut table, mut aborted_now) = (0, Table::new(), Default::default());
    loop {
        match transactions::fetch(&access, &leaders, 0, next).await {
            Some(part) if part.error_code == types::ErrorCode::OffsetOutOfRange.code() => return None,
            Some(part) if part.error_code == 0 => {
                next = transactions::take(&part, next, &mut aborted_now, |record| {
                    table.extend(record.key.map(|key| (key[0], record.value.map(|value| value[0]))));
                });
                if next >= part.last_stable_offset {
                    return Some(table);
                }
            }
            _ => {
                pause().await;
                leaders = access.leaders(&leaders).await.unwrap_or(leaders);
            }
        }
    }
}
