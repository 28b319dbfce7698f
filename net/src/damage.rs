//! The answer to the [question](crate::activity::Question) about damaged replicas. Fields that a broker of another version lacks have
//! their default.

use serde::{Deserialize, Serialize};

/// Offsets that a replica has lost on its disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MissingOffsets {
    pub topic: String,
    pub partition: i32,
    pub first_offset: i64,
    /// After a crash, later records may be missing, too.
    pub last_offset: i64,
    /// No other replica has supplied the records. Otherwise the repair is under way.
    pub is_lost: bool,
}
