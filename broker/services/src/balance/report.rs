//! Collects this broker's report for the balancer. No log is opened for it.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use balancer::{DirectoryReport, FileSystemReport, ReplicaReport, Report, TopicReport};
use node::Node;
use node::log_dirs::LogDirs;
use node::remote::RemoteStorage;
use reactor::disk::{self, Usage};
use shard::{Router, Shard};
use uuid::Uuid;

/// `None`: the broker is stopping.
pub async fn report(node: &Arc<Node>, main: &Rc<Router>) -> Option<Report> {
    let mut topics: BTreeMap<Uuid, Vec<ReplicaReport>> = BTreeMap::new();
    for replicas in main.everywhere(replicas_of).await {
        for (topic_id, replica) in replicas.ok()? {
            topics.entry(topic_id).or_default().push(replica);
        }
    }
    let topics = topics.into_iter().map(|(id, mut replicas)| {
        replicas.sort_unstable_by_key(|replica| replica.partition);
        TopicReport { id, replicas }
    });
    let dirs = node.log_dirs.clone();
    let (file_systems, directories) = reactor::background(move || measure_disks(&dirs)).await;
    Some(Report {
        shard_count: main.shard_count(),
        file_systems,
        directories,
        topics: topics.collect(),
        is_bucket_away: node.remote.as_deref().is_some_and(is_away),
        can_vote: node.config.can_vote(),
    })
}

async fn replicas_of(shard: Rc<Shard>) -> Vec<(Uuid, ReplicaReport)> {
    let replicas = shard.measured().await.into_iter().filter_map(|measured| {
        let replica = ReplicaReport {
            partition: measured.partition.0,
            bytes: measured.bytes,
            end_offset: measured.end_offset,
            bytes_in: measured.bytes_in,
            bytes_out: measured.bytes_out,
            future_bytes: measured.future.map(|future| future.bytes),
        };
        let is_idle = replica.bytes_in == 0 && replica.bytes_out == 0 && replica.future_bytes.is_none();
        (replica.bytes > 0 || !is_idle).then_some((measured.topic_id, replica))
    });
    replicas.collect()
}

/// Blocking.
fn measure_disks(dirs: &LogDirs) -> (Vec<FileSystemReport>, Vec<DirectoryReport>) {
    let mut file_systems = FileSystems::default();
    let directories = dirs.iter().map(|(_, dir)| {
        let usage = dir.is_online().then(|| disk::usage(dir.path()).ok()).flatten();
        DirectoryReport {
            id: dir.id(),
            path: dir.path().display().to_string(),
            file_system: usage.map(|usage| file_systems.add(usage, dir.reusable_bytes().load(Relaxed))),
        }
    });
    let directories = directories.collect();
    (file_systems.reports, directories)
}

/// The file systems of the log directories, each once.
#[derive(Default)]
struct FileSystems {
    devices: Vec<u64>,
    reports: Vec<FileSystemReport>,
}

impl FileSystems {
    /// Adds a log directory with `spare_bytes` in spares. Returns the position of its file system.
    fn add(&mut self, usage: Usage, spare_bytes: u64) -> usize {
        let known = self.devices.iter().position(|device| *device == usage.device);
        let position = known.unwrap_or_else(|| {
            self.devices.push(usage.device);
            self.reports.push(FileSystemReport {
                capacity_bytes: usage.used_bytes.saturating_add(usage.available_bytes),
                used_bytes: usage.used_bytes,
            });
            self.reports.len() - 1
        });
        let report = &mut self.reports[position];
        report.used_bytes = report.used_bytes.saturating_sub(spare_bytes);
        position
    }
}

/// An outage after the first check of the bucket shows only in the uploads.
fn is_away(remote: &RemoteStorage) -> bool {
    let fails = || {
        remote
            .counters
            .partitions()
            .iter()
            .any(|(_, status)| status.last_error.is_some())
    };
    remote.problem().is_some() || fails()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: the balancer counts the space of one disk twice, or relieves a disk that is full of spares.
    #[test]
    fn directories_share_their_file_system_and_spares_are_free() {
        let usage = |device| Usage {
            device,
            used_bytes: 36,
            available_bytes: 56,
        };
        let mut file_systems = FileSystems::default();
        let positions = [(7, 2), (8, 0), (7, 4)]
            .map(|(device, spare_bytes)| file_systems.add(usage(device), spare_bytes));
        assert_eq!(positions, [0, 1, 0]);
        let expected = [30, 36].map(|used_bytes| FileSystemReport {
            capacity_bytes: 92,
            used_bytes,
        });
        assert_eq!(file_systems.reports, expected);
    }
}
