//! The resources of access control entries on the command line.

use clap::{Args, ValueEnum};
use types::{CLUSTER_NAME, ResourceType};

/// Flags with the names of `kafka-acls`.
#[derive(Debug, Clone, Args)]
pub struct Resources {
    /// A topic, or "*" for all. This and the other resources can be repeated.
    #[arg(long, value_name = "TOPIC")]
    pub topic: Vec<String>,
    /// A consumer group, or "*" for all.
    #[arg(long, value_name = "GROUP")]
    pub group: Vec<String>,
    /// The cluster itself.
    #[arg(long)]
    pub cluster: bool,
    /// A transactional id, or "*" for all.
    #[arg(long, value_name = "ID")]
    pub transactional_id: Vec<String>,
    /// The id of a delegation token, or "*" for all.
    #[arg(long, value_name = "TOKEN")]
    pub delegation_token: Vec<String>,
    /// A user whose delegation tokens others may create and describe.
    #[arg(long, value_name = "PRINCIPAL")]
    pub user_principal: Vec<String>,
}

/// How the names of resources are meant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Pattern {
    /// The resource with this name.
    Literal,
    /// All resources whose names start like this.
    Prefixed,
}

impl Resources {
    pub fn all(&self) -> Vec<(ResourceType, String)> {
        let named = [
            (ResourceType::Topic, &self.topic),
            (ResourceType::Group, &self.group),
            (ResourceType::TransactionalId, &self.transactional_id),
            (ResourceType::DelegationToken, &self.delegation_token),
            (ResourceType::User, &self.user_principal),
        ];
        let named = named.into_iter().flat_map(|(of, names)| {
            let names = names.iter();
            names.map(move |name| (of, name.clone()))
        });
        let cluster = self
            .cluster
            .then(|| (ResourceType::Cluster, CLUSTER_NAME.to_owned()));
        named.chain(cluster).collect()
    }
}
