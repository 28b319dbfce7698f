//! The decision about one operation of a client.

use std::collections::BTreeSet;

use types::{AclOperation, Principal, ResourceType};

use super::{AclEntries, Client, Verdict};

/// Kafka checks this name first when a permission on any resource will do.
const ANY_NAME: &str = "hardcode";

/// The rules of Kafka's `StandardAuthorizer` that do not come from entries.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Authorizer {
    /// `super.users`: they may do everything.
    pub super_users: BTreeSet<Principal>,
    /// `allow.everyone.if.no.acl.found`: resources without entries are open to everybody.
    pub is_open_without_entries: bool,
}

impl Authorizer {
    pub fn allows(
        &self,
        entries: &AclEntries,
        client: Client<'_>,
        operation: AclOperation,
        resource: (ResourceType, &str),
    ) -> bool {
        self.is_super_user(client.principal)
            || match entries.judge(client, operation, resource) {
                Verdict::Allowed => true,
                Verdict::Denied | Verdict::NotMentioned => false,
                // A delegation token authenticates as its owner.
                Verdict::NoEntries => {
                    self.is_open_without_entries
                        && !matches!(resource.0, ResourceType::User | ResourceType::DelegationToken)
                }
            }
    }

    /// Whether the client may perform the operation on at least one resource of this type, whether it exists or
    /// not (KIP-679).
    pub fn allows_any(
        &self,
        entries: &AclEntries,
        client: Client<'_>,
        operation: AclOperation,
        of: ResourceType,
    ) -> bool {
        self.allows(entries, client, operation, (of, ANY_NAME)) || entries.allow_any(client, operation, of)
    }

    /// Other brokers of the cluster may do everything, too.
    pub(super) fn is_super_user(&self, principal: &Principal) -> bool {
        principal.is_member() || self.super_users.contains(principal)
    }
}
