//! `ringlog cluster info`.

use clap::Args;
use client::{Health, MetadataLog};
use serde_json::{Value, json};

use crate::target::Target;
use crate::{CliError, output};

/// Kafka's id for "no controller".
const NO_CONTROLLER: i32 = -1;
pub(super) const PARTIAL_COUNTS: &str = "the counts cover only the topics that this user may describe";

#[derive(Debug, Args)]
pub struct Info {
    #[command(flatten)]
    target: Target,
}

impl Info {
    pub fn run(self) -> Result<(), CliError> {
        let (health, is_partial) = self
            .target
            .run(async |cluster| Ok((cluster.health().await?, cluster.may_lack_topics().await?)))?;
        output::emit(
            self.target.json,
            || to_json(&health, is_partial),
            || to_text(&health),
        );
        if is_partial {
            output::warn(PARTIAL_COUNTS);
        }
        Ok(())
    }
}

fn to_json(health: &Health, is_partial: bool) -> Value {
    let (is_writable, refusal) = match &health.metadata_log {
        MetadataLog::Unknown => (None, None),
        MetadataLog::Writable => (Some(true), None),
        MetadataLog::Refusing { reason, .. } => (Some(false), Some(reason)),
    };
    json!({
        "cluster_id": health.cluster_id,
        "controller": health.controller.unwrap_or(NO_CONTROLLER),
        "controller_epoch": health.controller_epoch,
        "metadata_store": health.store,
        "brokers": health.broker_count,
        "topics": health.topic_count,
        "partitions": health.partition_count,
        "leaderless_partitions": health.leaderless_partition_count,
        "under_replicated_partitions": health.under_replicated_partition_count,
        "is_partial": is_partial,
        "metadata_log_writable": is_writable,
        "metadata_log_refusal": refusal,
    })
}

fn to_text(health: &Health) -> String {
    let controller = health.controller.map_or("none".to_owned(), |id| id.to_string());
    let epoch = health
        .controller_epoch
        .map_or("-".to_owned(), |epoch| epoch.to_string());
    let store = health.store.as_deref().unwrap_or("-");
    let takes_writes = match &health.metadata_log {
        MetadataLog::Unknown => "-".to_owned(),
        MetadataLog::Writable => "yes".to_owned(),
        MetadataLog::Refusing { reason, since } => format!("no, since {} s: {reason}", since.as_secs()),
    };
    format!(
        "cluster id                   {}\n\
         controller                   {controller}\n\
         epoch                        {epoch}\n\
         metadata store               {store}\n\
         brokers                      {}\n\
         topics                       {}\n\
         partitions                   {}\n\
         partitions without leader    {}\n\
         under-replicated partitions  {}\n\
         metadata log takes writes    {takes_writes}",
        health.cluster_id.as_deref().unwrap_or("-"),
        health.broker_count,
        health.topic_count,
        health.partition_count,
        health.leaderless_partition_count,
        health.under_replicated_partition_count,
    )
}
