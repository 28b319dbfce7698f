//! A follower must discard its log, and the only in-sync replica has damage that nobody has noticed.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Duration;

use engine::batch::{Batch, Batches};
use reactor::sim::SimDisk;
use reactor::sim::seeds::Violation;

use super::absence::{self, ABORTED, Absence, BUSY};
use super::clients::{check_each_leader, run_only};
use crate::access::TOPIC;
use crate::cluster::Cluster;
use crate::invariants::ACKNOWLEDGED;
use crate::plan::Plan;
use crate::scenario::Scenario;
use crate::steps;

const UNTIL_REPAIRED: Duration = Duration::from_secs(5);
/// The follower waits a minute for the leader's repair.
const UNTIL_SAVED: Duration = Duration::from_secs(60);
/// Positions in the header of a batch.
const CRC_AT: u64 = 17;
const TIMESTAMP_AT: u64 = 34;

/// The follower has missed a purge. The leader takes the damaged batch from it, but not the deleted key beside that batch.
/// In odd seeds the header is destroyed, so nothing identifies the batch, and the follower saves it in a file.
pub struct LastCopy;

impl Scenario for LastCopy {
    const SEEDS: u64 = 4;
    const NAME: &'static str = "last-copy";

    fn plan(seed: u64) -> Plan {
        Absence::plan(seed)
    }

    fn live(seed: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        let [leader, follower] = [0, 1].map(|step| ((seed + step) % 3) as usize);
        absence::purge_alone(cluster, leader)?;
        run_only(cluster, &[leader])?;
        let disk_of = |cluster: &Cluster, broker: usize| cluster.world.disk(cluster.brokers[broker].host);
        let disk = disk_of(cluster, leader);
        let (path, bytes, damaged) = first_record(&disk);
        if seed.is_multiple_of(2) {
            disk.flip_bit(&path, bytes.end - 1, 0);
            run_only(cluster, &[leader, follower])?;
            steps::step(cluster, UNTIL_REPAIRED)?;
            run_only(cluster, &[0, 1, 2])?;
            return check_each_leader(cluster, &[(ABORTED, 1), (BUSY, 8)]);
        }
        for at in [CRC_AT, TIMESTAMP_AT] {
            disk.flip_bit(&path, bytes.start + at, 0);
        }
        run_only(cluster, &[leader, follower])?;
        steps::step(cluster, UNTIL_SAVED)?;

        let disk = disk_of(cluster, follower);
        let folders = entries(
            &disk,
            &Path::new("/data/ringlog-truncated").join(format!("{TOPIC}-0")),
        );
        let files = folders.iter().flat_map(|folder| entries(&disk, folder));
        let is_kept = |batch: Batch<'_>| batch.base_offset() == damaged && batch.verify_crc().is_ok();
        let mut contents = files.filter_map(|file| disk.cached(&file));
        match contents.any(|bytes| Batches::new(&bytes).flatten().any(is_kept)) {
            true => Ok(()),
            false => Err(Violation {
                invariant: ACKNOWLEDGED,
                text: format!("the follower has not saved offset {damaged}"),
            }),
        }
    }
}

fn entries(disk: &SimDisk, folder: &Path) -> Vec<PathBuf> {
    let names = disk.names(folder).into_iter();
    names.map(|name| folder.join(name)).collect()
}

/// The file, the bytes and the base offset of the first batch that has a record.
fn first_record(disk: &SimDisk) -> (PathBuf, Range<u64>, types::Offset) {
    let files = entries(disk, &Path::new("/data").join(format!("{TOPIC}-0")));
    for path in files
        .iter()
        .filter(|path| path.extension() == Some("log".as_ref()))
    {
        let (bytes, mut end) = (disk.cached(path).expect("a segment"), 0);
        for batch in Batches::new(&bytes).map_while(Result::ok) {
            let start = end;
            end += batch.size_bytes() as u64;
            if batch.record_count() > 0 {
                return (path.clone(), start..end, batch.base_offset());
            }
        }
    }
    panic!("the leader has no record");
}
