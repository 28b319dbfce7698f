//! Cancels the balancer's own moves. Unlike an operator's cancellation, this never loses a record or stops a producer.

use std::collections::BTreeSet;

use config::BalanceChange;
use types::{BrokerId, ErrorCode, LeanSort, PartitionId, TopicIdPartition};
use uuid::Uuid;

use super::decision::{find, named_twice};
use super::state;
use crate::controller::decider::Controller;
use crate::controller::directories::DirectoryChoice;
use crate::controller::elections::{ElectionConfigs, Found};
use crate::controller::error::ApiError;
use crate::controller::partition_change::Election;
use crate::controller::reassignments::{self, may_be_complete};
use crate::image::ClusterImage;
use crate::record::{PartitionChangeRecord, Record};

impl Controller {
    /// Adds one result for each move to `results`.
    pub(super) fn cancel_moves(
        &self,
        moves: Vec<(Uuid, PartitionId)>,
        image: &ClusterImage,
        results: &mut Vec<Result<(), ApiError>>,
    ) -> Vec<Record> {
        self.with_election_configs(image, |mut configs| {
            let mut records = Vec::new();
            let mut seen = BTreeSet::new();
            for (topic_id, partition) in moves {
                let key = TopicIdPartition::new(topic_id, partition);
                let change = match seen.insert(key) {
                    true => cancel(key, image, &mut configs),
                    false => Err(named_twice()),
                };
                results.push(change.map(|change| {
                    records.extend(change.map(Record::from));
                    records.push(state::mark_record(key, None));
                }));
            }
            records
        })
    }
}

fn cancel(
    key: TopicIdPartition,
    image: &ClusterImage,
    configs: &mut ElectionConfigs<'_>,
) -> Result<Option<PartitionChangeRecord>, ApiError> {
    let found = find(image, key)?;
    match state::running_mark(image, key).map(|mark| mark.change) {
        Some(BalanceChange::Replicas { .. }) => revert(found, image, configs),
        // The broker abandons its copy when the mark is gone. A recreated replica has no other directory to return to.
        Some(BalanceChange::Directory(_) | BalanceChange::Recreate(_)) => Ok(None),
        None => Err(ApiError::new(
            ErrorCode::NoReassignmentInProgress,
            "The balancer is not moving the partition.",
        )),
    }
}

/// Returns to the original replicas. If the ISR needs added replicas for `min.insync.replicas`, those stay, and replace original ones
/// that are out of sync.
fn revert(
    found: Found<'_>,
    image: &ClusterImage,
    configs: &mut ElectionConfigs<'_>,
) -> Result<Option<PartitionChangeRecord>, ApiError> {
    let partition = found.2;
    let (adding, removing) = (&partition.adding_replicas, &partition.removing_replicas);
    if partition.isr.is_empty() && adding.iter().any(|added| may_be_complete(partition, *added)) {
        let message =
            "The partition has no leader, and an added replica may be the only one with all records.";
        return Err(ApiError::new(ErrorCode::InvalidReplicaAssignment, message));
    }
    let (mut kept, original_isr): (Vec<BrokerId>, Vec<BrokerId>) =
        partition.isr.iter().partition(|member| adding.contains(member));
    let minimum = configs.of(found.0).min_insync_replicas;
    let original_count = partition.original_replicas().count();
    let required = minimum.required(original_count);
    let mut replaced = match minimum.required(original_count + 1) > required {
        // One more replica would raise the required number above the ISR. So each one that stays replaces an original one.
        true => Vec::from_iter(partition.original_replicas()),
        false => removing.clone(),
    };
    replaced.retain(|replica| !partition.isr.contains(replica));
    replaced.lean_sort_by_key(|replica| (may_be_complete(partition, *replica), !removing.contains(replica)));
    let room = replaced.len() + adding.len().saturating_sub(removing.len());
    kept.truncate(required.saturating_sub(original_isr.len()).min(room));
    replaced.truncate(kept.len());

    let stays = |id: &BrokerId| (kept.contains(id) || !adding.contains(id)) && !replaced.contains(id);
    let mut change = configs.change(found);
    change.election = Election::Online;
    change.adding.clear();
    change.removing.clear();
    change.isr.retain(stays);
    change.replicas.retain(stays);
    // The move has changed the order. Without this, the timer of preferred leaders would elect another replica.
    change
        .replicas
        .lean_sort_by_key(|id| Some(*id) != partition.leader);
    let mut choice = DirectoryChoice::default();
    Ok(reassignments::build(change, image, partition, &mut choice))
}
