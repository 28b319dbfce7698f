//! Moves a partition to another log directory of the broker while it is in use, for AlterReplicaLogDirs or the balancer.
//!
//! | step | state after a crash | at the next start |
//! |---|---|---|
//! | copy closed segments to `*-future` in the new directory, in rounds and at a limited rate, until little is left | a part of the copy | the copy is removed; the partition is in the old directory |
//! | make new requests wait; finish those in flight; close the log; copy and sync the rest | a complete copy, still named `*-future` | the same |
//! | add the partition to the new directory's checkpoints; rename the copy | two equal directories | the one named by the metadata is used, the other is renamed |
//! | delete the original | the copy; on a full disk also a disowned or empty original | the copy is used |
//! | tell the controller the new directory | | the copy is used |

use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use engine::directory::{Mirror, closed_log, future_dir_name};
use engine::log::DiskFault;
use node::log_dirs::{DirIndex, DirectoryError};
use node::throttles::Lane;
use types::{ErrorCode, Timestamp, TopicIdPartition};
use uuid::Uuid;

use super::Shard;
use super::directory_reports;
use super::idle::reopen;
use super::image_changes::apply_after_truncation;
use super::move_pace::MovePace;
use super::open_queue::OpenQueue;
use super::partitions::Slot;
use crate::partition::Partition;
use crate::stalls::Work;

/// How long requests in flight may keep using a partition that is about to close.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(10);
const BUSY_CHECK_EVERY: Duration = Duration::from_millis(100);
const RELEASE_CHECK_EVERY: Duration = Duration::from_millis(1);

/// Attempts for a move that found no space, or whose partition stayed in use or was truncated.
const ATTEMPTS_MAX: usize = 3;
const RETRY_AFTER: Duration = Duration::from_secs(5);

/// The moves of a shard's partitions. Those of operators are copied one at a time. The balancer limits the number of its own.
#[derive(Default)]
pub struct Moves {
    running: RefCell<HashMap<TopicIdPartition, Rc<Move>>>,
    turn: reactor::sync::Notify,
    is_busy: Cell<bool>,
}

/// One move, as DescribeLogDirs shows it.
pub struct Move {
    pub to: DirIndex,
    pub copied_bytes: Cell<u64>,
    /// All records below this offset are copied.
    pub copied_to: Cell<i64>,
    /// The throttle of the balancer or of operators.
    lane: Cell<Lane>,
    is_cancelled: Cell<bool>,
    /// The log was truncated since this attempt began, so the copy may have records that the log lacks.
    is_outdated: Cell<bool>,
}

impl Move {
    /// Whether the move is the balancer's own.
    pub(super) fn is_marked(&self) -> bool {
        self.lane.get() == Lane::BalanceDirectories
    }

    /// Fails if this attempt must not go on.
    fn check(&self) -> Result<(), MoveError> {
        match (self.is_cancelled.get(), self.is_outdated.get()) {
            (true, _) => Err(MoveError::Cancelled),
            (false, true) => Err(MoveError::Truncated),
            (false, false) => Ok(()),
        }
    }
}

