//! AlterPartitionReassignments: moves replicas to other brokers (KIP-455, KIP-860).
//!
//! The controller adds the new replicas first, and removes the old ones once all new ones are in sync. The
//! partition never has fewer copies than before. Until then the reassignment can be cancelled, which removes
//! the added replicas. A second reassignment of a moving partition starts from the same original replicas.

use std::collections::BTreeSet;

use super::balance;
use super::decider::{Context, Controller, Decision};
use super::directories::DirectoryChoice;
use super::elections::{Candidates, ElectionConfigs, Found};
use super::error::ApiError;
use super::growth;
use super::partition_change::{Election, PartitionChange};
use super::placement;
use super::request::AlterPartitionReassignments;
use super::response::{ReassignedPartition, Response};
use crate::image::{ClusterImage, LeaderRecovery, PartitionImage};
use crate::record::{PartitionChangeRecord, Record};
use types::{BrokerId, ErrorCode, PartitionId, TopicIdPartition};

impl Controller {
    pub(super) fn alter_partition_reassignments(
        &self,
        context: &mut Context<'_>,
        request: AlterPartitionReassignments,
        image: &ClusterImage,
    ) -> Decision {
        let factor = if request.allow_replication_factor_change {
            ReplicationFactor::MayChange
        } else {
            ReplicationFactor::Stays
        };
        self.with_election_configs(image, |mut configs| {
            configs.broken_links = context.broken_links();
            let mut choice = DirectoryChoice::default();
            let mut records = Vec::new();
            let mut results = Vec::new();
            let mut seen = BTreeSet::new();
            for topic in request.topics {
                let mut is_lowered = false;
                for (partition, target) in topic.partitions {
                    let is_first = seen.insert((topic.name.clone(), partition));
                    let result = find(&topic.name, partition, image).and_then(|found| {
                        if !is_first {
                            let message = format!("Partition {}:{partition} comes twice.", topic.name);
                            return Err(ApiError::new(ErrorCode::InvalidRequest, message));
                        }
                        let change = match &target {
                            Some(target) => reassign(found, target, factor, image, &mut configs, &mut choice),
                            None => cancel(found, image, &mut configs, &mut choice),
                        }?;
                        records.extend(change.map(Record::from));
                        let present = found.2.original_replicas().count();
                        is_lowered |= target.as_ref().is_some_and(|target| target.len() < present);
                        // The operator wins: from now on, the balancer neither throttles nor cancels the move.
                        let key = TopicIdPartition::new(found.0.id, partition);
                        records.extend(balance::forget_mark(image, key));
                        Ok(())
                    });
                    results.push(ReassignedPartition {
                        topic: topic.name.clone(),
                        partition,
                        result,
                    });
                }
                if is_lowered {
                    records.extend(growth::forget_wanted(image, &topic.name));
                }
            }
            Decision {
                response: Response::AlterPartitionReassignments(results),
                records,
            }
        })
    }
}

#[derive(Copy, Clone, PartialEq, Eq)]
enum ReplicationFactor {
    MayChange,
    Stays,
}

fn find<'a>(topic: &str, partition: PartitionId, image: &'a ClusterImage) -> Result<Found<'a>, ApiError> {
    let unknown = |message| ApiError::new(ErrorCode::UnknownTopicOrPartition, message);
    let found = image
        .topic_by_name(topic)
        .ok_or_else(|| unknown(format!("Unable to find a topic named {topic}.")))?;
    match found.partitions.get(&partition) {
        Some(state) => Ok((found, partition, state)),
        None => Err(unknown(format!("Unable to find partition {topic}:{partition}."))),
    }
}

fn reassign(
    found: Found<'_>,
    target: &[BrokerId],
    factor: ReplicationFactor,
    image: &ClusterImage,
    configs: &mut ElectionConfigs<'_>,
    choice: &mut DirectoryChoice,
) -> Result<Option<PartitionChangeRecord>, ApiError> {
    let partition = found.2;
    placement::check_manual(image, target, &partition.replicas, None)?;
    let present = partition
        .replicas
        .iter()
        .filter(|replica| !partition.removing_replicas.contains(replica))
        .count();
    if factor == ReplicationFactor::Stays && present != target.len() {
        return Err(ApiError::new(
            ErrorCode::InvalidReplicationFactor,
            format!(
                "The replication factor is changed from {present} to {}",
                target.len()
            ),
        ));
    }
    Ok(build(towards(found, target, configs), image, partition, choice))
}

