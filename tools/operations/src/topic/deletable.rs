//! The checks before several topics are deleted, so that a misspelled or protected one stops the command before the first deletion.

use client::{AskError, Cluster, ConfigEntry};
use config::DELETE_PROTECTION;
use metadata::controller::InternalTopic;
use types::ErrorCode;

use crate::if_shown;

/// A single topic is left to the controller, whose metadata is never behind.
pub(super) async fn check(cluster: &Cluster, topics: &[String], if_exists: bool) -> Result<(), AskError> {
    if topics.len() < 2 {
        return Ok(());
    }
    let names = Vec::from_iter(topics.iter().map(String::as_str));
    let configs = cluster.topic_configs(&names, Some(&[DELETE_PROTECTION])).await?;
    for topic in names {
        match cluster.topic(topic).await {
            Err(AskError::NoTopic { .. }) if if_exists => continue,
            found => found?,
        };
        let protection = configs.get(topic).and_then(|found| found.as_ref().ok()?.first());
        let Some(protection) = protection else { continue };
        let guards_schemas = topic == InternalTopic::SCHEMAS && !protection.is_of_resource();
        if is_true(protection) || (guards_schemas && has_registry(cluster).await?) {
            return Err(AskError::Refused {
                what: format!("topic {topic}"),
                code: ErrorCode::TopicDeletionDisabled,
                message: Some(format!(
                    "it is protected, so no topic was deleted; set its property {DELETE_PROTECTION} to false first"
                )),
            });
        }
    }
    Ok(())
}

async fn has_registry(cluster: &Cluster) -> Result<bool, AskError> {
    let configs = if_shown(cluster.configs_of_any_broker().await)?;
    let mut configs = configs.iter().flatten();
    Ok(configs.any(|config| config.name == "ringlog.schema.registry" && is_true(config)))
}

fn is_true(config: &ConfigEntry) -> bool {
    let value = config.value.as_deref();
    value.is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
}
