//! Projects the use of each file system from its last report, which may be older than the moves.
//!
//! Each replica that the metadata assigns to a log directory will reach the size of its partition. So whatever the report does not show
//! of it is on its way: the rest of a move, a move that the report has missed, a tiered replica that grows to the local retention, or
//! the replicas of a broker that has got an empty disk.

use std::collections::{BTreeMap, BTreeSet};

use config::{BalanceChange, ReplicaPlace};
use types::DirectoryId;

use super::key::PartitionKey;
use super::meters::LoadMeters;
use super::timing::DELETION;
use super::view::View;
use crate::facts::PartitionFacts;
use crate::layout::FileSystem;

/// A broker, and the position of a file system in its report.
pub(super) type Volume = (i32, usize);

#[derive(Default)]
pub(super) struct DiskUsage {
    /// With the part of `arriving_bytes` that is only an estimate of growth.
    systems: BTreeMap<Volume, (FileSystem, u64)>,
}

impl DiskUsage {
    pub fn of(view: &View<'_>) -> DiskUsage {
        let (mut disk_usage, meters) = (DiskUsage::default(), &view.observed.meters);
        for broker in &view.facts.brokers {
            let reported = meters
                .last(broker.id)
                .into_iter()
                .flat_map(|meter| &meter.report.file_systems);
            for (position, report) in reported.enumerate() {
                let system = FileSystem {
                    capacity_bytes: report.capacity_bytes,
                    used_bytes: report.used_bytes,
                    ..FileSystem::default()
                };
                disk_usage.systems.insert((broker.id, position), (system, 0));
            }
        }
        for (topic, partition) in view.facts.partitions() {
            disk_usage.add_partition(view, PartitionKey::new(topic.id, partition.index), partition);
        }
        for (departure, at, bytes) in &view.observed.departures {
            let reported_at = meters.last(departure.broker).map(|meter| meter.at);
            if reported_at < Some(*at + DELETION) {
                disk_usage.leave(meters, (departure.broker, departure.directory), *bytes);
            }
            // A report from before the end of the move shows the replica's bytes in the old directory.
            if let Some(successor) = departure.successor {
                let copied = meters.replica(departure.broker, departure.key).future_bytes;
                let copied = copied.unwrap_or(if reported_at < Some(*at) { 0 } else { *bytes });
                disk_usage.arrive(
                    meters,
                    (departure.broker, successor),
                    bytes.saturating_sub(copied),
                    0,
                );
            }
        }
        disk_usage
    }

    fn add_partition(&mut self, view: &View<'_>, key: PartitionKey, partition: &PartitionFacts) {
        let meters = &view.observed.meters;
        let bytes = meters.bytes(key, partition);
        if bytes == 0 {
            return;
        }
        let growth = |lack: u64| view.growth_bytes(meters.traffic(view.now, key).produced, lack);
        for place in partition.places() {
            let replica = meters.replica(place.0, key);
            let lack = bytes.saturating_sub(replica.bytes);
            if partition.removing.contains(&place.0) {
                self.leave(meters, place, replica.bytes);
            } else if lack > 0 {
                self.arrive(
                    meters,
                    place,
                    lack,
                    if partition.isr.contains(&place.0) {
                        0
                    } else {
                        growth(lack)
                    },
                );
            }
            if let Some(BalanceChange::Directory(target)) = partition.mark.as_ref().map(|mark| &mark.change)
                && target.broker.0 == place.0
            {
                let lack = bytes.saturating_sub(replica.future_bytes.unwrap_or_default());
                self.arrive(meters, (place.0, target.directory), lack, growth(lack));
                self.leave(meters, place, replica.bytes);
            }
        }
    }

    pub fn arrive(&mut self, meters: &LoadMeters, place: (i32, DirectoryId), bytes: u64, growth_bytes: u64) {
        if let Some((system, growth)) = volume(meters, place).and_then(|volume| self.systems.get_mut(&volume))
        {
            system.arriving_bytes = system
                .arriving_bytes
                .saturating_add(bytes)
                .saturating_add(growth_bytes);
            *growth = growth.saturating_add(growth_bytes);
        }
    }

    fn leave(&mut self, meters: &LoadMeters, place: (i32, DirectoryId), bytes: u64) {
        if let Some((system, _)) = volume(meters, place).and_then(|volume| self.systems.get_mut(&volume)) {
            system.leaving_bytes = system.leaving_bytes.saturating_add(bytes);
        }
    }

    pub fn of_broker(&self, broker: i32) -> Vec<FileSystem> {
        let own = self.systems.range((broker, 0)..=(broker, usize::MAX));
        own.map(|(_, (system, _))| *system).collect()
    }

    /// A broker without ids for its directories cannot be checked.
    pub fn has_room(&self, meters: &LoadMeters, place: &ReplicaPlace, bytes: u64, percent: f64) -> bool {
        let found =
            volume(meters, (place.broker.0, place.directory)).and_then(|volume| self.systems.get(&volume));
        found.map_or(place.directory == DirectoryId::UNASSIGNED, |(system, _)| {
            system.has_room(bytes, percent)
        })
    }

    /// Whether the file system passes `percent` for certain, even if `spared_bytes` do not arrive.
    pub fn overflows(&self, volume: Volume, spared_bytes: u64, percent: f64) -> bool {
        self.systems.get(&volume).is_some_and(|(system, growth)| {
            let arriving_bytes = system
                .arriving_bytes
                .saturating_sub(*growth)
                .saturating_sub(spared_bytes);
            !FileSystem {
                arriving_bytes,
                ..*system
            }
            .has_room(0, percent)
        })
    }

    pub fn full(&self, percent: f64) -> BTreeSet<Volume> {
        let full = self
            .systems
            .iter()
            .filter(|(_, (system, _))| system.is_full(percent));
        full.map(|(volume, _)| *volume).collect()
    }
}

pub(super) fn volume(meters: &LoadMeters, (broker, directory): (i32, DirectoryId)) -> Option<Volume> {
    Some((broker, meters.last(broker)?.file_system(directory)?))
}
