//! The common type of all backends, and their contract.
//!
//! - **Order.** Batches have consecutive offsets. Every broker reads the appended batches in order, once they
//!   are durable.
//! - **Fence.** [`MetaLog::lead`] begins a new controller epoch, higher than all before. From then on,
//!   appends of earlier epochs are rejected. When it returns, [`MetaLog::end_offset`] is after everything
//!   that earlier epochs have appended or ever will.
//! - **Durability.** [`MetaLog::append`] returns when the batch survives a power failure, and the loss of any
//!   one machine if the store has several. After a failed write the embedded log is closed for good
//!   ([`LogFault`]); no write is retried.
//! - **Certainty.** The result is `Ok`, or an error that means that the batch is not in the log and never
//!   will be. If a timeout or a lost connection leaves the result of a write open, the backend determines it
//!   before it returns, however long the store is away. Callers that cannot wait may stop waiting; the append
//!   continues.
//! - **Rejected writes.** A store that rejects a write ([`AppendError::NoSpace`], [`AppendError::Denied`])
//!   has changed nothing, and may accept the next one.
//! - **Snapshots.** A snapshot contains the result of all records below its offset. Those records may be
//!   deleted.
//! - **Watch.** [`MetaLog::wait_past`] returns when there is more to read.
//!
//! A handle is cheap to clone, and belongs to the reactor on which it was opened.

use std::path::{Path, PathBuf};
use std::time::Duration;

use reactor::disk;
use thiserror::Error;
use types::{BrokerId, ControllerEpoch, DirectoryId, Offset};
use uuid::Uuid;

use super::batch::LogBatch;
use super::cluster_secret::ClusterSecret;
use super::embedded::reserve::KEPT_FOR_DELETIONS_BYTES;
use super::embedded::{EmbeddedMetaLog, LOG_DIR};
use super::error::{AppendError, LogFault, OpenError, ReadError, SnapshotError};
use super::kraft::{QuorumConfig, QuorumMetaLog};
use super::kv::Store;
#[cfg(feature = "etcd")]
use super::kv::etcd::{EtcdConfig, EtcdStore};
#[cfg(feature = "simulation")]
use super::kv::memory::MemoryCluster;
#[cfg(feature = "zookeeper")]
use super::kv::zookeeper::{ZooKeeperConfig, ZooKeeperStore};
use super::shared::{self, SharedConfig, StoreMetaLog};
use crate::image::ClusterImage;
use crate::record::Record;
use config::Endpoint;

/// The backend and its location.
#[derive(Clone, Debug)]
pub enum StoreConfig {
    /// On this machine's disk. `dir` is the data directory; the log has its own directory in it.
    Embedded { dir: PathBuf },
    #[cfg(feature = "etcd")]
    Etcd { etcd: EtcdConfig, shared: SharedConfig },
    #[cfg(feature = "zookeeper")]
    ZooKeeper {
        zookeeper: ZooKeeperConfig,
        shared: SharedConfig,
    },
    /// The members keep the log themselves.
    Quorum(QuorumConfig),
    /// For simulations and tests.
    #[cfg(feature = "simulation")]
    Memory {
        cluster: MemoryCluster,
        shared: SharedConfig,
    },
}

