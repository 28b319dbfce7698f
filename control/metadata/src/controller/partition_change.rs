//! Decides a partition's next state: takes the wanted ISR and replicas, returns the record of the change.
//!
//! Every change of a partition uses these rules (KIP-966, KIP-455, KIP-704):
//! 1. A reassignment is complete when all its target replicas are in sync. It is also complete when the added ones are, and they
//!    make up for the removed replicas that are in sync or eligible. So a dead replica that stays does not block it.
//! 2. While the ISR is smaller than `min.insync.replicas`, the high watermark does not advance. A replica
//!    that leaves the ISR then has every acknowledged record, and is an *eligible leader replica*. With a
//!    large enough ISR there are none. A partition with fewer replicas needs all of them, but not those that a reassignment is adding.
//! 3. The new leader is the first available one of: the current leader, the ISR in replica order, the
//!    eligible replicas, the replica with the best log (`log_comparison`), and, only if asked for, any live
//!    replica. An election that may lose records makes the ISR the new leader alone, which has to recover
//!    before others join it. Among replicas of one kind, those in the topic's [`LeaderRanking`] come first. A replica that does not
//!    reach the old leader cannot fetch its last records, so it leads only if the old leader must go and no other replica can.
//! 4. An election starts a new leader epoch. So does the removal of a replica, so that its fetches are
//!    rejected.
//! 5. A replica that crashes while it is in sync or eligible moves to `last_known_elr`, for as long as it would
//!    have stayed eligible. While a broker of an earlier release is registered, that list has only the last
//!    leader, which is elected in place of the best log.
//!
//! A partition's only replica never leaves the ISR. No other replica has the records, so marking it as
//! eligible would add no information.

use config::MinInsync;
use engine::planted::{self, Bug};
use uuid::Uuid;

use super::directories::DirectoryChoice;
use super::leader_ranking::LeaderRanking;
use crate::image::{ClusterImage, LeaderRecovery, PartitionImage};
use crate::record::{LEADER_UNCHANGED, NO_LEADER, PartitionChangeRecord, RECOVERY_STATE_UNCHANGED};
use types::{BrokerId, DirectoryId, PartitionId};

#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum Election {
    /// The preferred leader, if it may lead, or else a replica in a better rack than the leader's; otherwise like [`Election::Online`].
    Preferred,
    /// The current leader stays if it may.
    Online,
    /// Like [`Election::Online`], then any live replica.
    Unclean,
}

impl Election {
    /// For a topic that does or does not allow unclean elections.
    pub(super) fn of_topic(unclean_election: bool) -> Self {
        if unclean_election {
            Election::Unclean
        } else {
            Election::Online
        }
    }
}

/// Why a replica is not eligible, although it was in sync.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum Loss {
    /// The replica's process has crashed. Its log is complete, unless the disk is damaged.
    Process,
    /// The replica's log is out of reach, and may return.
    Directory,
    /// The replica's log lacks records.
    Records,
}

/// A change under construction. Fields that are not set keep their value.
pub(super) struct PartitionChange<'a> {
    topic_id: Uuid,
    id: PartitionId,
    before: &'a PartitionImage,
    /// `min.insync.replicas` of the topic.
    min_insync_replicas: MinInsync,
    pub(super) election: Election,
    pub(super) ranking: LeaderRanking,
    /// Replicas that report a broken link to the present leader.
    pub(super) cut_off: Vec<BrokerId>,
    pub(super) isr: Vec<BrokerId>,
    pub(super) replicas: Vec<BrokerId>,
    pub(super) removing: Vec<BrokerId>,
    pub(super) adding: Vec<BrokerId>,
    pub(super) recovery: LeaderRecovery,
    /// A broker whose log may have lost records, so it is not eligible.
    pub(super) unclean: Option<(BrokerId, Loss)>,
    /// All brokers report their logs for elections.
    pub(super) compares_logs: bool,
    /// The result of that comparison. It counts if no in-sync or eligible replica can lead.
    pub(super) compared: Option<Elected>,
    /// A leader that stays gets a new epoch, too.
    pub(super) needs_new_epoch: bool,
    /// The bucket is another copy, so even an only replica has something to recover.
    pub(super) is_in_bucket: bool,
}

/// The result of an election.
#[derive(Copy, Clone)]
pub(super) struct Elected {
    pub(super) leader: Option<BrokerId>,
    pub(super) may_lose_records: bool,
}

impl<'a> PartitionChange<'a> {
    pub(super) fn new(
        topic_id: Uuid,
        id: PartitionId,
        before: &'a PartitionImage,
        min_insync_replicas: MinInsync,
    ) -> Self {
        PartitionChange {
            topic_id,
            id,
            before,
            min_insync_replicas,
            election: Election::Online,
            ranking: LeaderRanking::default(),
            cut_off: Vec::new(),
            isr: before.isr.clone(),
            replicas: before.replicas.clone(),
            removing: before.removing_replicas.clone(),
            adding: before.adding_replicas.clone(),
            recovery: before.leader_recovery,
            unclean: None,
            compares_logs: false,
            compared: None,
            needs_new_epoch: false,
            is_in_bucket: false,
        }
    }

