//! Bugs that can be switched on, to prove that the tests find them. Without the feature `planted-bugs` all of this
//! compiles away.

types::planted_bugs! {
    /// The simulation of the engine finds these.
    OF_ENGINE {
        /// A commit resolves before its sync.
        AcknowledgeBeforeSync,
        /// After a failed sync the log goes on, and the next one succeeds.
        SyncErrorRetried,
        /// A failed write-back is left to the sync, which hears nothing of it.
        WriteBackErrorIgnored,
        /// The directory entry of a new segment is not synced before its records count.
        DirectoryNotSyncedAfterRoll,
        /// Recovery believes batches whose CRC is wrong.
        CrcSkippedInRecovery,
        /// Bytes that were written to a segment before it was closed are not synced.
        ClosedSegmentNotSynced,
        /// The snapshot written at a roll has no producers in it.
        ProducersLostOnRoll,
        /// A compacted segment takes the place of its sources before it is on the disk.
        CompactionNotSynced,
        /// The recovery point that is written down is the end of the log.
        RecoveryPointAhead,
        /// The torn end of a segment stays behind the batches that are whole.
        TornTailKept,
        /// New leader epochs are not written with the commit.
        EpochsNotWritten,
        /// The marker of a clean stop outlives the start.
        CleanMarkerKept,
        /// A duplicate is answered although its first copy is not on the disk.
        DuplicateNotCommitted,
        /// A file of the journal is written over before a checkpoint freed it.
        JournalReusedBeforeCheckpoint,
        /// Replay brings back what was truncated.
        JournalResetIgnored,
        /// Replay takes an earlier journal's frames for its own.
        JournalIdentityNotChecked,
        /// A failed write of the journal counts as done.
        JournalErrorIgnored,
        /// A journaled batch is acknowledged although one before it is only in the page cache.
        JournalGapIgnored,
        /// A segment is written through the page cache during a direct write to it.
        WrittenBesideDirectWrite,
        /// A direct write begins its first block with zeros instead of the file's bytes.
        LastBlockNotRepeated,
        /// Two requests of a direct write both write the block that they share, one of them with zeros.
        SharedBlockWrittenTwice,
        /// Readers get the repeated bytes at the start of a direct write in place of its batches.
        RepeatedBlockServed,
        /// A closed segment keeps the zeros behind its batches, and its length is taken for data.
        ZerosKeptAtRoll,
        /// Memory drops a newer batch before an older one, and readers skip it.
        NewerBatchDroppedFirst,
        /// A checkpoint frees the journal without syncing segments.
        CheckpointWithoutSync,
        /// A checkpoint frees the frames that one shard no longer needs.
        ReplayFromOfOneShard,
        /// A journal on another disk takes frames before its log directory has the link to it.
        JournalLinkedLate,
        /// The link to a journal on another disk counts a checkpoint before the journal does.
        LinkAheadOfJournal,
        /// When a journal fails on a disk of its own, the records that the segments lack are dropped.
        FailedJournalNotRescued,
        /// No checkpoint follows one whose progress waits for the journal's disk.
        CheckpointWaitsForJournalDisk,
        /// The journal is voided before what was replayed is synced.
        ReplayNotSynced,
        /// The last stable offset is where the newest open transaction begins, not the oldest.
        LastStableFromNewest,
        /// A transaction counts as ended although its marker is not on all replicas.
        UnreplicatedMarkerCounts,
        /// A batch counts as a copy of one whose transaction has ended.
        DuplicateOfEndedTransaction,
        /// Producer snapshots do not say which transactions are open.
        OpenTransactionsNotInSnapshot,
        /// The entry of an aborted transaction is not synced with its marker.
        TransactionIndexNotSynced,
        /// A start believes the transaction indexes that a crash left.
        TransactionIndexNotRestored,
        /// A log that was cut keeps its entries of the markers that were cut off.
        TransactionIndexNotCut,
        /// Compaction takes what is not decided for committed.
        UndecidedCompacted,
        /// For compaction an aborted record takes the place of a committed one.
        AbortedRecordsMapped,
    }

    /// Each has a schedule in `engine/tests/journal/crashes/planted.rs`.
    OF_DISK_SCHEDULES {
        /// Old segments go before the entry of the new one is on the disk.
        RetentionBeforeDirectorySync,
        /// A write of the journal counts although one before it is on its way.
        JournalAcknowledgedOutOfOrder,
        /// The files of a journal are voided by their names, not the oldest first.
        JournalVoidedByName,
        /// The first shard that closes invalidates the journal of all.
        ClosedByFirstShard,
        /// A checkpoint ignores a shard that has joined the journal after it began.
        JoinedShardIgnored,
        /// The logs of all shards wait for the write slots that a blocked shard holds.
        BlockedShardKeepsSlots,
        /// Batches wait for room in a journal whose checkpoint waits for a blocked shard.
        BlockedShardFillsJournal,
        /// A start takes a journal that is missing on its own disk for an empty one.
        MissingJournalIgnored,
        /// A start replays an earlier copy of a journal that has its own disk.
        OutdatedJournalReplayed,
        /// The logs of a failed journal are synced although an fsync of their own disk has failed.
        RescuedAfterFailedSync,
        /// A replay relies on `syncfs` on a file system that ignores it.
        SyncfsTrusted,
        /// A start reads the producers from a snapshot behind what was synced before the journal's replay.
        SnapshotBehindReplay,
        /// A start does not sync a segment that has no batch behind the recovery point.
        TruncationNotSyncedAtStart,
        /// Compaction takes a marker before the batches of its transaction.
        MarkerBeforeBatches,
        /// A start throws a finished compaction away whose sources are gone.
        CompactionDiscarded,
        /// A reused segment keeps the old bytes behind its batches, and a start checks only their CRCs.
        FormerLifeKept,
        /// A start believes a receipt whose bytes have not reached the disk.
        ReceiptNotVerified,
        /// A receipt is written without the sync that the disk needs for the batches.
        ReceiptBeforeSync,
        /// A spare gets its new name before the file of the length is on the disk.
        ReuseBeginsBeforeSync,
        /// The file of the length is removed before the cut segment is on the disk.
        ReuseEndsBeforeSync,
        /// A sync of a reused segment lets the journal forget its receipts, and does not note the length.
        LengthNotNoted,
        /// A write to a reused segment that fills its last block leaves the old bytes right behind its batches.
        EndNotMarked,
        /// A start truncates a segment at the length of a reuse, although another broker has appended since.
        StaleLengthBelieved,
        /// A replay invalidates the journal that proves a loss, and stores no recovery point.
        LossForgotten,
        /// A replay skips the entries of a partition that is in another log directory.
        MovedEntriesDropped,
        /// Frames of the journal are erased before a frame on the disk tells a start to skip them.
        ErasedBeforeReplayFrom,
        /// The first write to a journal file that begins again may cover several of its old frames.
        RewoundWithLargeFrame,
        /// A journal without room to grow rewinds its only file, and the first write may cover several old
        /// frames.
        OnlyFileRewoundWithLargeFrame,
        /// A new log start counts as durable before its directory is synced.
        LogStartNotSynced,
        /// A start reads the producers from before a bad range, although a synced snapshot follows it.
        BadRangeReplayed,
    }

    /// Each has a schedule in `engine/tests/log_behaviour/transactions.rs`.
    OF_TRANSACTION_SCHEDULES {
        /// A transaction index is used although it differs from its checksums.
        TransactionIndexNotChecked,
        /// An abort marker in a range that no replica can read is not rebuilt.
        LostAbortNotRebuilt,
        /// A commit marker in a range that no replica can read is not rebuilt.
        LostCommitNotRebuilt,
        /// A range that recovery has skipped becomes readable, and the producers do not learn of its batches.
        SkippedRangeNotReplayed,
    }

    /// The scenario `faults` of clusters finds these.
    OF_CLUSTERS {
        /// A leader takes members out of the ISR for itself, without waiting for the controller.
        ShrinkWithoutAnswer,
        /// The high watermark waits for all members of the ISR but one.
        OneMemberNotCounted,
        /// A follower that went another way appends what the leader has behind it.
        DivergenceIgnored,
        /// A follower cuts its log at its high watermark instead of where the epochs part.
        TruncateByHighWatermark,
        /// Followers do not learn of producers' sequences.
        ProducersNotFollowed,
        /// acks=all is answered when the leader has it.
        AcknowledgedByLeaderAlone,
        /// acks=all is taken with fewer replicas than min.insync.replicas.
        MinInsyncIgnored,
        /// Consumers read up to the end of the log.
        ReadPastHighWatermark,
        /// A follower does not note the leader epochs of what it appends.
        EpochsNotFollowed,
        /// Any live replica is elected.
        UncleanElection,
        /// A new leader has no new epoch.
        LeaderEpochNotBumped,
        /// A controller writes although another one has taken over.
        FenceNotChecked,
        /// A producer that waited at a deposed leader is acknowledged by the commits of the next leader.
        DeposedAcknowledges,
    }

    /// Each has a schedule in `engine/src/replica/model/schedules.rs`.
    OF_REPLICA_SCHEDULES {
        /// A follower asks from the end of its log, not from the end of what is on its disk.
        FollowerNotDurable,
        /// A new leader takes all that it has for committed.
        HighWatermarkFromLogEnd,
        /// While the ISR grows, the high watermark waits for its old members only.
        PendingMembersNotCounted,
        /// Any fetch counts as the follower's, whatever its broker epoch.
        BrokerEpochNotChecked,
        /// A follower names its latest epoch to the leader, although it has no record of that epoch.
        EmptyEpochPresented,
        /// A follower reports the records of a stream as soon as it has appended them.
        ReportedBeforeSync,
        /// A leader counts the records that it has sent, not those that the follower has reported.
        SentCountsAsDurable,
        /// A follower appends a response of a stream that has ended.
        LateResponseUsed,
        /// A follower grants its window only once.
        WindowNotReopened,
    }

    /// Each has a schedule in `control/metadata/src/controller/tests/alter_partition.rs`.
    OF_CONTROLLER_SCHEDULES {
        /// A change of the ISR counts whatever state it began from.
        PartitionEpochNotChecked,
        /// A replica that was in sync in an earlier broker epoch may join the ISR.
        IsrEpochsNotChecked,
    }

    /// Each has a schedule in `control/metadata/src/controller/tests/log_comparison.rs`.
    OF_ELECTION_SCHEDULES {
        /// A log whose end recovery has truncated leads, although no second in-sync log confirms that end.
        TornLogTrusted,
        /// A later epoch makes a log the best one, although its replica was not in sync.
        OutOfSyncLogElected,
        /// The report of a loss leaves the leader epoch, so the fetches from before the loss still count.
        DamageKeepsLeaderEpoch,
        /// After a crash of all brokers, each leaves the ISR when it registers, as if the others had gone on.
        OutageEndsInTurn,
    }

    /// The scenario `damage` of clusters finds these.
    OF_DAMAGE {
        /// A log that opens shorter than it was stays in sync.
        ShortLogTrusted,
        /// After a crash of all replicas, the first log that is reported leads.
        FirstLogElected,
        /// A gap between two segments is taken for the result of compaction.
        GapsNotChecked,
        /// A replica keeps its quarantined ranges, and does not fetch them again.
        BadRangeNotRepaired,
        /// The leader epoch of a batch is not compared with the log's epochs.
        BatchEpochNotChecked,
        /// A slice of a segment is sent without a check of its base offsets.
        SentOffsetsNotChecked,
    }

    /// The scenario `damaged-offsets` of clusters is a schedule for these.
    OF_DAMAGED_OFFSETS {
        /// A coordinator replays batches without a check of their CRC.
        ReplayedCrcNotChecked,
        /// A gap between two segments of a compacted log counts as the work of compaction.
        LostSegmentTakenForCompaction,
        /// A coordinator skips a quarantined range although another replica has its records.
        RepairableRangeSkipped,
        /// Followers and coordinators wait for ever at a range that no replica can read.
        LostRangeNotGivenUp,
        /// A coordinator skips a lost range together with its transaction markers.
        LostMarkersNotReplayed,
        /// A follower asks its leader only for the first of its bad ranges.
        OnlyFirstRangeGivenUp,
        /// A bad range that is found after an abandoned repair waits for the next regular attempt.
        LaterRangeWaits,
    }

    /// The scenario `late-fetch` of clusters is a schedule for these.
    OF_LATE_FETCH {
        /// A leader counts the fetch of a follower that follows in an earlier epoch.
        OldEpochFetchAccepted,
    }

    /// The scenario `unanswered-join` of clusters is a schedule for these.
    OF_UNANSWERED_JOIN {
        /// A leader that opens its log again forgets that it has asked for a larger ISR.
        RequestedIsrForgotten,
    }

    /// The scenario `hung-election` of clusters is a schedule for these.
    OF_HUNG_ELECTION {
        /// A replica reports records for an election that it has not fsynced.
        UnsyncedEndReported,
    }

    /// The scenario `deposed-coordinator` of clusters is a schedule for these.
    OF_DEPOSED_COORDINATOR {
        /// A coordinator without a session rejects requests because of its own state.
        RefusedWithoutSession,
    }

    /// The scenario `predecessor` of clusters is a schedule for these.
    OF_PREDECESSOR {
        /// A broker that has not registered yet leads in the epoch of its previous process.
        LeadershipInherited,
    }

    /// The scenario `clocks` of clusters is a schedule for these.
    OF_CLOCKS {
        /// Data expires by the machine's clock alone.
        ExpiryByOwnClock,
        /// Records and group offsets get their timestamps from the machine's clock alone.
        TimestampByOwnClock,
        /// A jump of most clocks counts at once.
        ClockJumpBelieved,
        /// The controller tells the time before it has heard most brokers.
        MinorityTellsTime,
        /// Segments in object storage expire by the machine's clock alone.
        RemoteExpiryByOwnClock,
    }

    /// The scenario `absence` of clusters is a schedule for these.
    OF_ABSENCE {
        /// A follower continues its log although the leader has removed tombstones and markers behind its end.
        PurgeIgnored,
        /// A restart forgets that compaction has removed tombstones and markers.
        PurgeForgotten,
        /// Tombstones and markers expire while a replica copies the log.
        PurgeNotPostponed,
    }

    /// The scenario `last-copy` of clusters is a schedule for these.
    OF_LAST_COPY {
        /// A follower discards its log although the only other replica cannot read these records.
        LastCopyDiscarded,
    }

    /// The scenario `second-process` of clusters is a schedule for these.
    OF_SECOND_PROCESS {
        /// A process with a copy of a live broker's directory counts as its successor.
        CopyTakesLiveId,
        /// A process whose id a later one has taken goes on, and registers again.
        SupersededRegistersAgain,
        /// A broker starts on the directory of a superseded process.
        SupersededRestarts,
    }

    /// The scenario `blind-leader` of clusters is a schedule for these.
    OF_BLIND_LEADER {
        /// Heartbeats renew the session of a leader that has not read its deposal.
        UnreadDeposalIgnored,
    }

    /// The scenario `liveness` of clusters finds these.
    OF_LIVENESS {
        /// An impaired broker loses its leaderships, but stays in the ISR.
        ImpairedStaysInSync,
        /// With an external store, a broker replaces a controller that only it cannot reach.
        CampaignsAlone,
    }

    /// The scenario `leader-changes` of clusters is a schedule for these.
    OF_LEADER_CHANGES {
        /// An elected follower leads at once, although the old leader has records of `acks=1` that it lacks.
        TailNotTransferred,
        /// A hand-over elects the follower whose link has broken, although the partition needs only its leader.
        CutOffFollowerLeads,
    }

    /// The scenario `unreachable-controller` of clusters is a schedule for these.
    OF_UNREACHABLE_CONTROLLER {
        /// A controller keeps leading although brokers reach only the other voters.
        IsolatedControllerStays,
    }

    /// The scenario `may-stop` of clusters finds these.
    OF_MAY_STOP {
        /// The asked broker says from its own image whether a node may stop. It only checks that the other nodes answer.
        StopJudgedWithoutWrite,
    }

    /// The scenario `blind-broker` of clusters is a schedule for these.
    OF_BLIND_BROKER {
        /// A broker keeps a partition although it never learns that it is the leader.
        UnreadAppointmentIgnored,
        /// Heartbeats renew the session of a leader that has not received the deletion of its topic.
        UnreadDeletionIgnored,
    }

    /// The scenario `controller-copy` of clusters is a schedule for these.
    OF_CONTROLLER_COPY {
        /// A process campaigns although the registered process of its broker answers.
        CopyReplacesController,
    }

    /// The scenario `voter-copy` of clusters is a schedule for these.
    OF_VOTER_COPY {
        /// A process that has won the quorum's election decides itself whether the registered process of its broker has ended.
        CopyJudgesItself,
    }

    /// The scenario `outdated-copy` of clusters is a schedule for these.
    OF_OUTDATED_COPY {
        /// A directory counts as complete although it does not name the registered process.
        OutdatedCopyTrusted,
    }

    /// The scenario `wrong-address` of clusters is a schedule for these.
    OF_WRONG_ADDRESS {
        /// A broker does not check which broker its connection has reached.
        WrongBrokerKept,
    }

    /// The scenario `store-move` of clusters finds these.
    OF_STORE_MOVE {
        /// The controller continues to decide after it has ended the log.
        EndedLogIsLed,
        /// A late broker imports the ended log again, over the records of the next store.
        ImportReplacesLog,
        /// A broker that has not read the end of the log waits for the previous store.
        MoveNotSought,
    }

    /// The scenario `store-mistakes` of clusters finds these.
    OF_STORE_MISTAKES {
        /// Each broker writes the metadata to the store that it reaches at the agreed address.
        StoreKnownByAddress,
        /// A broker leads in its previous store, without asking whether the cluster has moved.
        LeadsWithoutAsking,
        /// Brokers switch to a store without reading the metadata back from it.
        CopyNotReadBack,
        /// A broker of a shared store stops without a copy of the metadata on its disk.
        ImageNotSaved,
    }

    /// The scenario `late-witness` of clusters is a schedule for these.
    OF_LATE_WITNESS {
        /// After a crash of all replicas, a log that no other one confirms leads within seconds.
        LateWitnessNotAwaited,
    }

    /// The scenario `slow-link` of clusters is a schedule for these.
    OF_SLOW_LINK {
        /// A follower's timeout ends a response whose bytes are still arriving.
        ArrivingResponseDropped,
    }

    /// The scenario `unequal-shards` of clusters is a schedule for these.
    OF_UNEQUAL_SHARDS {
        /// Each shard of a leader adds a batch to a response that is full.
        EachShardExceedsResponse,
    }

    /// The scenario `repair-retry` of clusters is a schedule for these.
    OF_REPAIR_RETRY {
        /// An abandoned repair is tried again only if its log is open.
        ClosedLogNotRepaired,
    }

    /// The scenario `lone-coordinator` of clusters is a schedule for these.
    OF_LONE_COORDINATOR {
        /// A coordinator serves the state that it has loaded before all in-sync replicas have it.
        UnreplicatedStateServed,
    }

    /// The scenario `absent-files` of clusters finds these.
    OF_ABSENT_FILES {
        /// An only replica whose folder is missing starts empty.
        AbsentFolderStartsEmpty,
        /// An only replica serves although some of its segments are missing.
        AbsentSegmentsIgnored,
    }

    /// The scenario `transactions` of clusters finds these.
    OF_TRANSACTIONS {
        /// A marker that a leader did not write is not sent again.
        MarkersNotRetried,
        /// Records are appended without asking the coordinator of their transaction.
        TransactionNotConfirmed,
        /// A marker is written a second time, after the next transaction has begun.
        MarkerWrittenTwice,
    }

    /// The scenario `groups` of clusters finds these.
    OF_GROUPS {
        /// A coordinator answers before its records are replicated.
        CoordinatorAnswersEarly,
    }

    /// The scenario `shares` of clusters finds these.
    OF_SHARE_GROUPS {
        /// A share group's member is told that it has accepted a record before that is stored.
        AcknowledgedBeforeStored,
    }

    /// The scenario `tiered` of clusters finds these.
    OF_TIERED {
        /// The local limits remove a segment that is not uploaded.
        DeletedBeforeUpload,
        /// A start takes the first local segment for the start of the whole log.
        LogStartFromFirstSegment,
        /// An upload has only the aborted transactions whose markers are in its own segment.
        LaterMarkersNotUploaded,
    }

    /// The scenario `mirror` of clusters finds these.
    OF_MIRROR_REPLICA {
        /// A mirror accepts the records of producers.
        MirrorTakesWrites,
    }

    /// The scenario `balance` of clusters finds these.
    OF_BALANCE {
        /// A reassignment removes replicas before the added ones are in sync.
        ReassignmentEndsEarly,
        /// A new topic gets replicas on a decommissioned broker.
        CordonedBrokerIsOpen,
    }

    /// The scenario `move-rate` of clusters finds these.
    OF_MOVE_RATE {
        /// The balancer's rate also charges the records that producers write during a move.
        GrowthCharged,
    }
}
