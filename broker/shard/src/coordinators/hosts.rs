//! The coordinators of one kind on a shard, by partition: loading and unloading.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use coordinator::Coordinator;
use futures_util::future::LocalBoxFuture;
use metadata::image::{ClusterImage, Delta};
use reactor::Instant;
use types::{ErrorCode, PartitionId, TopicIdPartition};

use super::host::Host;
use super::{Coordinators, load};
use crate::partition::{Marker, Partition};
use crate::shard::Shard;

/// Time between two loads of a partition that cannot be read. Clients retry often, and each load reads the whole log.
const RELOAD_PAUSE: Duration = Duration::from_secs(1);

/// How long a request waits for a load and its replication. Most loads take milliseconds, and librdkafka pauses for up to three
/// seconds after a refusal.
const LOAD_TIMEOUT: Duration = Duration::from_secs(1);

/// A coordinator that this broker can host.
pub trait Hosted: Coordinator + Sized {
    /// Creates a coordinator that has to be loaded first.
    fn new(shard: &Shard) -> Self;

    fn hosts(coordinators: &Coordinators) -> &Hosts<Self>;

    /// Whether the request only reads the coordinator's state. Its answer then needs a live session.
    fn is_read(request: &Self::Request) -> bool;

    /// Does what the coordinator asks for outside its partition. Dropped when the partition gets another leader.
    fn perform(shard: Rc<Shard>, call: Self::Call) -> LocalBoxFuture<'static, Self::Reply>;
}

pub struct Hosts<C: Coordinator> {
    by_partition: RefCell<BTreeMap<PartitionId, Rc<Host<C>>>>,
    /// Last failed load of each partition.
    failed_at: RefCell<BTreeMap<PartitionId, Instant>>,
}

impl<C: Coordinator> Default for Hosts<C> {
    fn default() -> Self {
        Hosts {
            by_partition: RefCell::default(),
            failed_at: RefCell::default(),
        }
    }
}

impl<C: Hosted> Hosts<C> {
    /// Not a host that gave up its partition: the next request loads the partition again.
    fn get(&self, partition: PartitionId) -> Option<Rc<Host<C>>> {
        let hosts = self.by_partition.borrow();
        hosts.get(&partition).filter(|host| !host.is_stopped()).cloned()
    }

    /// Like [`Hosts::get`], but waits for a load that another request has begun.
    async fn get_loaded(&self, partition: PartitionId) -> Option<Rc<Host<C>>> {
        let host = self.get(partition)?;
        host.await_load(LOAD_TIMEOUT).await;
        Some(host)
    }

    pub fn all(&self) -> Vec<Rc<Host<C>>> {
        self.by_partition.borrow().values().cloned().collect()
    }

    /// The coordinator of a partition that this broker leads. If there is none yet, it is loaded from the partition's log.
    /// Requests meanwhile wait for [`LOAD_TIMEOUT`]; then the coordinator answers them with COORDINATOR_LOAD_IN_PROGRESS.
    ///
    /// # Errors
    /// The partition is not led here, or its log cannot be read.
    pub async fn get_or_load(
        &self,
        shard: &Rc<Shard>,
        partition_id: PartitionId,
    ) -> Result<Rc<Host<C>>, ErrorCode> {
        if let Some(host) = self.get_loaded(partition_id).await {
            return Ok(host);
        }
        let topic_id = shard
            .image()
            .topic_id(C::TOPIC)
            .ok_or(ErrorCode::NotCoordinator)?;
        let key = TopicIdPartition::new(topic_id, partition_id);
        let partition = match shard.led_partition_to_write(&key).await {
            Err(ErrorCode::NotLeaderOrFollower) => return Err(ErrorCode::NotCoordinator),
            found => found?,
        };
        // Another request may have begun to load it meanwhile.
        if let Some(host) = self.get_loaded(partition_id).await {
            return Ok(host);
        }
        if shard.partitions.is_stopping() {
            return Err(ErrorCode::NotCoordinator); // the log is about to close
        }
        let failed_at = self.failed_at.borrow().get(&partition_id).copied();
        if failed_at.is_some_and(|failed_at| reactor::now() < failed_at + RELOAD_PAUSE) {
            return Err(ErrorCode::CoordinatorNotAvailable);
        }
        let host = Host::new(shard, partition.clone());
        self.by_partition.borrow_mut().insert(partition_id, host.clone());
        // In a task of its own: the request that began the load may be dropped, but others wait for it, too.
        let (ended, has_ended) = reactor::oneshot();
        let loading = load_and_start(shard.clone(), host.clone(), partition);
        reactor::spawn(async move {
            let _request_may_be_gone = ended.send(loading.await);
        })
        .detach();
        has_ended.await.unwrap_or(Err(ErrorCode::NotCoordinator))?;
        host.await_load(LOAD_TIMEOUT).await;
        Ok(host)
    }

