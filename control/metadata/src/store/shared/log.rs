//! The handle of the log, a member's state, and reads.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use reactor::sync::Notify;
use reactor::{Instant, Task};
use types::{ControllerEpoch, Offset};

use super::entry;
use super::keys::Keys;
use super::outage::Outage;
use super::position::PositionFile;
use super::value::{Epochs, Head, SnapshotHead};
use crate::store::batch::LogBatch;
use crate::store::error::{LogFault, OpenError, ReadError};
use crate::store::kv::{KeyValue, LeaseId, Order, Store, StoreError, Version};
use crate::store::meta_log::{Leadership, Member};

/// Entries per read. Each may have nearly a megabyte, if an earlier release wrote it.
const ENTRIES_PER_RANGE: usize = 32;
/// Size of the latest entries kept in memory for followers in this process. Older ones are read from the
/// store.
const CACHE_BYTES_MAX: u64 = 16 << 20;

/// Handle of the log. It belongs to the reactor on which the log was opened. The member stays registered
/// while a handle exists.
#[derive(Clone)]
pub struct StoreMetaLog(Rc<Membership>);

/// Ends with the last handle.
struct Membership {
    shared: Rc<Shared>,
    tasks: Vec<Task<()>>,
    /// The file that stores how far the log was followed.
    position: Option<PositionFile>,
}

impl Membership {
    fn stop(&self) {
        self.tasks.iter().for_each(Task::abort);
        if let Some(position) = &self.position {
            position.write_last(&self.shared);
        }
    }
}

impl Drop for Membership {
    fn drop(&mut self) {
        self.shared.store.revoke(self.shared.state.borrow().lease);
        self.stop();
    }
}

pub(super) struct Shared {
    pub(super) store: Store,
    pub(super) keys: Keys,
    pub(super) member: Member,
    pub(super) lease_ttl: Duration,
    pub(super) state: RefCell<State>,
    /// Notified when `state` changes.
    pub(super) changed: Notify,
    /// Notified when the lease is found to be lost.
    pub(super) renew: Notify,
    /// A write is in progress.
    writing: Cell<bool>,
    written: Notify,
    /// The store does not let this member compact its history, and the operator was told.
    pub(super) is_history_refused: Cell<bool>,
}

/// Invariants: `cached` is empty, or has no gaps and ends at `end_offset`. Everything below `end_offset` is
/// in the log.
pub(super) struct State {
    pub(super) end_offset: Offset,
    /// [`Head::cost`] at `end_offset`, or slightly less.
    pub(super) end_cost: u64,
    pub(super) log_id: uuid::Uuid,
    pub(super) cached: VecDeque<(Rc<LogBatch>, u64)>,
    pub(super) cached_bytes: u64,
    pub(super) epochs: Epochs,
    pub(super) controller: Option<(Leadership, Version)>,
    /// Set while this member is the controller.
    pub(super) leads: Option<Leading>,
    pub(super) snapshot: Option<(SnapshotHead, Version)>,
    pub(super) lease: LeaseId,
    pub(super) fault: Option<LogFault>,
    /// Why the store rejects writes at the moment.
    pub(super) outage: Option<Outage>,
    /// Increases when this member changes the controller itself: results of earlier reads are then outdated.
    pub(super) generation: u64,
}

/// State that the next append expects.
#[derive(Copy, Clone, Debug)]
pub(super) struct Leading {
    pub(super) epoch: ControllerEpoch,
    pub(super) epoch_version: Version,
    pub(super) head: Head,
    pub(super) head_version: Version,
}

/// Result of passing an entry to [`State::accept`].
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum Accepted {
    Next,
    Known,
    /// Entries before it are missing.
    Gap,
}

impl State {
    /// Adds an entry if it is the next one.
    pub(super) fn accept(&mut self, batch: LogBatch, value_bytes: usize) -> Accepted {
        if batch.base_offset < self.end_offset {
            return Accepted::Known;
        }
        if batch.base_offset > self.end_offset {
            return Accepted::Gap;
        }
        let cost = entry::cost(value_bytes);
        self.end_offset = batch.last_offset.next();
        self.end_cost += cost;
        self.cached.push_back((Rc::new(batch), cost));
        self.cached_bytes += cost;
        while self.cached_bytes > CACHE_BYTES_MAX && self.cached.len() > 1 {
            if let Some((_, cost)) = self.cached.pop_front() {
                self.cached_bytes -= cost;
            }
        }
        Accepted::Next
    }

