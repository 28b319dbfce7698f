//! One flood after the other meets disks that hang. The whole heap is measured, so the rule covers queues that no test knows.
//!
//! A hung disk is slower than any load, and lets no cache fill up. So each bounded queue is soon full, and the memory then stays the same.
//! It is measured after t, 2t and 4t. An unbounded queue grows in both intervals, even if it grows by doubling. A flood that must
//! reconnect for each batch fills its queue later, so a heap that grows is also measured after 8t and 16t.
//! `STACKS="name of the flood" FIRST_SEED=n SEEDS=1` prints the code that allocates. The trace of `SEED=n` would count as growth.

use std::time::Duration;

use kafka_protocol::messages::MetadataRequest;
use reactor::sim::seeds::Violation;

use super::flood::{Flood, Responses};
use crate::access::{Leaders, pause};
use crate::cluster::Cluster;
use crate::groups::{commit_offset, offset_commit};
use crate::invariants::BOUNDED_QUEUES;
use crate::plan::{Plan, StoreKind};
use crate::scenario::Scenario;
use crate::{heap, requests, steps};

/// Low limits, which a flood reaches within [`FILL_TIME`]. Requests that time out make room for further ones.
const PROPERTIES: &[&str] = &[
    "max.connections=32",
    "offsets.commit.timeout.ms=50",
    "offsets.topic.num.partitions=1",
    "ringlog.connection.max.unanswered.bytes=65536",
];
/// Small batches then take the journal's route, however long its queue is.
const JOURNAL_APART: &[&str] = &["ringlog.journal.dir=/journal"];
const GROUP: &str = "flood";
const PARTITIONS: usize = 2;
const FILL_TIME: Duration = Duration::from_secs(2);
/// Twice what the history of the metrics takes.
const GROWTH_PER_BROKER_MAX: i64 = 16 << 10;

/// The bits of a seed choose the number of brokers, the number of shards, and the place of the journal.
pub struct Floods;

impl Scenario for Floods {
    const SEEDS: u64 = 8;
    const NAME: &'static str = "floods";

    fn plan(seed: u64) -> Plan {
        let (store, brokers) = match seed % 2 {
            0 => (StoreKind::Embedded, 1),
            _ => (StoreKind::Memory, 3),
        };
        let journal = if seed & 4 == 0 { JOURNAL_APART } else { &[] };
        Plan {
            store,
            shards: if seed & 2 == 0 { 2 } else { 1 },
            properties: [PROPERTIES, journal].concat().leak(),
            ..Plan::quiet(brokers, PARTITIONS)
        }
    }

    fn live(_: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        steps::find_controller(cluster)?;
        steps::make_topic(cluster)?;
        steps::check_writes(cluster)?;
        let floods = steps::run(cluster, "an offset is committed", async |access| {
            while !commit_offset(&access, GROUP, ("", -1), 0, 1).await {
                pause().await;
            }
            floods(&access.leaders(&Leaders::default()).await.expect("the topic"))
        })?;
        for (name, flood) in floods {
            let bytes = measure(cluster, name, &flood)?;
            if keeps_growing(cluster, &bytes) {
                return Err(Violation {
                    invariant: BOUNDED_QUEUES,
                    text: format!("{name}: the heap has {bytes:?} bytes after t, 2t, 4t, 8t and 16t"),
                });
            }
            steps::check_writes(cluster)?;
        }
        Ok(())
    }
}

/// A flood that the broker does not keep up with must fill its socket within [`FILL_TIME`], because sockets are on the same heap.
/// Floods that leave much on the disks come last, because each measurement copies the disks.
fn floods(leaders: &Leaders) -> Vec<(&'static str, Flood)> {
    use Responses::{Abandoned, Read, Unread};
    let records = |acks, count: usize, value_bytes, responses| {
        let requests = (0..count).map(|index| leaders.produce(index % PARTITIONS, acks, value_bytes));
        Flood::of_records(requests, responses)
    };
    let fetch = leaders.fetch(0, -1, 0);
    let long_fetch = fetch.clone().with_min_bytes(i32::MAX).with_max_wait_ms(i32::MAX);
    let metadata = MetadataRequest::default().with_topics(None);
    let commit = offset_commit(GROUP, ("", -1), 0, 1);
    let creation = requests::creation("flood", 1, 1).with_timeout_ms(10);
    vec![
        ("unread metadata", Flood::of(12, &metadata, 200, Unread)),
        ("unread fetches", Flood::of(12, &fetch, 200, Unread)),
        ("abandoned fetches", Flood::of(12, &long_fetch, 1, Abandoned)),
        ("offset commits", Flood::of(9, &commit, 2, Read)),
        ("abandoned offset commits", Flood::of(9, &commit, 1, Abandoned)),
        ("abandoned new topics", Flood::of(7, &creation, 1, Abandoned)),
        ("acks=1", records(1, 10, 15_000, Read)),
        ("acks=all", records(-1, 10, 15_000, Read)),
        ("abandoned records", records(1, 4, 15_000, Abandoned)),
        ("acks=0", records(0, 10, 15_000, Read)),
        ("acks=0 with large batches", records(0, 4, 60_000, Read)),
    ]
}

/// Whether the heap has grown in both of the last two intervals. So it may have, until it was measured three times.
fn keeps_growing(cluster: &Cluster, bytes: &[i64]) -> bool {
    let growth_max = GROWTH_PER_BROKER_MAX * cluster.brokers.len() as i64;
    bytes
        .last_chunk()
        .is_none_or(|[first, second, third]| second - first > growth_max && third - second > growth_max)
}

/// Floods each broker. Returns the size of the heap at each measurement.
fn measure(cluster: &mut Cluster, name: &str, flood: &Flood) -> Result<Vec<i64>, Violation> {
    set_delay(cluster, Duration::MAX);
    let clients = Vec::from_iter(cluster.addresses().into_iter().map(|broker| {
        let name = format!("flood-{}-{}", broker.ip(), cluster.world.polls());
        cluster.start_client(&name, flood.clone().run(broker))
    }));
    let mut bytes = Vec::new();
    for factor in [1, 1, 2, 4, 8] {
        if keeps_growing(cluster, &bytes) {
            steps::step(cluster, FILL_TIME * factor)?;
            bytes.push(heap::bytes_without_disks(cluster) + heap::direct_bytes());
        }
    }
    if std::env::var("STACKS").is_ok_and(|wanted| wanted == name) {
        heap::print_stacks(|| steps::step(cluster, FILL_TIME))?;
    }
    for client in clients {
        cluster.world.kill(client);
    }
    set_delay(cluster, Duration::ZERO);
    steps::step(cluster, FILL_TIME)?;
    Ok(bytes)
}

fn set_delay(cluster: &Cluster, delay: Duration) {
    for broker in &cluster.brokers {
        cluster.world.disk(broker.host).set_device_delay(delay);
    }
}
