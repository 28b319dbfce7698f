//! Leaders and replicas that a client can reach through its listener.

use std::collections::BTreeMap;

use kafka_protocol::messages;
use metadata::image::{BrokerImage, ClusterImage, PartitionImage};
use node::cluster::follower_contacts::SessionLapse;
use shard::{Endpoint, Shard};
use types::{BrokerId, DirectoryId, ErrorCode, LeanCollect};

use super::reply::NO_CONTROLLER;

/// The registered brokers as clients of one listener see them. Built once per request, used for every
/// partition.
pub struct ReachableBrokers<'a> {
    brokers: BTreeMap<BrokerId, Seen<'a>>,
    lapse: Option<SessionLapse>,
}

struct Seen<'a> {
    broker: &'a BrokerImage,
    has_endpoint: bool,
}

impl<'a> ReachableBrokers<'a> {
    pub fn new(shard: &Shard, image: &'a ClusterImage, listener: &str) -> ReachableBrokers<'a> {
        ReachableBrokers {
            lapse: SessionLapse::of(&shard.node),
            ..ReachableBrokers::of(image, shard.node.id, listener)
        }
    }

    /// The client can always reach `own`, whatever its listener is called.
    fn of(image: &'a ClusterImage, own: BrokerId, listener: &str) -> ReachableBrokers<'a> {
        let seen = |broker: &'a BrokerImage| Seen {
            broker,
            has_endpoint: broker.id == own || broker.endpoint(listener).is_some(),
        };
        let brokers = image.brokers().iter();
        ReachableBrokers {
            brokers: brokers.map(|(id, broker)| (*id, seen(broker))).lean_collect(),
            lapse: None,
        }
    }

    /// The partition's leader, if the client can connect to it.
    pub fn leader(&self, partition: &PartitionImage) -> Result<BrokerId, ErrorCode> {
        let leader = partition.leader.ok_or(ErrorCode::LeaderNotAvailable)?;
        match self.brokers.get(&leader) {
            None => Err(ErrorCode::LeaderNotAvailable),
            Some(_) if self.is_cut_off(partition) => Err(ErrorCode::LeaderNotAvailable),
            Some(seen) if !seen.has_endpoint => Err(ErrorCode::ListenerNotFound),
            Some(_) => Ok(leader),
        }
    }

    /// Whether this broker led the partition when it lost the others. They may have elected another leader.
    pub fn is_cut_off(&self, partition: &PartitionImage) -> bool {
        self.lapse.as_ref().is_some_and(|lapse| lapse.cuts_off(partition))
    }

    /// Replicas on brokers that are gone or fenced, or in directories that are offline.
    pub fn offline(&self, partition: &PartitionImage) -> Vec<BrokerId> {
        let is_online = |position: usize, replica: &BrokerId| {
            let Some(seen) = self.brokers.get(replica).filter(|_| self.is_live(*replica)) else {
                return false;
            };
            let directory = partition.directories.get(position);
            directory.is_none_or(|directory| is_online(*directory, &seen.broker.log_dirs))
        };
        let replicas = partition.replicas.iter().enumerate();
        replicas
            .filter(|(position, replica)| !is_online(*position, replica))
            .map(|(_, replica)| *replica)
            .collect()
    }

    /// Whether the broker serves clients of the listener.
    pub fn is_live(&self, broker: BrokerId) -> bool {
        let seen = self.brokers.get(&broker);
        seen.is_some_and(|seen| !seen.broker.fenced && seen.has_endpoint)
    }
}

/// As in Kafka: a directory that is not assigned yet counts as online. So does any directory of a broker that
/// registered none.
fn is_online(directory: DirectoryId, log_dirs: &[DirectoryId]) -> bool {
    match directory {
        DirectoryId::UNASSIGNED | DirectoryId::MIGRATING => true,
        DirectoryId::LOST => false,
        directory => log_dirs.is_empty() || log_dirs.contains(&directory),
    }
}

/// The broker that clients see as the controller. As in Kafka, any live broker will do, because all forward
/// requests to the controller. Prefers this broker: the client can reach it.
pub fn controller(live: &[Endpoint], own: BrokerId) -> messages::BrokerId {
    let own = live.iter().find(|broker| broker.id == own.0);
    own.or(live.first())
        .map_or(NO_CONTROLLER, |broker| messages::BrokerId(broker.id))
}

#[cfg(test)]
mod tests {
    use metadata::record::{BrokerEndpoint, Record, RegisterBrokerRecord};
    use types::BrokerEpoch;
    use uuid::Uuid;

