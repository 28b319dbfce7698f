//! Appends the new committed records of a topic to the old cluster. Each fetch becomes one transaction.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

use client::{
    AskError, Cluster, FetchConfig, FetchedBatch, Isolation, OffsetSpec, Producer, Reader, Topic,
    TransactionWriter, list_offsets,
};
use engine::batch::BatchError;
use reactor::join_all;

use super::groups::LocalGroup;
use super::prepare::TopicPair;
use super::rejection;
use super::scope::Scope;
use crate::CliError;
use crate::copy::repack::{BATCH_BYTES_DEFAULT, Load, Repacker, Round};
use crate::output::progress::Progress;

/// Guesses: the requests of a transaction cost little beside so many bytes, and 1 MB/s is enough for its timeout.
const FETCH_BYTES: i32 = 32 << 20;
const PARTITION_FETCH_BYTES: i32 = 8 << 20;

/// By partition: the offsets that the records of a round have here.
type RecordOffsets = BTreeMap<i32, VecDeque<Range<i64>>>;

pub struct Transfer<'a> {
    pub scope: &'a Scope<'a>,
    pub old: &'a Cluster,
    pub writer: &'a TransactionWriter<'a>,
    pub groups: &'a [LocalGroup],
    /// Counts offsets.
    pub bar: Progress,
}

impl Transfer<'_> {
    /// Returns the number of records that this run has appended.
    pub async fn run(&self, pair: &mut TopicPair<'_>, ends: &[i64]) -> Result<u64, CliError> {
        let mut reader = self.reader(pair, ends).await?;
        let (producer, mut record_count) = (self.writer.producer(pair.there.clone()), 0);
        while !reader.is_done() {
            let mut repacker = Repacker::new(
                producer
                    .max_message_bytes(self.old)
                    .await
                    .unwrap_or(BATCH_BYTES_DEFAULT),
            );
            let mut offsets = RecordOffsets::new();
            Box::pin(advance(&mut reader, self.scope.cluster, &mut |fetched| {
                note_offsets(fetched, offsets.entry(fetched.partition).or_default())?;
                repacker.add(fetched, None)
            }))
            .await?;
            self.scope.check_unchanged(pair.promoted).await?;
            record_count += Box::pin(self.append(pair, &producer, repacker.finish()?, offsets)).await?;
            let mut moved = Vec::new();
            for ((_, index), position) in reader.positions() {
                let before = std::mem::replace(&mut pair.progress[*index as usize].next, position);
                self.bar.advance(position.abs_diff(before));
                moved.extend((position != before).then_some(*index));
            }
            pair.save(self.writer, &self.scope.id(), &moved).await?;
            self.writer.commit().await?;
        }
        Ok(record_count)
    }

    /// Passes over the offsets that are deleted, and counts them in the progress.
    async fn reader(&self, pair: &mut TopicPair<'_>, ends: &[i64]) -> Result<Reader, CliError> {
        let config = FetchConfig {
            max_bytes: FETCH_BYTES,
            partition_max_bytes: PARTITION_FETCH_BYTES,
            ..FetchConfig::default()
        };
        let (name, mut reader) = (&pair.here.name, Reader::new(Isolation::ReadCommitted, config));
        let starts = list_offsets(self.scope.cluster, name, &pair.indexes(), OffsetSpec::Earliest).await?;
        let mut skipped = Vec::new();
        for ((index, progress), end) in (0..).zip(&mut pair.progress).zip(ends) {
            let (next, start) = (progress.next, starts.get(&index).copied().unwrap_or(0).min(*end));
            if next > *end {
                return Err(rejection(format!(
                    "{name}-{index} has lost records: it ends at offset {end}, and not at {next} or later"
                )));
            }
            if start > next {
                progress.deleted_count = progress.deleted_count.saturating_add(start.abs_diff(next));
                progress.next = start;
                skipped.push(index);
                self.bar.warn(&format!(
                    "{name}-{index} has deleted the offsets {next} to {}, so the old cluster does not get them",
                    start - 1
                ));
            }
            reader.add(&pair.here, index, progress.next..*end);
        }
        if !skipped.is_empty() {
            pair.save(self.writer, &self.scope.id(), &skipped).await?;
            self.writer.commit().await?;
        }
        Ok(reader)
    }

    async fn append(
        &self,
        pair: &mut TopicPair<'_>,
        producer: &Producer,
        mut round: Round,
        mut offsets: RecordOffsets,
    ) -> Result<u64, CliError> {
        round.retain(|_, load| !load.batches.is_empty());
        if round.is_empty() {
            return Ok(0);
        }
        let (indexes, mut record_count) = (Vec::from_iter(round.keys().copied()), 0);
        self.writer
            .add_partitions(&pair.there.name, indexes.clone())
            .await?;
        producer.connect(self.old).await;
        let sent = join_all(
            round
                .into_iter()
                .map(|(index, load)| self.send(producer, index, load)),
        )
        .await;
        for (index, stored) in indexes.into_iter().zip(sent) {
            let (key, progress) = (
                (pair.here.name.clone(), index),
                &mut pair.progress[index as usize],
            );
            let committed = BTreeSet::from_iter(
                self.groups
                    .iter()
                    .filter_map(|group| Some(group.commits.get(&key)?.offset)),
            );
            // The marker of the previous transaction lies before the first batch.
            let mut marker_count = i64::from(progress.has_appended());
            for there in stored? {
                let gap = progress.old_end()..there.start;
                if gap.end < gap.start {
                    return Err(rejection(format!(
                        "the old cluster has not confirmed the offset of a batch in {}-{index}",
                        key.0
                    )));
                }
                if gap.end.saturating_sub(gap.start) > std::mem::take(&mut marker_count) {
                    let gap = Box::pin(Gap::read(self.old, self.writer, &pair.there, index, gap)).await?;
                    if let Some(strays) = gap.strays {
                        progress.handle_strays(strays);
                    }
                    if let Some(Range { start, end }) = gap.aborted {
                        self.bar.warn(&format!(
                            "an interrupted run has left aborted records in {}-{index} at the offsets {start} to {}; consumers need \
                             isolation.level=read_committed to pass over them", key.0, end - 1));
                    }
                }
                record_count += there.end.abs_diff(there.start);
                progress.handle_stored(there, offsets.entry(index).or_default(), &committed);
            }
        }
        Ok(record_count)
    }

    /// Returns the offsets of each batch in the old cluster.
    async fn send(&self, producer: &Producer, index: i32, load: Load) -> Result<Vec<Range<i64>>, AskError> {
        let (steps, batches): (Vec<_>, Vec<_>) = load.batches.into_iter().unzip();
        let mut bases = Vec::new();
        Box::pin(producer.send_in_order(self.old, index, batches, |base| bases.push(base))).await?;
        Ok(bases
            .into_iter()
            .zip(steps)
            .map(|(base, step)| base..base.saturating_add(step.record_count.into()))
            .collect())
    }
}

