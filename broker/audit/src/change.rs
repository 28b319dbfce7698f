//! Changes of the cluster, as lines of the log and as records of the audit topic.

use std::net::SocketAddr;

use node::audit::AUDIT;
use types::AclOperation;

/// One logged change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    TopicCreated {
        topic: String,
        partitions: usize,
        replicas: usize,
    },
    TopicDeleted {
        topic: String,
    },
    /// The objects that the bucket has kept of a deleted topic.
    TopicPurged {
        topic: String,
        id: String,
    },
    PartitionsAdded {
        topic: String,
        /// The new total.
        partitions: i32,
    },
    ConfigsChanged {
        /// `topic`, for example.
        kind: String,
        name: String,
        changes: String,
    },
    QuotasChanged {
        entity: String,
        changes: String,
    },
    BrokerUnregistered {
        broker: i32,
    },
    DecommissionRequested {
        /// Brokers, or a log directory.
        subject: String,
    },
    DecommissionCancelled {
        subject: String,
    },
    StoreMoved {
        to: String,
    },
    UserCreated {
        user: String,
        /// The change of each mechanism.
        changes: String,
    },
    CredentialsChanged {
        user: String,
        changes: String,
    },
    /// The user's last credential is deleted.
    UserDeleted {
        user: String,
        changes: String,
    },
    TokenCreated {
        token: String,
        owner: String,
    },
    /// Renewed, shortened or removed.
    TokenChanged {
        token: String,
        owner: String,
        /// In ms since 1970.
        expires: i64,
    },
    RecordsDeleted {
        topic: String,
        /// The new log start offset of each partition.
        starts: String,
    },
    GroupDeleted {
        group: String,
    },
    OffsetsReset {
        group: String,
        /// See [`Change::listed_offsets`].
        offsets: String,
    },
    OffsetsDeleted {
        group: String,
        /// Partitions, or whole topics.
        partitions: String,
    },
    AclCreated {
        acl: String,
    },
    AclDeleted {
        acl: String,
    },
    RegistryChanged {
        /// `RegisterSchema`, for example.
        action: &'static str,
        operation: AclOperation,
        /// `None` for the global config or mode.
        subject: Option<String>,
        details: String,
    },
    MirrorChanged {
        /// `promote`, for example.
        action: &'static str,
        operation: AclOperation,
        link: String,
        details: String,
    },
}

/// A change of the cluster, for the audit topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ChangeRecord<'a> {
    pub(super) operation: AclOperation,
    pub(super) resource_type: &'static str,
    pub(super) resource: &'a str,
    pub(super) details: String,
}

