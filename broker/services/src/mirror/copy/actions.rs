//! Passes responses to the rules of a partition, and carries out their actions.
//!
//! Nothing here makes the fetcher wait. Whatever takes time runs in a task of its own, and the partition leaves the session meanwhile.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, BytesMut};
use mirror::Problem;
use mirror::copy::{Action, MirrorLog, Response, SourceRequest, problems, stop_problem};
use shard::partition::Partition;
use shard::replication::mirror::start_empty_at;
use types::Offset;

use super::append;
use super::entry::Entry;
use super::log::{self, OpenLog};
use super::requests::{self, ControllerChange};

/// An operation on the log that must end before the rules can finish with a response.
#[derive(Clone, Copy)]
enum Step {
    OpenLog,
    StartEmptyAt(Offset),
}

/// The shard rejects earlier attempts to open a log that has failed.
const OPEN_AGAIN_AFTER: Duration = Duration::from_secs(5);

/// Passes a response to the rules. `records` are those of a fetch.
pub(super) fn deliver(entry: &Rc<Entry>, response: Response, mut records: BytesMut) {
    let opened = entry.shard().partitions.opened(&entry.key);
    let Some(step) = decide(entry, response, &mut records, opened.as_ref()) else {
        return;
    };
    let held = (entry.mark_busy(), entry.link.worker.charge(records.len()));
    let (entry, turn) = (entry.clone(), entry.turn());
    reactor::spawn(async move {
        if let Err(problem) = finish(&entry, turn, response, records, step).await {
            fail(&entry, problem);
        }
        drop(held);
    })
    .detach();
}

/// The partition pauses.
pub(super) fn fail(entry: &Rc<Entry>, problem: impl Into<Arc<Problem>>) {
    entry.with(|copy| copy.handle_failure(reactor::now(), problem));
    execute(entry);
}

/// Carries out the actions after an event without records.
pub(super) fn execute(entry: &Rc<Entry>) {
    execute_with(entry, &mut BytesMut::new(), None);
}

async fn finish(
    entry: &Rc<Entry>,
    turn: u64,
    response: Response,
    mut records: BytesMut,
    first: Step,
) -> Result<(), Problem> {
    let partition = log::open(entry).await?;
    let mut next = Some(first);
    while let Some(step) = next.filter(|_| entry.turn() == turn) {
        match step {
            Step::OpenLog => log::read_last_timestamp(entry, &partition).await,
            Step::StartEmptyAt(start) => {
                let started = start_empty_at(entry.shard(), &partition, entry.role.epoch, start).await;
                started.map_err(|error| {
                    problems::local(&format!("cannot start its log at offset {start}: {error}"))
                })?;
                entry.with(|copy| copy.handle_log(log::facts(&partition)));
            }
        }
        // The next fetch brings the records again if the partition has got another leader meanwhile.
        if entry.turn() == turn {
            next = decide(entry, response, &mut records, Some(&partition));
        }
    }
    Ok(())
}

fn decide(
    entry: &Rc<Entry>,
    response: Response,
    records: &mut BytesMut,
    partition: Option<&Rc<Partition>>,
) -> Option<Step> {
    if let Some(partition) = partition {
        if !partition.copies_in(entry.role.epoch) {
            fail(entry, append::superseded());
            return None;
        }
        // An earlier entry of the partition may have started its log anew.
        if partition.log.end_offset() != entry.with(|copy| copy.end()) {
            entry.with(|copy| copy.handle_log(log::facts(partition)));
            fail(entry, problems::local("has found another end of its log"));
            return None;
        }
    }
    let log = partition.map(|partition| OpenLog(partition));
    let log = log.as_ref().map(|log| log as &dyn MirrorLog);
    match entry.with(|copy| copy.handle_response(reactor::now(), response, records, log)) {
        Ok(()) => execute_with(entry, records, partition),
        Err(_) => Some(Step::OpenLog),
    }
}

/// The rules append only if they were given the log.
fn execute_with(
    entry: &Rc<Entry>,
    records: &mut BytesMut,
    partition: Option<&Rc<Partition>>,
) -> Option<Step> {
    let mut step = None;
    while let Some(action) = entry.with(|copy| copy.poll_action()) {
        match (action, partition) {
            _ if entry.is_retired() => {}
            (Action::Append(bytes), Some(partition)) => {
                records.advance(bytes.start);
                append::append(entry, partition, records.split_to(bytes.len()));
            }
            (Action::AwaitReplicas(end), Some(partition)) => append::await_replicas(entry, partition, end),
            (Action::Append(_) | Action::AwaitReplicas(_), None) => {
                unreachable!("the rules have appended to a closed log")
            }
            (Action::StartEmptyAt(start), _) => step = Some(Step::StartEmptyAt(start)),
            (Action::FollowStart(start), Some(partition)) => {
                partition.follow_source_start(entry.role.epoch, start)
            }
            (Action::FollowStart(start), None) => reactor::spawn(follow_start(entry.clone(), start)).detach(),
            (Action::RaiseEpochs(least), _) => requests::submit(entry, ControllerChange::Epochs(least)),
            (Action::Stop(stop), _) => {
                let Problem { cause, remedy, .. } = stop_problem(stop);
                tracing::warn!(link = %entry.link.settings.name, topic = %entry.topic, partition = entry.key.partition.0, %cause, %remedy,
                    "a mirror partition has stopped");
                entry.assign(None);
                requests::submit(entry, ControllerChange::Stop(stop));
            }
            (Action::PauseUntil(until), _) => {
                entry.assign(None);
                entry.link.find_leader(entry, until);
            }
        }
    }
    // A partition that waits for a lookup must join the session anew, or the source may never mention it again.
    if !matches!(
        entry.with(|copy| copy.ask(i16::MAX)),
        Some(SourceRequest::Fetch(_))
    ) {
        entry.begin_turn();
    }
    entry.touch();
    step
}

/// Opens a closed log to delete its first records. The rules do not ask twice for one start.
async fn follow_start(entry: Rc<Entry>, start: Offset) {
    while !entry.is_retired() {
        let visit = entry.link.worker.visits.reserve(1).await;
        if let Ok(partition) = log::open(&entry).await {
            return partition.follow_source_start(entry.role.epoch, start);
        }
        drop(visit);
        reactor::sleep(OPEN_AGAIN_AFTER).await;
    }
}
