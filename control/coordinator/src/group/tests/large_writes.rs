//! Writes that do not fit into one batch, and writes that no client repeats.

use types::{ErrorCode, Offset};

use super::TestHost;
use super::consumers::Consumer;
use super::host::Commits;
use crate::group::*;
use crate::*;

/// With this id, 50 records fill a megabyte.
fn long_id() -> String {
    "g".repeat(20_000)
}

impl TestHost {
    fn with_large_group(offset_count: i32) -> TestHost {
        let mut host = TestHost::new();
        host.commit_partitions(&long_id(), "orders", offset_count);
        assert_eq!(host.offset_count(), offset_count as usize);
        host
    }

    fn offset_count(&self) -> usize {
        self.coordinator.committed_offsets().count()
    }

    fn delete_large_group(&mut self) -> Token {
        self.ask(Request::DeleteGroup(DeleteGroup(long_id())))
    }

    fn deletion_error(&self, token: Token) -> ErrorCode {
        match self.answer(token) {
            Some(Response::DeleteGroup(result)) => result.error_code,
            other => panic!("{other:?}"),
        }
    }

    fn assert_small_appends_after(&self, skipped: usize) {
        for (.., records) in &self.log[skipped..] {
            assert!(records.iter().map(EncodedRecord::size_bytes).sum::<usize>() < 1_000_000);
        }
    }
}

/// Breaks in production: a large group never expires, and cannot be deleted.
#[test]
fn tombstones_have_a_bound_in_bytes() {
    let deletions: [fn(&mut TestHost); 3] = [
        |host| {
            host.now_ms += 8 * 86_400_000;
            host.handle(Event::Tick);
        },
        |host| host.delete_topic("orders"),
        |host| {
            let token = host.delete_large_group();
            assert_eq!(host.deletion_error(token), ErrorCode::None);
        },
    ];
    for delete in deletions {
        for offset_count in [60, 600] {
            let mut host = TestHost::with_large_group(offset_count);
            delete(&mut host);
            host.assert_small_appends_after(1);
            assert_eq!(host.offset_count(), 0);
            host.restart();
            assert!(host.coordinator.group_counts().is_empty());
        }
    }
}

/// Breaks in production: DeleteGroups succeeds although offsets are left, or the group stays dead for ever.
#[test]
fn an_interrupted_deletion_can_be_repeated() {
    let mut host = TestHost::with_large_group(200);
    host.commits_later();
    let failed = host.delete_large_group();
    host.commit();
    let meanwhile = host.commit_partitions(&long_id(), "orders", 1);
    assert_eq!(host.committed(meanwhile), ErrorCode::CoordinatorNotAvailable);
    host.fail_append(AppendFailure::NotEnoughReplicas);
    assert_eq!(host.deletion_error(failed), ErrorCode::CoordinatorNotAvailable);
    assert_eq!(host.coordinator.group_counts(), [("Empty", 1)].into());

    let moved = host.delete_large_group();
    host.coordinator.unload();
    host.perform();
    assert_eq!(host.deletion_error(moved), ErrorCode::NotCoordinator);
    host.restart();

    let late = host.delete_large_group();
    let ticket = host.log.last().unwrap().0;
    host.handle(Event::CommitTimedOut { ticket });
    assert_eq!(host.deletion_error(late), ErrorCode::CoordinatorNotAvailable);
    host.commits = Commits::AtOnce;
    host.commit();
    assert_eq!(host.offset_count(), 0);
    assert!(host.coordinator.group_counts().is_empty());
}

/// Breaks in production: a topic that is created again inherits old offsets, or loses a new one.
#[test]
fn failed_tombstones_are_repeated_and_spare_later_commits() {
    let mut host = TestHost::new();
    host.commits_later();
    host.commit_partitions("g", "orders", 3);
    host.delete_topic("orders");
    host.fail_append(AppendFailure::NotEnoughReplicas);
    host.commit();
    host.advance(1_000);
    host.fail_append(AppendFailure::NotEnoughReplicas);
    host.commit_offset("", -1, 7);
    for _ in 0..2 {
        host.advance(1_000);
        host.commit();
    }
    host.restart();
    let left = Vec::from_iter(host.coordinator.committed_offsets());
    assert_eq!(left, [("g", "orders", 0, Offset(7))]);
}

/// Breaks in production: a consumer of a topic that was created again skips records, also after an aborted transaction.
#[test]
fn an_offset_whose_tombstone_has_failed_is_neither_served_nor_kept() {
    let mut host = TestHost::new();
    host.commit_offset("", -1, 1_000);
    host.commits_later();
    host.delete_topic("orders");
    host.fail_append(AppendFailure::NotEnoughReplicas);
    assert_eq!((host.fetched(), host.coordinator.commits().count()), (-1, 0));
    host.commit_in_transaction(5, -1, 7);
    host.commit();
    host.advance(1_000);
    host.commit();
    assert_eq!(host.offset_count(), 0);
}

/// Breaks in production: members that die together are never removed, because their tombstones exceed every batch.
#[test]
fn sessions_that_expire_together_take_several_batches() {
    for member_count in [20, 200] {
        let mut host = TestHost::with_orders(1);
        host.checks_invariants = false;
        for n in 0..member_count {
            host.beat(&mut Consumer::new(&format!("{n}{}", long_id())));
        }
        host.advance(50_000);
        host.assert_small_appends_after(0);
        assert!(host.described_consumers().members.is_empty());
    }
}

/// Breaks in production: small requests with a long group id fill the memory.
#[test]
fn a_commit_is_one_batch_or_none() {
    let mut host = TestHost::new();
    host.commits_later();
    let too_large = host.commit_partitions(&long_id(), "orders", 1_000);
    assert_eq!(host.committed(too_large), ErrorCode::UnknownServerError);
    let tokens = [(); 5].map(|()| host.commit_partitions(&long_id(), "orders", 700));
    assert_eq!(host.committed(tokens[4]), ErrorCode::CoordinatorNotAvailable);
    assert_eq!(host.log.len(), 4);
    host.commit();
    assert_eq!(host.committed(tokens[3]), ErrorCode::None);
    assert_eq!(host.coordinator.out.appends.size_bytes(), 0);
}
