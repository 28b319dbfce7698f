//! The model's brokers: they count traffic, copy replicas, fill disks and report.

use std::collections::BTreeMap;
use std::time::Duration;

use config::{BalanceChange, MoveMark};
use types::DirectoryId;

use super::cluster::{At, Cluster, Disk};
use crate::{DirectoryReport, FileSystemReport, PartitionFacts, ReplicaReport, Report, TopicReport};

/// A replica that is copying from `source`. Inside a broker, that is the broker itself.
struct Transfer {
    at: At,
    broker: i32,
    source: i32,
}

impl Cluster {
    pub(super) fn advance(&mut self, time: Duration) {
        self.now += time;
        let (seconds, now) = (time.as_secs_f64(), self.now);
        for ((topic, index), log) in &mut self.logs {
            if let Some(leader) = self.facts.topics[*topic].partitions[*index]
                .leader
                .and_then(|id| log.replicas.get_mut(&id))
            {
                leader.bytes_in += (log.produced_per_second * seconds) as u64;
                leader.bytes_out += (log.read_per_second * seconds) as u64;
            }
        }
        for disk in self.machines.values_mut().flat_map(|machine| &mut machine.disks) {
            disk.removed.retain(|(deleted_at, _)| *deleted_at > now);
        }
        self.elect_returned_replicas();
        let transfers = self.transfers();
        // Transfers share the rate into their broker, out of their source, or inside their broker.
        let pools = |one: &Transfer| {
            if one.broker == one.source {
                [(one.broker, 2), (one.broker, 3)]
            } else {
                [(one.broker, 0), (one.source, 1)]
            }
        };
        let mut counts = BTreeMap::new();
        transfers
            .iter()
            .flat_map(pools)
            .for_each(|pool| *counts.entry(pool).or_insert(0) += 1);
        for transfer in &transfers {
            let sharing: u64 = pools(transfer).iter().map(|pool| counts[pool]).max().unwrap();
            self.copy(
                transfer,
                (self.facts.settings.bytes_per_second as f64 * seconds) as u64 / sharing,
            );
        }
    }

    pub(super) fn is_copying(&self, mark: &MoveMark) -> bool {
        let mut targets = super::invariants::targets(mark).into_iter();
        targets.any(|(id, _)| self.is_up(id) && !self.machines[&id].is_stalled)
    }

    pub(super) fn is_online(&self, (broker, directory): (i32, DirectoryId)) -> bool {
        self.facts
            .broker(broker)
            .is_some_and(|one| !one.is_fenced && one.directories.contains(&directory))
    }

    fn transfers(&self) -> Vec<Transfer> {
        let mut transfers = Vec::new();
        for (at, partition, _) in self
            .partitions()
            .filter(|(_, one, _)| one.mark.is_some() || one.isr.len() < one.replicas.len())
        {
            for place in partition
                .places()
                .filter(|place| self.is_online(*place) && !self.machines[&place.0].is_stalled)
            {
                let broker = place.0;
                if !partition.isr.contains(&broker) {
                    transfers.extend(partition.leader.map(|source| Transfer { at, broker, source }));
                } else if future_of(partition)
                    .is_some_and(|future| future.0 == broker && self.is_online(future))
                {
                    transfers.push(Transfer {
                        at,
                        broker,
                        source: broker,
                    });
                }
            }
        }
        transfers
    }

    fn copy(&mut self, transfer: &Transfer, bytes: u64) {
        let log = self.logs.get_mut(&transfer.at).unwrap();
        // Another transfer has just finished the reassignment that removes this replica.
        let Some(replica) = log.replicas.get_mut(&transfer.broker) else {
            return;
        };
        let copied = match transfer.broker == transfer.source {
            true => replica.future_bytes.get_or_insert(0),
            false => &mut replica.bytes,
        };
        *copied = (*copied + bytes).min(log.bytes);
        match (*copied == log.bytes, transfer.broker == transfer.source) {
            (true, true) => self.finish_directory_move(transfer.at),
            (true, false) => self.join_isr(transfer.at, transfer.broker),
            (false, _) => {}
        }
    }

    pub fn disk(&self, id: DirectoryId) -> &Disk {
        let mut disks = self.machines.values().flat_map(|machine| &machine.disks);
        disks.find(|disk| disk.id == id).unwrap()
    }

    /// The bytes that each log directory of a broker has, and that it will have when all copies are complete.
    pub fn usage(&self, broker: i32) -> BTreeMap<DirectoryId, (u64, u64)> {
        let mut usage = BTreeMap::new();
        for disk in &self.machines[&broker].disks {
            let bytes = disk.foreign_bytes + disk.removed.iter().map(|(_, bytes)| bytes).sum::<u64>();
            usage.insert(disk.id, (bytes, bytes));
        }
        for (_, partition, log) in self.partitions() {
            let Some(replica) = log.replicas.get(&broker) else {
                continue;
            };
            let future = future_of(partition).filter(|future| future.0 == broker);
            let future = future.map(|(_, id)| (id, replica.future_bytes.unwrap_or(0)));
            for (id, bytes) in partition
                .directory_of(broker)
                .map(|id| (id, replica.bytes))
                .into_iter()
                .chain(future)
            {
                let (used, peak) = usage.get_mut(&id).unwrap();
                (*used, *peak) = (
                    *used + bytes,
                    *peak
                        + if partition.removing.contains(&broker) {
                            bytes
                        } else {
                            log.bytes
                        },
                );
            }
        }
        usage
    }

    pub fn percent_used(&self, broker: i32, position: usize) -> f64 {
        let disk = &self.machines[&broker].disks[position];
        100.0 * self.usage(broker)[&disk.id].0 as f64 / disk.capacity_bytes as f64
    }

    pub fn report(&self, broker: i32) -> Report {
        let (machine, usage) = (&self.machines[&broker], self.usage(broker));
        let mut report = Report {
            shard_count: machine.shard_count,
            is_bucket_away: machine.is_bucket_away,
            can_vote: machine.can_vote,
            ..Report::default()
        };
        for (position, disk) in machine.disks.iter().enumerate() {
            report.directories.push(DirectoryReport {
                id: Some(disk.id),
                path: format!("/data/{position}"),
                file_system: self.is_online((broker, disk.id)).then_some(position),
            });
            report.file_systems.push(FileSystemReport {
                capacity_bytes: disk.capacity_bytes,
                used_bytes: usage[&disk.id].0,
            });
        }
        for (position, topic) in self.facts.topics.iter().enumerate() {
            let logs = self.logs.range((position, 0)..(position + 1, 0));
            let replicas = logs.filter_map(|((_, index), log)| {
                let replica = log.replicas.get(&broker)?;
                Some(ReplicaReport {
                    partition: *index as i32,
                    bytes: replica.bytes,
                    end_offset: replica.bytes as i64 / 100,
                    bytes_in: replica.bytes_in,
                    bytes_out: replica.bytes_out,
                    future_bytes: replica.future_bytes,
                })
            });
            let replicas = replicas
                .filter(|one| one.bytes + one.bytes_in + one.bytes_out > 0)
                .collect();
            report.topics.push(TopicReport {
                id: topic.id,
                replicas,
            });
        }
        report
    }
}

/// The place to which a broker is copying its replica.
pub(super) fn future_of(partition: &PartitionFacts) -> Option<(i32, DirectoryId)> {
    match partition.mark.as_ref()?.change {
        BalanceChange::Directory(place) => Some((place.broker.0, place.directory)),
        _ => None,
    }
}
