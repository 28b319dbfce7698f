//! The parsed schemas that were used last.

use std::collections::BTreeMap;
use std::sync::Arc;

use schemas::Schema;

use crate::state::SchemaId;

/// Two generations: when the young one is full it becomes the old one, and a hit moves a schema back.
#[derive(Default)]
pub(crate) struct Cache {
    young: BTreeMap<SchemaId, (Arc<Schema>, usize)>,
    old: BTreeMap<SchemaId, (Arc<Schema>, usize)>,
    young_bytes: usize,
}

/// The texts of one generation, with their references. A parsed schema takes about ten times its text.
const GENERATION_BYTES: usize = 512 << 10;
/// Also the shortest text has a parsed form of some size.
const MIN_ENTRY_BYTES: usize = 1 << 10;

impl Cache {
    pub(super) fn get(&mut self, id: SchemaId) -> Option<Arc<Schema>> {
        if let Some((schema, bytes)) = self.old.remove(&id) {
            self.insert(id, schema, bytes);
        }
        self.young.get(&id).map(|entry| entry.0.clone())
    }

    pub(super) fn insert(&mut self, id: SchemaId, schema: Arc<Schema>, text_bytes: usize) {
        let bytes = text_bytes.max(MIN_ENTRY_BYTES);
        if bytes > GENERATION_BYTES {
            return;
        }
        if self.young_bytes + bytes > GENERATION_BYTES {
            self.old = std::mem::take(&mut self.young);
            self.young_bytes = 0;
        }
        self.young.insert(id, (schema, bytes));
        self.young_bytes += bytes;
    }
}
