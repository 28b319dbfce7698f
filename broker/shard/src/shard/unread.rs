//! The records that a group has not read yet in the partitions that this broker leads: their end, and the time of the oldest.
//!
//! A lookup reads one batch header, and never waits for the disk on the shard's thread. It downloads nothing from the bucket.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use engine::batch::{Batch, BatchHeader, HEADER_BYTES, TimestampType};
use engine::log::{Log, ReadError};
use engine::segment::ReadFrom;
use net::lag::{Cursor, Lookup, Oldest, Unread};
use node::log_dirs::LastState;
use reactor::{Instant, SendChunk};
use types::{Offset, PartitionId, TopicIdPartition};

use super::{Shard, ShardGone, TimeSlice};

/// After this time, a question gets only offsets and remembered timestamps. The next question continues the work.
const READING_MAX: Duration = Duration::from_millis(400);
/// Reads for one cursor: pages that the cache lacks, and batches without records.
const READS_MAX: usize = 32;
/// If the timestamps of a batch lie closer together, its first one stands for all.
const SPREAD_MS_MAX: u64 = 1000;
/// A larger batch is not decoded: about the default of `message.max.bytes`, before and after decompression.
const DECODED_BYTES_MAX: (u32, usize) = (1_100_000, 4 << 20);
/// Entries in each generation of [`Timestamps`], with about 100 bytes each.
const REMEMBERED_MAX: usize = 2048;
/// Compaction may remove the record at an offset.
const REMEMBERED_FOR: Duration = Duration::from_secs(600);

type Place = (TopicIdPartition, Offset);

#[derive(Clone, Copy)]
struct Found {
    oldest: Oldest,
    at: Instant,
    /// The high watermark at that time.
    end: Offset,
}

/// The results of the last lookups, so that a group that stands still costs no read, and its log can stay closed.
#[derive(Default)]
pub(super) struct Timestamps {
    newer: RefCell<BTreeMap<Place, Found>>,
    older: RefCell<BTreeMap<Place, Found>>,
}

impl Timestamps {
    fn get(&self, place: Place) -> Option<Found> {
        let older = self.older.borrow_mut().remove(&place);
        let found = self.newer.borrow().get(&place).copied().or(older)?;
        self.put(place, found);
        Some(found)
    }

    fn put(&self, place: Place, found: Found) {
        let mut newer = self.newer.borrow_mut();
        newer.insert(place, found);
        if newer.len() >= REMEMBERED_MAX {
            self.older.replace(std::mem::take(&mut *newer));
        }
    }
}

impl Shard {
    /// An answer for each cursor. `None` unless this broker leads its partition.
    pub async fn unread(
        self: &Rc<Shard>,
        cursors: Vec<Cursor>,
        lookup: Lookup,
    ) -> Result<Vec<Option<Unread>>, ShardGone> {
        let mut answers = vec![None; cursors.len()];
        let cursors = Arc::new(cursors);
        let parts = self.everywhere(async move |shard: Rc<Shard>| {
            let (deadline, mut slice) = (reactor::now() + READING_MAX, TimeSlice::begin());
            let mut found = Vec::new();
            for (at, cursor) in cursors.iter().enumerate() {
                slice.pause_if_over().await;
                found.extend(
                    shard
                        .unread_here(cursor, lookup, deadline)
                        .await
                        .map(|unread| (at, unread)),
                );
            }
            found
        });
        for (at, unread) in parts.await?.into_iter().flatten() {
            answers[at] = Some(unread);
        }
        Ok(answers)
    }

    async fn unread_here(
        self: &Rc<Shard>,
        cursor: &Cursor,
        lookup: Lookup,
        deadline: Instant,
    ) -> Option<Unread> {
        let key = self.led_key(cursor)?;
        let (start, end) = self.known_range(&key)?;
        let open = self.partitions.opened(&key);
        let from = Offset(cursor.offset).max(start);
        let mut unread = Unread {
            start: start.0,
            end: end.0,
            is_unopened: self.partitions.with_last_state(&key, is_as_stopped) == Some(true)
                && !self.is_in_failed_directory(&key),
            ..Unread::default()
        };
        if lookup == Lookup::Offsets {
            let mut producers = open.iter().flat_map(|partition| partition.log.producers());
            unread.has_transactions =
                producers.any(|one| one.coordinator_epoch >= 0 || one.current_transaction_start.is_some());
            return Some(unread);
        }
        if from >= end {
            return Some(unread);
        }
        let (timestamps, now) = (&self.partitions.timestamps, reactor::now());
        // That only markers follow the cursor holds until the log grows.
        let holds = |found: &Found| found.oldest != Oldest::default() || found.end == end;
        let remembered = timestamps.get((key, from)).filter(holds);
        unread.oldest = remembered.map_or(Oldest::UNKNOWN, |found| found.oldest);
        let is_wanted = match remembered {
            // The records of a closed log do not change.
            Some(found) => open.is_some() && now.saturating_since(found.at) > REMEMBERED_FOR,
            None => open.is_some() || lookup == Lookup::AllLogs,
        };
        if is_wanted
            && now < deadline
            && let Ok(partition) = self.visit(&key).await
            && let Some(oldest) = oldest_from(&partition.log, from).await
        {
            unread.oldest = oldest;
            timestamps.put((key, from), Found { oldest, at: now, end });
        }
        Some(unread)
    }