    /// Moves the end to `head`, past entries that were not read.
    pub(super) fn jump(&mut self, head: &Head) {
        if head.offset > self.end_offset {
            self.end_offset = head.offset;
            self.end_cost = head.cost;
            self.cached.clear();
            self.cached_bytes = 0;
        }
    }

    pub(super) fn log_start(&self) -> Offset {
        self.snapshot
            .as_ref()
            .map_or(Offset::ZERO, |(head, _)| head.log_start)
    }

    /// Applies a read of `controller_epoch`. An epoch after our own deposes this member.
    pub(super) fn saw_epochs(&mut self, epochs: Epochs) {
        if epochs.current() < self.epochs.current() {
            return;
        }
        if self.leads.is_some_and(|own| own.epoch < epochs.current()) {
            tracing::warn!(
                epoch = epochs.current().0,
                "another member has become the controller"
            );
            self.leads = None;
        }
        self.epochs = epochs;
    }

    /// Reads from the cache, if it contains `from`.
    fn cached_from(&self, from: Offset, max_bytes: usize) -> Option<Vec<LogBatch>> {
        let first = self.cached.partition_point(|(batch, _)| batch.last_offset < from);
        let holds = self
            .cached
            .get(first)
            .is_some_and(|(batch, _)| batch.base_offset <= from);
        if !holds {
            return None;
        }
        let mut batches = Vec::new();
        let mut left = max_bytes as u64;
        for (batch, cost) in self.cached.range(first..) {
            batches.push(LogBatch::clone(batch));
            left = left.saturating_sub(*cost);
            if left == 0 {
                break;
            }
        }
        Some(batches)
    }
}

impl StoreMetaLog {
    pub(super) fn new(
        shared: Rc<Shared>,
        tasks: Vec<Task<()>>,
        position: Option<PositionFile>,
    ) -> StoreMetaLog {
        StoreMetaLog(Rc::new(Membership {
            shared,
            tasks,
            position,
        }))
    }

    /// See [`crate::store::MetaLog::close`].
    pub fn close(&self) {
        self.0.stop();
    }

    pub(super) fn shared(&self) -> &Rc<Shared> {
        &self.0.shared
    }

    pub fn controller(&self) -> Option<Leadership> {
        let state = self.shared().state.borrow();
        state
            .controller
            .as_ref()
            .map(|(leadership, _)| leadership.clone())
    }

    pub async fn controller_changed(&self, seen: Option<&Leadership>) -> Option<Leadership> {
        loop {
            let changed = self.shared().changed.notified();
            let controller = self.controller();
            if controller.as_ref() != seen {
                return controller;
            }
            changed.await;
        }
    }

    /// See [`crate::store::MetaLog::is_unchanged`]. Only one try, because the caller needs the answer now.
    pub async fn is_unchanged(&self, epoch: ControllerEpoch, next: Offset) -> bool {
        let shared = self.shared();
        let log_id = shared.state.borrow().log_id;
        // Read the epoch last: it proves that no later one had begun before this answer.
        let Ok(Some(head)) = shared.store.get_confirmed(&shared.keys.log_head()).await else {
            return false;
        };
        let ends_there =
            Head::decode(&head.value).is_ok_and(|head| head.log_id == log_id && head.offset == next);
        let Ok(Some(epochs)) = shared.store.get_confirmed(&shared.keys.controller_epoch()).await else {
            return false;
        };
        ends_there && Epochs::decode(&epochs.value).is_ok_and(|epochs| epochs.current() == epoch)
    }

    pub(crate) fn log_id(&self) -> uuid::Uuid {
        self.shared().state.borrow().log_id
    }