    /// The record, or `None` if nothing changes. `may_lead` says whether a broker is alive and has the
    /// partition's directory. This function checks whether it has the records.
    pub(super) fn build(
        mut self,
        image: &ClusterImage,
        choice: &mut DirectoryChoice,
        may_lead: impl Fn(BrokerId) -> bool,
    ) -> Option<PartitionChangeRecord> {
        let before = self.before;
        self.finish_reassignment();
        if self.isr.is_empty() && self.replicas.len() == 1 && before.isr == self.replicas {
            self.isr.clone_from(&before.isr);
        }
        let mut eligible = self.eligible();
        let elected = self.elect(image, &eligible, &may_lead);
        if let Some(leader) = elected.leader {
            if elected.may_lose_records {
                self.isr = vec![leader];
                eligible.clear();
                if self.replicas.len() > 1 || self.is_in_bucket {
                    self.recovery = LeaderRecovery::Recovering;
                }
            } else if self.isr.is_empty() {
                self.isr = vec![leader];
                eligible.retain(|replica| *replica != leader);
            }
            if self.isr.len() >= self.required() {
                eligible.clear();
            }
        }
        let last_known = match self.compares_logs {
            // After a loss, no other log may count as complete.
            true if elected.leader.is_some() && elected.may_lose_records => Vec::new(),
            true => self.crashed_replicas(&eligible),
            false => self.last_known_leader(elected.leader),
        };

        let unless_same =
            |after: Vec<BrokerId>, before: &[BrokerId]| (after.as_slice() != before).then_some(after);
        let is_replica_taken_away = before
            .replicas
            .iter()
            .any(|replica| !self.replicas.contains(replica));
        let needs_new_epoch = is_replica_taken_away || self.needs_new_epoch;
        let names_leader = elected.leader != before.leader || (needs_new_epoch && elected.leader.is_some());
        let directories = self.directories(image, choice);
        let record = PartitionChangeRecord {
            topic_id: self.topic_id,
            partition_id: self.id,
            leader: if names_leader {
                elected.leader.unwrap_or(NO_LEADER)
            } else {
                LEADER_UNCHANGED
            },
            leader_recovery_state: if self.recovery == before.leader_recovery {
                RECOVERY_STATE_UNCHANGED
            } else {
                self.recovery.to_wire()
            },
            isr: unless_same(self.isr, &before.isr),
            replicas: unless_same(self.replicas, &before.replicas),
            removing_replicas: unless_same(self.removing, &before.removing_replicas),
            adding_replicas: unless_same(self.adding, &before.adding_replicas),
            eligible_leader_replicas: unless_same(eligible, &before.eligible_leader_replicas),
            last_known_elr: unless_same(last_known, &before.last_known_elr),
            directories,
            ..PartitionChangeRecord::default()
        };
        let nothing = PartitionChangeRecord {
            topic_id: self.topic_id,
            partition_id: self.id,
            ..PartitionChangeRecord::default()
        };
        (record != nothing).then_some(record)
    }

    fn finish_reassignment(&mut self) {
        if self.removing.is_empty() && self.adding.is_empty() {
            return;
        }
        let without_removed = |brokers: &[BrokerId]| -> Vec<BrokerId> {
            let stays = |broker: &&BrokerId| !self.removing.contains(broker);
            brokers.iter().filter(stays).copied().collect()
        };
        let (isr, replicas) = (without_removed(&self.isr), without_removed(&self.replicas));
        let is_in_sync = |replicas: &[BrokerId]| replicas.iter().all(|replica| isr.contains(replica));
        let (added, eligible) = (without_removed(&self.adding), self.eligible());
        let is_lost_copy = |replica: &&BrokerId| {
            !self.adding.contains(replica) && (self.isr.contains(replica) || eligible.contains(replica))
        };
        let keeps_copies = added.len() >= self.removing.iter().filter(is_lost_copy).count();
        let is_complete = is_in_sync(&replicas) || (is_in_sync(&added) && keeps_copies);
        if isr.is_empty() || !(is_complete || planted::is(Bug::ReassignmentEndsEarly)) {
            return;
        }
        self.isr = isr;
        self.replicas = replicas;
        self.removing.clear();
        self.adding.clear();
    }

    /// In-sync replicas that the high watermark needs to advance.
    ///
    /// The leader must never need fewer ([`PartitionImage::min_insync_limit`]). It gets the ISR and the added replicas in one record, so
    /// both judge each state alike, however late the leader sees it.
    pub(super) fn required(&self) -> usize {
        let original = self.replicas.iter().filter(|id| !self.adding.contains(id));
        self.min_insync_replicas.required(original.count())
    }

    fn eligible(&self) -> Vec<BrokerId> {
        if self.isr.len() >= self.required() {
            return Vec::new();
        }
        let before = self.before;
        let mut eligible = before.eligible_leader_replicas.clone();
        for member in &before.isr {
            if !eligible.contains(member) {
                eligible.push(*member);
            }
        }
        let is_taken_away =
            |replica: &BrokerId| before.replicas.contains(replica) && !self.replicas.contains(replica);
        let is_unclean = |replica: &BrokerId| self.unclean.is_some_and(|(unclean, _)| unclean == *replica);
        eligible
            .retain(|replica| !self.isr.contains(replica) && !is_unclean(replica) && !is_taken_away(replica));
        eligible
    }

