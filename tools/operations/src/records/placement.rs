//! Warns if tombstones will miss their keys. A tombstone deletes its key only in its own partition.

use client::{
    AskError, Cluster, FetchConfig, Isolation, OffsetSpec, Partitioner, Reader, Topic, list_offsets,
};

/// The sample: the newest records of the first partitions that have some. One fetch brings it.
const PARTITIONS_MAX: usize = 8;
const RECORDS_MAX: i64 = 100;
const ANSWER_BYTES_MAX: usize = 16 << 20;

/// Counts the keys of a sample, and those that each of [`Partitioner::ALL`] puts where they are.
#[derive(Default)]
struct Sample {
    keys: usize,
    fitting: [usize; Partitioner::ALL.len()],
}

/// Says nothing if the topic cannot be read: a producer needs no permission for that.
pub async fn tombstone_warning(cluster: &Cluster, topic: &Topic, partitioner: Partitioner) -> Option<String> {
    // Own connections: records must not wait behind a fetch that is given up.
    let timeout = cluster.broker_timeout();
    let cluster = cluster.beside_with_limit(timeout, ANSWER_BYTES_MAX);
    let sample = reactor::timeout(timeout, Box::pin(Sample::read(&cluster, topic))).await;
    let doubt = sample.ok()?.ok()?.doubt(partitioner)?;
    Some(format!(
        "tombstones may miss their keys in topic {}: {doubt}",
        topic.name
    ))
}

impl Sample {
    async fn read(cluster: &Cluster, topic: &Topic) -> Result<Sample, AskError> {
        let partitions = topic.indexes();
        let firsts = list_offsets(cluster, &topic.name, &partitions, OffsetSpec::Earliest).await?;
        let ends = list_offsets(cluster, &topic.name, &partitions, OffsetSpec::Latest).await?;
        let ranges = ends.iter().filter_map(|(partition, end)| {
            let newest = (end - RECORDS_MAX).max(*firsts.get(partition)?)..*end;
            (!newest.is_empty()).then_some((*partition, newest))
        });
        let config = FetchConfig {
            max_bytes: 2 << 20,
            partition_max_bytes: 256 << 10,
            ..FetchConfig::default()
        };
        let mut reader = Reader::new(Isolation::ReadUncommitted, config);
        for (partition, offsets) in ranges.take(PARTITIONS_MAX) {
            reader.add(topic, partition, offsets);
        }
        let mut sample = Sample::default();
        let read = reader.read(cluster, |batch| {
            batch.for_each_record(|record| {
                // Earlier tombstones may have missed their keys, too.
                if let (Some(key @ [_, ..]), Some(_)) = (record.key, record.value) {
                    sample.add(key, batch.partition as usize, partitions.len());
                }
                true
            })
        });
        read.await?;
        Ok(sample)
    }

    fn add(&mut self, key: &[u8], partition: usize, count: usize) {
        self.keys += 1;
        for (fitting, partitioner) in self.fitting.iter_mut().zip(Partitioner::ALL) {
            *fitting += usize::from(partitioner.partition(Some(key), count) == Some(partition));
        }
    }

    fn doubt(&self, chosen: Partitioner) -> Option<String> {
        let counts = || Partitioner::ALL.into_iter().zip(self.fitting);
        let (_, fitting) = counts().find(|(one, fitting)| *one == chosen && *fitting < self.keys)?;
        let advice = match counts().find(|(_, fitting)| *fitting == self.keys) {
            Some((other, _)) => format!("--partitioner {other} fits all of them"),
            None => "`ringlog consume --key` finds the partition of a key, and --partition writes there"
                .to_owned(),
        };
        Some(format!(
            "{} of {} recent records are not in the partition that {chosen} selects; {advice}",
            self.keys - fitting,
            self.keys
        ))
    }
}