    /// The store's name in messages.
    pub fn store_name(&self) -> &'static str {
        self.shared().store.name()
    }

    pub async fn read(&self, from: Offset, max_bytes: usize) -> Result<Vec<LogBatch>, ReadError> {
        let shared = self.shared();
        {
            let state = shared.state.borrow();
            if from > state.end_offset {
                return Err(ReadError::PastEnd {
                    from,
                    end: state.end_offset,
                });
            }
            let log_start = state.log_start();
            if from < log_start {
                return Err(ReadError::BehindLog { from, log_start });
            }
            if from == state.end_offset {
                return Ok(Vec::new());
            }
            if let Some(batches) = state.cached_from(from, max_bytes) {
                return Ok(batches);
            }
        }
        shared.read_store(from, max_bytes).await
    }

    pub fn bytes_since_snapshot(&self) -> u64 {
        let state = self.shared().state.borrow();
        let snapshot = state.snapshot.as_ref().map_or(0, |(head, _)| head.cost);
        state.end_cost.saturating_sub(snapshot)
    }

    pub fn start_offset(&self) -> Offset {
        self.shared().state.borrow().log_start()
    }

    pub fn end_offset(&self) -> Offset {
        self.shared().state.borrow().end_offset
    }

    pub async fn wait_past(&self, offset: Offset) -> Result<Offset, LogFault> {
        loop {
            let changed = self.shared().changed.notified();
            {
                let state = self.shared().state.borrow();
                if state.end_offset > offset {
                    return Ok(state.end_offset);
                }
                if let Some(fault) = &state.fault {
                    return Err(fault.clone());
                }
            }
            changed.await;
        }
    }
}

impl Shared {
    pub(super) fn new(store: Store, keys: Keys, member: Member, lease_ttl: Duration, state: State) -> Shared {
        Shared {
            store,
            keys,
            member,
            lease_ttl,
            state: RefCell::new(state),
            changed: Notify::new(),
            renew: Notify::new(),
            writing: Cell::new(false),
            written: Notify::new(),
            is_history_refused: Cell::new(false),
        }
    }

    async fn read_store(&self, from: Offset, max_bytes: usize) -> Result<Vec<LogBatch>, ReadError> {
        let mut batches: Vec<LogBatch> = Vec::new();
        let mut left = max_bytes as u64;
        let mut next = from;
        loop {
            let end = self.state.borrow().end_offset;
            let range = self.keys.entries(next, end);
            let mut found = self.range(&range, Order::Ascending, ENTRIES_PER_RANGE).await;
            let begins_at = found.first().and_then(|first| self.keys.entry_offset(&first.key));
            if batches.is_empty() && begins_at != Some(from) {
                // `from` lies within an entry, or its entry was deleted
                let before = self.keys.entries(Offset::ZERO, from);
                let mut whole = self.range(&before, Order::Descending, 1).await;
                whole.append(&mut found);
                found = whole;
            }
            let is_empty = found.is_empty();
            for found in found {
                let (batch, bytes) = self.decode_entry(&found)?;
                let follows = match batches.last() {
                    Some(last) => batch.base_offset == last.last_offset.next(),
                    None => batch.base_offset <= from && batch.last_offset >= from,
                };
                if !follows {
                    if batches.is_empty() && batch.last_offset < from {
                        continue; // completely before `from`
                    }
                    break;
                }
                next = batch.last_offset.next();
                left = left.saturating_sub(bytes as u64);
                batches.push(batch);
                if left == 0 {
                    return Ok(batches);
                }
            }
            if batches.is_empty() {
                return Err(self.missing(from).await);
            }
            if is_empty || next >= end {
                return Ok(batches);
            }
        }
    }

    /// Why the log has no entry that contains `from`.
    async fn missing(&self, from: Offset) -> ReadError {
        if let Err(error) = self.read_snapshot_head().await {
            tracing::warn!(%error, "snap_head cannot be read");
        }
        let log_start = self.state.borrow().log_start();
        if from < log_start {
            return ReadError::BehindLog { from, log_start };
        }
        ReadError::Missing { offset: from }
    }

    pub(super) fn decode_entry(&self, found: &KeyValue) -> Result<(LogBatch, usize), ReadError> {
        let base = self.keys.entry_offset(&found.key).unwrap_or(Offset(-1));
        let batch = entry::decode(base, &found.value).map_err(|what| ReadError::Damaged {
            path: found.key.clone().into(),
            offset: base,
            what,
        })?;
        Ok((batch, found.value.len()))
    }

