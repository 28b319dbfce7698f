//! The sizes of all topics, and their growth since the session's last look.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;

use client::{Rate, Sample, Topic, Usage};
use types::LeanCollect;

use crate::failure::Failure;
use crate::recent::Question;
use crate::visit::Visit;

pub struct Traffic {
    pub topics: BTreeMap<String, TopicTraffic>,
    /// The next look takes it.
    sample: Cell<Option<Sample>>,
}

pub struct TopicTraffic {
    /// One copy of each partition, by its number. `None` if no live broker has a replica.
    pub partition_bytes: Vec<Option<u64>>,
    pub replicas_bytes: u64,
    /// `None` at the first look.
    rate: Option<Rate>,
}

impl Question for Traffic {
    async fn ask(visit: &Visit, earlier: Option<Rc<Traffic>>) -> Result<Traffic, Failure> {
        // The user has not asked for the sizes, so their lack is no denial for the audit trail.
        if !visit.cluster.may_describe().await? {
            return Err(Failure::forbidden("they need DESCRIBE on the cluster"));
        }
        let (sample, rates) = match earlier.and_then(|earlier| earlier.sample.take()) {
            Some(mut sample) => {
                let rates = visit.cluster.rates(&mut sample).await?;
                (sample, Some(rates))
            }
            None => (visit.cluster.sample().await?, None),
        };
        let topics = sample.usage.topics.iter().map(|topic| {
            let rate = rates
                .as_ref()
                .map(|rates| rates.get(&topic.name).copied().unwrap_or_default());
            (topic.name.clone(), TopicTraffic::of(topic, &sample.usage, rate))
        });
        let topics = topics.lean_collect();
        Ok(Traffic {
            topics,
            sample: Cell::new(Some(sample)),
        })
    }
}

impl TopicTraffic {
    fn of(topic: &Topic, usage: &Usage, rate: Option<Rate>) -> TopicTraffic {
        let sizes = topic
            .partitions
            .iter()
            .map(|partition| usage.partition_size(&topic.name, partition.index));
        let sizes: Vec<_> = sizes.collect();
        TopicTraffic {
            partition_bytes: sizes.iter().map(|size| size.map(|size| size.bytes)).collect(),
            replicas_bytes: sizes.iter().flatten().map(|size| size.replicas_bytes).sum(),
            rate,
        }
    }

    pub fn bytes(&self) -> Option<u64> {
        self.partition_bytes
            .iter()
            .flatten()
            .copied()
            .reduce(u64::saturating_add)
    }

    /// Rounded up, so that 0 means no record at all.
    pub fn records_per_second(&self) -> Option<u64> {
        self.rate.map(|rate| rate.records_per_second.ceil() as u64)
    }

    pub fn bytes_per_second(&self) -> Option<u64> {
        self.rate.map(|rate| rate.bytes_per_second.ceil() as u64)
    }
}