    fn is_current(&self, partition: PartitionId, host: &Rc<Host<C>>) -> bool {
        let hosts = self.by_partition.borrow();
        hosts
            .get(&partition)
            .is_some_and(|current| Rc::ptr_eq(current, host))
    }
}

async fn load_and_start<C: Hosted>(
    shard: Rc<Shard>,
    host: Rc<Host<C>>,
    partition: Rc<Partition>,
) -> Result<(), ErrorCode> {
    let id = partition.id.partition;
    let loaded = load::replay(&shard, &host, &partition).await;
    let hosts = C::hosts(&shard.coordinators);
    if !hosts.is_current(id, &host) {
        return Err(ErrorCode::NotCoordinator); // unloaded meanwhile
    }
    if let Err(error) = loaded {
        tracing::error!(topic = C::TOPIC, partition = id.0, %error, "cannot load a coordinator");
        hosts.unload(id);
        hosts.failed_at.borrow_mut().insert(id, reactor::now());
        return Err(ErrorCode::CoordinatorNotAvailable);
    }
    reactor::spawn(host.start_when_replicated(shard)).detach();
    Ok(())
}

/// [`Hosts`] of any kind, for a shard that knows only the topic.
pub trait AnyHosts {
    fn topic(&self) -> &'static str;
    fn is_loaded(&self, partition: PartitionId) -> bool;
    fn load(
        &self,
        shard: Rc<Shard>,
        partition: PartitionId,
    ) -> LocalBoxFuture<'static, Result<(), ErrorCode>>;
    fn unload(&self, partition: PartitionId);
    /// Writes a marker, and tells the coordinator.
    fn end_transaction(
        &self,
        shard: Rc<Shard>,
        partition: PartitionId,
        marker: Marker,
    ) -> LocalBoxFuture<'static, Result<(), ErrorCode>>;
    fn on_image(&self, image: &Arc<ClusterImage>, delta: &Delta);
}

impl<C: Hosted> AnyHosts for Hosts<C> {
    fn topic(&self) -> &'static str {
        C::TOPIC
    }

    fn is_loaded(&self, partition: PartitionId) -> bool {
        self.get(partition).is_some()
    }

    fn load(
        &self,
        shard: Rc<Shard>,
        partition: PartitionId,
    ) -> LocalBoxFuture<'static, Result<(), ErrorCode>> {
        Box::pin(async move {
            let hosts = C::hosts(&shard.coordinators);
            hosts.get_or_load(&shard, partition).await.map(drop)
        })
    }

    fn unload(&self, partition: PartitionId) {
        self.failed_at.borrow_mut().remove(&partition);
        let host = self.by_partition.borrow_mut().remove(&partition);
        if let Some(host) = host {
            host.stop();
        }
    }

    fn end_transaction(
        &self,
        shard: Rc<Shard>,
        partition: PartitionId,
        marker: Marker,
    ) -> LocalBoxFuture<'static, Result<(), ErrorCode>> {
        Box::pin(async move {
            let hosts = C::hosts(&shard.coordinators);
            let host = hosts.get_or_load(&shard, partition).await?;
            host.end_transaction(marker).await
        })
    }

    fn on_image(&self, image: &Arc<ClusterImage>, delta: &Delta) {
        for host in self.all() {
            host.on_image(image, delta);
        }
    }
}
