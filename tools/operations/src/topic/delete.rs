//! `ringlog topic delete`.

use std::collections::BTreeMap;

use serde_json::json;
use types::ErrorCode;

use crate::{Answer, Context, Error, OPERAND, listed, number, request};

request! {
    /// Its result is the time in ms for which the bucket keeps each of the deleted topics that it keeps.
    pub struct Delete: "topic delete" -> BTreeMap<String, u64> {
        topics: Vec<String> => OPERAND,
        if_exists: bool => "if-exists",
    }
}

impl Delete {
    async fn ask(&self, cluster: &Context<'_>) -> Result<Answer<BTreeMap<String, u64>>, Error> {
        super::deletable::check(cluster, &self.topics, self.if_exists).await?;
        let mut kept = cluster.kept_after_deletion(&self.topics).await?;
        let remains = kept.values().next().map_or(String::new(), |ms| {
            let topics = listed("topic", &Vec::from_iter(kept.keys()));
            format!(
                " (the bucket keeps the uploaded ones of {topics} for {})",
                number::age(*ms)
            )
        });
        (cluster.confirm)(&format!(
            "Delete {} with all records{remains}",
            listed("topic", &self.topics)
        ))?;
        let mut deleted = Vec::new();
        for topic in &self.topics {
            match cluster.delete_topic(topic).await {
                Err(error) if self.if_exists && error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {}
                Err(error) if deleted.is_empty() => return Err(error.into()),
                Err(error) => {
                    let done = format!("deleted {}", listed("topic", &deleted));
                    return Err(Error::after(&[done], error));
                }
                Ok(()) => {
                    (cluster.report)(&format!("deleted topic {topic}"));
                    if let Some(ms) = kept.get(topic) {
                        (cluster.report)(&what_stays(*ms));
                    }
                    deleted.push(topic);
                }
            }
        }
        kept.retain(|topic, _| deleted.contains(&topic));
        let mut json = json!({"deleted": deleted});
        if !kept.is_empty() {
            json["kept_ms"] = json!(kept);
        }
        Ok(Answer::new(json, kept))
    }
}

/// Tells what is left of a deleted topic that the bucket keeps.
pub fn what_stays(kept_ms: u64) -> String {
    format!(
        "The bucket keeps its uploaded records for {}: `ringlog topic restore` brings them back, and `ringlog topic purge` erases them.",
        number::age(kept_ms)
    )
}
