//! The records of `_schemas`, in the bytes that Confluent's server writes.
//!
//! | key | value |
//! |---|---|
//! | `SCHEMA`, subject, version | the id, the content, and whether the version is soft-deleted |
//! | `CONFIG` or `MODE`, subject if any | the setting |
//! | `DELETE_SUBJECT`, subject | the highest of the versions that are soft-deleted |
//! | `CLEAR_SUBJECT`, subject if any | removes soft-deleted versions; read, but never written |
//! | `CONTEXT`, tenant, context | the same names |
//! | `NOOP` | `{"highestIds":{".":17}}`, our own. Confluent's server skips this key, whereas a new key type would stop it |
//!
//! After a failover of a mirror, the value of `NOOP` also has `"skip":{"failover":"...","floor":100000}`.

mod key;
pub(crate) mod value;

pub(crate) use key::Key;

/// The topic that holds the registry's state, in one compacted partition.
pub const TOPIC: &str = "_schemas";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    pub key: Vec<u8>,
    /// `None` is a tombstone.
    pub value: Option<Vec<u8>>,
}

/// The reason why a record was skipped and counted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Unreadable(String);

impl Unreadable {
    pub(crate) fn new(reason: impl Into<String>) -> Unreadable {
        Unreadable(reason.into())
    }

    /// The host logs the reason, so it leaves out serde's message, which quotes the record.
    fn json(part: &str, error: &serde_json::Error) -> Unreadable {
        let fault = if error.is_data() {
            "has a missing or invalid member"
        } else {
            "is not JSON"
        };
        Unreadable(format!(
            "the {part} {fault} (line {}, column {})",
            error.line(),
            error.column()
        ))
    }
}

/// The tenant of every registry outside Confluent's cloud.
const TENANT: &str = "default";
