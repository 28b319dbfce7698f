//! Finds the changes that a request to the controller has made.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use config::{self, Owner};
use metadata::acl::AclBinding;
use metadata::controller::{IncrementalOperation, Request, Response, ScramCredentialChange};
use metadata::image::{ClusterImage, ResourceKind};
use types::{LeanCollect, SaslMechanism, ScramHash};

use super::change::Change;

/// The parts of a request that are needed for the log and missing in the controller's response.
pub enum Asked {
    /// The request changes nothing, or only validates.
    Nothing,
    Topics,
    /// The requested topics that do not exist yet. The response does not distinguish them from existing ones.
    MissingTopics(BTreeSet<String>),
    /// The new partition counts, in the order of the request.
    Partitions(Vec<i32>),
    /// The changes per resource, in the order of the request.
    Configs(Vec<String>),
    /// Entity and changes, in the order of the request.
    Quotas(Vec<(String, String)>),
    Broker(i32),
    /// The entries in the order of the request; `None` for those that exist already.
    NewAcls(Vec<Option<String>>),
    AclsToDelete,
    /// The change of each user, if the controller accepts it.
    Users(BTreeMap<String, Change>),
    Token,
}

impl Asked {
    pub fn of(request: &Request, image: &ClusterImage) -> Asked {
        match request {
            Request::CreateTopics(create) if !create.validate_only => Asked::Topics,
            Request::DeleteTopics(_) => Asked::Topics,
            Request::AutoCreateTopics(create) => {
                let missing = create
                    .names
                    .iter()
                    .filter(|name| image.topic_by_name(name).is_none());
                Asked::MissingTopics(missing.cloned().lean_collect())
            }
            Request::CreatePartitions(create) if !create.validate_only => {
                Asked::Partitions(create.topics.iter().map(|topic| topic.count).collect())
            }
            Request::AlterConfigs(alter) if !alter.validate_only => {
                let resources = alter.resources.iter().map(|resource| {
                    let kind = ResourceKind::from_id(resource.resource_type);
                    let configs = resource.configs.iter();
                    let set = configs.map(|(name, value)| shown(kind, name, "=", value.as_deref()));
                    format!("all replaced by: {}", listed(set))
                });
                Asked::Configs(resources.collect())
            }
            Request::IncrementalAlterConfigs(alter) if !alter.validate_only => {
                let resources = alter.resources.iter().map(|resource| {
                    let kind = ResourceKind::from_id(resource.resource_type);
                    listed(
                        resource
                            .operations
                            .iter()
                            .map(|operation| operated(kind, operation)),
                    )
                });
                Asked::Configs(resources.collect())
            }
            Request::AlterClientQuotas(alter) if !alter.validate_only => {
                let changed = alter.entries.iter().map(|entry| {
                    let names = entry.entity.iter();
                    let entity = names.map(|(kind, name)| match name {
                        Some(name) => format!("{kind} {name}"),
                        None => format!("default {kind}"),
                    });
                    let changes = entry.changes.iter().map(|(key, value)| match value {
                        Some(value) => format!("{key}={value}"),
                        None => format!("{key} removed"),
                    });
                    (listed(entity), listed(changes))
                });
                Asked::Quotas(changed.collect())
            }
            Request::UnregisterBroker(unregister) => Asked::Broker(unregister.broker_id.0),
            Request::CreateAcls(create) => {
                let bindings = create.bindings.iter();
                let new = |binding: &AclBinding| (!image.acls().has(binding)).then(|| binding.to_string());
                Asked::NewAcls(bindings.map(new).collect())
            }
            Request::DeleteAcls(_) => Asked::AclsToDelete,
            Request::AlterUserScramCredentials(alter) => Asked::Users(changed_users(&alter.changes, image)),
            Request::CreateDelegationToken(_)
            | Request::RenewDelegationToken(_)
            | Request::ExpireDelegationToken(_) => Asked::Token,
            _ => Asked::Nothing,
        }
    }

