//! ElectLeaders: an operator elects preferred leaders, or any live replicas (KIP-460).

use super::decider::{Context, Controller, Decision};
use super::elections::{self, Candidates, ElectionConfigs, Found};
use super::error::ApiError;
use super::log_comparison::LogReports;
use super::partition_change::Election;
use super::request::{ElectLeaders, ElectionType};
use super::response::{ElectedPartition, Response};
use crate::image::ClusterImage;
use crate::record::Record;
use types::{ErrorCode, PartitionId};

impl Controller {
    pub(super) fn elect_leaders(
        &self,
        context: &mut Context<'_>,
        request: ElectLeaders,
        image: &ClusterImage,
    ) -> Decision {
        let broken_links = context.broken_links();
        let (election_type, reports) = (request.election_type, &*context.liveness.log_reports());
        self.with_election_configs(image, |mut configs| {
            configs.broken_links = broken_links;
            let mut records = Vec::new();
            let mut results = Vec::new();
            match request.partitions {
                None => {
                    for topic in image.topics() {
                        for (id, partition) in &topic.partitions {
                            let found = (topic, *id, partition);
                            let result =
                                elect(election_type, found, image, reports, &mut configs, &mut records);
                            // A request for all partitions gets answers only for those that needed an
                            // election.
                            if !matches!(&result, Err(error) if error.code == ErrorCode::ElectionNotNeeded) {
                                results.push(ElectedPartition {
                                    topic: topic.name.to_string(),
                                    partition: *id,
                                    result,
                                });
                            }
                        }
                    }
                }
                Some(topics) => {
                    for (topic, partitions) in topics {
                        for partition in partitions {
                            let result = find(&topic, partition, image).and_then(|found| {
                                elect(election_type, found, image, reports, &mut configs, &mut records)
                            });
                            results.push(ElectedPartition {
                                topic: topic.clone(),
                                partition,
                                result,
                            });
                        }
                    }
                }
            }
            Decision {
                response: Response::ElectLeaders(results),
                records,
            }
        })
    }
}

fn find<'a>(topic: &str, partition: PartitionId, image: &'a ClusterImage) -> Result<Found<'a>, ApiError> {
    let unknown = |message| ApiError::new(ErrorCode::UnknownTopicOrPartition, message);
    let found = image
        .topic_by_name(topic)
        .ok_or_else(|| unknown(format!("No such topic as {topic}")))?;
    match found.partitions.get(&partition) {
        Some(state) => Ok((found, partition, state)),
        None => Err(unknown(format!("No such partition as {topic}-{partition}"))),
    }
}

fn elect(
    election_type: ElectionType,
    found: Found<'_>,
    image: &ClusterImage,
    reports: &LogReports,
    configs: &mut ElectionConfigs<'_>,
    records: &mut Vec<Record>,
) -> Result<(), ApiError> {
    let partition = found.2;
    let is_needed = match election_type {
        ElectionType::Preferred => partition.leader != configs.preferred_leader(found),
        ElectionType::Unclean => partition.leader.is_none(),
    };
    if !is_needed {
        return Err(ApiError::of(ErrorCode::ElectionNotNeeded));
    }
    let mut change = configs.change(found);
    change.election = match election_type {
        ElectionType::Preferred => Election::Preferred,
        ElectionType::Unclean => Election::Unclean,
    };
    if election_type == ElectionType::Unclean {
        change.compared = reports.best_so_far(found, image);
    }
    match elections::build(change, image, found, Candidates::default()) {
        Some(record) => {
            records.push(Record::from(record));
            Ok(())
        }
        None => Err(ApiError::of(match election_type {
            ElectionType::Preferred => ErrorCode::PreferredLeaderNotAvailable,
            ElectionType::Unclean => ErrorCode::EligibleLeadersNotAvailable,
        })),
    }
}