#[derive(Debug, thiserror::Error)]
enum MoveError {
    #[error("reading or writing a copy: {0}")]
    Copy(#[from] io::Error),
    #[error("{0}")]
    Log(#[from] DiskFault),
    #[error("the partition cannot be used: {0}")]
    Unavailable(ErrorCode),
    #[error("requests in flight still use the partition")]
    InUse,
    #[error("{0}")]
    Checkpoint(#[from] DirectoryError),
    #[error("cancelled")]
    Cancelled,
    #[error("the log was truncated")]
    Truncated,
}

impl Moves {
    pub fn get(&self, key: &TopicIdPartition) -> Option<Rc<Move>> {
        self.running.borrow().get(key).cloned()
    }

    /// A truncation of the log begins. A running move copies the log again afterwards.
    pub fn truncation_begins(&self, key: &TopicIdPartition) {
        if let Some(running) = self.get(key) {
            running.is_outdated.set(true);
        }
    }

    /// Cancels a move and deletes its copy.
    pub fn cancel(&self, key: &TopicIdPartition) {
        if let Some(running) = self.running.borrow_mut().remove(key) {
            running.is_cancelled.set(true);
        }
    }

    fn begin(&self, key: TopicIdPartition, to: DirIndex, lane: Lane) -> Rc<Move> {
        let moving = Rc::new(Move {
            to,
            copied_bytes: Cell::new(0),
            copied_to: Cell::new(0),
            lane: Cell::new(lane),
            is_cancelled: Cell::new(false),
            is_outdated: Cell::new(false),
        });
        self.running.borrow_mut().insert(key, moving.clone());
        moving
    }

    fn ended(&self, key: &TopicIdPartition, moving: &Rc<Move>) {
        let mut running = self.running.borrow_mut();
        if running
            .get(key)
            .is_some_and(|current| Rc::ptr_eq(current, moving))
        {
            running.remove(key);
        }
    }
}

/// Starts to move a partition. Returns when the move is accepted. Cancels a running move to another
/// directory. Does nothing if the partition is already in `to`. In each case, the balancer's move of the partition ends.
#[reactor::boxed(?Send)]
pub async fn alter_directory(shard: Rc<Shard>, key: TopicIdPartition, to: DirIndex) -> Result<(), ErrorCode> {
    let dirs = &shard.node.log_dirs;
    let from = shard.partitions.directory_of(&key)?;
    if !dirs.get(to).is_online() || !dirs.get(from).is_online() {
        return Err(ErrorCode::KafkaStorageError);
    }
    shard.marked_moves.overrule(&key);
    if let Some(running) = shard.moves.get(&key).filter(|running| running.to == to) {
        running.lane.set(Lane::Directories);
        return Ok(());
    }
    shard.moves.cancel(&key);
    if from == to {
        return Ok(());
    }
    let moving = shard.moves.begin(key, to, Lane::Directories);
    reactor::spawn(run_in_turn(shard.clone(), key, moving)).detach();
    Ok(())
}

/// Moves a partition for the balancer. Returns when the move has ended or failed.
pub(super) async fn run_marked(shard: &Rc<Shard>, key: TopicIdPartition, to: DirIndex) {
    let moving = shard.moves.begin(key, to, Lane::BalanceDirectories);
    run(shard.clone(), key, moving).await;
}

async fn run_in_turn(shard: Rc<Shard>, key: TopicIdPartition, moving: Rc<Move>) {
    while shard.moves.is_busy.get() {
        shard.moves.turn.notified().await;
    }
    shard.moves.is_busy.set(true);
    run(shard.clone(), key, moving).await;
    shard.moves.is_busy.set(false);
    shard.moves.turn.notify_one();
}

async fn run(shard: Rc<Shard>, key: TopicIdPartition, moving: Rc<Move>) {
    let mut outcome = attempt(&shard, &key, &moving).await;
    for _ in 1..ATTEMPTS_MAX {
        match &outcome {
            Err(MoveError::InUse | MoveError::Unavailable(_)) => {}
            // A truncation also makes commits and reads of the copy fail.
            Err(_) if moving.is_outdated.get() && !moving.is_cancelled.get() => {}
            Err(MoveError::Copy(error)) if error.kind() == io::ErrorKind::StorageFull => {}
            _ => break,
        }
        reactor::sleep(RETRY_AFTER).await;
        outcome = attempt(&shard, &key, &moving).await;
    }
    shard.moves.ended(&key, &moving);
    let topic = shard.topic_name(&key);
    let dir = shard.node.log_dirs.get(moving.to).path().display().to_string();
    match outcome {
        Ok(()) => {
            tracing::info!(%topic, partition = key.partition.0, dir, "moved a partition to another log directory")
        }
        Err(_) if moving.is_cancelled.get() => {
            tracing::info!(%topic, partition = key.partition.0, dir, "cancelled the move of a partition to another log directory")
        }
        Err(error) => {
            // Each attempt begins a new copy, so no offset shows progress.
            shard.work_failed(Work::Move, &key, None, &format_args!("to {dir}: {error}"));
            tracing::error!(%topic, partition = key.partition.0, dir, %error, "cannot move a partition to another log directory")
        }
    }
}

async fn attempt(shard: &Rc<Shard>, key: &TopicIdPartition, moving: &Rc<Move>) -> Result<(), MoveError> {
    if moving.is_cancelled.get() {
        return Err(MoveError::Cancelled);
    }
    if !shard.node.log_dirs.get(moving.to).is_online() {
        return Err(MoveError::Unavailable(ErrorCode::KafkaStorageError));
    }
    if shard
        .partitions
        .move_without_files(key, moving.to, &shard.node.log_dirs)
    {
        assign(shard, key, moving.to).await;
        return Ok(());
    }
    let partition = shard.visit(key).await.map_err(MoveError::Unavailable)?;
    // An earlier move has ended, and the controller may not know that.
    if partition.dir() == moving.to {
        drop(partition);
        assign(shard, key, moving.to).await;
        return Ok(());
    }
    partition.truncation_ended().await;
    moving.is_outdated.set(false);
    let from = partition.log.dir();
    let Some(name) = from.file_name().and_then(|name| name.to_str()) else {
        return Err(MoveError::Unavailable(ErrorCode::KafkaStorageError));
    };
    let id = Uuid::from_u64_pair(reactor::random_u64(), reactor::random_u64());
    let base = shard.node.log_dirs.get(moving.to).path();
    let future = base.join(future_dir_name(name, id));
    let outcome = copy_and_swap(shard, key, moving, partition, &from, &future).await;
    if outcome.is_err() {
        let _left_for_the_next_start = reactor::remove_dir_gently(future, ".log").await;
    }
    outcome
}

async fn copy_and_swap(
    shard: &Rc<Shard>,
    key: &TopicIdPartition,
    moving: &Rc<Move>,
    partition: Rc<Partition>,
    from: &Path,
    future: &Path,
) -> Result<(), MoveError> {
    let mut mirror = {
        let (from, future) = (from.to_owned(), future.to_owned());
        reactor::background(move || Mirror::begin(&from, &future)).await?
    };
    moving.copied_bytes.set(0);
    let mut pace = MovePace::new(partition.log.size_bytes());
    loop {
        mirror = copy_round(shard, moving, &partition, &mut pace, mirror).await?;
        if !pace.needs_round(shard.rate_of(moving.lane.get())) {
            break;
        }
    }
    // Wait for compaction and the like. No such work starts on a partition that is moving. Requests are
    // served meanwhile.
    while partition.is_busy() && !moving.is_cancelled.get() {
        reactor::sleep(BUSY_CHECK_EVERY).await;
    }
    moving.check()?;
    drop(partition);
    let (queue, partition) = shard
        .partitions
        .block(key)
        .ok_or(MoveError::Unavailable(ErrorCode::KafkaStorageError))?;
    let outcome = swap(shard, key, moving, &queue, &partition, mirror, future).await;
    match outcome {
        Err(MoveError::InUse | MoveError::Cancelled | MoveError::Truncated) => {
            queue.open(partition.clone());
            shard.coordinators.load_opened(shard, &partition);
            apply_after_truncation(shard, partition);
        }
        // The log could not be closed. Some records may only be in the journal.
        Err(MoveError::Log(_)) => {
            shard.disk_failed(&partition);
            queue.open(partition.clone());
            apply_after_truncation(shard, partition);
        }
        _ => {
            shard.disk_failed(&partition);
            drop(partition);
            reopen(shard, *key, queue);
        }
    }
    outcome?;
    assign(shard, key, moving.to).await;
    Ok(())
}

/// Closes the active segment, and copies all closed ones.
async fn copy_round(
    shard: &Shard,
    moving: &Move,
    partition: &Partition,
    pace: &mut MovePace,
    mut mirror: Mirror,
) -> Result<Mirror, MoveError> {
    // The closed segments end here. They are complete once everything below is on disk.
    let below = partition.log.roll(Timestamp(reactor::wall_ms())).await?;
    partition.commit(below).await?;
    loop {
        moving.check()?;
        let (lane, log_bytes) = (moving.lane.get(), partition.log.size_bytes());
        let left_bytes = log_bytes.saturating_sub(moving.copied_bytes.get());
        let target = shard.node.log_dirs.get(moving.to);
        if !target.is_online() || !shard.node.log_dirs.get(partition.dir()).is_online() {
            return Err(MoveError::Unavailable(ErrorCode::KafkaStorageError));
        }
        if !target.has_room(left_bytes, target.reserved_bytes(shard.router.shard_count())) {
            return Err(MoveError::Copy(io::ErrorKind::StorageFull.into()));
        }
        let rate = shard.rate_of(lane);
        let Some(max_bytes) = pace.piece_bytes(rate, log_bytes) else {
            pace.wait(shard, lane, || {
                moving.check().is_ok() && moving.lane.get() == lane
            })
            .await;
            continue;
        };
        let (copied, progress);
        (mirror, copied, progress) = reactor::background(move || {
            let copied = mirror.copy_next(Some(below), max_bytes);
            let progress = (mirror.size_bytes(), mirror.copied_to());
            (mirror, copied, progress)
        })
        .await;
        moving.copied_bytes.set(progress.0);
        moving.copied_to.set(progress.1.0);
        let copied = copied?;
        shard.charge(lane, pace.copied(rate, copied.unwrap_or(0)), true);
        if copied.is_none() {
            return Ok(mirror);
        }
    }
}

/// The part of the move during which requests wait. If it fails, the partition stays in the old directory.
async fn swap(
    shard: &Rc<Shard>,
    key: &TopicIdPartition,
    moving: &Rc<Move>,
    queue: &Rc<OpenQueue>,
    partition: &Rc<Partition>,
    mut mirror: Mirror,
    future: &Path,
) -> Result<(), MoveError> {
    shard.coordinators.unload(&partition.topic, key.partition);
    drain(queue, partition).await?;
    // The last user may have been a truncation.
    moving.check()?;
    partition.log.close().await?;
    let end = partition.log.end_offset();
    if let Some(logs) = shard.directory(partition.dir()).logs() {
        logs.release(*key, end).await;
    }
    *queue.closed.borrow_mut() = partition.to_closed();
    if let Some(last_state) = &mut queue.closed.borrow_mut().last_state {
        last_state.state.clean = true;
        last_state.visit_ms = reactor::wall_ms();
    }
    let checkpoint = queue.closed.borrow().checkpoint(&partition.topic, key.partition);
    let dirs = shard.node.log_dirs.clone();
    let (to, future) = (moving.to, future.to_owned());
    let path = shard.partition_path(to, &partition.topic, key.partition);
    let topic_id = key.topic_id;
    reactor::background(move || -> Result<(), MoveError> {
        mirror.finish()?;
        if let Some(checkpoint) = checkpoint {
            dirs.get(to).add_checkpoint(&checkpoint, topic_id)?;
        }
        reactor::disk::rename(&future, &path)?;
        Ok(reactor::disk::sync_dir(dirs.get(to).path())?)
    })
    .await?;
    // From here on the partition is in the new directory.
    let dirs = &shard.node.log_dirs;
    dirs.get(partition.dir()).partition_removed();
    dirs.get(moving.to).partition_added();
    queue.closed.borrow_mut().dir = moving.to;
    let original: PathBuf = shard.partition_path(partition.dir(), &partition.topic, key.partition);
    let delay_ms = partition.log.config().file_delete_delay_ms;
    if let Err(error) = closed_log::delete(vec![original], delay_ms).await {
        tracing::warn!(topic = %partition.topic, partition = key.partition.0, %error, "cannot delete the original: the next start renames it");
        // Until the metadata names the copy, a start prefers the original. So requests wait for that, too.
        assign(shard, key, moving.to).await;
    }
    Ok(())
}

/// Waits until no request in flight holds the partition. Followers go on fetching, because producers wait for them.
async fn drain(queue: &OpenQueue, partition: &Rc<Partition>) -> Result<(), MoveError> {
    let give_up = reactor::now() + RELEASE_TIMEOUT;
    let is_in_use = || Rc::strong_count(partition) > 1;
    queue.draining.replace(Rc::downgrade(partition));
    while is_in_use() && reactor::now() <= give_up {
        partition.wake_waiters();
        reactor::sleep(RELEASE_CHECK_EVERY).await;
    }
    queue.draining.take();
    match is_in_use() {
        true => Err(MoveError::InUse),
        false => Ok(()),
    }
}

/// Tells the controller the new directory. If this fails, the next start still finds the partition.
async fn assign(shard: &Rc<Shard>, key: &TopicIdPartition, to: DirIndex) {
    let assigned = shard
        .node
        .log_dirs
        .get(to)
        .id()
        .and_then(|id| directory_reports::request(shard, vec![(key.topic_id, key.partition, id)]));
    let Some(request) = assigned else { return };
    if let Err(error) = shard.call_controller(request).await {
        tracing::warn!(
            ?error,
            "cannot report the new log directory of a partition: the metadata still has the old one"
        );
    }
}

impl super::Partitions {
    pub(super) fn directory_of(&self, key: &TopicIdPartition) -> Result<DirIndex, ErrorCode> {
        let slots = self.slots.borrow();
        let slot = slots.get(key).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        let opened = slot.opened().map(|partition| partition.dir());
        opened
            .or_else(|| slot.with_closed(|closed| closed.dir))
            .ok_or(ErrorCode::KafkaStorageError)
    }

    /// Moves a partition that has nothing on disk, which needs no I/O. Returns whether there was nothing.
    fn move_without_files(
        &self,
        key: &TopicIdPartition,
        to: DirIndex,
        dirs: &node::log_dirs::LogDirs,
    ) -> bool {
        match self.slots.borrow_mut().get_mut(key) {
            Some(Slot::Closed(closed)) if closed.last_state.is_none() => {
                dirs.get(closed.dir).partition_removed();
                dirs.get(to).partition_added();
                closed.dir = to;
                true
            }
            _ => false,
        }
    }

    /// Makes new callers wait for an open partition, even if it is in use.
    fn block(&self, key: &TopicIdPartition) -> Option<(Rc<OpenQueue>, Rc<Partition>)> {
        let mut slots = self.slots.borrow_mut();
        let slot = slots.get_mut(key)?;
        slot.settle();
        let Slot::Open(partition) = slot else { return None };
        let queue = OpenQueue::new(partition.to_closed());
        let partition = partition.clone();
        *slot = Slot::Queued(queue.clone());
        Some((queue, partition))
    }
}
