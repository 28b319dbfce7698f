//! The records of one decision.

use std::collections::BTreeMap;

use types::LeanCollect;

use super::call::{Answer, Reply};
use crate::error::Code;
use crate::limits::MAX_BATCH_BYTES;
use crate::outcome::{Action, Change};
use crate::planted::{self, Bug};
use crate::record::{Key, Record, value};
use crate::state::{Context, State};

pub(super) struct Batch<'a> {
    state: &'a State,
    records: Vec<Record>,
    /// Whether a tombstone hits a version that has the highest id of its context.
    drops_highest_id: bool,
}

/// The most that a record's lengths, offset, time and attributes take in a batch.
const RECORD_FRAMING_BYTES: usize = 16;

impl<'a> Batch<'a> {
    pub fn new(state: &'a State) -> Batch<'a> {
        Batch {
            state,
            records: Vec::new(),
            drops_highest_id: false,
        }
    }

    pub fn put(&mut self, key: &Key, value: Vec<u8>) {
        self.prepare(key);
        self.records.push(Record {
            key: key.to_bytes(),
            value: Some(value),
        });
    }

    /// Writes a tombstone for every spelling of the key. A spelling without one would come back after compaction.
    pub fn delete(&mut self, key: &Key) {
        self.prepare(key);
        if let Key::Schema(subject, number) = key
            && let Some(version) = self.state.version(subject, *number)
            && let Some(context) = self.state.context(self.state.context_name(version.schema))
        {
            self.drops_highest_id |= version.schema.id == context.highest_id;
        }
        let spellings = self
            .state
            .spellings_of(key)
            .map(<[u8]>::to_vec)
            .chain([key.to_bytes()]);
        self.records
            .extend(spellings.map(|key| Record { key, value: None }));
    }

    /// Adds the records to the answer.
    pub fn finish(mut self, reply: Reply, action: Action, subject: &str, details: String) -> Answer {
        if let Some(record) = self.highest_ids() {
            self.records.insert(0, record);
        }
        let length = |record: &Record| {
            RECORD_FRAMING_BYTES + record.key.len() + record.value.as_ref().map_or(0, Vec::len)
        };
        let bytes: usize = self.records.iter().map(length).sum();
        if bytes > MAX_BATCH_BYTES {
            let advice = if self.records.len() > 100 {
                ": delete some versions one by one first"
            } else {
                ""
            };
            return Err(Code::TooLarge.because(format!(
                "The change takes {bytes} bytes in the topic _schemas, and the limit is {MAX_BATCH_BYTES}{advice}"
            )));
        }
        let subject = (!subject.is_empty()).then(|| subject.to_owned());
        Ok(Reply {
            records: self.records,
            change: Some(Change {
                action,
                subject,
                details,
            }),
            ..reply
        })
    }

    /// Versions that `CLEAR_SUBJECT` has removed stay away only while the old `DELETE_SUBJECT` record marks them. So they get their
    /// tombstones before that record is replaced.
    fn prepare(&mut self, key: &Key) {
        if let Key::DeleteSubject(subject) = key {
            for number in self.state.cleared_versions(subject) {
                self.delete(&Key::Schema(subject.clone(), number));
            }
        }
    }

    /// Without this record: the newest schema is deleted, compaction removes it, a broker loads the topic, and the next schema gets an
    /// id that old records carry. Another server may have deleted that schema, so every write looks for such an id.
    fn highest_ids(&self) -> Option<Record> {
        let is_at_risk = |context: &Context| {
            context.highest_id > context.stored_highest_id
                && (self.drops_highest_id || self.state.schema(&context.name, context.highest_id).is_none())
        };
        let is_planted = planted::is(Bug::HighestIdNotStored) || planted::is(Bug::HardDeleteForgetsHighestId);
        if is_planted || !self.state.contexts().any(is_at_risk) {
            return None;
        }
        let used = self.state.contexts().filter(|context| context.highest_id > 0);
        let ids: BTreeMap<&str, i32> = used
            .map(|context| (&*context.name, context.highest_id))
            .lean_collect();
        Some(Record {
            key: Key::HighestIds.to_bytes(),
            value: Some(value::write_highest_ids(&ids, self.state.id_skip.as_ref())),
        })
    }
}
