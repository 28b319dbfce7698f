//! `ringlog group delete`.

use clap::Args;
use serde_json::json;

use super::list::State;
use super::obsolete::Obsolete;
use super::selection::Selection;
use crate::confirm::{Confirm, listed};
use crate::target::Target;
use crate::{CliError, output};

#[derive(Debug, Args)]
pub struct Delete {
    #[command(flatten)]
    selection: Selection,
    /// Also delete the internal topics of applications of Kafka Streams.
    #[arg(long)]
    delete_all_internal_topics: bool,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

impl Delete {
    pub fn run(self) -> Result<(), CliError> {
        let (deleted, topics) = self.target.run(async |cluster| {
            // --all leaves groups with members out
            let groups = self.selection.names(&cluster, &[State::Empty]).await?;
            if !groups.is_empty() {
                let with = match self.delete_all_internal_topics {
                    true => "all offsets and internal topics",
                    false => "all offsets",
                };
                let change = format!("Delete {} with {with}", listed("group", &groups));
                self.confirm.ask(&cluster, &change)?;
            }
            let mut topics = Vec::new();
            for group in &groups {
                let obsolete = match self.delete_all_internal_topics {
                    true => {
                        let found = cluster.group(group).await?;
                        Some(Obsolete::find(Some(&found), group, true, &[])?)
                    }
                    false => None,
                };
                cluster.delete_group(group).await?;
                if !self.target.json {
                    output::line(&format!("deleted group {group}"));
                }
                if let Some(obsolete) = obsolete {
                    topics.extend(obsolete.delete(&cluster, self.target.json).await?);
                }
            }
            Ok((groups, topics))
        })?;
        let to_json = || match self.delete_all_internal_topics {
            true => json!({"deleted": deleted, "deleted_topics": topics}),
            false => json!({"deleted": deleted}),
        };
        output::emit(self.target.json, to_json, String::new);
        Ok(())
    }
}
