//! Bugs that can be switched on, to prove that the simulation finds them. Without the feature `planted-bugs`
//! this code is compiled out.

types::planted_bugs! {
    /// The schedules in `sim/regressions.rs` find these.
    OF_QUORUM {
        /// A vote is granted before it is on disk.
        VoteNotPersisted,
        /// The leader counts its own log before it is synced.
        LeaderCountsUnsynced,
        /// A follower sends the next Fetch, which acknowledges records, before it has synced them.
        FollowerAcksUnsynced,
        /// A leader commits an earlier epoch's records because a majority has them (Raft, section 5.4.2).
        CommitsOlderEpoch,
        /// Every answer to a vote request counts as a vote (openraft 0.10.0-alpha.2).
        UngrantedVoteCounts,
        /// A candidate with a shorter log gets a vote.
        LogNotCompared,
        /// A second candidate of the same epoch gets a vote, too.
        VotesTwice,
        /// A leader sends records without comparing the logs before them.
        DivergenceIgnored,
        /// After a restart a leader continues in the epoch whose unsynced records it lost.
        LeadsAfterRestart,
        /// A follower takes over the leader's high watermark even beyond the end of its own log.
        HighWatermarkPastEnd,
        /// After a snapshot is installed, the voters of the old log stay in force (openraft #1808).
        VotersSurviveSnapshot,
        /// Voters stay in force after their record was truncated.
        VotersSurviveTruncation,
        /// A change of the voters begins before the last one is committed.
        OverlappingChanges,
        /// A change of the voters begins before the leader has committed a record in its epoch (Ongaro, 2015).
        ChangeBeforeFirstCommit,
        /// A Fetch of an earlier epoch counts as an acknowledgement.
        StaleFetchCounts,
        /// Voters with empty disks found a cluster as soon as they are a majority.
        FoundsWithMajority,
        /// Founders do not wait for messages of a cluster that they may have belonged to.
        FoundsAtOnce,
        /// A replica adopts the epoch of a node that has a new disk and is no longer a voter of this log.
        OtherReplicaBelieved,
        /// A voter that lost its disk votes as if its log were complete.
        NewcomerVotes,
        /// A voter's new directory replaces its former one in a single change.
        VoteReturnedAtOnce,
        /// A replica follows a log that was founded after its own.
        YoungerLogFollowed,
    }
    /// `store/kraft/tests/history.rs` finds these.
    OF_HOST {
        /// A leader takes a batch with the same offset and epoch for its own.
        LastBatchNotCompared,
    }
    /// The scenario `controllers` of the simulation of clusters finds these.
    OF_CONTROLLERS {
        /// The id of a log depends only on the founders' directories, and a restart forgets which records were committed. Each of the
        /// two rules alone protects a broker from controllers that were formatted again.
        FormattedLogFollowed,
        /// A restart forgets which records were committed.
        CommitsForgotten,
    }
}
