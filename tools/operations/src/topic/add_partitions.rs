//! `ringlog topic add-partitions`.

use client::{AskError, Made, change, refused, text};
use kafka_protocol::messages::create_partitions_request::{
    CreatePartitionsAssignment, CreatePartitionsTopic,
};
use kafka_protocol::messages::{BrokerId, CreatePartitionsRequest, TopicName};
use serde_json::json;
use types::ErrorCode;

use crate::arguments::ReplicaAssignment;
use crate::{Answer, Context, Error, OPERAND, Parsed, request};

request! {
    pub struct AddPartitions: "topic add-partitions" -> usize {
        topic: String => OPERAND,
        total: i32 => OPERAND,
        replica_assignment: Option<Parsed<ReplicaAssignment>> => "replica-assignment",
    }
}

impl AddPartitions {
    /// Returns the number of partitions before the change.
    async fn ask(&self, cluster: &Context<'_>) -> Result<Answer<usize>, Error> {
        let before = cluster.topic(&self.topic).await?.partitions.len();
        // The broker refuses any other total.
        if usize::try_from(self.total).is_ok_and(|total| total > before) {
            let (topic, total) = (&self.topic, self.total);
            (cluster.confirm)(&format!(
                "Grow topic {topic} from {before} to {total} partitions for good, and move its keys,"
            ))?;
        }
        let topic = CreatePartitionsTopic::default()
            .with_name(TopicName(text(&self.topic)))
            .with_count(self.total)
            .with_assignments(self.assignments());
        let request = CreatePartitionsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(cluster.timeout().as_millis() as i32);
        let named = self
            .replica_assignment
            .iter()
            .flat_map(|named| named.0.iter().flatten().copied());
        let made = change(cluster.timeout(), ErrorCode::InvalidPartitions, async || {
            let answer = cluster.ask_controller(&request).await?;
            let Some(found) = answer.results.first() else {
                let lacks = format!("topic {}", self.topic);
                return Err(AskError::Incomplete {
                    what: "CreatePartitions",
                    lacks,
                });
            };
            let grown = refused(
                format!("topic {}", self.topic),
                found.error_code,
                found.error_message.as_ref(),
            );
            match grown {
                Ok(()) => Ok(()),
                Err(refusal) => Err(cluster.judge_replicas(named.clone(), refusal).await),
            }
        });
        if let Made::Before(refusal) = made.await? {
            // The broker says that the number does not grow: either an earlier try has succeeded, or the
            // request is wrong.
            let now = cluster.topic(&self.topic).await?.partitions.len();
            if before == now || usize::try_from(self.total) != Ok(now) {
                return Err(refusal.into());
            }
        }
        let json = json!({"topic": self.topic, "partitions_before": before, "partitions": self.total});
        Ok(Answer::new(json, before))
    }

    fn assignments(&self) -> Option<Vec<CreatePartitionsAssignment>> {
        let ReplicaAssignment(partitions) = self.replica_assignment.as_deref()?;
        let assignment = |brokers: &Vec<i32>| {
            CreatePartitionsAssignment::default()
                .with_broker_ids(brokers.iter().copied().map(BrokerId).collect())
        };
        Some(partitions.iter().map(assignment).collect())
    }
}
