//! The log directory of each replica (KIP-858).
//!
//! The controller chooses the directory of a new replica, and the broker obeys. The choice is then in the log
//! before the first record, and a broker that finds a directory missing knows which partitions were in it.

use std::collections::{BTreeMap, BTreeSet};

use uuid::Uuid;

use super::balance::open_directories;
use super::brokers::change_of;
use super::decider::{Controller, Decision};
use super::elections::{Candidates, Found, build};
use super::error::ApiError;
use super::partition_change::Loss;
use super::producer_ids::check_broker_epoch;
use super::request::AssignDirectories;
use super::response::Response;
use crate::image::{ApplyError, BrokerImage, ClusterImage, LeaderRecovery};
use crate::record::{BrokerRegistrationChangeRecord, LEADER_UNCHANGED, PartitionChangeRecord, Record};
use types::{BrokerId, DirectoryId, ErrorCode, PartitionId};

impl Controller {
    pub(super) fn assign_directories(
        &self,
        request: AssignDirectories,
        image: &ClusterImage,
    ) -> Result<Decision, ApiError> {
        let broker = check_broker_epoch(request.broker_id, request.broker_epoch, image)?;
        let mut records = Vec::new();
        if !request.online.is_empty() && broker.log_dirs != request.online {
            records = self.set_online_directories(broker, request.online, image);
        }
        if let Some(cordoned) = request.cordoned.filter(|cordoned| !broker.has_cordon(cordoned)) {
            records.push(Record::from(BrokerRegistrationChangeRecord {
                cordoned_log_dirs: Some(cordoned),
                ..change_of(broker)
            }));
        }
        let unreadable = |error: ApplyError| ApiError::new(ErrorCode::UnknownServerError, error.to_string());
        let mut next = image.apply(records.iter()).map_err(unreadable)?.0;
        records.extend(self.lose(request.broker_id, &request.assignments, &next));
        next = image.apply(records.iter()).map_err(unreadable)?.0;
        let mut leaderless = Vec::new();
        for (topic_id, partition_id, directory) in request.assignments {
            // The partition may have been deleted in the meantime.
            let Some(partition) = next.partition(topic_id, partition_id) else {
                continue;
            };
            let position = partition
                .replicas
                .iter()
                .position(|replica| *replica == request.broker_id);
            let mut directories = partition.directories.clone();
            directories.resize(partition.replicas.len(), DirectoryId::UNASSIGNED);
            match position.and_then(|position| directories.get_mut(position)) {
                Some(assigned) if *assigned != directory => *assigned = directory,
                _ => continue,
            }
            if partition.leader.is_none() && directory != DirectoryId::LOST {
                leaderless.push((topic_id, partition_id));
            }
            records.push(Record::from(PartitionChangeRecord {
                partition_id,
                topic_id,
                leader: LEADER_UNCHANGED,
                directories: Some(directories),
                ..PartitionChangeRecord::default()
            }));
        }
        if !leaderless.is_empty() {
            next = image.apply(records.iter()).map_err(unreadable)?.0;
            records.extend(self.elect(&leaderless, &next));
        }
        Ok(Decision {
            response: Response::AssignDirectories,
            records,
        })
    }

