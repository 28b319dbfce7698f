//! Waits until the records of a response are on a follower's disk. See [`super::commit_times`] for those that take long.

use std::cell::RefCell;
use std::pin::pin;
use std::rc::{Rc, Weak};
use std::time::Duration;

use engine::log::DiskFault;
use futures_util::future::poll_immediate;
use node::log_dirs::DirIndex;
use reactor::Instant;
use types::{LeaderEpoch, Offset};

use super::commit_times::CommitTimes;
use super::fetchers::Fetcher;
use super::follower_throttle::{self, ResponseSize};
use super::log_start::sync_and_report;
use super::room;
use crate::partition::Partition;
use crate::shard::Shard;

/// The commits of one fetcher.
#[derive(Default)]
pub(super) struct Commits {
    times: RefCell<CommitTimes>,
    /// The responses with late commits, oldest first. Each commit holds its response.
    late: RefCell<Vec<Weak<ResponsePart>>>,
}

/// The commits of one response in one log directory.
#[derive(Clone, Copy)]
struct ResponsePart {
    began: Instant,
    dir: DirIndex,
    /// The records of one partition may keep the whole response in memory.
    bytes: usize,
}

impl Commits {
    /// The leader has answered a fetch after this time.
    pub(super) fn note_fetch(&self, took: Duration) {
        self.times.borrow_mut().note_fetch(took);
    }

    /// The longest wait of the next fetch, if a commit is late.
    pub(super) fn fetch_wait(&self, now: Instant) -> Option<Duration> {
        let newest = self.late.borrow().iter().rev().find_map(Weak::upgrade)?;
        Some(
            self.times
                .borrow()
                .fetch_wait(newest.dir, now.saturating_since(newest.began)),
        )
    }

    fn late_bytes(&self) -> usize {
        let mut late = self.late.borrow_mut();
        late.retain(|response| response.strong_count() > 0);
        late.iter()
            .filter_map(Weak::upgrade)
            .map(|response| response.bytes)
            .sum()
    }
}

/// The commit of one partition. The partition is not fetched until it has ended.
pub(super) struct Commit {
    pub(super) partition: Rc<Partition>,
    /// See [`Fetcher::number_of`].
    pub(super) follower_number: Option<u64>,
    /// The leader's epoch, high watermark and log start offset, which apply afterwards.
    pub(super) watermarks: Option<(LeaderEpoch, Offset, Offset)>,
    pub(super) size: ResponseSize,
}

/// A commit that has begun, and the future of its end.
pub(super) type Begun<F> = (Commit, F);

/// Returns when each commit has ended or is late.
pub(super) async fn await_all(
    shard: &Rc<Shard>,
    fetcher: &Rc<Fetcher>,
    mut commits: Vec<Begun<impl Future<Output = Result<(), DiskFault>>>>,
) {
    // A full directory needs no bound on its late commits, because it accepts no more records.
    let bytes_max = shard.node.config.replication.fetch_response_max_bytes as usize;
    let may_be_late = fetcher.commits.late_bytes() < bytes_max
        && fetcher.may_delay_producers()
        && fetcher.partition_count() > 1;
    let bytes = commits.iter().map(|(commit, _)| commit.size.bytes).sum();
    let (began, mut directories) = (reactor::now(), Vec::new());
    while let Some(dir) = commits.first().map(|(commit, _)| commit.partition.dir()) {
        let response = ResponsePart { began, dir, bytes };
        let is_elsewhere = |(commit, _): &mut Begun<_>| commit.partition.dir() != dir;
        let others = commits.extract_if(.., is_elsewhere).collect();
        let of_dir = std::mem::replace(&mut commits, others);
        let awaited = await_directory(shard, fetcher, of_dir, response, may_be_late);
        if commits.is_empty() && directories.is_empty() {
            return awaited.await;
        }
        directories.push(awaited);
    }
    // Side by side, because a commit that is awaited after a slower one would not show its time.
    reactor::join_all(directories).await;
}

async fn await_directory(
    shard: &Rc<Shard>,
    fetcher: &Rc<Fetcher>,
    commits: Vec<Begun<impl Future<Output = Result<(), DiskFault>>>>,
    response: ResponsePart,
    may_be_late: bool,
) {
    let (ResponsePart { began, dir, .. }, times, mut late) = (response, &fetcher.commits.times, None);
    for (commit, end) in commits {
        let (partition, mut end) = (commit.partition.clone(), pin!(end));
        let mut result = poll_immediate(end.as_mut()).await;
        if result.is_none() {
            result = if may_be_late {
                let deadline = began + times.borrow().late_after(dir);
                reactor::timeout_at(deadline, end).await.ok()
            } else {
                room::await_unless_full(shard, &partition, end).await
            };
            if result.is_some() {
                times.borrow_mut().note_commit(dir, began, reactor::now());
            }
        }
        let (size, watermarks) = (commit.size, commit.watermarks);
        match result {
            Some(result) => commit.end(shard, fetcher, result),
            None => {
                let response = late.get_or_insert_with(|| Rc::new(response));
                commit.continue_late(shard.clone(), fetcher.clone(), response.clone());
            }
        }
        if let Some((_, high_watermark, _)) = watermarks {
            follower_throttle::charge(shard, fetcher, &partition, size, high_watermark);
        }
    }
    fetcher
        .commits
        .late
        .borrow_mut()
        .extend(late.as_ref().map(Rc::downgrade));
}

impl Commit {
    /// Begins to commit the whole log.
    pub(super) fn begin(self) -> Begun<impl Future<Output = Result<(), DiskFault>> + use<>> {
        let end = self.partition.log.commit(self.partition.log.end_offset());
        (self, end)
    }

    /// The partition leaves the session meanwhile. Otherwise the leader would send the same records again.
    fn continue_late(self, shard: Rc<Shard>, fetcher: Rc<Fetcher>, response: Rc<ResponsePart>) {
        fetcher.mark_changed(&self.partition.id);
        let (commit, end) = self.begin();
        reactor::spawn(async move {
            commit.end(&shard, &fetcher, end.await);
            // Only the last one, or a single stall of many partitions would decide the mean.
            if let Some(response) = Rc::into_inner(response) {
                fetcher
                    .commits
                    .times
                    .borrow_mut()
                    .note_commit(response.dir, response.began, reactor::now());
            }
            fetcher.wake.notify_one();
        })
        .detach();
    }

    /// The records are on disk, or the disk has failed.
    pub(super) fn end(self, shard: &Rc<Shard>, fetcher: &Rc<Fetcher>, result: Result<(), DiskFault>) {
        let (partition, key) = (&self.partition, &self.partition.id);
        // A later follower may have a truncation of its own under way, and must not fetch before its end.
        let is_same_follower = fetcher.number_of(key) == self.follower_number;
        if let Err(fault) = result {
            tracing::error!(topic = %partition.topic, partition = key.partition.0, %fault, "cannot commit replicated records");
            shard.disk_failed(partition);
            if is_same_follower {
                fetcher.with(key, |follower| follower.handle_failed(reactor::now()));
            }
            return;
        }
        if let Some((epoch, high_watermark, log_start)) = self.watermarks {
            partition.follow_watermarks(epoch, high_watermark, log_start);
        }
        partition.advance(); // the replica may be the leader by now
        if is_same_follower {
            fetcher.with(key, |follower| follower.handle_log(&partition.log));
        }
        sync_and_report(shard, fetcher, partition);
    }
}
