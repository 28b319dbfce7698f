//! ElectLeaders: preferred and unclean leader elections that an operator requests (KIP-183, KIP-460).

use std::rc::Rc;

use api::Api;
use api::handling::control_error::code_and_message;
use api::handling::reply::topic_name;
use api::request::{Call, Outcome};
use kafka_protocol::messages::elect_leaders_response::{PartitionResult, ReplicaElectionResult};
use kafka_protocol::messages::{ElectLeadersRequest, ElectLeadersResponse};
use metadata::controller::{ApiError, ElectLeaders, ElectedPartition, ElectionType};
use shard::Shard;
use types::{AclOperation, ErrorCode, PartitionId, ResourceType};

use crate::handling::by_topic::by_topic;

pub static API: Api = Api::new(43, "ElectLeaders", (0, 2), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Alter, ResourceType::Cluster)]);

const TOP_LEVEL_ERROR_SINCE: i16 = 1;

type Asked = Vec<(String, Vec<PartitionId>)>;

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: ElectLeadersRequest = call.decode()?;
    let partitions: Option<Asked> = request.topic_partitions.map(|topics| {
        let topics = topics.into_iter().map(|topic| {
            let partitions = topic.partitions.into_iter().map(PartitionId);
            (topic.topic.to_string(), partitions.collect())
        });
        topics.collect()
    });
    let asked = partitions.clone();
    let elected = match election_type(request.election_type) {
        Ok(election_type) => {
            let elect = ElectLeaders {
                election_type,
                partitions,
            };
            call.control(&shard, elect).await
        }
        Err(invalid) => {
            let authorized = call.context.authorize_for_cluster();
            authorized.map_err(ApiError::of).and(Err(invalid))
        }
    };
    let response = match elected {
        Ok(elected) => {
            ElectLeadersResponse::default().with_replica_election_results(results(elected, asked.is_none()))
        }
        Err(error) => {
            let code = if call.version() >= TOP_LEVEL_ERROR_SINCE {
                error.code
            } else {
                ErrorCode::None
            };
            ElectLeadersResponse::default()
                .with_error_code(code.code())
                .with_replica_election_results(refused(asked.unwrap_or_default(), &error))
        }
    };
    call.reply(&response)
}

/// Version 0 lacks this field and means preferred leaders, which is 0.
fn election_type(code: i8) -> Result<ElectionType, ApiError> {
    match code {
        0 => Ok(ElectionType::Preferred),
        1 => Ok(ElectionType::Unclean),
        other => Err(ApiError::new(
            ErrorCode::InvalidRequest,
            format!("Unknown election type {other}"),
        )),
    }
}

/// If the request was for all partitions, the response omits those that needed no election.
fn results(elected: Vec<ElectedPartition>, is_for_all: bool) -> Vec<ReplicaElectionResult> {
    let is_news = |elected: &ElectedPartition| !matches!(&elected.result, Err(error) if is_for_all && error.code == ErrorCode::ElectionNotNeeded);
    let results = elected.into_iter().filter(is_news).map(|elected| {
        let result = elected.result;
        (elected.topic, partition(elected.partition, result))
    });
    by_topic(results)
        .map(|(topic, partitions)| {
            ReplicaElectionResult::default()
                .with_topic(topic_name(&topic))
                .with_partition_result(partitions)
        })
        .collect()
}

fn refused(asked: Asked, error: &ApiError) -> Vec<ReplicaElectionResult> {
    let topic = |(topic, partitions): (String, Vec<PartitionId>)| {
        let partitions = partitions.into_iter();
        ReplicaElectionResult::default()
            .with_topic(topic_name(&topic))
            .with_partition_result(
                partitions
                    .map(|index| partition(index, Err(error.clone())))
                    .collect(),
            )
    };
    asked.into_iter().map(topic).collect()
}

fn partition(index: PartitionId, result: Result<(), ApiError>) -> PartitionResult {
    let (code, message) = code_and_message(result);
    PartitionResult::default()
        .with_partition_id(index.0)
        .with_error_code(code)
        .with_error_message(message)
}

#[cfg(test)]
mod tests {
    use metadata::controller::ApiError;

    use super::*;

    fn elected(topic: &str, partition: i32, result: Result<(), ErrorCode>) -> ElectedPartition {
        ElectedPartition {
            topic: topic.to_owned(),
            partition: PartitionId(partition),
            result: result.map_err(ApiError::of),
        }
    }

    /// Breaks in production: kafka-leader-election on all partitions prints every partition of the cluster as an error.
    #[test]
    fn elections_for_all_partitions_omit_unneeded_ones() {
        let all = || {
            vec![
                elected("a", 0, Err(ErrorCode::ElectionNotNeeded)),
                elected("a", 1, Ok(())),
                elected("b", 0, Err(ErrorCode::ElectionNotNeeded)),
                elected("b", 1, Err(ErrorCode::PreferredLeaderNotAvailable)),
            ]
        };
        let answered = |is_for_all| {
            let results = results(all(), is_for_all).into_iter();
            let row = |topic: ReplicaElectionResult| {
                let partitions = topic.partition_result.iter();
                let partitions = partitions.map(|result| (result.partition_id, result.error_code));
                (topic.topic.to_string(), partitions.collect::<Vec<_>>())
            };
            results.map(row).collect::<Vec<_>>()
        };
        assert_eq!(
            answered(true),
            [("a".to_owned(), vec![(1, 0)]), ("b".to_owned(), vec![(1, 80)])]
        );
        assert_eq!(
            answered(false),
            [
                ("a".to_owned(), vec![(0, 84), (1, 0)]),
                ("b".to_owned(), vec![(0, 84), (1, 80)])
            ]
        );
    }

    /// Breaks in production: an unknown election type is treated as an unclean election, which loses records.
    #[test]
    fn unknown_election_types_are_rejected() {
        assert_eq!(election_type(0).ok(), Some(ElectionType::Preferred));
        assert_eq!(election_type(1).ok(), Some(ElectionType::Unclean));
        for code in [-1, 2, i8::MAX] {
            assert_eq!(
                election_type(code).map_err(|error| error.code),
                Err(ErrorCode::InvalidRequest)
            );
        }
    }
}
