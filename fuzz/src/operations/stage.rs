//! The tested log and its model.

use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use engine::batch::{BatchBuilder, BatchHeader, Batches, Limits, Origin, validate};
use engine::directory::{DataDirectory, PartitionCheckpoint};
use engine::journal::JournalConfig;
use engine::log::file_name::{FileKind, FileName, Suffix};
use engine::log::{AppendContext, AppendError, Appended, Log, LogConfig, RecordCache};
use engine::{LogDirectory, ShardLogs};
use reactor::SendChunk;
use types::{
    LeaderEpoch, Offset, PartitionId, ProducerEpoch, ProducerId, Sequence, Timestamp, TopicPartition,
};
use uuid::Uuid;

use super::Choices;
use super::model::{Model, ModelBatch};

const PRODUCERS: usize = 3;

pub struct Stage {
    temp: tempfile::TempDir,
    /// Number of starts, which names the current directory.
    lives: u32,
    directory: Arc<LogDirectory>,
    logs: ShardLogs,
    log: Log,
    model: Model,
    epoch: i32,
    /// Next sequence of each producer.
    sequences: [i32; PRODUCERS],
}

/// Small sizes, so that a few batches exceed every limit.
fn config() -> LogConfig {
    LogConfig {
        segment_bytes: 700,
        index_interval_bytes: 100,
        file_delete_delay_ms: 0,
        producer_id_expiration_ms: i64::MAX,
        retention_ms: -1,
        ..LogConfig::default()
    }
}

/// Files of 16 KiB, so that a run fills the ring, and batches on both routes. No timer starts a checkpoint.
fn journal_config() -> JournalConfig {
    JournalConfig {
        file_bytes: 16 << 10,
        files_max: 3,
        segment_min_batch_bytes: 300,
        direct_write_min_bytes: 1,
        checkpoint_every: Duration::from_secs(3600),
        ..JournalConfig::default()
    }
}

fn partition() -> TopicPartition {
    TopicPartition::new("fuzzed", PartitionId(0))
}

/// Starts as a broker does: locks the directory, replays its journal, and recovers the log.
async fn start(dir: &Path) -> (Arc<LogDirectory>, ShardLogs, Log) {
    let directory = LogDirectory::open(dir).expect("a directory opens whatever a crash left");
    let logs = ShardLogs::new(directory.clone(), journal_config(), RecordCache::default());
    let state = directory.found_state(&partition());
    let opened = logs
        .open(&partition(), Uuid::from_u128(1), Rc::new(config()), state)
        .await;
    let (log, _) = opened.expect("a log opens whatever a crash left");
    assert!(logs.metrics().is_some(), "the log has no journal");
    (directory, logs, log)
}

