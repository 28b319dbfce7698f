//! The voters, now and at each offset of the log.

use std::collections::BTreeMap;
use std::fmt;

use thiserror::Error;
use types::{BrokerId, DirectoryId, Offset};
use uuid::Uuid;

use super::planted::{self, Bug};
use super::replica::ReplicaKey;
use config::Endpoint;

/// More voters slow down every commit without adding safety; Kafka's documentation recommends 3 or 5. Bounds
/// the memory that a configuration or a record can take.
const VOTERS_MAX: usize = 32;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Voter {
    pub key: ReplicaKey,
    /// Endpoint of its control thread.
    pub endpoint: Endpoint,
}

/// The voters, one per node id.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VoterSet {
    by_id: BTreeMap<BrokerId, Voter>,
    /// Id of the log that these voters keep, given by its founders. `None` for voters from the configuration,
    /// and in logs that were founded before logs had ids.
    log_id: Option<Uuid>,
}

#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum VotersTextError {
    #[error("voter `{0}` is not of the form ID@HOST:PORT")]
    Form(String),
    #[error("voter {0} is listed twice")]
    Twice(BrokerId),
    #[error("{0} voters, allowed are 1 to {VOTERS_MAX}")]
    Count(usize),
}

impl VoterSet {
    pub fn new(voters: impl IntoIterator<Item = Voter>) -> VoterSet {
        VoterSet {
            by_id: voters.into_iter().map(|voter| (voter.key.id, voter)).collect(),
            log_id: None,
        }
    }

    #[must_use]
    pub fn of_log(self, log_id: Option<Uuid>) -> VoterSet {
        VoterSet { log_id, ..self }
    }

    /// Id for a log that these voters found. One half is `random`, because `kafka-storage format` gives new disks the same directory ids
    /// again. The other half identifies the founders, for `has_founded`.
    pub fn new_log_id(&self, random: u64) -> Uuid {
        let (founders, rest) = self.derived_log_id().as_u64_pair();
        Uuid::from_u64_pair(
            founders,
            if planted::is(Bug::FormattedLogFollowed) {
                rest
            } else {
                random
            },
        )
    }

    /// Whether the log with this id was founded on the directories of these voters.
    pub(super) fn has_founded(&self, log_id: Uuid) -> bool {
        self.derived_log_id().as_u64_pair().0 == log_id.as_u64_pair().0
    }

    /// Id for a log that continues another store, which each broker computes by itself. Releases up to 0.6.0 give it to every log. 128
    /// bits of FNV-1a.
    pub fn derived_log_id(&self) -> Uuid {
        let mut bits: u128 = 0x6c62_272e_07bb_0142_62b8_2175_6295_c58d;
        for voter in self.iter() {
            let id = voter.key.id.0.to_be_bytes();
            for byte in id.iter().chain(voter.key.directory.0.as_bytes()) {
                bits = (bits ^ u128::from(*byte)).wrapping_mul(0x0000_0000_0100_0000_0000_0000_0000_013b);
            }
        }
        Uuid::from_u128(bits)
    }

    pub fn log_id(&self) -> Option<Uuid> {
        self.log_id
    }

    /// Parses `1@host:port,2@host:port`, the format of Kafka's `controller.quorum.voters`.
    pub fn parse(text: &str) -> Result<VoterSet, VotersTextError> {
        let mut voters = BTreeMap::new();
        for part in text.split(',') {
            let part = part.trim();
            let form = || VotersTextError::Form(part.to_owned());
            let (id, endpoint) = part.split_once('@').ok_or_else(form)?;
            let id = BrokerId(id.parse().ok().filter(|id| *id >= 0).ok_or_else(form)?);
            let endpoint = Endpoint::parse(endpoint).map_err(|_| form())?;
            let key = ReplicaKey::of(id);
            if voters.insert(id, Voter { key, endpoint }).is_some() {
                return Err(VotersTextError::Twice(id));
            }
        }
        match voters.len() {
            1..=VOTERS_MAX => Ok(VoterSet {
                by_id: voters,
                log_id: None,
            }),
            count => Err(VotersTextError::Count(count)),
        }
    }

    pub fn contains(&self, key: &ReplicaKey) -> bool {
        self.get(key.id).is_some_and(|voter| voter.key.matches(key))
    }

    /// Whether the set contains this replica with its directory. Such a voter still has everything that it
    /// acknowledged.
    pub fn names(&self, key: &ReplicaKey) -> bool {
        key.has_directory() && self.get(key.id).is_some_and(|voter| voter.key == *key)
    }

    pub fn get(&self, id: BrokerId) -> Option<&Voter> {
        self.by_id.get(&id)
    }

    pub fn iter(&self) -> impl Iterator<Item = &Voter> {
        self.by_id.values()
    }

    pub fn ids(&self) -> impl Iterator<Item = BrokerId> {
        self.by_id.keys().copied()
    }

    pub fn len(&self) -> usize {
        self.by_id.len()
    }