impl StoreConfig {
    /// The scheme of its address.
    pub fn kind(&self) -> &'static str {
        match self {
            StoreConfig::Embedded { .. } => "embedded",
            #[cfg(feature = "etcd")]
            StoreConfig::Etcd { .. } => "etcd",
            #[cfg(feature = "zookeeper")]
            StoreConfig::ZooKeeper { .. } => "zookeeper",
            StoreConfig::Quorum(_) => super::switch::QUORUM,
            // It stands in for etcd.
            #[cfg(feature = "simulation")]
            StoreConfig::Memory { .. } => "etcd",
        }
    }

    pub(crate) fn dir(&self) -> Option<&Path> {
        match self {
            StoreConfig::Embedded { dir } | StoreConfig::Quorum(QuorumConfig { dir, .. }) => Some(dir),
            #[allow(unreachable_patterns, reason = "a build may have no other store")]
            _ => self.shared()?.dir.as_deref(),
        }
    }

    /// `None` if the members keep the log themselves.
    pub fn shared(&self) -> Option<&SharedConfig> {
        match self {
            StoreConfig::Embedded { .. } | StoreConfig::Quorum(_) => None,
            #[cfg(feature = "etcd")]
            StoreConfig::Etcd { shared, .. } => Some(shared),
            #[cfg(feature = "zookeeper")]
            StoreConfig::ZooKeeper { shared, .. } => Some(shared),
            #[cfg(feature = "simulation")]
            StoreConfig::Memory { shared, .. } => Some(shared),
        }
    }

    /// Starts the client of a shared store.
    #[cfg_attr(not(feature = "simulation"), allow(unused_variables))]
    pub(super) fn connect(&self, member: BrokerId) -> Result<Option<Store>, OpenError> {
        Ok(match self {
            StoreConfig::Embedded { .. } | StoreConfig::Quorum(_) => None,
            #[cfg(feature = "etcd")]
            StoreConfig::Etcd { etcd, .. } => Some(Store::Etcd(start(EtcdStore::start(etcd.clone()))?)),
            #[cfg(feature = "zookeeper")]
            StoreConfig::ZooKeeper { zookeeper, shared } => {
                let store = start(ZooKeeperStore::start(zookeeper.clone(), shared.lease))?;
                Some(Store::ZooKeeper(store))
            }
            #[cfg(feature = "simulation")]
            StoreConfig::Memory { cluster, .. } => Some(Store::Memory(cluster.client(member.0))),
        })
    }

    /// A copy of this configuration that connects only to `endpoint`, one of the [`StoreConfig::endpoints`] of etcd or ZooKeeper.
    #[cfg_attr(not(any(feature = "etcd", feature = "zookeeper")), allow(unused_variables))]
    pub(super) fn through(&self, endpoint: &Endpoint) -> StoreConfig {
        let mut config = self.clone();
        match &mut config {
            #[cfg(feature = "etcd")]
            StoreConfig::Etcd { etcd, .. } => etcd.endpoints = vec![endpoint.clone()],
            #[cfg(feature = "zookeeper")]
            StoreConfig::ZooKeeper { zookeeper, .. } => zookeeper.endpoints = vec![endpoint.clone()],
            _ => {}
        }
        config
    }

    /// The end of a shared store's log, as far as the data directory has followed it. 0 if that is unknown.
    pub(crate) fn followed_end(&self) -> Offset {
        let position = self.dir().and_then(|dir| shared::Position::load(dir).ok()?);
        position.map_or(Offset::ZERO, |position| position.end_offset)
    }

    /// The control listeners of the voters that the configuration names.
    pub fn voter_endpoints(&self) -> Vec<(BrokerId, Endpoint)> {
        match self {
            StoreConfig::Quorum(quorum) => {
                let voters = quorum.voters.iter();
                voters
                    .map(|voter| (voter.key.id, voter.endpoint.clone()))
                    .collect()
            }
            _ => Vec::new(),
        }
    }

    /// Addresses of a store on other machines.
    pub fn endpoints(&self) -> Vec<Endpoint> {
        match self {
            #[cfg(feature = "etcd")]
            StoreConfig::Etcd { etcd, .. } => etcd.endpoints.clone(),
            #[cfg(feature = "zookeeper")]
            StoreConfig::ZooKeeper { zookeeper, .. } => zookeeper.endpoints.clone(),
            StoreConfig::Embedded { .. } | StoreConfig::Quorum(_) => Vec::new(),
            #[cfg(feature = "simulation")]
            StoreConfig::Memory { .. } => Vec::new(),
        }
    }
}

