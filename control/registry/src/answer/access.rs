//! Authorization of requests.
//!
//! | act | `T-key`, `T-value`: on topic T | other subjects and global settings: on the cluster |
//! |---|---|---|
//! | read | DESCRIBE | DESCRIBE |
//! | register | WRITE | ALTER |
//! | config, mode | ALTER_CONFIGS | ALTER |
//! | delete | DELETE | ALTER |
//!
//! A client that may read a schema may also read the versions that it refers to, or else it could not decode records. Therefore a
//! client may refer only to versions that it may read.

use std::collections::BTreeSet;

use types::AclOperation;

use super::call::Call;
use crate::authorization::{Denial, Resource};
use crate::error::{Code, Refusal};
use crate::state::{SchemaId, Version};
use crate::subject;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Act {
    Read,
    Register,
    Configure,
    Delete,
}

impl Call<'_> {
    pub fn may(&self, act: Act, subject: &str) -> bool {
        let (operation, topic) = needed(act, subject);
        self.authorizer
            .allows(operation, topic.map_or(Resource::Cluster, Resource::Topic))
    }

    pub fn authorize(&self, act: Act, subject: &str) -> Result<(), Refusal> {
        if self.may(act, subject) {
            Ok(())
        } else {
            Err(denied(act, subject))
        }
    }

    pub fn may_read_version(&self, subject: &str, version: Version) -> bool {
        self.may(Act::Read, subject) || self.is_referenced_for(Act::Read, vec![(subject, version.number)])
    }

    /// Whether one of the subjects of the schema is readable, or one of its versions through a reference.
    pub fn may_read_schema(&self, schema: SchemaId) -> bool {
        let uses = || {
            self.state
                .uses_of(schema)
                .map(|(subject, version)| (subject, version.number))
        };
        uses().any(|(subject, _)| self.may(Act::Read, subject))
            || self.is_referenced_for(Act::Read, uses().collect())
    }

    /// Whether a subject on which the client may act refers to any version of this subject.
    pub fn is_subject_referenced_for(&self, act: Act, subject: &str) -> bool {
        let versions = self
            .state
            .versions(subject)
            .iter()
            .map(|version| (subject, version.number));
        self.is_referenced_for(act, versions.collect())
    }

    /// Whether a subject on which the client may act refers to one of the versions, directly or not.
    pub fn is_referenced_for<'s>(&'s self, act: Act, mut versions: Vec<(&'s str, i32)>) -> bool {
        let mut visited = BTreeSet::new();
        while let Some((subject, number)) = versions.pop() {
            for referrer in self
                .state
                .referrers_of(subject, number)
                .filter(|&schema| visited.insert(schema))
            {
                for (subject, version) in self.state.uses_of(referrer) {
                    if self.may(act, subject) {
                        return true;
                    }
                    versions.push((subject, version.number));
                }
            }
        }
        false
    }
}

/// The answer is the same whether the subject exists or not.
pub(super) fn denied(act: Act, subject: &str) -> Refusal {
    let (operation, topic) = needed(act, subject);
    let resource = topic.map_or("the cluster".to_owned(), |topic| format!("topic '{topic}'"));
    Refusal {
        denial: Some(Denial {
            operation,
            topic: topic.map(str::to_owned),
        }),
        ..Code::Forbidden.because(format!(
            "Not authorized: the request needs {} on {resource}",
            operation.name()
        ))
    }
}

fn needed(act: Act, subject: &str) -> (AclOperation, Option<&str>) {
    let topic = subject::topic_of(subject);
    let operation = match (act, topic) {
        (Act::Read, _) => AclOperation::Describe,
        (_, None) => AclOperation::Alter,
        (Act::Register, Some(_)) => AclOperation::Write,
        (Act::Configure, Some(_)) => AclOperation::AlterConfigs,
        (Act::Delete, Some(_)) => AclOperation::Delete,
    };
    (operation, topic)
}