    pub fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    /// Number of voters that form a majority.
    pub fn majority(&self) -> usize {
        self.by_id.len() / 2 + 1
    }

    /// Adds a voter, or replaces the one with the same id.
    #[must_use]
    pub fn with(&self, voter: Voter) -> VoterSet {
        let mut voters = self.clone();
        voters.by_id.insert(voter.key.id, voter);
        voters
    }

    #[must_use]
    pub fn without(&self, id: BrokerId) -> VoterSet {
        let mut voters = self.clone();
        voters.by_id.remove(&id);
        voters
    }

    /// Fills in directories that were unknown when the set was written.
    #[must_use]
    pub fn with_directories(&self, known: impl Fn(BrokerId) -> Option<DirectoryId>) -> VoterSet {
        let mut voters = self.clone();
        let unknown = voters
            .by_id
            .values_mut()
            .filter(|voter| !voter.key.has_directory());
        for voter in unknown {
            voter.key.directory = known(voter.key.id).unwrap_or(DirectoryId::MIGRATING);
        }
        voters
    }

    pub(super) fn is_full(&self) -> bool {
        self.by_id.len() >= VOTERS_MAX
    }
}

/// The format of `controller.quorum.voters`.
impl fmt::Display for VoterSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, voter) in self.by_id.values().enumerate() {
            let comma = if index > 0 { "," } else { "" };
            write!(f, "{comma}{}@{}", voter.key.id, voter.endpoint)?;
        }
        Ok(())
    }
}

/// The voter sets in the log. A set is in force as soon as it is in the log, committed or not, until it is
/// truncated. Invariant: `later` ascends by offset.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct VoterHistory {
    /// In force until the log names voters.
    initial: VoterSet,
    /// The voters from the configuration or from the snapshot.
    base: VoterSet,
    /// The base is from a snapshot of a log that had records of voters.
    base_in_log: bool,
    later: Vec<(Offset, VoterSet)>,
}

impl VoterHistory {
    /// `in_snapshot` are the voters of the snapshot at the log's start.
    pub(super) fn new(initial: VoterSet, in_snapshot: Option<VoterSet>) -> VoterHistory {
        VoterHistory {
            base_in_log: in_snapshot.is_some(),
            base: in_snapshot.unwrap_or_else(|| initial.clone()),
            initial,
            later: Vec::new(),
        }
    }

    /// The history of a log that was replaced by a snapshot.
    pub(super) fn replaced(&self, in_snapshot: Option<VoterSet>) -> VoterHistory {
        VoterHistory::new(self.initial.clone(), in_snapshot)
    }

    pub(super) fn initial(&self) -> &VoterSet {
        &self.initial
    }

    /// Whether the voters are in the log and can be changed there: `kraft.version` 1.
    pub(super) fn is_dynamic(&self) -> bool {
        self.base_in_log || !self.later.is_empty()
    }

    pub(super) fn latest(&self) -> &VoterSet {
        self.later.last().map_or(&self.base, |(_, voters)| voters)
    }

    /// Whether any set belongs to the log with this id. Voter changes by earlier releases drop the id, so
    /// check all sets.
    pub(super) fn keep_log(&self, id: Uuid) -> bool {
        let later = self.later.iter().map(|(_, voters)| voters);
        later.chain([&self.base]).any(|voters| voters.log_id == Some(id))
    }

    /// Offset of the latest set, if it is in the log.
    pub(super) fn latest_offset(&self) -> Option<Offset> {
        self.later.last().map(|(offset, _)| *offset)
    }

    /// The voters after all records below `end`; `None` if no record names them.
    pub(super) fn at(&self, end: Offset) -> Option<&VoterSet> {
        let count = self.later.partition_point(|(offset, _)| *offset < end);
        match count.checked_sub(1).and_then(|last| self.later.get(last)) {
            Some((_, voters)) => Some(voters),
            None => self.base_in_log.then_some(&self.base),
        }
    }

    /// Whether a replica is in the current set, or in an earlier one that may still be in force on other
    /// replicas, because no later set is known to be committed.
    pub(super) fn may_be_voter(&self, key: &ReplicaKey, committed_end: Offset) -> bool {
        let settled = self.later.partition_point(|(offset, _)| *offset < committed_end);
        let unsettled = self.later.get(settled.saturating_sub(1)..).unwrap_or_default();
        (settled == 0 && self.base.contains(key)) || unsettled.iter().any(|(_, voters)| voters.contains(key))
    }

    pub(super) fn push(&mut self, offset: Offset, voters: VoterSet) {
        debug_assert!(self.latest_offset().is_none_or(|last| last < offset));
        self.later.push((offset, voters));
    }

    pub(super) fn truncate(&mut self, end: Offset) {
        self.later.retain(|(offset, _)| *offset < end);
    }

    pub(super) fn forget_behind(&mut self, start: Offset) {
        while let Some((offset, _)) = self.later.first() {
            if *offset >= start {
                break;
            }
            self.base = self.later.remove(0).1;
            self.base_in_log = true;
        }
    }
}
