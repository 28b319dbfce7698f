//! Finds the offset that lies a number of records away. Offsets are no count: markers take some, and compaction leaves gaps.

use std::ops::Range;

use client::{AskError, Cluster, FetchConfig, Reader, Topic};

use super::Filter;

/// Partitions that are counted at the same time. Each holds up to a megabyte.
pub const PARTITIONS_AT_ONCE: usize = 16;

/// Counts the records of one partition.
pub struct Counter<'a> {
    pub cluster: &'a Cluster,
    pub topic: &'a Topic,
    pub partition: i32,
    pub filter: Filter<'a>,
}

impl Counter<'_> {
    /// The offset of the record that follows the first `count` ones, or the end.
    pub async fn after_first(&self, count: u64, offsets: Range<i64>) -> Result<i64, AskError> {
        Ok(self.skip(offsets, count).await?.1)
    }

    /// Steps back from the end in growing windows, until they hold enough records.
    pub async fn before_last(&self, mut missing: u64, log: Range<i64>) -> Result<i64, AskError> {
        let mut width = i64::try_from(missing).unwrap_or(i64::MAX);
        let mut start = log.end;
        while missing > 0 && start > log.start {
            let window = start.saturating_sub(width).max(log.start)..start;
            let (found, _) = self.skip(window.clone(), u64::MAX).await?;
            if found > missing {
                return self.after_first(found - missing, window).await;
            }
            (missing, start, width) = (missing - found, window.start, width.saturating_mul(4));
        }
        Ok(start)
    }

    /// Passes at most `limit` records. Returns their number, and the offset of the next one.
    async fn skip(&self, offsets: Range<i64>, limit: u64) -> Result<(u64, i64), AskError> {
        let (mut count, mut next) = (0, None);
        let end = offsets.end;
        let mut reader = Reader::new(self.filter.isolation, FetchConfig::default());
        reader.add(self.topic, self.partition, offsets);
        while next.is_none() && !reader.is_done() {
            // Returns false, and counts nothing, if the records would exceed the limit.
            let mut pass = |records: u64| {
                let fits = records <= limit - count;
                count += if fits { records } else { 0 };
                fits
            };
            if self.filter.matcher.is_some_and(|matcher| !matcher.takes_all()) {
                let read = self.filter.read(self.cluster, &mut reader, |_, _, record, _| {
                    next = (!pass(1)).then_some(record.offset.0);
                    next.is_none()
                });
                read.await?;
                continue;
            }
            let read = reader.read(self.cluster, |batch| {
                // The header has the count, so only the batches at both ends are decompressed.
                if batch.is_whole() && pass(batch.batch.record_count() as u64) {
                    return Ok(batch.wanted.end);
                }
                batch.for_each_record(|record| {
                    next = (!pass(1)).then_some(record.offset.0);
                    next.is_none()
                })
            });
            read.await?;
        }
        Ok((count, next.unwrap_or(end)))
    }
}
