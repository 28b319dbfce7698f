//! One mirror partition that this shard leads.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;

use config::MirrorTopic;
use metadata::controller::RecordedStop;
use mirror::Problem;
use mirror::copy::{Leadership, PartitionCopy, SourceRequest, stop_problem};
use reactor::Instant;
use shard::Shard;
use types::{LeaderEpoch, TopicIdPartition};

use super::fetcher::Fetcher;
use super::led_mirrors::Topic;
use super::link::Link;
use super::session::SourceKey;

/// The leader's role in a mirror partition, as the image has it. An entry ends when its role changes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct CopyRole {
    pub epoch: LeaderEpoch,
    /// False during a failover. The entry then only keeps the last lag.
    pub copies: bool,
    pub stop: Option<RecordedStop>,
}

/// A mirror partition that this shard leads. The entry holds no [`shard::partition::Partition`], so that an idle log can close.
pub(super) struct Entry {
    pub key: TopicIdPartition,
    pub topic: Arc<str>,
    pub link: Rc<Link>,
    pub role: CopyRole,
    /// The bytes that this shard has copied for the whole topic.
    pub copied_bytes: Rc<Cell<u64>>,
    /// Why an action has not ended.
    pub blocker: RefCell<Option<Problem>>,
    copy: RefCell<PartitionCopy>,
    fetcher: RefCell<Option<Rc<Fetcher>>>,
    /// Changes whenever the responses to earlier requests no longer count.
    turn: Cell<u64>,
    /// The partition is in its fetcher's session, and has been in a response since it joined. So the source reports every change.
    is_answered: Cell<bool>,
    busy_count: Cell<u32>,
    is_retired: Cell<bool>,
}

/// An action that has not ended. The partition is in no request until this is dropped.
pub(super) struct BusyGuard {
    entry: Rc<Entry>,
    fetcher: Option<Rc<Fetcher>>,
}

impl Entry {
    /// The entry continues the lag of the topic's present entry for this partition.
    pub fn new(
        key: TopicIdPartition,
        topic: &Topic,
        link: &Rc<Link>,
        mark: &MirrorTopic,
        role: CopyRole,
    ) -> Rc<Entry> {
        let leadership = Leadership {
            leader_epoch: role.epoch,
            source_topic_id: mark.source_topic_id,
            created_ms: mark.created_ms,
            may_be_adopted: link.settings.is_failback,
        };
        let earlier = topic
            .entries
            .get(&key.partition)
            .map(|earlier| earlier.copy.borrow());
        let copy = PartitionCopy::new(reactor::now(), reactor::wall_ms(), leadership, earlier.as_deref());
        Rc::new(Entry {
            key,
            topic: topic.name.clone(),
            link: link.clone(),
            role,
            copied_bytes: topic.copied_bytes.clone(),
            blocker: RefCell::default(),
            copy: RefCell::new(copy),
            fetcher: RefCell::default(),
            turn: Cell::new(link.worker.new_turn()),
            is_answered: Cell::new(false),
            busy_count: Cell::new(0),
            is_retired: Cell::new(false),
        })
    }

    pub fn shard(&self) -> &Rc<Shard> {
        &self.link.worker.shard
    }

    pub fn source_key(&self) -> SourceKey {
        (self.topic.clone(), self.key.partition)
    }

    /// Passes the rules to `tell`. Only now do they learn of the responses that have left the partition out.
    pub fn with<T>(&self, tell: impl FnOnce(&mut PartitionCopy) -> T) -> T {
        let mut copy = self.copy.borrow_mut();
        if self.is_answered.get()
            && !self.is_busy()
            && let Some(fetcher) = &*self.fetcher.borrow()
        {
            copy.handle_silence(fetcher.heard_at.get());
        }
        tell(&mut copy)
    }

    pub fn ask(&self, fetch_version: i16) -> Option<SourceRequest> {
        self.copy.borrow().ask(fetch_version).filter(|_| !self.is_busy())
    }

    /// Whether the source has more records, or may have.
    pub fn is_behind(&self) -> bool {
        let copy = self.copy.borrow();
        copy.source_end().is_none_or(|source_end| source_end > copy.end())
    }

    pub fn problem(&self, now: Instant) -> Option<Problem> {
        let copy = self.copy.borrow();
        if let Some(stop) = copy.stop() {
            let truncations = self.link.worker.truncations.borrow();
            let failed = truncations.get(&(self.key, self.role.epoch)).cloned().flatten();
            return Some(failed.unwrap_or_else(|| stop_problem(stop)));
        }
        let blocker = self.blocker.borrow().clone();
        blocker
            .or_else(|| copy.problem(now).map(|problem| Problem::clone(problem)))
            .or_else(|| self.fetcher()?.problem(now))
    }

    pub fn fetcher(&self) -> Option<Rc<Fetcher>> {
        self.fetcher.borrow().clone()
    }

    /// Moves the partition to another fetcher, or lets it join the session of its present one anew.
    pub fn assign(self: &Rc<Self>, fetcher: Option<Rc<Fetcher>>) {
        self.begin_turn();
        if let Some(earlier) = self.fetcher.replace(fetcher.clone()) {
            earlier.remove(self);
        }
        if let Some(fetcher) = fetcher {
            fetcher.add(self);
        }
    }

    /// Makes the fetcher look at the partition before its next request.
    pub fn touch(&self) {
        if let Some(fetcher) = &*self.fetcher.borrow() {
            fetcher.mark_changed(self.source_key());
        }
    }

    pub fn turn(&self) -> u64 {
        self.turn.get()
    }

    pub fn begin_turn(&self) {
        self.left_session();
        self.turn.set(self.link.worker.new_turn());
    }

    pub fn was_answered(&self) {
        self.is_answered.set(true);
    }

    pub fn left_session(&self) {
        self.with(|_| self.is_answered.set(false));
    }

    pub fn is_busy(&self) -> bool {
        self.busy_count.get() > 0
    }

    pub fn mark_busy(self: &Rc<Self>) -> BusyGuard {
        self.busy_count.set(self.busy_count.get() + 1);
        self.touch();
        let fetcher = self.fetcher();
        if let Some(fetcher) = &fetcher {
            fetcher.busy_count.set(fetcher.busy_count.get() + 1);
        }
        BusyGuard {
            entry: self.clone(),
            fetcher,
        }
    }

    pub fn is_retired(&self) -> bool {
        self.is_retired.get()
    }

    /// The entry asks and appends nothing from now on.
    pub fn retire(self: &Rc<Self>) {
        self.is_retired.set(true);
        self.assign(None);
    }
}

impl Drop for BusyGuard {
    fn drop(&mut self) {
        self.entry.busy_count.set(self.entry.busy_count.get() - 1);
        self.entry.touch();
        if let Some(fetcher) = &self.fetcher {
            fetcher.busy_count.set(fetcher.busy_count.get() - 1);
        }
    }
}
