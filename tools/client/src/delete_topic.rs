//! Deletes topics.

use kafka_protocol::messages::delete_topics_request::DeleteTopicState;
use kafka_protocol::messages::{DeleteTopicsRequest, TopicName};
use types::ErrorCode;

use crate::{AskError, Cluster, Made, change, refused, text};

impl Cluster {
    #[reactor::boxed(?Send)]
    pub async fn delete_topic(&self, topic: &str) -> Result<(), AskError> {
        let name = TopicName(text(topic));
        // up to v5 topics have names only, from v6 a name or an id
        let request = DeleteTopicsRequest::default().with_timeout_ms(self.timeout().as_millis() as i32);
        let by_state = request
            .clone()
            .with_topics(vec![DeleteTopicState::default().with_name(Some(name.clone()))]);
        let by_name = request.with_topic_names(vec![name]);
        let existed = self.has_topic(topic).await?;
        let version = self.any().await?.version_of::<DeleteTopicsRequest>()?;
        let request = if version >= 6 { by_state } else { by_name };
        let made = change(self.timeout(), ErrorCode::UnknownTopicOrPartition, async || {
            let answer = self.ask_controller(&request).await?;
            let Some(found) = answer.responses.first() else {
                return Err(AskError::Incomplete {
                    what: "DeleteTopics",
                    lacks: format!("topic {topic}"),
                });
            };
            refused(
                format!("topic {topic}"),
                found.error_code,
                found.error_message.as_ref(),
            )
        })
        .await?;
        match made {
            Made::Before(refusal) if !existed => Err(refusal),
            Made::Before(_) | Made::Now => Ok(()),
        }
    }
}