    fn led_key(&self, cursor: &Cursor) -> Option<TopicIdPartition> {
        let image = self.image();
        let key = TopicIdPartition::new(
            image.topic_by_name(&cursor.topic)?.id,
            PartitionId(cursor.partition),
        );
        let partition = image.partition(key.topic_id, key.partition)?;
        let leads = partition.leader == Some(self.node.id) && self.node.session.is_live(reactor::now());
        (leads && !self.is_recovering(partition)).then_some(key)
    }

    /// The log start and the high watermark of a replica of this shard, without opening its log.
    fn known_range(&self, key: &TopicIdPartition) -> Option<(Offset, Offset)> {
        let slots = self.partitions.slots.borrow();
        let slot = slots.get(key)?;
        if let Some(partition) = slot.opened() {
            return Some((partition.log.start_offset(), partition.log.high_watermark()));
        }
        slot.with_closed(|closed| match &closed.last_state {
            None => Some((Offset::ZERO, Offset::ZERO)),
            Some(last) => Some((last.state.log_start.unwrap_or(Offset::ZERO), last.high_watermark?)),
        })?
    }
}

/// Whether the checkpoints of a clean shutdown still describe the log, and all its records were committed.
fn is_as_stopped(last: &LastState) -> bool {
    let is_committed = last.high_watermark == last.state.recovery_point;
    // Kafka's checkpoint omits a log start that equals the first segment's.
    let is_known = last.state.clean && last.state.log_start.is_some();
    is_known && last.end.is_none() && is_committed && !last.has_failed && !last.is_missing
}

/// The first record at or after `from`. If only the bucket has it, the oldest local record is a bound. `None`: a read has failed.
async fn oldest_from(log: &Log, from: Offset) -> Option<Oldest> {
    let local_start = log.local_start_offset();
    let local = first_local(log, from.max(local_start)).await?;
    if from.max(log.start_offset()) >= local_start {
        return Some(local);
    }
    let remote = log
        .remote_part()
        .map(|part| Oldest::at(part.greatest_timestamp.0));
    Some(local.and(remote.unwrap_or_default()).and(Oldest::UNKNOWN))
}

async fn first_local(log: &Log, mut from: Offset) -> Option<Oldest> {
    for _ in 0..READS_MAX {
        let slice = match log.read_within(ReadFrom::Memory, from, 1, log.high_watermark(), true) {
            Ok(slice) => slice,
            Err(ReadError::Absent(absent)) => {
                absent.fetch().await;
                continue;
            }
            Err(_) => return None,
        };
        let head = match slice.pieces.first() {
            None => return Some(Oldest::default()),
            Some(SendChunk::Bytes(bytes)) => bytes.get(..HEADER_BYTES)?.to_vec(),
            Some(SendChunk::File { file, offset, .. }) => {
                file.read(*offset, HEADER_BYTES).await.ok()?.to_vec()
            }
        };
        let header = BatchHeader::peek(&head)?;
        if !header.attributes().is_control() && header.record_count() > 0 {
            if let Some(oldest) = of_header(header, from) {
                return Some(oldest);
            }
            let bound = Oldest::at(header.max_timestamp().0).and(Oldest::UNKNOWN);
            if slice.bytes > DECODED_BYTES_MAX.0 {
                return Some(bound);
            }
            match of_records(&SendChunk::gather(&slice.pieces).await.ok()?, from) {
                Some(oldest) if oldest == Oldest::default() => {}
                found => return Some(found.unwrap_or(bound)),
            }
        }
        from = slice.next_offset;
    }
    None
}

/// `None`: only the records of the batch can tell.
fn of_header(header: &BatchHeader, from: Offset) -> Option<Oldest> {
    let (first_ms, max_ms) = (header.base_timestamp().0, header.max_timestamp().0);
    if header.attributes().timestamp_type() != TimestampType::CreateTime {
        return Some(Oldest::at(max_ms));
    }
    let is_compacted = i64::from(header.record_count()) <= i64::from(header.last_offset_delta());
    let is_first = from <= header.base_offset() && !is_compacted;
    // The cleaner stores the delete horizon in place of the first timestamp.
    let is_told =
        header.delete_horizon().is_none() && (is_first || max_ms.abs_diff(first_ms) <= SPREAD_MS_MAX);
    is_told.then(|| Oldest::at(first_ms))
}

/// `None`: the batch cannot be decoded.
fn of_records(bytes: &[u8], from: Offset) -> Option<Oldest> {
    let (batch, _) = Batch::split_first(bytes).ok()?;
    for record in &batch.records(DECODED_BYTES_MAX.1).ok()? {
        let record = record.ok()?;
        if record.offset >= from {
            return Some(Oldest::at(record.timestamp.0));
        }
    }
    Some(Oldest::default())
}
