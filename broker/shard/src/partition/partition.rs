//! One replica: its log, its high watermark, and the fetches that wait for it.
//!
//! Timeline of an append. The order keeps acknowledged records from being lost, and consumers from reading
//! records that may vanish: append (page cache, offsets assigned) -> followers fetch -> commit (on stable
//! storage, here and there) -> high watermark advances -> waiting fetches read -> the producer is answered.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;

use config::TopicConfig;
use engine::format::RemotePart;
use engine::journal::Backlog;
use engine::log::Log;
use engine::recovery::OpenState;
use engine::replica::{FetchPosition, Leader};
use node::log_dirs::{ClosedPartition, DirIndex, LastState};
use node::metrics::Traffic;
use node::schema_ids::Demand;
use reactor::sync::Notify;
use types::{BrokerId, LeaderEpoch, Offset, TopicIdPartition};

use super::acknowledgements::Acknowledgements;
use super::follower::Follower;
use super::isr_changes::IsrChanges;
use super::mirror::MirrorState;
use super::page_reads::PageReads;
use super::purgatory::Watchers;
use super::role::Role;
use super::schema_queues::SchemaQueues;
use super::sent::{Sent, SentOfPartition};
use super::transaction_queues::TransactionQueues;
use super::unreadable::Unreadable;
use super::usage::{Extent, Usage};

/// Metrics per topic and shard.
#[derive(Debug, Default)]
pub struct TopicMetrics {
    pub bytes_in: Cell<u64>,
    pub messages_in: Cell<u64>,
    pub sent: Arc<Sent>,
}

impl TopicMetrics {
    pub fn traffic(&self) -> Traffic {
        Traffic {
            bytes_in: self.bytes_in.get(),
            bytes_out: self.sent.bytes(),
            records_in: self.messages_in.get(),
            records_out: self.sent.records(),
        }
    }
}

/// A partition of which this shard has a replica.
pub struct Partition {
    pub id: TopicIdPartition,
    pub topic: Arc<str>,
    pub log: Log,
    pub(super) metrics: Rc<TopicMetrics>,
    pub(super) bytes_in: Cell<u64>,
    pub sent: Arc<SentOfPartition>,
    pub(super) dir: DirIndex,
    pub(super) leader_epoch: Cell<i32>,
    pub(super) config: RefCell<Arc<TopicConfig>>,
    /// Wall-clock time at which the cleaner owes the log a look, even if the log closes before. `i64::MAX` once it has looked.
    pub cleaner_due_ms: Cell<i64>,
    /// [`Log::cleanable_end`] at the cleaner's last look, or when the log was opened.
    pub cleaner_seen: Cell<Offset>,
    /// A task verifies the segment in which a read has failed.
    pub is_verifying: Cell<bool>,
    /// The log has damage for which no other replica has supplied the records in time.
    pub is_beyond_repair: Cell<bool>,
    pub(super) watchers: RefCell<Watchers>,
    pub(super) page_reads: PageReads,
    pub(super) unreadable: RefCell<Unreadable>,
    pub(super) max_decompressed_bytes: usize,
    /// Records of `acks=0` that wait for their commit to begin. `None` while no task commits such records.
    pub(super) unawaited: RefCell<Option<Backlog>>,
    pub(super) role: RefCell<Role>,
    /// See [`super::RoleFacts::min_insync_max`].
    pub(super) min_insync_max: Cell<usize>,
    /// This replica leads, and no rule of mirrors applies to its appends. Other topics test only this flag.
    pub(super) takes_writes: Cell<bool>,
    pub(super) mirror: MirrorState,
    pub(super) acknowledgements: Acknowledgements,
    /// The end of the last append whose producer waits for no follower.
    pub(super) leader_acks_end: Cell<Offset>,
    pub(super) transaction_queues: Rc<TransactionQueues>,
    pub(super) schema_queues: SchemaQueues,
    /// Derived from `config`, so that no batch has to hash the topic's name.
    pub(super) schema_demand: Cell<Demand>,
    /// Fetch sessions of the followers, to notify them of appends. One per follower's connection.
    pub(super) followers: RefCell<Vec<Rc<dyn Follower>>>,
    pub(super) isr_changes: Rc<IsrChanges>,
    /// Notified when the lowest log start offset of the replicas may have changed.
    pub(super) low_watermark_moved: Notify,
    pub(super) usage: Usage,
    pub(super) busy_count: Cell<u32>,
    /// The log is being truncated. [`Self::truncation_end`] is notified at the end.
    pub(super) is_truncating: Cell<bool>,
    pub(super) truncation_end: Notify,
    /// The leader's remote part, while a task of this follower records it.
    pub(super) unrecorded_part: Cell<Option<RemotePart>>,
    /// The log's extent when it was opened, if the last close left it clean.
    pub(super) clean_extent: Option<Extent>,
}

