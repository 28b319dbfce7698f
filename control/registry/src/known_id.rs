//! The ids that the registry knows, for the check of produced records.

use crate::naming::SubjectGroup;

/// A schema's id in one context. Each context counts its own ids, and equal schemas have one guid in all contexts. So the same `id` or
/// `guid` can be added several times, and it is known until it was removed as often.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KnownId {
    pub id: i32,
    pub guid: [u8; 16],
    pub is_in_default_context: bool,
}

/// The effect of one record on the known ids. A soft delete has none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IdChanges {
    pub added: Option<KnownId>,
    pub removed: Vec<KnownId>,
    /// The id of a new version, with the group of its subject. Several versions can add the same pair.
    pub added_to_group: Option<(SubjectGroup, KnownId)>,
    pub removed_from_groups: Vec<(SubjectGroup, KnownId)>,
}
