//! A partition as a consumer reads it from one leader.

use std::collections::BTreeMap;
use std::fmt;

use engine::batch::{Batch, Batches};
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::{ListOffsetsRequest as ListOffsets, TopicName};
use kafka_protocol::protocol::StrBytes;
use net::messages::ListOffsetsRequest;
use types::ErrorCode;

use crate::access::{Access, Leaders, TOPIC};
use crate::transactional_producer::PARTITIONS;

/// Timestamp of a ListOffsets request for the log start.
const EARLIEST: i64 = -2;
const UNPACKED_BYTES_MAX: usize = 1 << 20;
/// The only key of the producer on the mirror. Its records replace those of the source.
const LOCAL_KEY: &[u8] = b"0";

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Isolation {
    ReadUncommitted = 0,
    ReadCommitted = 1,
}

/// Identifies a batch in every history of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BatchIdentity {
    pub base: i64,
    pub next: i64,
    pub epoch: i32,
    pub crc: u32,
}

/// A record outside transactions.
#[derive(Clone)]
pub struct Stored {
    pub offset: i64,
    pub epoch: i32,
    pub key: Option<Vec<u8>>,
    pub value: Vec<u8>,
}

#[derive(Clone, Default)]
pub struct Log {
    pub partition: usize,
    pub leader_epoch: i32,
    pub start: i64,
    /// The high watermark.
    pub end: i64,
    pub batches: Vec<BatchIdentity>,
    pub records: Vec<Stored>,
}

impl fmt::Display for Log {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let runs = self.batches.chunk_by(|one, next| one.epoch == next.epoch);
        let epochs: Vec<(i32, i64)> = runs.map(|run| (run[0].epoch, run[0].base)).collect();
        write!(
            f,
            "partition {} with {}..{} in leader epoch {}, whose epochs begin at {epochs:?}",
            self.partition, self.start, self.end, self.leader_epoch
        )
    }
}

impl Log {
    pub async fn read_all(access: &Access, isolation: Isolation) -> Result<Vec<Log>, String> {
        let mut logs = Vec::new();
        for partition in 0..PARTITIONS {
            let log = Log::read(access, partition, isolation).await;
            logs.push(log.map_err(|why| format!("partition {partition} cannot be read: {why}"))?);
        }
        Ok(logs)
    }

    /// All requests name the same leader epoch, so no truncation lies between them.
    pub async fn read(access: &Access, partition: usize, isolation: Isolation) -> Result<Log, String> {
        let leaders = access.leaders(&Leaders::default()).await.ok_or("no metadata")?;
        let (leader, leader_epoch) = leaders.of(partition).ok_or("no leader")?;
        let start = log_start(access, leader, partition, leader_epoch).await?;
        let mut log = Log {
            partition,
            leader_epoch,
            start,
            end: start,
            ..Log::default()
        };
        loop {
            let from = log.end;
            let request = leaders.fetch(partition, leader_epoch, from);
            let request = request.with_isolation_level(isolation as i8);
            let answer = access
                .ask(leader, &request)
                .await
                .map_err(|error| error.to_string())?;
            let mut parts = answer.responses.into_iter().flat_map(|topic| topic.partitions);
            let part = parts.next().ok_or("a fetch gets no partition")?;
            if part.error_code != 0 {
                return Err(format!(
                    "a fetch at {from} gets {}",
                    ErrorCode::from_code(part.error_code)
                ));
            }
            let bytes = part.records.unwrap_or_default();
            let batches = Batches::new(&bytes).map_while(Result::ok);
            for batch in batches.filter(|batch| batch.next_offset().0 > from) {
                log.push(&batch)?;
            }
            let (end, stable_end) = (part.high_watermark, part.last_stable_offset);
            if log.end >= end {
                return Ok(log);
            }
            if log.end == from {
                return Err(format!(
                    "no batch at {from}: the last stable offset is {stable_end}, and the end {end}"
                ));
            }
        }
    }

