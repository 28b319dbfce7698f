//! Replicas in one process, with real disks and an in-memory network.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tempfile::TempDir;
use types::{BrokerId, ControllerEpoch, DirectoryId, Offset};
use uuid::Uuid;

use super::*;
use crate::image::{ClusterImage, MetadataPosition};
use crate::quorum::{AddVoter, RemoveVoter, Timers, VoterChange, VoterSet};
use crate::record::{Record, TopicRecord};
use crate::store::embedded::LOG_DIR;
use crate::store::{AppendError, LeadError, Member};
use config::Endpoint;

mod formatted;
mod full_disk;
mod history;
mod moves;
mod rebuild;

/// Long enough for a slow machine and the waits of [`timers`].
const SOON: Duration = Duration::from_secs(60);

struct Cluster {
    dirs: Vec<TempDir>,
    voters: VoterSet,
    timers: Timers,
}

impl Cluster {
    fn new(voters: u16, members: u16) -> Cluster {
        LocalNetwork::forget();
        let text: Vec<String> = (1..=voters)
            .map(|id| format!("{id}@localhost:{}", 9000 + id))
            .collect();
        Cluster {
            dirs: (0..members).map(|_| tempfile::tempdir().expect("dir")).collect(),
            voters: VoterSet::parse(&text.join(",")).expect("voters"),
            timers: timers(),
        }
    }

    fn dir(&self, id: u16) -> &Path {
        self.dirs[usize::from(id) - 1].path()
    }

    fn member(id: u16) -> Member {
        Member {
            endpoint: Endpoint {
                host: "localhost".to_owned(),
                port: 9000 + id,
            },
            ..Member::for_tests(i32::from(id))
        }
    }

    fn open(&self, id: u16) -> QuorumMetaLog {
        self.open_with(id, false)
    }

    fn open_with(&self, id: u16, has_records: bool) -> QuorumMetaLog {
        let config = QuorumConfig {
            dir: self.dir(id).to_owned(),
            voters: self.voters.clone(),
            has_records,
            timers: self.timers.clone(),
            network: Arc::new(LocalNetwork::at(9000 + id)),
        };
        let (log, _) = QuorumMetaLog::open(&config, &Cluster::member(id)).expect("opens");
        log
    }
}

/// The leader stays, although the machine or its disk may hang for a while.
fn timers() -> Timers {
    Timers {
        fetch: Duration::from_secs(3),
        change: SOON,
        ..Timers::default()
    }
}

fn topic(number: u32) -> Record {
    TopicRecord {
        name: format!("topic-{number}"),
        topic_id: Uuid::from_u128(u128::from(number)),
        ..TopicRecord::default()
    }
    .into()
}

fn run<F: Future>(future: F) -> F::Output {
    let limited = async { reactor::timeout(SOON * 5, future).await.expect("in time") };
    reactor::run(reactor::Config::default(), limited).expect("a reactor")
}

fn records(log: &QuorumMetaLog) -> Vec<Record> {
    let mut next = log.start_offset();
    let mut found = Vec::new();
    while next < log.end_offset() {
        let batches = log.read(next, 1000).expect("reads");
        next = batches.last().expect("some").last_offset.next();
        found.extend(batches.into_iter().flat_map(|batch| batch.records));
    }
    found
}

