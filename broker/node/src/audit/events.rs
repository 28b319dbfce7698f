//! Audit events: denied operations in the log, and the events of the audit topic.

use std::cell::Cell;
use std::net::{IpAddr, SocketAddr};
use std::rc::Rc;
use std::time::Duration;

use config::AuditedEvents;
use net::connection::ConnectionId;
use types::{AclOperation, Principal, ResourceType};

use super::repetitions::Repetitions;
use super::trail::{AuditEvent, AuditTrail, Outcome, limited};

/// The target of all audit lines, for `RUST_LOG`. It stays the same if modules get other names.
pub const AUDIT: &str = "ringlog::audit";

/// Different denials, and different failed authentications, that a shard remembers. A guess: more than one misconfigured
/// application causes.
const DENIALS_MAX: usize = 100;
/// Consoles and exporters show what their user may see, and ask again for the rest every few seconds.
const DESCRIPTIONS_WINDOW: Duration = Duration::from_secs(3600);
/// A guess: more than the clients of a shard use in ten seconds. They take some megabytes.
const ALLOWED_MAX: usize = 10_000;
/// Longer client ids are shortened in the log.
const NAME_CHARS_MAX: usize = 100;
/// Operators copy principals from the log into entries, and no entry can name a longer one.
const PRINCIPAL_CHARS_MAX: usize = i16::MAX as usize;
/// Longer names are shortened in memory. The names of topics are shorter.
const REMEMBERED_CHARS_MAX: usize = 1000;

/// An operation that a client wants to perform.
#[derive(Clone, Copy, Debug)]
pub struct Access<'a> {
    pub principal: &'a Principal,
    pub host: IpAddr,
    pub client_id: &'a str,
    pub operation: AclOperation,
    pub resource: (ResourceType, &'a str),
    pub api: &'static str,
}

impl Access<'_> {
    /// Whether it would neither change anything nor read records. DescribeProducers needs READ, but returns no records.
    fn is_description(&self) -> bool {
        matches!(
            self.operation,
            AclOperation::Describe | AclOperation::DescribeConfigs
        ) || self.api == "DescribeProducers"
    }
}

/// An operation that outlives its request.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Operation {
    principal: Principal,
    host: IpAddr,
    client_id: Box<str>,
    operation: AclOperation,
    resource_type: ResourceType,
    resource: Box<str>,
    api: &'static str,
}

impl Operation {
    fn of(access: &Access<'_>) -> Operation {
        Operation {
            principal: access.principal.clone(),
            host: access.host,
            client_id: limited(access.client_id, REMEMBERED_CHARS_MAX).into(),
            operation: access.operation,
            resource_type: access.resource.0,
            resource: limited(access.resource.1, REMEMBERED_CHARS_MAX).into(),
            api: access.api,
        }
    }
}

/// A client that could not authenticate.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct FailedAuthentication {
    host: IpAddr,
    client_id: Box<str>,
    listener: Box<str>,
    reason: Box<str>,
}

/// The events of one shard.
pub struct Audit {
    trail: Rc<AuditTrail>,
    selected: Rc<Cell<AuditedEvents>>,
    denied: Rc<Repetitions<Operation>>,
    denied_descriptions: Rc<Repetitions<Operation>>,
    allowed: Rc<Repetitions<Operation>>,
    failed_authentications: Rc<Repetitions<FailedAuthentication>>,
    commits: Rc<Repetitions<(ConnectionId, Operation)>>,
}

impl Audit {
    pub fn new(broker: i32) -> Audit {
        let trail = Rc::new(AuditTrail::new(broker));
        let selected = Rc::new(Cell::new(AuditedEvents::default()));
        let denied = {
            let (trail, selected) = (trail.clone(), selected.clone());
            move |operation: Option<&Operation>, times| {
                log_denial(operation, times);
                if selected.get().denied {
                    add_operation(&trail, operation, times, Outcome::Denied);
                }
            }
        };
        let allowed = {
            let trail = trail.clone();
            move |operation: Option<&Operation>, times| {
                add_operation(&trail, operation, times, Outcome::Allowed);
            }
        };
        let failed_authentication = {
            let trail = trail.clone();
            move |failure: Option<&FailedAuthentication>, times| {
                add_failed_authentication(&trail, failure, times)
            }
        };
        let commit = {
            let trail = trail.clone();
            move |commit: Option<&(ConnectionId, Operation)>, times| {
                add_operation(
                    &trail,
                    commit.map(|(_, operation)| operation),
                    times,
                    Outcome::Changed,
                );
            }
        };
        Audit {
            commits: Repetitions::new(ALLOWED_MAX, commit),
            denied: Repetitions::new(DENIALS_MAX, denied.clone()),
            denied_descriptions: Repetitions::with_window(DESCRIPTIONS_WINDOW, DENIALS_MAX, denied),
            allowed: Repetitions::new(ALLOWED_MAX, allowed),
            failed_authentications: Repetitions::new(DENIALS_MAX, failed_authentication),
            trail,
            selected,
        }
    }