    fn push(&mut self, batch: &Batch<'_>) -> Result<(), String> {
        let stamp = BatchIdentity {
            base: batch.base_offset().0,
            next: batch.next_offset().0,
            epoch: batch.leader_epoch().0,
            crc: batch.crc(),
        };
        let invalid = || format!("{stamp:?} is invalid");
        batch.verify_crc().map_err(|_| invalid())?;
        if !batch.attributes().is_transactional() && !batch.attributes().is_control() {
            let records = batch.records(UNPACKED_BYTES_MAX).map_err(|_| invalid())?;
            for record in records.iter().flatten() {
                self.records.push(Stored {
                    offset: record.offset.0,
                    epoch: stamp.epoch,
                    key: record.key.map(<[u8]>::to_vec),
                    value: record.value.unwrap_or_default().to_vec(),
                });
            }
        }
        self.batches.push(stamp);
        self.end = stamp.next;
        Ok(())
    }

    /// The log without the batches from the first one with this epoch or a later one.
    pub fn before_epoch(&self, epoch: i32) -> Log {
        let mut log = self.clone();
        let later = self.batches.iter().find(|batch| batch.epoch >= epoch);
        let end = later.map_or(self.end, |batch| batch.base);
        log.batches.retain(|batch| batch.base < end);
        log.records.retain(|record| record.offset < end);
        Log { end, ..log }
    }

    pub fn check_prefix_of(&self, whole: &Log) -> Result<(), String> {
        let mut batches = self.batches.iter().enumerate();
        let found = batches.find(|(at, batch)| whole.batches.get(*at) != Some(*batch));
        let what = match found {
            Some((at, batch)) => format!("found {batch:?} in place of {:?}", whole.batches.get(at)),
            None if self.start != whole.start => "the log starts differ".to_owned(),
            None => return Ok(()),
        };
        Err(format!("{what}: expected {whole}; found {self}"))
    }

    /// Each cluster compacts at its own times, so compacted logs agree only in the last record of each key.
    pub fn check_copy_of(&self, source: &Log, is_compacted: bool) -> Result<(), String> {
        if !is_compacted {
            self.check_prefix_of(source)?;
        }
        // Compaction may have removed the first local records, which moves the end of the copied part.
        if self.end < source.end || self.end > source.end && !is_compacted {
            return Err(format!("the source has {source}; the mirror has {self}"));
        }
        let (here, there) = (self.last_records(), source.last_records());
        let mut keys = here.keys().chain(there.keys());
        let Some(key) = keys.find(|key| here.get(*key) != there.get(*key)) else {
            return Ok(());
        };
        let (here, there) = (here.get(key), there.get(key));
        Err(format!(
            "the key {key:?} has {there:?} in the source's {source}, and {here:?} in the mirror's {self}"
        ))
    }

    /// The offset and the value of each key.
    fn last_records(&self) -> BTreeMap<Vec<u8>, (i64, Vec<u8>)> {
        let mut last = BTreeMap::new();
        for record in &self.records {
            if let Some(key) = record.key.clone().filter(|key| key != LOCAL_KEY) {
                last.insert(key, (record.offset, record.value.clone()));
            }
        }
        last
    }
}

async fn log_start(access: &Access, leader: usize, partition: usize, epoch: i32) -> Result<i64, String> {
    let wanted = ListOffsetsPartition::default()
        .with_partition_index(partition as i32)
        .with_current_leader_epoch(epoch)
        .with_timestamp(EARLIEST);
    let topic = ListOffsetsTopic::default()
        .with_name(TopicName(StrBytes::from_static_str(TOPIC)))
        .with_partitions(vec![wanted]);
    let request = ListOffsets::default()
        .with_replica_id((-1).into())
        .with_topics(vec![topic]);
    let answer = access.ask(leader, &ListOffsetsRequest(request)).await;
    let answer = answer.map_err(|error| error.to_string())?;
    let mut partitions = answer.0.topics.iter().flat_map(|topic| &topic.partitions);
    let found = partitions.next().ok_or("ListOffsets gets no partition")?;
    match ErrorCode::from_code(found.error_code) {
        ErrorCode::None => Ok(found.offset),
        code => Err(format!("ListOffsets gets {code}")),
    }
}
