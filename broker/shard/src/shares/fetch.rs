//! Reads records for the members of share groups.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use coordinator::share::AcquiredRecords;
use engine::cache::{ReadSlice, ReaderId};
use engine::log::ReadError;
use engine::segment::ReadFrom;
use reactor::SendChunk;
use types::{ErrorCode, Offset, TopicIdPartition};

use super::aborted;
use super::layout::Layout;
use super::share_partition::{ShareGroupSettings, SharePartition, now};
use super::source::{Source, SourceError};
use crate::partition::{FetchWaiter, Partition, ReadableEnd};
use crate::shard::{Shard, ShardGone, scatter};

/// The limits of one fetch.
#[derive(Clone, Debug)]
pub struct ShareFetch {
    pub group: Arc<str>,
    pub member: Arc<str>,
    /// The member's connection.
    pub connection: ReaderId,
    pub settings: ShareGroupSettings,
    pub max_bytes: u32,
    pub max_records: usize,
    /// Whether the member gets no more than `max_records`. Otherwise, it gets whole batches.
    pub is_strict: bool,
    /// Number of records that the member wants to acknowledge together. `None`: it has no wish.
    pub batch_size: Option<usize>,
    pub max_wait: Duration,
    pub min_bytes: i32,
    /// Leaves out partitions whose progress is not known here yet.
    pub only_loaded: bool,
}

#[derive(Debug)]
pub struct ShareRead {
    pub code: ErrorCode,
    /// Whole batches. They can have records that the member did not get.
    pub records: Vec<SendChunk>,
    pub acquired: Vec<AcquiredRecords>,
}

impl ShareRead {
    pub fn refused(code: ErrorCode) -> ShareRead {
        ShareRead {
            code,
            records: Vec::new(),
            acquired: Vec::new(),
        }
    }
}

/// Reads from the partitions until there is a record, or an error, or `max_wait` has passed.
pub async fn read(
    shard: &Rc<Shard>,
    keys: &[TopicIdPartition],
    fetch: &ShareFetch,
) -> Result<Vec<ShareRead>, ShardGone> {
    let deadline = reactor::now() + fetch.max_wait;
    loop {
        let left = deadline.saturating_since(reactor::now());
        let may_wait = fetch.min_bytes > 0 && !left.is_zero();
        let (waiter, woken) = FetchWaiter::once();
        let reads = read_once(shard, keys, fetch, may_wait.then_some(waiter)).await?;
        let has_news = |read: &ShareRead| !read.code.is_ok() || !read.acquired.is_empty();
        if !may_wait || reads.iter().any(has_news) {
            return Ok(reads);
        }
        let _woken_or_late = reactor::timeout(left, woken).await;
    }
}

/// Reads one partition after the other, until the limits of the fetch are reached: what a member gets is locked for the
/// others, and each partition gives at least one batch.
async fn read_once(
    shard: &Rc<Shard>,
    keys: &[TopicIdPartition],
    fetch: &ShareFetch,
    waiter: Option<Arc<FetchWaiter>>,
) -> Result<Vec<ShareRead>, ShardGone> {
    let mut left = fetch.clone();
    let mut reads = Vec::with_capacity(keys.len());
    for key in keys {
        if left.max_records == 0 || left.max_bytes == 0 {
            reads.push(ShareRead::refused(ErrorCode::None));
            continue;
        }
        let ask = vec![(*key, (left.clone(), waiter.clone()))];
        for read in scatter(shard, ask, read_partition).await? {
            let bytes: usize = read.records.iter().map(SendChunk::len).sum();
            let count = read.acquired.iter().map(AcquiredRecords::count).sum();
            // The locks of these records run. They must not wait for a slow coordinator.
            left.only_loaded |= count > 0;
            left.max_records = left.max_records.saturating_sub(count);
            left.max_bytes = left
                .max_bytes
                .saturating_sub(u32::try_from(bytes).unwrap_or(u32::MAX));
            reads.push(read);
        }
    }
    Ok(reads)
}

type Ask = (ShareFetch, Option<Arc<FetchWaiter>>);

/// Pages fetched for one read before the shard itself waits for the disk, as for other fetches.
const ABSENT_MAX: u32 = 32;

/// Reads of one compacted partition for one fetch, each of at least one batch. A guess: about a millisecond of work.
const READS_MAX: usize = 64;

