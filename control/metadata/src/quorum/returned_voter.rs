//! Gives a voter that returns with another directory its vote back.
//!
//! That takes two changes of the voters, and the log keeps the state between them, so any leader can make the second one:
//!
//! 1. The voter's directory becomes [`DirectoryId::LOST`], which no replica has. Only the other voters can commit this.
//! 2. It becomes the new directory.
//!
//! Each step only removes or only adds majorities, so those of consecutive sets have a voter in common. Timeline of the loss with a single
//! step: the leader and the new disk commit records. The machine restarts with its old disk, which elects the third voter, and neither of
//! them has those records. Nor can a majority of new disks take over: it cannot commit the first step.

use reactor::Instant;
use types::{BrokerId, DirectoryId};

use super::core::Core;
use super::planted::{self, Bug};
use super::replica::ReplicaKey;
use super::role::Role;
use super::voters::Voter;

impl Core {
    /// The replica has sent a Fetch. Takes the next step if it has a voter's id, but does not count for that voter.
    pub(super) fn return_vote(&mut self, now: Instant, id: BrokerId) {
        let Role::Leader(leading) = &self.role else {
            return;
        };
        let (Some(voter), Some(progress)) = (self.voters().get(id), leading.replicas.get(&id)) else {
            return;
        };
        if progress.counts_for(&voter.key) || !progress.key.has_directory() {
            return;
        }
        // Two processes with one id take turns, and a leader that has lost its majority does not know it yet.
        let settled_at = progress.directory_since + self.timers.fetch;
        let is_settled = self.majority_fetched(now).is_some_and(|time| time >= settled_at);
        if !is_settled || progress.durable < self.high_watermark || self.is_ready_for_change().is_err() {
            return;
        }
        let directory = if voter.key.directory == DirectoryId::LOST || planted::is(Bug::VoteReturnedAtOnce) {
            tracing::info!(voter = %progress.key, "a voter with a new disk has caught up, and gets its vote back");
            progress.key.directory
        } else {
            DirectoryId::LOST
        };
        let voters = self.voters().with(Voter {
            key: ReplicaKey::new(id, directory),
            endpoint: voter.endpoint.clone(),
        });
        self.append_voters(now, voters);
    }
}