    pub fn changes(&self, response: &Response) -> Vec<Change> {
        match (self, response) {
            (Asked::Topics, Response::CreateTopics(results))
            | (Asked::MissingTopics(_), Response::AutoCreateTopics(results)) => results
                .iter()
                .filter(|result| match self {
                    Asked::MissingTopics(missing) => missing.contains(&result.name),
                    _ => true,
                })
                .filter_map(|result| {
                    let created = result.result.as_ref().ok()?;
                    Some(Change::TopicCreated {
                        topic: result.name.clone(),
                        partitions: created.partition_count,
                        replicas: created.replication_factor,
                    })
                })
                .collect(),
            (Asked::Topics, Response::DeleteTopics(results)) => results
                .iter()
                .filter(|deleted| deleted.result.is_ok())
                .map(|deleted| Change::TopicDeleted {
                    topic: deleted.name.clone().unwrap_or_else(|| deleted.id.to_string()),
                })
                .collect(),
            (Asked::Partitions(counts), Response::CreatePartitions(results)) => results
                .iter()
                .zip(counts)
                .filter(|(result, _)| result.result.is_ok())
                .map(|(result, partitions)| Change::PartitionsAdded {
                    topic: result.name.clone(),
                    partitions: *partitions,
                })
                .collect(),
            (
                Asked::Configs(changes),
                Response::AlterConfigs(results) | Response::IncrementalAlterConfigs(results),
            ) => results
                .iter()
                .zip(changes)
                .filter(|(altered, _)| altered.result.is_ok())
                .map(|(altered, changes)| {
                    let kind = ResourceKind::from_id(altered.resource_type);
                    let kind = kind.map_or("resource", ResourceKind::name).to_lowercase();
                    let name = if altered.name.is_empty() {
                        "(all)"
                    } else {
                        &altered.name
                    };
                    Change::ConfigsChanged {
                        kind,
                        name: name.to_owned(),
                        changes: changes.clone(),
                    }
                })
                .collect(),
            (Asked::Quotas(changed), Response::AlterClientQuotas(results)) => results
                .iter()
                .zip(changed)
                .filter(|(result, _)| result.is_ok())
                .map(|(_, (entity, changes))| Change::QuotasChanged {
                    entity: entity.clone(),
                    changes: changes.clone(),
                })
                .collect(),
            (Asked::Broker(broker), Response::UnregisterBroker) => {
                vec![Change::BrokerUnregistered { broker: *broker }]
            }
            (Asked::NewAcls(new), Response::CreateAcls(results)) => {
                let created = new.iter().zip(results).filter(|(_, result)| result.is_ok());
                let created = created.filter_map(|(acl, _)| acl.clone());
                created.map(|acl| Change::AclCreated { acl }).collect()
            }
            (Asked::AclsToDelete, Response::DeleteAcls(results)) => {
                let deleted = results.iter().flatten().flatten();
                let deleted = deleted.map(|binding| Change::AclDeleted {
                    acl: binding.to_string(),
                });
                deleted.collect()
            }
            (Asked::Users(changes), Response::AlterUserScramCredentials(results)) => results
                .iter()
                .filter(|user| user.result.is_ok())
                .filter_map(|user| changes.get(&user.name).cloned())
                .collect(),
            (Asked::Token, Response::CreateDelegationToken(created)) => vec![Change::TokenCreated {
                token: created.token_id.clone(),
                owner: created.owner.clone(),
            }],
            (
                Asked::Token,
                Response::RenewDelegationToken(changed) | Response::ExpireDelegationToken(changed),
            ) => vec![Change::TokenChanged {
                token: changed.token_id.clone(),
                owner: changed.owner.clone(),
                expires: changed.expires_ms,
            }],
            _ => Vec::new(),
        }
    }
}

/// The protocol has only credentials. A user exists while it has one.
fn changed_users(
    changes: &[(String, ScramCredentialChange)],
    image: &ClusterImage,
) -> BTreeMap<String, Change> {
    // By user and mechanism: whether the credential is set or deleted.
    let mut asked: BTreeMap<&str, BTreeMap<ScramHash, bool>> = BTreeMap::new();
    for (user, change) in changes {
        if let Some(hash) = ScramHash::from_code(change.mechanism()) {
            let is_set = !matches!(change, ScramCredentialChange::Delete { .. });
            asked.entry(user).or_default().insert(hash, is_set);
        }
    }
    let changed = asked.into_iter().map(|(name, asked)| {
        let had = |hash: ScramHash| image.scram_credential(name, hash).is_some();
        let has = |hash: ScramHash| asked.get(&hash).copied().unwrap_or_else(|| had(hash));
        let changes = listed(asked.iter().map(|(hash, is_set)| {
            let mechanism = SaslMechanism::Scram(*hash).name();
            format!("{mechanism} {}", if *is_set { "set" } else { "deleted" })
        }));
        let user = name.to_owned();
        let change = match (
            ScramHash::ALL.into_iter().any(had),
            ScramHash::ALL.into_iter().any(has),
        ) {
            (_, false) => Change::UserDeleted { user, changes },
            (false, true) => Change::UserCreated { user, changes },
            (true, true) => Change::CredentialsChanged { user, changes },
        };
        (name.to_owned(), change)
    });
    changed.lean_collect()
}

fn operated(kind: Option<ResourceKind>, operation: &IncrementalOperation) -> String {
    let value = operation.value.as_deref();
    match operation.operation {
        0 => shown(kind, &operation.name, "=", value),
        1 => format!("{} back to its default", operation.name),
        2 => shown(kind, &operation.name, "+=", value),
        _ => shown(kind, &operation.name, "-=", value),
    }
}

/// Hides the value unless the property is known not to be secret.
fn shown(kind: Option<ResourceKind>, name: &str, sign: &str, value: Option<&str>) -> String {
    let owner = match kind {
        Some(ResourceKind::Topic) => Some(Owner::Topic),
        Some(ResourceKind::Broker) => Some(Owner::Broker),
        Some(ResourceKind::Group) => Some(Owner::Group),
        Some(ResourceKind::ClientMetrics) => Some(Owner::ClientMetrics),
        Some(ResourceKind::BrokerLogger) | None => None,
    };
    let row = owner.and_then(|owner| config::find(owner, name));
    let value = match row {
        Some(row) if !row.is_sensitive() => value.unwrap_or_default(),
        _ => "[hidden]",
    };
    format!("{name}{sign}{value}")
}

