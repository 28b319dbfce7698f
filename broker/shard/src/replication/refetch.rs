//! Replaces the damaged records of a follower by those of its leader.
//!
//! A bad range is overwritten in place if the leader has the same batches. Otherwise the log is truncated before the damage, and
//! replication fetches the rest. The truncated records may be the last intact copy, so the leader must first show that it can
//! read the damaged offset. `super::last_copy` protects the other records.

use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use engine::batch::Batches;
use engine::log::DiskFault;
use engine::upkeep::{Patch, PatchProgress};
use net::fetch::{ReplicaFetchPartition, to_i32};
use types::{BrokerId, ErrorCode, LeaderEpoch, Offset};

use super::leader_session::{FetchError, LeaderLink, Purpose};
use super::loss::Loss;
use super::repair::{self, Change, RepairError};
use crate::partition::{Busy, Partition};
use crate::shard::Shard;

/// How often to check whether compaction or the scrubber still uses the log.
const BUSY_CHECK_EVERY: Duration = Duration::from_millis(10);

#[derive(Debug, thiserror::Error)]
pub enum RefetchError {
    #[error("{0}")]
    Fetch(#[from] FetchError),
    #[error("the same records are damaged on the leader")]
    LeaderDamaged,
    #[error("the leader has sent no records")]
    NoRecords,
    #[error("the partition has a new leader epoch")]
    Superseded,
    #[error("{0}")]
    Disk(#[from] DiskFault),
    #[error("{0}")]
    Truncate(#[from] RepairError),
    #[error("cannot save the records that the leader cannot read: {0}")]
    Save(std::io::Error),
}

/// The leader's response to a fetch at one offset.
pub(super) enum Answer {
    Records(Bytes),
    /// The leader's local log begins behind the offset, or has no committed record there.
    Nothing,
}

/// One attempt, with the leader of one epoch.
pub(super) struct Refetch<'a> {
    pub(super) shard: &'a Rc<Shard>,
    pub(super) partition: &'a Rc<Partition>,
    leader: BrokerId,
    pub(super) epoch: LeaderEpoch,
    purpose: Purpose,
    link: Option<LeaderLink>,
    /// The log start and the high watermark of the leader's last response.
    pub(super) leader_log_start: Option<Offset>,
    pub(super) leader_high_watermark: Offset,
}

impl<'a> Refetch<'a> {
    pub(super) fn new(
        shard: &'a Rc<Shard>,
        partition: &'a Rc<Partition>,
        leader: BrokerId,
        epoch: LeaderEpoch,
    ) -> Self {
        Refetch {
            shard,
            partition,
            leader,
            epoch,
            purpose: Purpose::Repair,
            link: None,
            leader_log_start: None,
            leader_high_watermark: Offset::NONE,
        }
    }

    /// Any replica takes the place of the leader. Its answers must cause no truncation.
    pub(super) fn for_salvage(
        shard: &'a Rc<Shard>,
        partition: &'a Rc<Partition>,
        replica: BrokerId,
        epoch: LeaderEpoch,
    ) -> Self {
        Refetch {
            purpose: Purpose::Salvage,
            ..Refetch::new(shard, partition, replica, epoch)
        }
    }

    /// Afterwards the log is a prefix of the leader's, apart from records that the leader has deleted or never committed.
    pub(super) async fn run(mut self, loss: Option<&Loss>) -> Result<(), RefetchError> {
        let (partition, log) = (self.partition, &self.partition.log);
        if let Some(from) = loss
            .and_then(|loss| loss.untrusted_from)
            .filter(|from| *from < log.end_offset())
        {
            self.truncate(from).await?;
        }
        let missing = loss.and_then(|loss| loss.missing.clone());
        if missing.is_none() && log.first_flaw().is_none() {
            return Ok(());
        }
        let shard = self.shard;
        let _turn = shard.replication.damaged.refetch_turn.reserve(1).await;
        log.keep_bad_ranges().await;
        if let Some(missing) = missing {
            self.fetch_again(missing).await?;
        }
        let mut last_patched = None;
        while let Some(flaw) = log.first_flaw() {
            partition.mark_used();
            // Damage that is back after its patch lies in a bad sector. Other blocks take the records after a truncation.
            let is_back = last_patched.replace(flaw.offsets().start) == Some(flaw.offsets().start);
            let is_patched = match log.begin_patch().filter(|_| !is_back) {
                Some(patch) => self.patch(patch).await?,
                None => false,
            };
            if !is_patched {
                return self.fetch_again(flaw.offsets()).await;
            }
        }
        Ok(())
    }

    /// Waits until no other task uses the log.
    pub(super) async fn await_log(&self) -> Busy<'a> {
        while self.partition.is_busy() {
            reactor::sleep(BUSY_CHECK_EVERY).await;
        }
        self.partition.mark_busy()
    }

    /// Returns whether the leader's batches have filled the range.
    pub(super) async fn patch(&mut self, mut patch: Patch) -> Result<bool, RefetchError> {
        let partition = self.partition;
        let _busy = self.await_log().await;
        loop {
            let Answer::Records(records) = self.fetch(patch.next_offset()).await? else {
                return Ok(false);
            };
            match partition.log.write_patch(&mut patch, records).await? {
                PatchProgress::Incomplete => {}
                PatchProgress::Complete => return Ok(true),
                PatchProgress::Mismatch => return Ok(false),
            }
        }
    }

    /// Truncates the log before these offsets, unless the leader has deleted them.
    async fn fetch_again(&mut self, offsets: Range<Offset>) -> Result<(), RefetchError> {
        self.fetch(offsets.start).await?;
        match self.leader_log_start {
            // The log start of this replica follows with its next fetch.
            Some(start) if start >= offsets.end => Ok(()),
            _ => self.truncate(offsets.start).await,
        }
    }

    /// Removes the segment that has `from`, and all later ones.
    async fn truncate(&mut self, from: Offset) -> Result<(), RefetchError> {
        let log = &self.partition.log;
        let to = log.segment_start(from);
        // The leader may have removed a tombstone whose earlier value this log would keep.
        let is_compacted = self.partition.config().cleanup_policy.compact && log.cleaned_offset() > Some(to);
        let starts_over = from.min(to) < log.local_start_offset() || is_compacted;
        let change = if starts_over {
            let start = log.start_offset();
            Change::StartOverAt(
                self.leader_log_start
                    .map_or(start, |leaders| leaders.max(from).min(start)),
            )
        } else {
            Change::TruncateTo(to)
        };
        self.keep_last_copy(if starts_over { log.start_offset() } else { to })
            .await?;
        repair::apply(self.shard, self.partition, self.epoch, change).await?;
        // That does nothing in another epoch.
        match log.end_offset() <= to.max(log.start_offset()) {
            true => Ok(()),
            false => Err(RefetchError::Superseded),
        }
    }

    /// Fails unless the first batch is valid. Returns the valid ones.
    pub(super) async fn fetch(&mut self, offset: Offset) -> Result<Answer, RefetchError> {
        let max_bytes = to_i32(self.shard.node.config.replication.fetch_max_bytes);
        let mut wanted = ReplicaFetchPartition {
            partition: self.partition.id,
            leader_epoch: self.epoch.0,
            fetch_offset: offset.0,
            last_fetched_epoch: LeaderEpoch::NONE.0,
            log_start_offset: offset.0,
            max_bytes,
        };
        let link = match &mut self.link {
            Some(link) => link,
            none => none.insert(LeaderLink::connect(self.shard, self.leader, self.purpose).await?),
        };
        let fetched = link.fetch_once(wanted).await?.ok_or(RefetchError::NoRecords)?;
        self.leader_log_start = Some(Offset(fetched.log_start_offset)).filter(|start| start.is_some());
        self.leader_high_watermark = Offset(fetched.high_watermark);
        match fetched.error {
            ErrorCode::None if !fetched.records.is_empty() => {}
            ErrorCode::None if fetched.high_watermark > offset.0 => return Err(RefetchError::NoRecords),
            ErrorCode::None | ErrorCode::OffsetOutOfRange | ErrorCode::OffsetMovedToTieredStorage => {
                return Ok(Answer::Nothing);
            }
            ErrorCode::CorruptMessage => return Err(RefetchError::LeaderDamaged),
            code => return Err(FetchError::Refused(code).into()),
        }
        let valid = Batches::new(&fetched.records)
            .map_while(|batch| batch.ok().filter(|batch| batch.verify_crc().is_ok()));
        let valid_bytes: usize = valid.map(|batch| batch.size_bytes()).sum();
        if valid_bytes == 0 {
            // The leader verifies its segment, and hands over to an intact replica.
            wanted.max_bytes = super::follower_position::doubting(max_bytes);
            link.fetch_once(wanted).await?;
            return Err(RefetchError::LeaderDamaged);
        }
        Ok(Answer::Records(fetched.records.freeze().slice(..valid_bytes)))
    }
}
