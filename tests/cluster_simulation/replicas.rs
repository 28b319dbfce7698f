//! Compares the replicas' logs on the simulated disks.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use engine::batch::{BatchHeader, Batches};
use engine::format::epoch_cache::EpochCache;
use reactor::sim::SimDisk;
use reactor::sim::seeds::Violation;
use types::Offset;

use crate::access::TOPIC;
use crate::cluster::{Cluster, LOG_DIRS};
use crate::invariants::{EPOCHS_OF_RECORDS, LIVENESS, REPLICAS_AGREE};

/// Without faults, replicas must catch up within this time.
const CATCH_UP_MAX: Duration = Duration::from_secs(10);

/// One replica's batches by base offset, each with its next offset.
type Log = BTreeMap<i64, (i64, Vec<u8>)>;

/// Waits until every replica has the records below the high watermark, then compares them.
pub fn check(cluster: &mut Cluster) -> Result<(), Violation> {
    let model = cluster.model.clone();
    check_below(cluster, |partition| model.with(|state| state.end_of(partition)))
}

/// As [`check`], with the high watermark of each partition from the caller.
pub fn check_below(cluster: &mut Cluster, high_watermark: impl Fn(usize) -> i64) -> Result<(), Violation> {
    let deadline = cluster.world.now() + CATCH_UP_MAX;
    for partition in 0..cluster.plan.partitions {
        let end = high_watermark(partition);
        loop {
            let logs = logs(cluster, partition);
            let wanted = cluster.brokers.len().min(3);
            let whole = logs.iter().filter(|(_, log)| end_of(log) >= end).count();
            // a replica that diverged may be long enough; its next fetch truncates it
            let agree = compare(partition, end, &logs).and_then(|()| check_epochs(cluster, partition, &logs));
            if whole >= wanted && agree.is_ok() {
                break;
            }
            if cluster.world.now() >= deadline {
                agree?;
                let ends: Vec<(usize, i64)> =
                    logs.iter().map(|(broker, log)| (*broker, end_of(log))).collect();
                return Err(Violation {
                    invariant: LIVENESS,
                    text: format!("partition {partition} is committed up to {end}, replicas end at {ends:?}"),
                });
            }
            cluster.start_missing();
            let ran = cluster.world.run_for(Duration::from_millis(100));
            ran.map_err(|stuck| Violation {
                invariant: LIVENESS,
                text: stuck.to_string(),
            })?;
        }
    }
    Ok(())
}

/// Every replica must have all records below `end` now, with the same bytes.
pub fn check_equal(cluster: &Cluster, partition: usize, end: i64) -> Result<(), Violation> {
    compare_complete(cluster, partition, end, &logs(cluster, partition))
}

/// All brokers must have the same batches, and at least one, in an idle partition of any topic. Reads their first log directories.
pub fn check_identical(cluster: &Cluster, topic: &str, partition: usize) -> Result<(), Violation> {
    let folder = Path::new(LOG_DIRS[0]).join(format!("{topic}-{partition}"));
    let disks = cluster
        .brokers
        .iter()
        .map(|broker| cluster.world.disk(broker.host));
    let logs: Vec<(usize, Log)> = (1..).zip(disks.map(|disk| read(&disk, &folder))).collect();
    let end = logs.iter().map(|(_, log)| end_of(log)).fold(1, i64::max);
    compare_complete(cluster, partition, end, &logs)
}

fn compare_complete(
    cluster: &Cluster,
    partition: usize,
    end: i64,
    logs: &[(usize, Log)],
) -> Result<(), Violation> {
    compare(partition, end, logs)?;
    let ends: Vec<(usize, i64)> = logs
        .iter()
        .map(|(broker, log)| (*broker, gapless_end(log)))
        .collect();
    if ends.len() == cluster.brokers.len().min(3) && ends.iter().all(|(_, own)| *own >= end) {
        return Ok(());
    }
    Err(Violation {
        invariant: REPLICAS_AGREE,
        text: format!(
            "partition {partition} is committed up to {end}; brokers have all records up to {ends:?}"
        ),
    })
}

/// The first offset that the log lacks.
fn gapless_end(log: &Log) -> i64 {
    let mut end = 0;
    while let Some((next, _)) = log.get(&end).filter(|(next, _)| *next > end) {
        end = *next;
    }
    end
}

fn end_of(log: &Log) -> i64 {
    log.last_key_value().map_or(0, |(_, (end, _))| *end)
}