/// The content of the kept copies of the log whose names begin with `name`.
fn kept_text(dir: &Path, name: &str) -> String {
    let list = |dir: &Path| {
        std::fs::read_dir(dir)
            .expect("lists")
            .map(|entry| entry.expect("lists"))
    };
    let copies = list(&dir.join(crate::store::kept::FOLDER));
    let files = copies
        .filter(|copy| copy.file_name().to_string_lossy().starts_with(name))
        .flat_map(|copy| list(&copy.path()));
    let bytes = Vec::from_iter(files.flat_map(|file| std::fs::read(file.path()).expect("reads")));
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Finds the leader by asking each replica about itself.
async fn leader(logs: &[QuorumMetaLog]) -> (usize, ControllerEpoch) {
    let found = async {
        loop {
            for (index, log) in logs.iter().enumerate() {
                let own = log.host().member.id;
                if log.controller().is_some_and(|known| known.controller == own)
                    && let Ok(epoch) = log.lead(None).await
                {
                    return (index, epoch);
                }
            }
            reactor::sleep(Duration::from_millis(1)).await;
        }
    };
    reactor::timeout(SOON, found).await.expect("a leader")
}

async fn until(log: &QuorumMetaLog, end: Offset) {
    let reached = async {
        while log.end_offset() < end {
            log.wait_past(log.end_offset()).await.expect("no fault");
        }
    };
    reactor::timeout(SOON, reached).await.expect("it follows");
}

#[test]
fn three_replicas_survive_the_loss_of_their_leader() {
    // Every member must have the cluster's metadata, whichever member dies.
    let cluster = Cluster::new(3, 3);
    run(async {
        let mut logs: Vec<_> = (1..=3).map(|id| cluster.open(id)).collect();
        let (first, epoch) = leader(&logs).await;
        let mut expected = Vec::new();
        for number in 0..50 {
            let appended = logs[first]
                .append(epoch, &[topic(number)])
                .await
                .expect("appends");
            assert!(logs[first].end_offset() > appended.last_offset);
            expected.push(topic(number));
        }
        let end = logs[first].end_offset();
        for log in &logs {
            until(log, end).await;
            assert_eq!(records(log), expected);
        }
        assert!(matches!(
            logs[(first + 1) % 3].append(epoch, &[topic(99)]).await,
            Err(AppendError::Fenced { .. })
        ));
        // looks like kill -9 to the others
        logs.remove(first);
        let (second, next_epoch) = leader(&logs).await;
        assert!(next_epoch > epoch);
        logs[second]
            .append(next_epoch, &[topic(100)])
            .await
            .expect("appends");
        expected.push(topic(100));
        assert_eq!(records(&logs[second]), expected);
        // the dead replica returns, and then all restart at once
        let back = cluster.open(first as u16 + 1);
        until(&back, logs[second].end_offset()).await;
        assert_eq!(records(&back), expected);
        drop((back, logs));
        let logs: Vec<_> = (1..=3).map(|id| cluster.open(id)).collect();
        let (third, last_epoch) = leader(&logs).await;
        assert!(last_epoch > next_epoch);
        assert_eq!(records(&logs[third]), expected);
    });
}

#[test]
fn appends_of_a_deposed_leader_get_a_certain_result() {
    // With an uncertain result, a topic might exist or not.
    let cluster = Cluster::new(3, 3);
    run(async {
        let logs: Vec<_> = (1..=3).map(|id| cluster.open(id)).collect();
        let (first, epoch) = leader(&logs).await;
        logs[first].append(epoch, &[topic(1)]).await.expect("appends");
        let port = 9001 + first as u16;
        LocalNetwork::cut(Some((port, Cut::Silent)));
        let cut_off = logs[first].clone();
        let lost = reactor::spawn(async move { cut_off.append(epoch, &[topic(2)]).await });
        let others: Vec<_> = logs
            .iter()
            .enumerate()
            .filter(|(index, _)| *index != first)
            .map(|(_, log)| log.clone())
            .collect();
        let (second, next) = leader(&others).await;
        others[second].append(next, &[topic(3)]).await.expect("appends");
        assert!(!lost.is_finished());
        LocalNetwork::cut(None);
        let answer = reactor::timeout(SOON, lost).await.expect("answered");
        assert!(matches!(answer, Err(AppendError::Fenced { .. })), "{answer:?}");
        until(&logs[first], others[second].end_offset()).await;
        assert_eq!(records(&logs[first]), [topic(1), topic(3)]);
    });
}

#[test]
fn replica_that_is_far_behind_installs_the_snapshot() {
    let cluster = Cluster::new(3, 4);
    run(async {
        let mut logs: Vec<_> = (1..=3).map(|id| cluster.open(id)).collect();
        leader(&logs).await;
        logs.truncate(2);
        std::fs::remove_dir_all(cluster.dir(3).join(LOG_DIR)).expect("its disk is lost");
        let (first, epoch) = leader(&logs).await;
        let mut all = Vec::new();
        for round in 0..3 {
            for number in 0..10 {
                let appended = logs[first]
                    .append(epoch, &[topic(round * 10 + number)])
                    .await
                    .expect("appends");
                all.push(topic(round * 10 + number));
                if number == 9 {
                    let (image, _) = ClusterImage::empty("c").apply(&all).expect("fits");
                    let position = MetadataPosition {
                        offset: appended.last_offset,
                        epoch,
                    };
                    let id = logs[first]
                        .write_snapshot(image.at(position))
                        .await
                        .expect("snapshot");
                    assert_eq!(id.end_offset, appended.last_offset.next());
                    assert_eq!(logs[first].bytes_since_snapshot(), 0);
                }
            }
        }
        assert!(logs[first].start_offset() > Offset::ZERO);
        // a voter with an empty disk, and an observer
        for id in [3, 4] {
            let late = cluster.open(id);
            until(&late, logs[first].end_offset()).await;
            let snapshot = late.snapshot().expect("reads").expect("is there");
            assert_eq!(snapshot.records.len(), all.len());
            logs[first]
                .append(epoch, &[topic(1000 + u32::from(id))])
                .await
                .expect("appends");
            until(&late, logs[first].end_offset()).await;
            let observer = late.lead(None).await;
            assert!(matches!(observer, Err(LeadError::Taken(_))), "{observer:?}");
            drop(late);
            let again = cluster.open(id);
            until(&again, logs[first].end_offset()).await;
        }
    });
}

/// Breaks in production: a broker that wrote a snapshot at its shutdown, or a new one that installs the leader's, never finishes its
/// start in a cluster whose metadata does not change.
#[test]
fn a_replica_whose_snapshot_ends_at_the_end_of_an_idle_log_catches_up() {
    let cluster = Cluster::new(3, 4);
    run(async {
        let mut logs: Vec<_> = (1..=3).map(|id| cluster.open(id)).collect();
        let (first, epoch) = leader(&logs).await;
        // The first snapshot leaves the whole log on the disk.
        let topics = [topic(1), topic(2)];
        for count in 1..=topics.len() {
            let appended = logs[first].append(epoch, &topics[count - 1..count]).await;
            let offset = appended.expect("appends").last_offset;
            let (image, _) = ClusterImage::empty("c").apply(&topics[..count]).expect("fits");
            let image = image.at(MetadataPosition { offset, epoch });
            for log in &logs {
                until(log, offset.next()).await;
                log.write_snapshot(image.clone()).await.expect("snapshot");
            }
        }
        let end = logs[first].end_offset();
        let stopped = (first + 1) % 3;
        logs.remove(stopped);
        for id in [stopped as u16 + 1, 4] {
            let started = cluster.open(id);
            let caught_up = reactor::timeout(SOON, started.caught_up()).await;
            caught_up.expect("the start ends").expect("no fault");
            assert_eq!(started.start_offset(), end);
            logs.push(started);
        }
    });
}

/// Breaks in production: a broker with one snapshot starts from stale metadata, and checks its settings against that.
#[test]
fn a_first_snapshot_does_not_replace_the_contact_with_the_leader() {
    let cluster = Cluster::new(3, 4);
    run(async {
        let mut logs: Vec<_> = (1..=4).map(|id| cluster.open(id)).collect();
        let (first, epoch) = leader(&logs).await;
        let leading = logs[first].clone();
        let appended = leading.append(epoch, &[topic(1)]).await;
        let offset = appended.expect("appends").last_offset;
        let (image, _) = ClusterImage::empty("c").apply(&[topic(1)]).expect("fits");
        let image = image.at(MetadataPosition { offset, epoch });
        // The first file then has a record behind the snapshot, so a start keeps it.
        leading.append(epoch, &[topic(2)]).await.expect("appends");
        let (observer, voter) = (3, (first + 1) % 3);
        for index in [observer, voter] {
            let stopped = logs.remove(index);
            until(&stopped, leading.end_offset()).await;
            stopped.write_snapshot(image.clone()).await.expect("snapshot");
        }
        leading.append(epoch, &[topic(3)]).await.expect("appends");
        for index in [observer, voter] {
            let started = cluster.open(index as u16 + 1);
            assert_eq!(started.start_offset(), Offset::ZERO);
            started.caught_up().await.expect("no fault");
            assert_eq!(records(&started), [topic(1), topic(2), topic(3)]);
        }
        leading.caught_up().await.expect("no fault");
    });
}

#[test]
fn voters_are_added_and_removed() {
    let cluster = Cluster::new(3, 4);
    run(async {
        let logs: Vec<_> = (1..=4).map(|id| cluster.open(id)).collect();
        let (first, epoch) = leader(&logs).await;
        logs[first].append(epoch, &[topic(1)]).await.expect("appends");
        let fourth = logs[3].host().core.borrow().node();
        let voter = crate::quorum::Voter {
            key: fourth,
            endpoint: Cluster::member(4).endpoint,
        };
        let added = logs[first]
            .server()
            .change_voters(VoterChange::Add(AddVoter { voter }))
            .await;
        assert_eq!(added, Ok(()));
        assert_eq!(logs[first].voters().len(), 4);
        // remove the leader itself: a remaining voter must take over
        let own = logs[first].host().core.borrow().node();
        let removed = VoterChange::Remove(RemoveVoter { key: own });
        assert_eq!(logs[first].server().change_voters(removed).await, Ok(()));
        let others: Vec<_> = logs
            .iter()
            .enumerate()
            .filter(|(index, _)| *index != first)
            .map(|(_, log)| log.clone())
            .collect();
        let (second, next) = leader(&others).await;
        assert!(next > epoch);
        others[second].append(next, &[topic(2)]).await.expect("appends");
        let mut voters = others[second].voters();
        voters.sort();
        let gone = BrokerId(first as i32 + 1);
        let left: Vec<BrokerId> = (1..=4).map(BrokerId).filter(|id| *id != gone).collect();
        assert_eq!(voters, left);
        let described = others[second].server().describe().expect("it leads");
        assert_eq!(described.voters.len(), 3);
        assert!(
            described
                .voters
                .iter()
                .all(|voter| voter.key.directory != DirectoryId::MIGRATING)
        );
        // after a restart of all, the voters come from the log
        drop((others, logs));
        let logs: Vec<_> = (1..=4).map(|id| cluster.open(id)).collect();
        let (third, _) = leader(&logs).await;
        assert_ne!(third, first);
        assert_eq!(logs[third].voters(), left);
    });
}

/// Breaks in production: the alert about a full disk stays until the next change of the cluster.
#[test]
fn free_space_is_noticed_without_another_append() {
    let cluster = Cluster::new(1, 1);
    run(async {
        let logs = [cluster.open(1)];
        let (_, epoch) = leader(&logs).await;
        let is_full = |is_full| logs[0].host().files.borrow().is_full.set(is_full);
        is_full(true);
        let refused = logs[0].append(epoch, &[topic(1)]).await;
        assert!(matches!(refused, Err(AppendError::NoSpace { .. })));
        let refusal = logs[0].refusal_changed(None).await;
        assert!(refusal.is_some());
        assert_eq!(logs[0].refusal(), refusal);
        is_full(false);
        assert_eq!(logs[0].refusal_changed(refusal.as_deref()).await, None);
        assert_eq!(logs[0].refusal(), None);
    });
}