    use super::*;

    const OWN: BrokerId = BrokerId(1);

    /// Broker 1 answers; 2 is live; 3 is fenced; 4 is live but lacks the client's listener; 5 is not
    /// registered.
    fn image() -> ClusterImage {
        let broker = |id: i32, listener: &str, fenced| {
            Record::from(RegisterBrokerRecord {
                broker_id: BrokerId(id),
                broker_epoch: BrokerEpoch(id.into()),
                end_points: vec![BrokerEndpoint {
                    name: listener.to_owned(),
                    host: "localhost".to_owned(),
                    port: 9092,
                    ..BrokerEndpoint::default()
                }],
                fenced,
                log_dirs: vec![directory(id)],
                ..RegisterBrokerRecord::default()
            })
        };
        let records = [
            broker(1, "INTERNAL", false),
            broker(2, "CLIENTS", false),
            broker(3, "CLIENTS", true),
            broker(4, "INTERNAL", false),
        ];
        ClusterImage::empty("cluster").apply(&records).unwrap().0
    }

    fn directory(id: i32) -> DirectoryId {
        DirectoryId(Uuid::from_u128(1000 + id as u128))
    }

    fn partition(replicas: &[i32], leader: Option<i32>) -> PartitionImage {
        PartitionImage {
            replicas: replicas.iter().copied().map(BrokerId).collect(),
            directories: replicas.iter().copied().map(directory).collect(),
            leader: leader.map(BrokerId),
            ..PartitionImage::default()
        }
    }

    /// Breaks in production: clients get a leader that they cannot reach, or no leader although they could
    /// reach it.
    #[test]
    fn only_reachable_leaders_are_returned() {
        let image = image();
        let reach = ReachableBrokers::of(&image, OWN, "CLIENTS");
        let leader = |id| reach.leader(&partition(&[1, 2, 3], id)).map(|leader| leader.0);
        assert_eq!(leader(Some(2)), Ok(2));
        // the client has reached this broker, whatever its listener is called
        assert_eq!(leader(Some(1)), Ok(1));
        assert_eq!(leader(Some(4)), Err(ErrorCode::ListenerNotFound));
        assert_eq!(leader(Some(5)), Err(ErrorCode::LeaderNotAvailable));
        assert_eq!(leader(None), Err(ErrorCode::LeaderNotAvailable));
    }

    /// Breaks in production: `--unavailable-partitions` and Java's producers count replicas that are offline.
    #[test]
    fn replicas_are_offline_without_broker_listener_or_directory() {
        let image = image();
        let reach = ReachableBrokers::of(&image, OWN, "CLIENTS");
        let offline = |partition: &PartitionImage| {
            let offline = reach.offline(partition).into_iter();
            offline.map(|id| id.0).collect::<Vec<_>>()
        };
        assert_eq!(offline(&partition(&[1, 2, 3, 4, 5], Some(1))), [3, 4, 5]);
        for (lies_in, expected) in [
            (DirectoryId::UNASSIGNED, vec![]),
            (DirectoryId::MIGRATING, vec![]),
            (DirectoryId::LOST, vec![2]),
            (directory(9), vec![2]),
        ] {
            let mut partition = partition(&[1, 2], Some(1));
            partition.directories[1] = lies_in;
            assert_eq!(offline(&partition), expected, "{lies_in:?}");
        }
        // logs from before directories had ids
        let mut partition = partition(&[1, 2], Some(1));
        partition.directories.clear();
        assert!(offline(&partition).is_empty());
    }
}
