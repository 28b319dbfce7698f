//! The log for the benches.

use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use engine::batch::{BatchInfo, Codec, Limits, Origin, validate};
use engine::directory::{DirName, PartitionCheckpoint};
use engine::log::{AppendContext, Durability, Log, LogConfig};
use engine::{LogDirectory, ShardLogs};
use reactor::disk;
use types::{LeaderEpoch, PartitionId, Timestamp, TopicPartition};
use uuid::Uuid;

/// Runs `main` on a reactor of this thread.
pub fn run<F: Future>(main: F) -> F::Output {
    reactor::run(reactor::Config::default(), main).expect("a reactor")
}

/// A log directory with one log, opened as the broker opens it.
pub struct Opened {
    directory: Arc<LogDirectory>,
    logs: ShardLogs,
    pub log: Log,
}

impl Opened {
    /// Creates the log if it does not exist.
    pub async fn new(dir: &Path, durability: Durability) -> Opened {
        let directory = LogDirectory::open(dir).expect("a sound directory");
        let logs = ShardLogs::new(directory.clone(), Default::default(), Default::default());
        let config = Rc::new(LogConfig {
            durability,
            file_delete_delay_ms: 0,
            ..LogConfig::default()
        });
        let state = directory.found_state(&partition());
        let opened = logs.open(&partition(), Uuid::from_u128(1), config, state).await;
        let (log, _) = opened.expect("a sound log");
        Opened { directory, logs, log }
    }

    /// A clean shutdown.
    pub async fn close(self) {
        self.log.close().await.expect("a disk that works");
        self.logs.close().await.expect("a disk that works");
        let mut files = self.directory.files();
        let written = files.write_checkpoints(&[PartitionCheckpoint::of(partition(), &self.log)]);
        written
            .and_then(|()| files.mark_clean(0))
            .expect("a disk that works");
    }

    /// Deletes the log. The journal's files stay for the next one.
    pub async fn delete(self) {
        self.log.delete().await.expect("a directory that can go");
        self.logs.close().await.expect("a disk that works");
        // The folder is removed in the background. The next opening would remove the same files, and its round would share the disk.
        let dir = self.directory.path();
        let is_deleted = |entry: &disk::DirEntry| DirName::parse(&entry.name) == DirName::Deleted;
        while disk::read_dir(dir)
            .expect("a sound directory")
            .iter()
            .any(is_deleted)
        {
            reactor::sleep(Duration::from_millis(1)).await;
        }
    }
}

fn partition() -> TopicPartition {
    TopicPartition::new("bench", PartitionId(0))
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
