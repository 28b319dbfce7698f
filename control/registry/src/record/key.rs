//! Keys of `_schemas`. Compaction compares their bytes, and other servers spell the same key in other ways.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{TENANT, Unreadable};
use crate::subject::{self, DEFAULT_CONTEXT};

/// The meaning of a key. Subjects and scopes are qualified names.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Key {
    Schema(Arc<str>, i32),
    Config(Arc<str>),
    Mode(Arc<str>),
    DeleteSubject(Arc<str>),
    ClearSubject(Arc<str>),
    Context(Arc<str>),
    HighestIds,
}

/// The members in Confluent's order.
#[derive(Default, Serialize, Deserialize)]
struct Members {
    keytype: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    subject: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tenant: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    context: Option<String>,
    magic: Option<i32>,
}

impl Key {
    /// `None` for a key that says nothing about schemas.
    pub fn parse(bytes: &[u8]) -> Result<Option<Key>, Unreadable> {
        let members: Members =
            serde_json::from_slice(bytes).map_err(|error| Unreadable::json("key", &error))?;
        let scope: Arc<str> =
            subject::qualify(DEFAULT_CONTEXT, members.subject.as_deref().unwrap_or("")).into();
        Ok(Some(match members.keytype.as_str() {
            "SCHEMA" => match (members.subject, members.version) {
                (Some(_), Some(version @ 1..)) => Key::Schema(scope, version),
                _ => {
                    return Err(Unreadable::new(
                        "the key of a schema lacks a subject or a positive version",
                    ));
                }
            },
            "CONFIG" => Key::Config(scope),
            "MODE" => Key::Mode(scope),
            "DELETE_SUBJECT" => Key::DeleteSubject(scope),
            "CLEAR_SUBJECT" => Key::ClearSubject(scope),
            "CONTEXT" => match members
                .context
                .filter(|name| name.starts_with('.') && !name.contains(':'))
            {
                Some(name) => Key::Context(name.into()),
                None => return Err(Unreadable::new("the key of a context lacks a valid name")),
            },
            "NOOP" if members.subject.is_none() => Key::HighestIds,
            "NOOP" | "ASSOC" => return Ok(None),
            _ => return Err(Unreadable::new("the key has an unknown keytype")),
        }))
    }

    /// Whether the key is that of an association between a topic and a subject, which the replay ignores.
    pub fn is_association(bytes: &[u8]) -> bool {
        serde_json::from_slice(bytes).is_ok_and(|members: Members| members.keytype == "ASSOC")
    }

    /// Confluent's spelling, which is the only one that gets new values.
    pub fn to_bytes(&self) -> Vec<u8> {
        let members = |keytype: &str, scope: &str| Members {
            keytype: keytype.to_owned(),
            subject: (!scope.is_empty()).then(|| scope.to_owned()),
            magic: Some(0),
            ..Members::default()
        };
        let members = match self {
            Key::Schema(subject, version) => Members {
                subject: Some(subject.to_string()),
                version: Some(*version),
                magic: Some(1),
                ..members("SCHEMA", "")
            },
            Key::Config(scope) => members("CONFIG", scope),
            Key::Mode(scope) => members("MODE", scope),
            Key::DeleteSubject(subject) => members("DELETE_SUBJECT", subject),
            Key::ClearSubject(scope) => members("CLEAR_SUBJECT", scope),
            Key::Context(name) => Members {
                tenant: Some(TENANT.to_owned()),
                context: Some(name.to_string()),
                ..members("CONTEXT", "")
            },
            Key::HighestIds => members("NOOP", ""),
        };
        super::value::to_json(&members)
    }
}
