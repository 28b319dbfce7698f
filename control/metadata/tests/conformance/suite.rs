//! The contract of every backend, tested with one member and with two.

use std::time::Duration;

use metadata::image::MetadataPosition;
use metadata::record::Record;
use metadata::store::{AppendError, LeadError, LogBatch, MetaLog, ReadError};
use types::{BrokerId, ControllerEpoch, Offset};

use crate::test_store::{TestStore, batches, image, lead, records, replayed, see_controller, topic};

/// Long enough for several elections of a real store on a slow machine that sometimes hangs.
const SOON: Duration = Duration::from_secs(120);

async fn soon<F: Future>(future: F) -> F::Output {
    reactor::timeout(SOON, future).await.expect("in time")
}

/// The tests that need one member.
pub async fn one_member(test_store: &TestStore) {
    appends_are_read_in_order(test_store).await;
    a_start_finds_what_was_there(test_store).await;
    what_does_not_fit_is_refused(test_store).await;
    a_snapshot_stands_for_what_is_behind_it(test_store).await;
}

/// The tests that need two members.
pub async fn two_members(test_store: &TestStore) {
    assert!(test_store.members_max >= 2);
    a_member_sees_what_another_appends(test_store).await;
    a_deposed_controller_writes_nothing(test_store).await;
    one_of_many_leads(test_store).await;
    a_controller_that_resigns_makes_room(test_store).await;
}

async fn appends_are_read_in_order(test_store: &TestStore) {
    // Every broker builds its image from these reads. With another order it would see another cluster.
    let log = test_store.open(1).await;
    assert_eq!(log.end_offset(), Offset(0));
    let epoch = soon(log.lead(None)).await.expect("leads");
    assert!(epoch >= ControllerEpoch(1));
    assert_eq!(soon(see_controller(&log, 1)).await.epoch, epoch);
    let mut expected = Vec::new();
    for round in 0..20u64 {
        let before = log.end_offset();
        let waiting = {
            let log = log.clone();
            reactor::spawn(async move { log.wait_past(before).await })
        };
        let batch: Vec<Record> = (0..=round % 3).map(|number| topic(round * 10 + number)).collect();
        let appended = soon(log.append(epoch, &batch)).await.expect("appends");
        assert_eq!(appended.base_offset, before);
        assert_eq!(appended.last_offset, Offset(before.0 + batch.len() as i64 - 1));
        assert_eq!(log.end_offset(), appended.last_offset.next());
        assert!(soon(waiting).await.expect("no fault") > before);
        expected.extend(batch);
    }
    assert_eq!(records(&log).await, expected);
    let all = batches(&log).await;
    let mut next = Offset(0);
    for batch in &all {
        assert_eq!(batch.base_offset, next);
        assert_eq!(batch.epoch, epoch);
        next = batch.last_offset.next();
    }
    assert_eq!(next, log.end_offset());
    for from in 0..next.0 {
        let found: Vec<LogBatch> = log.read(Offset(from), 1).await.expect("reads");
        assert_eq!(found.len(), 1, "from {from}");
        assert!((found[0].base_offset.0..=found[0].last_offset.0).contains(&from));
    }
    assert!(log.read(next, 1).await.expect("reads").is_empty());
    assert!(matches!(
        log.read(next.next(), 1).await,
        Err(ReadError::PastEnd { .. })
    ));
}

async fn a_start_finds_what_was_there(test_store: &TestStore) {
    // A restart that lost an acknowledged append would lose topics. If it continued in the old epoch, the old
    // process could still write.
    let log = test_store.open(1).await;
    let before = records(&log).await;
    assert!(!before.is_empty());
    let first = lead(&log).await;
    soon(log.append(first, &[topic(500)])).await.expect("appends");
    drop(log);
    let log = test_store.open(1).await;
    let mut expected = before;
    expected.push(topic(500));
    assert_eq!(records(&log).await, expected);
    let second = lead(&log).await;
    assert!(second > first);
    let late = soon(log.append(first, &[topic(501)])).await;
    assert!(
        matches!(late, Err(AppendError::Fenced { own, .. }) if own == first),
        "{late:?}"
    );
    assert_eq!(records(&log).await, expected);
}

