//! Planted bugs whose losses need an order of events that the simulation rarely or never draws.

use engine::planted::{Bug, assert_fails_with};

use super::{deletion, handled, interrupted, losses, replay};
use crate::disks::{failed_disk, own_disk};
use crate::{reuse, shards};

#[test]
fn each_planted_bug_fails_its_schedule() {
    for bug in Bug::OF_DISK_SCHEDULES {
        let (schedule, loss): (fn(), _) = match bug {
            Bug::RetentionBeforeDirectorySync => (
                interrupted::retention_leaves_a_segment_that_tells_the_next_offset,
                "offsets are assigned twice",
            ),
            Bug::JournalAcknowledgedOutOfOrder => (
                interrupted::a_batch_is_not_acknowledged_before_the_journal_has_the_earlier_ones,
                "acknowledged records are lost",
            ),
            Bug::ClosedByFirstShard => (
                shards::the_journal_serves_its_last_shard_and_closes_with_it,
                "a commit waits for another shard",
            ),
            Bug::JoinedShardIgnored => (
                shards::a_shard_that_joins_during_a_checkpoint_keeps_its_frames,
                "acknowledged records are lost",
            ),
            Bug::BlockedShardKeepsSlots | Bug::BlockedShardFillsJournal => (
                shards::a_blocked_shard_stops_no_commit_of_another,
                "a commit waits for another shard",
            ),
            Bug::MissingJournalIgnored | Bug::OutdatedJournalReplayed => (
                own_disk::a_start_refuses_a_journal_that_is_not_the_last_one,
                "acknowledged records are lost",
            ),
            Bug::RescuedAfterFailedSync => (
                failed_disk::nothing_is_synced_again_after_a_failed_fsync_of_the_logs,
                "a failed fsync is retried",
            ),
            Bug::JournalVoidedByName => (
                interrupted::a_replay_cut_off_anywhere_brings_nothing_back_that_was_cut,
                "truncated records are replayed",
            ),
            Bug::SyncfsTrusted => (
                interrupted::a_replay_syncs_each_file_where_syncfs_does_nothing,
                "acknowledged records are lost",
            ),
            Bug::SnapshotBehindReplay => (
                replay::a_snapshot_that_power_left_hides_no_abort_marker,
                "an aborted transaction counts as committed",
            ),
            Bug::TruncationNotSyncedAtStart => (
                interrupted::a_start_syncs_the_length_of_a_segment_without_new_batches,
                "truncated records can come back",
            ),
            Bug::MarkerBeforeBatches => (
                interrupted::compaction_keeps_a_marker_as_long_as_its_batches,
                "a committed transaction has no end",
            ),
            Bug::CompactionDiscarded => (
                interrupted::a_compaction_cut_off_anywhere_keeps_the_last_record_of_each_key,
                "acknowledged records are lost",
            ),
            Bug::FormerLifeKept | Bug::ReuseBeginsBeforeSync | Bug::ReuseEndsBeforeSync => (
                reuse::a_start_finds_all_that_was_acknowledged_and_nothing_of_the_deleted_segment,
                "bytes of a deleted segment are served",
            ),
            Bug::ReceiptBeforeSync | Bug::LengthNotNoted => (
                reuse::a_start_finds_all_that_was_acknowledged_and_nothing_of_the_deleted_segment,
                "acknowledged records are lost",
            ),
            Bug::ReceiptNotVerified => (
                reuse::a_receipt_does_not_count_for_a_torn_write,
                "bytes of a deleted segment are served",
            ),
            Bug::EndNotMarked => (
                handled::a_copy_whose_segment_is_older_than_its_other_files_has_no_old_batch,
                "bytes of a deleted segment are served",
            ),
            Bug::StaleLengthBelieved => (
                handled::a_stale_length_truncates_nothing_that_kafka_has_appended,
                "acknowledged records are lost",
            ),
            Bug::MovedEntriesDropped => (
                handled::a_moved_folder_gets_the_records_of_its_old_journal,
                "acknowledged records are lost",
            ),
            Bug::LossForgotten => (losses::the_recovery_point_keeps_a_loss, "a loss is forgotten"),
            Bug::ErasedBeforeReplayFrom => (
                deletion::an_erasure_cut_off_anywhere_brings_nothing_back,
                "truncated records are replayed",
            ),
            Bug::RewoundWithLargeFrame => (
                deletion::a_torn_write_to_a_rewound_file_brings_nothing_back,
                "truncated records are replayed",
            ),
            Bug::OnlyFileRewoundWithLargeFrame => (
                deletion::a_torn_write_to_the_only_file_brings_nothing_back,
                "truncated records are replayed",
            ),
            Bug::LogStartNotSynced => (
                deletion::a_synced_log_start_survives_a_power_cut,
                "deleted records come back",
            ),
            Bug::BadRangeReplayed => (
                replay::a_start_keeps_the_outcomes_of_markers_in_a_bad_range,
                "a transaction has lost its outcome",
            ),
            _ => panic!("{bug:?} has no schedule"),
        };
        assert_fails_with(*bug, schedule, loss);
    }
}
