//! Skips ids after a mirror of `_schemas` has failed over.
//!
//! Timeline otherwise: the source gives a schema the id 18, and a producer uses it. The record is mirrored, and the schema is not. After
//! the failover another schema gets the id 18, and consumers decode the record with it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use types::LeanCollect;

use crate::record::{Key, Record, value};
use crate::state::State;

/// A guess: far more schemas than a registry gets while its mirror lags, and room for 20,000 failovers.
const SKIPPED_IDS: i32 = 100_000;

/// The last skip. It is stored with the highest ids, so compaction keeps or removes both together.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct IdSkip {
    failover: String,
    /// A context that this log lacks may have had ids up to this one.
    floor: i32,
}

impl State {
    /// The record that skips the ids that the source may have given. `None`: the log has it for the failover with this name.
    pub fn skip_ids(&self, failover: &str) -> Option<Record> {
        if self
            .id_skip
            .as_ref()
            .is_some_and(|skip| skip.failover == failover)
        {
            return None;
        }
        let names = self.contexts().map(|context| &*context.name);
        let ids: BTreeMap<&str, i32> = names
            .map(|name| (name, skipped(self.highest_taken_id(name))))
            .lean_collect();
        let skip = IdSkip {
            failover: failover.to_owned(),
            floor: skipped(self.id_floor()),
        };
        Some(Record {
            key: Key::HighestIds.to_bytes(),
            value: Some(value::write_highest_ids(&ids, Some(&skip))),
        })
    }

    /// The next new schema of the context gets the id after this one.
    pub(crate) fn highest_taken_id(&self, context: &str) -> i32 {
        let highest = self.context(context).map_or(0, |context| context.highest_id);
        highest.max(self.id_floor())
    }

    fn id_floor(&self) -> i32 {
        self.id_skip.as_ref().map_or(0, |skip| skip.floor.max(0))
    }
}

/// Leaves half of the remaining ids, if an import has come close to the last one.
fn skipped(highest: i32) -> i32 {
    highest + SKIPPED_IDS.min((i32::MAX - highest) / 2)
}
