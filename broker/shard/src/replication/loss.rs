//! Compares a log that was just opened with what the broker remembers of it.

use std::ops::Range;

use engine::log::Log;
use engine::planted::{self, Bug};
use engine::recovery::RecoveryReport;
use node::log_dirs::LastState;
use types::{LeaderEpoch, Offset};

/// Records that a log lacks or has wrong, so that it must not lead.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loss {
    pub offsets: Range<Offset>,
    /// The records from here on have wrong offsets or epochs.
    pub(super) untrusted_from: Option<Offset>,
    /// The offsets of segments that have vanished before the last one.
    pub(super) missing: Option<Range<Offset>>,
    /// The records below were committed.
    pub(super) high_watermark: Option<Offset>,
    /// The partition's epoch when the loss was found.
    pub(super) leader_epoch: LeaderEpoch,
}

impl Loss {
    pub fn find(
        log: &Log,
        report: &RecoveryReport,
        last: &LastState,
        leader_epoch: LeaderEpoch,
    ) -> Option<Loss> {
        let end = log.end_offset();
        let remembered = [report.synced, last.high_watermark, last.end.map(|(end, _)| end)];
        let remembered = remembered.into_iter().max().flatten();
        let lost_end = remembered
            .filter(|remembered| *remembered > end)
            .map(|remembered| end..remembered)
            .filter(|lacking| !report.interrupted.explain(lacking));

        // Without another replica nothing is gained by doubts.
        let gap = report
            .first_gap
            .or(last.replay.first_gap)
            .filter(|_| log.expects_no_gaps());
        let is_epoch_ahead = log.is_replicated() && log.latest_epoch() > Some(leader_epoch);
        let epoch_ahead = log.latest_epoch_start().filter(|_| is_epoch_ahead);
        let untrusted_from = gap
            .into_iter()
            .chain(epoch_ahead)
            .min()
            .filter(|from| *from < end);
        let missing = span([report.missing.clone(), log.pending_refetch()]).filter(|_| log.is_replicated());

        let untrusted = untrusted_from.map(|from| from..end);
        let offsets = span([lost_end, untrusted, missing.clone()])?;
        (!planted::is(Bug::ShortLogTrusted)).then_some(Loss {
            offsets,
            untrusted_from,
            missing,
            high_watermark: last.high_watermark,
            leader_epoch,
        })
    }

    /// The offsets that a later opening of the log would not miss by itself.
    pub fn to_refetch(&self) -> Option<Range<Offset>> {
        let untrusted = self.untrusted_from.map(|from| from..self.offsets.end);
        span([untrusted, self.missing.clone()])
    }

    /// The committed offsets that the log of the next leaders lacks, too. Ask once the replica has caught up with them.
    pub(super) fn not_recovered(&self, log: &Log) -> Option<Range<Offset>> {
        let history = log.offset_for_leader_epoch(self.leader_epoch);
        let kept_end = history.map_or(log.end_offset(), |(_, end)| end);
        let lost = kept_end..self.high_watermark?;
        (!lost.is_empty() && lost.end > log.start_offset()).then_some(lost)
    }
}

/// The smallest range that covers all.
fn span(ranges: impl IntoIterator<Item = Option<Range<Offset>>>) -> Option<Range<Offset>> {
    let ranges = ranges.into_iter().flatten();
    ranges.reduce(|one, other| one.start.min(other.start)..one.end.max(other.end))
}
