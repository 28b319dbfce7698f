//! The coordinator's side: asks the leaders of all promoted partitions, because EndTxn names no partition.

use std::collections::BTreeMap;
use std::rc::Rc;

use kafka_protocol::messages::DescribeClusterRequest;
use metadata::controller::least_unshared_producer_id;
use metadata::image::ClusterImage;
use net::activity::{self, Question, TAG};
use net::source_commit::{Evidence, PARTITIONS_MAX, Partitions, Search};
use node::cluster::connection_pool::Purpose;
use reactor::join_all;
use types::{BrokerId, ErrorCode, ProducerEpoch, ProducerId};

use super::leader::evidence;
use super::scan::{DEPTHS_BYTES, Promotion};
use crate::shard::{RemoteLeader, Shard};

/// A cluster's producer ids begin at a random one of 2^52. So this many before its next id are not those of a source.
const OWN_ID_COUNT: i64 = 1 << 30;

/// Succeeds if the promoted logs prove that this producer has committed its transaction. Waits for no disk.
///
/// # Errors
/// The code for EndTxn.
#[reactor::boxed(?Send)]
pub async fn prove(
    shard: &Rc<Shard>,
    producer_id: ProducerId,
    epoch: ProducerEpoch,
) -> Result<(), ErrorCode> {
    if is_own(&shard.image(), producer_id) {
        return Err(ErrorCode::InvalidProducerIdMapping);
    }
    let by_leader = promoted_by_leader(&shard.image());
    for depth_bytes in DEPTHS_BYTES {
        let search = Search {
            producer_id,
            producer_epoch: epoch.0,
            depth_bytes,
        };
        let mut asked = Vec::new();
        for (leader, partitions) in &by_leader {
            asked.extend(
                partitions
                    .chunks(PARTITIONS_MAX)
                    .map(|some| ask(shard, *leader, search, some.to_vec())),
            );
        }
        let answers: Option<Vec<Evidence>> = join_all(asked).await.into_iter().collect();
        match answers.map(|all| all.into_iter().max().unwrap_or_default()) {
            Some(Evidence::Absent) => {}
            Some(Evidence::Committed) => return Ok(()),
            // Fatal for an ordinary producer. Flink logs it as an error and continues.
            Some(Evidence::Ambiguous | Evidence::Aborted) => return Err(ErrorCode::InvalidTxnState),
            Some(Evidence::Pending) => return Err(ErrorCode::CoordinatorLoadInProgress),
            None => break,
        }
    }
    // A failover may have lost the whole transaction. Flink would never start after the error for an unknown producer.
    let image = shard.image();
    let mut promotions = image
        .topics()
        .filter_map(|topic| Promotion::of(&image, &topic.name));
    match promotions.any(|promotion| promotion.is_failover) {
        true => Err(ErrorCode::InvalidTxnState),
        false => Err(ErrorCode::InvalidProducerIdMapping),
    }
}

/// A local producer whose transactional id has expired must cause no read, and wait for no leader.
fn is_own(image: &ClusterImage, id: ProducerId) -> bool {
    let next = image.next_producer_id().0;
    id >= least_unshared_producer_id(image) && (next.saturating_sub(OWN_ID_COUNT)..next).contains(&id.0)
}

fn promoted_by_leader(image: &ClusterImage) -> BTreeMap<Option<BrokerId>, Partitions> {
    let mut by_leader: BTreeMap<_, Partitions> = BTreeMap::new();
    for topic in image
        .topics()
        .filter(|topic| Promotion::of(image, &topic.name).is_some())
    {
        for (index, partition) in &topic.partitions {
            by_leader
                .entry(partition.leader)
                .or_default()
                .push((topic.id, index.0));
        }
    }
    by_leader
}

/// `None`: the leader rejects the question, as releases up to 0.4.0 do. Its partitions may have an abort.
async fn ask(
    shard: &Rc<Shard>,
    leader: Option<BrokerId>,
    search: Search,
    partitions: Partitions,
) -> Option<Evidence> {
    let Some(leader) = leader else {
        return Some(Evidence::Pending);
    };
    if leader == shard.node.id {
        return Some(evidence(shard, search, partitions).await);
    }
    let request = DescribeClusterRequest::default()
        .with_endpoint_type(1)
        .with_unknown_tagged_field(
            TAG,
            activity::encode(&Question::SourceCommit { search, partitions }),
        );
    match RemoteLeader::new(leader, &[])
        .ask(shard, Purpose::SourceCommits, &request)
        .await
    {
        Some(response) => activity::decode(response.unknown_tagged_fields.get(&TAG)?),
        None => Some(Evidence::Pending),
    }
}
