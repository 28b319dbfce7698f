//! Empty files in a partition's directory that keep what was found about its damage, so that a restart does not forget it.
//!
//! The facts are in the names. So they need no block of a full disk, cannot be torn, and cost a start no read.

pub(crate) mod log_start;
pub(super) mod purge;
pub(crate) mod truncations;

use std::ops::Range;

use purge::Purge;
use truncations::TruncationNotes;
use types::Offset;

pub(crate) const HAS_GAPS: &str = "ringlog-has-gaps";
pub(crate) const TORN: &str = "ringlog-torn-tail";
pub(crate) const SEAMLESS_FROM: &str = "ringlog-seamless-from-";
pub(crate) const REFETCH: &str = "ringlog-refetch-";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct FlagFiles {
    /// The gaps in the offsets are no damage, although the topic is not compacted.
    pub(crate) has_gaps: bool,
    pub(crate) purges: Vec<Purge>,
    /// See [`super::seamless`].
    pub(crate) seamless_from: Option<Offset>,
    pub(crate) truncations: TruncationNotes,
    pub(crate) is_torn: bool,
    pub(crate) refetch: Option<Range<Offset>>,
}

impl FlagFiles {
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

/// Parses `<from>-<below>`.
fn parse_offsets(text: &str) -> Option<Range<Offset>> {
    let (from, below) = text.split_once('-')?;
    let offsets = Offset(from.parse().ok()?)..Offset(below.parse().ok()?);
    (!offsets.is_empty()).then_some(offsets)
}
