//! The context of a request. Topic look-ups, coordinators and calls to the controller authorize with
//! it.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use metadata::acl::Client;
use net::connection::{ConnectionContext, Request};
use types::{AclOperation, CLUSTER_NAME, ErrorCode, Principal, ResourceType};

use super::authorization::ShardAuthorizer;
use crate::audit::Requester;

/// The permissions that the requests of an API need.
#[derive(Clone, Copy, Debug)]
pub struct Needs {
    /// Kafka's name of the API.
    pub api: &'static str,
    /// By the type of the resources that a request names.
    pub operations: &'static [(AclOperation, ResourceType)],
    /// A client that may perform this operation on the cluster needs none of the others.
    pub or_on_cluster: Option<AclOperation>,
}

pub struct RequestContext {
    pub principal: Principal,
    /// The connection, with the listener, address and software of the client.
    pub connection: Rc<ConnectionContext>,
    pub api_version: i16,
    needs: Needs,
    authorization: Rc<ShardAuthorizer>,
    throttle_time: Cell<Duration>,
    /// Set if the client has a quota for the time that its requests take.
    pub work: Option<Rc<dyn WorkQuota>>,
}

/// Charges the client for the work that the request has caused so far.
pub trait WorkQuota {
    /// Throttles the client if the work exceeds its quota.
    fn charge(&self, context: &RequestContext);
}

impl RequestContext {
    #[inline]
    pub fn new(request: &Request, needs: Needs, authorization: Rc<ShardAuthorizer>) -> RequestContext {
        RequestContext {
            principal: request.connection.principal.borrow().clone(),
            connection: request.connection.clone(),
            api_version: request.header.api_version,
            needs,
            authorization,
            throttle_time: Cell::default(),
            work: None,
        }
    }

    /// Delays the client's next request on this connection, from now on. The response leaves at once, and reports the
    /// delay (KIP-219). Returns the time that this adds to the connection's wait.
    pub fn throttle(&self, delay: Duration) -> Duration {
        self.throttle_time.set(self.throttle_time.get().max(delay));
        self.connection.throttle.delay(reactor::now(), delay)
    }

    /// The delay to report. To be called once, when the response is ready.
    #[inline]
    pub fn throttle_time_ms(&self) -> i32 {
        if let Some(work) = &self.work {
            work.charge(self);
        }
        i32::try_from(self.throttle_time.get().as_millis()).unwrap_or(i32::MAX)
    }

    /// Checks that the client may perform the API's operations on this resource, and logs if not.
    ///
    /// # Errors
    /// Kafka's error for a denied client. Unknown resources get the same error, so check before the look-up.
    pub fn authorize(&self, resource_type: ResourceType, name: &str) -> Result<(), ErrorCode> {
        match self.lacking(resource_type, name) {
            None => {
                if let Some(operation) = self.needed_on(resource_type).next() {
                    self.requester().allowed(operation, resource_type, name);
                }
                Ok(())
            }
            Some(operation) => Err(self.requester().denied(operation, resource_type, name)),
        }
    }

    /// Like [`RequestContext::authorize`], for lists: they leave out what the client may not see, and log nothing.
    pub fn may_see(&self, resource_type: ResourceType, name: &str) -> bool {
        self.lacking(resource_type, name).is_none()
    }

    /// The first operation that the client may not perform, of those that the API needs.
    fn lacking(&self, resource_type: ResourceType, name: &str) -> Option<AclOperation> {
        let lacking = self
            .needed_on(resource_type)
            .find(|operation| !self.allows(*operation, resource_type, name))?;
        let is_replaced = self
            .needs
            .or_on_cluster
            .is_some_and(|operation| self.allows(operation, ResourceType::Cluster, CLUSTER_NAME));
        (!is_replaced).then_some(lacking)
    }

