//! The topic of a dead-letter queue.

use std::rc::Rc;

use metadata::controller::{ApiError, CreateTopics, NewTopic, Request};
use types::{PartitionId, TopicIdPartition};

use crate::coordinators::groups;
use crate::replication::Destination;
use crate::shard::{Shard, topic_config};

/// Why a group has no queue now.
#[derive(Debug, thiserror::Error)]
pub(super) enum QueueError {
    #[error("the group has no errors.deadletterqueue.topic.name any more")]
    NotSet,
    #[error(
        "{topic} cannot be its name: it has to start with \"{prefix}\" (errors.deadletterqueue.topic.name.prefix), \
         and not with __"
    )]
    Name { topic: String, prefix: String },
    #[error("topic {0} does not exist, and errors.deadletterqueue.auto.create.topics.enable is false")]
    Missing(String),
    #[error("topic {topic} cannot be created: {error}")]
    NotCreated { topic: String, error: ApiError },
    #[error("errors.deadletterqueue.group.enable of topic {0} is false")]
    NotEnabled(String),
    #[error("topic {0} has no leader")]
    NoLeader(String),
}

impl QueueError {
    pub(super) fn is_temporary(&self) -> bool {
        match self {
            QueueError::NotCreated { error, .. } => error.code.is_retriable(),
            QueueError::NoLeader(_) => true,
            QueueError::NotSet
            | QueueError::Name { .. }
            | QueueError::Missing(_)
            | QueueError::NotEnabled(_) => false,
        }
    }
}

/// Where the records of one partition go.
pub(super) struct Queue {
    pub(super) to: Destination,
    /// Largest batch that the topic takes.
    pub(super) max_bytes: usize,
    pub(super) wants_copies: bool,
}

impl Queue {
    /// Finds the queue of a group in the current metadata. Creates its topic if that is allowed.
    pub(super) async fn find(
        shard: &Rc<Shard>,
        group: &str,
        source_partition: i32,
    ) -> Result<Queue, QueueError> {
        let config = groups::config(shard, &shard.image(), group);
        let name = config.dead_letter_topic.ok_or(QueueError::NotSet)?;
        let dynamic = shard.dynamic();
        if !name.starts_with(&dynamic.dead_letter_prefix) || name.starts_with("__") {
            return Err(QueueError::Name {
                topic: name,
                prefix: dynamic.dead_letter_prefix,
            });
        }
        if shard.image().topic_by_name(&name).is_none() {
            if !dynamic.dead_letter_topics_created {
                return Err(QueueError::Missing(name));
            }
            create(shard, &name).await?;
        }
        let image = shard.image();
        let found = image.topic_by_name(&name);
        let found = found.ok_or_else(|| QueueError::NoLeader(name.clone()))?;
        let topic = topic_config::resolve(shard, &image, &name);
        if !topic.takes_dead_letters {
            return Err(QueueError::NotEnabled(name));
        }
        let count = i32::try_from(found.partitions.size()).unwrap_or(i32::MAX);
        let index = PartitionId(source_partition % count.max(1));
        let partition = found.partitions.get(&index);
        let leader = partition.and_then(|partition| partition.leader);
        Ok(Queue {
            to: Destination {
                topic: found.name.clone(),
                partition: TopicIdPartition::new(found.id, index),
                leader: leader.ok_or(QueueError::NoLeader(name))?,
            },
            max_bytes: topic.max_message_bytes as usize,
            wants_copies: config.dead_letter_copies,
        })
    }
}

async fn create(shard: &Rc<Shard>, name: &str) -> Result<(), QueueError> {
    let configs = [
        ("errors.deadletterqueue.group.enable", "true"),
        // The broker's default could be the append time, and the records have their own.
        ("message.timestamp.type", "CreateTime"),
    ];
    let configs = configs.map(|(name, value)| (name.to_owned(), Some(value.to_owned())));
    let topic = NewTopic {
        name: name.to_owned(),
        partition_count: -1,
        replication_factor: -1,
        assignments: Vec::new(),
        configs: configs.into(),
    };
    let create = CreateTopics {
        topics: vec![topic],
        validate_only: false,
    };
    let answer = shard.call_controller(Request::CreateTopics(create)).await;
    let created = answer.and_then(|answer| answer.all_created().map_err(|(_, error)| error));
    created.map_err(|error| QueueError::NotCreated {
        topic: name.to_owned(),
        error,
    })?;
    tracing::info!(topic = name, "topic created for a dead-letter queue");
    Ok(())
}
