//! Whether this node's replicas have caught up and its vote counts, so that a rolling restart may stop the next node: the content of
//! `/in-sync`.
//!
//! The text has numbers, but no names of topics, because probes may be open to everybody.

use std::rc::Rc;

use metadata::image::PartitionImage;
use metadata::service::ControlMetrics;
use shard::{Shard, ShardGone, ShardId};
use types::BrokerId;

use super::Life;
use super::life::Readiness;

pub async fn check(life: &Life) -> Result<Readiness, ShardGone> {
    let readiness = life.readiness();
    let Some(running) = life.running().filter(|_| readiness.is_ready) else {
        return Ok(readiness);
    };
    let image = |shard: Rc<Shard>| async move { shard.image() };
    let image = running.main.send(ShardId(0), image).await?;
    let own = running.node.id;
    // An image from before this process was unfenced may still have the previous process in the ISRs.
    let epoch = life.session().broker_epoch();
    let registration = image.node(own).filter(|broker| Some(broker.epoch) == epoch);
    if !registration.is_some_and(|broker| broker.is_active()) {
        return Ok(Readiness {
            is_ready: false,
            text: "the metadata does not show this broker as active\n".to_owned(),
        });
    }
    if let Some(text) = missing_vote(life.control()) {
        return Ok(Readiness {
            is_ready: false,
            text,
        });
    }
    let partitions = image.partitions_of(own).map(|(_, _, partition)| &**partition);
    let mut verdict = judge(own, partitions);
    // The remarks of `/ready` explain replicas that never catch up: a failed directory, or a metadata log without writes.
    verdict.text.extend(readiness.text.split_inclusive('\n').skip(1));
    Ok(verdict)
}

/// Why the quorum cannot count on this voter. Stopping another one would then cost it the majority.
fn missing_vote(control: &ControlMetrics) -> Option<String> {
    if control.has_lost_vote() {
        let text = "this voter's disk is new, so it has no vote until it has caught up; a leader of 0.6.0 or earlier \
            needs `ringlog cluster remove-voter` and `add-voter`\n";
        return Some(text.to_owned());
    }
    let text =
        "this voter does not answer at its address in the metadata log: see `ringlog cluster health`\n";
    control.wrong_address().map(|_| text.to_owned())
}

/// Two kinds of replicas are outside their ISR whether or not this broker has restarted, perhaps for days. They are
/// reported, but hold up no restart.
fn judge<'a>(own: BrokerId, partitions: impl Iterator<Item = &'a PartitionImage>) -> Readiness {
    let (mut replicas, mut behind, mut leaderless, mut adding) = (0, 0, 0, 0);
    for partition in partitions {
        replicas += 1;
        if partition.leader.is_none() {
            leaderless += 1;
        } else if partition.isr.contains(&own) {
            continue;
        } else if partition.adding_replicas.contains(&own) {
            // The partition keeps all its former replicas until the new ones are in sync.
            adding += 1;
        } else {
            behind += 1;
        }
    }
    let mut text = match behind {
        0 => "in sync\n".to_owned(),
        _ => format!("replicas that are not in sync: {behind} of {replicas}\n"),
    };
    for (count, what) in [
        (leaderless, "replicas of partitions without a leader"),
        (adding, "replicas that a reassignment is adding"),
    ] {
        if count > 0 {
            text += &format!("not waiting for {what}: {count}\n");
        }
    }
    Readiness {
        is_ready: behind == 0,
        text,
    }
}
