//! Rebuilding a quorum from one voter.

use std::collections::BTreeSet;
use std::fs;

use engine::batch::Batches;
use types::{PartitionId, Timestamp};

use super::super::{encode, files};
use super::*;
use crate::quorum::{Entry, ReplicaKey, Voter, dynamic_voters};
use crate::record::PartitionRecord;
use crate::store::batch;

pub(super) fn voter(id: u16) -> Voter {
    let member = Cluster::member(id);
    Voter {
        key: ReplicaKey::new(member.id, member.log_dirs[0]),
        endpoint: member.endpoint,
    }
}

fn survivor(dir: &Path) -> Survivor {
    Survivor::open(dir, "c").expect("opens")
}

/// Does what the command does: all other voters count as lost.
pub(super) fn rebuild(dir: &Path, id: u16) {
    let survivor = survivor(dir);
    let own = BrokerId(i32::from(id));
    let voters = survivor.voters.clone().expect("the log names them");
    let lost: BTreeSet<BrokerId> = voters.ids().filter(|voter| *voter != own).collect();
    survivor.rebuild(voter(id), &lost).expect("rebuilds");
}

#[test]
fn records_of_a_missed_election_are_truncated_everywhere() {
    // A broker that followed the lost voters would otherwise keep their records at offsets where all others
    // have the survivor's.
    let cluster = Cluster::new(3, 4);
    run(async {
        let mut logs: Vec<_> = (1..=4).map(|id| cluster.open(id)).collect();
        let (first, epoch) = leader(&logs).await;
        logs[first].append(epoch, &[topic(1)]).await.expect("appends");
        let left = first as u16 + 1;
        logs.remove(first);
        let (second, next) = leader(&logs).await;
        assert!(next > epoch);
        for number in 2..20 {
            logs[second]
                .append(next, &[topic(number)])
                .await
                .expect("appends");
        }
        let observer = logs.last().expect("broker 4");
        until(observer, logs[second].end_offset()).await;
        drop(logs);

        rebuild(cluster.dir(left), left);
        let logs = [cluster.open(left), cluster.open(4)];
        let (leading, epoch) = leader(&logs).await;
        assert_eq!(leading, 0);
        logs[0].append(epoch, &[topic(100)]).await.expect("appends");
        until(&logs[1], logs[0].end_offset()).await;
        assert_eq!(records(&logs[0]), [topic(1), topic(100)]);
        assert_eq!(records(&logs[1]), records(&logs[0]));
        let kept = kept_text(cluster.dir(4), "before-rebuild-");
        assert!(kept.contains("topic-19"), "the last copy of that record is gone");
    });
}

/// End position of each batch in a log file.
fn batch_ends(bytes: &[u8]) -> Vec<usize> {
    let batches = Batches::new(bytes).map(|batch| batch.expect("whole").size_bytes());
    let ends = batches.scan(0, |end, size| {
        *end += size;
        Some(*end)
    });
    ends.collect()
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir(to.join(LOG_DIR)).expect("new");
    for entry in fs::read_dir(from.join(LOG_DIR)).expect("lists") {
        let entry = entry.expect("lists");
        fs::copy(entry.path(), to.join(LOG_DIR).join(entry.file_name())).expect("copies");
    }
}

/// The metadata log of one of three voters: a topic whose partitions are led by broker 2, with all brokers in
/// sync.
fn write_log(dir: &Path) {
    let (files, _) = files::Files::open(dir.join(LOG_DIR)).expect("a new log");
    let (epoch, now) = (ControllerEpoch(1), Timestamp(0));
    let founding = Entry::control(
        Offset::ZERO,
        epoch,
        dynamic_voters(VoterSet::new((1..=3).map(voter))).into(),
    );
    let all: Vec<BrokerId> = (1..=3).map(BrokerId).collect();
    let partition = |id| {
        Record::from(PartitionRecord {
            topic_id: Uuid::from_u128(7),
            partition_id: PartitionId(id),
            replicas: all.clone(),
            isr: all.clone(),
            leader: BrokerId(2),
            ..PartitionRecord::default()
        })
    };
    let records = [topic(7), partition(0), partition(1)];
    let records = batch::encode(founding.last_offset.next(), epoch, now, &records).expect("encodes");
    let mut bytes = encode::encode(&founding, now).expect("encodes").to_vec();
    bytes.extend(records);
    let (file, ..) = files.tail().expect("a file");
    file.write_all_at(&bytes, 0).expect("writes");
}

#[test]
fn interrupted_rebuild_can_be_repeated() {
    // If lost brokers stayed in sync, they would return empty, be elected, and make the others truncate their
    // records.
    let (before, whole) = (
        tempfile::tempdir().expect("dir"),
        tempfile::tempdir().expect("dir"),
    );
    write_log(before.path());
    copy(before.path(), whole.path());
    rebuild(whole.path(), 1);
    let file = |dir: &Path| dir.join(LOG_DIR).join("00000000000000000000.log");
    let old_bytes = fs::read(file(before.path())).expect("reads").len();
    let written = fs::read(file(whole.path())).expect("reads");
    let mut cuts = batch_ends(&written);
    cuts.retain(|end| *end >= old_bytes);
    assert_eq!(cuts.len(), 3, "the vote alone, the partitions, the voters");
    let torn: Vec<usize> = cuts.windows(2).map(|ends| ends[0].midpoint(ends[1])).collect();
    for cut in cuts.into_iter().chain(torn) {
        let dir = tempfile::tempdir().expect("dir");
        copy(whole.path(), dir.path());
        fs::write(file(dir.path()), &written[..cut]).expect("writes");
        rebuild(dir.path(), 1);
        let rebuilt = survivor(dir.path());
        let voters: Vec<_> = rebuilt.voters.iter().flat_map(VoterSet::iter).collect();
        assert_eq!(voters, [&voter(1)]);
        let topic = rebuilt.image.topics().next().expect("it has one");
        for partition in topic.partitions.values() {
            let left = BrokerId(1);
            assert_eq!(
                (partition.leader, &partition.isr[..]),
                (Some(left), &[left][..]),
                "cut at {cut}"
            );
        }
    }
}
