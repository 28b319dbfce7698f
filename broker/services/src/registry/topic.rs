//! The topic `_schemas` in the cluster's metadata: its leader, its settings, and its creation.

use config::StoreUrl;
use metadata::controller::{CreateTopics, InternalTopic, Request, Response};
use metadata::image::ConfigResource;
use registry::TOPIC;
use shard::schemas_log::key_of;
use shard::{ShardId, topic_config};
use types::{BrokerId, ErrorCode, TopicIdPartition};
use uuid::Uuid;

use super::error::RegistryError;
use super::host::Host;

/// The leader of `_schemas-0`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Leader {
    pub topic_id: Uuid,
    pub broker: BrokerId,
}

impl Leader {
    pub fn key(&self) -> TopicIdPartition {
        key_of(self.topic_id)
    }
}

impl Host {
    pub fn topic_id(&self) -> Option<Uuid> {
        self.handle.image().topic_id(TOPIC)
    }

    pub fn leader(&self) -> Result<Leader, RegistryError> {
        let image = self.handle.image();
        let topic = image.topic_by_name(TOPIC).ok_or(RegistryError::NoLeader)?;
        if topic.partition_count() != 1 {
            return Err(RegistryError::Partitions(topic.partition_count()));
        }
        let broker = topic.partitions.values().find_map(|partition| partition.leader);
        Ok(Leader {
            topic_id: topic.id,
            broker: broker.ok_or(RegistryError::NoLeader)?,
        })
    }

    /// Whether the topic exists and no broker leads it. Without a session, this broker cannot know.
    pub fn is_leaderless(&self) -> bool {
        matches!(self.leader(), Err(RegistryError::NoLeader))
            && self.topic_id().is_some()
            && self.node.session.is_live(reactor::now())
    }

    /// A topic that existed before the registry may delete old records. Their ids would then be given again.
    pub fn check_retention(&self) -> Result<(), RegistryError> {
        let image = self.handle.image();
        let overrides = topic_config::overrides(&image, &ConfigResource::topic(TOPIC));
        let config = topic_config::view(&self.node, &image).topic(overrides);
        match config.cleanup_policy.delete {
            true => Err(RegistryError::Retention),
            false => Ok(()),
        }
    }

    /// Asks the controller: another broker may have created the topic, and this broker's image may lack it still.
    pub async fn is_topic_absent(&self) -> Result<bool, RegistryError> {
        if self.node.config.store == StoreUrl::Embedded {
            return Ok(true);
        }
        let request = CreateTopics {
            validate_only: true,
            ..self.creation()
        };
        match self.ask_to_create(request).await {
            Ok(Creation::Exists) => Ok(false),
            Ok(Creation::Accepted) | Err(RegistryError::NotCreated(_)) => Ok(true),
            Err(error) => Err(error),
        }
    }

    /// Called for the first write, not at the start: until then, a copy or a restore can bring the topic.
    pub async fn create_topic(&self) -> Result<(), RegistryError> {
        let _turn = self.write_turn.reserve(1).await;
        if self.topic_id().is_some() {
            return Ok(());
        }
        self.check_not_awaited()?;
        if self.ask_to_create(self.creation()).await? == Creation::Accepted {
            tracing::info!(topic = TOPIC, "topic created for the schema registry");
        }
        Ok(())
    }

    /// Names all settings, because the controller may be a broker whose registry is off.
    fn creation(&self) -> CreateTopics {
        let config = &self.node.config;
        let voter_count = match &config.store {
            StoreUrl::Quorum(voters) => voters.len(),
            _ => 0,
        };
        let broker_count = metadata::controller::broker_count(&self.handle.image(), voter_count);
        CreateTopics {
            topics: vec![InternalTopic::schemas(&config.controller).among(broker_count)],
            validate_only: false,
        }
    }

    async fn ask_to_create(&self, request: CreateTopics) -> Result<Creation, RegistryError> {
        let request = Request::CreateTopics(request);
        let asked = self.shards.run(ShardId(0), async move |shard| {
            shard.call_controller(request).await
        });
        let result = match asked.await? {
            Ok(Response::CreateTopics(mut results)) => results.pop().map(|topic| topic.result),
            Ok(_) | Err(_) => None,
        };
        match result.ok_or(RegistryError::NoController)? {
            Ok(_) => Ok(Creation::Accepted),
            Err(error) if error.code == ErrorCode::TopicAlreadyExists => Ok(Creation::Exists),
            Err(error) => Err(RegistryError::NotCreated(error.to_string())),
        }
    }
}

#[derive(PartialEq, Eq)]
enum Creation {
    Accepted,
    Exists,
}
