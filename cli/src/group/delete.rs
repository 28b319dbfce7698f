//! `ringlog group delete`.

use clap::Args;
use client::Cluster;
use serde_json::{Value, json};

use super::list::State;
use super::obsolete::Obsolete;
use super::selection::Selection;
use crate::confirm::{Confirm, listed};
use crate::invocation::Answer;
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
        let json = self.target.run(async |cluster| {
            let groups = self.groups(&cluster).await?;
            if !groups.is_empty() {
                let with = match self.delete_all_internal_topics {
                    true => "all offsets and internal topics",
                    false => "all offsets",
                };
                let change = format!("Delete {} with {with}", listed("group", &groups));
                self.confirm.ask(&cluster, &change)?;
            }
            self.delete(&cluster, &groups, self.target.json).await
        })?;
        output::emit(self.target.json, || json, String::new);
        Ok(())
    }

    /// `--all` leaves out groups with members.
    async fn groups(&self, cluster: &Cluster) -> Result<Vec<String>, CliError> {
        Ok(self.selection.names(cluster, &[State::Empty]).await?)
    }

    async fn delete(&self, cluster: &Cluster, groups: &[String], is_silent: bool) -> Result<Value, CliError> {
        let mut topics = Vec::new();
        for group in groups {
            let obsolete = match self.delete_all_internal_topics {
                true => {
                    let found = cluster.group(group).await?;
                    Some(Obsolete::find(Some(&found), group, true, &[])?)
                }
                false => None,
            };
            cluster.delete_group(group).await?;
            if !is_silent {
                output::line(&format!("deleted group {group}"));
            }
            if let Some(obsolete) = obsolete {
                topics.extend(obsolete.delete(cluster, is_silent).await?);
            }
        }
        Ok(match self.delete_all_internal_topics {
            true => json!({"deleted": groups, "deleted_topics": topics}),
            false => json!({"deleted": groups}),
        })
    }
}

impl Answer for Delete {
    async fn answer(self, cluster: &Cluster) -> Result<Value, CliError> {
        let is_silent = true;
        self.delete(cluster, &self.groups(cluster).await?, is_silent)
            .await
    }
}