    /// Chooses the events for the topic.
    pub fn select(&self, events: AuditedEvents) {
        self.selected.set(events);
    }

    pub fn selected(&self) -> AuditedEvents {
        self.selected.get()
    }

    pub fn trail(&self) -> &Rc<AuditTrail> {
        &self.trail
    }

    /// Descriptions beyond the limit share the short window, so that an hour's worth of them hides no new one.
    pub fn denied(&self, access: &Access<'_>) {
        let operation = Operation::of(access);
        match access.is_description() && self.denied_descriptions.has_room_for(&operation) {
            true => self.denied_descriptions.add(operation),
            false => self.denied.add(operation),
        }
    }

    pub(super) fn allowed(&self, access: &Access<'_>) {
        self.allowed.add(Operation::of(access));
    }

    /// Counts a commit without a member. Returns false if it only repeats a recent one of its connection.
    pub(super) fn count_commit(&self, connection: ConnectionId, access: &Access<'_>) -> bool {
        self.commits.count(&(connection, Operation::of(access)))
    }

    /// The log has failed authentications among the refused connections.
    pub fn authentication_failed(&self, peer: SocketAddr, client_id: &str, listener: &str, reason: &str) {
        if self.selected.get().denied {
            self.failed_authentications.add(FailedAuthentication {
                host: peer.ip(),
                client_id: limited(client_id, REMEMBERED_CHARS_MAX).into(),
                listener: listener.into(),
                reason: limited(reason, REMEMBERED_CHARS_MAX).into(),
            });
        }
    }

    /// Adds all repetitions that nobody has been told of.
    pub fn end_windows(&self) {
        self.denied.end_window();
        self.denied_descriptions.end_window();
        self.allowed.end_window();
        self.failed_authentications.end_window();
        self.commits.end_window();
    }
}

fn log_denial(operation: Option<&Operation>, times: u64) {
    let Some(Operation {
        principal,
        host,
        client_id,
        operation,
        resource_type,
        resource,
        api,
    }) = operation
    else {
        tracing::info!(target: AUDIT, times, "other operations denied");
        return;
    };
    // Strings are logged as escaped fields, because clients choose the names.
    let principal = logged(principal);
    let (client_id, resource) = (shortened(client_id), &**resource);
    let (operation, resource_type) = (operation.name(), resource_type.name());
    tracing::info!(target: AUDIT, principal, %host, client_id, operation, resource_type, resource, api, times, "operation denied");
}

fn add_operation(trail: &AuditTrail, operation: Option<&Operation>, times: u64, outcome: Outcome) {
    match operation {
        Some(operation) => trail.add(AuditEvent {
            principal: &operation.principal.to_string(),
            host: &operation.host.to_string(),
            client_id: &operation.client_id,
            api: operation.api,
            operation: operation.operation.name(),
            resource_type: operation.resource_type.name(),
            resource: &operation.resource,
            details: "",
            outcome,
            times,
        }),
        None => trail.add(others(outcome, times)),
    }
}

fn add_failed_authentication(trail: &AuditTrail, failure: Option<&FailedAuthentication>, times: u64) {
    match failure {
        Some(failure) => trail.add(AuditEvent {
            host: &failure.host.to_string(),
            client_id: &failure.client_id,
            operation: "LOGIN",
            resource_type: "LISTENER",
            resource: &failure.listener,
            details: &failure.reason,
            ..others(Outcome::Denied, times)
        }),
        None => trail.add(AuditEvent {
            operation: "LOGIN",
            ..others(Outcome::Denied, times)
        }),
    }
}

fn others(outcome: Outcome, times: u64) -> AuditEvent<'static> {
    AuditEvent::counted("too many different ones", outcome, times)
}

/// A text that a client has chosen, shortened for the log.
pub fn shortened(text: &str) -> &str {
    limited(text, NAME_CHARS_MAX)
}