/// This process, as the store and the other members of the cluster know it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    pub id: BrokerId,
    /// New for every start of the process.
    pub incarnation_id: Uuid,
    /// Address of its control thread for other members.
    pub endpoint: Endpoint,
    /// The log directories that it has locked. A member with the same id and one of these directories is its
    /// successor, which proves that this process is dead, whatever its lease says. A member with other
    /// directories is a second broker of the same id.
    pub log_dirs: Vec<DirectoryId>,
    /// The cluster that its data belongs to; `None` if it has none yet.
    pub cluster_id: Option<String>,
    /// Proves to other members that this process belongs to the cluster.
    pub secret: ClusterSecret,
}

impl Member {
    /// A member of a cluster that has an id.
    #[cfg(test)]
    pub fn for_tests(id: i32) -> Member {
        Member {
            id: BrokerId(id),
            incarnation_id: Uuid::from_u128(u128::from(id.unsigned_abs()) + 1000),
            endpoint: Endpoint {
                host: "localhost".to_owned(),
                port: 0,
            },
            log_dirs: vec![DirectoryId(Uuid::from_u128(u128::from(id.unsigned_abs()) + 2000))],
            cluster_id: Some("4L6g3nShT-eMCtK--X86sw".to_owned()),
            secret: ClusterSecret::default(),
        }
    }
}

/// The current controller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leadership {
    pub controller: BrokerId,
    pub epoch: ControllerEpoch,
    /// Address of its control thread.
    pub endpoint: Endpoint,
}

/// Why a member did not become the controller.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum LeadError {
    /// Another member was faster, or the controller is alive after all.
    #[error("node {} is the controller in epoch {}", .0.controller, .0.epoch)]
    Taken(Leadership),
    /// The store does not answer, or has no majority. The caller may retry.
    #[error("the store is not available: {0}")]
    Unavailable(String),
    #[error(transparent)]
    Append(#[from] AppendError),
}

/// The offsets of an appended batch.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Appended {
    pub base_offset: Offset,
    pub last_offset: Offset,
}

/// Identifies a snapshot: the result of all records below `end_offset`, the last of which has `epoch`.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct SnapshotId {
    pub end_offset: Offset,
    pub epoch: ControllerEpoch,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Snapshot {
    pub id: SnapshotId,
    pub records: Vec<Record>,
}

/// An open store.
pub struct Opened {
    pub log: MetaLog,
    /// An empty member of a quorum learns it later: see [`MetaLog::learned_cluster_id`].
    pub cluster_id: String,
}

#[derive(Clone)]
pub enum MetaLog {
    Embedded(EmbeddedMetaLog),
    /// In a store that the members share.
    Shared(StoreMetaLog),
    /// On a quorum of the members.
    Quorum(QuorumMetaLog),
}

impl MetaLog {
    /// Opens the store, repairs what a crash left, and registers `member` for as long as this handle lives.
    /// Waits for a store on other machines. Also returns the cluster's id; a new cluster gets its id here.
    pub async fn open(config: &StoreConfig, member: &Member) -> Result<Opened, OpenError> {
        MetaLog::open_with(config, config.connect(member.id)?, member).await
    }

    /// `client` is the result of [`StoreConfig::connect`].
    pub(super) async fn open_with(
        config: &StoreConfig,
        client: Option<Store>,
        member: &Member,
    ) -> Result<Opened, OpenError> {
        member.secret.prefer_learned(client.is_some());
        if let Some((store, shared)) = client.zip(config.shared()) {
            return MetaLog::open_shared(store, shared, member).await;
        }
        let dir = config.dir().unwrap_or(Path::new(""));
        if let Some(recorded) = shared::recorded_store(dir)? {
            let configured = config.kind();
            return Err(OpenError::OtherStore { recorded, configured });
        }
        let (log, cluster_id) = match config {
            StoreConfig::Quorum(config) => {
                let (log, cluster_id) = QuorumMetaLog::open(config, member)?;
                (MetaLog::Quorum(log), cluster_id)
            }
            _ => {
                let log = EmbeddedMetaLog::open(dir, member.clone())?;
                (
                    MetaLog::Embedded(log),
                    member.cluster_id.clone().unwrap_or_default(),
                )
            }
        };
        Ok(Opened { log, cluster_id })
    }

