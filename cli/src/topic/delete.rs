//! `ringlog topic delete`.

use clap::Args;
use client::Cluster;
use serde_json::{Value, json};
use types::ErrorCode;

use crate::confirm::{Confirm, listed};
use crate::invocation::Answer;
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
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

impl Delete {
    pub fn run(self) -> Result<(), CliError> {
        self.target.run(async |cluster| {
            let change = format!("Delete {} with all records", listed("topic", &self.topics));
            self.confirm.ask(&cluster, &change)?;
            let report = |topic: &str| {
                if !self.target.json {
                    output::line(&format!("deleted topic {topic}"));
                }
            };
            self.delete(&cluster, report).await
        })?;
        output::emit(self.target.json, || self.to_json(), String::new);
        Ok(())
    }

    /// Reports each topic at once, because the next one may fail.
    async fn delete(&self, cluster: &Cluster, report: impl Fn(&str)) -> Result<(), CliError> {
        for topic in &self.topics {
            match cluster.delete_topic(topic).await {
                Err(error) if self.if_exists && error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {}
                Err(error) => return Err(error.into()),
                Ok(()) => report(topic),
            }
        }
        Ok(())
    }

    fn to_json(&self) -> Value {
        json!({"deleted": self.topics})
    }
}

impl Answer for Delete {
    async fn answer(self, cluster: &Cluster) -> Result<Value, CliError> {
        self.delete(cluster, |_| {}).await?;
        Ok(self.to_json())
    }
}