async fn what_does_not_fit_is_refused(test_store: &TestStore) {
    // The result must be certain, so that the controller can continue with the next decision.
    let log = test_store.open(1).await;
    let epoch = lead(&log).await;
    let end = log.end_offset();
    assert_eq!(soon(log.append(epoch, &[])).await, Err(AppendError::Empty));
    let large: Vec<Record> = (0..40_000).map(topic).collect();
    let refused = soon(log.append(epoch, &large)).await;
    assert!(
        matches!(refused, Err(AppendError::TooLarge { .. })),
        "{refused:?}"
    );
    let never = ControllerEpoch(epoch.0 + 7);
    assert!(matches!(
        soon(log.append(never, &[topic(1)])).await,
        Err(AppendError::Fenced { .. })
    ));
    assert_eq!(log.end_offset(), end);
    // nearly the maximum size
    let mut most: Vec<Record> = (0..12_000).map(|number| topic(1_000_000 + number)).collect();
    let appended = soon(log.append(epoch, &most)).await.expect("appends");
    let found = log.read(appended.base_offset, 1).await.expect("reads");
    assert_eq!(found[0].records, most);
    most.truncate(1);
    assert_eq!(found[0].records[..1], most);
}

async fn a_snapshot_stands_for_what_is_behind_it(test_store: &TestStore) {
    // Otherwise a start would replay every record since the cluster was created.
    let log = test_store.open(1).await;
    let epoch = lead(&log).await;
    for round in 0..3u64 {
        let appended = soon(log.append(epoch, &[topic(2000 + round)]))
            .await
            .expect("appends");
        let position = MetadataPosition {
            offset: appended.last_offset,
            epoch,
        };
        let mut all: Vec<Record> = (0..=round).map(|number| topic(2000 + number)).collect();
        // larger than a chunk of any store
        all.extend((0..40_000).map(|number| topic(10_000 + number)));
        let image = image(&all, position);
        let id = soon(log.write_snapshot(image.clone())).await.expect("snapshot");
        assert_eq!((id.end_offset, id.epoch), (appended.last_offset.next(), epoch));
        let snapshot = soon(log.snapshot()).await.expect("reads").expect("is there");
        assert_eq!(snapshot.id, id);
        assert_eq!(snapshot.records, image.to_records());
        assert_eq!(log.bytes_since_snapshot(), 0);
        soon(log.append(epoch, &[topic(3000 + round)]))
            .await
            .expect("appends");
        assert!(log.bytes_since_snapshot() > 0);
    }
    let start = log.start_offset();
    assert!(start > Offset(0));
    let behind = log.read(Offset(0), 1).await;
    assert!(
        matches!(behind, Err(ReadError::BehindLog { log_start, .. }) if log_start == start),
        "{behind:?}"
    );
    let before = replayed(&log).await;
    drop(log);
    let log = test_store.open(1).await;
    assert_eq!(replayed(&log).await, before);
    assert_eq!(before.last(), Some(&topic(3002)));
    let past = MetadataPosition {
        offset: log.end_offset(),
        epoch,
    };
    assert!(log.write_snapshot(image(&[], past)).await.is_err());
}

async fn a_member_sees_what_another_appends(test_store: &TestStore) {
    // A broker that misses a change would serve old metadata until the next one.
    let (leader, follower) = (test_store.open(1).await, test_store.open(2).await);
    let epoch = soon(test_store.lead(&leader, 1)).await;
    let seen = soon(see_controller(&follower, 1)).await;
    assert_eq!(seen.epoch, epoch);
    assert_eq!(seen.endpoint.port, 9001);
    let mut next = follower.end_offset();
    for number in 0..30 {
        let appended = soon(leader.append(epoch, &[topic(number), topic(number + 1)]))
            .await
            .expect("appends");
        while next <= appended.last_offset {
            let end = soon(follower.wait_past(next)).await.expect("no fault");
            let found = follower.read(next, usize::MAX).await.expect("reads");
            next = found.last().expect("more").last_offset.next();
            assert!(next <= end.max(follower.end_offset()));
        }
    }
    assert_eq!(batches(&follower).await, batches(&leader).await);
}

