//! The task of a shard that recovers its leaders, and their reports to the controller.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use metadata::controller::{AlterPartition, AlterPartitionItem, Request, Response};
use metadata::image::{LeaderRecovery, PartitionImage};
use node::remote::RemoteStorage;
use reactor::Instant;
use reactor::sync::Budget;
use shard::Shard;
use types::{Backoff, ErrorCode, LeaderEpoch, TopicIdPartition};

use super::error::RecoveryError;
use super::steps::Recovery;
use crate::tiering::takeover::TakeOverError;

/// Recoveries of one shard at a time. A guess: each makes three requests, so ten thousand take a minute.
const AT_ONCE: usize = 32;
/// Downloads of one shard at a time. Each holds about 8 MiB.
const DOWNLOADS_AT_ONCE: usize = 2;

/// Pause after a failure.
const BACKOFF: Backoff = Backoff::from_millis(100, 10_000);
/// The least time between two warnings, because in an outage all recoveries fail in the same way.
const WARN_EVERY: Duration = Duration::from_secs(30);

pub struct Recoverer {
    pub shard: Rc<Shard>,
    pub remote: Arc<RemoteStorage>,
    pub turns: Budget,
    pub download_turns: Budget,
    running: RefCell<BTreeSet<(TopicIdPartition, LeaderEpoch)>>,
    warned_at: Cell<Option<Instant>>,
}

/// Runs as long as the shard.
pub async fn run(shard: Rc<Shard>, remote: Arc<RemoteStorage>) {
    let recoverer = Rc::new(Recoverer {
        shard,
        remote,
        turns: Budget::new(AT_ONCE),
        download_turns: Budget::new(DOWNLOADS_AT_ONCE),
        running: RefCell::default(),
        warned_at: Cell::new(None),
    });
    loop {
        let (key, epoch) = recoverer.shard.replication.recoveries.next().await;
        if recoverer.running.borrow_mut().insert((key, epoch)) {
            reactor::spawn(recoverer.clone().recover(key, epoch)).detach();
        }
    }
}

impl Recoverer {
    /// Tries until the partition has recovered, has another leader epoch, or is deleted.
    async fn recover(self: Rc<Self>, key: TopicIdPartition, epoch: LeaderEpoch) {
        let mut backoff = BACKOFF;
        while self.recovering(&key, epoch).is_some() {
            let retry_after = backoff.next_delay();
            let recovered = Recovery::run(&self, key, epoch).await;
            let result = match recovered {
                Ok(()) => self.report(key, epoch).await,
                failed => failed,
            };
            if let Err(error) = result {
                // A broker that has just started has not tested the bucket yet.
                let is_early = retry_after < Duration::from_secs(1)
                    && matches!(error, RecoveryError::TakeOver(TakeOverError::NotWritable));
                if !is_early && self.recovering(&key, epoch).is_some() {
                    self.warn(&key, &error);
                }
            }
            if self.recovering(&key, epoch).is_some() {
                reactor::sleep(retry_after).await;
            }
        }
        self.running.borrow_mut().remove(&(key, epoch));
    }

    /// The partition, if this broker still has to recover it in this epoch.
    pub fn recovering(&self, key: &TopicIdPartition, epoch: LeaderEpoch) -> Option<Arc<PartitionImage>> {
        let shard = &self.shard;
        let partition = shard.image().partition(key.topic_id, key.partition)?.clone();
        let is_own = partition.leader == Some(shard.node.id) && partition.leader_epoch == epoch;
        (is_own && shard.is_recovering(&partition) && !shard.partitions.is_stopping()).then_some(partition)
    }

    /// The image that ends the recovery has reached this shard when the controller's answer does.
    async fn report(&self, key: TopicIdPartition, epoch: LeaderEpoch) -> Result<(), RecoveryError> {
        let node = &self.shard.node;
        let partition = self.recovering(&key, epoch).ok_or(RecoveryError::Superseded)?;
        let broker_epoch = node.session.broker_epoch();
        let broker_epoch = broker_epoch.ok_or(RecoveryError::Report(ErrorCode::StaleBrokerEpoch))?;
        let request = AlterPartition {
            broker_id: node.id,
            broker_epoch,
            partitions: vec![AlterPartitionItem {
                topic_id: key.topic_id,
                partition: key.partition,
                leader_epoch: epoch,
                partition_epoch: partition.partition_epoch,
                new_isr: vec![(node.id, broker_epoch)],
                leader_recovery: LeaderRecovery::Recovered,
                is_repeated: false,
            }],
        };
        let refusal = match self.shard.call_controller(Request::AlterPartition(request)).await {
            Ok(Response::AlterPartition(altered)) => {
                let refusal = altered.into_iter().find_map(|answer| answer.result.err());
                refusal.map(|error| error.code)
            }
            Ok(_) => Some(ErrorCode::UnknownServerError),
            Err(error) => Some(error.code),
        };
        refusal.map_or(Ok(()), |code| Err(RecoveryError::Report(code)))
    }

    fn warn(&self, key: &TopicIdPartition, error: &RecoveryError) {
        let now = reactor::now();
        if self
            .warned_at
            .get()
            .is_some_and(|at| now.saturating_since(at) < WARN_EVERY)
        {
            return;
        }
        self.warned_at.set(Some(now));
        let topic = &*self.shard.topic_name(key);
        tracing::warn!(topic, partition = key.partition.0, waiting = self.running.borrow().len(), %error,
            "a new leader cannot recover from the bucket, and serves no client until it has: trying again");
    }
}