/// A principal as the log names it.
pub fn logged(principal: &Principal) -> String {
    limited(&principal.to_string(), PRINCIPAL_CHARS_MAX).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::access::fixtures::run;

    fn outcomes(audit: &Audit) -> Vec<(String, u64)> {
        audit.trail().peek(|records| {
            let read = records.map(|record| {
                let value: serde_json::Value = serde_json::from_str(&record.value).expect("JSON");
                let text = |key: &str| value[key].as_str().unwrap_or("-").to_owned();
                (
                    text("resource") + " " + &text("outcome"),
                    value["times"].as_u64().unwrap_or(0),
                )
            });
            read.collect()
        })
    }

    /// Breaks in production: one client that asks a thousand times a second fills the audit topic, or the last denials before
    /// a stop are missing.
    #[test]
    fn the_topic_gets_what_is_selected_once_for_equal_events() {
        run(async {
            let audit = Audit::new(1);
            let principal = Principal::anonymous();
            let access = |resource| Access {
                principal: &principal,
                host: [10, 0, 0, 1].into(),
                client_id: "app",
                operation: AclOperation::Read,
                resource: (ResourceType::Topic, resource),
                api: "Fetch",
            };
            let peer = ([10, 0, 0, 1], 5000).into();
            audit.denied(&access("before"));
            audit.authentication_failed(peer, "", "CLIENTS", "wrong password");
            audit.select(AuditedEvents {
                denied: true,
                ..AuditedEvents::default()
            });
            for _ in 0..1000 {
                audit.denied(&access("salaries"));
                audit.authentication_failed(peer, "", "CLIENTS", "wrong password");
            }
            let told = |resource: &str, times| (format!("{resource} denied"), times);
            assert_eq!(outcomes(&audit), [told("salaries", 1), told("CLIENTS", 1)]);
            audit.end_windows();
            let all = outcomes(&audit);
            assert_eq!(all[2..], [told("salaries", 999), told("CLIENTS", 999)]);
        });
    }

    /// Breaks in production: an open page buries real denials in the audit trail, or many descriptions hide a new denial.
    #[test]
    fn only_repeated_descriptions_are_counted_later() {
        run(async {
            let audit = Audit::new(1);
            audit.select(AuditedEvents {
                denied: true,
                ..AuditedEvents::default()
            });
            let principal = Principal::anonymous();
            let deny_thrice = |operation, resource: &str| {
                let access = Access {
                    principal: &principal,
                    host: [10, 0, 0, 1].into(),
                    client_id: "dashboard",
                    operation,
                    resource: (ResourceType::Topic, resource),
                    api: "Metadata",
                };
                (0..3).for_each(|_| audit.denied(&access));
            };
            deny_thrice(AclOperation::Read, "read");
            (0..DENIALS_MAX).for_each(|at| deny_thrice(AclOperation::Describe, &format!("watched-{at}")));
            deny_thrice(AclOperation::Describe, "overflow");
            let times = |resource: &str| {
                let told = outcomes(&audit).into_iter();
                let told = told.filter(|(text, _)| *text == format!("{resource} denied"));
                Vec::from_iter(told.map(|(_, times)| times))
            };
            audit.denied.end_window();
            assert_eq!(
                ["read", "watched-0", "overflow"].map(times),
                [vec![1, 2], vec![1], vec![1, 2]]
            );
            audit.end_windows();
            assert_eq!(times("watched-0"), [1, 2]);
        });
    }

    #[test]
    fn long_texts_are_shortened() {
        assert_eq!(shortened("kcat"), "kcat");
        assert_eq!(shortened(&"\u{e4}".repeat(5000)), "\u{e4}".repeat(NAME_CHARS_MAX));
    }

    /// Breaks in production: an operator copies the principal of a certificate from the log, and the entry matches nobody.
    #[test]
    fn principals_are_logged_whole() {
        let name = format!("CN=orders,{}C=NZ", "OU=Payments,".repeat(20));
        assert_eq!(logged(&Principal::user(&name)), format!("User:{name}"));
    }

    /// Breaks in production: a job that assigns its partitions itself fills the audit topic, or hides an operator's reset.
    #[test]
    fn commits_of_one_connection_are_counted() {
        run(async {
            let audit = Audit::new(1);
            let principal = Principal::anonymous();
            let access = Access {
                principal: &principal,
                host: [10, 0, 0, 1].into(),
                client_id: "app",
                operation: AclOperation::Alter,
                resource: (ResourceType::Group, "billing"),
                api: "OffsetCommit",
            };
            let new = [1, 1, 1, 2].map(|id| audit.count_commit(ConnectionId(id), &access));
            assert_eq!(new, [true, false, false, true]);
            audit.end_windows();
            assert_eq!(outcomes(&audit), [("billing changed".to_owned(), 2)]);
        });
    }
}
