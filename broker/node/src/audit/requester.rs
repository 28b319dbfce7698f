//! The entries that a request adds to the audit log and to the audit topic.

use metadata::controller::InternalTopic;
use net::connection::ConnectionContext;
use types::{AclOperation, ErrorCode, Principal, ResourceType};

use super::events::{Access, Audit};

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

    /// Counts a commit of offsets by a client that is no member of the group. Returns false if it repeats a recent one of the connection.
    pub fn count_commit(&self, group: &str) -> bool {
        let client_id = self.connection.client_id.borrow();
        let access = self.access(&client_id, AclOperation::Alter, (ResourceType::Group, group));
        self.audit.count_commit(self.connection.id, &access)
    }
}
