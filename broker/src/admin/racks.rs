//! Metrics of the risk that one rack is lost. Only the controller's broker has them, and only with two or more racks.

use std::collections::BTreeMap;
use std::rc::Rc;

use balancer::RackLoss;
use config::ConfigView;
use metadata::image::{ClusterImage, ConfigResource};
use node::metrics::Snapshot;
use shard::{Shard, topic_config};

/// Counts the partitions that the loss of one rack would stop, and its voters if the quorum needs them.
#[derive(Debug, PartialEq, Eq)]
struct Risk {
    rack: String,
    partition_count: usize,
    voter_count: usize,
}

pub async fn collect(shard: Rc<Shard>) -> Snapshot {
    let mut out = Snapshot::default();
    let (node, image) = (shard.node.clone(), shard.image());
    if node.control.leading().is_none() || rack_loss(&image).is_none() {
        return out;
    }
    // A pass over all partitions must not delay the shard's clients.
    let risks = reactor::background(move || {
        let voters = Vec::from_iter(node.control.voter_ids().iter().map(|id| id.0));
        risks(&image, &topic_config::view(&node, &image), &voters)
    });
    for risk in risks.await {
        let label = [("rack", risk.rack.as_str())];
        out.gauge(
            "rack_loss_partitions",
            "Partitions that would reject acks=all without this rack, although their replication factor allows the loss of a replica.",
            &label,
            risk.partition_count as f64,
        );
        out.gauge(
            "rack_loss_voters",
            "Voters in this rack, if the metadata quorum would lose its majority without them.",
            &label,
            risk.voter_count as f64,
        );
    }
    out
}

fn rack_loss(image: &ClusterImage) -> Option<RackLoss<'_>> {
    let brokers = image.brokers().values();
    RackLoss::among(brokers.filter_map(|broker| Some((broker.id.0, broker.rack.as_deref()?))))
}

/// The risk of each rack.
fn risks(image: &ClusterImage, view: &ConfigView<'_>, voters: &[i32]) -> Vec<Risk> {
    let Some(loss) = rack_loss(image) else {
        return Vec::new();
    };
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    let mut replicas: Vec<i32> = Vec::new();
    for topic in image.topics() {
        // Most topics are spread well, and their configs need not be read.
        let mut minimum = None;
        for partition in topic.partitions.values() {
            // A replica that a move adds protects nothing yet.
            replicas.clear();
            replicas.extend(partition.original_replicas().map(|id| id.0));
            if !loss.shares_rack(&replicas) {
                continue;
            }
            let minimum = *minimum.get_or_insert_with(|| {
                let overrides = topic_config::overrides(image, &ConfigResource::topic(&topic.name));
                view.election(overrides).min_insync_replicas
            });
            for rack in loss.fatal_racks(&replicas, minimum) {
                *counts.entry(rack).or_default() += 1;
            }
        }
    }
    let risks = loss.racks().into_iter().map(|rack| Risk {
        rack: rack.to_owned(),
        partition_count: counts.get(rack).copied().unwrap_or(0),
        voter_count: loss.needed_voters(rack, voters).len(),
    });
    risks.collect()
}

#[cfg(test)]
mod tests {
    use config::{BrokerConfig, Overrides, Settings};
    use metadata::image::ResourceKind;
    use metadata::record::{ConfigRecord, PartitionRecord, Record, RegisterBrokerRecord, TopicRecord};
    use types::{BrokerId, PartitionId};
    use uuid::Uuid;

    use super::*;

    /// The risks of three voters in these racks. Broker 3 is being added to partition 1, and partition 0 is on all three.
    fn risks_in(racks: [Option<&str>; 3], min_insync_replicas: &str) -> Vec<Risk> {
        let brokers = (1..).zip(racks).map(|(id, rack)| {
            Record::from(RegisterBrokerRecord {
                broker_id: BrokerId(id),
                rack: rack.map(str::to_owned),
                ..RegisterBrokerRecord::default()
            })
        });
        let topic_id = Uuid::from_u128(1000);
        let partition = |index, adding_replicas| {
            Record::from(PartitionRecord {
                topic_id,
                partition_id: PartitionId(index),
                replicas: [1, 2, 3].map(BrokerId).into(),
                adding_replicas,
                ..PartitionRecord::default()
            })
        };
        let topic = [
            Record::from(TopicRecord {
                name: "t".to_owned(),
                topic_id,
                ..TopicRecord::default()
            }),
            Record::from(ConfigRecord {
                resource_type: ResourceKind::Topic.id(),
                resource_name: "t".to_owned(),
                name: "min.insync.replicas".to_owned(),
                value: Some(min_insync_replicas.to_owned()),
                ..ConfigRecord::default()
            }),
            partition(0, Vec::new()),
            partition(1, vec![BrokerId(3)]),
        ];
        let records: Vec<Record> = brokers.chain(topic).collect();
        let (image, _) = ClusterImage::empty("cluster").apply(&records).unwrap();
        let (config, none) = (
            BrokerConfig::from_settings(Settings::default()).unwrap().0,
            Overrides::new(),
        );
        risks(&image, &ConfigView::new(&config, &none, &none), &[1, 2, 3])
    }

    /// Breaks in production: the alert for a zone outage is silent, or a cluster without racks gets its series.
    #[test]
    fn each_rack_has_the_partitions_and_voters_that_depend_on_it() {
        let risk = |rack: &str, partition_count, voter_count| Risk {
            rack: rack.to_owned(),
            partition_count,
            voter_count,
        };
        let racks = [Some("a"), Some("a"), Some("b")];
        // Only the moving partition fails with 1, and only the other one with 2.
        for minimum in ["1", "2"] {
            assert_eq!(risks_in(racks, minimum), [risk("a", 1, 2), risk("b", 0, 0)]);
        }
        assert_eq!(risks_in(racks, "3"), [risk("a", 0, 2), risk("b", 0, 0)]);
        assert!(risks_in([None; 3], "2").is_empty());
    }
}
