//! Disks without space for the election state, the log or a snapshot.

use reactor::sim::{self, Outcome, SimConfig, SimDisk};

use super::super::files::{self, Files};
use super::*;
use crate::quorum::{Event, Voter};
use crate::store::SnapshotId;
use crate::store::embedded::reserve::{HANDOVER_BYTES, RESERVED_BYTES};

/// All replicas share the simulated disk.
fn simulate(disk: &SimDisk, test: impl Future<Output = ()>) {
    let outcome = sim::run(disk, SimConfig::new(1), test).expect("a run");
    assert_eq!(outcome, Outcome::Done(()));
}

/// Opens these replicas, and appends a record at their leader. Returns when all of them have it.
async fn open_and_replicate(cluster: &Cluster, ids: &[u16], record: Record) -> Vec<QuorumMetaLog> {
    let logs = Vec::from_iter(ids.iter().map(|id| cluster.open(*id)));
    let (index, epoch) = leader(&logs).await;
    let appended = logs[index].append(epoch, &[record]).await.expect("appends");
    for log in &logs {
        until(log, appended.last_offset.next()).await;
    }
    logs
}

/// A record of a little more than 30,000 bytes.
fn large() -> Record {
    let topic = TopicRecord {
        name: "x".repeat(30_000),
        ..TopicRecord::default()
    };
    topic.into()
}

/// Breaks in production: brokers on full disks do not learn of the deletion that would free them.
#[test]
fn members_restart_elect_and_follow_on_a_full_disk() {
    let (cluster, disk) = (Cluster::new(3, 4), SimDisk::new());
    for number in 1..=4 {
        LocalNetwork::forget();
        simulate(&disk, async {
            for log in &open_and_replicate(&cluster, &[1, 2, 3, 4], topic(number)).await {
                assert_eq!(records(log), (1..=number).map(topic).collect::<Vec<_>>());
            }
            disk.fill();
        });
    }
}

/// Breaks in production: a snapshot begins a log file for which the disk has no block, and the log stops.
#[test]
fn a_snapshot_on_a_nearly_full_disk_leaves_the_log_its_reserve() {
    let (cluster, disk) = (Cluster::new(1, 1), SimDisk::new());
    simulate(&disk, async {
        let logs = [cluster.open(1)];
        let (_, epoch) = leader(&logs).await;
        let other = Path::new("/other");
        reactor::disk::write_atomic(other, &[1; 8192]).expect("writes");
        let offset = logs[0]
            .append(epoch, &[topic(1)])
            .await
            .expect("appends")
            .last_offset;
        disk.fill();
        reactor::disk::remove_file(other).expect("removes");
        let image = ClusterImage::empty("c").at(MetadataPosition { offset, epoch });
        assert!(logs[0].write_snapshot(image.clone()).await.is_err());
        let names = disk.names(&cluster.dir(1).join(LOG_DIR));
        assert!(!names.iter().any(|name| name.ends_with(".tmp")), "{names:?}");
        disk.fill();
        logs[0].append(epoch, &[large()]).await.expect("in the reserve");

        disk.unfill();
        logs[0].write_snapshot(image).await.expect("with space");
        disk.fill();
        assert!(logs[0].fits(0, HANDOVER_BYTES), "the new file has a reserve");
    });
}

/// Breaks in production: a broker that was away for long never catches up on its full disk.
#[test]
fn a_full_disk_takes_the_leaders_snapshot_and_a_truncation() {
    let disk = SimDisk::new();
    simulate(&disk, async {
        let (mut files, _) = Files::open("/log".into()).expect("opens");
        let id = SnapshotId {
            end_offset: Offset(5),
            epoch: ControllerEpoch(1),
        };
        let bytes = files::encode_snapshot(id, None, &[large()]).expect("encodes");
        disk.fill();
        assert!(files.install(id, &bytes).is_ok());
        disk.fill();
        assert!(files.fits(0, HANDOVER_BYTES));
        assert_eq!(
            files.load_snapshot().expect("reads").expect("one").records,
            [large()]
        );

        let batch = crate::store::batch::encode(id.end_offset, id.epoch, types::Timestamp(0), &[topic(1)]);
        let batch = batch.expect("encodes");
        let (file, _, position) = files.tail().expect("a file");
        file.write_all_at(&batch, position).expect("in the reserve");
        files.written(id.end_offset.next(), batch.len() as u64);
        files.truncate(id.end_offset).expect("truncates");
        disk.fill();
        assert!(files.fits(0, HANDOVER_BYTES));
    });
}

