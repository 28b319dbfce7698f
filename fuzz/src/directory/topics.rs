//! The topics of the directory, and the records that their producers have written.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use engine::batch::{Batch, BatchBuilder, Limits, Origin, Record, validate};
use engine::cache::RecordCache;
use engine::directory::OpenLogError;
use engine::journal::JournalConfig;
use engine::log::{AppendContext, CleanupPolicy, Log, LogConfig};
use engine::segment::ReuseSpace;
use engine::{LogDirectory, ShardLogs};
use types::{LeaderEpoch, Offset, PartitionId, Timestamp, TopicPartition};
use uuid::Uuid;

pub const LOG_DIR: &str = "/logs";
pub const NOW: Timestamp = Timestamp(1_700_000_000_000);

pub type Done = Result<(), Box<dyn Error>>;

/// Each has one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Topic {
    /// Small batches of idempotent and transactional producers, in several leader epochs.
    Orders,
    /// A compacted topic.
    Profiles,
    /// Large batches that bypass the journal.
    Images,
}

impl Topic {
    pub const ALL: [Topic; 3] = [Topic::Orders, Topic::Profiles, Topic::Images];

    pub fn partition(self) -> TopicPartition {
        TopicPartition::new(["orders", "profiles", "images"][self as usize], PartitionId(0))
    }

    pub fn id(self) -> Uuid {
        Uuid::from_u128(100 + self as u128)
    }

    pub fn shard(self) -> usize {
        self as usize % 2
    }

    pub async fn open(self, directory: &LogDirectory, shards: &[ShardLogs; 2]) -> Result<Log, OpenLogError> {
        let (partition, config) = (self.partition(), Rc::new(self.config()));
        let state = directory.found_state(&partition, self.id());
        let opened = shards[self.shard()]
            .open(&partition, self.id(), config, state)
            .await;
        Ok(opened?.0)
    }

    fn config(self) -> LogConfig {
        let (segment_bytes, cleanup_policy) = match self {
            Topic::Orders => (900, CleanupPolicy::DELETE),
            Topic::Profiles => (4 << 10, CleanupPolicy::COMPACT),
            Topic::Images => (16 << 10, CleanupPolicy::DELETE),
        };
        LogConfig {
            segment_bytes,
            cleanup_policy,
            index_interval_bytes: 150,
            retention_ms: -1,
            file_delete_delay_ms: 0,
            min_cleanable_dirty_ratio: 0.0,
            cleaner_dedupe_buffer_bytes: 4 << 10,
            producer_id_expiration_ms: i64::MAX,
            ..LogConfig::default()
        }
    }

    /// A batch of two records whose values no other batch has.
    pub fn batch(self, number: i64) -> BatchBuilder {
        let mut builder = BatchBuilder::new(Offset::ZERO);
        for record in [2 * number, 2 * number + 1] {
            // Two of three records have one of a few keys, so compaction removes some records of a batch.
            let key = format!("key {}", if record % 3 == 0 { record } else { -(record % 4) });
            let value = format!("{self:?} {record};").repeat(if self == Topic::Images { 200 } else { 1 });
            builder.append(
                Timestamp(NOW.0 - 2000 + number),
                Some(key.as_bytes()),
                Some(value.as_bytes()),
            );
        }
        builder
    }
}

/// Two shards on a journal of small files. No timer starts a checkpoint.
pub fn shards(directory: &Arc<LogDirectory>) -> [ShardLogs; 2] {
    let config = JournalConfig {
        shard_count: 2,
        file_bytes: 32 << 10,
        files_max: 3,
        segment_min_batch_bytes: 2_000,
        own_write_min_batch_bytes: 2_000,
        direct_write_min_bytes: 2_000,
        reuse: ReuseSpace::new(None),
        checkpoint_every: Duration::from_secs(3600),
        ..JournalConfig::default()
    };
    [(); 2].map(|()| ShardLogs::new(directory.clone(), config.clone(), RecordCache::default()))
}

/// The key and the value of a record.
pub type Content = (Vec<u8>, Vec<u8>);

pub fn content(record: &Record<'_>) -> Content {
    let bytes = |field: Option<&[u8]>| field.unwrap_or_default().to_vec();
    (bytes(record.key), bytes(record.value))
}

/// The records of one topic.
#[derive(Clone, Debug, Default)]
pub struct Written {
    pub records: BTreeMap<Offset, Content>,
    /// Records that a start has lost, and whose offsets were then used again.
    pub replaced: BTreeSet<Content>,
    /// The offsets of the markers that abort a transaction.
    pub aborts: BTreeSet<Offset>,
    /// The records below were deleted on purpose.
    pub start: Offset,
    /// The records below were acknowledged.
    pub acknowledged: Offset,
}

impl Written {
    /// Returns the offset of the batch.
    pub fn append(&mut self, log: &Log, builder: BatchBuilder) -> Result<Offset, Box<dyn Error>> {
        let bytes = builder.build()?;
        let batch = Batch::only(&bytes)?;
        let origin = match batch.attributes().is_control() {
            true => Origin::Coordinator,
            false => Origin::Client,
        };
        let limits = Limits {
            origin,
            ..Limits::default()
        };
        let context = AppendContext {
            leader_epoch: log.latest_epoch().unwrap_or(LeaderEpoch(0)),
            origin,
            now: NOW,
        };
        let base = log
            .append(bytes.clone(), &validate(&bytes, &limits)?, &context)?
            .base_offset;
        self.replaced.extend(self.records.split_off(&base).into_values());
        self.aborts.retain(|marker| *marker < base);
        for record in &batch.records(0)? {
            let record = record?;
            self.records
                .insert(base.saturating_add(record.offset.0), content(&record));
        }
        Ok(base)
    }

    pub async fn commit(&mut self, log: &Log) -> Done {
        let end = log.end_offset();
        log.commit(end).await?;
        log.set_high_watermark(end);
        self.acknowledged = end;
        Ok(())
    }
}
