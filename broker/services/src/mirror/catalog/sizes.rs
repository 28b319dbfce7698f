//! How much a link would copy, and how much room this cluster has for it.

use std::rc::Rc;
use std::sync::Arc;

use client::{Offsets, Topic, Usage};
use futures_util::future::join;
use kafka_protocol::messages::DescribeLogDirsRequest;
use mirror::{CheckedTopic, RecordSample};
use node::Node;
use reactor::join_all;
use shard::Router;
use types::LeanCollect;

use super::plan::Change;
use super::sample::Ranges;
use crate::mirror::local;

/// The free space of this cluster, and the records that it has already.
#[derive(Default)]
pub(super) struct LocalState {
    /// In all log directories. `None`: a broker has not answered.
    pub free_bytes: Option<u64>,
    /// The ends of the topics that the link adopts.
    pub ends: Offsets,
}

pub(super) struct Sizes {
    /// `None`: the source does not show the sizes of its logs.
    pub usage: Option<Usage>,
    pub ranges: Ranges,
    pub local_ends: Offsets,
    pub sample: RecordSample,
    pub is_estimated: bool,
    /// The partitions whose offsets are not known.
    pub unknown: Vec<String>,
}

impl LocalState {
    pub async fn ask(main: &Rc<Router>, node: &Arc<Node>, planned: &[(&Topic, &Change)]) -> LocalState {
        let Ok(cluster) = local::connect(node, main).await else {
            return LocalState::default();
        };
        let request = DescribeLogDirsRequest::default().with_topics(Some(Vec::new()));
        let brokers = cluster.brokers().into_keys();
        let directories = join_all(brokers.map(|broker| cluster.ask_broker(broker, &request)));
        let adopted = planned.iter().filter(|(_, change)| change.topic.adopts.is_some());
        let adopted = adopted.flat_map(|(topic, _)| {
            let name = topic.name.as_str();
            topic.indexes().into_iter().map(move |index| (name, index))
        });
        let (directories, ends) = join(directories, cluster.known_ends(adopted.lean_collect())).await;
        let free_bytes = directories.into_iter().map(|answer| {
            let directories = answer.ok().filter(|answer| answer.error_code == 0)?.results;
            let free = directories
                .iter()
                .filter_map(|directory| u64::try_from(directory.usable_bytes).ok());
            free.reduce(u64::saturating_add)
        });
        LocalState {
            free_bytes: free_bytes.sum(),
            ends: ends.unwrap_or_default(),
        }
    }
}

impl Sizes {
    /// The records of a topic that this cluster lacks.
    pub fn measure(&mut self, topic: &Topic, change: &Change) -> CheckedTopic {
        let mut checked = CheckedTopic {
            name: topic.name.clone(),
            partition_count: u32::try_from(topic.partitions.len()).unwrap_or(u32::MAX),
            replication_factor: change.topic.replication_factor,
            ..CheckedTopic::default()
        };
        for partition in &topic.partitions {
            let key = (topic.name.clone(), partition.index);
            let offsets = self.ranges.get(&key).cloned().unwrap_or_else(|| {
                self.unknown.push(format!("{}-{}", topic.name, partition.index));
                0..0
            });
            let offset_count = offsets.end.abs_diff(offsets.start);
            let size = self
                .usage
                .as_ref()
                .and_then(|usage| usage.partition_size(&topic.name, partition.index));
            let bytes = match size {
                Some(size) if !change.is_source_tiered => size.bytes,
                // The size of a tiered partition has only its local segments.
                _ => {
                    let known = size.map_or(0, |size| size.bytes);
                    let estimate = self.sample.estimate(&topic.name, offset_count);
                    self.is_estimated |= estimate > known;
                    estimate.max(known)
                }
            };
            let (missing_count, missing_bytes) = match self.local_ends.get(&key) {
                None => (offset_count, bytes),
                Some(end) => {
                    let count = offsets.end.abs_diff((*end).clamp(offsets.start, offsets.end));
                    (
                        count,
                        (bytes as f64 * count as f64 / offset_count.max(1) as f64) as u64,
                    )
                }
            };
            checked.record_count = checked.record_count.saturating_add(missing_count);
            checked.bytes = checked.bytes.saturating_add(missing_bytes);
        }
        checked
    }
}
