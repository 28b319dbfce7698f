//! Moves the records, in rounds: while one round is written, the next one is read.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::Duration;

use bytes::BytesMut;
use client::{AskError, FetchConfig, Producer, Reader};
use futures_util::future::join;
use futures_util::{StreamExt, stream};
use reactor::Instant;
use serde_json::{Value, json};

use super::COMMITTED;
use super::checkpoint::{ANNOUNCED_MAX, Checkpoint};
use super::link::Link;
use super::repack::{BATCH_BYTES_DEFAULT, Repacker, Round};
use super::schema_ids::SchemaIds;
use crate::CliError;
use crate::output::{Progress, progress};

/// Larger: fewer commits. Smaller: less memory, of which the copy needs about four times this much.
const ROUND_BYTES: i32 = 16 << 20;
/// After a broken connection, each of them connects again and asks for the leaders.
const PARTITIONS_AT_ONCE_MAX: usize = 64;
/// How often `--follow` looks for new partitions, as often as a person would notice.
const LOOK_EVERY: Duration = Duration::from_secs(10);
/// The checkpoint of an idle partition expires after `offsets.retention.minutes`, by default a week, unless it is saved again.
const SAVE_ALL_EVERY: Duration = Duration::from_secs(3600);

pub struct Transfer<'a> {
    link: &'a Link<'a>,
    producer: &'a Producer,
    checkpoints: RefCell<BTreeMap<i32, Checkpoint>>,
    /// In the source. `None`: the copy follows new records.
    ends: Option<BTreeMap<i32, i64>>,
    /// The user knows of other producers: by `--append`, or by a warning.
    knows_of_others: Cell<bool>,
    is_stopping: Cell<bool>,
    copied: Cell<Copied>,
    /// The records of `copied`, by partition.
    record_counts: RefCell<BTreeMap<i32, u64>>,
    /// Counts offsets of the source.
    progress: Progress,
    offsets_done: Cell<u64>,
    began: Instant,
}

/// Totals of the records that the destination has acknowledged in this run.
#[derive(Debug, Clone, Copy, Default)]
pub struct Copied {
    pub records: u64,
    /// Size of the batches, after any compression.
    pub bytes: u64,
}

