//! The clients that have a quota.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;

use types::printable;

use crate::{Argument, CommandLine};

pub const USER: &str = "user";
pub const CLIENT_ID: &str = "client-id";
pub const IP: &str = "ip";
/// Each type of entity, which is also the flag for a name, and the flag for its default.
pub const PARTS: [(&str, &str); 3] = [
    (USER, "default-user"),
    (CLIENT_ID, "default-client-id"),
    (IP, "default-ip"),
];

/// How Kafka's tools show the default entity of a type.
pub const DEFAULT: &str = "<default>";

/// Names by Kafka's entity type; `None`: the default entity of the type.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Entity(pub BTreeMap<String, Option<String>>);

impl Entity {
    /// The name for a column of the list. `None`: the entity has no such part.
    pub fn name(&self, kind: &str) -> Option<&str> {
        let name = self.0.get(kind)?;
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

impl Argument for Entity {
    fn add_to(&self, line: CommandLine, _: &'static str) -> CommandLine {
        PARTS
            .into_iter()
            .fold(line, |line, (kind, default)| match self.0.get(kind) {
                Some(Some(name)) => line.option(kind, name),
                Some(None) => line.flag(default),
                None => line,
            })
    }
}

impl fmt::Display for Entity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, (kind, name)) in self.0.iter().enumerate() {
            let separator = if index == 0 { "" } else { ", " };
            let name = printable::name(name.as_deref().unwrap_or(DEFAULT));
            write!(f, "{separator}{kind} {name}")?;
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