impl Partition {
    /// A partition without other replicas, led by this broker.
    #[cfg(test)]
    pub fn new(
        id: TopicIdPartition,
        topic: Arc<str>,
        log: Log,
        leader_epoch: i32,
        config: Arc<TopicConfig>,
        max_decompressed_bytes: usize,
    ) -> Partition {
        let partition = Partition::without_role(id, topic, log, config, max_decompressed_bytes);
        partition.take_role(super::role::RoleFacts::alone(leader_epoch));
        partition
    }

    /// A partition that neither leads nor follows until it gets a role.
    pub fn without_role(
        id: TopicIdPartition,
        topic: Arc<str>,
        log: Log,
        config: Arc<TopicConfig>,
        max_decompressed_bytes: usize,
    ) -> Partition {
        Partition {
            id,
            schema_demand: Cell::new(Demand::of(&topic, &config)),
            topic,
            cleaner_seen: Cell::new(log.cleanable_end()),
            log,
            metrics: Rc::default(),
            bytes_in: Cell::new(0),
            sent: Arc::default(),
            dir: DirIndex::FIRST,
            leader_epoch: Cell::new(-1),
            config: RefCell::new(config),
            cleaner_due_ms: Cell::new(i64::MAX),
            is_verifying: Cell::new(false),
            is_beyond_repair: Cell::new(false),
            watchers: RefCell::default(),
            page_reads: PageReads::default(),
            unreadable: RefCell::default(),
            max_decompressed_bytes,
            unawaited: RefCell::default(),
            role: RefCell::new(Role::Follower),
            min_insync_max: Cell::new(usize::MAX),
            takes_writes: Cell::new(false),
            mirror: MirrorState::default(),
            acknowledgements: Acknowledgements::default(),
            leader_acks_end: Cell::new(Offset::ZERO),
            transaction_queues: Rc::default(),
            schema_queues: SchemaQueues::default(),
            followers: RefCell::default(),
            isr_changes: Rc::default(),
            low_watermark_moved: Notify::new(),
            usage: Usage {
                count: Cell::new(0),
                count_at_check: Cell::new(0),
                idle_since: Cell::new(reactor::now()),
            },
            busy_count: Cell::new(0),
            is_truncating: Cell::new(false),
            truncation_end: Notify::new(),
            unrecorded_part: Cell::new(None),
            clean_extent: None,
        }
    }

    /// The state to keep while the log is closed.
    pub fn to_closed(&self) -> ClosedPartition {
        let log = &self.log;
        let last_state = LastState {
            state: OpenState {
                clean: false,
                recovery_point: Some(log.recovery_point()),
                log_start: Some(log.start_offset()),
                cleaned: log.cleaned_offset(),
            },
            high_watermark: Some(log.high_watermark()),
            end: Some((log.end_offset(), FetchPosition::of(log).last_epoch)),
            last_record_epoch: self.last_record_epoch(),
            has_open_transactions: log.has_open_transactions(),
            truncated: self.mirror.truncated.get(),
            withdrawn_in: self.mirror.withdrawn_in.get(),
            source_start: Some(LeaderEpoch(self.leader_epoch())).zip(self.mirror.source_start.get()),
            rejected: self.transaction_queues.rejected(),
            size_bytes: Some(log.size_bytes()),
            remote_part: self.remote_tier().map(|tier| Box::new(tier.part)),
            visit_ms: i64::MAX,
            had_directory: true,
            is_missing: false,
            has_failed: false,
            replay: Default::default(),
            active_checked: log.active_checked(),
            false_epoch: log.false_epoch(),
            absent_consumer: log.absent_consumer(),
        };
        ClosedPartition {
            dir: self.dir(),
            last_state: Some(Box::new(last_state)),
        }
    }

