//! `ringlog cluster info`.

use clap::Args;
use serde_json::json;

use crate::target::Target;
use crate::{CliError, output};

/// Kafka's id for "no controller".
const NO_CONTROLLER: i32 = -1;

#[derive(Debug, Args)]
pub struct Info {
    #[command(flatten)]
    target: Target,
}

impl Info {
    pub fn run(self) -> Result<(), CliError> {
        let (answer, control) = self
            .target
            .run(async |cluster| Ok((cluster.metadata(None).await?, cluster.control_state().await?)))?;
        let cluster_id = answer.cluster_id.as_ref().map(|id| id.to_string());
        let partitions = answer.topics.iter().flat_map(|topic| &topic.partitions);
        let total = partitions.clone().count();
        let leaderless = partitions
            .clone()
            .filter(|partition| partition.leader_id.0 < 0)
            .count();
        let under_replicated = partitions
            .filter(|partition| partition.isr_nodes.len() < partition.replica_nodes.len())
            .count();
        let (brokers, topics) = (answer.brokers.len(), answer.topics.len());
        let controller = match &control {
            Some(control) => control.controller.unwrap_or(NO_CONTROLLER),
            None => answer.controller_id.0,
        };
        let refusal = control.as_ref().and_then(|control| control.refusal.as_ref());
        let is_writable = control.as_ref().map(|control| control.refusal.is_none());
        output::emit(
            self.target.json,
            || {
                json!({
                    "cluster_id": cluster_id,
                    "controller": controller,
                    "brokers": brokers,
                    "topics": topics,
                    "partitions": total,
                    "leaderless_partitions": leaderless,
                    "under_replicated_partitions": under_replicated,
                    "metadata_log_writable": is_writable,
                    "metadata_log_refusal": refusal.map(|(reason, _)| reason),
                })
            },
            || {
                let controller = match controller {
                    NO_CONTROLLER => "none".to_owned(),
                    id => id.to_string(),
                };
                let takes_writes = match (is_writable, refusal) {
                    (_, Some((reason, since))) => format!("no, since {} s: {reason}", since.as_secs()),
                    (Some(_), None) => "yes".to_owned(),
                    (None, None) => "-".to_owned(),
                };
                format!(
                    "cluster id                   {}\n\
                     controller                   {controller}\n\
                     brokers                      {brokers}\n\
                     topics                       {topics}\n\
                     partitions                   {total}\n\
                     partitions without leader    {leaderless}\n\
                     under-replicated partitions  {under_replicated}\n\
                     metadata log takes writes    {takes_writes}",
                    cluster_id.as_deref().unwrap_or("-")
                )
            },
        );
        Ok(())
    }
}
