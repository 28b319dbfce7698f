//! The requests of a mirror's leader to the controller. Each is repeated until the image shows its effect.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use config::MirrorStop;
use engine::segment::is_disk_full;
use metadata::controller::{LedPartition, MirrorChange, MirrorCommand, Request};
use mirror::Problem;
use mirror::copy::{Truncation, problems};
use mirror::planted::{self, Bug};
use shard::replication::mirror::{Removed, copy_anew, truncate_diverged, truncate_leader};
use shard::replication::{Change, RepairError};
use types::{LeaderEpoch, TopicIdPartition};
use uuid::Uuid;

use super::entry::Entry;
use super::led_mirrors::led_epoch;
use super::link::Link;
use super::log;

/// A change that a partition requests from the controller. Either kind ends the entry that has submitted it.
#[derive(Clone, Copy)]
pub(super) enum ControllerChange {
    Epochs(LeaderEpoch),
    Stop(MirrorStop),
}

/// The changes that a link's partitions need from the controller. One task sends them together.
#[derive(Default)]
pub(super) struct PendingChanges {
    open: RefCell<BTreeMap<TopicIdPartition, (Rc<Entry>, ControllerChange)>>,
    has_task: Cell<bool>,
}

const REPEAT_AFTER: Duration = Duration::from_millis(250);
/// An attempt copies all records that the truncation removes.
const TRUNCATE_AGAIN_AFTER: Duration = Duration::from_secs(5);
/// Each stop is a record of one metadata batch.
const STOPS_MAX: usize = 500;

impl PendingChanges {
    pub fn clear(&self) {
        self.open.take();
    }

    /// The changes that are still missing.
    fn changes(&self) -> Vec<MirrorChange> {
        let mut open = self.open.borrow_mut();
        open.retain(|_, (entry, _)| !entry.is_retired());
        let (mut stops, mut epochs) = (Vec::new(), BTreeMap::<Uuid, LeaderEpoch>::new());
        for (key, (entry, wanted)) in open.iter() {
            match *wanted {
                ControllerChange::Stop(stop) => stops.push((led(entry), stop)),
                ControllerChange::Epochs(least) => {
                    let known = epochs.entry(key.topic_id).or_insert(least);
                    *known = least.max(*known);
                }
            }
        }
        let stops = stops
            .chunks(STOPS_MAX)
            .map(|stops| MirrorChange::Stop(stops.to_vec()));
        let epochs = epochs
            .into_iter()
            .map(|(topic_id, least)| MirrorChange::RaiseEpochs { topic_id, least });
        stops.chain(epochs).collect()
    }
}

pub(super) fn submit(entry: &Rc<Entry>, wanted: ControllerChange) {
    let link = entry.link.clone();
    link.pending_changes
        .open
        .borrow_mut()
        .insert(entry.key, (entry.clone(), wanted));
    if link.pending_changes.has_task.replace(true) {
        return;
    }
    reactor::spawn(async move {
        loop {
            let changes = link.pending_changes.changes();
            if changes.is_empty() {
                return link.pending_changes.has_task.set(false);
            }
            for change in changes {
                send(&link, change).await;
            }
            reactor::sleep(REPEAT_AFTER).await;
        }
    })
    .detach();
}

fn led(entry: &Entry) -> LedPartition {
    LedPartition {
        topic_id: entry.key.topic_id,
        partition: entry.key.partition,
        leader: entry.shard().node.id,
        leader_epoch: entry.role.epoch,
    }
}

async fn send(link: &Link, change: MirrorChange) {
    let command = MirrorCommand {
        link: link.settings.name.clone(),
        link_id: link.settings.id,
        change,
    };
    if let Err(error) = link.worker.shard.call_controller(Request::Mirror(command)).await {
        tracing::debug!(link = %link.settings.name, ?error, "the controller has rejected a request of a mirror's leader");
    }
}

/// Truncates the log of a stopped partition, and then asks for its next leader epoch. The partition serves nobody in between. So the task
/// ends only with the epoch, also if the entry ends earlier.
pub(super) fn truncate(entry: &Rc<Entry>, truncation: Truncation, removed: Removed) {
    let (entry, id) = (entry.clone(), (entry.key, entry.role.epoch));
    if entry
        .link
        .worker
        .truncations
        .borrow_mut()
        .insert(id, None)
        .is_some()
    {
        return;
    }
    reactor::spawn(async move {
        let (shard, truncations) = (entry.shard(), &entry.link.worker.truncations);
        let mut is_truncated = false;
        while led_epoch(shard, &shard.image(), &entry.key) == Some(entry.role.epoch) {
            if !is_truncated {
                let attempt = try_truncate(&entry, truncation, removed).await;
                is_truncated = attempt == Ok(true);
                let failure = attempt.err();
                let has_failed = failure.is_some();
                truncations.borrow_mut().insert(id, failure);
                if has_failed {
                    reactor::sleep(TRUNCATE_AGAIN_AFTER).await;
                }
            }
            if is_truncated {
                send(&entry.link, MirrorChange::Truncated(led(&entry))).await;
            }
            reactor::sleep(REPEAT_AFTER).await;
        }
        truncations.borrow_mut().remove(&id);
    })
    .detach();
}

/// False: the replica has not taken its role yet, or has lost it.
async fn try_truncate(entry: &Entry, truncation: Truncation, removed: Removed) -> Result<bool, Problem> {
    let partition = log::open(entry).await?;
    let (shard, epoch) = (entry.shard(), entry.role.epoch);
    let truncated = match truncation {
        Truncation::To(end) if planted::is(Bug::CompactedMirrorTruncated) => {
            truncate_leader(shard, &partition, epoch, Change::TruncateTo(end), removed).await
        }
        Truncation::To(end) => truncate_diverged(shard, &partition, epoch, end).await,
        Truncation::StartOverAt(start) => {
            truncate_leader(shard, &partition, epoch, Change::StartOverAt(start), removed).await
        }
        Truncation::CopyAnew { old_end } => copy_anew(shard, &partition, epoch, old_end, removed).await,
    };
    match truncated {
        Ok(()) => Ok(true),
        Err(RepairError::Superseded) => Ok(false),
        Err(RepairError::Uploaded { .. }) => Err(problems::stop_problem(MirrorStop::Diverged {
            end: partition.log.end_offset(),
            common_end: None,
        })),
        Err(RepairError::Save(error)) if is_disk_full(&error) => Err(Problem {
            cause: "The disk of the mirror's leader has no room for a copy of the records that the truncation removes.".to_owned(),
            ..problems::disk_full()
        }),
        Err(error) => Err(problems::local(&format!("cannot truncate its log: {error}"))),
    }
}
