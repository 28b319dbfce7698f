//! The entries that a schema registry request adds to the audit log and to the audit topic.

use std::net::SocketAddr;

use node::audit::{Access, Audit, AuditEvent, Outcome, logged, shortened};
use types::{AclOperation, Principal, ResourceType};

use super::change::Change;

/// Stands in the place of a Kafka API's name.
const API: &str = "SchemaRegistry";

/// A client of the schema registry. Unlike a [`Requester`](node::audit::Requester), it may have no Kafka connection to this broker.
pub struct RegistryRequester<'a> {
    pub audit: &'a Audit,
    pub principal: &'a Principal,
    pub address: SocketAddr,
    pub client_id: &'a str,
}

impl RegistryRequester<'_> {
    pub fn denied(&self, operation: AclOperation, resource: (ResourceType, &str)) {
        self.audit.denied(&Access {
            principal: self.principal,
            host: self.address.ip(),
            client_id: self.client_id,
            operation,
            resource,
            api: API,
        });
    }

    /// Logs a change that the client has made, and records it if that is wanted.
    pub fn changed(&self, change: &Change) {
        let client_id = shortened(self.client_id);
        if self.audit.selected().changes {
            let record = change.record();
            self.audit.trail().add(AuditEvent {
                principal: &self.principal.to_string(),
                host: &self.address.ip().to_string(),
                client_id,
                api: API,
                operation: record.operation.name(),
                resource_type: record.resource_type,
                resource: record.resource,
                details: &record.details,
                outcome: Outcome::Changed,
                times: 1,
            });
        }
        change.log(self.address, client_id, &logged(self.principal));
    }
}
