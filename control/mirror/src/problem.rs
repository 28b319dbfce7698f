//! Why a link, a topic or a partition is not being copied, and what the operator can do.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The texts are whole sentences without a secret. They may quote the source, so they are escaped where they are shown.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Problem {
    pub kind: ProblemKind,
    pub cause: String,
    pub remedy: String,
    /// The partition has diverged so that no truncation can make it equal to the source's.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacks_common_end: bool,
    /// The group that the cause may name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ProblemKind {
    /// The file with the client properties is missing or invalid.
    ConfigFile,
    Unreachable,
    Authentication,
    /// The link's principal lacks an ACL on the source, or the link would drop the source's ACLs.
    Denied,
    SameCluster,
    /// The source's address leads to a cluster with another id.
    OtherCluster,
    /// A local topic has the name of a topic of the source.
    NameTaken,
    SourceDeleted,
    /// The source's topic was deleted and created again.
    SourceReplaced,
    /// The source has records from before Kafka 0.11.
    OldFormat,
    /// A batch of the source has a wrong CRC, or is out of order.
    Corrupt,
    Diverged,
    Gap,
    Stale,
    DiskFull,
    /// The source delays the link because of a quota.
    Throttled,
    /// A partition has no leader, here or on the source.
    NoLeader,
    Other,
}

impl Problem {
    pub fn new(kind: ProblemKind, cause: impl Into<String>, remedy: impl Into<String>) -> Problem {
        Problem {
            kind,
            cause: cause.into(),
            remedy: remedy.into(),
            lacks_common_end: false,
            group: None,
        }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.cause, self.remedy)
    }
}
