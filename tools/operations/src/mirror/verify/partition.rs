//! Compares the records in the range of offsets that a partition has in both clusters.

use std::cell::Cell;
use std::collections::VecDeque;
use std::ops::Range;

use client::{AskError, Cluster, FetchedBatch, Isolation, OffsetSpec, list_offsets, refused, retry, text};
use config::MirrorPhase;
use engine::batch::BatchError;
use kafka_protocol::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use kafka_protocol::messages::{BrokerId, OffsetForLeaderEpochRequest, TopicName};
use types::{ErrorCode, LeaderEpoch};

use super::cursor::{Cursor, Item};
use super::keys::{Entry, Suspects};
use super::state::Bounds;
use super::{Difference, MIRROR, SOURCE};
use crate::number::counted;

pub struct PartitionPair<'a> {
    pub clusters: [&'a Cluster; 2],
    pub topic: &'a str,
    pub index: i32,
    pub bounds: [Bounds; 2],
    pub phase: MirrorPhase,
    pub is_compacted: bool,
    /// Counts the keys that one cluster lacks, and may have deleted since the promotion.
    pub excused_key_count: &'a Cell<usize>,
}

/// About 45 MB.
const SUSPECTS_MAX: usize = 250_000;
/// Each is much shorter than the one before, and no cleaner touches the active segment.
const TAIL_READINGS: usize = 3;
/// Enough to recognize a key.
const KEY_BYTES_SHOWN: usize = 100;

