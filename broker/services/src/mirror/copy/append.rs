//! Appends the source's batches, and waits for the disk and the followers.

use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use bytes::BytesMut;
use engine::batch::Batch;
use engine::log::{AppendError, FollowerAppendError};
use mirror::Problem;
use mirror::copy::problems;
use shard::partition::Partition;
use shard::replication::await_unless_full;
use shard::replication::mirror::has_room;
use types::Offset;

use super::entry::Entry;
use super::log;

/// How often a partition that waits for its followers looks for the reason.
const REPLICAS_CHECK_EVERY: Duration = Duration::from_secs(1);

pub(super) fn superseded() -> Problem {
    problems::local("has another role than the metadata gives it")
}

/// `records` are whole batches. Tells the rules the result.
pub(super) fn append(entry: &Rc<Entry>, partition: &Rc<Partition>, records: BytesMut) {
    partition.mark_used();
    let (high_watermark, mut bytes) = (partition.log.high_watermark(), 0);
    let appended = match has_room(entry.shard(), partition, &records) {
        true => append_batches(entry, partition, records, &mut bytes),
        false => Err(problems::disk_full()),
    };
    let now = reactor::now();
    if bytes > 0 {
        entry.copied_bytes.set(entry.copied_bytes.get() + bytes as u64);
        entry.with(|copy| copy.handle_appended(now, log::facts(partition), high_watermark));
        commit(entry, partition, bytes);
    }
    if let Err(problem) = appended {
        entry.shard().disk_failed(partition);
        entry.with(|copy| copy.handle_failure(now, problem));
    }
}

/// Adds the size of each appended batch to `bytes`.
fn append_batches(
    entry: &Entry,
    partition: &Partition,
    mut records: BytesMut,
    bytes: &mut usize,
) -> Result<(), Problem> {
    while !records.is_empty() {
        let offset = partition.log.end_offset();
        let first = Batch::split_first(&records).map(|(batch, _)| batch.size_bytes());
        let size_bytes = first.map_err(|error| problem_of(offset, error.into()))?;
        let appended = partition.append_mirrored(entry.role.epoch, records.split_to(size_bytes));
        appended
            .ok_or_else(superseded)?
            .map_err(|error| problem_of(offset, error))?;
        *bytes += size_bytes;
    }
    Ok(())
}

fn problem_of(offset: Offset, error: FollowerAppendError) -> Problem {
    match error {
        FollowerAppendError::Batch(_)
        | FollowerAppendError::Append(
            AppendError::UnexpectedOffset { .. }
            | AppendError::StaleEpoch { .. }
            | AppendError::Producer { .. },
        ) => problems::corrupt(offset, &error.to_string()),
        FollowerAppendError::Append(AppendError::DiskFull { .. }) => problems::disk_full(),
        FollowerAppendError::Append(_) => problems::local(&format!("cannot append: {error}")),
    }
}

/// The write starts now, so the small appends of one response share a write of the journal.
fn commit(entry: &Entry, partition: &Rc<Partition>, bytes: usize) {
    let commit = partition.log.commit(partition.log.end_offset());
    let charge = entry.link.worker.charge(bytes);
    let (shard, partition) = (entry.shard().clone(), partition.clone());
    reactor::spawn(async move {
        let mut commit = pin!(commit);
        let ended = await_unless_full(&shard, &partition, commit.as_mut()).await;
        // On a full disk, the partitions in other directories continue. A full directory accepts no more, so its records stay bounded.
        drop(charge);
        let committed = match ended {
            Some(committed) => committed,
            None => commit.await,
        };
        match committed {
            Ok(()) => partition.advance(),
            Err(fault) => {
                tracing::debug!(topic = %partition.topic, partition = partition.id.partition.0, %fault, "cannot commit mirrored records");
                shard.disk_failed(&partition);
            }
        }
    })
    .detach();
}

/// The partition fetches nothing until all in-sync replicas have the records below `end`.
pub(super) fn await_replicas(entry: &Rc<Entry>, partition: &Rc<Partition>, end: Offset) {
    let (busy, entry, partition) = (entry.mark_busy(), entry.clone(), partition.clone());
    reactor::spawn(async move {
        while reactor::timeout(REPLICAS_CHECK_EVERY, partition.replicated(end))
            .await
            .is_err()
            && !entry.is_retired()
            && partition.log.fault().is_none()
        {
            let is_full = entry.shard().node.log_dirs.get(partition.dir()).is_full();
            let too_few = partition.check_in_sync().err().map(|too_few| {
                let (in_sync, minimum) = (too_few.in_sync, too_few.minimum);
                problems::local(&format!(
                    "waits for replicas: {in_sync} are in sync, and min.insync.replicas asks for {minimum}"
                ))
            });
            entry
                .blocker
                .replace(is_full.then(problems::disk_full).or(too_few));
        }
        entry.blocker.take();
        drop(busy);
    })
    .detach();
}
