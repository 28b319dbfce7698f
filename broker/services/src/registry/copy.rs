//! This broker's copy of `_schemas-0`.

use std::panic::{AssertUnwindSafe, catch_unwind};

use engine::batch::{Batch, BatchError, Batches, MAX_DECOMPRESSED_BYTES};
use net::registry::{Chunk, LogMark, Position};
use node::RegistryStatus;
use node::schema_ids::Known;
use registry::{KnownId, State, TOPIC};
use schemas::frame::SchemaKey;
use types::Offset;
use uuid::Uuid;

/// Skipped records that get a line in the log, for each load. The metric counts all.
const WARNINGS_MAX: u64 = 20;

/// `state` and `known` are the result of all committed records below `position`, and of no others.
pub struct LogCopy {
    state: State,
    known: Known,
    position: Position,
    is_loaded: bool,
    /// Records that [`State`] has not counted: those of batches that cannot be opened.
    lost_count: u64,
    warning_count: u64,
}

impl Default for LogCopy {
    /// The copy of a topic that does not exist.
    fn default() -> LogCopy {
        LogCopy {
            is_loaded: true,
            ..LogCopy::empty(Uuid::nil())
        }
    }
}

impl LogCopy {
    pub fn empty(topic_id: Uuid) -> LogCopy {
        LogCopy {
            state: State::default(),
            known: Known::default(),
            position: Position::start_of(topic_id),
            is_loaded: false,
            lost_count: 0,
            warning_count: 0,
        }
    }

    pub fn state(&self) -> &State {
        &self.state
    }

    pub fn known(&self) -> &Known {
        &self.known
    }

    pub fn position(&self) -> Position {
        self.position
    }

    /// Whether the copy has once had all that the leader could give. Until then, it may show schemas that were deleted long ago.
    pub fn is_loaded(&self) -> bool {
        self.is_loaded
    }

    pub fn has_reached(&self, mark: LogMark) -> bool {
        let own = self.position.next;
        self.is_loaded && own.topic_id == mark.topic_id && own.offset >= mark.offset
    }

    pub fn status(&self) -> RegistryStatus {
        let mut counts = self.state.counts();
        counts.unreadable_records += self.lost_count;
        RegistryStatus {
            counts,
            offset: self.position.next.offset.0,
            is_loaded: self.is_loaded,
        }
    }

    /// Lets the copy answer for the ids that it has, although the rest of the log cannot be read.
    pub fn end_load(&mut self) {
        self.is_loaded = true;
    }

    /// Takes the leader's answer to a read from [`LogCopy::position`].
    pub fn apply(&mut self, chunk: &Chunk) {
        if chunk.restarts {
            *self = LogCopy::empty(chunk.position.next.topic_id);
        }
        let (from, next) = (self.position.next.offset, chunk.position.next.offset);
        for batch in Batches::new(&chunk.batches) {
            match batch {
                Ok(batch) => self.replay_batch(&batch, from),
                Err(error) => {
                    self.lost_count += 1;
                    self.warn(from, &error.to_string());
                    break;
                }
            }
        }
        self.position = chunk.position;
        self.is_loaded |= chunk.stable_end.map_or(next == from, |end| next >= end);
    }

    fn replay_batch(&mut self, batch: &Batch<'_>, from: Offset) {
        let mut left = u64::try_from(batch.record_count()).unwrap_or(0);
        let mut replay_all = || -> Result<(), BatchError> {
            for record in batch.records(MAX_DECOMPRESSED_BYTES)?.iter() {
                let record = record?;
                left = left.saturating_sub(1);
                if record.offset >= from {
                    self.replay(record.offset, record.key.unwrap_or_default(), record.value);
                }
            }
            Ok(())
        };
        if let Err(error) = replay_all() {
            self.lost_count += left.max(1);
            self.warn(batch.base_offset(), &error.to_string());
        }
    }

    fn replay(&mut self, offset: Offset, key: &[u8], value: Option<&[u8]>) {
        // Anybody who may produce to the topic chooses these bytes. A panic would stop the copies of all brokers for ever.
        match catch_unwind(AssertUnwindSafe(|| self.state.replay(key, value))) {
            Ok(Ok(changes)) => {
                for key in changes.removed.into_iter().flat_map(keys_of) {
                    self.known.remove(key);
                }
                for key in changes.added.into_iter().flat_map(keys_of) {
                    self.known.insert(key);
                }
                for (group, id) in changes.removed_from_groups {
                    for key in keys_of(id) {
                        self.known.remove_from_group(group, key);
                    }
                }
                if let Some((group, id)) = changes.added_to_group {
                    for key in keys_of(id) {
                        self.known.add_to_group(group, key);
                    }
                }
            }
            Ok(Err(unreadable)) => self.warn(offset, &unreadable.to_string()),
            Err(_) => {
                self.lost_count += 1;
                self.warn(offset, "its replay has failed");
            }
        }
    }

    fn warn(&mut self, offset: Offset, reason: &str) {
        self.warning_count += 1;
        if self.warning_count <= WARNINGS_MAX {
            tracing::warn!(topic = TOPIC, offset = offset.0, reason, "skipping a record");
        } else if self.warning_count == WARNINGS_MAX + 1 {
            tracing::warn!(topic = TOPIC, "further skipped records are only counted");
        }
    }
}

fn keys_of(known: KnownId) -> [SchemaKey; 2] {
    [SchemaKey::Id(known.id), SchemaKey::Guid(known.guid)]
}

#[cfg(test)]
mod tests {
    use engine::batch::BatchBuilder;
    use types::Timestamp;

    use super::*;

    const TOPIC_ID: Uuid = Uuid::from_u128(7);

    /// A chunk with one schema at `offset`, and an unreadable record after it.
    fn chunk(offset: i64, id: i32, stable_end: Option<i64>) -> Chunk {
        let key = format!(r#"{{"keytype":"SCHEMA","subject":"s{id}","version":1,"magic":1}}"#);
        let value =
            format!(r#"{{"subject":"s{id}","version":1,"id":{id},"schema":"\"int\"","deleted":false}}"#);
        let mut batch = BatchBuilder::new(Offset(offset));
        batch.append(Timestamp(1), Some(key.as_bytes()), Some(value.as_bytes()));
        batch.append(Timestamp(1), Some(b"no JSON"), None);
        let mut position = Position::start_of(TOPIC_ID);
        position.next.offset = Offset(offset + 2);
        Chunk {
            position,
            restarts: false,
            stable_end: stable_end.map(Offset),
            batches: batch.build().expect("a batch").freeze(),
        }
    }

    /// Breaks in production: a broker that starts answers with schemas that were deleted long ago.
    #[test]
    fn a_copy_is_loaded_at_the_stable_end() {
        let mut copy = LogCopy::empty(TOPIC_ID);
        copy.apply(&chunk(0, 1, Some(12)));
        assert!(!copy.is_loaded());
        copy.apply(&chunk(10, 2, Some(12)));
        assert!(copy.is_loaded());
        assert_eq!(copy.status().counts.unreadable_records, 2);
    }

    /// Breaks in production: after an unclean election, brokers give different schemas for one id.
    #[test]
    fn a_restart_forgets_what_the_new_log_lacks() {
        let mut copy = LogCopy::empty(TOPIC_ID);
        copy.apply(&chunk(0, 1, Some(2)));
        copy.apply(&Chunk {
            restarts: true,
            ..chunk(0, 2, None)
        });
        assert!(!copy.known().contains(SchemaKey::Id(1)) && copy.known().contains(SchemaKey::Id(2)));
        assert!(!copy.is_loaded());
    }
}
