//! Notes: small facts of a link that outlive a change of the controller.

use std::collections::{BTreeMap, BTreeSet};

use types::{ErrorCode, LeanCollect, UuidText};
use uuid::Uuid;

use super::draft::{Draft, invalid};
use super::state::{self, ENDS, NOTES, STOPS, mirror_notes};
use crate::controller::configs::VALUE_BYTES_MAX;
use crate::controller::error::ApiError;
use crate::image::ClusterImage;
use crate::record::Record;

/// The longest value of a note.
pub const NOTE_BYTES_MAX: usize = VALUE_BYTES_MAX;
/// The key becomes a part of a config's name, which has the same limit as a value.
const KEY_BYTES_MAX: usize = VALUE_BYTES_MAX - 256;
/// The limits of one link, without its stops and ends. Guesses: every broker copies all notes when one of them changes.
const NOTES_MAX: usize = 50_000;
const TOTAL_BYTES_MAX: usize = 16 << 20;

impl Draft<'_> {
    /// Sets all notes or none. If a key occurs twice, its last value counts.
    pub(super) fn set_notes(&mut self, notes: Vec<(String, Option<String>)>) -> Result<(), ApiError> {
        let notes: BTreeMap<String, Option<String>> = notes.into_iter().lean_collect();
        let existing = mirror_notes(self.image, &self.link.name, "").filter(|(key, _)| !is_reserved(key));
        let mut after: BTreeMap<&str, &str> = existing.lean_collect();
        for (key, value) in &notes {
            if is_reserved(key) || key.is_empty() || key.len() > KEY_BYTES_MAX {
                return Err(invalid(format!(
                    "The key of a note must have 1 to {KEY_BYTES_MAX} bytes, and must not begin with {STOPS} or {ENDS}"
                )));
            }
            match value {
                Some(value) if value.len() > NOTE_BYTES_MAX => {
                    return Err(invalid(format!(
                        "A note may have at most {NOTE_BYTES_MAX} bytes."
                    )));
                }
                Some(value) => after.insert(key.as_str(), value.as_str()),
                None => after.remove(key.as_str()),
            };
        }
        let bytes: usize = after.iter().map(|(key, value)| key.len() + value.len()).sum();
        if after.len() > NOTES_MAX || bytes > TOTAL_BYTES_MAX {
            let message =
                format!("A link may have at most {NOTES_MAX} notes with {TOTAL_BYTES_MAX} bytes in all.");
            return Err(ApiError::new(ErrorCode::PolicyViolation, message));
        }
        for (key, value) in notes {
            self.set_note(&key, value);
        }
        Ok(())
    }
}

fn is_reserved(key: &str) -> bool {
    key.starts_with(STOPS) || key.starts_with(ENDS)
}

/// Removes the notes about deleted topics. The key of such a note has the topic's id between dots, or after its last dot.
pub(in crate::controller) fn forget_topics(deleted: &BTreeSet<Uuid>, image: &ClusterImage) -> Vec<Record> {
    let is_deleted = |part: &str| {
        let id = UuidText::parse(part).or_else(|| Uuid::try_parse(part).ok());
        id.is_some_and(|id| deleted.contains(&id))
    };
    let notes = state::entries(image, NOTES).filter(|(name, _)| name.split('.').any(is_deleted));
    notes
        .map(|(name, _)| state::record(&format!("{NOTES}{name}"), None))
        .collect()
}
