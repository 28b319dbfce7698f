//! Asks all other replicas for the bad ranges that no leader can supply, and overwrites the ranges with their batches.
//!
//! Timeline of the loss otherwise: only a follower can read a range. The leader gives it up, and a new replica stores empty batches for
//! it. That replica leads, and the follower copies its log.
//!
//! A replica that is not in sync may have diverged, so only its batches with the epochs of this log count. It may also have missed a
//! purge. Its further batches would then bring deleted keys back, so a patch takes only those that the range has had.

use std::collections::VecDeque;
use std::rc::Rc;

use bytes::Bytes;
use engine::batch::{Batch, Batches, HEADER_BYTES};
use engine::format::BadRange;
use engine::format::file_name::{FileKind, FileName, Suffix};
use engine::log::Log;
use metadata::image::PartitionImage;
use reactor::{File, OpenMode};
use types::Offset;

use super::refetch::{Answer, Refetch, RefetchError};
use crate::partition::Partition;
use crate::shard::Shard;

/// The damaged bytes that one patch searches for headers. They are held in memory, so a longer range takes several patches.
const SEARCHED_BYTES_MAX: u64 = 16 << 20;
/// The position of the CRC in the header of a batch.
const CRC: std::ops::Range<usize> = 17..21;
/// A replica answers nothing while it opens its log, and a follower of release 0.6.0 never answers.
const ATTEMPTS_MAX: usize = 3;

/// The bad ranges that remain.
#[derive(Default)]
pub(super) struct Salvaged {
    /// No live replica has records of these.
    pub(super) lost: Vec<BadRange>,
    /// Another replica has records of some range, but they do not fit into it.
    pub(super) is_held_elsewhere: bool,
}

pub(super) async fn run(
    shard: &Rc<Shard>,
    partition: &Rc<Partition>,
    state: &PartitionImage,
    ranges: Vec<BadRange>,
) -> Salvaged {
    let _turn = shard.replication.damaged.salvage_turn.reserve(1).await;
    let (log, image, mut salvaged) = (&partition.log, shard.image(), Salvaged::default());
    let mut others = state.replicas.clone();
    others.retain(|id| *id != shard.node.id && image.broker(*id).is_some_and(|broker| broker.is_active()));
    log.set_scrub_paused(true);
    let mut ranges = VecDeque::from(ranges);
    'ranges: while let Some(range) = ranges.pop_front() {
        let (mut is_held, mut have_all_answered) = (false, true);
        for &replica in &others {
            let mut source = Source {
                refetch: Refetch::for_salvage(shard, partition, replica, state.leader_epoch),
                is_in_sync: state.isr.contains(&replica),
                range,
            };
            match source.patch().await {
                Ok(has_records) => is_held |= has_records,
                Err(error) => {
                    tracing::debug!(topic = %partition.topic, partition = partition.id.partition.0, %replica, %error,
                        "cannot ask a replica for damaged records");
                    have_all_answered = false;
                }
            }
            let remaining = log.bad_ranges();
            if !remaining.contains(&range) {
                // The rest after an incomplete patch must not be given up unasked.
                let within = range.first_offset.next()..range.next_offset;
                ranges.extend(
                    remaining
                        .iter()
                        .filter(|rest| within.contains(&rest.first_offset)),
                );
                continue 'ranges;
            }
        }
        salvaged.is_held_elsewhere |= is_held;
        if have_all_answered && !is_held {
            salvaged.lost.push(range);
        }
    }
    log.set_scrub_paused(false);
    salvaged
}

/// Another replica, which is asked for one range.
struct Source<'a> {
    refetch: Refetch<'a>,
    is_in_sync: bool,
    range: BadRange,
}