/// Breaks in production: a broker exits at every start after a rebuild, and the operator does not learn what it needs.
#[test]
fn a_replica_asks_for_space_to_keep_its_log_after_a_rebuild() {
    let (cluster, disk) = (Cluster::new(3, 4), SimDisk::new());
    for (number, ids) in [(1, &[1, 2, 3, 4][..]), (2, &[2, 3, 4])] {
        LocalNetwork::forget();
        simulate(&disk, async {
            open_and_replicate(&cluster, ids, topic(number)).await;
        });
    }
    LocalNetwork::forget();
    simulate(&disk, async {
        rebuild::rebuild(cluster.dir(1), 1);
        let voter = [cluster.open(1)];
        leader(&voter).await;
        disk.fill();
        let said = cluster
            .open(4)
            .caught_up()
            .await
            .expect_err("no copy")
            .to_string();
        assert!(said.contains("MiB of space on this disk"), "{said}");
        let kept = Survivor::open(cluster.dir(4), "c").expect("opens");
        assert_eq!(kept.image.topic_count(), 2);

        disk.unfill();
        let broker = cluster.open(4);
        broker.caught_up().await.expect("with space");
        assert_eq!(records(&broker), [topic(1)]);
    });
}

/// Breaks in production: the controller's full disk stops all changes, or full disks leave no controller.
#[test]
fn a_leader_hands_over_once_when_its_reserve_is_half_used() {
    let (cluster, disk) = (Cluster::new(3, 3), SimDisk::new());
    simulate(&disk, async {
        let logs: Vec<_> = (1..=3).map(|id| cluster.open(id)).collect();
        let (first, first_epoch) = leader(&logs).await;
        disk.fill();
        let mut bytes = 0;
        while logs[first].append(first_epoch, &[large()]).await.is_ok() {
            bytes += 30_000;
        }
        assert!(
            (RESERVED_BYTES / 3..RESERVED_BYTES * 2 / 3).contains(&bytes),
            "{bytes}"
        );
        let (second, epoch) = leader(&logs).await;
        assert!(second != first && epoch > first_epoch);
        for _ in 0..20 {
            logs[second].append(epoch, &[large()]).await.expect("it stays");
        }
    });
}

#[test]
fn snapshot_install_is_reported_once_there_is_space() {
    // Otherwise the voter would wait for its own disk for ever, although the snapshot is on it.
    let cluster = Cluster::new(3, 1);
    run(async {
        let log = cluster.open(1);
        let key = log.host().core.borrow().node();
        let endpoint = Cluster::member(1).endpoint;
        // The snapshot names this voter, which may vote from then on, and persists that.
        let event = Event::SnapshotInstalled {
            id: SnapshotId {
                end_offset: Offset(5),
                epoch: ControllerEpoch(1),
            },
            voters: Some(VoterSet::new([Voter { key, endpoint }])),
        };
        let in_the_way = cluster.dir(1).join(LOG_DIR).join("quorum-state.tmp");
        std::fs::create_dir(&in_the_way).expect("no file can be written there");
        let told = {
            let log = log.clone();
            reactor::spawn(async move { log.host().tell(event).await })
        };
        reactor::yield_now().await;
        assert_eq!(log.host().core.borrow().log().end(), Offset::ZERO);
        assert!(!told.is_finished());
        std::fs::remove_dir(&in_the_way).expect("room again");
        reactor::timeout(SOON, told).await.expect("in time");
        assert_eq!(log.host().core.borrow().log().end(), Offset(5));
    });
}