    /// Reads `snap_head` again.
    pub(super) async fn read_snapshot_head(&self) -> Result<(), OpenError> {
        let key = self.keys.snapshot_head();
        let found = self.get(&key).await;
        let found = found
            .map(|found| SnapshotHead::decode(&found.value).map(|head| (head, found.version)))
            .transpose()
            .map_err(|what| OpenError::Value { key, what })?;
        let mut state = self.state.borrow_mut();
        let end = |snapshot: &Option<(SnapshotHead, Version)>| snapshot.as_ref().map(|(head, _)| head.id);
        if end(&found) >= end(&state.snapshot) {
            state.snapshot = found;
        }
        Ok(())
    }

    /// Retries however long the store is away.
    pub(super) async fn get(&self, key: &str) -> Option<KeyValue> {
        let mut backoff = StoreBackoff::default();
        loop {
            match self.store.get(key).await {
                Ok(found) => return found,
                Err(error) => backoff.wait(&error).await,
            }
        }
    }

    /// Retries however long the store is away.
    pub(super) async fn range(
        &self,
        range: &crate::store::kv::KeyRange,
        order: Order,
        limit: usize,
    ) -> Vec<KeyValue> {
        let mut backoff = StoreBackoff::default();
        loop {
            match self.store.range(range, order, limit).await {
                Ok(found) => return found.entries,
                Err(error) => backoff.wait(&error).await,
            }
        }
    }

    /// The log can no longer be followed or written.
    pub(super) fn fail(&self, operation: &'static str, key: &str, cause: &str) -> LogFault {
        let fault = LogFault {
            operation,
            path: Path::new(key).into(),
            cause: cause.into(),
        };
        tracing::error!(%fault, "the metadata log can no longer be used");
        let fault = {
            let mut state = self.state.borrow_mut();
            state.leads = None;
            state.fault.get_or_insert(fault).clone()
        };
        self.changed.notify_waiters();
        fault
    }

    /// Waits until no write is in progress, and blocks other writes until the result is dropped.
    pub(super) async fn turn(self: &Rc<Self>) -> WritePermit {
        loop {
            let written = self.written.notified();
            if !self.writing.replace(true) {
                return WritePermit(Rc::clone(self));
            }
            written.await;
        }
    }
}

/// The exclusive right to write; see [`Shared::turn`].
pub(super) struct WritePermit(Rc<Shared>);

impl Drop for WritePermit {
    fn drop(&mut self) {
        self.0.writing.set(false);
        self.0.written.notify_waiters();
    }
}

/// Increasing pauses between calls to a store that does not answer. Short at first, since most outages are an
/// election in the store.
#[derive(Default)]
pub(super) struct StoreBackoff {
    tries: u32,
    /// When the next log message is due. `metadata::service` has already reported the wait; this message adds
    /// the reason.
    log_at: Option<Instant>,
}

impl StoreBackoff {
    const DELAYS: types::Backoff = types::Backoff::from_millis(5, 500);
    const LOG_AFTER: Duration = Duration::from_secs(2);
    const LOG_INTERVAL: Duration = Duration::from_secs(30);

    pub(super) async fn wait(&mut self, why: &StoreError) {
        self.pause(&why.to_string()).await;
    }

    pub(super) async fn pause(&mut self, why: &str) {
        let longest = Self::DELAYS.delay_at(self.tries);
        self.tries = self.tries.saturating_add(1);
        let now = reactor::now();
        let log_at = *self.log_at.get_or_insert(now + Self::LOG_AFTER);
        if now >= log_at {
            tracing::warn!(tries = self.tries, why, "waiting for the store");
            self.log_at = Some(now + Self::LOG_INTERVAL);
        }
        // Random, so that the members do not all return at once.
        let nanos = u64::try_from(longest.as_nanos()).unwrap_or(1).max(2);
        let half = nanos / 2;
        reactor::sleep(Duration::from_nanos(half + reactor::random_u64() % half.max(1))).await;
    }
}
