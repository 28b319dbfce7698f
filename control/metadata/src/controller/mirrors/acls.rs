//! The ACLs that a link copies.
//!
//! The id of a copied entry begins with the first half of the link's id. By that the link recognizes its own entries, and it removes
//! no others.
//!
//! The entries that name a promoted topic no longer follow. Its clients have moved, and must not lose their access when an operator
//! revokes it on the source.

use std::collections::BTreeSet;

use types::{ErrorCode, LeanCollect, PatternType, ResourceType};
use uuid::Uuid;

use super::draft::{Draft, invalid};
use super::state::mirror_topics;
use crate::acl::{AclBinding, AclEntries, Host};
use crate::controller::decider::Context;
use crate::controller::error::ApiError;
use crate::controller::response::NamedResult;
use crate::record::{AccessControlEntryRecord, Record, RemoveAccessControlEntryRecord};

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
        let promoted =
            mirror_topics(self.image, &self.link.name).filter(|(_, mark)| !mark.phase.is_read_only());
        let promoted: BTreeSet<&str> = promoted.map(|(topic, _)| &*topic.name).lean_collect();
        let follows = |entry: &AccessControlEntryRecord| {
            ResourceType::from_code(entry.resource_type) != Some(ResourceType::Topic)
                || PatternType::from_code(entry.pattern_type) != Some(PatternType::Literal)
                || !promoted.contains(entry.resource_name.as_str())
        };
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
            if !follows(&entry) || wanted.has_equal(&entry) {
                continue;
            }
            wanted.insert(&entry);
            if !existing.has_equal(&entry) {
                self.records.push(Record::from(entry));
            }
        }
        let own = existing
            .iter()
            .filter(|entry| entry.id.as_u64_pair().0 == owner && follows(entry));
        self.records
            .extend(own.filter(|entry| !wanted.has_equal(entry)).map(removal));
        Ok(errors)
    }

    /// Gives these entries ids of the link. The batch replaces them at once, so each stays in force.
    pub(super) fn adopt_acls(&mut self, context: &mut Context<'_>, ids: &BTreeSet<Uuid>) {
        let (owner, _) = self.link.id.as_u64_pair();
        let entries = self.image.acls().iter();
        for entry in entries.filter(|entry| ids.contains(&entry.id) && entry.id.as_u64_pair().0 != owner) {
            let id = Uuid::from_u64_pair(owner, (context.random)());
            self.records.extend([
                removal(entry),
                Record::from(AclBinding::from(entry).into_record(id)),
            ]);
        }
    }
}

fn removal(entry: &AccessControlEntryRecord) -> Record {
    Record::from(RemoveAccessControlEntryRecord {
        id: entry.id,
        ..RemoveAccessControlEntryRecord::default()
    })
}