    /// The replicas that would be eligible if they had not crashed.
    fn crashed_replicas(&self, eligible: &[BrokerId]) -> Vec<BrokerId> {
        if self.isr.len() >= self.required() {
            return Vec::new();
        }
        let before = self.before;
        let mut crashed = before.last_known_elr.clone();
        crashed.retain(|replica| {
            self.replicas.contains(replica) && !self.isr.contains(replica) && !eligible.contains(replica)
        });
        let Some((broker, loss)) = self.unclean else {
            return crashed;
        };
        let was_complete = before.isr.contains(&broker)
            || before.eligible_leader_replicas.contains(&broker)
            || crashed.contains(&broker);
        crashed.retain(|replica| *replica != broker);
        let stays = match loss {
            Loss::Process => true,
            // The partition waits for the only complete log.
            Loss::Directory => self.isr.is_empty() && eligible.is_empty() && crashed.is_empty(),
            Loss::Records => false,
        };
        crashed.extend((was_complete && stays).then_some(broker));
        crashed
    }

    fn elect(
        &self,
        image: &ClusterImage,
        eligible: &[BrokerId],
        may_lead: &impl Fn(BrokerId) -> bool,
    ) -> Elected {
        let has_records = |replica: BrokerId| {
            planted::is(Bug::UncleanElection)
                || self.isr.contains(&replica)
                || self.isr.is_empty() && eligible.contains(&replica)
        };
        let is_fit = |replica: &BrokerId| has_records(*replica) && may_lead(*replica);
        let safely = |leader: BrokerId| Elected {
            leader: Some(leader),
            may_lose_records: false,
        };
        let (racks, replicas) = (&self.ranking, self.replicas.iter().copied());
        let fit = replicas.clone().filter(is_fit);
        let connected = fit.clone().filter(|replica| !self.cut_off.contains(replica));
        let best = racks.best(image, connected, &self.removing);
        let is_better = |best: &BrokerId, leader: BrokerId| {
            Some(*best) == racks.preferred(image, &self.replicas, &self.removing)
                || !self.removing.contains(best) && racks.rank(image, *best) < racks.rank(image, leader)
        };
        let leader = match self.before.leader.filter(is_fit) {
            Some(leader) if self.election == Election::Preferred => {
                best.filter(|best| is_better(best, leader)).or(Some(leader))
            }
            leader => leader.or(best).or_else(|| racks.best(image, fit, &self.removing)),
        };
        if let Some(leader) = leader {
            return safely(leader);
        }
        if let Some(compared) = self.compared {
            return compared;
        }
        let leader = self.last_leader(eligible).filter(|last| may_lead(*last));
        let leader = leader.or_else(|| match self.election {
            Election::Unclean => {
                let crashed = self.before.last_known_elr.iter().filter(|_| self.compares_logs);
                let is_live = |replica: &BrokerId| self.replicas.contains(replica) && may_lead(*replica);
                let crashed = crashed.copied().find(is_live);
                crashed.or_else(|| racks.best(image, replicas.filter(is_live), &self.removing))
            }
            Election::Preferred | Election::Online => None,
        });
        Elected {
            leader,
            may_lose_records: true,
        }
    }

    /// The last known leader, if the ISR and the eligible replicas are empty and logs are not compared. The list is longer if
    /// the rollback of a broker has interrupted a comparison. Its last member was in sync for the longest time.
    fn last_leader(&self, eligible: &[BrokerId]) -> Option<BrokerId> {
        let last = self.before.last_known_elr.last().copied();
        let is_due = !self.compares_logs && self.isr.is_empty() && eligible.is_empty();
        last.filter(|last| is_due && self.replicas.contains(last))
    }

    /// Remembers the last leader from when the ISR becomes empty until a new leader is elected.
    fn last_known_leader(&self, leader: Option<BrokerId>) -> Vec<BrokerId> {
        if leader.is_some() {
            return Vec::new();
        }
        match self.before.leader {
            Some(last) if self.isr.is_empty() && self.replicas.contains(&last) => vec![last],
            _ => self.before.last_known_elr.clone(),
        }
    }

    /// The replicas' directories, or `None` if they stay as they are. New replicas get a directory; the
    /// others keep theirs.
    fn directories(&self, image: &ClusterImage, choice: &mut DirectoryChoice) -> Option<Vec<DirectoryId>> {
        let is_new = |replica: &BrokerId| !self.before.replicas.contains(replica);
        if !self.replicas.iter().any(is_new) {
            return None;
        }
        let directories = self.replicas.iter().map(|replica| {
            let present = self.before.directory_of(*replica);
            present.unwrap_or_else(|| choice.choose(image, *replica))
        });
        Some(directories.collect())
    }
}

#[cfg(test)]
#[path = "partition_change_tests.rs"]
mod tests;
