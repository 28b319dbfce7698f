//! Authorization of clients, by the ACLs that one shard knows.

use std::cell::{Cell, RefCell};
use std::net::IpAddr;
use std::sync::Arc;

use coordinator::VisibleTopics;
use metadata::acl::{AclEntries, Authorizer, Client};
use types::{AclOperation, Principal, ResourceType};

use crate::audit::Audit;

/// Follows the cluster's entries, so a change reaches connections that are open.
pub struct ShardAuthorizer {
    /// `None`: `authorizer.class.name` is not set, and every client may do everything.
    authorizer: Option<Arc<Authorizer>>,
    entries: RefCell<Arc<AclEntries>>,
    /// Counts the changes of `entries`.
    version: Cell<u64>,
    pub audit: Audit,
}

impl Default for ShardAuthorizer {
    fn default() -> ShardAuthorizer {
        ShardAuthorizer::new(0, None, &Arc::default())
    }
}

impl ShardAuthorizer {
    pub fn new(
        broker: i32,
        authorizer: Option<Arc<Authorizer>>,
        entries: &Arc<AclEntries>,
    ) -> ShardAuthorizer {
        ShardAuthorizer {
            authorizer,
            entries: RefCell::new(entries.clone()),
            version: Cell::default(),
            audit: Audit::new(broker),
        }
    }

    /// Replaces the entries.
    pub fn follow(&self, entries: &Arc<AclEntries>) {
        if !Arc::ptr_eq(&self.entries.borrow(), entries) {
            self.entries.replace(entries.clone());
            self.version.set(self.version.get() + 1);
        }
    }

    pub(super) fn are_checked(&self) -> bool {
        self.authorizer.is_some()
    }

    pub(super) fn version(&self) -> u64 {
        self.version.get()
    }

    #[inline]
    pub(super) fn allow(
        &self,
        client: Client<'_>,
        operation: AclOperation,
        resource: (ResourceType, &str),
    ) -> bool {
        let allows = |authorizer: &Arc<Authorizer>| {
            authorizer.allows(&self.entries.borrow(), client, operation, resource)
        };
        self.authorizer.as_ref().is_none_or(allows)
    }

    pub(super) fn allow_any(&self, client: Client<'_>, operation: AclOperation, of: ResourceType) -> bool {
        let allows = |authorizer: &Arc<Authorizer>| {
            authorizer.allows_any(&self.entries.borrow(), client, operation, of)
        };
        self.authorizer.as_ref().is_none_or(allows)
    }

    /// The topics that a client may describe, for coordinators on any shard.
    pub(super) fn visible_topics(&self, principal: &Principal, host: IpAddr) -> VisibleTopics {
        let Some(authorizer) = self.authorizer.clone() else {
            return VisibleTopics::default();
        };
        let (entries, principal) = (self.entries.borrow().clone(), principal.clone());
        VisibleTopics::new(move |topic| {
            let client = Client {
                principal: &principal,
                host,
            };
            authorizer.allows(
                &entries,
                client,
                AclOperation::Describe,
                (ResourceType::Topic, topic),
            )
        })
    }
}