/// The replica's folder. For a broker without one, its path in the first log directory.
pub fn folder(cluster: &Cluster, broker: usize, partition: usize) -> PathBuf {
    let disk = cluster.world.disk(cluster.brokers[broker].host);
    let name = format!("{TOPIC}-{partition}");
    let mut dirs = cluster.log_dirs().iter().copied();
    let dir = dirs.find(|dir| disk.names(Path::new(dir)).contains(&name));
    Path::new(dir.unwrap_or(LOG_DIRS[0])).join(name)
}

/// The size of the replica's batches on the disk. The newest ones may only be in the journal yet.
pub fn bytes(cluster: &Cluster, broker: usize, partition: usize) -> u64 {
    let disk = cluster.world.disk(cluster.brokers[broker].host);
    let log = read(&disk, &folder(cluster, broker, partition));
    log.values().map(|(_, bytes)| bytes.len() as u64).sum()
}

/// The leader epoch checkpoint must match the epochs of the existing records. It may lack the latest epochs: a start reads them from the
/// records.
fn check_epochs(cluster: &Cluster, partition: usize, logs: &[(usize, Log)]) -> Result<(), Violation> {
    for (broker, log) in logs {
        let disk = cluster.world.disk(cluster.brokers[broker - 1].host);
        let path = folder(cluster, broker - 1, partition).join("leader-epoch-checkpoint");
        let Some(Ok(epochs)) = disk.cached(&path).map(|bytes| EpochCache::parse(&bytes)) else {
            continue;
        };
        for (base, (_, bytes)) in log {
            let Some(found) = BatchHeader::peek(bytes).map(|header| header.leader_epoch()) else {
                continue;
            };
            let is_newer = epochs.latest().is_none_or(|latest| found > latest.epoch);
            let said = epochs.epoch_of(Offset(*base)).filter(|said| *said != found);
            if let Some(said) = said.filter(|_| !is_newer) {
                return Err(Violation {
                    invariant: EPOCHS_OF_RECORDS,
                    text: format!(
                        "partition {partition}: broker {broker} has epoch {found} at {base}, but its checkpoint has {said}: {:?}",
                        epochs.entries()
                    ),
                });
            }
        }
    }
    Ok(())
}

/// Replicas of the partition, by broker id.
fn logs(cluster: &Cluster, partition: usize) -> Vec<(usize, Log)> {
    let mut logs = Vec::new();
    for (index, broker) in cluster.brokers.iter().enumerate() {
        let disk = cluster.world.disk(broker.host);
        let log = read(&disk, &folder(cluster, index, partition));
        if !log.is_empty() {
            logs.push((index + 1, log));
        }
    }
    logs
}

fn read(disk: &SimDisk, dir: &Path) -> Log {
    let mut log = Log::new();
    for name in disk.names(dir) {
        if !name.ends_with(".log") {
            continue;
        }
        let bytes = disk.cached(&dir.join(&name)).unwrap_or_default();
        for batch in Batches::new(&bytes) {
            let Ok(batch) = batch else { break }; // reserved space after the last batch
            let end = batch.next_offset().0;
            log.insert(batch.base_offset().0, (end, batch.bytes().to_vec()));
        }
    }
    log
}

/// Replicas must have equal batches below the high watermark.
fn compare(partition: usize, end: i64, logs: &[(usize, Log)]) -> Result<(), Violation> {
    let Some(((first, reference), others)) = logs.split_first() else {
        return Ok(());
    };
    for (broker, log) in others {
        let shared_end = end.min(end_of(reference)).min(end_of(log));
        let below = |log: &Log| {
            let batches = log.iter().filter(|(_, (end, _))| *end <= shared_end);
            batches
                .map(|(base, (end, bytes))| (*base, *end, bytes.clone()))
                .collect::<Vec<_>>()
        };
        let (ours, theirs) = (below(reference), below(log));
        let differing = ours.iter().zip(&theirs).find(|(a, b)| a != b);
        if let Some(((base, end_here, bytes), (other_base, end_there, other_bytes))) = differing {
            let at = bytes.iter().zip(other_bytes).position(|(a, b)| a != b);
            return Err(Violation {
                invariant: REPLICAS_AGREE,
                text: format!(
                    "partition {partition}: brokers {first} and {broker} differ at {base}..{end_here} ({} bytes) and \
                     {other_base}..{end_there} ({} bytes), first in byte {at:?} of the batch; committed up to {end}",
                    bytes.len(),
                    other_bytes.len()
                ),
            });
        }
        if ours.len() != theirs.len() {
            return Err(Violation {
                invariant: REPLICAS_AGREE,
                text: format!(
                    "partition {partition}: below {shared_end} broker {first} has {} batches, {broker} has {}",
                    ours.len(),
                    theirs.len()
                ),
            });
        }
    }
    Ok(())
}
