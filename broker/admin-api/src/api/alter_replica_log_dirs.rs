//! AlterReplicaLogDirs: moves partitions to other log directories of this broker (KIP-113). The response says
//! that the moves have started; DescribeLogDirs shows their progress.

use std::path::Path;
use std::rc::Rc;

use api::Api;
use api::handling::by_partition::{self, AnsweredBy};
use api::request::{Call, Outcome};
use kafka_protocol::messages::alter_replica_log_dirs_response::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult,
};
use kafka_protocol::messages::{AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse, TopicName};
use node::log_dirs::DirIndex;
use shard::{Shard, alter_directory};
use types::{AclOperation, ErrorCode, ResourceType, TopicIdPartition};

pub static API: Api = Api::new(34, "AlterReplicaLogDirs", (1, 2), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Alter, ResourceType::Cluster)]);

/// A partition index and its new directory. `None`: this broker has no such directory.
type Asked = (i32, Option<DirIndex>);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: AlterReplicaLogDirsRequest = call.decode()?;
    let mut topics: Vec<(TopicName, Vec<Asked>)> = Vec::new();
    for dir in request.dirs {
        let to = shard.node.log_dirs.by_path(Path::new(&*dir.path));
        for topic in dir.topics {
            let asked = topic.partitions.into_iter().map(|index| (index, to));
            topics.push((topic.name, asked.collect()));
        }
    }
    let results = match call.context.authorize_for_cluster() {
        Ok(()) => {
            by_partition::run(
                &shard,
                &call.context,
                AnsweredBy::AnyReplica,
                topics,
                |&(index, to): &Asked| (index, to.ok_or(ErrorCode::LogDirNotFound)),
                begin,
            )
            .await?
        }
        Err(code) => by_partition::refuse(topics, |(index, _)| *index, code),
    };
    let mut answers: Vec<AlterReplicaLogDirTopicResult> = Vec::new();
    for (name, partitions) in results {
        let partitions = partitions.into_iter().map(|(index, result)| {
            let code = match result {
                Ok(()) => ErrorCode::None,
                // Kafka's tool for reassignments repeats the request after this code, until the new replica exists.
                Err(ErrorCode::NotLeaderOrFollower) => ErrorCode::ReplicaNotAvailable,
                Err(code) => code,
            };
            AlterReplicaLogDirPartitionResult::default()
                .with_partition_index(index)
                .with_error_code(code.code())
        });
        // A request can name a topic once per directory. The response has it once.
        match answers.iter_mut().find(|answer| answer.topic_name == name) {
            Some(answer) => answer.partitions.extend(partitions),
            None => answers.push(
                AlterReplicaLogDirTopicResult::default()
                    .with_topic_name(name)
                    .with_partitions(partitions.collect()),
            ),
        }
    }
    call.reply(&AlterReplicaLogDirsResponse::default().with_results(answers))
}

async fn begin(shard: Rc<Shard>, key: TopicIdPartition, to: DirIndex) -> Result<(), ErrorCode> {
    let dirs = &shard.node.log_dirs;
    if dirs.get(to).is_online() && dirs.is_cordoned(to) {
        return Err(ErrorCode::InvalidReplicaAssignment);
    }
    alter_directory(shard, key, to).await
}
