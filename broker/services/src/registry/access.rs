//! The broker's authorizer and audit trail, for requests of the registry.

use std::sync::Arc;
use std::time::Duration;

use audit::{Change, RegistryRequester};
use metadata::acl::{AclEntries, Authorizer, Client};
use node::Caller;
use registry::{Action, Outcome, Resource, Response};
use shard::{Shard, ShardId};
use types::{AclOperation, CLUSTER_NAME, ResourceType};

use super::host::Host;

/// A denied client waits for its event, so that it cannot fill the shard's queue.
const AUDIT_TIMEOUT: Duration = Duration::from_secs(1);

/// The permissions of one client, at one moment.
pub struct Acls<'a> {
    /// `None`: every client may do everything.
    rules: Option<(&'a Authorizer, Arc<AclEntries>)>,
    caller: &'a Caller,
}

impl<'a> Acls<'a> {
    pub fn of(host: &'a Host, caller: &'a Caller) -> Acls<'a> {
        let authorizer = host.node.authorizer.as_deref();
        Acls {
            rules: authorizer.map(|authorizer| (authorizer, host.handle.image().acls().clone())),
            caller,
        }
    }
}

impl registry::Authorizer for Acls<'_> {
    fn allows(&self, operation: AclOperation, resource: Resource<'_>) -> bool {
        let Some((authorizer, entries)) = &self.rules else {
            return true;
        };
        let client = Client {
            principal: &self.caller.principal,
            host: self.caller.address.ip(),
        };
        let resource = match resource {
            Resource::Topic(topic) => (ResourceType::Topic, topic),
            Resource::Cluster => (ResourceType::Cluster, CLUSTER_NAME),
        };
        authorizer.allows(entries, client, operation, resource)
    }
}

impl Host {
    /// The response of an outcome without records. Reports its denial, if it has one.
    pub async fn conclude(&self, outcome: Outcome, caller: &Caller) -> Response {
        if let Some(denial) = outcome.denial {
            let caller = caller.clone();
            let reported = self.shards.run(ShardId(0), async move |shard| {
                let resource = match &denial.topic {
                    Some(topic) => (ResourceType::Topic, topic.as_str()),
                    None => (ResourceType::Cluster, CLUSTER_NAME),
                };
                requester(&shard, &caller).denied(denial.operation, resource);
            });
            let _denied_in_any_case = reactor::timeout(AUDIT_TIMEOUT, reported).await;
        }
        outcome.response
    }
}

pub fn audit_change(shard: &Shard, change: &registry::Change, caller: &Caller) {
    let operation = match change.action {
        Action::RegisterSchema => AclOperation::Create,
        Action::DeleteSchemaVersion | Action::DeleteSubject | Action::DeleteContext => AclOperation::Delete,
        Action::UpdateConfig | Action::DeleteConfig | Action::UpdateMode | Action::DeleteMode => {
            AclOperation::AlterConfigs
        }
    };
    let changed = Change::RegistryChanged {
        action: change.action.name(),
        operation,
        subject: change.subject.clone(),
        details: change.details.clone(),
    };
    requester(shard, caller).changed(&changed);
}

fn requester<'a>(shard: &'a Shard, caller: &'a Caller) -> RegistryRequester<'a> {
    RegistryRequester {
        audit: &shard.authorization.audit,
        principal: &caller.principal,
        address: caller.address,
        client_id: &caller.client_id,
    }
}