impl PartitionPair<'_> {
    /// Returns the common range, and its first difference.
    pub async fn compare(&self) -> Result<(Range<i64>, Option<Difference>), AskError> {
        let [source, mirror] = self.bounds;
        let mut range = source.start.max(mirror.start)..match self.is_compacted {
            true => source.stable.min(mirror.stable),
            false => source.end.min(mirror.end),
        };
        if let MirrorPhase::Promoted { leader_epoch, .. } = self.phase
            && !range.is_empty()
        {
            let end = retry(self.clusters[MIRROR].timeout(), async || {
                self.start_of_epoch(leader_epoch).await
            });
            range.end = range.end.min(Box::pin(end).await?);
        }
        loop {
            let found = match self.is_compacted {
                true => Box::pin(self.compare_keys(&range)).await,
                false => Box::pin(self.compare_batches(&range)).await,
            };
            if found
                .as_ref()
                .is_err_and(|error| error.code() == Some(ErrorCode::OffsetOutOfRange))
            {
                // Retention may have overtaken the reading.
                let start = self.offset(SOURCE, OffsetSpec::Earliest).await?;
                let start = start.max(self.offset(MIRROR, OffsetSpec::Earliest).await?);
                if start > range.start {
                    range.start = start;
                    continue;
                }
            }
            return match found {
                Err(error)
                    if matches!(error, AskError::Records { .. })
                        || error.code() == Some(ErrorCode::CorruptMessage) =>
                {
                    Ok((range, Some(self.difference("batch", &error.to_string()))))
                }
                found => Ok((range, found?)),
            };
        }
    }

    async fn compare_batches(&self, range: &Range<i64>) -> Result<Option<Difference>, AskError> {
        let [mut source, mut mirror] =
            [SOURCE, MIRROR].map(|side| self.cursor::<Checksum>(side, range.clone()));
        loop {
            let both = [source.next().await?, mirror.next().await?];
            if both[SOURCE] != both[MIRROR] {
                let [source, mirror] = both.map(|batch| match batch {
                    Some(Checksum { first, last, crc }) => {
                        format!("the offsets {first} to {last} with the CRC {crc:08x}")
                    }
                    None => "missing".to_owned(),
                });
                let text = format!("the first different batch is {source} on the source, and {mirror} here");
                return Ok(Some(self.difference("batch", &text)));
            }
            if both[SOURCE].is_none() {
                return Ok(None);
            }
        }
    }

    async fn compare_keys(&self, range: &Range<i64>) -> Result<Option<Difference>, AskError> {
        let (mut next_hash, mut count, mut example) = (Some(0), 0, None);
        while let Some(first_hash) = next_hash {
            let mut suspects = Suspects::new(first_hash, SUSPECTS_MAX);
            self.find_suspects(range, &mut suspects).await?;
            if !suspects.is_empty() {
                self.clear_suspects(range, &mut suspects).await?;
            }
            count += suspects.different().len();
            example = example.or(suspects.different().next());
            next_hash = suspects.next_hash;
        }
        let Some([source, mirror]) = example else {
            return Ok(None);
        };
        let (side, offset) = source
            .offset
            .map_or((MIRROR, mirror.offset.unwrap_or_default()), |offset| {
                (SOURCE, offset)
            });
        let key = self.cursor::<KeyText>(side, offset..offset + 1).next().await?;
        let text = format!(
            "the last value differs for {}; {} has {} on the source, and {} here",
            counted(count, "key"),
            key.map_or("one".to_owned(), |key| key.0),
            source.describe(),
            mirror.describe()
        );
        Ok(Some(self.difference("key", &text)))
    }

    async fn find_suspects(&self, range: &Range<i64>, suspects: &mut Suspects) -> Result<(), AskError> {
        let mut cursors = [SOURCE, MIRROR].map(|side| self.cursor::<Entry>(side, range.clone()));
        let mut heads: [Option<Entry>; 2] = [None; 2];
        loop {
            for (head, cursor) in heads
                .iter_mut()
                .zip(&mut cursors)
                .filter(|(head, _)| head.is_none())
            {
                *head = cursor.next().await?;
            }
            let Some(offset) = heads.iter().flatten().map(|entry| entry.offset).min() else {
                return Ok(());
            };
            suspects.handle_offset(
                heads
                    .each_mut()
                    .map(|head| head.take_if(|entry| entry.offset == offset)),
            );
        }
    }

    async fn clear_suspects(&self, range: &Range<i64>, suspects: &mut Suspects) -> Result<(), AskError> {
        for side in [SOURCE, MIRROR] {
            let mut cursor = self.cursor(side, range.clone());
            while let Some(entry) = cursor.next().await? {
                suspects.handle_entry(side, entry);
            }
        }
        suspects.handle_range_end();
        for side in [SOURCE, MIRROR] {
            // A cleaner may replace a later record, too, while it is read. Its successor then lies beyond `end`.
            let mut start = range.end;
            for _ in 0..TAIL_READINGS {
                if suspects.is_empty() {
                    return Ok(());
                }
                let end = self.offset(side, OffsetSpec::LastStable).await?;
                let mut cursor = self.cursor(side, start..end);
                while let Some(entry) = cursor.next().await? {
                    suspects.handle_later_entry(side, entry);
                }
                if !self.phase.copies() && cursor.record_count < end - start {
                    let count = suspects.excuse_missing(side);
                    self.excused_key_count.set(self.excused_key_count.get() + count);
                }
                start = end;
            }
        }
        Ok(())
    }

    /// The first offset that the mirror has written in this leader epoch or a later one.
    async fn start_of_epoch(&self, epoch: LeaderEpoch) -> Result<i64, AskError> {
        let partition = OffsetForLeaderPartition::default()
            .with_partition(self.index)
            .with_current_leader_epoch(-1)
            .with_leader_epoch(epoch.0.saturating_sub(1));
        let topic = OffsetForLeaderTopic::default()
            .with_topic(TopicName(text(self.topic)))
            .with_partitions(vec![partition]);
        let request = OffsetForLeaderEpochRequest::default()
            .with_replica_id(BrokerId(-1))
            .with_topics(vec![topic]);
        let leader = self.clusters[MIRROR]
            .topic(self.topic)
            .await?
            .leader(self.index)?;
        let response = self.clusters[MIRROR].ask_broker(leader, &request).await?;
        for found in response.topics.iter().flat_map(|topic| &topic.partitions) {
            refused(format!("{}-{}", self.topic, self.index), found.error_code, None)?;
            if found.end_offset >= 0 {
                return Ok(found.end_offset);
            }
        }
        Ok(i64::MAX)
    }

    async fn offset(&self, side: usize, spec: OffsetSpec) -> Result<i64, AskError> {
        let offsets = list_offsets(self.clusters[side], self.topic, &[self.index], spec).await?;
        Ok(offsets.get(&self.index).copied().unwrap_or_default())
    }

    fn cursor<T: Item>(&self, side: usize, range: Range<i64>) -> Cursor<'_, T> {
        Cursor::new(
            self.clusters[side],
            self.topic,
            self.index,
            self.bounds[side].leader,
            range,
        )
    }

    fn difference(&self, kind: &'static str, text: &str) -> Difference {
        Difference::of_partition(kind, self.topic, self.index, text)
    }
}

/// The checksum of a batch. The CRC covers its records, timestamps and producer, but not its offset.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Checksum {
    first: i64,
    last: i64,
    crc: u32,
}

impl Item for Checksum {
    const ISOLATION: Isolation = Isolation::ReadUncommitted;

    fn extract(fetched: &FetchedBatch<'_>, items: &mut VecDeque<Checksum>) -> Result<i64, BatchError> {
        let batch = &fetched.batch;
        items.push_back(Checksum {
            first: batch.base_offset().0,
            last: batch.last_offset().0,
            crc: batch.crc(),
        });
        Ok(fetched.wanted.end)
    }
}

/// The start of a record's key, quoted and escaped.
struct KeyText(String);

impl Item for KeyText {
    const ISOLATION: Isolation = Isolation::ReadCommitted;

    fn extract(fetched: &FetchedBatch<'_>, items: &mut VecDeque<KeyText>) -> Result<i64, BatchError> {
        fetched.for_each_record(|record| {
            let key = record.key.unwrap_or_default();
            items.push_back(KeyText(format!(
                "\"{}\"",
                key[..key.len().min(KEY_BYTES_SHOWN)].escape_ascii()
            )));
            true
        })
    }
}
