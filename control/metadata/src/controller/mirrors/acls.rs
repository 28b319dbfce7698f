//! The ACLs that a link copies.
//!
//! The id of a copied entry begins with the first half of the link's id. By that the link recognizes its own entries, and it removes
//! no others.

use types::ErrorCode;
use uuid::Uuid;

use super::draft::{Draft, invalid};
use crate::acl::{AclBinding, AclEntries, Host};
use crate::controller::decider::Context;
use crate::controller::error::ApiError;
use crate::controller::response::NamedResult;
use crate::record::{Record, RemoveAccessControlEntryRecord};

/// A guess: ten times the entries of one CreateAcls. The set changes in one batch, so that no ALLOW is in force without its DENY.
const ENTRIES_MAX: usize = 100_000;

impl Draft<'_> {
    /// Returns an error for each invalid entry, named by its text. Such an entry matches no request, and the others are copied.
    pub(super) fn sync_acls(
        &mut self,
        context: &mut Context<'_>,
        bindings: Vec<AclBinding>,
    ) -> Result<Vec<NamedResult<()>>, ApiError> {
        if bindings.len() > ENTRIES_MAX {
            let message = format!("A link copies at most {ENTRIES_MAX} ACLs.");
            return Err(ApiError::new(ErrorCode::PolicyViolation, message));
        }
        let existing = self.image.acls();
        let (owner, _) = self.link.id.as_u64_pair();
        let mut wanted = AclEntries::default();
        let mut errors = Vec::new();
        for binding in bindings {
            if let Err(why) = binding.check().and_then(|()| Host::check(&binding.host)) {
                errors.push(NamedResult {
                    name: binding.to_string(),
                    result: Err(invalid(why)),
                });
                continue;
            }
            let entry = binding.into_record(Uuid::from_u64_pair(owner, (context.random)()));
            if wanted.has_equal(&entry) {
                continue;
            }
            wanted.insert(&entry);
            if !existing.has_equal(&entry) {
                self.records.push(Record::from(entry));
            }
        }
        let own = existing.iter().filter(|entry| entry.id.as_u64_pair().0 == owner);
        self.records
            .extend(own.filter(|entry| !wanted.has_equal(entry)).map(|entry| {
                Record::from(RemoveAccessControlEntryRecord {
                    id: entry.id,
                    ..RemoveAccessControlEntryRecord::default()
                })
            }));
        Ok(errors)
    }
}
