//! CreatePartitions: adds partitions to a topic.

use std::collections::BTreeSet;

use super::create_topics::{all_fenced, check_total, new_manual_partition};
use super::decider::{Context, Controller, Decision};
use super::directories::DirectoryChoice;
use super::error::ApiError;
use super::internal_topics::InternalTopic;
use super::leader_ranking::LeaderRanking;
use super::placement::{self, Placement};
use super::request::{CreatePartitions, NewPartitions};
use super::response::{NamedResult, Response};
use super::{mirrors, tiering};
use crate::image::{ClusterImage, ConfigResource, PartitionImage};
use crate::record::Record;
use config::Overrides;
use types::{ErrorCode, LeaderEpoch, LeanCollect, PartitionId};

impl Controller {
    pub(super) fn create_partitions(
        &self,
        context: &mut Context<'_>,
        request: CreatePartitions,
        image: &ClusterImage,
    ) -> Result<Decision, ApiError> {
        let mut seen = BTreeSet::new();
        let twice: BTreeSet<String> = request
            .topics
            .iter()
            .filter(|topic| !seen.insert(topic.name.as_str()))
            .map(|topic| topic.name.clone())
            .lean_collect();
        let total = request.topics.iter().fold(0i64, |total, topic| {
            let existing = image
                .topic_by_name(&topic.name)
                .map_or(0, |topic| topic.partition_count() as i64);
            total.saturating_add((i64::from(topic.count) - existing).max(0))
        });
        check_total(total)?;
        let mut results: Vec<_> = twice
            .iter()
            .map(|name| NamedResult {
                name: name.clone(),
                result: Err(ApiError::new(ErrorCode::InvalidRequest, "Duplicate topic name.")),
            })
            .collect();
        let mut records = Vec::new();
        let mut choice = DirectoryChoice::default();
        for topic in request.topics {
            if twice.contains(&topic.name) {
                continue;
            }
            let result = self
                .check_schemas_partitions(&topic.name, usize::try_from(topic.count).unwrap_or(0), image)
                .and_then(|()| mirrors::check_new_partitions(&topic.name, image))
                .and_then(|()| add_partitions(context, &topic, image, self, &mut choice, &mut records));
            results.push(NamedResult {
                name: topic.name,
                result,
            });
        }
        if request.validate_only {
            records.clear();
        }
        Ok(Decision {
            response: Response::CreatePartitions(results),
            records,
        })
    }
}

pub(super) fn add_partitions(
    context: &mut Context<'_>,
    request: &NewPartitions,
    image: &ClusterImage,
    controller: &Controller,
    choice: &mut DirectoryChoice,
    records: &mut Vec<Record>,
) -> Result<(), ApiError> {
    let topic = image
        .topic_by_name(&request.name)
        .ok_or_else(|| ApiError::of(ErrorCode::UnknownTopicOrPartition))?;
    let existing = topic.partition_count();
    let invalid = |message: String| Err(ApiError::new(ErrorCode::InvalidPartitions, message));
    let additional = i64::from(request.count) - existing as i64;
    if additional == 0 {
        return invalid(format!("Topic already has {existing} partition(s)."));
    }
    if additional < 0 {
        return invalid(format!(
            "The topic {} currently has {existing} partition(s); {} would not be an increase.",
            request.name, request.count
        ));
    }
    if InternalTopic::serves_clients(&topic.name) {
        return invalid(format!(
            "The topic {} must keep its {existing} partition(s). Their number decides where each group and each transaction is \
             stored, so all would lose their state.",
            topic.name
        ));
    }
    let additional = additional as usize;
    // While the first partition moves, it has its old and its new replicas.
    let first = topic.partitions.values().next();
    let replication_factor =
        topic.replication_factor() - first.map_or(0, |first| first.removing_replicas.len());
    let none = Overrides::new();
    let configs = image.config(&ConfigResource::topic(&topic.name));
    let configs = configs.map_or(&none, |configs| &**configs);
    let ranking = controller.with_config_view(image, |view| LeaderRanking::read(&view, configs));
    let mut partitions: Vec<PartitionImage> = match &request.assignments {
        Some(assignments) if assignments.len() != additional => {
            return Err(ApiError::new(
                ErrorCode::InvalidReplicaAssignment,
                format!(
                    "Attempted to add {additional} additional partition(s), but only {} assignment(s) were \
                     specified.",
                    assignments.len()
                ),
            ));
        }
        Some(assignments) => numbers(existing)
            .zip(assignments)
            .map(|(number, replicas)| {
                placement::check_manual(image, replicas, &[], Some(replication_factor))?;
                new_manual_partition(image, number, replicas, &ranking, choice)
            })
            .collect::<Result<_, _>>()?,
        None => {
            let mut placement = Placement::new(
                image,
                &topic.name,
                &ranking,
                (context.random)(),
                controller.shard_count,
            );
            placement.check(replication_factor)?;
            (existing..existing + additional)
                .map(|number| {
                    placement::new_partition(
                        image,
                        placement.replicas(number, replication_factor),
                        &ranking,
                        choice,
                    )
                    .ok_or_else(|| all_fenced(replication_factor))
                })
                .collect::<Result<_, _>>()?
        }
    };
    // Leaders of a restored topic forget the producers of earlier epochs, because those were of the old cluster.
    let restored = tiering::restored(configs);
    let leader_epoch = LeaderEpoch(restored.map_or(0, |restored| restored.leader_epoch));
    let leader_epoch = leader_epoch.max(mirrors::least_writable_epoch(&topic.name, image));
    for partition in &mut partitions {
        partition.leader_epoch = leader_epoch;
    }
    context.pay_for(additional)?;
    let numbered = numbers(existing).zip(&partitions);
    records.extend(numbered.map(|(number, partition)| partition.to_record(topic.id, number).into()));
    Ok(())
}

fn numbers(first: usize) -> impl Iterator<Item = PartitionId> {
    (i32::try_from(first).unwrap_or(i32::MAX)..).map(PartitionId)
}
