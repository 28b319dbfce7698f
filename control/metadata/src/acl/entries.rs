//! All access control entries of the cluster.

use std::sync::Arc;

use rpds::RedBlackTreeMapSync;
use types::{AclOperation, ResourceType};
use uuid::Uuid;

use super::AclBinding;
use super::resources::{Client, IndexedEntry, ResourceAcls, Verdict};
use crate::record::AccessControlEntryRecord;

/// A part of the cluster's image: immutable, with changed copies that share what did not change.
///
/// Invariant: `by_resource` has every entry that this version understands.
#[derive(Clone, Debug)]
pub struct AclEntries {
    entries: RedBlackTreeMapSync<Uuid, Arc<AccessControlEntryRecord>>,
    by_resource: RedBlackTreeMapSync<ResourceType, ResourceAcls>,
}

impl Default for AclEntries {
    fn default() -> Self {
        AclEntries {
            entries: RedBlackTreeMapSync::new_sync(),
            by_resource: RedBlackTreeMapSync::new_sync(),
        }
    }
}

impl AclEntries {
    pub fn len(&self) -> usize {
        self.entries.size()
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// All entries by their ids.
    pub fn iter(&self) -> impl Iterator<Item = &AccessControlEntryRecord> {
        self.entries.values().map(|entry| &**entry)
    }

    /// Whether there is such an entry.
    pub fn has(&self, binding: &AclBinding) -> bool {
        self.has_equal(&binding.clone().into_record(Uuid::nil()))
    }

    /// Whether there is an entry with the same content, whatever its id.
    pub(crate) fn has_equal(&self, entry: &AccessControlEntryRecord) -> bool {
        let resources = ResourceType::from_code(entry.resource_type);
        let resources = resources.and_then(|of| self.by_resource.get(&of));
        resources
            .zip(IndexedEntry::read(entry))
            .is_some_and(|(resources, entry)| resources.has(&entry))
    }

    /// Evaluates the entries for an operation on a resource.
    pub fn judge(
        &self,
        client: Client<'_>,
        operation: AclOperation,
        (resource_type, name): (ResourceType, &str),
    ) -> Verdict {
        match self.by_resource.get(&resource_type) {
            Some(resources) => resources.judge(client, operation, name),
            None => Verdict::NoEntries,
        }
    }

    /// Whether the entries allow the operation on at least one resource of this type.
    pub(super) fn allow_any(&self, client: Client<'_>, operation: AclOperation, of: ResourceType) -> bool {
        let resources = self.by_resource.get(&of);
        resources.is_some_and(|resources| resources.allows_any(client, operation))
    }

    pub(crate) fn insert(&mut self, entry: &AccessControlEntryRecord) {
        self.remove(entry.id);
        self.entries.insert_mut(entry.id, Arc::new(entry.clone()));
        if let Some((of, indexed)) =
            ResourceType::from_code(entry.resource_type).zip(IndexedEntry::read(entry))
        {
            if !self.by_resource.contains_key(&of) {
                self.by_resource.insert_mut(of, ResourceAcls::default());
            }
            if let Some(resources) = self.by_resource.get_mut(&of) {
                resources.insert(&indexed);
            }
        }
    }

    pub(crate) fn remove(&mut self, id: Uuid) {
        let Some(entry) = self.entries.get(&id).cloned() else {
            return;
        };
        self.entries.remove_mut(&id);
        let resources = ResourceType::from_code(entry.resource_type);
        let resources = resources.and_then(|of| self.by_resource.get_mut(&of));
        if let Some((resources, indexed)) = resources.zip(IndexedEntry::read(&entry)) {
            resources.remove(&indexed);
        }
    }
}
