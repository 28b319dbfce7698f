//! Reaches the remote part of a shard's logs, and searches both tiers by time.

use std::rc::Rc;

use engine::cache::ReaderId;
use engine::log::ReadError;
use engine::segment::TimestampOffset;
use node::remote::topic_folder;
use tiered::catalog::Catalog;
use tiered::read::{Reader, RemoteLog};
use types::{ErrorCode, Offset, Timestamp};

use super::Shard;
use crate::fetch::remote::RemoteTier;
use crate::partition::Partition;

type Found = Result<Option<TimestampOffset>, ErrorCode>;

impl Shard {
    /// [`Shard::remote_tier`] for a consumer. One that reads the local log gives up the downloads that were kept for it.
    pub fn remote_tier_for(
        &self,
        consumer: &ReaderId,
        partition: &Partition,
        offset: Offset,
    ) -> Option<RemoteTier> {
        let tier = self.remote_tier(partition, offset);
        if let Some(reader) = self.partitions.remote_reader.get().filter(|_| tier.is_none()) {
            reader.leave(partition.id, consumer);
        }
        tier
    }

    /// The remote part of the log, if `offset` is in it. Also `None` if this broker has no bucket: the log then reports the error.
    pub fn remote_tier(&self, partition: &Partition, offset: Offset) -> Option<RemoteTier> {
        let storage = self.node.remote.as_ref()?;
        let offsets = partition.log.start_offset()..partition.log.local_start_offset();
        if !offsets.contains(&offset) {
            return None;
        }
        let reader = self.partitions.remote_reader.get_or_init(|| {
            let (counters, quota) = (storage.reads.clone(), storage.fetch_quota.clone());
            Rc::new(Reader::new(self.node.memory.remote_read_bytes, counters, quota))
        });
        reader.set_quota(self.dynamic().remote_fetch_bytes_per_second);
        let (id, config) = (partition.id, partition.config());
        let folder = topic_folder(&self.node.cluster_id, &partition.topic, id.topic_id, &config);
        Some(RemoteTier {
            log: RemoteLog {
                reader: reader.clone(),
                partition: id,
                catalog: Catalog::new(storage.bucket.clone(), folder.partition(id.partition)),
                offsets,
            },
            counters: storage.counters.topic(&partition.topic),
        })
    }

    /// The first record of either tier that is not earlier than `timestamp`. It waits only if the bucket can have that record.
    #[reactor::boxed(?Send)]
    pub async fn offset_for_timestamp(&self, partition: &Partition, timestamp: Timestamp) -> Found {
        let log = &partition.log;
        let mut from = log.start_offset();
        // Local retention may delete a segment during the search. The next round looks at its records.
        while let Some(remote) = self.remote_since(partition, from, timestamp)? {
            let found = remote.offset_for_timestamp(timestamp).await;
            match found.map_err(|error| error.code())? {
                Some(found) if found.offset >= log.start_offset() => return Ok(Some(found)),
                Some(_) => from = log.start_offset(),
                None => from = remote.offsets.end.max(log.start_offset()),
            }
        }
        locally(partition, log.offset_for_timestamp(timestamp))
    }

    /// The first record of either tier with the greatest timestamp. Kafka searches only the local segments.
    #[reactor::boxed(?Send)]
    pub async fn offset_of_max_timestamp(&self, partition: &Partition) -> Found {
        let log = &partition.log;
        let local = locally(partition, log.offset_of_max_timestamp())?;
        let to_beat = local.map_or(Timestamp(0), |local| local.timestamp);
        let Some(remote) = self.remote_since(partition, log.start_offset(), to_beat)? else {
            return Ok(local);
        };
        let found = remote.offset_of_max_timestamp().await;
        let found = found.map_err(|error| error.code())?;
        Ok(found.filter(|found| found.timestamp >= to_beat).or(local))
    }

    /// The remote part from `from` on, unless all its records are earlier than `timestamp`.
    fn remote_since(
        &self,
        partition: &Partition,
        from: Offset,
        timestamp: Timestamp,
    ) -> Result<Option<RemoteLog>, ErrorCode> {
        let log = &partition.log;
        let local_start = log.local_start_offset();
        let is_earlier = log
            .remote_part()
            .is_some_and(|part| part.end >= local_start && part.greatest_timestamp < timestamp);
        if from >= local_start || is_earlier {
            return Ok(None);
        }
        let tier = self
            .remote_tier(partition, from)
            .ok_or(ErrorCode::KafkaStorageError)?;
        Ok(Some(RemoteLog {
            offsets: from..local_start,
            ..tier.log
        }))
    }
}

fn locally(partition: &Partition, found: Result<Option<TimestampOffset>, ReadError>) -> Found {
    found.map_err(|error| {
        tracing::warn!(%error, topic = %partition.topic, partition = partition.id.partition.0, "cannot find an offset by timestamp");
        ErrorCode::KafkaStorageError
    })
}
