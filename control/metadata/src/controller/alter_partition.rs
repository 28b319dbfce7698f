//! AlterPartition: a leader changes the ISR (KIP-497, KIP-841, KIP-903).

use std::collections::BTreeSet;

use engine::planted::{self, Bug};

use super::decider::{Context, Controller, Decision};
use super::elections::{self, Candidates, ElectionConfigs, Found};
use super::error::ApiError;
use super::producer_ids::check_broker_epoch;
use super::request::{AlterPartition, AlterPartitionItem};
use super::response::{AlteredPartition, PartitionState, Response};
use crate::image::{ClusterImage, LeaderRecovery, PartitionImage};
use crate::record::{LEADER_UNCHANGED, PartitionChangeRecord, Record};
use types::{BrokerId, ErrorCode, LeanCollect};

impl Controller {
    pub(super) fn alter_partition(
        &self,
        context: &mut Context<'_>,
        request: AlterPartition,
        image: &ClusterImage,
    ) -> Result<Decision, ApiError> {
        let leader = check_broker_epoch(request.broker_id, request.broker_epoch, image)?.id;
        self.with_election_configs(image, |mut configs| {
            configs.broken_links = context.broken_links();
            let mut records = Vec::new();
            let mut results = Vec::with_capacity(request.partitions.len());
            let mut seen = BTreeSet::new();
            for item in request.partitions {
                let (topic_id, partition) = (item.topic_id, item.partition);
                // A second item for the same partition would be checked against the state before the first.
                let result = if seen.insert((topic_id, partition)) {
                    alter(leader, &item, image, &mut configs, &mut records)
                } else {
                    Err(ApiError::of(ErrorCode::InvalidRequest))
                };
                let is_ineligible =
                    matches!(&result, Err(error) if error.code == ErrorCode::IneligibleReplica);
                if is_ineligible && item.is_repeated {
                    records.push(next_partition_epoch(&item));
                }
                results.push(AlteredPartition {
                    topic_id,
                    partition,
                    result,
                });
            }
            Ok(Decision {
                response: Response::AlterPartition(results),
                records,
            })
        })
    }
}

/// A leader stops waiting for a member that is ineligible. An earlier copy of its request could arrive when the member is eligible again,
/// and add it without the records that were committed meanwhile. This change makes that copy stale.
fn next_partition_epoch(item: &AlterPartitionItem) -> Record {
    Record::from(PartitionChangeRecord {
        partition_id: item.partition,
        topic_id: item.topic_id,
        ..PartitionChangeRecord::default()
    })
}

fn alter(
    leader: BrokerId,
    item: &AlterPartitionItem,
    image: &ClusterImage,
    configs: &mut ElectionConfigs<'_>,
    records: &mut Vec<Record>,
) -> Result<PartitionState, ApiError> {
    let found = check(leader, item, image)?;
    let mut change = configs.change(found);
    change.isr = item.new_isr.iter().map(|(member, _)| *member).collect();
    change.recovery = item.leader_recovery;
    let before = found.2;
    let joins_impaired = |id: &BrokerId| {
        !before.isr.contains(id)
            && image
                .broker(*id)
                .is_some_and(|broker| before.is_impaired_on(broker))
    };
    if before.isr.len() >= change.required() && change.isr.iter().any(joins_impaired) {
        return Err(ApiError::of(ErrorCode::IneligibleReplica));
    }
    let Some(record) = elections::build(change, image, found, Candidates::default()) else {
        return Ok(state(before));
    };
    let after = before.changed(&record);
    // The change may complete a reassignment that removes the leader itself. The leader learns of it from the
    // image. So the item gets an error although it is applied, as in Kafka.
    let deposes = record.leader != LEADER_UNCHANGED && record.leader != leader;
    records.push(Record::from(record));
    if deposes {
        Err(ApiError::of(ErrorCode::NewLeaderElected))
    } else {
        Ok(state(&after))
    }
}

/// Kafka's checks in Kafka's order.
fn check<'a>(
    leader: BrokerId,
    item: &AlterPartitionItem,
    image: &'a ClusterImage,
) -> Result<Found<'a>, ApiError> {
    let refuse = |code| Err(ApiError::of(code));
    let Some(topic) = image.topic(item.topic_id) else {
        return refuse(ErrorCode::UnknownTopicId);
    };
    let Some(partition) = topic.partitions.get(&item.partition) else {
        return refuse(ErrorCode::UnknownTopicOrPartition);
    };
    // The leader knows a newer epoch, so a later controller must exist.
    if item.leader_epoch > partition.leader_epoch || item.partition_epoch > partition.partition_epoch {
        return refuse(ErrorCode::NotController);
    }
    if item.leader_epoch < partition.leader_epoch {
        return refuse(ErrorCode::FencedLeaderEpoch);
    }
    if partition.leader != Some(leader) {
        return refuse(ErrorCode::InvalidRequest);
    }
    if item.partition_epoch < partition.partition_epoch && !planted::is(Bug::PartitionEpochNotChecked) {
        return refuse(ErrorCode::InvalidUpdateVersion);
    }
    let members: BTreeSet<BrokerId> = item.new_isr.iter().map(|(member, _)| *member).lean_collect();
    let is_isr = members.len() == item.new_isr.len()
        && members.iter().all(|member| partition.replicas.contains(member))
        && members.contains(&leader);
    if !is_isr {
        return refuse(ErrorCode::InvalidRequest);
    }
    let is_recovering = item.leader_recovery == LeaderRecovery::Recovering;
    let was_recovered = partition.leader_recovery == LeaderRecovery::Recovered;
    if is_recovering && (members.len() > 1 || was_recovered) {
        return refuse(ErrorCode::InvalidRequest);
    }
    for (member, epoch) in &item.new_isr {
        let is_eligible = image.broker(*member).is_some_and(|broker| {
            broker.is_active()
                && (partition.isr.contains(member) || partition.has_directory_on(broker))
                && (epoch.0 == -1 || broker.epoch == *epoch || planted::is(Bug::IsrEpochsNotChecked))
        });
        if !is_eligible {
            return refuse(ErrorCode::IneligibleReplica);
        }
    }
    Ok((topic, item.partition, partition))
}

fn state(partition: &PartitionImage) -> PartitionState {
    PartitionState {
        leader: partition.leader,
        leader_epoch: partition.leader_epoch,
        isr: partition.isr.clone(),
        leader_recovery: partition.leader_recovery,
        partition_epoch: partition.partition_epoch,
    }
}
