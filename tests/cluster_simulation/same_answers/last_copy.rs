//! A follower must discard its log, and the only in-sync replica has damage that nobody has noticed.

use std::path::{Path, PathBuf};

use engine::batch::{Batch, Batches};
use reactor::sim::SimDisk;
use reactor::sim::seeds::Violation;

use super::absence::{self, Absence};
use super::clients::run_only;
use crate::access::TOPIC;
use crate::cluster::Cluster;
use crate::invariants::ACKNOWLEDGED;
use crate::plan::Plan;
use crate::scenario::Scenario;

/// The follower has missed a purge. It saves the records that the leader cannot read.
pub struct LastCopy;

impl Scenario for LastCopy {
    const SEEDS: u64 = 3;
    const NAME: &'static str = "last-copy";

    fn plan(seed: u64) -> Plan {
        Absence::plan(seed)
    }

    fn live(seed: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        let [leader, follower] = [0, 1].map(|step| ((seed + step) % 3) as usize);
        absence::purge_alone(cluster, leader)?;
        run_only(cluster, &[leader])?;
        let disk_of = |cluster: &Cluster, broker: usize| cluster.world.disk(cluster.brokers[broker].host);
        let damaged = flip_first_record(&disk_of(cluster, leader));
        run_only(cluster, &[leader, follower])?;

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

/// Returns the base offset of the damaged batch.
fn flip_first_record(disk: &SimDisk) -> types::Offset {
    let files = entries(disk, &Path::new("/data").join(format!("{TOPIC}-0")));
    for path in files
        .iter()
        .filter(|path| path.extension() == Some("log".as_ref()))
    {
        let (bytes, mut end) = (disk.cached(path).expect("a segment"), 0);
        for batch in Batches::new(&bytes).map_while(Result::ok) {
            end += batch.size_bytes() as u64;
            if batch.record_count() > 0 {
                disk.flip_bit(path, end - 1, 0);
                return batch.base_offset();
            }
        }
    }
    panic!("the leader has no record");
}