fn listed(parts: impl Iterator<Item = String>) -> String {
    let mut list = String::new();
    for part in parts {
        let separator = if list.is_empty() { "" } else { ", " };
        let _infallible = write!(list, "{separator}{part}");
    }
    list
}

#[cfg(test)]
mod tests {
    use metadata::controller::{
        AlteredResource, ApiError, DeletedTopic, IncrementalAlterConfigs, IncrementalAlterConfigsResource,
    };
    use metadata::record::{Record, UserScramCredentialRecord};
    use types::ErrorCode;

    use super::*;

    fn set(name: &str, value: &str) -> IncrementalOperation {
        IncrementalOperation {
            name: name.to_owned(),
            operation: 0,
            value: Some(value.to_owned()),
        }
    }

    fn resource(
        resource_type: i8,
        name: &str,
        operations: Vec<IncrementalOperation>,
    ) -> IncrementalAlterConfigsResource {
        IncrementalAlterConfigsResource {
            resource_type,
            name: name.to_owned(),
            operations,
        }
    }

    fn altered(resource_type: i8, name: &str, result: Result<(), ApiError>) -> AlteredResource {
        AlteredResource {
            resource_type,
            name: name.to_owned(),
            result,
        }
    }

    /// Breaks in production: the password of a key store appears in every log collector.
    #[test]
    fn changed_configs_are_logged_without_secrets() {
        let mut back = set("retention.ms", "");
        back.operation = 1;
        let mut alter = IncrementalAlterConfigs {
            resources: vec![
                resource(2, "t", vec![set("cleanup.policy", "compact"), back]),
                resource(4, "", vec![set("ssl.keystore.password", "hunter2")]),
                resource(4, "7", vec![set("some.plugin.key", "hunter2")]),
                resource(4, "7", vec![set("listener.name.b.max.connections", "5")]),
            ],
            validate_only: false,
        };
        let image = ClusterImage::empty("cluster");
        let response = Response::IncrementalAlterConfigs(vec![
            altered(2, "t", Ok(())),
            altered(4, "", Ok(())),
            altered(4, "7", Ok(())),
            altered(4, "7", Ok(())),
        ]);
        let request = Request::IncrementalAlterConfigs(alter.clone());
        let changed = |kind: &str, name: &str, changes: &str| Change::ConfigsChanged {
            kind: kind.to_owned(),
            name: name.to_owned(),
            changes: changes.to_owned(),
        };
        assert_eq!(
            Asked::of(&request, &image).changes(&response),
            [
                changed(
                    "topic",
                    "t",
                    "cleanup.policy=compact, retention.ms back to its default"
                ),
                changed("broker", "(all)", "ssl.keystore.password=[hidden]"),
                changed("broker", "7", "some.plugin.key=[hidden]"),
                changed("broker", "7", "listener.name.b.max.connections=5"),
            ]
        );
        alter.validate_only = true;
        let request = Request::IncrementalAlterConfigs(alter);
        assert_eq!(Asked::of(&request, &image).changes(&response), []);
    }

    #[test]
    fn failed_deletions_are_not_logged() {
        let deleted = |name: &str, result| DeletedTopic {
            name: Some(name.to_owned()),
            id: uuid::Uuid::nil(),
            result,
        };
        let refused = ApiError::of(ErrorCode::UnknownTopicOrPartition);
        let response = Response::DeleteTopics(vec![deleted("a", Err(refused)), deleted("b", Ok(()))]);
        let topic = "b".to_owned();
        assert_eq!(Asked::Topics.changes(&response), [Change::TopicDeleted { topic }]);
    }

    /// Breaks in production: an auditor cannot tell who created a user, and who deleted it.
    #[test]
    fn users_are_created_changed_and_deleted() {
        let credential = |name: &str, mechanism| {
            Record::from(UserScramCredentialRecord {
                name: name.to_owned(),
                mechanism,
                ..UserScramCredentialRecord::default()
            })
        };
        let known = [credential("both", 1), credential("both", 2), credential("one", 2)];
        let (image, _) = ClusterImage::empty("c").apply(&known).unwrap();
        let set = ScramCredentialChange::Set {
            mechanism: 1,
            iterations: 4096,
            salt: Vec::new(),
            stored_key: Vec::new(),
            server_key: Vec::new(),
        };
        let delete = ScramCredentialChange::Delete { mechanism: 2 };
        let asked = [("both", delete.clone()), ("new", set), ("one", delete)];
        let changes = changed_users(&asked.map(|(user, change)| (user.to_owned(), change)), &image);
        let records = changes.values().map(Change::record);
        let records = records.map(|record| {
            format!(
                "{} {}: {}",
                record.operation.name(),
                record.resource,
                record.details
            )
        });
        assert_eq!(
            records.collect::<Vec<_>>(),
            [
                "ALTER both: SCRAM-SHA-512 deleted",
                "CREATE new: SCRAM-SHA-256 set",
                "DELETE one: SCRAM-SHA-512 deleted"
            ]
        );
    }
}