    /// Ends all writes to the data directory, although other handles may remain: another store continues the log.
    pub fn close(&self) {
        match self {
            MetaLog::Embedded(_) => {}
            MetaLog::Shared(log) => log.close(),
            MetaLog::Quorum(log) => log.close(),
        }
    }

    /// Whether this member keeps the log on its own disk and makes its own snapshots. Otherwise the
    /// controller makes them for all.
    pub fn is_local(&self) -> bool {
        match self {
            MetaLog::Embedded(_) | MetaLog::Quorum(_) => true,
            MetaLog::Shared(_) => false,
        }
    }

    async fn open_shared(store: Store, config: &SharedConfig, member: &Member) -> Result<Opened, OpenError> {
        let embedded = config.dir.as_ref().map(|dir| dir.join(LOG_DIR));
        if let Some(path) = embedded.filter(|path| disk::exists(path)) {
            return Err(OpenError::OtherStore {
                recorded: path.display().to_string(),
                configured: store.name(),
            });
        }
        let (log, cluster_id) = StoreMetaLog::open(store, config, member).await?;
        Ok(Opened {
            log: MetaLog::Shared(log),
            cluster_id,
        })
    }

    /// Waits until this member has the log up to an end that the cluster had after the member opened it. An
    /// older state must not be used to check this broker's directories: topics that it lacks would count as
    /// deleted.
    pub async fn caught_up(&self) -> Result<(), LogFault> {
        match self {
            MetaLog::Embedded(_) | MetaLog::Shared(_) => Ok(()),
            MetaLog::Quorum(log) => log.caught_up().await,
        }
    }

    /// After [`MetaLog::caught_up`], the id that replaces the one in [`Opened`]. `None` if that one is final.
    pub fn learned_cluster_id(&self) -> Option<String> {
        match self {
            MetaLog::Embedded(_) | MetaLog::Shared(_) => None,
            MetaLog::Quorum(log) => Some(log.cluster_id()),
        }
    }

    /// The controller, as far as this member knows.
    pub fn controller(&self) -> Option<Leadership> {
        match self {
            MetaLog::Embedded(log) => log.controller(),
            MetaLog::Shared(log) => log.controller(),
            MetaLog::Quorum(log) => log.controller(),
        }
    }

    /// Whether the controller's log is known to continue this member's. A replica of a quorum learns that from its first fetch.
    pub fn follows_controller(&self) -> bool {
        match self {
            MetaLog::Embedded(_) | MetaLog::Shared(_) => true,
            MetaLog::Quorum(log) => log.follows_controller(),
        }
    }

    /// Waits until the controller or its epoch differs from `seen`.
    pub async fn controller_changed(&self, seen: Option<&Leadership>) -> Option<Leadership> {
        match self {
            MetaLog::Embedded(log) => log.controller_changed(seen).await,
            MetaLog::Shared(log) => log.controller_changed(seen).await,
            MetaLog::Quorum(log) => log.controller_changed(seen).await,
        }
    }

    /// Makes this member the controller in place of `predecessor`, which the caller believes to be dead
    /// (`None`: there is no controller). Begins an epoch and makes it durable by compare-and-set, without
    /// waiting for a lease, so a mere suspicion is enough. A quorum holds an election instead, which another
    /// member may win.
    pub async fn lead(&self, predecessor: Option<ControllerEpoch>) -> Result<ControllerEpoch, LeadError> {
        match self {
            MetaLog::Embedded(log) => Ok(log.lead().await?),
            MetaLog::Shared(log) => log.lead(predecessor).await,
            MetaLog::Quorum(log) => log.lead(predecessor).await,
        }
    }

    /// Ends this member's time as controller, so that another member can take over.
    pub async fn resign(&self, epoch: ControllerEpoch) {
        match self {
            MetaLog::Embedded(_) => {}
            MetaLog::Shared(log) => log.resign(epoch).await,
            MetaLog::Quorum(log) => log.resign(epoch).await,
        }
    }

