//! `ringlog topic list-deleted` and `ringlog topic purge`: the deleted topics whose objects are still in the bucket.

use client::{AskError, Cluster, DeletedTopic, Kept};
use serde_json::json;
use types::ErrorCode;

use crate::{Answer, Context, Error, OPERAND, Table, request, time};

request! {
    pub struct ListDeleted: "topic list-deleted" -> Table {
        topic: Option<String> => OPERAND,
    }
}

request! {
    pub struct Purge: "topic purge" -> () {
        topic: String => OPERAND,
        topic_id: Vec<String> => "topic-id",
    }
}

impl ListDeleted {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Table>, Error> {
        let mut table = Table::new(["TOPIC", "ID", "STATE", "DELETED", "UNTIL", "FOLDER"]);
        for topic in cluster.deleted_topics(self.topic.as_deref()).await? {
            let kept = topic.kept.as_ref();
            table.row([
                json!(topic.name),
                json!(topic.id),
                json!(if kept.is_some() { "kept" } else { "purging" }),
                json!(kept.map(|kept| time::format(kept.deleted_ms))),
                json!(kept.map(|kept| time::format(kept.until_ms))),
                json!(topic.folder),
            ]);
        }
        Ok(table.into())
    }
}

impl Purge {
    async fn ask(&self, cluster: &Context<'_>) -> Result<Answer<()>, Error> {
        let name = &self.topic;
        let deleted = cluster.deleted_topics(Some(name)).await?;
        let chosen = self.choose(&deleted)?;
        if !chosen.is_empty() {
            (cluster.confirm)(&format!(
                "Erase the deleted topic {name} from the bucket, so that it cannot be restored, with {}",
                summaries(&chosen)
            ))?;
        }
        for (topic, kept) in &chosen {
            cluster.purge_topic(topic, kept).await?;
            (cluster.report)(&format!(
                "topic {name} with the id {} can no longer be restored",
                topic.id
            ));
        }
        (cluster.report)(
            "the brokers are erasing its objects: `ringlog topic list-deleted` shows it until they are gone",
        );
        let ids = Vec::from_iter(chosen.iter().map(|(topic, _)| &topic.id));
        Ok(Answer::new(json!({"topic": name, "purged": ids}), ()))
    }

    /// The kept topics to purge. None is left if an earlier run has purged them.
    fn choose<'a>(&self, deleted: &'a [DeletedTopic]) -> Result<Vec<(&'a DeletedTopic, &'a Kept)>, Error> {
        let unknown = |message| AskError::Refused {
            what: format!("topic {}", self.topic),
            code: ErrorCode::UnknownTopicOrPartition,
            message: Some(message),
        };
        if deleted.is_empty() {
            return Err(unknown("the bucket keeps no deleted topic of this name".to_owned()).into());
        }
        let is_unknown = |id: &&String| deleted.iter().all(|topic| topic.id != **id);
        if let Some(id) = self.topic_id.iter().find(is_unknown) {
            return Err(unknown(format!("no deleted topic of this name has the id {id:?}")).into());
        }
        let named = deleted
            .iter()
            .filter(|topic| self.topic_id.is_empty() || self.topic_id.contains(&topic.id));
        let chosen = Vec::from_iter(named.filter_map(|topic| Some((topic, topic.kept.as_ref()?))));
        if self.topic_id.is_empty() && chosen.len() > 1 {
            return Err(Error::Usage(format!(
                "the bucket keeps several deleted topics {}; name each one to purge with --topic-id: {}",
                self.topic,
                summaries(&chosen)
            )));
        }
        Ok(chosen)
    }
}

fn summaries(topics: &[(&DeletedTopic, &Kept)]) -> String {
    let each = topics.iter();
    let each =
        each.map(|(topic, kept)| format!("id {} (deleted at {})", topic.id, time::format(kept.deleted_ms)));
    Vec::from_iter(each).join(" and ")
}
