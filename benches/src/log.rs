//! The log for the benches.

use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use engine::batch::{BatchInfo, Codec, Limits, Origin, validate};
use engine::directory::DirName;
use engine::journal::JournalConfig;
use engine::log::{AppendContext, Durability, Log, LogConfig};
use engine::{LogDirectory, ShardLogs};
use reactor::disk;
use types::{LeaderEpoch, PartitionId, Timestamp, TopicPartition};
use uuid::Uuid;

/// Runs `main` on a reactor of this thread.
pub fn run<F: Future>(main: F) -> F::Output {
    reactor::run(reactor::Config::default(), main).expect("a reactor")
}

/// Locks a log directory for all its shards.
pub fn directory(dir: &Path) -> Arc<LogDirectory> {
    LogDirectory::open(dir).expect("a sound directory")
}

/// A shard with one log, opened as the broker opens it.
pub struct Opened {
    dir: PathBuf,
    logs: ShardLogs,
    pub log: Log,
}

impl Opened {
    /// The only shard of a directory. Creates the log if it does not exist.
    pub async fn new(dir: &Path, durability: Durability) -> Opened {
        Opened::shard(directory(dir), 0, 1, durability).await
    }

    /// One of `shard_count` shards that share the directory's journal.
    pub async fn shard(
        directory: Arc<LogDirectory>,
        index: usize,
        shard_count: usize,
        durability: Durability,
    ) -> Opened {
        let (partition, topic_id) = (
            TopicPartition::new("bench", PartitionId(index as i32)),
            Uuid::from_u128(1),
        );
        let (dir, state) = (
            directory.path().to_owned(),
            directory.found_state(&partition, topic_id),
        );
        let journal = JournalConfig {
            shard_count,
            ..JournalConfig::default()
        };
        let logs = ShardLogs::new(directory, journal, Default::default());
        let config = Rc::new(LogConfig {
            durability,
            file_delete_delay_ms: 0,
            ..LogConfig::default()
        });
        let (log, _) = logs
            .open(&partition, topic_id, config, state)
            .await
            .expect("a sound log");
        Opened { dir, logs, log }
    }

    /// A clean shutdown.
    pub async fn close(self) {
        self.logs.stop(&[self.log]).await.expect("a disk that works");
    }

    /// Deletes the log. The journal's files stay for the next one.
    pub async fn delete(self) {
        self.log.delete().await.expect("a directory that can go");
        self.logs.close().await.expect("a disk that works");
        // The folder is removed in the background. The next opening would remove the same files, and its round would share the disk.
        let is_deleted = |entry: &disk::DirEntry| DirName::parse(&entry.name) == DirName::Deleted;
        while disk::read_dir(&self.dir)
            .expect("a sound directory")
            .iter()
            .any(is_deleted)
        {
            reactor::sleep(Duration::from_millis(1)).await;
        }
    }
}

/// Appends the same batch again and again. The log writes a new offset into it each time.
#[derive(Debug)]
pub struct Producer {
    bytes: BytesMut,
    info: BatchInfo,
    context: AppendContext,
}

impl Producer {
    /// A producer of uncompressed batches of about `size_bytes`.
    pub fn new(size_bytes: usize) -> Self {
        let bytes = crate::batch(Codec::None, size_bytes);
        let info = validate(&bytes, &Limits::default()).expect("a valid batch");
        let context = AppendContext {
            leader_epoch: LeaderEpoch(0),
            origin: Origin::Client,
            now: Timestamp(0),
        };
        Producer { bytes, info, context }
    }

    pub fn size_bytes(&self) -> usize {
        self.bytes.len()
    }

    pub fn append(&mut self, log: &Log) {
        log.append(self.bytes.clone(), &self.info, &self.context)
            .expect("a log that takes batches");
    }
}
