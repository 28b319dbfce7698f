//! Empty files in a partition's directory that keep facts about its damage, its purges and its truncations for the next start.
//!
//! The facts are in the names. So they need no block of a full disk, cannot be torn, and cost a start no read.

pub(crate) mod log_start;
pub(super) mod purge;
pub(crate) mod truncations;

use std::collections::BTreeSet;
use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use reactor::{File, OpenMode, disk};

use purge::Purge;
use truncations::TruncationNotes;
use types::Offset;

const HAS_GAPS: &str = "ringlog-has-gaps";
const TORN: &str = "ringlog-torn-tail";
const SEAMLESS_FROM: &str = "ringlog-seamless-from-";
const REFETCH: &str = "ringlog-refetch-";
const SKIPPED: &str = "ringlog-skipped-";
/// Releases up to 0.7.0 remove each `*.tmp` when they open a log. So the file exists only if none of them has removed a segment since.
pub(super) const START_VOUCHED: &str = "ringlog-start-vouched.tmp";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct FlagFiles {
    /// The gaps in the offsets are no damage, although the topic is not compacted.
    has_gaps: bool,
    purges: Vec<Purge>,
    /// A batch ends at each base offset from this one on.
    seamless_from: Option<Offset>,
    /// No segment from the offset of `ringlog-log-start-*` on was removed on purpose.
    is_start_vouched: bool,
    pub(super) truncations: TruncationNotes,
    is_torn: bool,
    refetch: Option<Range<Offset>>,
    /// The segments whose damage has hidden batches from the producers and the transaction indexes.
    skipped: BTreeSet<Offset>,
}

impl FlagFiles {
    /// Returns whether the file is a flag file.
    pub(crate) fn read_name(&mut self, name: &str) -> bool {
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
        if let Some(base_offset) = name.strip_prefix(SKIPPED).and_then(|base| base.parse().ok()) {
            self.skipped.insert(Offset(base_offset));
            return true;
        }
        match (name, name.strip_prefix(REFETCH).and_then(parse_offsets)) {
            (HAS_GAPS, _) => self.has_gaps = true,
            (TORN, _) => self.is_torn = true,
            (START_VOUCHED, _) => self.is_start_vouched = true,
            (_, Some(offsets)) => self.refetch = Some(offsets),
            (_, None) => return self.truncations.read_name(name),
        }
        true
    }

    pub(crate) fn has_gaps(&self) -> bool {
        self.has_gaps
    }

    pub(crate) fn note_gaps(&mut self, dir: &Path) {
        self.has_gaps = true;
        set_flag(dir, HAS_GAPS, true);
    }

    pub(crate) fn seamless_from(&self) -> Option<Offset> {
        self.seamless_from
    }

    pub(crate) fn note_seamless_from(&mut self, dir: &Path, from: Offset) {
        set_flag(dir, &format!("{SEAMLESS_FROM}{from}"), true);
        if let Some(before) = self.seamless_from.replace(from) {
            set_flag(dir, &format!("{SEAMLESS_FROM}{before}"), false);
        }
    }

    pub(crate) fn is_start_vouched(&self) -> bool {
        self.is_start_vouched
    }

    pub(crate) fn note_start_vouched(&mut self, dir: &Path) {
        if !std::mem::replace(&mut self.is_start_vouched, true) {
            set_flag(dir, START_VOUCHED, true);
        }
    }

    pub(crate) fn is_torn(&self) -> bool {
        self.is_torn
    }

    pub(crate) fn note_torn(&mut self, dir: &Path, is_torn: bool) {
        if std::mem::replace(&mut self.is_torn, is_torn) != is_torn {
            set_flag(dir, TORN, is_torn);
        }
    }

    pub(crate) fn refetch(&self) -> Option<Range<Offset>> {
        self.refetch.clone()
    }

    /// Returns whether the files have changed.
    pub(crate) fn note_refetch(&mut self, dir: &Path, offsets: Option<Range<Offset>>) -> bool {
        let before = std::mem::replace(&mut self.refetch, offsets.clone());
        if before == offsets {
            return false;
        }
        for (offsets, exists) in [(offsets, true), (before, false)] {
            if let Some(Range { start, end }) = offsets {
                set_flag(dir, &format!("{REFETCH}{start}-{end}"), exists);
            }
        }
        true
    }

    pub(crate) fn skipped(&self) -> &BTreeSet<Offset> {
        &self.skipped
    }

    pub(crate) fn note_skipped(&mut self, dir: &Path, base_offset: Offset, is_skipped: bool) {
        let has_changed = match is_skipped {
            true => self.skipped.insert(base_offset),
            false => self.skipped.remove(&base_offset),
        };
        if has_changed {
            set_flag(dir, &format!("{SKIPPED}{base_offset}"), is_skipped);
        }
    }

    pub(crate) fn take_truncations(&mut self) -> TruncationNotes {
        std::mem::take(&mut self.truncations)
    }

    /// A crash can leave several files, in an unknown order. Together they count as a new purge.
    #[inline]
    pub(crate) fn last_purge(&self) -> Option<Purge> {
        let purges = self.purges.iter().copied();
        purges.reduce(|one, other| Purge {
            below: one.below.max(other.below),
            id: one.id.wrapping_add(other.id),
        })
    }

    /// Call it after [`Purge::store`], for a compaction of this log. Its offset is not below those of earlier purges.
    pub(crate) fn replace_purge(&mut self, dir: &Path, purge: Purge) {
        for earlier in std::mem::replace(&mut self.purges, vec![purge]) {
            if earlier != purge {
                // A file that stays costs at most one needless copy.
                let _best_effort = disk::remove_file(&earlier.path(dir));
            }
        }
    }

    /// The blocking work that stores a leader's purge in place of all earlier ones. Call [`Self::note_purge`] when it has succeeded.
    pub(crate) fn purge_writer(
        &self,
        dir: Arc<Path>,
        purge: Purge,
    ) -> impl FnOnce() -> io::Result<()> + use<> {
        let earlier = self.purges.clone();
        move || {
            purge.store(&dir)?;
            for earlier in earlier.into_iter().filter(|earlier| *earlier != purge) {
                disk::remove_if_present(&earlier.path(&dir))?;
            }
            disk::sync_dir(&dir)
        }
    }

    pub(crate) fn note_purge(&mut self, purge: Purge) {
        self.purges = vec![purge];
    }
}

/// Parses `<from>-<below>`.
fn parse_offsets(text: &str) -> Option<Range<Offset>> {
    let (from, below) = text.split_once('-')?;
    let offsets = Offset(from.parse().ok()?)..Offset(below.parse().ok()?);
    (!offsets.is_empty()).then_some(offsets)
}

/// Does not sync the directory. A flag that cannot be written holds until the log closes.
fn set_flag(dir: &Path, name: &str, exists: bool) {
    let path = dir.join(name);
    let done = match exists {
        true => File::open(&path, OpenMode::Create).map(drop),
        false => disk::remove_file(&path),
    };
    if let Some(error) = done.err().filter(|error| error.kind() != io::ErrorKind::NotFound) {
        tracing::warn!(path = %path.display(), %error, "cannot change a note about damage");
    }
}