async fn a_deposed_controller_writes_nothing(test_store: &TestStore) {
    // Two controllers that both write would split the cluster.
    let (old, new) = (test_store.open(1).await, test_store.open(2).await);
    let first = soon(test_store.lead(&old, 1)).await;
    soon(old.append(first, &[topic(1)])).await.expect("appends");
    // a live controller is not replaced without a reason
    soon(see_controller(&new, 1)).await;
    match soon(new.lead(None)).await {
        Err(LeadError::Taken(leadership)) => assert_eq!(leadership.epoch, first),
        other => panic!("{other:?}"),
    }
    let stale = ControllerEpoch(first.0 - 1);
    assert!(matches!(
        soon(new.lead(Some(stale))).await,
        Err(LeadError::Taken(_))
    ));
    let second = if test_store.is_elected() {
        soon(test_store.lead(&new, 2)).await
    } else {
        soon(new.lead(Some(first))).await.expect("takes over")
    };
    assert!(second > first);
    let end = new.end_offset();
    let late = soon(old.append(first, &[topic(2)])).await;
    match late {
        // a controller that was silent for long has resigned, and may not know its successor yet
        Err(AppendError::Fenced { own, current }) if test_store.is_elected() => {
            assert!(own == first && (first..=second).contains(&current));
        }
        Err(AppendError::Fenced { own, current }) => assert_eq!((own, current), (first, second)),
        other => panic!("{other:?}"),
    }
    assert_eq!(new.end_offset(), end);
    soon(new.append(second, &[topic(3)])).await.expect("appends");
    assert_eq!(soon(see_controller(&old, 2)).await.epoch, second);
    soon(old.wait_past(end)).await.expect("no fault");
    assert_eq!(batches(&old).await, batches(&new).await);
    assert_eq!(records(&new).await.last(), Some(&topic(3)));
}

async fn one_of_many_leads(test_store: &TestStore) {
    // All standbys suspect a dead controller at the same moment.
    let mut logs = Vec::new();
    for id in 1..=test_store.members_max.min(5) {
        logs.push(test_store.open(id as i32).await);
    }
    for round in 0..5u64 {
        let predecessor = loop {
            // wait until all know the same one
            let known: Vec<_> = logs
                .iter()
                .map(|log| log.controller().map(|found| found.epoch))
                .collect();
            match known.iter().all(|epoch| *epoch == known[0]) {
                true => break known[0],
                false => reactor::sleep(Duration::from_millis(5)).await,
            }
        };
        let mut standbys: Vec<MetaLog> = logs.clone();
        if test_store.is_elected()
            && let Some(dead) = logs[0].controller().map(|known| known.controller.0)
        {
            standbys.remove(dead as usize - 1);
            test_store.silence(Some(dead));
            // let the messages that it sent before arrive
            reactor::sleep(Duration::from_millis(5)).await;
        }
        let attempts: Vec<_> = standbys
            .iter()
            .map(|log| {
                let log = log.clone();
                reactor::spawn(async move { log.lead(predecessor).await })
            })
            .collect();
        let mut winners = Vec::new();
        for (log, attempt) in standbys.iter().zip(attempts) {
            match soon(attempt).await {
                Ok(epoch) => winners.push((log, epoch)),
                Err(LeadError::Taken(_) | LeadError::Unavailable(_)) => {}
                Err(LeadError::Append(error)) => panic!("{error}"),
            }
        }
        test_store.silence(None);
        // A winner may have begun another epoch after somebody else's. Only the one with the highest epoch
        // leads.
        let (log, epoch) = winners
            .iter()
            .max_by_key(|(_, epoch)| *epoch)
            .expect("somebody leads");
        let appended = soon(log.append(*epoch, &[topic(round)])).await.expect("appends");
        for (other, lost) in winners.iter().filter(|(_, other)| other != epoch) {
            let refused = soon(other.append(*lost, &[topic(999)])).await;
            assert!(matches!(refused, Err(AppendError::Fenced { .. })), "{refused:?}");
        }
        for log in &logs {
            soon(log.wait_past(appended.last_offset)).await.expect("no fault");
        }
    }
    assert!(!records(&logs[0]).await.contains(&topic(999)));
}

async fn a_controller_that_resigns_makes_room(test_store: &TestStore) {
    // A controlled shutdown must not cost the time that it takes to detect a dead controller.
    let (leaving, other) = (test_store.open(1).await, test_store.open(2).await);
    let epoch = soon(test_store.lead(&leaving, 1)).await;
    soon(see_controller(&other, 1)).await;
    soon(leaving.resign(epoch)).await;
    assert!(matches!(
        soon(leaving.append(epoch, &[topic(9)])).await,
        Err(AppendError::Fenced { .. })
    ));
    while other
        .controller()
        .is_some_and(|found| found.controller == BrokerId(1))
    {
        let seen = other.controller();
        soon(other.controller_changed(seen.as_ref())).await;
    }
    let next = soon(test_store.lead(&other, 2)).await;
    assert!(next > epoch);
    soon(other.append(next, &[topic(10)])).await.expect("appends");
}