impl Change {
    /// Lists topics, partitions and offsets as `orders-0=5, orders-1=7`.
    pub fn listed_offsets<'a>(offsets: impl Iterator<Item = (&'a str, i32, i64)>) -> String {
        let offsets = offsets.map(|(topic, partition, offset)| format!("{topic}-{partition}={offset}"));
        offsets.collect::<Vec<_>>().join(", ")
    }

    pub(super) fn record(&self) -> ChangeRecord<'_> {
        let none = String::new();
        let (operation, resource_type, resource, details) = match self {
            Change::TopicCreated {
                topic,
                partitions,
                replicas,
            } => {
                let details = format!("partitions={partitions}, replicas={replicas}");
                (AclOperation::Create, TOPIC, topic.as_str(), details)
            }
            Change::TopicDeleted { topic } => (AclOperation::Delete, TOPIC, topic.as_str(), none),
            Change::TopicPurged { topic, id } => {
                let details = format!("purge the objects of the deleted topic with the id {id}");
                (AclOperation::Delete, TOPIC, topic.as_str(), details)
            }
            Change::PartitionsAdded { topic, partitions } => {
                let details = format!("partitions={partitions}");
                (AclOperation::Alter, TOPIC, topic.as_str(), details)
            }
            Change::ConfigsChanged { kind, name, changes } => {
                let resource_type = match kind.as_str() {
                    "topic" => TOPIC,
                    "broker" => BROKER,
                    "group" => GROUP,
                    "broker_logger" => "BROKER_LOGGER",
                    _ => "CONFIG",
                };
                (
                    AclOperation::AlterConfigs,
                    resource_type,
                    name.as_str(),
                    changes.clone(),
                )
            }
            Change::QuotasChanged { entity, changes } => (
                AclOperation::AlterConfigs,
                "QUOTA",
                entity.as_str(),
                changes.clone(),
            ),
            Change::BrokerUnregistered { broker } => {
                let details = format!("broker={broker}");
                (AclOperation::Alter, "CLUSTER", types::CLUSTER_NAME, details)
            }
            Change::DecommissionRequested { subject } => {
                let details = format!("decommission {subject}");
                (AclOperation::Alter, "CLUSTER", types::CLUSTER_NAME, details)
            }
            Change::DecommissionCancelled { subject } => {
                let details = format!("cancel the decommission of {subject}");
                (AclOperation::Alter, "CLUSTER", types::CLUSTER_NAME, details)
            }
            Change::StoreMoved { to } => {
                let details = format!("move the metadata to {to}");
                (AclOperation::Alter, "CLUSTER", types::CLUSTER_NAME, details)
            }
            Change::UserCreated { user, changes } => {
                (AclOperation::Create, USER, user.as_str(), changes.clone())
            }
            Change::CredentialsChanged { user, changes } => {
                (AclOperation::Alter, USER, user.as_str(), changes.clone())
            }
            Change::UserDeleted { user, changes } => {
                (AclOperation::Delete, USER, user.as_str(), changes.clone())
            }
            Change::TokenCreated { token, owner } => {
                let details = format!("owner={owner}");
                (AclOperation::Create, TOKEN, token.as_str(), details)
            }
            Change::TokenChanged {
                token,
                owner,
                expires,
            } => {
                let details = format!("owner={owner}, expires={expires}");
                (AclOperation::Alter, TOKEN, token.as_str(), details)
            }
            Change::RecordsDeleted { topic, starts } => {
                let details = format!("records before the offsets {starts}");
                (AclOperation::Delete, TOPIC, topic.as_str(), details)
            }
            Change::GroupDeleted { group } => (AclOperation::Delete, GROUP, group.as_str(), none),
            Change::OffsetsReset { group, offsets } => (
                AclOperation::Alter,
                GROUP,
                group.as_str(),
                format!("offsets {offsets}"),
            ),
            Change::OffsetsDeleted { group, partitions } => (
                AclOperation::Delete,
                GROUP,
                group.as_str(),
                format!("offsets of {partitions}"),
            ),
            Change::AclCreated { acl } => (AclOperation::Create, ACL, acl.as_str(), none),
            Change::AclDeleted { acl } => (AclOperation::Delete, ACL, acl.as_str(), none),
            Change::RegistryChanged {
                action,
                operation,
                subject,
                details,
            } => {
                let (resource_type, resource) = match subject {
                    Some(subject) => ("SUBJECT", subject.as_str()),
                    None => ("CLUSTER", types::CLUSTER_NAME),
                };
                let details = format!("{action} {details}").trim_end().to_owned();
                (*operation, resource_type, resource, details)
            }
            Change::MirrorChanged {
                action,
                operation,
                link,
                details,
            } => {
                let details = format!("{action} {details}").trim_end().to_owned();
                (*operation, "MIRROR", link.as_str(), details)
            }
        };
        ChangeRecord {
            operation,
            resource_type,
            resource,
            details,
        }
    }

    pub(super) fn log(&self, client: SocketAddr, client_id: &str, principal: &str) {
        // Strings are logged as escaped fields, because clients choose the names.
        match self {
            Change::TopicCreated {
                topic,
                partitions,
                replicas,
            } => {
                tracing::info!(target: AUDIT, topic, partitions, replicas, %client, client_id, principal, "topic created")
            }
            Change::TopicDeleted { topic } => {
                tracing::info!(target: AUDIT, topic, %client, client_id, principal, "topic deleted")
            }
            Change::TopicPurged { topic, id } => {
                tracing::info!(target: AUDIT, topic, id, %client, client_id, principal, "deleted topic purged")
            }
            Change::PartitionsAdded { topic, partitions } => {
                tracing::info!(target: AUDIT, topic, partitions, %client, client_id, principal, "partitions added");
            }
            Change::ConfigsChanged { kind, name, changes } => {
                let resource = format!("{kind} {name}");
                tracing::info!(target: AUDIT, resource, changes, %client, client_id, principal, "configs changed");
            }
            Change::QuotasChanged { entity, changes } => {
                tracing::info!(target: AUDIT, entity, changes, %client, client_id, principal, "quotas changed");
            }
            Change::BrokerUnregistered { broker } => {
                tracing::info!(target: AUDIT, broker, %client, client_id, principal, "broker unregistered");
            }
            Change::DecommissionRequested { subject } => {
                tracing::info!(target: AUDIT, subject, %client, client_id, principal, "decommission requested");
            }
            Change::DecommissionCancelled { subject } => {
                tracing::info!(target: AUDIT, subject, %client, client_id, principal, "decommission cancelled");
            }
            Change::StoreMoved { to } => {
                tracing::info!(target: AUDIT, to, %client, client_id, principal, "metadata store moved");
            }
            Change::RecordsDeleted { topic, starts } => {
                tracing::info!(target: AUDIT, topic, starts, %client, client_id, principal, "records deleted");
            }
            Change::UserCreated { user, changes } => {
                tracing::info!(target: AUDIT, user, changes, %client, client_id, principal, "user created")
            }
            Change::CredentialsChanged { user, changes } => {
                tracing::info!(target: AUDIT, user, changes, %client, client_id, principal, "credentials changed")
            }
            Change::UserDeleted { user, changes } => {
                tracing::info!(target: AUDIT, user, changes, %client, client_id, principal, "user deleted")
            }
            Change::OffsetsReset { group, offsets } => {
                tracing::info!(target: AUDIT, group, offsets, %client, client_id, principal, "offsets reset")
            }
            Change::OffsetsDeleted { group, partitions } => {
                tracing::info!(target: AUDIT, group, partitions, %client, client_id, principal, "offsets deleted")
            }
            Change::TokenCreated { token, owner } => {
                tracing::info!(target: AUDIT, token, owner, principal, %client, client_id, "delegation token created");
            }
            Change::TokenChanged {
                token,
                owner,
                expires,
            } => {
                tracing::info!(target: AUDIT, token, owner, expires, principal, %client, client_id, "expiry of a delegation token changed");
            }
            Change::GroupDeleted { group } => {
                tracing::info!(target: AUDIT, group, %client, client_id, principal, "group deleted")
            }
            Change::AclCreated { acl } => {
                tracing::info!(target: AUDIT, acl, %client, client_id, principal, "access control entry created");
            }
            Change::AclDeleted { acl } => {
                tracing::info!(target: AUDIT, acl, %client, client_id, principal, "access control entry deleted");
            }
            Change::RegistryChanged {
                action,
                subject,
                details,
                ..
            } => {
                let subject = subject.as_deref();
                tracing::info!(target: AUDIT, action, subject, details, %client, client_id, principal, "schema registry changed");
            }
            Change::MirrorChanged {
                action,
                link,
                details,
                ..
            } => {
                tracing::info!(target: AUDIT, action, link, details, %client, client_id, principal, "mirror changed");
            }
        }
    }
}

const TOPIC: &str = "TOPIC";
const BROKER: &str = "BROKER";
const GROUP: &str = "GROUP";
const USER: &str = "USER";
const ACL: &str = "ACL";
const TOKEN: &str = "DELEGATION_TOKEN";
