//! The internal topics of an application of Kafka Streams that a command deletes.

use std::collections::BTreeSet;

use client::{AskError, Group};
use types::LeanCollect;

use crate::{Context, Error};

/// Internal topics to delete with the offsets of a group, or with the group.
#[derive(Default)]
pub struct Obsolete(BTreeSet<String>);

impl Obsolete {
    /// All internal topics of a Kafka Streams application, or the topics in `names`. Other groups have none.
    pub fn find(found: Option<&Group>, group: &str, all: bool, names: &[String]) -> Result<Obsolete, Error> {
        let application = found.and_then(|found| found.application.as_ref());
        let internal = application.map(|application| application.internal_topics(group));
        let internal = internal.unwrap_or_default();
        if let Some(unknown) = names.iter().find(|name| !internal.contains(*name)) {
            let text = format!("{unknown} is no internal topic of group {group}");
            return Err(Error::Usage(text));
        }
        Ok(Obsolete(match all {
            true => internal,
            false => names.iter().cloned().lean_collect(),
        }))
    }

    /// Returns the topics that existed.
    pub async fn delete(self, cluster: &Context<'_>) -> Result<Vec<String>, AskError> {
        let mut deleted = Vec::new();
        for topic in self.0 {
            if cluster.has_topic(&topic).await? {
                cluster.delete_topic(&topic).await?;
                (cluster.report)(&format!("deleted topic {topic}"));
                deleted.push(topic);
            }
        }
        Ok(deleted)
    }
}