/// The records that the old cluster has between appended batches. Each range reaches from the first to the last such record.
#[derive(Default)]
pub struct Gap {
    /// Records of other producers.
    pub strays: Option<Range<i64>>,
    /// Records of an interrupted run.
    aborted: Option<Range<i64>>,
}

impl Gap {
    pub async fn read(
        old: &Cluster,
        writer: &TransactionWriter<'_>,
        topic: &Topic,
        index: i32,
        offsets: Range<i64>,
    ) -> Result<Gap, CliError> {
        let starts = list_offsets(old, &topic.name, &[index], OffsetSpec::Earliest).await?;
        let start = starts.get(&index).copied().unwrap_or(0);
        let mut reader = Reader::new(Isolation::ReadUncommitted, FetchConfig::default());
        reader.add(
            topic,
            index,
            start.max(offsets.start).min(offsets.end)..offsets.end,
        );
        let mut gap = Gap::default();
        while !reader.is_done() {
            advance(&mut reader, old, &mut |fetched| {
                let is_own = fetched
                    .batch
                    .producer()
                    .is_some_and(|producer| producer.id == writer.producer_id());
                if fetched.is_visible {
                    let range = if is_own { &mut gap.aborted } else { &mut gap.strays };
                    range.get_or_insert(fetched.wanted.clone()).end = fetched.wanted.end;
                }
                Ok(fetched.wanted.end)
            })
            .await?;
        }
        Ok(gap)
    }
}

/// Fetches until a position has moved.
async fn advance(
    reader: &mut Reader,
    cluster: &Cluster,
    visit: &mut dyn FnMut(&FetchedBatch<'_>) -> Result<i64, BatchError>,
) -> Result<(), CliError> {
    let positions = |reader: &Reader| Vec::from_iter(reader.positions().map(|(_, position)| position));
    let (before, deadline) = (positions(reader), reactor::now() + cluster.timeout() * 2);
    while positions(reader) == before {
        if reactor::now() > deadline {
            return Err(rejection(format!(
                "{} sends no further records",
                cluster.bootstrap()
            )));
        }
        reader.read(cluster, &mut *visit).await?;
    }
    Ok(())
}

/// Unpacks a batch only if compaction has left holes in it.
fn note_offsets(fetched: &FetchedBatch<'_>, offsets: &mut VecDeque<Range<i64>>) -> Result<(), BatchError> {
    let mut add = |more: Range<i64>| match offsets.back_mut() {
        Some(last) if last.end == more.start => last.end = more.end,
        _ => offsets.push_back(more),
    };
    if fetched.is_whole()
        && i64::from(fetched.batch.record_count()) == fetched.wanted.end - fetched.wanted.start
    {
        add(fetched.wanted.clone());
    } else {
        fetched.for_each_record(|record| {
            add(record.offset.0..record.offset.next().0);
            true
        })?;
    }
    Ok(())
}
