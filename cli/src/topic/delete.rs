//! `ringlog topic delete`.

use clap::Args;
use client::{AskError, Cluster, Made, change, refused, text};
use kafka_protocol::messages::delete_topics_request::DeleteTopicState;
use kafka_protocol::messages::{DeleteTopicsRequest, TopicName};
use serde_json::json;
use types::ErrorCode;

use crate::target::Target;
use crate::{CliError, output};

#[derive(Debug, Args)]
pub struct Delete {
    #[arg(value_name = "TOPIC", required = true)]
    topics: Vec<String>,
    /// Succeed if a topic does not exist.
    #[arg(long)]
    if_exists: bool,
    #[command(flatten)]
    target: Target,
}

impl Delete {
    pub fn run(self) -> Result<(), CliError> {
        self.target.run(async |cluster| {
            for topic in &self.topics {
                match delete_topic(&cluster, topic).await {
                    Err(error)
                        if self.if_exists && error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {}
                    Err(error) => return Err(error.into()),
                    Ok(()) if self.target.json => {}
                    Ok(()) => output::line(&format!("deleted topic {topic}")),
                }
            }
            Ok(())
        })?;
        output::emit(self.target.json, || json!({"deleted": self.topics}), String::new);
        Ok(())
    }
}

pub async fn delete_topic(cluster: &Cluster, topic: &str) -> Result<(), AskError> {
    let name = TopicName(text(topic));
    // up to v5 topics have names only, from v6 a name or an id
    let request = DeleteTopicsRequest::default().with_timeout_ms(cluster.timeout().as_millis() as i32);
    let by_state = request
        .clone()
        .with_topics(vec![DeleteTopicState::default().with_name(Some(name.clone()))]);
    let by_name = request.with_topic_names(vec![name]);
    let existed = cluster.has_topic(topic).await?;
    let version = cluster.any().await?.version_of::<DeleteTopicsRequest>()?;
    let request = if version >= 6 { by_state } else { by_name };
    let made = change(
        cluster.timeout(),
        ErrorCode::UnknownTopicOrPartition,
        async || {
            let answer = cluster.ask_controller(&request).await?;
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
        },
    )
    .await?;
    match made {
        Made::Before(refusal) if !existed => Err(refusal),
        Made::Before(_) | Made::Now => Ok(()),
    }
}