    /// Other replicas take over the partitions of the directories that have failed. This must be one batch with the change of the
    /// registration, because a later report of the same failure finds no directory to remove. A partition's only replica keeps
    /// leading, and its broker answers with the storage error.
    pub(super) fn set_online_directories(
        &self,
        broker: &BrokerImage,
        online: Vec<DirectoryId>,
        image: &ClusterImage,
    ) -> Vec<Record> {
        let has_failed = |id: DirectoryId| broker.log_dirs.contains(&id) && !online.contains(&id);
        if broker.log_dirs.iter().copied().any(has_failed) {
            tracing::warn!(
                broker = broker.id.0,
                online = online.len(),
                "a broker has lost log directories"
            );
        }
        let is_lost = |(_, _, partition): &Found<'_>| {
            partition.replicas.len() > 1 && partition.directory_of(broker.id).is_some_and(has_failed)
        };
        let mut records = self.withdraw(&BTreeSet::from([broker.id]), image, BTreeSet::new(), is_lost);
        records.push(Record::from(BrokerRegistrationChangeRecord {
            log_dirs: online,
            ..change_of(broker)
        }));
        records
    }

    /// Removes `broker` as leader, from the ISR and from the eligible replicas of partitions that it reports
    /// as lost: the state of their logs is unknown. A partition's only replica keeps its place, since no
    /// other could take it. If the bucket has its records, it recovers from there in a new leader epoch.
    fn lose(
        &self,
        broker: BrokerId,
        assignments: &[(Uuid, PartitionId, DirectoryId)],
        image: &ClusterImage,
    ) -> Vec<Record> {
        let without = BTreeSet::from([broker]);
        let candidates = Candidates::without(&without);
        let lost = assignments
            .iter()
            .filter(|(_, _, directory)| *directory == DirectoryId::LOST);
        self.with_election_configs(image, |mut configs| {
            let changes = lost.filter_map(|(topic_id, id, _)| {
                let topic = image.topic(*topic_id)?;
                let partition = topic.partitions.get(id)?;
                if !partition.replicas.contains(&broker) {
                    return None;
                }
                if partition.replicas.len() == 1 {
                    let is_news = partition.leader_recovery != LeaderRecovery::Recovering;
                    return (is_news && configs.of(topic).is_in_bucket).then(|| {
                        Record::from(PartitionChangeRecord {
                            topic_id: *topic_id,
                            partition_id: *id,
                            leader: partition.leader.unwrap_or(LEADER_UNCHANGED),
                            leader_recovery_state: LeaderRecovery::Recovering.to_wire(),
                            ..PartitionChangeRecord::default()
                        })
                    });
                }
                let found = (topic, *id, partition);
                let mut change = configs.change(found);
                change.isr.retain(|member| *member != broker);
                change.unclean = Some((broker, Loss::Directory));
                build(change, image, found, candidates).map(Record::from)
            });
            changes.collect()
        })
    }

    /// A leaderless partition may have waited for a replica that is back.
    fn elect(&self, leaderless: &[(Uuid, PartitionId)], image: &ClusterImage) -> Vec<Record> {
        self.with_election_configs(image, |mut configs| {
            let changes = leaderless.iter().filter_map(|(topic_id, id)| {
                let topic = image.topic(*topic_id)?;
                let found = (topic, *id, topic.partitions.get(id)?);
                build(configs.change(found), image, found, Candidates::default()).map(Record::from)
            });
            changes.collect()
        })
    }
}

/// Assigns each new replica to its broker's open directory with the fewest replicas, as Kafka's brokers do.
#[derive(Default)]
pub(super) struct DirectoryChoice {
    /// Replicas per directory, for brokers with several directories; counted on first use.
    counts: BTreeMap<BrokerId, Vec<(DirectoryId, usize)>>,
}

impl DirectoryChoice {
    pub(super) fn choose(&mut self, image: &ClusterImage, broker: BrokerId) -> DirectoryId {
        let Some(registered) = image.broker(broker) else {
            return DirectoryId::UNASSIGNED;
        };
        if let [only] = registered.log_dirs[..] {
            return only;
        }
        let counts = self.counts.entry(broker).or_insert_with(|| {
            let open = open_directories(image, registered);
            // An internal topic may need a broker that has no open directory.
            let usable = if open.is_empty() {
                &registered.log_dirs
            } else {
                &open
            };
            let count = |id: &DirectoryId| (*id, image.replica_count(broker, *id));
            usable.iter().map(count).collect()
        });
        // The first directory among those with the fewest replicas.
        match counts.iter_mut().min_by_key(|(_, count)| *count) {
            Some((directory, count)) => {
                *count += 1;
                *directory
            }
            None => DirectoryId::UNASSIGNED,
        }
    }
}
