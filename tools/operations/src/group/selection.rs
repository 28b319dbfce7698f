//! The groups that a command works on.

use std::collections::BTreeSet;

use client::{AskError, Cluster};

use crate::{OPERAND, request};

request! {
    #[derive(Default)]
    pub struct Selection {
        groups: Vec<String> => OPERAND,
        all: bool => "all",
        types: Vec<String> => "type",
    }
}

impl Selection {
    pub fn one(group: &str) -> Selection {
        Selection {
            groups: vec![group.to_owned()],
            ..Selection::default()
        }
    }

    /// The only group, if one was named.
    pub fn single(&self) -> Option<&str> {
        match &self.groups[..] {
            [group] => Some(group),
            _ => None,
        }
    }

    /// The names of the groups, each once. `states` limits what `--all` selects; empty: every state.
    pub async fn names(&self, cluster: &Cluster, states: &[String]) -> Result<Vec<String>, AskError> {
        if !self.all {
            let mut named = BTreeSet::new();
            return Ok(self
                .groups
                .iter()
                .filter(|group| named.insert(*group))
                .cloned()
                .collect());
        }
        let groups = cluster.groups(states, &self.types).await?.into_iter();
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
