//! Reads a range of one log, item by item. It holds the items of one fetch at most.

use std::collections::VecDeque;
use std::ops::Range;

use client::{
    AskError, Cluster, FetchConfig, FetchedBatch, FetchedBatches, Isolation, Position, TransactionOutcome,
    Wanted, fetch, refused, retry,
};
use engine::batch::BatchError;
use types::ErrorCode;

/// A summary of a batch or a record.
pub trait Item: Sized {
    const ISOLATION: Isolation;

    /// Adds the items of a batch, up to [`ITEMS_MAX`]. Returns the offset to continue from.
    fn extract(batch: &FetchedBatch<'_>, items: &mut VecDeque<Self>) -> Result<i64, BatchError>;
}

/// Only a fetch of tiny or highly compressed records has more. Its rest is fetched again.
pub const ITEMS_MAX: usize = 1 << 16;

pub struct Cursor<'a, T> {
    cluster: &'a Cluster,
    topic: &'a str,
    partition: i32,
    /// `None`: it must be looked up.
    leader: Option<i32>,
    left: Range<i64>,
    items: VecDeque<T>,
    /// The records in the fetched batches, also aborted ones and markers.
    pub record_count: i64,
}

impl<'a, T: Item> Cursor<'a, T> {
    pub fn new(cluster: &'a Cluster, topic: &'a str, partition: i32, leader: i32, range: Range<i64>) -> Self {
        Cursor {
            cluster,
            topic,
            partition,
            leader: Some(leader),
            left: range,
            items: VecDeque::new(),
            record_count: 0,
        }
    }

    pub async fn next(&mut self) -> Result<Option<T>, AskError> {
        while self.items.is_empty() && !self.left.is_empty() {
            Box::pin(retry(self.cluster.timeout(), async || self.fetch().await)).await?;
        }
        Ok(self.items.pop_front())
    }

    async fn fetch(&mut self) -> Result<(), AskError> {
        let (topic, partition, offset) = (self.topic, self.partition, self.left.start);
        let leader = match self.leader.take() {
            Some(leader) => leader,
            None => self.cluster.topic(topic).await?.leader(partition)?,
        };
        let what = format!("{topic}-{partition} at {}", self.cluster.bootstrap());
        let wanted = [Wanted {
            topic,
            position: Position { partition, offset },
            max_bytes: None,
        }];
        for fetched in fetch(
            self.cluster,
            leader,
            &wanted,
            FetchConfig::default(),
            T::ISOLATION,
        )
        .await?
        {
            let taken = self.take(&fetched);
            fetched.outcome?;
            taken.map_err(|source| AskError::Records {
                what: format!("{what}, offset {}", self.left.start),
                source,
            })?;
        }
        if self.left.start == offset {
            // A quota has emptied the response, or a new leader does not know its high watermark yet.
            return refused(
                format!("{what}, offset {offset}"),
                ErrorCode::OffsetNotAvailable.code(),
                None,
            );
        }
        self.leader = Some(leader);
        Ok(())
    }

    fn take(&mut self, fetched: &FetchedBatches) -> Result<(), BatchError> {
        for (batch, outcome) in fetched.transaction_outcomes()? {
            let (base, next) = (batch.base_offset().0, batch.next_offset().0);
            if self.items.len() >= ITEMS_MAX {
                break;
            }
            if base >= self.left.end {
                self.left.start = self.left.end;
            } else if next > self.left.start {
                batch.verify_crc()?;
                let (wanted, count) = (
                    base.max(self.left.start)..next.min(self.left.end),
                    batch.record_count(),
                );
                let is_visible = matches!(outcome, TransactionOutcome::Plain | TransactionOutcome::Committed);
                let batch = FetchedBatch {
                    topic: self.topic,
                    partition: self.partition,
                    batch,
                    wanted,
                    is_visible,
                };
                self.left.start = T::extract(&batch, &mut self.items)?;
                if self.left.start == next {
                    self.record_count += i64::from(count);
                }
            }
        }
        Ok(())
    }
}
