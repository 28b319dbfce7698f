//! Rebuilds a quorum that has lost most of its voters from one voter that still has its disk. Works offline:
//! the broker is stopped, and the caller has locked its directory.

use std::collections::BTreeSet;
use std::path::Path;

use types::{BrokerId, ControllerEpoch, Offset, PartitionId, Timestamp};
use uuid::Uuid;

use super::files::Files;
use super::seen_file::SeenFile;
use super::{election_state, encode};
use crate::controller::skip_lost_numbers;
use crate::image::{ApplyError, ClusterImage, PartitionImage, TransactionAssembler, TransactionError};
use crate::quorum::{
    ControlRecord, ElectionState, Entry, REBUILD_EPOCH_GAP, ReplicaKey, Voter, VoterSet, dynamic_voters,
};
use crate::record::{AbortTransactionRecord, PartitionChangeRecord, Record};
use crate::store::batch;
use crate::store::embedded::LOG_DIR;
use crate::store::error::{AppendError, LogFault, OpenError, ReadError};
use crate::store::plan::{Plan, RecordTooLarge};

/// Bytes of log per read.
const READ_BYTES: usize = 4 << 20;

/// Why the quorum cannot be rebuilt from this directory.
#[derive(Debug, thiserror::Error)]
pub enum SurvivorError {
    #[error("the metadata log: {0}")]
    Open(#[from] OpenError),
    #[error("the metadata log: {0}")]
    Read(#[from] ReadError),
    #[error("the metadata log is inconsistent: {0}")]
    Apply(#[from] ApplyError),
    #[error("the metadata log is inconsistent: {0}")]
    Transaction(#[from] TransactionError),
    #[error("the metadata log: {0}")]
    Append(#[from] AppendError),
}

/// The voter's log: everything on its disk, committed or not, because no other voter can tell.
pub struct Survivor {
    files: Files,
    /// The log ends within an unfinished metadata transaction.
    is_cut_off: bool,
    /// Epoch of the committed records that the directory has had. It is later than `epoch` if the log was emptied or restored.
    seen_epoch: ControllerEpoch,
    pub image: ClusterImage,
    pub end_offset: Offset,
    /// Epoch of the last record or of the last vote.
    pub epoch: ControllerEpoch,
    /// The voters in the log; `None` if only the configuration names them.
    pub voters: Option<VoterSet>,
}

impl Survivor {
    /// `dir` is the data directory. Repairs its metadata log like a normal start.
    pub fn open(dir: &Path, cluster_id: &str) -> Result<Survivor, SurvivorError> {
        let (files, log) = Files::open(dir.join(LOG_DIR))?;
        let state = election_state::load(&files.dir)?;
        let mut image = ClusterImage::empty(cluster_id);
        let mut next = files.start();
        if let Some(snapshot) = files.load_snapshot()? {
            image = image.apply(&snapshot.records)?.0;
            next = next.max(snapshot.id.end_offset);
        }
        let mut transactions = TransactionAssembler::default();
        while next < files.end() {
            let batches = files.read(next, files.end(), READ_BYTES)?;
            let Some(last) = batches.last() else { break };
            let behind = last.last_offset.next();
            for batch in batches {
                let known = usize::try_from(next.0 - batch.base_offset.0).unwrap_or(0);
                let records = batch.records.into_iter().skip(known).collect();
                image = image.apply(&transactions.push(records)?)?.0;
            }
            next = behind;
        }
        let last_epoch = log.epochs.last().map_or(log.start.epoch, |(epoch, _)| *epoch);
        let seen = SeenFile::open(dir).stored();
        Ok(Survivor {
            seen_epoch: seen.map_or(last_epoch, |seen| seen.position.epoch),
            end_offset: files.end(),
            files,
            is_cut_off: transactions.is_open(),
            image,
            epoch: state.epoch.max(last_epoch),
            voters: log
                .voters
                .last()
                .map(|(_, set)| set.clone())
                .or(log.snapshot_voters),
        })
    }

    /// Makes `own` the only voter by records at the end of its log. After its next start the broker leads
    /// alone, and the others follow it. Removes brokers with `lost` disks from every ISR. The change is
    /// durable when this returns; if interrupted, it can be repeated.
    pub fn rebuild(self, own: Voter, lost: &BTreeSet<BrokerId>) -> Result<(), SurvivorError> {
        let known = self.epoch.max(self.seen_epoch);
        let epoch = ControllerEpoch(known.0.saturating_add(REBUILD_EPOCH_GAP));
        let key: ReplicaKey = own.key;
        let now = Timestamp(reactor::wall_ms());
        let mut batches = Vec::new();
        let mut next = self.end_offset;
        for records in self.without(lost)?.batches() {
            batches.push(batch::encode(next, epoch, now, records)?);
            next = next.saturating_add(records.len() as i64);
        }
        // The voters come last: until then the log names the lost ones, and a repeated run still changes
        // their partitions.
        let entry = Entry::control(next, epoch, self.only_voter(own));
        batches.push(encode::encode(&entry, now)?.to_vec());
        // The vote comes first. Otherwise the log could have records of an epoch in which this voter could
        // vote again.
        let state = ElectionState {
            epoch,
            leader: None,
            voted: Some(key),
        };
        let path = election_state::path(&self.files.dir);
        election_state::store(&self.files.dir, &state)
            .map_err(|error| AppendError::from(LogFault::new("write", &path, &error)))?;
        let Some((file, path, mut position)) = self.files.tail() else {
            return Err(AppendError::Empty.into());
        };
        // One batch after the other: recovery treats damage before a whole batch as data loss.
        for batch in batches {
            file.write_all_at(&batch, position)
                .and_then(|()| file.sync_data_blocking())
                .map_err(|error| AppendError::from(LogFault::new("write", &path, &error)))?;
            position += batch.len() as u64;
        }
        Ok(())
    }

    fn only_voter(&self, own: Voter) -> Vec<ControlRecord> {
        let id = own.key.id;
        let voters = VoterSet::new([own]);
        let log_id = match self.end_offset {
            Offset::ZERO => Some(voters.new_log_id(reactor::random_u64())),
            _ => self.voters.as_ref().and_then(VoterSet::log_id),
        };
        let mut records = vec![ControlRecord::LeaderChange {
            leader: id,
            voters: vec![id],
            granting: vec![id],
        }];
        records.extend(dynamic_voters(voters.of_log(log_id)));
        records
    }

    /// Records that remove the lost brokers. Timeline of the loss that they prevent: the survivor starts
    /// after a crash and leaves the ISR, because others are in it. The lost brokers return with empty disks.
    /// An unclean election makes one of them leader, and all others truncate their logs.
    fn without(&self, lost: &BTreeSet<BrokerId>) -> Result<Plan, AppendError> {
        let mut plan = Plan::default();
        let mut push = |record: Record| {
            let too_large = |RecordTooLarge { bytes, max, .. }| AppendError::TooLarge { bytes, max };
            plan.push(&[record]).map_err(too_large)
        };
        if self.is_cut_off {
            push(AbortTransactionRecord::default().into())?;
        }
        skip_lost_numbers(&self.image)
            .into_iter()
            .try_for_each(&mut push)?;
        for topic in self.image.topics() {
            for (id, partition) in &topic.partitions {
                if let Some(change) = without_replicas(topic.id, *id, partition, lost) {
                    push(change.into())?;
                }
            }
        }
        Ok(plan)
    }
}

/// `None` if nothing changes, or if no complete replica is left: then the operator decides which one leads.
fn without_replicas(
    topic_id: Uuid,
    partition_id: PartitionId,
    partition: &PartitionImage,
    lost: &BTreeSet<BrokerId>,
) -> Option<PartitionChangeRecord> {
    let left = |replicas: &[BrokerId]| -> Vec<BrokerId> {
        let is_left = |id: &BrokerId| !lost.contains(id);
        replicas.iter().copied().filter(is_left).collect()
    };
    let (mut isr, mut eligible) = (left(&partition.isr), left(&partition.eligible_leader_replicas));
    if isr == partition.isr && eligible == partition.eligible_leader_replicas {
        return None;
    }
    if isr.is_empty() {
        isr.extend(eligible.first());
        eligible.retain(|id| !isr.contains(id));
    }
    let in_order = partition.leader.iter().chain(&partition.replicas);
    let leader = in_order.copied().find(|id| isr.contains(id))?;
    Some(PartitionChangeRecord {
        topic_id,
        partition_id,
        leader,
        isr: Some(isr),
        eligible_leader_replicas: (eligible != partition.eligible_leader_replicas).then_some(eligible),
        ..PartitionChangeRecord::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::{PartitionRecord, TopicRecord};

    fn ids(ids: &[i32]) -> Vec<BrokerId> {
        ids.iter().copied().map(BrokerId).collect()
    }

    #[test]
    fn lost_brokers_leave_the_isr() {
        // Otherwise a replica that returns empty would be elected, and the complete one would truncate its
        // records.
        let topic = TopicRecord {
            name: "t".to_owned(),
            topic_id: Uuid::from_u128(7),
            ..TopicRecord::default()
        };
        let partition = |id: i32, isr: &[i32], leader: i32| {
            Record::from(PartitionRecord {
                topic_id: topic.topic_id,
                partition_id: PartitionId(id),
                replicas: ids(&[2, 1, 3]),
                isr: ids(isr),
                leader: BrokerId(leader),
                ..PartitionRecord::default()
            })
        };
        let records = [
            topic.clone().into(),
            partition(0, &[1, 2, 3], 2),
            partition(1, &[2, 3], 3),
            partition(2, &[1], 1),
        ];
        let (image, _) = ClusterImage::empty("c").apply(&records).expect("fits");
        let lost = BTreeSet::from([BrokerId(2), BrokerId(3)]);
        let after = |id: i32| {
            let before = image.partition(topic.topic_id, PartitionId(id)).expect("there");
            without_replicas(topic.topic_id, PartitionId(id), before, &lost)
        };
        let change = after(0).expect("two are lost");
        assert_eq!((change.leader, change.isr), (BrokerId(1), Some(ids(&[1]))));
        assert_eq!(after(1), None, "nobody left was in sync");
        assert_eq!(after(2), None, "nothing to change");
    }
}
