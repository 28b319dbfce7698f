//! A consumer that reads each partition from its beginning.

use std::rc::Rc;
use std::time::Duration;

use engine::batch::Batches;
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::{ListOffsetsRequest as ListOffsets, TopicName};
use kafka_protocol::protocol::StrBytes;
use net::messages::ListOffsetsRequest;
use types::ErrorCode;

use crate::access::{Access, Leaders, TOPIC, pause};
use crate::invariants::COMMITTED;

pub struct Reader {
    pub number: u32,
    access: Rc<Access>,
    leaders: Leaders,
    /// Next offset of each partition.
    next: Vec<i64>,
}

/// Timestamp of a ListOffsets request for the end.
const LATEST: i64 = -1;
const UNPACKED_BYTES_MAX: usize = 1 << 24;
/// Without faults, a new leader must know the committed records within this time.
const CATCH_UP_MAX: Duration = Duration::from_secs(5);
/// Several reads fit into a session.
const AGAIN_AFTER: Duration = Duration::from_millis(20);

impl Reader {
    pub fn new(number: u32, access: Rc<Access>) -> Reader {
        let partition_count = access.model.with(|state| state.partition_count());
        Reader {
            number,
            access,
            leaders: Leaders::default(),
            next: vec![0; partition_count],
        }
    }

    /// Reads until the process is killed.
    pub async fn run(mut self) {
        loop {
            let partition = (reactor::random_u64() % self.next.len() as u64) as usize;
            if self.read(partition).await.is_none() {
                pause().await;
                self.refresh().await;
            }
        }
    }

    /// Reads every partition up to its high watermark. A new leader starts with a lower one until its followers have fetched, as in Kafka,
    /// so this waits for it to rise.
    pub async fn read_all(mut self) {
        let give_up = reactor::now() + CATCH_UP_MAX;
        self.refresh().await;
        for partition in 0..self.next.len() {
            loop {
                let known = self.access.model.with(|state| state.latest_epoch(partition));
                if self.leaders.of(partition).is_some_and(|(_, epoch)| epoch < known) {
                    // a deposed leader may still serve what was committed in its epoch, as in Kafka
                    pause().await;
                    self.refresh().await;
                    continue;
                }
                match self.read(partition).await {
                    Some(high_watermark) if self.next[partition] >= high_watermark => {
                        let acknowledged_end =
                            self.access.model.with(|state| state.acknowledged_end(partition));
                        if high_watermark < acknowledged_end && reactor::now() < give_up {
                            pause().await;
                            self.refresh().await;
                            continue;
                        }
                        self.access
                            .model
                            .with(|state| state.check_whole(partition, high_watermark));
                        break;
                    }
                    Some(_) => {}
                    None => {
                        pause().await;
                        self.refresh().await;
                    }
                }
            }
        }
    }

    /// Reads every partition from its beginning again and again, so that no fetch waits for new records. Also asks for its end.
    pub async fn read_again_for_ever(mut self) {
        loop {
            self.refresh().await;
            for partition in 0..self.next.len() {
                self.next[partition] = 0;
                self.read(partition).await;
                self.ask_for_end(partition).await;
            }
            reactor::sleep(AGAIN_AFTER).await;
        }
    }

    /// Retries until a leader answers.
    pub async fn read_once(&mut self, partition: usize) {
        while self.read(partition).await.is_none() {
            pause().await;
            self.refresh().await;
        }
    }

    async fn refresh(&mut self) {
        if let Some(leaders) = self.access.leaders(&self.leaders).await {
            self.leaders = leaders;
        }
    }

    /// Sends one ListOffsets request. Its answer counts as service, like that of a fetch.
    async fn ask_for_end(&self, partition: usize) {
        let Some((leader, epoch)) = self.leaders.of(partition) else {
            return;
        };
        let wanted = ListOffsetsPartition::default()
            .with_partition_index(partition as i32)
            .with_current_leader_epoch(epoch)
            .with_timestamp(LATEST);
        let topic = ListOffsetsTopic::default()
            .with_name(TopicName(StrBytes::from_static_str(TOPIC)))
            .with_partitions(vec![wanted]);
        let request = ListOffsets::default()
            .with_replica_id((-1).into())
            .with_topics(vec![topic]);
        let asked = reactor::now();
        let Ok(answer) = self.access.ask(leader, &ListOffsetsRequest(request)).await else {
            return;
        };
        let mut partitions = answer.0.topics.iter().flat_map(|topic| &topic.partitions);
        if partitions.any(|found| found.error_code == 0) {
            self.access
                .model
                .with(|state| state.served(partition, (leader, epoch), (asked, reactor::now())));
        }
    }

    /// Sends one fetch. Returns the high watermark if the leader answered, unless damage keeps the reader from advancing.
    async fn read(&mut self, partition: usize) -> Option<i64> {
        let (leader, epoch) = self.leaders.of(partition)?;
        let from = self.next[partition];
        let request = self.leaders.fetch(partition, epoch, from);
        let asked = reactor::now();
        let answer = self.access.ask(leader, &request).await.ok()?;
        let topic = answer.responses.first()?;
        let answered = topic.partitions.first()?;
        match ErrorCode::from_code(answered.error_code) {
            ErrorCode::None => {}
            ErrorCode::OffsetOutOfRange => {
                let text = format!(
                    "partition {partition}: offset {from} was below the high watermark but is now out of range"
                );
                self.access.model.violate(COMMITTED, text);
                return None;
            }
            _ => return None,
        }
        self.access
            .model
            .with(|state| state.served(partition, (leader, epoch), (asked, reactor::now())));
        let high_watermark = answered.high_watermark;
        let records = answered.records.clone().unwrap_or_default();
        self.take(partition, from, high_watermark, &records);
        self.access
            .model
            .with(|state| state.high_watermark(self.number, partition, epoch, high_watermark));
        let is_stuck = self.next[partition] == from && from < high_watermark;
        let has_damage = self.access.model.with(|state| state.has_damage);
        (!(is_stuck && has_damage)).then_some(high_watermark)
    }

    fn take(&mut self, partition: usize, from: i64, high_watermark: i64, bytes: &[u8]) {
        let mut next = from;
        for batch in Batches::new(bytes) {
            let Ok(batch) = batch else { break }; // the last batch may be incomplete
            if self.access.model.with(|state| state.is_damaged(&batch)) {
                break;
            }
            let Ok(records) = batch.records(UNPACKED_BYTES_MAX) else {
                let text = format!(
                    "partition {partition}: a batch at {} cannot be read",
                    batch.base_offset()
                );
                return self.access.model.violate(COMMITTED, text);
            };
            for record in records.iter().flatten() {
                let offset = record.offset.0;
                if offset < next {
                    continue;
                }
                if offset >= high_watermark {
                    let text = format!(
                        "partition {partition}: offset {offset} was returned above the high watermark {high_watermark}"
                    );
                    return self.access.model.violate(COMMITTED, text);
                }
                self.access.model.with(|state| {
                    state.skipped(partition, next, offset);
                    state.read(partition, offset, record.value.unwrap_or_default());
                });
                next = offset + 1;
            }
        }
        self.next[partition] = next;
    }
}
