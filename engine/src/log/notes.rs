//! Empty files in a partition's directory that keep what was found about its damage, so that a restart does not forget it.
//!
//! The facts are in the names. So they need no block of a full disk, cannot be torn, and cost a start no read.

use std::io;
use std::ops::Range;

use reactor::{File, OpenMode, disk};

use super::handle::Log;
use super::purge::Purge;
use super::state::State;
use super::truncation_notes::TruncationNotes;
use types::Offset;

const HAS_GAPS: &str = "ringlog-has-gaps";
const TORN: &str = "ringlog-torn-tail";
const SEAMLESS_FROM: &str = "ringlog-seamless-from-";
const REFETCH: &str = "ringlog-refetch-";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Notes {
    /// The gaps in the offsets are no damage, although the topic is not compacted.
    pub(super) has_gaps: bool,
    pub(super) purges: Vec<Purge>,
    /// See [`super::seamless`].
    pub(super) seamless_from: Option<Offset>,
    pub(super) truncations: TruncationNotes,
    is_torn: bool,
    refetch: Option<Range<Offset>>,
}

impl Notes {
    /// Returns whether the file is a note.
    pub(super) fn read_name(&mut self, name: &str) -> bool {
        if let Some(purge) = Purge::parse(name) {
            self.purges.push(purge);
            return true;
        }
        if let Some(from) = name
            .strip_prefix(SEAMLESS_FROM)
            .and_then(|from| from.parse().ok())
        {
            // A crash may leave two of them. The higher one claims less.
            self.seamless_from = self.seamless_from.max(Some(Offset(from)));
            return true;
        }
        match (name, name.strip_prefix(REFETCH).and_then(parse_offsets)) {
            (HAS_GAPS, _) => self.has_gaps = true,
            (TORN, _) => self.is_torn = true,
            (_, Some(offsets)) => self.refetch = Some(offsets),
            (_, None) => return self.truncations.read_name(name),
        }
        true
    }
}

impl Log {
    /// Whether recovery has truncated bytes that may have been acknowledged records, and the replica was not in sync since.
    pub fn is_torn(&self) -> bool {
        self.inner.state.borrow().integrity.notes.is_torn
    }

    pub fn set_torn(&self, is_torn: bool) {
        let mut state = self.inner.state.borrow_mut();
        if std::mem::replace(&mut state.integrity.notes.is_torn, is_torn) != is_torn {
            state.set_note(TORN, is_torn);
        }
    }

    /// Offsets that the log lacks or has wrong, although neither its end nor a quarantine shows that.
    pub fn pending_refetch(&self) -> Option<Range<Offset>> {
        self.inner.state.borrow().integrity.notes.refetch.clone()
    }

    /// The change is on stable storage when the future resolves, unless the disk refuses it.
    pub async fn set_pending_refetch(&self, offsets: Option<Range<Offset>>) {
        let dir = {
            let mut state = self.inner.state.borrow_mut();
            let before = std::mem::replace(&mut state.integrity.notes.refetch, offsets.clone());
            if before == offsets {
                return;
            }
            for (offsets, exists) in [(offsets, true), (before, false)] {
                if let Some(Range { start, end }) = offsets {
                    state.set_note(&format!("{REFETCH}{start}-{end}"), exists);
                }
            }
            state.dir.clone()
        };
        if let Err(error) = reactor::background(move || disk::sync_dir(&dir)).await {
            self.inner.state.borrow_mut().refuse("sync directory", error);
        }
    }
}

impl State {
    pub(super) fn note_gaps(&mut self) {
        self.integrity.notes.has_gaps = true;
        self.set_note(HAS_GAPS, true);
    }

    pub(super) fn note_seamless_from(&mut self, from: Offset) {
        self.set_note(&format!("{SEAMLESS_FROM}{from}"), true);
        if let Some(before) = self.integrity.notes.seamless_from.replace(from) {
            self.set_note(&format!("{SEAMLESS_FROM}{before}"), false);
        }
    }

    /// Does not sync the directory. A note that cannot be written holds until the log closes.
    fn set_note(&self, name: &str, exists: bool) {
        let path = self.dir.join(name);
        let done = match exists {
            true => File::open(&path, OpenMode::Create).map(drop),
            false => disk::remove_file(&path),
        };
        if let Some(error) = done.err().filter(|error| error.kind() != io::ErrorKind::NotFound) {
            tracing::warn!(path = %path.display(), %error, "cannot change a note about damage");
        }
    }
}

/// Parses `<from>-<below>`.
pub(super) fn parse_offsets(text: &str) -> Option<Range<Offset>> {
    let (from, below) = text.split_once('-')?;
    let offsets = Offset(from.parse().ok()?)..Offset(below.parse().ok()?);
    (!offsets.is_empty()).then_some(offsets)
}
