//! The state of a shard, as its handlers see it.

use std::cell::{Cell, OnceCell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use config::BrokerDynamic;
use engine::ShardLogs;
use engine::cache::RecordCache;
use engine::journal::JournalMetrics;
use engine::planted::{self, Bug};
use futures_util::future::Either;
use metadata::controller::{ApiError, Request, Response};
use metadata::image::{ClusterImage, LeaderRecovery, PartitionImage};
use metadata::service::{CallError, ControllerHandle};
use node::Node;
use node::access::{ShardAuthorizer, TokenCredentialCache};
use node::admission::{self};
use node::cluster::connection_pool::ConnectionPool;
use node::log_dirs::DirIndex;
use node::metrics::ShardMetrics;
use node::quotas::Quotas;
use node::throttles::Lane;
use reactor::OutlinedDrop;
use reactor::join_all;
use reactor::sync::Notify;
use types::TopicIdPartition;

use super::clients::{Clients, ConnectClients};
use super::cluster_view::ClusterView;
use super::deletion::DeletionQueue;
use super::directory_reports::DirectoryReports;
use super::flag::Flag;
use super::log_directory::ShardDirectory;
use super::marked_moves::MarkedMoves;
use super::marks::Marks;
use super::moving::Moves;
use super::partitions::Partitions;
use super::router::{Router, ShardGone, ShardId};
use super::topic_config;
use crate::coordinators::Coordinators;
use crate::coordinators::producer_ids::ProducerIds;
use crate::fetch::session::FetchSessions;
use crate::partition::RoleFacts;
use crate::replication::Replication;
use crate::shares::SharePartitions;
use crate::shares::sessions::ShareSessions;
use crate::stalls::Stalls;

/// One core's share of the broker; lives on that core's thread, shared by its tasks.
pub struct Shard {
    pub node: OutlinedDrop<Arc<Node>>,
    pub router: Router,
    pub cluster: OutlinedDrop<ClusterView>,
    /// Authorizes the clients that this shard serves.
    pub authorization: Rc<ShardAuthorizer>,
    pub token_credentials: TokenCredentialCache,
    pub partitions: OutlinedDrop<Partitions>,
    pub moves: Moves,
    pub stalls: Stalls,
    pub(super) deletions: DeletionQueue,
    pub(crate) marks: Marks,
    pub(super) marked_moves: MarkedMoves,
    /// Notified after each image.
    pub(super) image_changed: Notify,
    directories: OutlinedDrop<Vec<ShardDirectory>>,
    pub cache: RecordCache,
    /// To leaders on other brokers, for all requests but the fetches of followers.
    pub(super) connections: OutlinedDrop<ConnectionPool>,
    pub coordinators: OutlinedDrop<Coordinators>,
    pub fetch_sessions: OutlinedDrop<RefCell<FetchSessions>>,
    pub share_partitions: OutlinedDrop<SharePartitions>,
    pub share_sessions: OutlinedDrop<RefCell<ShareSessions>>,
    /// A task ends the share sessions of closed connections.
    pub has_share_watch: Cell<bool>,
    pub producer_ids: ProducerIds,
    pub replication: OutlinedDrop<Replication>,
    pub metrics: OutlinedDrop<ShardMetrics>,
    pub ended: Flag,
    pub quotas: Rc<Quotas>,
    clients: OnceCell<Box<dyn Clients>>,
    controller: OutlinedDrop<ControllerHandle>,
    pub(super) directory_reports: DirectoryReports,
    dynamic: RefCell<BrokerDynamic>,
}

impl Shard {
    pub fn new(
        node: Arc<Node>,
        router: Router,
        controller: ControllerHandle,
        image: Arc<ClusterImage>,
        connect_clients: ConnectClients,
    ) -> Rc<Shard> {
        let shard_count = router.shard_count().max(1);
        let slots = (node.config.fetch.session_count as usize).div_ceil(shard_count);
        let share_slots = (node.config.groups.share_session_count as usize).div_ceil(shard_count);
        let dynamic = topic_config::view(&node, &image).dynamic();
        let cache = node.cache_limit.cache();
        let open = |(index, _)| ShardDirectory::new(&node, index, shard_count, cache.clone());
        let directories: Vec<_> = node.log_dirs.iter().map(open).collect();
        let authorization = ShardAuthorizer::new(node.id.0, node.authorizer.clone(), image.acls());
        authorization.audit.select(dynamic.audited);
        let shard = Rc::new(Shard {
            router,
            authorization: Rc::new(authorization),
            token_credentials: TokenCredentialCache::default(),
            cluster: ClusterView::new(node.clone(), image).into(),
            partitions: Partitions::default().into(),
            moves: Moves::default(),
            stalls: Stalls::default(),
            deletions: DeletionQueue::default(),
            marks: Marks::default(),
            marked_moves: MarkedMoves::default(),
            image_changed: Notify::new(),
            cache,
            directories: directories.into(),
            connections: ConnectionPool::new(node.connector.clone()).into(),
            coordinators: Coordinators::default().into(),
            fetch_sessions: RefCell::new(FetchSessions::new(slots, node.memory.fetch_session_bytes)).into(),
            share_partitions: SharePartitions::default().into(),
            share_sessions: RefCell::new(ShareSessions::new(share_slots)).into(),
            has_share_watch: Cell::new(false),
            producer_ids: ProducerIds::default(),
            replication: Replication::default().into(),
            metrics: ShardMetrics::default().into(),
            ended: Flag::default(),
            quotas: Rc::default(),
            clients: OnceCell::new(),
            controller: controller.into(),
            directory_reports: DirectoryReports::default(),
            dynamic: RefCell::new(dynamic),
            node: node.into(),
        });
        let _set_once = shard.clients.set(connect_clients(&shard));
        shard
    }

    /// The shard's state for one log directory.
    pub(super) fn directory(&self, dir: DirIndex) -> &ShardDirectory {
        &self.directories[dir.index()]
    }

    /// Whether this shard has the partition, in a log directory that works.
    pub(crate) fn has_online_replica(&self, key: &TopicIdPartition) -> bool {
        let dir = self.partitions.directory_of(key);
        dir.is_ok_and(|dir| self.node.log_dirs.get(dir).is_online())
    }

    /// Metrics of every journal of this shard.
    pub fn journal_metrics(&self) -> Vec<JournalMetrics> {
        self.logs().filter_map(ShardLogs::metrics).collect()
    }

    /// The shard's logs in each directory that was online at the start.
    pub(super) fn logs(&self) -> impl Iterator<Item = &ShardLogs> {
        self.directories.iter().filter_map(ShardDirectory::logs)
    }

    pub(super) fn directories(&self) -> &[ShardDirectory] {
        &self.directories
    }

    /// The client connections; `None` only while the shard is being built.
    pub fn clients(&self) -> Option<&dyn Clients> {
        self.clients.get().map(Box::as_ref)
    }

    /// The dynamic broker configuration in force.
    pub fn dynamic(&self) -> BrokerDynamic {
        self.dynamic.borrow().clone()
    }

    /// The rate of one of the broker's throttles, in bytes per second.
    pub(crate) fn rate_of(&self, lane: Lane) -> u64 {
        lane.bytes_per_second(&self.dynamic.borrow())
    }

    pub fn set_dynamic(&self, dynamic: BrokerDynamic) {
        admission::apply_config(&self.node, &dynamic);
        self.authorization.audit.select(dynamic.audited);
        *self.dynamic.borrow_mut() = dynamic;
    }

    pub fn id(&self) -> ShardId {
        self.router.own()
    }

    /// The newest cluster image that has reached this shard.
    #[inline]
    pub fn image(&self) -> Arc<ClusterImage> {
        self.cluster.image()
    }

    /// The name of a partition's topic for a line of the log: "?" if the topic is deleted.
    pub fn topic_name(&self, key: &TopicIdPartition) -> Arc<str> {
        let image = self.image();
        let topic = image.topic(key.topic_id);
        topic.map_or_else(|| "?".into(), |topic| topic.name.clone())
    }

    /// The role that the image gives to this broker's replica of a partition.
    pub(super) fn role_facts(
        &self,
        image: &ClusterImage,
        key: &TopicIdPartition,
        topic: &str,
        partition: &PartitionImage,
        min_insync: config::MinInsync,
    ) -> RoleFacts {
        let lag_max = Duration::from_millis(self.node.config.replication.lag_max_ms);
        let mut facts = RoleFacts::of(self.node.id, image, topic, partition, lag_max, min_insync);
        facts.leads = self.is_elected(image, partition) && !self.is_recovering(partition);
        if let Some(epoch) = self.replication.transfers.followed_epoch(key) {
            (facts.leads, facts.state.leader_epoch) = (false, epoch);
        }
        facts
    }

    /// Whether the image names this process as the leader. Before its registration, the leadership is that of a previous process.
    ///
    /// Timeline otherwise: the log has lost its last records, which the followers have. A coordinator's timer appends others at the same
    /// offsets, in the same epoch. No fetch can detect that divergence. A partition without other replicas cannot diverge.
    pub(super) fn is_elected(&self, image: &ClusterImage, partition: &PartitionImage) -> bool {
        let registered = image.broker(self.node.id).map(|own| own.incarnation_id);
        let is_inherited = partition.replicas.len() > 1
            && registered != Some(self.node.incarnation_id)
            && !planted::is(Bug::LeadershipInherited);
        partition.leader == Some(self.node.id) && !is_inherited
    }

    /// Whether the partition's leader has yet to compare its log with the bucket, after an unclean election or a restore.
    /// Until then it has the role of a follower, and no replica serves clients.
    pub fn is_recovering(&self, partition: &PartitionImage) -> bool {
        self.node.remote.is_some() && partition.leader_recovery == LeaderRecovery::Recovering
    }

    /// The shard that owns a partition. Partitions of a topic are spread over the shards. Topics start at
    /// different shards, so topics with one partition are spread too.
    pub fn owner(&self, key: &TopicIdPartition) -> ShardId {
        owner(key, self.router.shard_count())
    }

    /// Sends a request of this broker to the controller. Resolves when all shards have applied the decision.
    /// Requests of clients go through `Call::control`.
    #[reactor::boxed(?Send)]
    pub async fn call_controller(&self, request: Request) -> Result<Response, ApiError> {
        match self.controller.call(request).await {
            Ok(response) => Ok(response),
            Err(CallError::Refused(error)) => Err(error),
            Err(unavailable) => {
                tracing::warn!(%unavailable, "the controller did not decide a request");
                Err(unavailable.into_api_error())
            }
        }
    }

    /// Runs `work` on shard `to`, which may be this one. A task for another shard is sent now, before the
    /// first poll.
    pub fn on<T, F, Fut>(
        self: &Rc<Shard>,
        to: ShardId,
        work: F,
    ) -> impl Future<Output = Result<T, ShardGone>> + use<T, F, Fut>
    where
        T: Send + 'static,
        F: FnOnce(Rc<Shard>) -> Fut + Send + 'static,
        Fut: Future<Output = T> + 'static,
    {
        if to == self.id() {
            let here = work(self.clone());
            Either::Left(async move { Ok(here.await) })
        } else {
            Either::Right(self.router.send(to, work))
        }
    }

    /// Runs `work` on every shard, including this one. Returns the results in shard order.
    pub async fn everywhere<T, F, Fut>(self: &Rc<Shard>, work: F) -> Result<Vec<T>, ShardGone>
    where
        T: Send + 'static,
        F: FnOnce(Rc<Shard>) -> Fut + Clone + Send + 'static,
        Fut: Future<Output = T> + 'static,
    {
        let asked = (0..self.router.shard_count()).map(|index| self.on(ShardId(index), work.clone()));
        join_all(asked).await.into_iter().collect()
    }
}

/// See [`Shard::owner`].
pub fn owner(key: &TopicIdPartition, shard_count: usize) -> ShardId {
    let topic = key.topic_id.as_u64_pair().1;
    let index = topic.wrapping_add(u64::from(key.partition.0.unsigned_abs())) % shard_count.max(1) as u64;
    ShardId(index as usize)
}

#[cfg(test)]
mod tests {
    use types::PartitionId;

    use super::*;

    /// Breaks in production: one core does all the work, or requests go to a shard that does not own the
    /// partition.
    #[test]
    fn partitions_of_a_topic_spread_over_all_shards() {
        let topic_id = uuid::Uuid::from_u128(0x1234_5678);
        let owners: std::collections::BTreeSet<usize> = (0..4)
            .map(|index| owner(&TopicIdPartition::new(topic_id, PartitionId(index)), 4).0)
            .collect();
        assert_eq!(owners.len(), 4);
    }
}
