//! Measures the disks of a cluster's broker for its health reports, and disconnects its clients while it is out of service.
//!
//! Each disk gets a small write and an fsync every 0.4 s. Unlike the writes of producers, these are the same on all brokers, and
//! they also reveal the hung disk of an idle broker or of a blocked shard.

use std::cell::Cell;
use std::io;
use std::path::PathBuf;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use engine::segment::is_disk_failure;
use metadata::image::Impairment;
use metadata::service::DiskHealth;
use node::Node;
use node::log_dirs::LogDir;
use node::machine::disks::Disk;
use reactor::{File, OpenMode};
use shard::{Router, Shard, ShardId};

/// Less than a quarter of the shortest `ringlog.handover.timeout.ms`. So if all disks stall at once, no broker's wait stands out.
const PROBE_EVERY: Duration = Duration::from_millis(400);
/// Waits are counted in these steps, so that a suspension of the process does not count.
const STEP: Duration = Duration::from_millis(100);
const DISCONNECT_EVERY: Duration = Duration::from_secs(1);

struct Disks {
    node: Arc<Node>,
    timeout: Duration,
    shard_count: usize,
    /// For each disk, its directory, and the longer one of its last and its running probe.
    waits: Vec<(PathBuf, Cell<Duration>)>,
}

pub fn start(node: &Arc<Node>, main: &Rc<Router>) {
    let timeout = Duration::from_millis(node.config.cluster.handover_timeout_ms);
    if timeout.is_zero() {
        return;
    }
    let unmeasured = |disk: &Disk| (disk.path().to_owned(), Cell::default());
    let disks = Disks {
        node: node.clone(),
        timeout,
        shard_count: main.shard_count(),
        waits: node.log_dirs.disks().map(unmeasured).collect(),
    };
    disks.publish();
    reactor::spawn(async move {
        reactor::join_all(disks.node.log_dirs.disks().map(|disk| disks.measure(disk))).await;
    })
    .detach();
    // One task for each shard, because a blocked one does not answer.
    for shard in (0..main.shard_count()).map(ShardId) {
        reactor::spawn(disconnect_clients(node.clone(), main.clone(), shard)).detach();
    }
}

impl Disks {
    /// Whether a follower has no room for a response.
    fn lacks_room(&self, dir: &LogDir) -> bool {
        let response_bytes = u64::from(self.node.config.replication.fetch_max_bytes);
        let needed_bytes = dir.reserved_bytes(self.shard_count) + response_bytes;
        dir.space().is_some_and(|space| space.free < needed_bytes)
    }

    fn wait_of(&self, disk: &Disk) -> Option<&Cell<Duration>> {
        let found = self.waits.iter().find(|(path, _)| path == disk.path());
        found.map(|(_, wait)| wait)
    }

    async fn measure(&self, disk: &Disk) {
        let Some(wait) = self.wait_of(disk) else { return };
        let (dirs, mut file) = (&self.node.log_dirs, None);
        while dirs.is_in_use(disk) {
            let (mut probing, mut waited) = (pin!(probe(disk, &mut file)), Duration::ZERO);
            let result = loop {
                if let Ok(result) = reactor::timeout(STEP, &mut probing).await {
                    break result;
                }
                waited += STEP;
                wait.set(wait.get().max(waited));
                self.publish();
            };
            if let Some(error) = result.err().filter(is_disk_failure) {
                dirs.fail_disk(disk, &error);
            }
            if waited >= self.timeout {
                tracing::warn!(dir = %disk.path().display(), ms = waited.as_millis(), "an fsync was very slow");
            }
            wait.set(waited);
            self.publish();
            reactor::sleep(PROBE_EVERY).await;
        }
    }

    fn publish(&self) {
        let dirs = &self.node.log_dirs;
        let measured = |disk| Some((self.wait_of(disk)?.get(), disk.path()));
        let slowest = dirs.disks().filter_map(measured).max();
        let wait = slowest.map_or(Duration::ZERO, |(wait, _)| wait);
        let full = dirs.online().filter(|(_, dir)| self.lacks_room(dir));
        // Without a verdict, all disks may be equally slow. But the disk may also have blocked the control thread.
        let health = self.node.session.health();
        let has_verdict = health.impairment() == Some(Impairment::DiskStalled);
        health.set_disks(DiskHealth {
            wait,
            stalled: slowest
                .filter(|_| wait >= self.timeout)
                .map(|(_, path)| path.display().to_string()),
            is_hung: wait >= self.timeout * if has_verdict { 2 } else { 4 },
            full: full.filter_map(|(_, dir)| dir.id()).collect(),
        });
    }
}

/// The file stays open, so that no probe writes into the empty mount point of a disk that was unmounted.
async fn probe(disk: &Disk, file: &mut Option<File>) -> io::Result<()> {
    let (path, open) = (disk.probe_path(), file.clone());
    let written = reactor::background_disk(move || {
        let file = open.map_or_else(|| File::open(&path, OpenMode::Create), Ok)?;
        file.write_all_at(b"\n", 0).map(|()| file)
    });
    file.insert(written.await?).sync_data().await
}

async fn disconnect_clients(node: Arc<Node>, main: Rc<Router>, shard: ShardId) {
    loop {
        reactor::sleep(DISCONNECT_EVERY).await;
        if node.session.is_out_of_service(reactor::now()) {
            let _may_have_ended = main
                .send(shard, async |shard: Rc<Shard>| shard.disconnect_clients())
                .await;
        }
    }
}