    /// Why the log rejects writes, as far as known; `None`: it accepts them. In a quorum only the leader
    /// knows.
    pub fn refusal(&self) -> Option<String> {
        match self {
            MetaLog::Embedded(log) => log.refusal(),
            MetaLog::Shared(log) => log.refusal(),
            MetaLog::Quorum(log) => log.refusal(),
        }
    }

    /// Whether `bytes` of records for new partitions leave space for starts and deletions. A shared store
    /// tells only when it rejects a write.
    pub fn has_space_to_grow(&self, bytes: u64) -> bool {
        match self {
            MetaLog::Embedded(log) => log.fits(bytes, KEPT_FOR_DELETIONS_BYTES),
            MetaLog::Shared(_) => true,
            MetaLog::Quorum(log) => log.fits(bytes, KEPT_FOR_DELETIONS_BYTES),
        }
    }

    /// Waits until [`MetaLog::refusal`] differs from `seen`.
    pub async fn refusal_changed(&self, seen: Option<&str>) -> Option<String> {
        match self {
            MetaLog::Embedded(log) => log.refusal_changed(seen).await,
            MetaLog::Shared(log) => log.refusal_changed(seen).await,
            MetaLog::Quorum(log) => log.refusal_changed(seen).await,
        }
    }

    /// Asks the store whether the log still ends before `next`, without an epoch after `epoch`. `false` if no
    /// store can confirm it.
    pub async fn is_unchanged(&self, epoch: ControllerEpoch, next: Offset) -> bool {
        match self {
            MetaLog::Shared(log) => log.is_unchanged(epoch, next).await,
            MetaLog::Embedded(_) | MetaLog::Quorum(_) => false,
        }
    }

    /// How long ago the log last confirmed that this member is the only leader; unlimited if it does not
    /// lead. `None`: only the store can say, see [`MetaLog::is_unchanged`].
    pub fn majority_silence(&self) -> Option<Duration> {
        match self {
            MetaLog::Embedded(_) => Some(Duration::ZERO),
            MetaLog::Shared(_) => None,
            MetaLog::Quorum(log) => Some(log.majority_silence()),
        }
    }

    /// The size into which a [`super::Plan`] for this log divides changes.
    pub fn batch_bytes_max(&self) -> usize {
        match self {
            MetaLog::Shared(_) => shared::VALUE_BYTES_MAX,
            MetaLog::Embedded(_) | MetaLog::Quorum(_) => super::BATCH_BYTES_MAX,
        }
    }

    /// Appends one batch under the controller's epoch. It is durable when this returns. A batch may have at
    /// most [`super::BATCH_BYTES_MAX`] bytes; [`super::Plan`] divides larger changes.
    pub async fn append(&self, epoch: ControllerEpoch, batch: &[Record]) -> Result<Appended, AppendError> {
        match self {
            MetaLog::Embedded(log) => log.append(epoch, batch).await,
            MetaLog::Shared(log) => log.append(epoch, batch).await,
            MetaLog::Quorum(log) => log.append(epoch, batch).await,
        }
    }

    /// Whole batches, beginning with the one that contains `from`: about `max_bytes`, and at least one if
    /// there is one.
    pub async fn read(&self, from: Offset, max_bytes: usize) -> Result<Vec<LogBatch>, ReadError> {
        match self {
            MetaLog::Embedded(log) => log.read(from, max_bytes),
            MetaLog::Shared(log) => log.read(from, max_bytes).await,
            MetaLog::Quorum(log) => log.read(from, max_bytes),
        }
    }

    /// The latest snapshot, from which replay starts.
    pub async fn snapshot(&self) -> Result<Option<Snapshot>, OpenError> {
        match self {
            MetaLog::Embedded(log) => log.snapshot(),
            MetaLog::Shared(log) => log.snapshot().await,
            MetaLog::Quorum(log) => log.snapshot(),
        }
    }