impl Source<'_> {
    /// Overwrites the range if the replica has all of its batches, or else those at its start that the headers identify. Returns
    /// whether it has any of its records.
    async fn patch(&mut self) -> Result<bool, RefetchError> {
        let (partition, range) = (self.refetch.partition, self.range);
        let (log, range_bytes) = (&partition.log, range.end - range.position);
        let damaged = damaged_bytes(log, range).await.unwrap_or_default();
        let (mut size_bytes, mut record_count, mut identified) = (0, 0, Vec::new());
        let mut from = range.first_offset;
        while from < range.next_offset
            && (identified.len() as u64) < SEARCHED_BYTES_MAX
            && let Some(records) = self.fetch(from).await?
        {
            for batch in Batches::new(&records).map_while(Result::ok) {
                from = batch.next_offset().max(from.next());
                if self.belongs(&batch) {
                    size_bytes += batch.size_bytes() as u64;
                    record_count += i64::from(batch.record_count());
                    let header = damaged.get(identified.len()..).and_then(<[u8]>::first_chunk);
                    if header.is_some_and(|header| identifies(header, &batch)) {
                        identified.extend_from_slice(batch.bytes());
                    }
                }
            }
        }
        if record_count == 0 {
            // The damage of that replica may end earlier.
            let last = self.fetch(range.next_offset.saturating_add(-1)).await?;
            let mut batches = last
                .iter()
                .flat_map(|last| Batches::new(last).map_while(Result::ok));
            return Ok(batches.any(|batch| self.belongs(&batch) && batch.record_count() > 0));
        }
        let Some(mut patch) = log.begin_patch_of(range) else {
            return Ok(true);
        };
        let has_all_offsets = record_count == range.next_offset.0 - range.first_offset.0;
        if identified.len() as u64 == range_bytes && !range.is_gap() {
            log.keep_bad_ranges().await;
            // A batch behind the range completes the patch, and is not written.
            let behind = log.empty_batch(range.next_offset..range.next_offset.next());
            identified.extend_from_slice(&behind.unwrap_or_default());
            let _busy = self.refetch.await_log().await;
            log.write_patch(&mut patch, identified.into()).await?;
        } else if size_bytes == range_bytes || (has_all_offsets && log.expects_no_gaps()) {
            log.keep_bad_ranges().await;
            self.refetch.patch(patch).await?;
        } else if !identified.is_empty() {
            log.keep_bad_ranges().await;
            let _busy = self.refetch.await_log().await;
            log.write_patch(&mut patch, identified.into()).await?;
            log.end_patch(patch).await?;
        }
        Ok(true)
    }

    fn belongs(&self, batch: &Batch<'_>) -> bool {
        let own_epoch = self.refetch.partition.log.epoch_of(batch.base_offset());
        batch.base_offset() >= self.range.first_offset
            && batch.next_offset() <= self.range.next_offset
            && (self.is_in_sync || own_epoch == Some(batch.leader_epoch()))
    }

    /// `None` if the replica cannot read this offset.
    async fn fetch(&mut self, offset: Offset) -> Result<Option<Bytes>, RefetchError> {
        for _ in 0..ATTEMPTS_MAX {
            self.refetch.partition.mark_used();
            match self.refetch.fetch(offset).await {
                Ok(Answer::Records(records)) => return Ok(Some(records)),
                Ok(Answer::Nothing) | Err(RefetchError::LeaderDamaged) => break,
                Err(RefetchError::NoRecords) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }
}

/// Whether a header that may be damaged is that of this batch: it has the same CRC, or differs in nothing else.
fn identifies(header: &[u8; HEADER_BYTES], batch: &Batch<'_>) -> bool {
    let intact = &batch.bytes()[..HEADER_BYTES];
    header[CRC] == intact[CRC]
        || (header[..CRC.start] == intact[..CRC.start] && header[CRC.end..] == intact[CRC.end..])
}

/// The first bytes of the range. `None` if compaction has left no gaps, so that all replicas have the same batches.
async fn damaged_bytes(log: &Log, range: BadRange) -> Option<Vec<u8>> {
    let size_bytes = (range.end - range.position).min(SEARCHED_BYTES_MAX);
    if log.expects_no_gaps() {
        return None;
    }
    let base_offset = log.segment_start(range.first_offset);
    let path = FileName::new(base_offset, FileKind::Log, Suffix::Live).in_dir(&log.dir());
    reactor::background(move || {
        let mut bytes = vec![0; size_bytes as usize];
        let file = File::open(&path, OpenMode::Read).ok()?;
        file.read_exact_at(&mut bytes, range.position).ok()?;
        Some(bytes)
    })
    .await
}
