//! `ringlog topic create`.

use client::{Cluster, NewTopic};
use config::Owner;
use serde_json::json;
use types::ErrorCode;

use crate::arguments::ReplicaAssignment;
use crate::units::PlainConfigs;
use crate::{Answer, Error, OPERAND, Parsed, request};

request! {
    #[derive(Default)]
    pub struct Create: "topic create" -> bool {
        topic: String => OPERAND,
        partitions: Option<i32> => "partitions",
        replication_factor: Option<i16> => "replication-factor",
        replica_assignment: Option<Parsed<ReplicaAssignment>> => "replica-assignment",
        configs: Vec<(String, String)> => "config",
        if_not_exists: bool => "if-not-exists",
    }
}

impl Create {
    /// Returns false if the topic existed.
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<bool>, Error> {
        let plain = self.plain()?;
        let topic = NewTopic {
            name: &self.topic,
            partitions: self.partitions.unwrap_or(-1),
            replication_factor: self.replication_factor.unwrap_or(-1),
            assignment: self.replica_assignment.as_ref().map_or(&[], |listed| &listed.0),
            configs: &plain.configs,
        };
        let created = match cluster.create_topic(topic).await {
            Err(error) if self.if_not_exists && error.code() == Some(ErrorCode::TopicAlreadyExists) => false,
            Err(error) => return Err(error.into()),
            Ok(()) => true,
        };
        Ok(Answer::new(
            json!({"topic": self.topic, "created": created}),
            created,
        ))
    }

    pub fn plain(&self) -> Result<PlainConfigs, Error> {
        PlainConfigs::of(Some(Owner::Topic), &self.configs)
    }
}
