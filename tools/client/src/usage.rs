//! How large topics are, and how fast they grow.

use std::collections::BTreeMap;

use kafka_protocol::messages::DescribeLogDirsRequest;
use reactor::Instant;

use crate::{AskError, Cluster, OffsetSpec, Offsets, Topic, refused, retry};

/// All topics with their sizes, at one moment.
#[derive(Debug)]
pub struct Usage {
    pub topics: Vec<Topic>,
    sizes: BTreeMap<(String, i32), Size>,
    sized_at: Instant,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Size {
    /// One copy: the largest replica of each partition.
    pub bytes: u64,
    /// All replicas on live brokers.
    pub replicas_bytes: u64,
    /// Partitions of which no live broker has a replica. They are missing from both sums.
    pub unknown_count: usize,
}

/// Sizes and end offsets at one moment. Two samples give rates.
#[derive(Debug)]
pub struct Sample {
    pub usage: Usage,
    /// Without empty partitions: a broker opens a log to tell its offsets, and most unused partitions have none yet.
    ends: Offsets,
    ended_at: Instant,
}

#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct Rate {
    /// Counts offsets, so the marker at the end of a transaction is a record.
    pub records_per_second: f64,
    /// Growth of one copy. A partition that retention or compaction has shrunk counts as 0.
    pub bytes_per_second: f64,
}

impl Cluster {
    /// Needs the permission to describe the cluster.
    #[reactor::boxed(?Send)]
    pub async fn usage(&self) -> Result<Usage, AskError> {
        retry(self.timeout(), async || usage_now(self).await).await
    }

    #[reactor::boxed(?Send)]
    pub async fn sample(&self) -> Result<Sample, AskError> {
        retry(self.timeout(), async || sample_now(self).await).await
    }

    /// The rate of each topic since `earlier`, which is replaced by a new sample.
    #[reactor::boxed(?Send)]
    pub async fn rates(&self, earlier: &mut Sample) -> Result<BTreeMap<String, Rate>, AskError> {
        let (later, starts) = retry(self.timeout(), async || {
            let later = sample_now(self).await?;
            // A partition that was empty or missing ended where it begins now.
            let is_new = |topic: &str, index| {
                let key = (topic.to_owned(), index);
                later.ends.contains_key(&key) && earlier.usage.was_empty(&key)
            };
            let starts = self.offsets_now(&later.usage.topics, is_new, OffsetSpec::Earliest);
            let starts = starts.await?;
            Ok((later, starts))
        })
        .await?;
        earlier.ends.extend(starts);
        let rates = rates(earlier, &later);
        *earlier = later;
        Ok(rates)
    }
}

impl Usage {
    pub fn size(&self, topic: &Topic) -> Size {
        let mut sum = Size::default();
        for partition in &topic.partitions {
            match self.sizes.get(&(topic.name.clone(), partition.index)) {
                Some(size) => {
                    sum.bytes += size.bytes;
                    sum.replicas_bytes += size.replicas_bytes;
                }
                None => sum.unknown_count += 1,
            }
        }
        sum
    }

    /// `None` if no live broker has a replica.
    pub fn partition_size(&self, topic: &str, index: i32) -> Option<Size> {
        self.sizes.get(&(topic.to_owned(), index)).copied()
    }

    /// False for a partition whose brokers were down: its old records are no traffic when they return.
    fn was_empty(&self, key: &(String, i32)) -> bool {
        if let Some(size) = self.sizes.get(key) {
            return size.bytes == 0;
        }
        let topic = self.topics.binary_search_by(|topic| topic.name.cmp(&key.0));
        !topic.is_ok_and(|at| self.topics[at].partition(key.1).is_ok())
    }
}

async fn usage_now(cluster: &Cluster) -> Result<Usage, AskError> {
    let topics = cluster.topics(None).await?;
    let request = DescribeLogDirsRequest::default().with_topics(None);
    let sized_at = reactor::now();
    let mut sizes: BTreeMap<(String, i32), Size> = BTreeMap::new();
    for (broker, answer) in cluster.ask_all(&request).await? {
        let what = format!("log directories of broker {broker}");
        refused(what, answer.error_code, None)?;
        for topic in answer.results.iter().flat_map(|dir| &dir.topics) {
            // A future replica is a copy on its way to another directory.
            for replica in topic.partitions.iter().filter(|replica| !replica.is_future_key) {
                let bytes = u64::try_from(replica.partition_size).unwrap_or(0);
                let key = (topic.name.to_string(), replica.partition_index);
                let size = sizes.entry(key).or_default();
                size.bytes = size.bytes.max(bytes);
                size.replicas_bytes += bytes;
            }
        }
    }
    Ok(Usage {
        topics,
        sizes,
        sized_at,
    })
}

async fn sample_now(cluster: &Cluster) -> Result<Sample, AskError> {
    let usage = usage_now(cluster).await?;
    let has_records = |topic: &str, index| {
        let size = usage.sizes.get(&(topic.to_owned(), index));
        size.is_some_and(|size| size.bytes > 0)
    };
    let ends = cluster.offsets_now(&usage.topics, has_records, OffsetSpec::Latest);
    let ends = ends.await?;
    Ok(Sample {
        usage,
        ends,
        ended_at: reactor::now(),
    })
}

fn rates(earlier: &Sample, later: &Sample) -> BTreeMap<String, Rate> {
    let seconds = |from: Instant, to: Instant| to.saturating_since(from).as_secs_f64().max(1e-3);
    let between_sizes = seconds(earlier.usage.sized_at, later.usage.sized_at);
    let between_ends = seconds(earlier.ended_at, later.ended_at);
    let mut rates: BTreeMap<String, Rate> = BTreeMap::new();
    for (key, end) in &later.ends {
        let Some(earlier_end) = earlier.ends.get(key) else {
            continue;
        };
        let bytes = |sample: &Sample| sample.usage.sizes.get(key).map_or(0, |size| size.bytes);
        let rate = rates.entry(key.0.clone()).or_default();
        rate.records_per_second += (end - earlier_end).max(0) as f64 / between_ends;
        rate.bytes_per_second += bytes(later).saturating_sub(bytes(earlier)) as f64 / between_sizes;
    }
    rates
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// Partitions of the topic `t`: index, bytes, end offset.
    fn sample(at: Instant, partitions: &[(i32, u64, i64)]) -> Sample {
        let key = |index: &i32| ("t".to_owned(), *index);
        let size = |bytes: &u64| Size {
            bytes: *bytes,
            ..Size::default()
        };
        let sizes = partitions
            .iter()
            .map(|(index, bytes, _)| (key(index), size(bytes)));
        Sample {
            usage: Usage {
                topics: Vec::new(),
                sizes: sizes.collect(),
                sized_at: at,
            },
            ends: partitions
                .iter()
                .map(|(index, _, end)| (key(index), *end))
                .collect(),
            ended_at: at,
        }
    }

    /// Breaks in production: retention hides the traffic of other partitions, or a broker that returns looks like a flood.
    #[test]
    fn only_growth_between_both_samples_counts() {
        let began = reactor::run(reactor::Config::default(), async { reactor::now() }).unwrap();
        let earlier = sample(began, &[(0, 1000, 10), (1, 9000, 90)]);
        let later = [(0, 3000, 30), (1, 500, 94), (2, 70_000, 700)];
        let later = sample(began + Duration::from_secs(2), &later);
        let expected = Rate {
            records_per_second: 12.0,
            bytes_per_second: 1000.0,
        };
        assert_eq!(rates(&earlier, &later), [("t".to_owned(), expected)].into());
    }
}