/// The change that begins a reassignment, or gives a running one another target.
///
/// Replicas that an earlier target has added stay added, so that a cancellation restores the original ones. If the new target lacks
/// such a replica, it is removed at once, unless the partition may need its records. Then it is both added and removed.
pub(super) fn towards<'a>(
    found: Found<'a>,
    target: &[BrokerId],
    configs: &mut ElectionConfigs<'_>,
) -> PartitionChange<'a> {
    let partition = found.2;
    let original = sorted_difference(&partition.replicas, &partition.adding_replicas);
    let is_original_in_sync = !original.is_empty() && original.iter().all(|id| partition.isr.contains(id));
    let mut dropped = sorted_difference(&partition.adding_replicas, target);
    dropped
        .retain(|id| partition.leader.is_some() && (is_original_in_sync || !may_be_complete(partition, *id)));

    let mut change = configs.change(found);
    // The operator did not ask for an election, so allow no unclean one.
    change.election = Election::Online;
    change.isr.retain(|member| !dropped.contains(member));
    change.removing = sorted_difference(&partition.replicas, target);
    change.removing.retain(|replica| !dropped.contains(replica));
    change.replicas = target.to_vec();
    change.replicas.extend(&change.removing);
    change.adding = sorted_difference(&change.replicas, &original);
    change
}

/// Whether the replica has every acknowledged record, or had them when it crashed.
pub(super) fn may_be_complete(partition: &PartitionImage, replica: BrokerId) -> bool {
    partition.isr.contains(&replica)
        || partition.eligible_leader_replicas.contains(&replica)
        || partition.last_known_elr.contains(&replica)
}

fn cancel(
    found: Found<'_>,
    image: &ClusterImage,
    configs: &mut ElectionConfigs<'_>,
    choice: &mut DirectoryChoice,
) -> Result<Option<PartitionChangeRecord>, ApiError> {
    let (topic, id, partition) = found;
    if !partition.is_reassigning() {
        return Err(ApiError::new(
            ErrorCode::NoReassignmentInProgress,
            "No partition reassignment is in progress.",
        ));
    }
    let is_original = |replica: &BrokerId| !partition.adding_replicas.contains(replica);
    let mut change = configs.change(found);
    change.removing.clear();
    change.adding.clear();
    change.replicas.retain(is_original);
    change.isr.retain(is_original);
    let Some(first) = change.replicas.first().copied() else {
        return Err(ApiError::new(
            ErrorCode::InvalidReplicaAssignment,
            "Invalid replica assignment: addingReplicas contains all replicas.",
        ));
    };
    let mut complete = partition.isr.clone();
    complete.extend(&partition.eligible_leader_replicas);
    if complete.is_empty() {
        // All complete replicas have crashed. They still have the records, unless their disks are damaged.
        complete.clone_from(&partition.last_known_elr);
    }
    if !complete.is_empty() && !complete.iter().any(is_original) {
        // Only added replicas have every record. The original ones lack acknowledged records.
        if !configs.of(topic).unclean_election {
            return Err(ApiError::new(
                ErrorCode::InvalidReplicaAssignment,
                format!(
                    "Unable to revert partition assignment for {}:{id} because it would require an unclean \
                     leader election.",
                    topic.name
                ),
            ));
        }
        change.isr = vec![first];
        change.recovery = LeaderRecovery::Recovering;
    }
    Ok(build(change, image, partition, choice))
}

pub(super) fn build(
    change: PartitionChange<'_>,
    image: &ClusterImage,
    partition: &PartitionImage,
    choice: &mut DirectoryChoice,
) -> Option<PartitionChangeRecord> {
    let may_lead = |broker| Candidates::default().may_lead(image, partition, broker);
    change.build(image, choice, may_lead)
}

/// Brokers of `these` that are not in `others`, in ascending order as in Kafka.
fn sorted_difference(these: &[BrokerId], others: &[BrokerId]) -> Vec<BrokerId> {
    let mut difference: Vec<_> = these
        .iter()
        .copied()
        .filter(|broker| !others.contains(broker))
        .collect();
    difference.sort_unstable();
    difference
}