async fn read_partition(shard: Rc<Shard>, key: TopicIdPartition, (fetch, waiter): Ask) -> ShareRead {
    let mut tries = 0;
    loop {
        let partition = match shard.led_partition(&key).await {
            Ok(partition) => partition,
            Err(code) => return ShareRead::refused(code),
        };
        if fetch.only_loaded && !shard.share_partitions.is_loaded(&partition, &fetch.group) {
            return ShareRead::refused(ErrorCode::None);
        }
        let share = shard
            .share_partitions
            .get(&shard, &partition, &fetch.group, &fetch.settings)
            .await;
        let share = match share {
            Ok(share) => share,
            Err(code @ (ErrorCode::NotLeaderOrFollower | ErrorCode::KafkaStorageError)) => {
                return ShareRead::refused(code);
            }
            Err(code) => {
                // Clients know no errors of coordinators here. They fetch again.
                tracing::debug!(group = %fetch.group, topic = %partition.topic, %code, "no progress of a share group yet");
                return ShareRead::refused(ErrorCode::None);
            }
        };
        let read_from = if tries < ABSENT_MAX {
            ReadFrom::Memory
        } else {
            ReadFrom::Disk
        };
        match next_records(&shard, &share, &partition, &fetch, read_from, waiter.as_ref()).await {
            Ok(Some(next)) => {
                // Both are checked after the disk read. While this process was suspended, another leader may have delivered
                // these records.
                if !shard.node.session.is_live(reactor::now()) {
                    return ShareRead::refused(ErrorCode::NotLeaderOrFollower);
                }
                if !shard.share_partitions.is_current(&share, &partition) {
                    continue;
                }
                let read = acquire(&shard, &share, &partition, &fetch, next);
                share.watch_locks(&shard);
                if read.acquired.is_empty() {
                    continue; // others have got them meanwhile, or the group needs none of them
                }
                return read;
            }
            Ok(None) => {
                if let Some(waiter) = waiter {
                    if share.rules.borrow().next_fetch_offset().is_some() {
                        partition.watch(waiter.clone(), ReadableEnd::HighWatermark);
                    }
                    share.watch(waiter);
                }
                return ShareRead::refused(ErrorCode::None);
            }
            Err(SourceError::Loading) => {
                if let Some(waiter) = waiter {
                    share.watch(waiter);
                }
                return ShareRead::refused(ErrorCode::None);
            }
            // The reader has logged it.
            Err(SourceError::Remote(error)) => return ShareRead::refused(error.code()),
            Err(SourceError::Local(ReadError::Absent(absent))) => {
                Box::pin(partition.read_page(absent, &fetch.connection)).await;
                // On another shard than its connection, this task outlives the fetch.
                if fetch.connection.is_gone() {
                    return ShareRead::refused(ErrorCode::RequestTimedOut);
                }
            }
            // Local retention has deleted the segment during the read.
            Err(SourceError::Local(ReadError::Remote { .. }))
                if shard.node.remote.is_some() && tries < ABSENT_MAX => {}
            Err(SourceError::Local(ReadError::OffsetOutOfRange { .. })) => {
                // Retention has deleted records that the group had not finished.
                let start = partition.log.start_offset().0;
                if share.rules.borrow().start() >= start {
                    return ShareRead::refused(ErrorCode::None);
                }
                share.rules.borrow_mut().advance_to(start);
            }
            Err(error) => {
                tracing::error!(topic = %partition.topic, partition = key.partition.0, %error, "cannot read records");
                return ShareRead::refused(ErrorCode::KafkaStorageError);
            }
        }
        tries += 1;
    }
}

/// Whole batches from the next available record on.
struct NextRecords {
    from: Offset,
    slice: ReadSlice,
    /// Empty unless the batches had to be looked at.
    layout: Layout,
    aborted: Vec<std::ops::RangeInclusive<i64>>,
}

async fn next_records(
    shard: &Shard,
    share: &SharePartition,
    partition: &Partition,
    fetch: &ShareFetch,
    read_from: ReadFrom,
    waiter: Option<&Arc<FetchWaiter>>,
) -> Result<Option<NextRecords>, SourceError> {
    let log = &partition.log;
    let below = match fetch.settings.read_committed {
        true => log.last_stable_offset(),
        false => log.high_watermark(),
    };
    let next = share.rules.borrow().next_fetch_offset().map(Offset);
    let reader = ReaderId::of(&share.presence);
    let Some(from) = next.filter(|from| *from < below) else {
        if let Some(end) = next {
            log.note_read(&reader, end..end);
        }
        return Ok(None);
    };
    let wanted = fetch.max_records.min(share.rules.borrow().portion_max());
    let source = Source::new(shard, partition, from, read_from, reader.clone(), waiter);
    let read = |from, count, max_bytes| read_batches(&source, from..below, count, max_bytes);
    let unreadable = |error| ReadError::Io {
        partition: partition.topic.clone(),
        offset: from,
        source: Arc::new(error),
    };
    let mut slice = read(from, wanted, fetch.max_bytes)?;
    log.note_read(&reader, from..slice.next_offset);
    if slice.next_offset <= from {
        return Ok(None);
    }
    let mut layout = Layout::default();
    // Other reads stay in the page cache. A topic that was compacted earlier shows by more offsets than bytes.
    let offset_count = slice.next_offset.0 - from.0;
    let may_have_gaps = partition.config().cleanup_policy.compact || offset_count > i64::from(slice.bytes);
    // Every batch begins within the wanted records, so a size of at least that number splits nothing.
    let most = wanted.min(usize::try_from(offset_count).unwrap_or(usize::MAX));
    if may_have_gaps || fetch.batch_size.is_some_and(|size| size < most) {
        slice = fill(slice, &mut layout, from, (wanted, fetch.max_bytes), read)
            .await
            .map_err(unreadable)?;
    }
    let aborted = match fetch.settings.read_committed {
        true => source.aborted(from..slice.next_offset)?,
        false => Vec::new(),
    };
    let aborted = aborted::offsets(&slice.pieces, &aborted)
        .await
        .map_err(unreadable)?;
    source.hand_out(&mut slice);
    Ok(Some(NextRecords {
        from,
        slice,
        layout,
        aborted,
    }))
}

