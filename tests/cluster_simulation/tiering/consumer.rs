//! A consumer of the tiered topic. It does not know in which tier a record is.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use engine::batch::{Batch, Batches};
use kafka_protocol::messages::ListOffsetsRequest as ListOffsets;
use kafka_protocol::messages::fetch_response::PartitionData;
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use net::messages::ListOffsetsRequest;
use types::ErrorCode;

use super::history::History;
use super::topic;
use crate::access::{Access, Leaders, pause};
use crate::invariants::{ALL_OR_NOTHING, IN_A_TIER, IN_RANGE};
use crate::transactional_producer::PARTITIONS;

/// Timestamp of a ListOffsets request for the log start.
const EARLIEST: i64 = -2;
const UNPACKED_BYTES_MAX: usize = 1 << 20;
/// A replay is slow, so that retention and uploads overtake it.
const REPLAY_PAUSE: Duration = Duration::from_millis(40);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Isolation {
    ReadUncommitted = 0,
    ReadCommitted = 1,
}

pub struct Consumer {
    access: Rc<Access>,
    history: History,
    isolation: Isolation,
    leaders: Leaders,
    /// `None`: the consumer asks for the log start.
    next: [Option<i64>; PARTITIONS],
}

impl Consumer {
    pub fn new(access: Rc<Access>, history: History, isolation: Isolation) -> Consumer {
        Consumer {
            access,
            history,
            isolation,
            leaders: Leaders::default(),
            next: [None; PARTITIONS],
        }
    }

    /// Reads each record once, until the process is killed.
    pub async fn follow(mut self, every: Duration) {
        for partition in (0..PARTITIONS).cycle() {
            self.poll(partition).await;
            reactor::sleep(every).await;
        }
    }

    /// Reads from the log start or from a random offset, again and again. Also searches by time.
    pub async fn replay(mut self) {
        for partition in (0..PARTITIONS).cycle() {
            if self
                .poll(partition)
                .await
                .is_some_and(|end| self.next[partition] >= Some(end))
            {
                let offset = reactor::random_u64().checked_rem(self.history.end(partition) as u64);
                self.next[partition] = offset
                    .filter(|offset| offset % 2 == 1)
                    .map(|offset| offset as i64);
                self.search_by_time(partition).await;
            }
            reactor::sleep(REPLAY_PAUSE).await;
        }
    }

    /// Reads every partition from its start to the last record that has to be there.
    pub async fn read_all(mut self) {
        for partition in 0..PARTITIONS {
            let acknowledged_end = self.access.model.with(|state| state.acknowledged_end(partition));
            let end = self.history.end(partition).max(acknowledged_end);
            while self.next[partition] < Some(end) {
                self.poll(partition).await;
            }
        }
    }

    /// Sends one fetch. Returns the end of what this consumer may read, if the leader answered.
    async fn poll(&mut self, partition: usize) -> Option<i64> {
        let end = self.fetch(partition).await;
        if end.is_none() {
            pause().await;
            if let Some(leaders) = self.access.leaders(&self.leaders).await {
                self.leaders = leaders;
            }
        }
        end
    }

    async fn fetch(&mut self, partition: usize) -> Option<i64> {
        let from = match self.next[partition] {
            Some(from) => from,
            None => self.list_offset(partition, EARLIEST).await?,
        };
        if self.next[partition].replace(from).is_none() {
            self.history
                .check_start(partition, from, reactor::wall_ms(), "ListOffsets");
        }
        let (leader, epoch) = self.leaders.of(partition)?;
        let request = self.leaders.fetch(partition, epoch, from);
        let request = request.with_isolation_level(self.isolation as i8);
        let known_end = self.history.end(partition);
        let answer = self.access.ask(leader, &request).await.ok()?;
        let part = answer.responses.first()?.partitions.first()?;
        let place = format!("partition {partition}, offset {from}, broker {}", leader + 1);
        match ErrorCode::from_code(part.error_code) {
            ErrorCode::None => {}
            ErrorCode::OffsetOutOfRange => {
                if from < known_end && !self.history.may_start_at(partition, from + 1, reactor::wall_ms()) {
                    let text = format!("{place}: out of range, but the log has records up to {known_end}");
                    self.access.model.violate(IN_RANGE, text);
                }
                self.next[partition] = None;
                return None;
            }
            code @ (ErrorCode::CorruptMessage | ErrorCode::OffsetMovedToTieredStorage) => {
                self.access.model.violate(IN_A_TIER, format!("{place}: {code}"));
                return None;
            }
            _ => return None,
        }
        self.history
            .check_start(partition, part.log_start_offset, reactor::wall_ms(), "a fetch");
        self.next[partition] = Some(self.take(partition, from, part));
        Some(match self.isolation {
            Isolation::ReadUncommitted => part.high_watermark,
            Isolation::ReadCommitted => part.last_stable_offset,
        })
    }