    /// Makes a snapshot of `image`, then deletes older records. Appends continue meanwhile.
    pub async fn write_snapshot(&self, image: ClusterImage) -> Result<SnapshotId, SnapshotError> {
        match self {
            MetaLog::Embedded(log) => log.write_snapshot(image).await,
            MetaLog::Shared(log) => log.write_snapshot(image).await,
            MetaLog::Quorum(log) => log.write_snapshot(image).await,
        }
    }

    /// The voters that elected the last leader; empty if the remaining log does not contain them.
    pub fn voters(&self) -> Vec<BrokerId> {
        match self {
            MetaLog::Embedded(log) => log.voters(),
            // every member may lead
            MetaLog::Shared(_) => Vec::new(),
            MetaLog::Quorum(log) => log.voters(),
        }
    }

    /// Why the log would reject a write now, as far as this member knows without writing. Sends no request:
    /// it reads the state that the client of the store, or the quorum, maintains.
    pub fn obstacle(&self) -> Option<String> {
        match self {
            MetaLog::Embedded(_) | MetaLog::Shared(_) => self.refusal(),
            MetaLog::Quorum(log) => log.obstacle(),
        }
    }

    /// The number of quorum voters that answer, and of all voters, if this member knows.
    pub fn voters_answering(&self) -> Option<(usize, usize)> {
        match self {
            MetaLog::Embedded(_) | MetaLog::Shared(_) => None,
            MetaLog::Quorum(log) => log.voters_answering(),
        }
    }

    /// Whether this member is a voter whose vote does not count, because its disk is new.
    pub fn has_lost_vote(&self) -> bool {
        matches!(self, MetaLog::Quorum(log) if log.has_lost_vote())
    }

    /// This member's address as a voter, if it does not answer there.
    pub fn wrong_address(&self) -> Option<Endpoint> {
        match self {
            MetaLog::Embedded(_) | MetaLog::Shared(_) => None,
            MetaLog::Quorum(log) => log.wrong_address(),
        }
    }

    /// The records that an empty cluster was formatted with, if any.
    pub fn bootstrap_records(&self) -> Result<Option<Vec<Record>>, OpenError> {
        match self {
            MetaLog::Embedded(log) => log.bootstrap_records(),
            MetaLog::Shared(_) => Ok(None),
            MetaLog::Quorum(log) => log.bootstrap_records(),
        }
    }

    /// Bytes of log that a start has to replay after the latest snapshot.
    pub fn bytes_since_snapshot(&self) -> u64 {
        match self {
            MetaLog::Embedded(log) => log.bytes_since_snapshot(),
            MetaLog::Shared(log) => log.bytes_since_snapshot(),
            MetaLog::Quorum(log) => log.bytes_since_snapshot(),
        }
    }

    /// First readable offset.
    pub fn start_offset(&self) -> Offset {
        match self {
            MetaLog::Embedded(log) => log.start_offset(),
            MetaLog::Shared(log) => log.start_offset(),
            MetaLog::Quorum(log) => log.start_offset(),
        }
    }

    /// Offset of the next batch; all records below are durable.
    pub fn end_offset(&self) -> Offset {
        match self {
            MetaLog::Embedded(log) => log.end_offset(),
            MetaLog::Shared(log) => log.end_offset(),
            MetaLog::Quorum(log) => log.end_offset(),
        }
    }

    /// Waits until the end offset is after `offset`, and returns it.
    pub async fn wait_past(&self, offset: Offset) -> Result<Offset, LogFault> {
        match self {
            MetaLog::Embedded(log) => log.wait_past(offset).await,
            MetaLog::Shared(log) => log.wait_past(offset).await,
            MetaLog::Quorum(log) => log.wait_past(offset).await,
        }
    }
}

#[cfg(any(feature = "etcd", feature = "zookeeper"))]
fn start<T>(started: std::io::Result<T>) -> Result<T, OpenError> {
    started.map_err(|source| OpenError::Io {
        operation: "starting a thread",
        path: PathBuf::from("the store's client"),
        source,
    })
}