impl<'a> Transfer<'a> {
    pub fn new(
        link: &'a Link<'a>,
        producer: &'a Producer,
        checkpoints: BTreeMap<i32, Checkpoint>,
        ends: Option<BTreeMap<i32, i64>>,
        knows_of_others: bool,
    ) -> Transfer<'a> {
        for (partition, checkpoint) in &checkpoints {
            producer.continue_at(*partition, checkpoint.numbering);
        }
        let left = |(checkpoint, end): (&Checkpoint, &i64)| (end - checkpoint.source_offset).max(0) as u64;
        let total = ends
            .as_ref()
            .map(|ends| checkpoints.values().zip(ends.values()).map(left).sum());
        Transfer {
            link,
            producer,
            checkpoints: RefCell::new(checkpoints),
            ends,
            knows_of_others: Cell::new(knows_of_others),
            is_stopping: Cell::new(false),
            copied: Cell::default(),
            record_counts: RefCell::default(),
            progress: Progress::start(total),
            offsets_done: Cell::new(0),
            began: reactor::now(),
        }
    }

    pub async fn run(&self, ids: &mut SchemaIds<'_>) -> Result<(), CliError> {
        self.show();
        self.save(|_| true).await?;
        self.producer.connect(self.link.destination.cluster).await;
        // First exactly what the last run has announced. That gives the same batches again, and the broker recognises those that
        // it has stored but not yet shown.
        self.pump(ids, |_, checkpoint| {
            checkpoint.announced.back().map(|step| step.source_offset)
        })
        .await?;
        self.pump(ids, |partition, _| match &self.ends {
            Some(ends) => ends.get(&partition).copied(),
            None => Some(Reader::ENDLESS),
        })
        .await?;
        self.save(|_| true).await
    }

    /// [`Transfer::run`] ends when it has written what it has read.
    pub fn stop(&self) {
        self.is_stopping.set(true);
    }

    /// For each partition, the records of this run, and the offset of the source at which the next run continues.
    pub fn partitions(&self) -> Vec<Value> {
        let (counts, checkpoints) = (self.record_counts.borrow(), self.checkpoints.borrow());
        let result = |(partition, checkpoint): (&i32, &Checkpoint)| {
            let records = counts.get(partition).copied().unwrap_or(0);
            json!({"partition": partition, "records": records, "next_offset": checkpoint.source_offset})
        };
        checkpoints.iter().map(result).collect()
    }

    /// Clears the line of the progress.
    pub fn finish(self) -> Copied {
        self.copied.get()
    }

    /// Copies each partition from its checkpoint up to the given offset.
    async fn pump(
        &self,
        ids: &mut SchemaIds<'_>,
        end_of: impl Fn(i32, &Checkpoint) -> Option<i64>,
    ) -> Result<(), CliError> {
        let partitions = self.link.source.topic.partitions.len().clamp(1, 16) as i32;
        let config = FetchConfig {
            max_bytes: ROUND_BYTES,
            partition_max_bytes: ROUND_BYTES / partitions,
            ..FetchConfig::default()
        };
        let mut reader = Reader::new(COMMITTED.isolation, config);
        for (partition, checkpoint) in self.checkpoints.borrow().iter() {
            if let Some(end) = end_of(*partition, checkpoint).filter(|end| *end > checkpoint.source_offset) {
                reader.add(&self.link.source.topic, *partition, checkpoint.source_offset..end);
            }
        }
        let mut round = Round::new();
        let (mut looked_at, mut saved_at) = (reactor::now(), reactor::now());
        while !reader.is_done() && !self.is_stopping.get() {
            let (written, read) = join(self.write(round), self.read(&mut reader, ids)).await;
            written?;
            round = read?;
            self.show();
            if self.ends.is_none() && is_due(&mut looked_at, LOOK_EVERY) {
                self.check_source().await?;
            }
            if is_due(&mut saved_at, SAVE_ALL_EVERY) {
                self.save(|_| true).await?;
            }
        }
        self.write(round).await
    }

    async fn read(&self, reader: &mut Reader, ids: &mut SchemaIds<'_>) -> Result<Round, CliError> {
        let bytes_max = self
            .producer
            .max_message_bytes(self.link.destination.cluster)
            .await;
        let mut repacker = Repacker::new(bytes_max.unwrap_or(BATCH_BYTES_DEFAULT));
        let read = ids.read(self.link, reader, &mut repacker, &self.progress).await;
        read.map_err(|error| explained("cannot read the source", error))??;
        Ok(repacker.finish()?)
    }

    /// Announces batches, then sends them.
    async fn write(&self, mut round: Round) -> Result<(), CliError> {
        while !round.is_empty() {
            let mut sends = BTreeMap::new();
            for (partition, load) in round.iter_mut().filter(|(_, load)| !load.batches.is_empty()) {
                let count = load.batches.len().min(ANNOUNCED_MAX);
                let (steps, batches): (_, Vec<_>) = load.batches.drain(..count).unzip();
                self.update(*partition, |checkpoint| checkpoint.announced = steps);
                sends.insert(*partition, batches);
            }
            self.save(|partition| sends.contains_key(&partition)).await?;
            let sends = stream::iter(sends).map(|(partition, batches)| self.send(partition, batches));
            let mut sends = sends.buffer_unordered(PARTITIONS_AT_ONCE_MAX);
            while let Some(sent) = sends.next().await {
                sent?;
            }
            for (partition, load) in round.iter().filter(|(_, load)| load.batches.is_empty()) {
                self.update(*partition, |checkpoint| {
                    checkpoint.source_offset = load.source_offset
                });
            }
            round.retain(|_, load| !load.batches.is_empty());
        }
        Ok(())
    }

    async fn send(&self, partition: i32, batches: Vec<BytesMut>) -> Result<(), CliError> {
        let mut sizes = batches.iter().map(BytesMut::len).collect::<Vec<_>>().into_iter();
        let stored = |offset| self.stored(partition, offset, sizes.next().unwrap_or(0));
        let sent = self
            .producer
            .send_in_order(self.link.destination.cluster, partition, batches, stored);
        sent.await.map_err(|error| {
            let offset = self.checkpoints.borrow()[&partition].source_offset;
            let source = &self.link.source.topic.name;
            explained(
                &format!("cannot write the records of {source}-{partition} from offset {offset} on"),
                error,
            )
        })
    }

    /// The destination has stored the partition's next batch at this offset, or at an untold one if it is negative.
    fn stored(&self, partition: i32, offset: i64, bytes: usize) {
        self.update(partition, |checkpoint| {
            let record_count = checkpoint.advance().map_or(0, |step| step.record_count);
            if offset >= 0 && offset != checkpoint.offset && !self.knows_of_others.replace(true) {
                self.progress.warn(&format!(
                    "another producer writes to {}-{partition}: a batch is at offset {offset}, and not at {}",
                    self.link.destination.topic.name, checkpoint.offset
                ));
            }
            checkpoint.offset = offset.max(checkpoint.offset) + i64::from(record_count);
            *self.record_counts.borrow_mut().entry(partition).or_default() += record_count as u64;
            let before = self.copied.get();
            self.copied.set(Copied {
                records: before.records + record_count as u64,
                bytes: before.bytes + bytes as u64,
            });
        });
        self.show();
    }

    fn update(&self, partition: i32, change: impl FnOnce(&mut Checkpoint)) {
        if let Some(checkpoint) = self.checkpoints.borrow_mut().get_mut(&partition) {
            let before = checkpoint.source_offset;
            change(checkpoint);
            let moved = (checkpoint.source_offset - before).max(0) as u64;
            self.offsets_done.set(self.offsets_done.get() + moved);
        }
    }

    async fn save(&self, is_wanted: impl Fn(i32) -> bool) -> Result<(), CliError> {
        let wanted = {
            let checkpoints = self.checkpoints.borrow();
            let wanted = checkpoints.iter().filter(|(partition, _)| is_wanted(**partition));
            wanted
                .map(|(partition, checkpoint)| (*partition, checkpoint.clone()))
                .collect()
        };
        let saved = self.link.save(wanted).await;
        saved.map_err(|error| explained("cannot save the progress", error))
    }

    /// A copy that follows must not leave out new partitions without a word.
    async fn check_source(&self) -> Result<(), CliError> {
        let known = &self.link.source.topic;
        match self.link.source.cluster.topic(&known.name).await {
            Ok(now) if now.id != known.id || now.partitions.len() > known.partitions.len() => {
                Err(CliError::Copy(format!(
                    "topic {} has got more partitions, or has been created again",
                    known.name
                )))
            }
            // the reader retries and reports failures
            _ => Ok(()),
        }
    }

    fn show(&self) {
        if self.progress.is_shown() {
            let Copied { records, bytes } = self.copied.get();
            self.progress.show(
                self.offsets_done.get(),
                progress::rate(records, bytes, self.began),
            );
        }
    }
}

fn is_due(last: &mut Instant, every: Duration) -> bool {
    let is_due = reactor::now().saturating_since(*last) >= every;
    if is_due {
        *last = reactor::now();
    }
    is_due
}

fn explained(what: &str, error: AskError) -> CliError {
    CliError::Explained {
        text: format!("{what}: {error}"),
        cause: Box::new(error.into()),
    }
}
