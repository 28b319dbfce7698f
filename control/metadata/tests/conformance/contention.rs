//! Members that depose each other all the time. Every answer that they got must be true.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use metadata::image::MetadataPosition;
use metadata::record::Record;
use metadata::store::{AppendError, LeadError, LogBatch, MetaLog};
use types::{ControllerEpoch, Offset};

use crate::test_store::{TestStore, batches, image, topic};

/// The number of the judge's record.
const JUDGES: u64 = 0;

/// Minimum number of epochs. With fewer, no controller was deposed while it was appending.
const EPOCHS_MIN: usize = 3;

/// The answers that the members got.
#[derive(Default)]
struct Told {
    /// Offset and epoch, by the number of the record.
    appended: BTreeMap<u64, (Offset, ControllerEpoch)>,
    refused: Vec<u64>,
    /// The member that was told that it leads, by epoch. With elections, a member may be told twice.
    epochs: BTreeMap<ControllerEpoch, usize>,
    next: u64,
}

impl Told {
    /// Whether there are enough answers to check.
    fn is_enough(&self, rounds: usize) -> bool {
        self.epochs.len() >= EPOCHS_MIN && self.appended.len() >= rounds / 3
    }
}

/// Each of `members` leads and appends for at least `rounds` rounds, and until enough was appended. Then
/// every answer is compared with the log.
pub async fn duel(test_store: &TestStore, members: i32, rounds: usize, with_snapshots: bool) {
    let told = Rc::new(RefCell::new(Told::default()));
    let mut logs = Vec::new();
    for id in 1..=members {
        logs.push(test_store.open(id).await);
    }
    let tasks: Vec<_> = logs
        .iter()
        .enumerate()
        .map(|(member, log)| {
            let fighter = Fighter {
                log: log.clone(),
                member,
                is_elected: test_store.is_elected(),
                told: Rc::clone(&told),
            };
            reactor::spawn(fighter.fight(rounds, with_snapshots))
        })
        .collect();
    while test_store.is_elected() && !tasks.iter().all(reactor::Task::is_finished) {
        depose_somebody(test_store, &logs[0]).await;
    }
    for task in tasks {
        task.await;
    }
    let (judge, id) = if test_store.is_elected() {
        (logs[0].clone(), 1)
    } else {
        (test_store.open(members + 1).await, members + 1)
    };
    // its own epoch: no record of earlier epochs can follow
    let mut epoch = test_store.lead(&judge, id).await;
    // A member that was isolated for a while may believe that it still leads. An append shows it.
    while test_store.is_elected() && judge.append(epoch, &[topic(JUDGES)]).await.is_err() {
        epoch = test_store.lead(&judge, id).await;
    }
    let told = told.take();
    let all = batches(&judge).await;
    if test_store.is_elected() {
        each_has_the_same(&logs, &all).await;
    }
    let start = judge.start_offset();
    let mut next = all.first().map_or(start, |first| first.base_offset);
    let mut last_epoch = ControllerEpoch(0);
    let mut found: BTreeMap<u64, (Offset, ControllerEpoch)> = BTreeMap::new();
    for batch in &all {
        assert_eq!(batch.base_offset, next, "a gap");
        assert!(batch.epoch >= last_epoch, "an epoch came back");
        (next, last_epoch) = (batch.last_offset.next(), batch.epoch);
        let records = batch.records.iter().enumerate();
        for (index, record) in records.filter(|(_, record)| number(record) != JUDGES) {
            let offset = Offset(batch.base_offset.0 + index as i64);
            let twice = found.insert(number(record), (offset, batch.epoch));
            assert_eq!(twice, None, "appended twice");
        }
    }
    for (number, test_store) in &told.appended {
        if test_store.0 >= start {
            assert_eq!(
                found.get(number),
                Some(test_store),
                "record {number} was acknowledged; the log begins at {start}, with {:?}, and ends at {next}",
                all.first()
            );
        }
    }
    for number in &told.refused {
        assert_eq!(found.get(number), None, "record {number} was refused");
    }
}

