//! `ringlog topic delete`.

use serde_json::json;
use types::ErrorCode;

use crate::{Answer, Context, Error, OPERAND, listed, request};

request! {
    pub struct Delete: "topic delete" -> () {
        topics: Vec<String> => OPERAND,
        if_exists: bool => "if-exists",
    }
}

impl Delete {
    async fn ask(&self, cluster: &Context<'_>) -> Result<Answer<()>, Error> {
        (cluster.confirm)(&format!(
            "Delete {} with all records",
            listed("topic", &self.topics)
        ))?;
        let mut deleted = Vec::new();
        for topic in &self.topics {
            match cluster.delete_topic(topic).await {
                Err(error) if self.if_exists && error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {}
                Err(error) => return Err(error.into()),
                Ok(()) => {
                    (cluster.report)(&format!("deleted topic {topic}"));
                    deleted.push(topic);
                }
            }
        }
        Ok(Answer::new(json!({"deleted": deleted}), ()))
    }
}
