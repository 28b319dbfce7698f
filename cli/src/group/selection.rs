//! The groups that a command works on.

use clap::Args;
use client::{AskError, Cluster};

use super::list::{State, Type, list_groups, name};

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
        let types: Vec<String> = self.types.iter().map(name).collect();
        let groups = list_groups(cluster, states, &types).await?.into_iter();
        let mut names: Vec<String> = groups
            // Kafka Connect and others use groups for their own protocols. Without a type, a group has only offsets.
            .filter(|(_, group)| match &*group.protocol_type {
                "consumer" | "" => true,
                "share" | "streams" => !types.is_empty(),
                _ => false,
            })
            .map(|(_, group)| group.group_id.0.to_string())
            .collect();
        names.sort();
        Ok(names)
    }
}