impl Stage {
    pub async fn open() -> Stage {
        // in memory if possible, because a run writes little and syncs often
        let temp = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir());
        let temp = temp.expect("a directory");
        let (directory, logs, log) = start(&temp.path().join("0")).await;
        Stage {
            temp,
            lives: 0,
            directory,
            logs,
            log,
            model: Model::default(),
            epoch: 0,
            sequences: [0; PRODUCERS],
        }
    }

    /// The log directory of this life.
    fn dir(&self) -> PathBuf {
        self.temp.path().join(self.lives.to_string())
    }

    /// The checkpoint that a broker would have written at some time.
    fn checkpoint_at(&self, recovery_point: Option<Offset>) -> PartitionCheckpoint {
        PartitionCheckpoint {
            recovery_point,
            ..PartitionCheckpoint::of(partition(), &self.log)
        }
    }

    /// Goes on in a copy of the directory, which `change` may alter first. The last life keeps its lock until it is dropped.
    async fn next_life(&mut self, change: impl FnOnce(&Stage)) {
        let before = self.dir();
        self.lives += 1;
        copy_dir(&before, &self.dir());
        change(self);
        self.logs.fail("its process has ended");
        (self.directory, self.logs, self.log) = start(&self.dir()).await;
        std::fs::remove_dir_all(before).unwrap_or_default();
    }

    pub fn append(&mut self, choices: &mut Choices<'_>) {
        let builder = BatchBuilder::new(Offset(0));
        let appended = self.append_batch(choices, builder, None).expect("appended");
        assert!(!appended.duplicate);
    }

    pub fn append_from_producer(&mut self, choices: &mut Choices<'_>) {
        let producer = choices.below(PRODUCERS);
        let sequence = self.sequences[producer];
        let first = Sequence(sequence);
        let builder =
            BatchBuilder::new(Offset(0)).producer(ProducerId(producer as i64), ProducerEpoch(0), first);
        let appended = self
            .append_batch(choices, builder, Some((producer as i64, sequence)))
            .expect("the next sequence is welcome");
        assert!(!appended.duplicate);
        let records = appended.last_offset.0 - appended.base_offset.0 + 1;
        self.sequences[producer] = sequence + records as i32;
    }

    /// A producer without a response sends its last batch again, or a batch that is out of order.
    pub fn retry(&mut self, choices: &mut Choices<'_>) {
        let producer = choices.below(PRODUCERS) as i64;
        let last = self
            .model
            .batches
            .iter()
            .rev()
            .find(|batch| batch.producer.is_some_and(|(id, _)| id == producer));
        let Some(last) = last.cloned() else { return };
        let Some((_, sequence)) = last.producer else {
            return;
        };
        let is_gap = choices.below(4) == 0;
        let first = Sequence(if is_gap {
            self.sequences[producer as usize] + 5
        } else {
            sequence
        });
        let mut builder =
            BatchBuilder::new(Offset(0)).producer(ProducerId(producer), ProducerEpoch(0), first);
        for _ in last.base..=last.last {
            builder.append(Timestamp(last.timestamp), None, Some(b"again"));
        }
        let before = self.log.end_offset();
        let result = self.submit(builder);
        assert_eq!(
            self.log.end_offset(),
            before,
            "nothing is stored twice, or out of order"
        );
        match result {
            Ok(appended) => {
                assert!(appended.duplicate && !is_gap);
                assert_eq!(
                    (appended.base_offset.0, appended.last_offset.0),
                    (last.base, last.last)
                );
            }
            Err(AppendError::Producer { .. }) => assert!(is_gap, "a retry is answered as the first time"),
            Err(error) => panic!("{error}"),
        }
    }

    fn append_batch(
        &mut self,
        choices: &mut Choices<'_>,
        builder: BatchBuilder,
        producer: Option<(i64, i32)>,
    ) -> Result<Appended, AppendError> {
        let mut builder = builder;
        let shape = choices.byte();
        let records = 1 + i64::from(shape & 3);
        let timestamp = 1000 + i64::from(choices.byte());
        let value = vec![shape; usize::from(shape >> 2)];
        for _ in 0..records {
            builder.append(Timestamp(timestamp), Some(b"k"), Some(&value));
        }
        if shape & 0xf0 == 0xf0 {
            self.epoch += 1;
        }
        let end = self.model.end();
        let appended = self.submit(builder)?;
        assert_eq!(
            (appended.base_offset.0, appended.last_offset.0),
            (end, end + records - 1)
        );
        let bytes = self.bytes(end, 1 << 20, end + records, true);
        let header = BatchHeader::peek(&bytes).expect("the batch can be read at once");
        assert_eq!(
            (header.base_offset().0, header.last_offset().0),
            (end, end + records - 1)
        );
        assert_eq!(
            (header.leader_epoch().0, header.max_timestamp().0),
            (self.epoch, timestamp)
        );
        self.model.batches.push(ModelBatch {
            base: end,
            last: end + records - 1,
            timestamp,
            epoch: self.epoch,
            producer,
            bytes,
        });
        Ok(appended)
    }

    fn submit(&mut self, builder: BatchBuilder) -> Result<Appended, AppendError> {
        let batch = builder.build().expect("a batch");
        let info = validate(&batch, &Limits::default()).expect("valid");
        let context = AppendContext {
            leader_epoch: LeaderEpoch(self.epoch),
            origin: Origin::Client,
            now: Timestamp(2000),
        };
        self.log.append(batch, &info, &context)
    }

    pub async fn commit(&mut self) {
        self.log.commit(self.log.end_offset()).await.expect("a commit");
        self.log.set_high_watermark(self.log.end_offset());
        self.model.durable = self.model.end();
    }

    pub async fn roll(&mut self) {
        self.log.roll(Timestamp(2000)).await.expect("a roll");
    }

    pub fn delete_records(&mut self, choices: &mut Choices<'_>) {
        let high_watermark = self.log.high_watermark().0;
        let start = self.model.start;
        let to = start + choices.up_to(high_watermark - start);
        let found = self
            .log
            .delete_records_before(Offset(to))
            .expect("below the high watermark");
        assert_eq!(found.0, to);
        self.model.advance(to);
        let above = self.log.delete_records_before(Offset(high_watermark + 1));
        assert!(above.is_err(), "what may still vanish cannot be deleted");
    }

    /// Runs retention by size once.
    pub fn retain(&mut self, choices: &mut Choices<'_>) {
        let bytes = i64::from(choices.byte()) * 8;
        self.log.set_config(Rc::new(LogConfig {
            retention_bytes: bytes,
            ..config()
        }));
        let retained = self.log.apply_retention(Timestamp(2000)).expect("retention");
        self.log.set_config(Rc::new(config()));
        let start = self.log.start_offset().0;
        assert!(
            start <= self.log.high_watermark().0,
            "only what everybody has goes"
        );
        assert!(start >= self.model.start);
        assert!(start == self.model.start || retained.segments_removed > 0);
        let is_boundary =
            start == self.model.end() || self.model.batches.iter().any(|batch| batch.base == start);
        assert!(start == self.model.start || is_boundary, "whole segments go");
        self.model.advance(start);
    }

    pub fn read(&mut self, choices: &mut Choices<'_>) {
        let start = self.model.start;
        let from = start + choices.up_to(self.model.end() - start);
        let below = start + choices.up_to(self.model.end() - start);
        let max_bytes = choices.up_to(2000) as u32;
        let at_least_one = choices.below(2) == 0;
        self.check_read(from, max_bytes, below, at_least_one);
    }

    /// Compares one read with the model: the same batches, but possibly fewer, if the log has them in several pieces.
    fn check_read(&self, from: i64, max_bytes: u32, below: i64, at_least_one: bool) -> i64 {
        let expected = self.model.read(from, max_bytes as usize, below, at_least_one);
        let bytes = self.bytes(from, max_bytes, below, at_least_one);
        let mut at = 0;
        let mut count = 0;
        let mut next = from;
        for batch in Batches::new(&bytes) {
            let batch = batch.expect("whole batches");
            let model = expected
                .get(count)
                .expect("no more than there is, and no more than fits");
            assert!(
                bytes[at..].starts_with(&model.bytes),
                "offset {}: other bytes than were appended",
                model.base
            );
            at += batch.size_bytes();
            count += 1;
            next = model.last + 1;
        }
        assert!(
            count > 0 || expected.is_empty(),
            "from {from} below {below}: {} batches were due",
            expected.len()
        );
        next
    }

    fn bytes(&self, from: i64, max_bytes: u32, below: i64, at_least_one: bool) -> Vec<u8> {
        let slice = self
            .log
            .read(Offset(from), max_bytes, Offset(below), at_least_one)
            .expect("a read");
        let mut bytes = Vec::new();
        for piece in &slice.pieces {
            match piece {
                SendChunk::Bytes(piece) => bytes.extend_from_slice(piece),
                SendChunk::File {
                    file, offset, len, ..
                } => {
                    let at = bytes.len();
                    bytes.resize(at + *len as usize, 0);
                    file.read_exact_at(&mut bytes[at..], *offset)
                        .expect("the slice is there");
                }
            }
        }
        assert_eq!(bytes.len(), slice.bytes as usize);
        bytes
    }

    /// Reads the whole log from an offset on.
    pub fn read_all(&self, from: Offset) {
        let mut from = from.0.max(self.model.start);
        while from < self.model.end() {
            let next = self.check_read(from, 600, self.model.end(), true);
            assert!(next > from);
            from = next;
        }
    }

    pub fn look_up(&mut self, choices: &mut Choices<'_>) {
        let timestamp = 990 + i64::from(choices.byte()) + choices.below(20) as i64;
        let found = self
            .log
            .offset_for_timestamp(Timestamp(timestamp))
            .expect("a lookup");
        assert_eq!(
            found.map(|found| found.offset.0),
            self.model.offset_for(timestamp)
        );
        let greatest = self.log.offset_of_max_timestamp().expect("a lookup");
        let expected = self.model.batches.iter().map(|batch| batch.timestamp).max();
        // As in Kafka, a deleted record counts as long as its segment exists.
        let is_deleted = greatest.is_some_and(|found| found.offset.0 < self.model.start);
        assert!(is_deleted || greatest.map(|found| found.timestamp.0) == expected);
    }

    /// Syncs the segments, so that the journal may overwrite its frames.
    pub async fn checkpoint(&self) {
        self.logs.checkpoint().await;
    }

    /// A clean shutdown and restart.
    pub async fn restart(&mut self) {
        self.close().await;
        self.model.durable = self.model.end();
        self.next_life(|_| ()).await;
        self.after_open();
    }

    /// The process crashes, maybe with a power cut: what no sync of the segment has covered is complete, partly there, or overwritten.
    /// The journal must restore the committed records of it.
    pub async fn crash(&mut self, choices: &mut Choices<'_>) {
        // A helper thread must not rename files during the copy.
        self.log.next_sync().await;
        let synced = self.log.recovery_point();
        self.next_life(|stage| {
            if choices.below(2) == 0 {
                stage.tear(synced, choices);
            }
            let recovery_point = [None, Some(Offset(synced.0 / 2)), Some(synced)][choices.below(3)];
            let mut files = DataDirectory::open(&stage.dir()).expect("the copy");
            let written = files.write_checkpoints(&[stage.checkpoint_at(recovery_point)]);
            written.expect("a checkpoint");
        })
        .await;
        let end = self.log.end_offset().0;
        assert!(end >= self.model.durable, "acknowledged records are gone");
        assert!(end <= self.model.end());
        self.model.truncate(end);
        assert_eq!(self.model.end(), end, "half a batch stayed");
        self.model.durable = end;
        self.after_open();
    }

    /// Truncates or overwrites the end of the newest segment, from the offset `synced` on.
    fn tear(&self, synced: Offset, choices: &mut Choices<'_>) {
        let dir = self.dir().join(partition().to_string());
        let names = reactor::disk::read_dir(&dir).expect("the directory");
        let newest = names
            .iter()
            .filter_map(|entry| FileName::parse(&entry.name))
            .filter(|name| name.kind == FileKind::Log && name.suffix == Suffix::Live)
            .map(|name| name.base_offset)
            .max();
        let Some(base) = newest else { return };
        let path = FileName::new(base, FileKind::Log, Suffix::Live).in_dir(&dir);
        let mut bytes = std::fs::read(&path).expect("the segment");
        let kept: usize = Batches::new(&bytes)
            .map_while(Result::ok)
            .take_while(|batch| batch.last_offset() < synced)
            .map(|batch| batch.size_bytes())
            .sum();
        let room = bytes.len().saturating_sub(kept);
        let cut = kept + choices.up_to(room as i64) as usize;
        match choices.below(3) {
            0 => bytes.truncate(cut),
            1 => bytes[cut..].fill(0),
            _ => {
                if let Some(byte) = bytes.get_mut(cut) {
                    // the checksum does not cover offset, length and epoch, and a crash does not flip single bits there
                    *byte ^= 0x40;
                    bytes.truncate(cut + 1);
                }
            }
        }
        std::fs::write(&path, bytes).expect("written");
    }

    /// A producer sends lost batches again, so its next sequence follows the last batch in the log. If its batches are
    /// deleted, any start may forget it, or find it again in a snapshot.
    fn forget_lost_sequences(&mut self) {
        for (producer, next) in self.sequences.iter_mut().enumerate() {
            let last = self
                .model
                .batches
                .iter()
                .rev()
                .find(|batch| batch.producer.is_some_and(|(id, _)| id == producer as i64));
            if let Some(batch) = last
                && let Some((_, first)) = batch.producer
            {
                *next = first + (batch.last - batch.base + 1) as i32;
            } else if let Some(known) = self
                .log
                .producers()
                .iter()
                .find(|row| row.producer_id.0 == producer as i64)
            {
                *next = known.last_sequence.0 + 1;
            } else {
                *next = 0;
            }
        }
    }

    fn after_open(&mut self) {
        self.forget_lost_sequences();
        self.log.set_high_watermark(self.log.end_offset());
        self.epoch = self.epoch.max(self.log.latest_epoch().map_or(0, |epoch| epoch.0));
        self.read_all(Offset::ZERO);
    }

    pub fn check(&self) {
        assert_eq!(self.log.start_offset().0, self.model.start);
        assert_eq!(self.log.end_offset().0, self.model.end());
        if let Some(last) = self.model.batches.last() {
            let epoch = self.log.epoch_of(Offset(last.last)).map(|epoch| epoch.0);
            assert_eq!(epoch, Some(last.epoch));
        }
    }

    pub async fn close(&self) {
        self.log.close().await.expect("closed");
        self.logs.close().await.expect("closed");
        let mut files = self.directory.files();
        let written = files.write_checkpoints(&[self.checkpoint_at(Some(self.log.recovery_point()))]);
        written
            .and_then(|()| files.mark_clean(0))
            .expect("a clean shutdown");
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
