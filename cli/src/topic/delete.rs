//! `ringlog topic delete`.

use clap::Args;
use serde_json::json;
use types::ErrorCode;

use crate::confirm::{Confirm, listed};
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
            for topic in &self.topics {
                match cluster.delete_topic(topic).await {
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
