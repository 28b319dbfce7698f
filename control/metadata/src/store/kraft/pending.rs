//! Appends that wait to be committed.

use reactor::oneshot;
use types::{ControllerEpoch, Offset};

use crate::quorum::Core;
use crate::store::error::AppendError;
use crate::store::meta_log::Appended;

pub(super) struct PendingAppend {
    pub(super) appended: Appended,
    pub(super) epoch: ControllerEpoch,
    pub(super) answer: oneshot::Sender<Result<Appended, AppendError>>,
}

/// The result of an append, derived from the committed records.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum AppendOutcome {
    Open,
    Committed,
    /// A record of this later epoch is committed at or before its offset, so it will never be committed.
    Never(ControllerEpoch),
    /// A snapshot has replaced the records that would show the result.
    Unknown,
}

/// Losing leadership does not decide the result, because the successor may have the batch. The first
/// committed record of a later epoch does, since epochs ascend along the log.
pub(super) fn append_outcome(
    core: &Core,
    committed: Offset,
    appended: Appended,
    epoch: ControllerEpoch,
) -> AppendOutcome {
    let log = core.log();
    if appended.base_offset < log.start_offset() && appended.last_offset < committed {
        return AppendOutcome::Unknown;
    }
    if appended.last_offset < committed {
        return match log.epoch_at(appended.base_offset) {
            Some(found) if found == epoch => AppendOutcome::Committed,
            Some(found) => AppendOutcome::Never(found),
            None => AppendOutcome::Unknown,
        };
    }
    let last_committed = log.epoch_before(committed);
    if committed > Offset::ZERO && last_committed > epoch {
        return AppendOutcome::Never(last_committed);
    }
    AppendOutcome::Open
}
