//! Creates topics.

use std::collections::BTreeMap;

use kafka_protocol::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig,
};
use kafka_protocol::messages::{BrokerId, CreateTopicsRequest, TopicName};
use types::{ErrorCode, LeanCollect};

use crate::{AskError, Cluster, Made, Partition, Topic, change, refused, retry, text};

/// A topic to create.
#[derive(Debug, Clone, Copy)]
pub struct NewTopic<'a> {
    pub name: &'a str,
    /// -1: the broker's default.
    pub partitions: i32,
    /// -1: the broker's default.
    pub replication_factor: i16,
    /// The brokers of each partition, with the preferred leader first. Empty: the controller chooses.
    pub assignment: &'a [Vec<i32>],
    pub configs: &'a [(String, String)],
}

impl Cluster {
    /// Creates the topic if it does not exist. Another client may create it at the same time.
    pub async fn ensure_topic(&self, topic: NewTopic<'_>) -> Result<(), AskError> {
        if self.has_topic(topic.name).await? {
            return Ok(());
        }
        match self.create_topic(topic).await {
            Err(error) if error.code() == Some(ErrorCode::TopicAlreadyExists) => Ok(()),
            created => created,
        }
    }

    /// Checks that the topic could be created, and returns the configs that it would have.
    pub async fn validate_topic(&self, topic: NewTopic<'_>) -> Result<BTreeMap<String, String>, AskError> {
        let request = CreateTopicsRequest::default()
            .with_topics(vec![topic.creatable()])
            .with_timeout_ms(self.timeout().as_millis() as i32)
            .with_validate_only(true);
        retry(self.retry_timeout(), async || {
            let answer = self.ask_controller(&request).await?;
            let what = format!("topic {}", topic.name);
            let Some(found) = answer.topics.into_iter().next() else {
                return Err(AskError::Incomplete {
                    what: "CreateTopics",
                    lacks: what,
                });
            };
            refused(what, found.error_code, found.error_message.as_ref())?;
            let configs = found.configs.into_iter().flatten();
            let configs =
                configs.filter_map(|config| Some((config.name.to_string(), config.value?.to_string())));
            Ok(configs.lean_collect())
        })
        .await
    }

    /// The replication factor that the topic would get. `None` if it cannot be created now, or if the broker does not tell.
    pub async fn replication_factor_of(&self, topic: NewTopic<'_>) -> Result<Option<i16>, AskError> {
        let request = CreateTopicsRequest::default()
            .with_topics(vec![topic.creatable()])
            .with_timeout_ms(self.timeout().as_millis() as i32)
            .with_validate_only(true);
        retry(self.retry_timeout(), async || {
            let answer = self.ask_controller(&request).await?;
            let Some(found) = answer.topics.first() else {
                return Ok(None);
            };
            match refused(format!("topic {}", topic.name), found.error_code, None) {
                Ok(()) => {
                    Ok(Some(found.replication_factor.max(topic.replication_factor))
                        .filter(|count| *count > 0))
                }
                Err(error) if ErrorCode::from_code(found.error_code).is_retriable() => Err(error),
                Err(_) => Ok(None),
            }
        })
        .await
    }

    pub async fn create_topic(&self, topic: NewTopic<'_>) -> Result<(), AskError> {
        let (name, partitions, replicas) = (topic.name, topic.partitions, topic.replication_factor);
        if replicas < -1 || replicas == 0 {
            // the broker's error code is the same as for too few brokers, which would be retried
            return Err(AskError::ReplicationFactor(replicas));
        }
        let named = topic.assignment.iter().flatten().copied();
        let existed = self.has_topic(name).await?;
        let request = CreateTopicsRequest::default()
            .with_topics(vec![topic.creatable()])
            .with_timeout_ms(self.timeout().as_millis() as i32);
        let made = change(self.retry_timeout(), ErrorCode::TopicAlreadyExists, async || {
            let answer = self.ask_controller(&request).await?;
            let Some(topic) = answer.topics.first() else {
                return Err(AskError::Incomplete {
                    what: "CreateTopics",
                    lacks: format!("topic {name}"),
                });
            };
            let created = refused(
                format!("topic {name}"),
                topic.error_code,
                topic.error_message.as_ref(),
            );
            match created {
                Ok(()) => Ok(()),
                Err(refusal) => Err(self.judge_replicas(named.clone(), refusal).await),
            }
        })
        .await?;
        // Other brokers may learn of the topic a moment after the controller. Wait, so that the next command
        // finds it.
        let found = self.new_topic(name).await;
        match (made, found) {
            (Made::Now, _) => Ok(()),
            (Made::Before(_), Ok(found)) if !existed && has_requested_shape(&found, partitions, replicas) => {
                Ok(())
            }
            (Made::Before(refusal), _) => Err(refusal),
        }
    }
}

impl<'a> NewTopic<'a> {
    /// A topic with the broker's defaults.
    pub fn named(name: &'a str) -> NewTopic<'a> {
        NewTopic {
            name,
            partitions: -1,
            replication_factor: -1,
            assignment: &[],
            configs: &[],
        }
    }

    fn creatable(&self) -> CreatableTopic {
        let assignment = |(index, brokers): (i32, &Vec<i32>)| {
            CreatableReplicaAssignment::default()
                .with_partition_index(index)
                .with_broker_ids(brokers.iter().copied().map(BrokerId).collect())
        };
        let config = |(name, value): &(String, String)| {
            CreatableTopicConfig::default()
                .with_name(text(name))
                .with_value(Some(text(value)))
        };
        CreatableTopic::default()
            .with_name(TopicName(text(self.name)))
            .with_num_partitions(self.partitions)
            .with_replication_factor(self.replication_factor)
            .with_assignments((0..).zip(self.assignment).map(assignment).collect())
            .with_configs(self.configs.iter().map(config).collect())
    }
}

/// Whether the topic has the requested shape. Another client may have created it in a different one.
fn has_requested_shape(found: &Topic, partitions: i32, replicas: i16) -> bool {
    let is = |asked: i64, found: usize| asked < 0 || asked == found as i64;
    let has_replicas = |partition: &Partition| is(replicas.into(), partition.replicas.len());
    is(partitions.into(), found.partitions.len()) && found.partitions.iter().all(has_replicas)
}
