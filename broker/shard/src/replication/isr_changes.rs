//! Sends the ISR changes that this shard's leaders need to the controller, with one AlterPartition request
//! for many partitions.

use std::rc::Rc;
use std::time::Duration;

use engine::replica::{ASK_AGAIN_AFTER, AlterIsr};
use metadata::controller::{AlterPartition, AlterPartitionItem, AlteredPartition, Request, Response};
use metadata::image::LeaderRecovery;
use types::{Backoff, ErrorCode, TopicIdPartition};

use crate::partition::UnsentIsr;
use crate::shard::Shard;

/// How long a request waits for more changes. A follower that comes back joins the ISR of all its partitions
/// within moments.
const LINGER: Duration = Duration::from_millis(5);

/// Partitions per request. The controller writes them in one batch. A guess.
const ITEMS_MAX: usize = 2000;

/// Pause after a request without a decision.
const BACKOFF: Backoff = Backoff::from_millis(50, 1_000);

/// Runs as long as the shard.
pub(super) async fn run(shard: Rc<Shard>) {
    let changes = shard.replication.isr_changes.clone();
    let mut backoff = BACKOFF;
    loop {
        changes.wanted().await;
        reactor::sleep(LINGER).await;
        loop {
            forget_decided(&shard);
            let asked = changes.take_unsent(ITEMS_MAX);
            if asked.is_empty() {
                break;
            }
            if ask(&shard, &asked).await {
                backoff = BACKOFF;
                continue;
            }
            reactor::sleep(backoff.next_delay()).await;
            asked.iter().for_each(|unsent| changes.send_again(unsent.key));
        }
    }
}

/// The controller makes a change only in the partition epoch that it names.
fn forget_decided(shard: &Shard) {
    let image = shard.image();
    shard.replication.isr_changes.retain(|key, change| {
        let partition = image.partition(key.topic_id, key.partition);
        partition.is_some_and(|partition| partition.partition_epoch <= change.partition_epoch)
    });
}

/// Returns whether the controller has answered.
async fn ask(shard: &Rc<Shard>, asked: &[UnsentIsr]) -> bool {
    let Some(broker_epoch) = shard.node.session.broker_epoch() else {
        return false;
    };
    let item = |UnsentIsr {
                    key,
                    change,
                    is_repeated,
                }: &UnsentIsr| AlterPartitionItem {
        topic_id: key.topic_id,
        partition: key.partition,
        leader_epoch: change.leader_epoch,
        partition_epoch: change.partition_epoch,
        new_isr: change.isr.clone(),
        leader_recovery: LeaderRecovery::Recovered,
        is_repeated: *is_repeated,
    };
    let request = AlterPartition {
        broker_id: shard.node.id,
        broker_epoch,
        partitions: asked.iter().map(item).collect(),
    };
    let altered = match shard.call_controller(Request::AlterPartition(request)).await {
        Ok(Response::AlterPartition(altered)) => altered,
        Ok(other) => {
            tracing::error!(?other, "unexpected response to AlterPartition");
            return false;
        }
        Err(error) => {
            tracing::debug!(
                ?error,
                partitions = asked.len(),
                "the controller did not decide ISR changes: trying again"
            );
            return false;
        }
    };
    // Accepted changes are in the image, which has reached the partitions before this response.
    for UnsentIsr { key, change, .. } in asked {
        let of_this =
            |answer: &&AlteredPartition| answer.topic_id == key.topic_id && answer.partition == key.partition;
        let Some(Err(error)) = altered.iter().find(of_this).map(|answer| &answer.result) else {
            continue;
        };
        tracing::debug!(topic_id = %key.topic_id, partition = key.partition.0, code = ?error.code, ?change, "the controller rejected an ISR change");
        match error.code {
            ErrorCode::IneligibleReplica => withdraw(shard, *key, change),
            ErrorCode::NotController => shard.replication.isr_changes.send_again(*key),
            // The controller has a newer state of the partition, which the metadata will show.
            _ => {}
        }
    }
    true
}

fn withdraw(shard: &Rc<Shard>, key: TopicIdPartition, change: &AlterIsr) {
    shard.replication.isr_changes.withdraw(&key, change);
    if let Some(partition) = shard.partitions.opened(&key) {
        partition.notice_withdrawn_isr(change.partition_epoch);
    }
    // Ask again later: on an idle partition, no fetch or other event would do so.
    let shard = shard.clone();
    reactor::spawn(async move {
        reactor::sleep(ASK_AGAIN_AFTER).await;
        if let Some(partition) = shard.partitions.opened(&key) {
            partition.check_follower_lag();
        }
    })
    .detach();
}