    /// Checks the batches of an answer. Returns the next offset.
    fn take(&self, partition: usize, from: i64, part: &PartitionData) -> i64 {
        let aborted = part.aborted_transactions.iter().flatten();
        let mut aborted: BTreeSet<(i64, i64)> =
            aborted.map(|one| (one.first_offset, one.producer_id.0)).collect();
        let (mut next, mut aborting) = (from, BTreeSet::new());
        for batch in Batches::new(part.records.as_deref().unwrap_or_default()).map_while(Result::ok) {
            let base = batch.base_offset().0;
            if base > next || batch.verify_crc().is_err() {
                let text = format!("partition {partition}: expected offset {next}, got a batch at {base}");
                self.access.model.violate(IN_A_TIER, text);
            }
            next = next.max(batch.next_offset().0);
            self.history.saw(partition, &batch, false);
            // As in Java's consumer, only this answer says which transactions are aborted.
            let later = aborted.split_off(&(batch.next_offset().0, i64::MIN));
            aborting.extend(aborted.iter().map(|(_, producer)| *producer));
            aborted = later;
            let producer = batch.producer().map_or(-1, |producer| producer.id.0);
            if batch.attributes().is_control() {
                aborting.remove(&producer);
            } else if !self.history.topic.is_unclean {
                self.take_records(partition, &batch, !aborting.contains(&producer));
            }
        }
        next
    }

    fn take_records(&self, partition: usize, batch: &Batch<'_>, is_committed: bool) {
        let records = batch.records(UNPACKED_BYTES_MAX).expect("a batch of this test");
        for record in records.iter().flatten() {
            let (offset, value) = (record.offset.0, record.value.unwrap_or_default());
            if !batch.attributes().is_transactional() {
                self.access
                    .model
                    .with(|state| state.read(partition, offset, value));
            } else if let Ok(number) = value.try_into().map(u64::from_be_bytes) {
                if self.isolation == Isolation::ReadCommitted {
                    self.history.saw_transaction(partition, number, is_committed);
                }
            } else {
                let text = format!("partition {partition}, offset {offset}: no transaction has this record");
                self.access.model.violate(ALL_OR_NOTHING, text);
            }
        }
    }

    /// The search may skip an uploaded record only if that record may be deleted.
    async fn search_by_time(&self, partition: usize) -> Option<()> {
        let (time, end) = self.history.uploaded_time(partition)?;
        let found = self.list_offset(partition, time).await?;
        self.history.reached("search-by-time");
        if found >= end && !self.history.may_start_at(partition, end, reactor::wall_ms()) {
            let text =
                format!("partition {partition}: time {time} is below offset {end}, but was found at {found}");
            self.access.model.violate(IN_A_TIER, text);
        }
        Some(())
    }

    async fn list_offset(&self, partition: usize, timestamp: i64) -> Option<i64> {
        let (leader, epoch) = self.leaders.of(partition)?;
        let wanted = ListOffsetsPartition::default()
            .with_partition_index(partition as i32)
            .with_current_leader_epoch(epoch)
            .with_timestamp(timestamp);
        let topic = ListOffsetsTopic::default()
            .with_name(topic::name())
            .with_partitions(vec![wanted]);
        let request = ListOffsets::default()
            .with_replica_id((-1).into())
            .with_timeout_ms(1_500)
            .with_topics(vec![topic]);
        let answer = self.access.ask(leader, &ListOffsetsRequest(request)).await.ok()?;
        let found = answer.0.topics.first()?.partitions.first()?;
        (found.error_code == 0).then_some(found.offset)
    }
}
