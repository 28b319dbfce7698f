//! The directory of the tested logs, with its shards, restarts and crashes.

use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use engine::cache::RecordCache;
use engine::directory::PartitionCheckpoint;
use engine::journal::JournalConfig;
use engine::log::Log;
use engine::{LogDirectory, ShardLogs};
use types::{Offset, PartitionId, TopicPartition};
use uuid::Uuid;

use super::partition::{self, Partition};
use crate::choices::Choices;

const TOPIC: &str = "fuzzed";
const TOPIC_ID: Uuid = Uuid::from_u128(1);

pub struct Stage {
    temp: tempfile::TempDir,
    /// Number of starts, which names the current directory.
    lives: u32,
    shards: Vec<ShardLogs>,
    /// One for each shard.
    pub partitions: Vec<Partition>,
}

/// Files of 16 KiB, so that a run fills the ring, and batches on both routes. No timer starts a checkpoint.
fn journal_config(shard_count: usize) -> JournalConfig {
    JournalConfig {
        shard_count,
        file_bytes: 16 << 10,
        files_max: 3,
        segment_min_batch_bytes: 300,
        direct_write_min_bytes: 1,
        checkpoint_every: Duration::from_secs(3600),
        ..JournalConfig::default()
    }
}

fn name(shard: usize) -> TopicPartition {
    TopicPartition::new(TOPIC, PartitionId(shard as i32))
}

async fn start(dir: &Path, shard_count: usize) -> (Vec<ShardLogs>, Vec<Log>) {
    let directory = LogDirectory::open(dir).expect("a directory opens whatever a crash left");
    let (mut shards, mut logs) = (Vec::new(), Vec::new());
    for partition in (0..shard_count).map(name) {
        let shard = ShardLogs::new(
            directory.clone(),
            journal_config(shard_count),
            RecordCache::default(),
        );
        let state = directory.found_state(&partition, TOPIC_ID);
        let opened = shard
            .open(&partition, TOPIC_ID, Rc::new(partition::config()), state)
            .await;
        logs.push(opened.expect("a log opens whatever a crash left").0);
        assert!(shard.metrics().is_some(), "the log has no journal");
        shards.push(shard);
    }
    (shards, logs)
}

impl Stage {
    pub async fn open(shard_count: usize) -> Stage {
        // in memory if possible, because a run writes little and syncs often
        let temp = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir());
        let temp = temp.expect("a directory");
        let (shards, logs) = start(&temp.path().join("0"), shard_count).await;
        Stage {
            temp,
            lives: 0,
            shards,
            partitions: logs.into_iter().map(Partition::new).collect(),
        }
    }

    /// The log directory of this life.
    fn dir(&self) -> PathBuf {
        self.temp.path().join(self.lives.to_string())
    }

    /// Goes on in a copy of the directory, which `change` may alter first. The last life keeps its lock until it is dropped.
    async fn next_life(&mut self, change: impl FnOnce(&Path)) {
        let before = self.dir();
        self.lives += 1;
        copy_dir(&before, &self.dir());
        change(&self.dir());
        self.shards
            .iter()
            .for_each(|shard| shard.fail("its process has ended"));
        let (shards, logs) = start(&self.dir(), self.partitions.len()).await;
        self.shards = shards;
        for (partition, log) in self.partitions.iter_mut().zip(logs) {
            partition.reopened(log);
        }
        std::fs::remove_dir_all(before).unwrap_or_default();
    }

    /// Syncs the segments, so that the journal may overwrite its frames.
    pub async fn checkpoint(&self, shard: usize) {
        self.shards[shard].checkpoint().await;
    }

    /// A clean shutdown and restart.
    pub async fn restart(&mut self) {
        self.stop().await;
        self.next_life(|_| ()).await;
    }

    /// The process crashes, maybe with a power cut: what no sync of a segment has covered is complete, partly there, or overwritten.
    /// The journal must restore the committed records of it.
    pub async fn crash(&mut self, choices: &mut Choices<'_>) {
        // A helper thread must not rename files during the copy.
        reactor::join_all(self.partitions.iter().map(|partition| partition.log.next_sync())).await;
        let of_log =
            |(shard, partition): (usize, &Partition)| PartitionCheckpoint::of(name(shard), &partition.log);
        let mut checkpoints = Vec::from_iter(self.partitions.iter().enumerate().map(of_log));
        self.next_life(|dir| {
            for checkpoint in &mut checkpoints {
                let synced = checkpoint.recovery_point.unwrap_or_default();
                if choices.below(2) == 0 {
                    partition::tear(&dir.join(checkpoint.partition.to_string()), synced, choices);
                }
                // A broker has written its last checkpoint at some earlier time.
                checkpoint.recovery_point =
                    [None, Some(Offset(synced.0 / 2)), Some(synced)][choices.below(3)];
            }
            let copy = LogDirectory::lock(dir).expect("the copy");
            copy.files().write_checkpoints(&checkpoints).expect("checkpoints");
            let topic_ids = [(TOPIC.to_owned(), TOPIC_ID)];
            copy.files().write_topic_ids(topic_ids.into()).expect("topic ids");
        })
        .await;
    }

    pub async fn stop(&mut self) {
        for (shard, partition) in self.shards.drain(..).zip(&mut self.partitions) {
            shard
                .stop(std::slice::from_ref(&partition.log))
                .await
                .expect("a clean stop");
            partition.stopped();
        }
    }
}

/// Copies the directory in its current state. Files that are being deleted or replaced may disappear meanwhile.
fn copy_dir(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).expect("made");
    for entry in std::fs::read_dir(from).expect("the directory") {
        let entry = entry.expect("an entry");
        let (path, name) = (entry.path(), entry.file_name());
        if path.is_dir() {
            copy_dir(&path, &to.join(name));
            continue;
        }
        let copied = std::fs::copy(&path, to.join(name));
        assert!(copied.is_ok() || !path.exists(), "{copied:?}");
    }
}
