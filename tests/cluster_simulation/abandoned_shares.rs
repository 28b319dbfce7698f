//! Members of a share group fetch from a disk that hangs, and disconnect. The broker's memory must not grow with their number.

use std::time::Duration;

use kafka_protocol::protocol::StrBytes;
use net::messages::{ShareFetchRequest, ShareTopic, ShareTopicPartition};
use reactor::sim::seeds::Violation;
use uuid::Uuid;

use crate::access::{Access, Leaders, pause};
use crate::cluster::Cluster;
use crate::invariants::BOUNDED_QUEUES;
use crate::plan::{Plan, StoreKind};
use crate::producer::{Acks, Producer};
use crate::scenario::Scenario;
use crate::share_history::History;
use crate::share_member::ShareMember;
use crate::shares::{GROUP, start_at_earliest};
use crate::{heap, share_member, steps};

const PARTITIONS: usize = 2;
/// More than the members acquire, so that each fetch has to read.
const BATCHES: usize = 100;
const FETCH_TIMEOUT: Duration = Duration::from_millis(20);
const HANG_TIME: Duration = Duration::from_secs(16);
/// A response whose records wait for the disk keeps its connection.
const PROPERTIES: &[&str] = &["max.connections=64"];
/// Enough for all connections, but not for a read of each fetch.
const GROWTH_MAX: i64 = 64 * (16 << 10);

pub struct AbandonedShares;

impl Scenario for AbandonedShares {
    const SEEDS: u64 = 2;
    const NAME: &'static str = "abandoned-shares";

    fn plan(_: u64) -> Plan {
        Plan {
            store: StoreKind::Embedded,
            shards: 2,
            properties: PROPERTIES,
            ..Plan::quiet(1, PARTITIONS)
        }
    }

    fn live(_: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        steps::find_controller(cluster)?;
        steps::make_topic(cluster)?;
        let topic_id = steps::run(cluster, "the group has begun to read", async |access| {
            start_at_earliest(&access).await;
            let mut producer = Producer::new(0, Acks::All, Duration::ZERO, access.clone());
            for batch in 0..PARTITIONS * BATCHES {
                producer.write(batch % PARTITIONS, 5).await;
            }
            let leaders = access.leaders(&Leaders::default()).await.expect("the topic");
            let mut joining = ShareMember::new(0, access.clone(), History::default());
            for member in 0..PARTITIONS {
                while !acquires(&access, leaders.topic_id, member, member).await {
                    joining.heartbeat().await;
                    pause().await;
                }
            }
            leaders.topic_id
        })?;

        let (host, access) = (cluster.brokers[0].host, steps::access(cluster));
        let heap_bytes = |cluster: &Cluster| heap::bytes_without_disks(cluster) + heap::direct_bytes();
        let before = heap_bytes(cluster);
        cluster.world.disk(host).set_device_delay(Duration::MAX);
        let members = cluster.start_client("members", async move {
            for member in PARTITIONS..usize::MAX {
                let next = reactor::now() + FETCH_TIMEOUT;
                let partition = reactor::random_u64() as usize % PARTITIONS;
                let fetch = acquires(&access, topic_id, member, partition);
                let _acquired_or_late = reactor::timeout(FETCH_TIMEOUT, fetch).await;
                access.forget(0);
                reactor::sleep(next.saturating_since(reactor::now())).await;
            }
        });
        steps::step(cluster, HANG_TIME)?;
        let growth = heap_bytes(cluster) - before;
        if growth > GROWTH_MAX {
            return Err(Violation {
                invariant: BOUNDED_QUEUES,
                text: format!("the heap has grown by {growth} bytes, of at most {GROWTH_MAX}"),
            });
        }
        cluster.world.kill(members);
        cluster.world.disk(host).set_device_delay(Duration::ZERO);
        steps::run(cluster, "a member gets records again", async move |access| {
            while !acquires(&access, topic_id, 0, 0).await {
                pause().await;
            }
        })
    }
}

/// Opens a session, and asks for one record.
async fn acquires(access: &Access, topic_id: Uuid, member: usize, partition: usize) -> bool {
    let partitions = vec![ShareTopicPartition {
        partition_index: partition as i32,
        acknowledgement_batches: Vec::new(),
    }];
    let request = ShareFetchRequest {
        group_id: Some(StrBytes::from_static_str(GROUP)),
        member_id: Some(share_member::id(member)),
        share_session_epoch: 0,
        max_wait_ms: 100,
        min_bytes: 1,
        max_bytes: 1 << 20,
        max_records: 1,
        batch_size: 1,
        share_acquire_mode: 1,
        is_renew_ack: false,
        topics: vec![ShareTopic { topic_id, partitions }],
        forgotten_topics_data: Vec::new(),
    };
    access.ask(0, &request).await.is_ok_and(|answer| {
        let mut partitions = answer.0.responses.iter().flat_map(|topic| &topic.partitions);
        partitions.any(|partition| !partition.acquired_records.is_empty())
    })
}