/// Reads whole batches, up to the one with the last of `count` offsets.
fn read_batches(
    source: &Source<'_>,
    offsets: std::ops::Range<Offset>,
    count: usize,
    max_bytes: u32,
) -> Result<ReadSlice, SourceError> {
    let (from, below) = (offsets.start, offsets.end);
    let read = |from, max_bytes, below| source.read(from..below, max_bytes);
    let slice = read(from, max_bytes, below)?;
    let wanted = from.saturating_add(i64::try_from(count).unwrap_or(i64::MAX));
    if slice.next_offset > wanted {
        let last = read(Offset(wanted.0 - 1), 1, below)?;
        if last.bytes > 0 && last.next_offset < slice.next_offset {
            return read(from, max_bytes, last.next_offset);
        }
    }
    Ok(slice)
}

/// Finds the gaps of the `first` read, and continues it until it has the `wanted` number of records.
async fn fill(
    first: ReadSlice,
    layout: &mut Layout,
    from: Offset,
    (mut wanted, max_bytes): (usize, u32),
    read: impl Fn(Offset, usize, u32) -> Result<ReadSlice, SourceError>,
) -> std::io::Result<ReadSlice> {
    let mut all = ReadSlice {
        pieces: Vec::new(),
        bytes: 0,
        next_offset: from,
    };
    let mut next = Some(first);
    for _ in 0..READS_MAX {
        let Some(part) = next.take() else { break };
        let bytes = SendChunk::gather(&part.pieces).await?;
        let found = layout.add(&bytes, all.next_offset.0..part.next_offset.0);
        let (end, count) = found.unwrap_or((part.next_offset.0, wanted));
        all.pieces.extend(part.pieces);
        all.bytes += part.bytes;
        all.next_offset = Offset(end);
        wanted = wanted.saturating_sub(count);
        let room = max_bytes.saturating_sub(all.bytes);
        if wanted > 0 && room > 0 {
            // An error waits for the next fetch, which begins there.
            let more = read(all.next_offset, wanted, room).ok();
            next = more.filter(|more| (1..=room).contains(&more.bytes));
        }
    }
    Ok(all)
}

/// Locks the records for the member.
fn acquire(
    shard: &Rc<Shard>,
    share: &Rc<SharePartition>,
    partition: &Partition,
    fetch: &ShareFetch,
    next: NextRecords,
) -> ShareRead {
    let count = if fetch.is_strict {
        fetch.max_records
    } else {
        usize::MAX
    };
    let below = next.slice.next_offset.0;
    let mut rules = share.rules.borrow_mut();
    rules.pass_gaps(&next.layout.gaps);
    let acquired = rules.acquire(now(), &fetch.member, next.from.0, below, count);
    let (acquired, skipped) = rules.skip(acquired, &next.aborted);
    // Acknowledgements store the gaps, too. Without any, the group would keep a lag.
    let has_only_gaps = acquired.is_empty() && !next.layout.gaps.is_empty();
    let skipped = skipped.or_else(|| has_only_gaps.then(|| rules.store_gaps()));
    drop(rules);
    share.counters.add_delivered(&acquired);
    if !acquired.is_empty() {
        partition.sent.count(next.slice.bytes, below - next.from.0);
    }
    if let Some(skipped) = skipped {
        let _stored_later = share.store(shard, skipped);
    }
    ShareRead {
        code: ErrorCode::None,
        records: next.slice.pieces,
        acquired: match fetch.batch_size {
            Some(size) => next.layout.split(acquired, size),
            None => acquired,
        },
    }
}
