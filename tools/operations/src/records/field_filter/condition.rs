//! One condition of a filter: it finds the values that its path names in a record, and compares them.

use engine::batch::Record;

use super::comparison::Comparison;
use super::path::FieldPath;
use crate::schema::DecodedRecord;

#[derive(Debug, Clone)]
pub struct Condition {
    pub path: FieldPath,
    comparison: Comparison,
    sense: Sense,
}

/// How many of the values at the path must pass the comparison.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sense {
    Any,
    None,
}

impl Condition {
    pub fn new(path: FieldPath, comparison: Comparison, sense: Sense) -> Condition {
        Condition {
            path,
            comparison,
            sense,
        }
    }

    /// A record without fields meets no condition on a field, and no negated one.
    pub fn holds_for(&self, record: &Record<'_>, decoded: &DecodedRecord) -> bool {
        let has_passed = self
            .path
            .any(record, decoded, &|leaf| self.comparison.holds_for(leaf));
        has_passed == Some(self.sense == Sense::Any)
    }

    /// False if no record among these bytes can meet the condition without a schema.
    pub fn may_hold_in(&self, records: &[u8]) -> bool {
        self.sense == Sense::None || self.comparison.may_hold_in(records)
    }
}
