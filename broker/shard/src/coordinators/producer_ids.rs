//! Producer ids for idempotent producers, from blocks that the controller allocates to this shard.

use std::cell::{Cell, RefCell};
use std::ops::Range;
use std::rc::Rc;

use config::StoreUrl;
use metadata::controller::{
    AllocateProducerIds, Request, Response, least_new_producer_id, least_unshared_producer_id, serves_tiering,
};
use reactor::sync::Notify;
use types::{Backoff, ErrorCode, ProducerId};

use crate::shard::Shard;

/// Pause after a failed request for a spare block.
const BACKOFF: Backoff = Backoff::from_millis(200, 10_000);

/// The unused ids of this shard's blocks. A restart loses them, as in Kafka.
#[derive(Default)]
pub struct ProducerIds {
    block: RefCell<Range<i64>>,
    /// The next block, so that producers can start while the controller is unavailable.
    spare: Cell<Option<(i64, i64)>>,
    spare_taken: Notify,
    /// The cluster's next producer id when the blocks were last compared with the restored topics.
    checked_at: Cell<i64>,
    least: Cell<i64>,
}

impl ProducerIds {
    /// Gives up the ids below `first`. Producers of a restored topic's old cluster may still use them.
    pub fn discard_below(&self, first: ProducerId) {
        let mut block = self.block.borrow_mut();
        block.start = block.start.max(first.0);
        if self.spare.get().is_some_and(|(start, _)| start < first.0) {
            self.spare.set(None);
            self.spare_taken.notify_one();
        }
    }

    /// The next id. It is never used again in this cluster.
    pub async fn next(&self, shard: &Shard) -> Result<ProducerId, ErrorCode> {
        loop {
            let least = self.least(shard);
            if let Some(id) = self.block.borrow_mut().find(|id| *id >= least) {
                return Ok(ProducerId(id));
            }
            let block = match self.spare.take() {
                Some((first, end)) => {
                    self.spare_taken.notify_one();
                    first..end
                }
                // Several requests may allocate at the same time. Later blocks replace what is left of
                // earlier ones.
                None => allocate(shard).await?,
            };
            *self.block.borrow_mut() = block;
        }
    }

    /// A block from before a restore or the first link may have ids that the logs know from the other cluster.
    fn least(&self, shard: &Shard) -> i64 {
        let image = shard.image();
        let next = image.next_producer_id().0;
        if serves_tiering(&image) && self.checked_at.replace(next) != next {
            self.least.set(least_new_producer_id(&image).0);
        }
        self.least.get().max(least_unshared_producer_id(&image).0)
    }
}

/// Keeps a spare block as long as the shard runs, unless the metadata is on this machine only.
pub async fn keep_spare(shard: Rc<Shard>) {
    if shard.node.config.store == StoreUrl::Embedded {
        return;
    }
    let ids = &shard.producer_ids;
    let mut backoff = BACKOFF;
    loop {
        // a starting broker has more urgent requests for the controller
        while shard.node.session.is_fenced() {
            reactor::sleep(BACKOFF.first).await;
        }
        match allocate(&shard).await {
            Ok(block) => {
                ids.spare.set(Some((block.start, block.end)));
                backoff = BACKOFF;
                ids.spare_taken.notified().await;
            }
            Err(_) => reactor::sleep(backoff.next_delay()).await,
        }
    }
}

async fn allocate(shard: &Shard) -> Result<Range<i64>, ErrorCode> {
    let broker_epoch = shard
        .node
        .session
        .broker_epoch()
        .ok_or(ErrorCode::CoordinatorLoadInProgress)?;
    let ask = AllocateProducerIds {
        broker_id: shard.node.id,
        broker_epoch,
    };
    match shard
        .call_controller(Request::AllocateProducerIds(ask))
        .await
        .map_err(|error| error.code)?
    {
        Response::AllocateProducerIds(block) => Ok(block.first.0..block.first.0 + i64::from(block.count)),
        other => {
            tracing::error!(?other, "unexpected response to AllocateProducerIds");
            Err(ErrorCode::UnknownServerError)
        }
    }
}
