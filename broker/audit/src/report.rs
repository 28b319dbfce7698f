//! Reports the changes that Kafka's clients make.

use node::audit::{AuditEvent, Outcome, Requester, logged, shortened};
use types::AclOperation;

use crate::change::{Change, ChangeRecord};

/// Logs a change that the client has made, and records it if that is wanted.
pub fn changed(requester: &Requester<'_>, change: &Change, client_id: &str) {
    record(requester, &change.record());
    change.log(
        requester.connection.peer.get(),
        shortened(client_id),
        &logged(requester.principal),
    );
}

/// Records offsets that a client has committed without being a member of the group, if that is wanted. Tools reset offsets
/// in this way. Consumers that assign their partitions themselves send the same request all the time, so a connection's
/// further commits are only counted, and the log gets none. Offsets that a mirror copies are not changes of a client.
pub fn committed_without_member(requester: &Requester<'_>, group: &str, offsets: impl FnOnce() -> String) {
    let is_wanted = requester.audit.selected().changes && !requester.principal.is_member();
    if is_wanted && requester.count_commit(group) {
        let reset = Change::OffsetsReset {
            group: group.to_owned(),
            offsets: offsets(),
        };
        record(requester, &reset.record());
    }
}

/// Records a request for a change that the controller has not answered.
pub fn may_have_changed(requester: &Requester<'_>) {
    let unanswered = ChangeRecord {
        operation: AclOperation::Alter,
        resource_type: "CLUSTER",
        resource: types::CLUSTER_NAME,
        details: "the controller has not answered: the change may have been made".to_owned(),
    };
    record(requester, &unanswered);
}

fn record(requester: &Requester<'_>, change: &ChangeRecord<'_>) {
    if requester.audit.selected().changes {
        requester.audit.trail().add(AuditEvent {
            principal: &requester.principal.to_string(),
            host: &requester.connection.peer.get().ip().to_string(),
            client_id: &requester.connection.client_id.borrow(),
            api: requester.api,
            operation: change.operation.name(),
            resource_type: change.resource_type,
            resource: change.resource,
            details: &change.details,
            outcome: Outcome::Changed,
            times: 1,
        });
    }
}
