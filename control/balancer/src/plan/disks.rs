//! The log directories and file systems of all brokers, with the bytes that the draft puts there.
//!
//! A replica that leaves makes no room for one that arrives. Moves start in any order, and deleted files keep their space for a minute.

use std::ops::Range;

use types::DirectoryId;

use super::draft::{Host, Slot};
use crate::layout::{FileSystem, Partition};
use crate::planted::{self, Bug};

pub(super) struct Disks {
    pub directories: Vec<Disk>,
    pub file_systems: Vec<FileSystem>,
    /// For each host, the positions of its directories.
    ranges: Vec<Range<usize>>,
}

/// A log directory.
pub(super) struct Disk {
    pub id: DirectoryId,
    /// The position in [`Disks::file_systems`]. `None`: it is offline.
    pub file_system: Option<usize>,
    pub is_open: bool,
    pub is_drained: bool,
    /// The directory's share of its file system. Directories that stay have equal shares.
    pub capacity_bytes: f64,
    /// The bytes of its replicas. Foreign files limit the room, and do not count as load.
    pub bytes: f64,
    replica_count: f64,
}

/// When a directory is chosen, each replica counts as so much larger. Empty replicas then spread, too.
const REPLICA_BYTES: f64 = 1e6;

impl Disks {
    pub fn new(hosts: &[Host<'_>]) -> Disks {
        let (mut directories, mut file_systems, mut ranges) = (Vec::new(), Vec::new(), Vec::new());
        for host in hosts {
            let first = directories.len();
            if let Some(broker) = host.listed {
                directories.extend(broker.directories.iter().map(|directory| {
                    let own = directory
                        .file_system
                        .filter(|own| *own < broker.file_systems.len());
                    let sharing = broker
                        .directories
                        .iter()
                        .filter(|other| other.file_system == own && !other.is_drained);
                    let capacity = own
                        .filter(|_| !directory.is_drained)
                        .map(|own| broker.file_systems[own].capacity_bytes);
                    let is_cordoned = directory.is_cordoned && !planted::is(Bug::CordonIgnored);
                    Disk {
                        id: directory.id,
                        file_system: own.map(|own| file_systems.len() + own),
                        is_open: capacity.is_some_and(|bytes| bytes > 0) && !is_cordoned,
                        is_drained: directory.is_drained,
                        capacity_bytes: capacity.map_or(0.0, |bytes| bytes as f64 / sharing.count() as f64),
                        bytes: 0.0,
                        replica_count: 0.0,
                    }
                }));
                file_systems.extend_from_slice(&broker.file_systems);
            }
            ranges.push(first..directories.len());
        }
        Disks {
            directories,
            file_systems,
            ranges,
        }
    }

    pub fn of(&self, host: usize) -> Range<usize> {
        self.ranges[host].clone()
    }

    /// A replica whose directory has no id yet can only be located on a broker with one directory.
    pub fn find(&self, host: usize, id: Option<DirectoryId>) -> Option<usize> {
        let mut own = self.of(host);
        match id.filter(|id| !id.is_reserved() || *id == DirectoryId::LOST) {
            Some(id) => own.find(|at| self.directories[*at].id == id),
            None => (own.len() == 1).then_some(own.start),
        }
    }

    /// 0 if it is unknown.
    pub fn capacity_bytes(&self, host: usize) -> f64 {
        self.of(host).map(|at| self.directories[at].capacity_bytes).sum()
    }

    pub fn file_system_of(&self, slot: &Slot) -> Option<usize> {
        self.directories[slot.directory?].file_system
    }

    pub fn has_room(&self, directory: usize, partition: &Partition, percent: f64) -> bool {
        let disk = &self.directories[directory];
        disk.is_open
            && disk
                .file_system
                .is_some_and(|at| self.file_systems[at].has_room(partition.room_bytes(), percent))
    }

    /// The directory of `host` that has room, and that the replica would fill least.
    pub fn emptiest(&self, host: usize, partition: &Partition, percent: f64) -> Option<usize> {
        let fill = |at: usize| {
            let disk = &self.directories[at];
            (disk.bytes + partition.bytes as f64 + (disk.replica_count + 1.0) * REPLICA_BYTES)
                / disk.capacity_bytes
        };
        let mut emptiest = None;
        for at in self.of(host) {
            if emptiest.is_none_or(|best| fill(at) < fill(best)) && self.has_room(at, partition, percent) {
                emptiest = Some(at);
            }
        }
        emptiest
    }

    /// Counts a replica that exists.
    pub fn hold(&mut self, partition: &Partition, slot: &Slot) {
        self.count(partition, slot, 1.0);
    }

    fn count(&mut self, partition: &Partition, slot: &Slot, sign: f64) {
        if let Some(at) = slot.directory {
            self.directories[at].bytes += sign * partition.bytes as f64;
            self.directories[at].replica_count += sign;
        }
    }

    pub fn replace(&mut self, partition: &Partition, home: &[Slot], earlier: &[Slot], later: &[Slot]) {
        let has = |slots: &[Slot], slot: &Slot| slots.iter().any(|other| other.directory == slot.directory);
        for slot in earlier.iter().filter(|slot| !has(later, slot)) {
            self.count(partition, slot, -1.0);
            if let Some(system) = self.file_system_of(slot).map(|at| &mut self.file_systems[at]) {
                match has(home, slot) {
                    true => system.leaving_bytes = system.leaving_bytes.saturating_add(partition.bytes),
                    false => {
                        system.arriving_bytes = system.arriving_bytes.saturating_sub(partition.room_bytes())
                    }
                }
            }
        }
        for slot in later.iter().filter(|slot| !has(earlier, slot)) {
            self.count(partition, slot, 1.0);
            if let Some(system) = self.file_system_of(slot).map(|at| &mut self.file_systems[at]) {
                match has(home, slot) {
                    true => system.leaving_bytes = system.leaving_bytes.saturating_sub(partition.bytes),
                    false => {
                        system.arriving_bytes = system.arriving_bytes.saturating_add(partition.room_bytes())
                    }
                }
            }
        }
    }
}
