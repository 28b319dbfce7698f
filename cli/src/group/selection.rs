//! The groups that a command works on.

use clap::Args;
use client::{AskError, Cluster};

use super::list::{State, Type, names};

/// Named groups, or all.
#[derive(Debug, Args)]
pub struct Selection {
    #[arg(value_name = "GROUP", required_unless_present = "all")]
    groups: Vec<String>,
    /// All groups of consumers, or those of --type.
    #[arg(long, conflicts_with = "groups")]
    all: bool,
    /// The types of groups that --all selects.
    #[arg(
        long = "type",
        value_name = "TYPE",
        value_delimiter = ',',
        ignore_case = true,
        conflicts_with = "groups"
    )]
    types: Vec<Type>,
}

impl Selection {
    /// The only group, if one was named.
    pub fn single(&self) -> Option<&str> {
        match &self.groups[..] {
            [group] => Some(group),
            _ => None,
        }
    }

    pub fn is_all(&self) -> bool {
        self.all
    }

    /// The names of the groups. `states` limits what `--all` selects; empty: every state.
    pub async fn names(&self, cluster: &Cluster, states: &[State]) -> Result<Vec<String>, AskError> {
        if !self.all {
            return Ok(self.groups.clone());
        }
        let groups = cluster
            .groups(&names(states), &names(&self.types))
            .await?
            .into_iter();
        let selected = groups
            // Kafka Connect and others use groups for their own protocols. Without a type, a group has only offsets.
            .filter(|group| match &*group.protocol_type {
                "consumer" | "" => true,
                "share" | "streams" => !self.types.is_empty(),
                _ => false,
            });
        Ok(selected.map(|group| group.id).collect())
    }
}
