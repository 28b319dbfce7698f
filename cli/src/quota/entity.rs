//! The clients that have a quota.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;

use clap::Args;

const USER: &str = "user";
const CLIENT_ID: &str = "client-id";
const IP: &str = "ip";

/// How Kafka's tools show the default entity of a type.
pub const DEFAULT: &str = "<default>";

/// A user, a client id, a client id of a user, or an address.
#[derive(Debug, Args)]
pub struct EntityArgs {
    #[arg(long, value_name = "NAME", conflicts_with = "default_user")]
    user: Option<String>,
    /// Each user without a quota of its own.
    #[arg(long)]
    default_user: bool,
    #[arg(long, value_name = "ID", conflicts_with = "default_client_id")]
    client_id: Option<String>,
    /// Each client id without a quota of its own.
    #[arg(long)]
    default_client_id: bool,
    /// An address or a host name. Its only quota is `connection_creation_rate`.
    #[arg(long, value_name = "ADDRESS", conflicts_with_all = ["default_ip", "user", "default_user", "client_id", "default_client_id"])]
    ip: Option<String>,
    /// Each address without a quota of its own.
    #[arg(long, conflicts_with_all = ["user", "default_user", "client_id", "default_client_id"])]
    default_ip: bool,
}

/// Names by Kafka's entity type; `None`: the default entity of the type.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Entity(pub BTreeMap<String, Option<String>>);

impl EntityArgs {
    /// Without any flag the entity is empty.
    pub fn entity(&self) -> Entity {
        let parts = [
            (USER, &self.user, self.default_user),
            (CLIENT_ID, &self.client_id, self.default_client_id),
            (IP, &self.ip, self.default_ip),
        ];
        let named = parts
            .into_iter()
            .filter(|(_, name, is_default)| name.is_some() || *is_default);
        Entity(
            named
                .map(|(kind, name, _)| (kind.to_owned(), name.clone()))
                .collect(),
        )
    }
}

impl Entity {
    /// The name for a column of the list. `None`: the entity has no such part.
    pub fn name(&self, kind: Kind) -> Option<&str> {
        let name = self.0.get(kind.name())?;
        Some(name.as_deref().unwrap_or(DEFAULT))
    }

    /// Warnings about names that are valid, but will not match the clients that their author means.
    pub fn doubts(&self) -> Vec<String> {
        let doubts = self.0.iter().filter_map(|(kind, name)| {
            let name = name.as_deref()?;
            let why = if name == DEFAULT || name.contains('*') {
                format!("is taken literally; --default-{kind} stands for all that have no quota of their own")
            } else if kind == USER && name.starts_with("User:") {
                "matches no user: quotas name users without \"User:\"".to_owned()
            } else if kind == IP && name.contains(['/', ':', ',']) && name.parse::<IpAddr>().is_err() {
                "matches no client: a quota is for one address or host name".to_owned()
            } else {
                return None;
            };
            Some(format!("the {kind} \"{name}\" {why}"))
        });
        doubts.collect()
    }
}

#[derive(Debug, Clone, Copy)]
pub enum Kind {
    User,
    ClientId,
    Ip,
}

impl Kind {
    fn name(self) -> &'static str {
        match self {
            Kind::User => USER,
            Kind::ClientId => CLIENT_ID,
            Kind::Ip => IP,
        }
    }
}

impl fmt::Display for Entity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, (kind, name)) in self.0.iter().enumerate() {
            let separator = if index == 0 { "" } else { ", " };
            write!(f, "{separator}{kind} {}", name.as_deref().unwrap_or(DEFAULT))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a quota is listed, and limits nobody.
    #[test]
    fn names_that_match_nobody_get_a_warning() {
        let doubts =
            |kind: &str, name: &str| Entity([(kind.to_owned(), Some(name.to_owned()))].into()).doubts();
        for (kind, name, words) in [
            (USER, "User:alice", "without \"User:\""),
            (USER, DEFAULT, "--default-user"),
            (CLIENT_ID, "app-*", "--default-client-id"),
            (IP, "10.0.0.0/8", "one address"),
            (IP, "10.0.0.1:9092", "one address"),
        ] {
            assert!(doubts(kind, name).concat().contains(words), "{name}");
        }
        for (kind, name) in [
            (USER, "CN=a,O=b"),
            (CLIENT_ID, "User:a/b"),
            (IP, "::1"),
            (IP, "client.example"),
        ] {
            assert!(doubts(kind, name).is_empty(), "{name}");
        }
    }
}