    /// Restores the state of [`Partition::to_closed`] that no file has. The high watermark counts as far as the log still has the records.
    pub fn with_last_state(self, last: &LastState) -> Partition {
        let (start, end) = (self.log.local_start_offset(), self.log.end_offset());
        if let Some(known) = last.high_watermark {
            self.log.set_high_watermark(known.clamp(start, end));
        }
        self.set_truncated(last.truncated);
        self.mirror.withdrawn_in.set(last.withdrawn_in);
        self.transaction_queues.restore_rejected(&last.rejected);
        self
    }

    /// Restores the state of [`Partition::to_closed`] that only a leader has. Call it after [`Partition::take_role`].
    pub fn resume_leadership(&self, last: &LastState) {
        if self.leads() {
            // A log that has moved to another directory may have records of `acks=1` that its followers still lack.
            self.note_leader_acks(self.log.end_offset());
        }
        if let Some((epoch, start)) = last.source_start {
            self.follow_source_start(epoch, start);
        }
    }

    pub fn with_isr_changes(self, isr_changes: Rc<IsrChanges>) -> Partition {
        Partition { isr_changes, ..self }
    }

    pub fn with_directory(self, dir: DirIndex) -> Partition {
        Partition { dir, ..self }
    }

    pub fn with_metrics(self, metrics: Rc<TopicMetrics>) -> Partition {
        let sent = Arc::new(SentOfPartition::new(metrics.sent.clone()));
        Partition {
            metrics,
            sent,
            ..self
        }
    }

    /// With `clean`, the files are as [`Log::close`] left them. They need no closing unless the log changes.
    pub fn with_clean_files(self, clean: bool) -> Partition {
        let clean_extent = clean.then(|| Extent::of(&self.log));
        Partition { clean_extent, ..self }
    }

    /// Whether another replica may soon serve the records that a read has just found damaged.
    pub fn expects_repair(&self) -> bool {
        let is_known = self.log.first_flaw().is_some() && !self.is_beyond_repair.get();
        self.log.is_replicated() && (self.log.has_suspect() || is_known)
    }

    /// [`Log::last_record_epoch`], or `NONE`.
    pub fn last_record_epoch(&self) -> LeaderEpoch {
        self.log.last_record_epoch().unwrap_or(LeaderEpoch::NONE)
    }

    pub fn dir(&self) -> DirIndex {
        self.dir
    }

    /// Bytes that the replica has appended as the leader, since its log was opened.
    pub fn bytes_in(&self) -> u64 {
        self.bytes_in.get()
    }

    /// Bytes that the replica has sent to consumers, since its log was opened.
    pub fn bytes_out(&self) -> u64 {
        self.sent.bytes()
    }

    pub(crate) fn is_leader_throttled(&self, own: BrokerId) -> bool {
        self.config
            .borrow()
            .leader_throttled
            .contains(self.id.partition, own)
    }

    pub(crate) fn is_follower_throttled(&self, own: BrokerId) -> bool {
        self.config
            .borrow()
            .follower_throttled
            .contains(self.id.partition, own)
    }

    pub fn config(&self) -> Arc<TopicConfig> {
        self.config.borrow().clone()
    }

    pub fn set_config(&self, config: Arc<TopicConfig>, log_config: Rc<engine::log::LogConfig>) {
        let min_insync = config.min_insync_replicas.required(self.min_insync_max.get());
        self.mirror.follow_config(&config);
        if self.config.replace(config.clone()) != config {
            self.cleaner_due_ms.set(0);
            self.schema_demand.set(Demand::of(&self.topic, &config));
        }
        let start = self.log.start_offset();
        self.log.set_config(log_config);
        if self.log.start_offset() != start {
            self.log_start_moved(); // tiered storage was switched off
        }
        if self.leading(Leader::is_alone) == Some(false) {
            let (now, ends) = (reactor::now(), self.ends());
            self.as_leader(|leader| leader.handle_min_insync(now, ends, min_insync));
        }
    }
}

pub(super) fn add(cell: &Cell<u64>, n: u64) {
    cell.set(cell.get() + n);
}

#[cfg(test)]
pub mod tests;
