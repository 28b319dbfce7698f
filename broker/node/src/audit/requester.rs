//! The entries that a request adds to the audit log and to the audit topic.

use metadata::controller::InternalTopic;
use net::connection::ConnectionContext;
use types::{AclOperation, ErrorCode, Principal, ResourceType};

use super::change::{Change, ChangeRecord};
use super::events::{Access, Audit, logged, shortened};
use super::trail::{AuditEvent, Outcome};

/// The client that sent a request.
pub struct Requester<'a> {
    pub audit: &'a Audit,
    pub principal: &'a Principal,
    pub connection: &'a ConnectionContext,
    /// Kafka's name of the request's API.
    pub api: &'static str,
}

impl Requester<'_> {
    /// Returns Kafka's error for the client.
    pub fn denied(&self, operation: AclOperation, resource_type: ResourceType, name: &str) -> ErrorCode {
        let client_id = self.connection.client_id.borrow();
        let denied = self.access(&client_id, operation, (resource_type, name));
        self.audit.denied(&denied);
        resource_type.denial()
    }

    /// Records an operation, if that is wanted. Requests of other brokers are not operations of clients, and the reader of the
    /// audit topic would find a new record whenever it reads.
    pub fn allowed(&self, operation: AclOperation, resource_type: ResourceType, name: &str) {
        if self.audit.selected().allowed && !self.principal.is_member() && name != InternalTopic::AUDIT {
            let client_id = self.connection.client_id.borrow();
            self.audit
                .allowed(&self.access(&client_id, operation, (resource_type, name)));
        }
    }

    fn access<'a>(
        &'a self,
        client_id: &'a str,
        operation: AclOperation,
        resource: (ResourceType, &'a str),
    ) -> Access<'a> {
        Access {
            principal: self.principal,
            host: self.connection.peer.get().ip(),
            client_id,
            operation,
            resource,
            api: self.api,
        }
    }

    /// Logs a change that the client has made, and records it if that is wanted.
    pub fn changed(&self, change: &Change, client_id: &str) {
        self.record(&change.record());
        change.log(
            self.connection.peer.get(),
            shortened(client_id),
            &logged(self.principal),
        );
    }

    /// Records offsets that a client has committed without being a member of the group, if that is wanted. Tools reset offsets
    /// in this way. Consumers that assign their partitions themselves send the same request all the time, so a connection's
    /// further commits are only counted, and the log gets none. Offsets that a mirror copies are not changes of a client.
    pub fn committed_without_member(&self, group: &str, offsets: impl FnOnce() -> String) {
        if !self.audit.selected().changes || self.principal.is_member() {
            return;
        }
        let client_id = self.connection.client_id.borrow();
        let access = self.access(&client_id, AclOperation::Alter, (ResourceType::Group, group));
        if self.audit.count_commit(self.connection.id, &access) {
            let reset = Change::OffsetsReset {
                group: group.to_owned(),
                offsets: offsets(),
            };
            self.record(&reset.record());
        }
    }

    /// Records a request for a change that the controller has not answered.
    pub fn may_have_changed(&self) {
        self.record(&ChangeRecord {
            operation: AclOperation::Alter,
            resource_type: "CLUSTER",
            resource: types::CLUSTER_NAME,
            details: "the controller has not answered: the change may have been made".to_owned(),
        });
    }

    fn record(&self, change: &ChangeRecord<'_>) {
        if self.audit.selected().changes {
            self.audit.trail().add(AuditEvent {
                principal: &self.principal.to_string(),
                host: &self.connection.peer.get().ip().to_string(),
                client_id: &self.connection.client_id.borrow(),
                api: self.api,
                operation: change.operation.name(),
                resource_type: change.resource_type,
                resource: change.resource,
                details: &change.details,
                outcome: Outcome::Changed,
                times: 1,
            });
        }
    }
}