    /// The operations that the API needs on resources of this type.
    fn needed_on(&self, resource_type: ResourceType) -> impl Iterator<Item = AclOperation> {
        let needed = self.needs.operations.iter();
        let needed = needed.filter(move |(_, of)| *of == resource_type);
        needed.map(|(operation, _)| *operation)
    }

    /// Checks a permission that depends on the request's content, and logs if it is missing.
    ///
    /// # Errors
    /// Kafka's error for a denied client.
    pub fn require(
        &self,
        operation: AclOperation,
        resource_type: ResourceType,
        name: &str,
    ) -> Result<(), ErrorCode> {
        match self.allows(operation, resource_type, name) {
            true => {
                self.requester().allowed(operation, resource_type, name);
                Ok(())
            }
            false => Err(self.requester().denied(operation, resource_type, name)),
        }
    }

    /// Whether the client may perform an operation. Logs nothing.
    pub fn allows(&self, operation: AclOperation, resource_type: ResourceType, name: &str) -> bool {
        self.authorization
            .allow(self.client(), operation, (resource_type, name))
    }

    /// Checks an operation on the cluster, like [`RequestContext::require`].
    pub fn require_on_cluster(&self, operation: AclOperation) -> Result<(), ErrorCode> {
        self.require(operation, ResourceType::Cluster, CLUSTER_NAME)
    }

    /// Checks that the client may create a topic.
    pub fn authorize_creation(&self, topic: &str) -> Result<(), ErrorCode> {
        match self.allows(AclOperation::Create, ResourceType::Cluster, CLUSTER_NAME) {
            true => {
                self.requester()
                    .allowed(AclOperation::Create, ResourceType::Topic, topic);
                Ok(())
            }
            false => self.require(AclOperation::Create, ResourceType::Topic, topic),
        }
    }

    /// Checks that the client may produce without a transactional id: who may write to any topic may (KIP-679).
    pub fn authorize_idempotent_producer(&self) -> Result<(), ErrorCode> {
        match self
            .authorization
            .allow_any(self.client(), AclOperation::Write, ResourceType::Topic)
        {
            true => Ok(()),
            false => self.require_on_cluster(AclOperation::IdempotentWrite),
        }
    }

    /// Sets the API's name for the audit trail, where one API key carries the requests of several services.
    pub fn audit_as(&mut self, api: &'static str) {
        self.needs.api = api;
    }

