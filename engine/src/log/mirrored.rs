//! The log of a mirror's leader. It takes the batches of another cluster, and has no leader epoch of its own until its promotion.

use std::io;

use bytes::BytesMut;

use super::handle::Log;
use crate::batch::{self, Batch};
use crate::log::write::append::{AppendError, Appended, FollowerAppendError};
use types::{LeaderEpoch, ProducerEpoch, ProducerId, Timestamp};

impl Log {
    /// Appends one batch of the source, as [`Log::append_as_follower`] does. Its epoch must be below `own_epoch`, the partition's
    /// leader epoch. Otherwise the first epoch after the promotion might not be the highest.
    ///
    /// A batch without an epoch gets the latest one of the log, because followers need an epoch to find a divergence.
    pub fn append_mirrored(
        &self,
        mut batch: BytesMut,
        own_epoch: LeaderEpoch,
        now: Timestamp,
    ) -> Result<Appended, FollowerAppendError> {
        let parsed = Batch::only(&batch)?;
        let (base_offset, found) = (parsed.base_offset(), parsed.leader_epoch());
        self.check_epoch_withdrawn()?;
        let epoch = match found.is_some() {
            true => found,
            false => self.latest_epoch().unwrap_or(LeaderEpoch(0)),
        };
        if epoch >= own_epoch {
            return Err(FollowerAppendError::Append(AppendError::EpochAhead {
                partition: self.partition(),
                offset: base_offset,
                own: own_epoch,
                found: epoch,
            }));
        }
        batch::assign(&mut batch, base_offset, epoch);
        let has_gap = base_offset > self.end_offset();
        let appended = self.append_as_follower(batch, now)?;
        // The source's topic was compacted in the past.
        if has_gap && self.expects_no_gaps() {
            self.accept_gaps();
        }
        Ok(appended)
    }

    /// Removes the latest epoch if it has no record. The source's next batch may have a lower epoch, and would be stale.
    pub fn withdraw_empty_epoch(&self) {
        {
            let mut state = self.state_mut();
            let end_offset = state.end_offset();
            if !state.epochs.truncate_from_end(end_offset) {
                return;
            }
            state.flush.epoch_withdrawn();
        }
        self.request_flush();
    }

    /// Fails until the disk has forgotten a withdrawn epoch. A start after a crash would assign the next records to that epoch.
    fn check_epoch_withdrawn(&self) -> Result<(), AppendError> {
        {
            let mut state = self.state_mut();
            state.check_online()?;
            if !state.flush.may_have_withdrawn_epoch() {
                return Ok(());
            }
        }
        self.request_flush();
        let pending = io::ErrorKind::Interrupted.into();
        Err(self.state().refused("write leader epochs", pending))
    }

    pub fn has_open_transactions(&self) -> bool {
        self.state().producers.has_open_transactions()
    }

    /// The producers whose open transactions have no record in `epoch` or a later one, oldest first.
    pub fn transactions_before(&self, epoch: LeaderEpoch) -> Vec<(ProducerId, ProducerEpoch)> {
        let state = self.state();
        let offset = state.epochs.start_of(epoch, state.end_offset());
        state.producers.open_before(offset)
    }
}
