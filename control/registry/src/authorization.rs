//! Authorization for subjects. Kafka has no resource type for them: `T-key`, `T-value` and `T-RECORD` follow topic T, and all
//! else follows the cluster.

use types::AclOperation;

/// The access control entries that apply to one client.
pub trait Authorizer {
    /// Lists ask for every subject, so a refusal here is no event: [`Outcome::denial`](crate::Outcome::denial) is.
    fn allows(&self, operation: AclOperation, resource: Resource<'_>) -> bool;
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resource<'a> {
    Topic(&'a str),
    Cluster,
}

/// Allows everything, as a cluster without an authorizer does.
pub struct AllowAll;

impl Authorizer for AllowAll {
    fn allows(&self, _: AclOperation, _: Resource<'_>) -> bool {
        true
    }
}

impl<F: Fn(AclOperation, Resource<'_>) -> bool> Authorizer for F {
    fn allows(&self, operation: AclOperation, resource: Resource<'_>) -> bool {
        self(operation, resource)
    }
}

/// A permission that a request needed and its client lacked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Denial {
    pub operation: AclOperation,
    /// `None` for the cluster.
    pub topic: Option<String>,
}