/// Isolates the controller for a while: sometimes too shortly to be noticed, sometimes longer.
async fn depose_somebody(test_store: &TestStore, log: &MetaLog) {
    let ms = |below: u64| Duration::from_millis(reactor::random_u64() % below);
    reactor::sleep(ms(60)).await;
    test_store.silence(log.controller().map(|known| known.controller.0));
    reactor::sleep(ms(300)).await;
    test_store.silence(None);
}

/// If each member has its own log, compares the common part of the logs.
async fn each_has_the_same(logs: &[MetaLog], judged: &[LogBatch]) {
    let Some(last) = judged.last() else { return };
    for log in logs {
        while log.end_offset() <= last.last_offset {
            log.wait_past(log.end_offset()).await.expect("no fault");
        }
        let own = batches(log).await;
        let common = |of: &[LogBatch], start: Offset| -> Vec<LogBatch> {
            let is_common =
                |batch: &&LogBatch| batch.base_offset >= start && batch.last_offset <= last.last_offset;
            of.iter().filter(is_common).cloned().collect()
        };
        let start = own[0].base_offset.max(judged[0].base_offset);
        assert_eq!(common(&own, start), common(judged, start));
    }
}

struct Fighter {
    log: MetaLog,
    member: usize,
    is_elected: bool,
    told: Rc<RefCell<Told>>,
}

impl Fighter {
    async fn fight(self, rounds: usize, with_snapshots: bool) {
        let mut round = 0;
        // Continue beyond `rounds` if needed: the others may not have missed an isolated member yet, or a
        // slow disk may have written little.
        while round < rounds || !self.told.borrow().is_enough(rounds) {
            round += 1;
            let predecessor = self.log.controller().map(|leadership| leadership.epoch);
            match self.log.lead(predecessor).await {
                Ok(epoch) => {
                    let before = self.told.borrow_mut().epochs.insert(epoch, self.member);
                    let is_own = self.is_elected && before == Some(self.member);
                    assert!(before.is_none() || is_own, "an epoch had two controllers");
                    self.append_some(epoch, with_snapshots).await;
                }
                Err(LeadError::Taken(_) | LeadError::Unavailable(_)) => {
                    reactor::sleep(Duration::from_micros(reactor::random_u64() % 3000)).await;
                }
                Err(LeadError::Append(error)) => panic!("{error}"),
            }
        }
    }

    async fn append_some(&self, epoch: ControllerEpoch, with_snapshots: bool) {
        for _ in 0..reactor::random_u64() % 8 + 1 {
            let number = {
                let mut told = self.told.borrow_mut();
                told.next += 1;
                told.next
            };
            match self.log.append(epoch, &[topic(number)]).await {
                Ok(appended) => {
                    self.told
                        .borrow_mut()
                        .appended
                        .insert(number, (appended.base_offset, epoch));
                    if with_snapshots && number % 16 == 0 {
                        let position = MetadataPosition {
                            offset: appended.last_offset,
                            epoch,
                        };
                        let _ = self.log.write_snapshot(image(&[], position)).await;
                    }
                }
                Err(AppendError::Fenced { own, current }) => {
                    assert!(current >= own);
                    self.told.borrow_mut().refused.push(number);
                    return;
                }
                // The store had no space. The next batch is a different one.
                Err(AppendError::Denied(_)) => self.told.borrow_mut().refused.push(number),
                // The result of the append is unknown. This happens only if a snapshot is taken during an
                // election, as in this test.
                Err(AppendError::Fault(_)) if self.is_elected && with_snapshots => return,
                Err(error) => panic!("{error}"),
            }
        }
    }
}

fn number(record: &Record) -> u64 {
    let Record::Topic(topic) = record else {
        panic!("{record:?}")
    };
    topic
        .name
        .strip_prefix("topic-")
        .and_then(|digits| digits.parse().ok())
        .expect("ours")
}
