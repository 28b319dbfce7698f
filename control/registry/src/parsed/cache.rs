//! The parsed schemas that were used last.

use std::collections::BTreeMap;
use std::sync::Arc;

use schemas::{Format, Schema};

use crate::state::SchemaId;

/// Two generations: when the young one is full it becomes the old one, and a hit moves a schema back.
#[derive(Default)]
pub(crate) struct Cache {
    young: BTreeMap<SchemaId, (Arc<Schema>, usize)>,
    old: BTreeMap<SchemaId, (Arc<Schema>, usize)>,
    young_bytes: usize,
}

/// The texts of one generation, with their references.
const GENERATION_BYTES: usize = 512 << 10;
/// A parsed schema takes about this many times its text.
const PARSED_FACTOR: usize = 10;
/// The least size that an entry counts as, because even the shortest text has a parsed form.
const MIN_ENTRY_BYTES: usize = 1 << 10;

impl Cache {
    pub(super) fn get(&mut self, id: SchemaId) -> Option<Arc<Schema>> {
        if let Some((schema, bytes)) = self.old.remove(&id) {
            self.keep(id, schema, bytes);
        }
        self.young.get(&id).map(|entry| entry.0.clone())
    }

    pub(super) fn insert(&mut self, id: SchemaId, schema: Arc<Schema>, text_bytes: usize) {
        // A Protobuf schema may come to keep one more text: `Schema::text_with_maps`.
        let later_bytes = match schema.format() {
            Format::Protobuf => text_bytes / PARSED_FACTOR,
            Format::Avro | Format::Json => 0,
        };
        self.keep(id, schema, (text_bytes + later_bytes).max(MIN_ENTRY_BYTES));
    }

    fn keep(&mut self, id: SchemaId, schema: Arc<Schema>, bytes: usize) {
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
