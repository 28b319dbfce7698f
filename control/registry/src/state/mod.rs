//! The state that the records of `_schemas` build.
//!
//! - Every version names a schema of its subject's context, and `uses` has exactly one entry for it.
//! - A schema exists while a version names it, soft-deleted or not. `guids` and `referrers` list exactly these schemas.
//! - No id of a context is above its `highest_id`, which never falls.
//!
//! The indexes are flat ordered sets, because a collection for each schema would take more memory than a small schema does.

mod queries;
mod replay;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::content::{Content, Guid};
use crate::id_skip::IdSkip;
use crate::known_id::KnownId;
use crate::naming::{Naming, SubjectGroup};
use crate::parsed::Cache;
use crate::record::Key;
use crate::settings::{Config, Mode};
use crate::subject::{self, DEFAULT_CONTEXT};

/// A copy of the registry.
pub struct State {
    /// The versions of each qualified name, ascending and never empty.
    subjects: BTreeMap<Arc<str>, Vec<Version>>,
    schemas: BTreeMap<SchemaId, Arc<Content>>,
    /// The subjects and versions of each schema.
    uses: BTreeSet<(SchemaId, Arc<str>, i32)>,
    /// The schemas by the first bytes of their guids. The content has the rest.
    guids: BTreeSet<(u32, SchemaId)>,
    /// The schemas that refer to each subject and version, which need not exist.
    referrers: BTreeSet<(Arc<str>, i32, SchemaId)>,
    /// The default context comes first. A context stays when it is deleted, for its highest id.
    contexts: Vec<Context>,
    context_indexes: BTreeMap<Arc<str>, u32>,
    configs: BTreeMap<Arc<str>, Config>,
    modes: BTreeMap<Arc<str>, Mode>,
    /// Keys in the log whose bytes are not Confluent's. Each needs a tombstone of its own.
    spellings: BTreeSet<(Key, Box<[u8]>)>,
    /// Versions that `CLEAR_SUBJECT` has removed, and whose records are still in the log.
    cleared: BTreeSet<(Arc<str>, i32)>,
    live_subject_count: usize,
    unreadable_records: u64,
    /// From the latest record of highest ids.
    pub(crate) id_skip: Option<IdSkip>,
    pub(crate) cache: RefCell<Cache>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Version {
    pub number: i32,
    pub schema: SchemaId,
    pub is_deleted: bool,
    pub naming: Option<Naming>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SchemaId {
    /// An index of `State::contexts`. It differs between copies.
    context: u32,
    pub id: i32,
}

#[derive(Debug)]
pub(crate) struct Context {
    pub name: Arc<str>,
    pub highest_id: i32,
    /// The id in the latest record of highest ids.
    pub stored_highest_id: i32,
    /// Whether the log has its `CONTEXT` record.
    pub has_record: bool,
}

/// Sizes of a [`State`], for metrics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Subjects with a version that is not deleted.
    pub subjects: usize,
    /// Versions, including the soft-deleted ones.
    pub versions: usize,
    /// Ids of all contexts.
    pub schemas: usize,
    /// Records that the replay skipped, including those that give a known id another schema.
    pub unreadable_records: u64,
}

impl Default for State {
    fn default() -> State {
        let mut state = State {
            subjects: BTreeMap::new(),
            schemas: BTreeMap::new(),
            uses: BTreeSet::new(),
            guids: BTreeSet::new(),
            referrers: BTreeSet::new(),
            contexts: Vec::new(),
            context_indexes: BTreeMap::new(),
            configs: BTreeMap::new(),
            modes: BTreeMap::new(),
            spellings: BTreeSet::new(),
            cleared: BTreeSet::new(),
            live_subject_count: 0,
            unreadable_records: 0,
            id_skip: None,
            cache: RefCell::default(),
        };
        state.open_context(DEFAULT_CONTEXT);
        state
    }
}

impl State {
    pub fn counts(&self) -> Counts {
        Counts {
            subjects: self.live_subject_count,
            versions: self.uses.len(),
            schemas: self.schemas.len(),
            unreadable_records: self.unreadable_records,
        }
    }

    pub fn known_ids(&self) -> impl Iterator<Item = KnownId> {
        self.schemas.iter().map(|(schema, content)| schema.known(content))
    }

    /// `None` if no serializer names a subject so.
    fn grouped_id(&self, subject: &str, version: Version) -> Option<(SubjectGroup, KnownId)> {
        let topic = subject::split_topic(subject).map_or("", |(topic, _)| topic);
        Some((
            version.naming?.group(topic),
            version.schema.known(self.content(version.schema)),
        ))
    }
}

impl SchemaId {
    const FIRST: SchemaId = SchemaId { context: 0, id: 0 };

    fn known(self, content: &Content) -> KnownId {
        KnownId {
            id: self.id,
            guid: content.guid,
            is_in_default_context: self.context == 0,
        }
    }
}

fn guid_prefix([a, b, c, d, ..]: Guid) -> u32 {
    u32::from_be_bytes([a, b, c, d])
}
