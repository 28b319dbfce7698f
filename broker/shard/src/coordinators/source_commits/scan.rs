//! Reads the source's transactions from the local log of a promoted partition, backwards from the promotion.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;

use config::MirrorPhase;
use engine::batch::Batches;
use engine::log::{Log, ReadError};
use metadata::controller::mirror_mark;
use metadata::image::ClusterImage;
use net::source_commit::{Evidence, Search};
use types::{LeaderEpoch, Offset, ProducerEpoch};

use super::outcomes::{Outcomes, TransactionalBatch};
use crate::partition::whole_log::{CHUNK_BYTES, WholeLogError, read_chunk};
use crate::shard::TimeSlice;

/// A search goes to the next depth only if no partition knows the producer. A job's last transactions are usually in the first. Guesses.
pub(super) const DEPTHS_BYTES: [u64; 3] = [1 << 20, PLAIN_DEPTH_BYTES_MAX, DEPTH_BYTES_MAX];
const DEPTH_BYTES_MAX: u64 = 256 << 20;
/// For a log without any sign of transactions.
const PLAIN_DEPTH_BYTES_MAX: u64 = 16 << 20;
/// Logs are read only forwards, so a scan guesses a range of offsets. It guesses again if the range has more bytes than this.
const RANGE_BYTES_MAX: u64 = 4 * CHUNK_BYTES as u64;
/// Each abort by the source costs a read of up to one chunk, so this many cost no more than the deepest scan.
const SOURCE_ABORTS_MAX: usize = 256;

#[derive(Clone, Copy)]
pub(super) struct Promotion {
    leader_epoch: LeaderEpoch,
    pub is_failover: bool,
}

impl Promotion {
    /// The mark of a topic outlasts its link.
    pub fn of(image: &ClusterImage, topic: &str) -> Option<Promotion> {
        let MirrorPhase::Promoted {
            leader_epoch,
            is_failover,
            ..
        } = mirror_mark(image, topic)?.phase
        else {
            return None;
        };
        Some(Promotion {
            leader_epoch,
            is_failover,
        })
    }
}

#[derive(Default)]
pub(super) struct Scan {
    pub is_running: Cell<bool>,
    outcomes: RefCell<Outcomes>,
    /// The batches from this offset to the promotion are read. `None` until the aborted transactions are known.
    position: Cell<Option<Offset>>,
    read_bytes: Cell<u64>,
    is_complete: Cell<bool>,
}

impl Scan {
    /// `None`: more of the log must be read first.
    pub fn evidence(&self, search: Search) -> Option<Evidence> {
        let epoch = ProducerEpoch(search.producer_epoch);
        self.covers(search.depth_bytes)
            .then(|| self.outcomes.borrow().evidence(search.producer_id, epoch))
    }

    fn covers(&self, depth_bytes: u64) -> bool {
        self.is_complete.get() || self.read_bytes.get() > depth_bytes
    }

    /// Continues to this depth. An error keeps the progress.
    pub async fn read(&self, log: &Log, promotion: Promotion, depth_bytes: u64) -> Result<(), WholeLogError> {
        let mut below = match self.position.get() {
            Some(position) => position,
            None => self.begin(log, promotion).await?,
        };
        let has_markers = log
            .producers()
            .iter()
            .any(|producer| producer.coordinator_epoch >= 0);
        let (mut offset_count, mut slice) = (1_i64, TimeSlice::begin());
        while !self.covers(depth_bytes) {
            slice.pause_if_over().await;
            let from = below.saturating_add(-offset_count).max(log.local_start_offset());
            let range = read_range(log, from, below, RANGE_BYTES_MAX).await?;
            if range.is_partial && offset_count > 1 {
                offset_count = (offset_count / 8).max(1);
                continue;
            }
            if range.bytes < u64::from(CHUNK_BYTES / 2) {
                offset_count = offset_count.saturating_mul(2);
            }
            let mut outcomes = self.outcomes.borrow_mut();
            range
                .batches
                .into_iter()
                .rev()
                .for_each(|batch| outcomes.prepend(batch));
            below = range.start;
            self.position.set(Some(below));
            self.read_bytes.set(self.read_bytes.get() + range.bytes);
            let bytes_max = match has_markers || !outcomes.is_empty() {
                true => DEPTH_BYTES_MAX,
                false => PLAIN_DEPTH_BYTES_MAX,
            };
            // Damage ends the scan. It may hide a marker, and earlier records would get the outcome of a later transaction.
            let is_at_end = range.is_partial || below <= log.local_start_offset();
            self.is_complete
                .set(is_at_end || outcomes.is_full() || self.read_bytes.get() >= bytes_max);
        }
        Ok(())
    }

    /// Notes the open transactions and each producer's last aborted one, which count at any depth. Returns the promotion's offset.
    async fn begin(&self, log: &Log, promotion: Promotion) -> Result<Offset, WholeLogError> {
        let last_of_source =
            log.offset_for_leader_epoch(LeaderEpoch(promotion.leader_epoch.0.saturating_sub(1)));
        let end = last_of_source.map_or(log.end_offset(), |(_, end)| end);
        let mut aborted = log.transactions_before(promotion.leader_epoch);
        let (mut producers, mut slice) = (BTreeSet::new(), TimeSlice::begin());
        for transaction in log
            .aborted_transactions(log.local_start_offset(), end)?
            .iter()
            .rev()
        {
            let id = transaction.producer_id;
            if transaction.last_offset < end && producers.len() >= SOURCE_ABORTS_MAX {
                break;
            }
            if !producers.insert(id) {
                continue;
            }
            // The index has no epochs. The promotion's markers have that of their records, but the source's may have the next one.
            let marker = transaction.last_offset;
            let from = if marker < end {
                transaction.first_offset.max(log.local_start_offset())
            } else {
                marker
            };
            slice.pause_if_over().await;
            let range = read_range(log, from, marker.next(), 1).await?;
            let first = range.batches.iter().find(|batch| batch.id == id);
            let first = first.filter(|batch| batch.has_records() || marker >= end);
            aborted.extend(first.map(|batch| (id, batch.epoch)));
        }
        self.outcomes
            .replace(Outcomes::new(aborted, promotion.is_failover));
        self.position.set(Some(end));
        Ok(end)
    }
}

struct BatchRange {
    /// The first batch may begin before the requested offset.
    start: Offset,
    batches: Vec<TransactionalBatch>,
    bytes: u64,
    /// The read has stopped at its limit of bytes, or at damage.
    is_partial: bool,
}

async fn read_range(
    log: &Log,
    mut from: Offset,
    below: Offset,
    bytes_max: u64,
) -> Result<BatchRange, WholeLogError> {
    let mut range = BatchRange {
        start: from,
        batches: Vec::new(),
        bytes: 0,
        is_partial: false,
    };
    while from < below && range.bytes < bytes_max {
        let (bytes, next) = match read_chunk(log, from, below).await {
            Err(WholeLogError::Read(ReadError::Damaged { .. })) => break,
            read => read?,
        };
        if bytes.is_empty() {
            return Ok(range);
        }
        for batch in Batches::new(&bytes).map_while(Result::ok) {
            range.start = range.start.min(batch.base_offset());
            range.batches.extend(TransactionalBatch::of(&batch));
        }
        range.bytes += bytes.len() as u64;
        from = next;
    }
    range.is_partial = from < below;
    Ok(range)
}