    /// The client, for the audit trail.
    pub fn requester(&self) -> Requester<'_> {
        Requester {
            audit: &self.authorization.audit,
            principal: &self.principal,
            connection: &self.connection,
            api: self.needs.api,
        }
    }

    fn client(&self) -> Client<'_> {
        Client {
            principal: &self.principal,
            host: self.connection.peer.get().ip(),
        }
    }

    /// Checks topics of which a request needs all.
    ///
    /// # Errors
    /// Kafka's error for a client that may not use one of them.
    pub fn authorize_topics(
        &self,
        names: impl IntoIterator<Item = impl AsRef<str>>,
    ) -> Result<(), ErrorCode> {
        let mut names = names.into_iter();
        names.try_for_each(|name| self.authorize(ResourceType::Topic, name.as_ref()))
    }

    /// Checks a request for the cluster as a whole. Requests that name topics or groups are checked for each
    /// of them.
    pub fn authorize_for_cluster(&self) -> Result<(), ErrorCode> {
        let is_of_cluster = |(_, of): &(AclOperation, ResourceType)| *of == ResourceType::Cluster;
        if self.needs.operations.iter().all(is_of_cluster) {
            self.authorize(ResourceType::Cluster, CLUSTER_NAME)
        } else {
            Ok(())
        }
    }

    /// Whether authorization is enabled.
    pub fn has_authorizer(&self) -> bool {
        self.authorization.are_checked()
    }

    /// Changes whenever the ACLs do. A request that has waited compares it with that of its beginning.
    #[inline]
    pub fn acl_version(&self) -> u64 {
        self.authorization.version()
    }

    /// The operations that the client may perform on a resource, as bits by their codes (KIP-430).
    pub fn authorized_operations(&self, resource_type: ResourceType, name: &str) -> i32 {
        let allowed = resource_type.operations().iter();
        let allowed = allowed.filter(|operation| self.allows(**operation, resource_type, name));
        allowed.map(|operation| 1i32 << operation.code()).sum()
    }

    /// The same for the cluster. Who may not describe it learns nothing.
    pub fn authorized_cluster_operations(&self) -> i32 {
        match self.allows(AclOperation::Describe, ResourceType::Cluster, CLUSTER_NAME) {
            true => self.authorized_operations(ResourceType::Cluster, CLUSTER_NAME),
            false => 0,
        }
    }

    /// The part of the context that coordinators use.
    pub fn for_coordinator(&self) -> coordinator::RequestContext {
        let host = self.connection.peer.get().ip();
        coordinator::RequestContext {
            api_version: self.api_version,
            client_id: self.connection.client_id.borrow().to_string(),
            client_host: format!("/{host}"),
            visible_topics: self.authorization.visible_topics(&self.principal, host),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::access::fixtures::*;

    /// Breaks in production: a client that exceeds two quotas gets the shorter delay, and is throttled again.
    #[test]
    fn the_longest_delay_is_reported() {
        let context = context(Rc::default());
        context.throttle(Duration::from_millis(300));
        context.throttle(Duration::from_millis(200));
        assert_eq!(context.throttle_time_ms(), 300);
    }

    /// Breaks in production: a consumer learns the partitions of a topic that is hidden from it, or silently gets no records of it.
    #[test]
    fn one_forbidden_topic_fails_the_request() {
        run(async {
            let names = ["orders", "salaries", "bills"];
            assert_eq!(context(Rc::default()).authorize_topics(names), Ok(()));
            let authorization = denying(&[(AclOperation::Write, ResourceType::Topic, "salaries")]);
            let denied = context(authorization).authorize_topics(names);
            assert_eq!(denied, Err(ErrorCode::TopicAuthorizationFailed));
        });
    }

    /// Breaks in production: an administrator of the cluster cannot create topics, or everybody can.
    #[test]
    fn an_operation_on_the_cluster_replaces_others() {
        run(async {
            let operations = &[(AclOperation::Create, ResourceType::Topic)];
            let denied = [
                (AclOperation::Create, ResourceType::Topic, "t"),
                (AclOperation::Create, ResourceType::Cluster, CLUSTER_NAME),
            ];
            let create = |denied: &[_]| {
                let context = context_for(operations, Some(AclOperation::Create), denying(denied));
                context.authorize(ResourceType::Topic, "t")
            };
            assert_eq!(create(&denied[..1]), Ok(()));
            assert_eq!(create(&denied[1..]), Ok(()));
            assert_eq!(create(&denied), Err(ErrorCode::TopicAuthorizationFailed));
        });
    }

    /// Breaks in production: a console offers to delete a topic that the user may only read.
    #[test]
    fn authorized_operations_are_bits() {
        let all = context(Rc::default());
        assert_eq!(all.authorized_operations(ResourceType::Topic, "t"), 0xDF8);
        assert_eq!(all.authorized_operations(ResourceType::Group, "g"), 0xD48);
        assert_eq!(all.authorized_cluster_operations(), 0x1FA0);
        let denied = [
            (AclOperation::Read, ResourceType::Topic, "t"),
            (AclOperation::Describe, ResourceType::Cluster, CLUSTER_NAME),
        ];
        let some = context(denying(&denied));
        assert_eq!(some.authorized_operations(ResourceType::Topic, "t"), 0);
        assert_eq!(some.authorized_operations(ResourceType::Topic, "u"), 0xDF8);
        assert_eq!(some.authorized_cluster_operations(), 0);
    }
}
