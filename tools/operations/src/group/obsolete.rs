//! The internal topics of an application of Kafka Streams that a command deletes.

use std::collections::BTreeSet;

use client::{AskError, Group};
use types::LeanCollect;

use crate::{Context, Error, listed};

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

    /// Adds the topics that existed to `deleted`, also if a later one fails.
    pub async fn delete(self, cluster: &Context<'_>, deleted: &mut Vec<String>) -> Result<(), AskError> {
        for topic in self.0 {
            if cluster.has_topic(&topic).await? {
                cluster.delete_topic(&topic).await?;
                (cluster.report)(&format!("deleted topic {topic}"));
                deleted.push(topic);
            }
        }
        Ok(())
    }
}

/// The steps of a command that has changed these groups, as `verb` says, and has deleted these topics.
pub fn steps(verb: &str, groups: &[String], topics: &[String]) -> Vec<String> {
    let step =
        |verb, kind, names: &[String]| (!names.is_empty()).then(|| format!("{verb} {}", listed(kind, names)));
    step(verb, "group", groups)
        .into_iter()
        .chain(step("deleted", "topic", topics))
        .collect()
}
