//! The store that continues the metadata log after a move.

use std::cell::OnceCell;
use std::ops::Range;
use std::time::Duration;

use config::Endpoint;
use engine::planted::{self, Bug};
use types::{Offset, Timestamp};
use uuid::Uuid;

use super::embedded::snapshot;
use super::error::OpenError;
use super::kraft;
use super::kv::Store;
use super::meta_log::{Member, MetaLog, Opened, SnapshotId, StoreConfig};
use super::shared::{FirstSnapshot, Import, new_id, snapshot_name};
use super::switch::{self, Beginning};
use crate::controller::{Upload, last_move};
use crate::image::ClusterImage;
use crate::quorum::{ReplicaKey, Voter, VoterSet};

/// How often a broker looks whether another one has continued the log.
const LOOK_EVERY: Duration = Duration::from_millis(20);

pub struct Successor {
    pub config: StoreConfig,
    member: Member,
    /// The client of etcd or ZooKeeper. It starts at its first use, because a move may be days away.
    client: OnceCell<Store>,
}

impl Successor {
    pub fn new(config: StoreConfig, member: Member) -> Successor {
        Successor {
            config,
            member,
            client: OnceCell::new(),
        }
    }

    /// `None` for a quorum.
    fn import<'a>(&'a self, cluster_id: &'a str) -> Result<Option<Import<'a>>, OpenError> {
        if self.client.get().is_none()
            && let Some(store) = self.config.connect(self.member.id)?
        {
            let _first = self.client.set(store);
        }
        let shared = self.client.get().zip(self.config.shared());
        Ok(shared.map(|(store, config)| Import::new(store, config, cluster_id)))
    }

    /// Writes the marker by which all brokers recognise a shared store. `None` for a quorum.
    pub async fn mark(&self, image: &ClusterImage) -> Result<Option<Upload>, OpenError> {
        match self.import(image.cluster_id())? {
            Some(import) => import.mark(image.position().offset.next()).await.map(Some),
            None => Ok(None),
        }
    }

    pub async fn unmark(&self, cluster_id: &str, marker: Uuid) {
        if let Ok(Some(import)) = self.import(cluster_id) {
            import.unmark(marker).await;
        }
    }

    /// Tries whether each address of a shared store leads to the one with `marker`, and whether this broker could write `image` to it.
    pub async fn check(&self, image: &ClusterImage, marker: Option<Uuid>) -> Result<(), OpenError> {
        let Some(import) = self.import(image.cluster_id())? else {
            return Ok(());
        };
        if let Some(marker) = marker.filter(|_| !planted::is(Bug::StoreKnownByAddress)) {
            let endpoints = self.config.endpoints();
            if endpoints.len() > 1 {
                let found = endpoints
                    .iter()
                    .map(|at| self.find_marker(at, image.cluster_id(), marker));
                reactor::join_all(found)
                    .await
                    .into_iter()
                    .try_for_each(|found| found)?;
            } else if !import.has_marker(marker).await? {
                return Err(OpenError::NotSameStore("its address".to_owned()));
            }
        }
        import.check(self.member.id, image.position().offset.next()).await
    }

    /// With a client of its own, because a client chooses among its addresses by itself.
    async fn find_marker(&self, at: &Endpoint, cluster_id: &str, marker: Uuid) -> Result<(), OpenError> {
        let single = Successor::new(self.config.through(at), self.member.clone());
        let Some(import) = single.import(cluster_id)? else {
            return Ok(());
        };
        match import.has_marker(marker).await {
            Ok(true) => Ok(()),
            Ok(false) => Err(OpenError::NotSameStore(at.to_string())),
            Err(OpenError::Store(error)) => Err(OpenError::Server {
                at: at.clone(),
                error,
            }),
            Err(error) => Err(error),
        }
    }

    /// The offsets of the cluster's log in etcd or ZooKeeper: empty unless it has moved there and is in use. `None` without an answer.
    pub async fn active_log(&self, cluster_id: &str) -> Option<Range<Offset>> {
        let log = self.import(cluster_id).ok()??.active_log().await.ok()?;
        Some(log.unwrap_or_default())
    }

    /// Writes the next store's first image to a shared store, and reads it back. The controller does that before it ends the log.
    pub async fn upload(&self, first: &ClusterImage) -> Result<(), OpenError> {
        let Some((import, uploaded)) = self.import(first.cluster_id())?.zip(uploaded(first)) else {
            return Ok(());
        };
        import.upload(&uploaded, &encode(first).await?).await
    }

    /// Continues the log in the next store with its `first` image. In a shared store, another broker gets `hold_off` to do that for all.
    /// If the move is one of release 0.6.0, the store lacks the image, and only a broker that `may_upload` writes it.
    pub async fn begin(
        &self,
        first: &ClusterImage,
        hold_off: Duration,
        may_upload: bool,
    ) -> Result<Beginning, OpenError> {
        let id = id_of(first);
        let Some(import) = self.import(first.cluster_id())? else {
            return Ok(Beginning::Snapshot(id, encode(first).await?));
        };
        let deadline = reactor::now() + hold_off;
        while !import.is_done(id.end_offset).await? || planted::is(Bug::ImportReplacesLog) {
            if reactor::now() < deadline {
                reactor::sleep(LOOK_EVERY).await;
                continue;
            }
            let snapshot = match uploaded(first).filter(|_| !planted::is(Bug::StoreKnownByAddress)) {
                Some(uploaded) => uploaded,
                None if may_upload => {
                    let (name, log_id) = (snapshot_name(id, new_id()), None);
                    let own = FirstSnapshot { id, name, log_id };
                    import.upload(&own, &encode(first).await?).await?;
                    own
                }
                None => return Err(OpenError::NotImported),
            };
            import.begin(&snapshot, self.member.secret.bytes()).await?;
            break;
        }
        self.join(first.cluster_id()).await
    }

    /// For a store in which the log has continued already.
    pub async fn join(&self, cluster_id: &str) -> Result<Beginning, OpenError> {
        match self.import(cluster_id)? {
            Some(import) => import.read_back().await.map(Beginning::Position),
            None => Ok(Beginning::EmptyReplica),
        }
    }

    /// Switches the data directory, whose previous log is closed, and opens the store.
    pub async fn open(&self, beginning: Beginning) -> Result<Opened, OpenError> {
        if let Some(dir) = self.config.dir() {
            switch::commit(dir, self.config.kind(), beginning).map_err(|source| OpenError::Io {
                operation: "switching the store",
                path: dir.to_owned(),
                source,
            })?;
        }
        let mut config = self.config.clone();
        if let StoreConfig::Quorum(quorum) = &mut config {
            // A replica without the first snapshot must not found another cluster.
            quorum.has_records = true;
        }
        MetaLog::open_with(&config, self.client.get().cloned(), &self.member).await
    }
}

fn id_of(first: &ClusterImage) -> SnapshotId {
    let position = first.position();
    SnapshotId {
        end_offset: position.offset.next(),
        epoch: position.epoch,
    }
}

/// The snapshot that the controller writes before it ends the log. Its name does not depend on the offset that the end then gets.
fn uploaded(first: &ClusterImage) -> Option<FirstSnapshot> {
    let (id, last) = (id_of(first), last_move(first)?);
    let (upload, end_offset) = (last.upload?, Offset(last.offset));
    Some(FirstSnapshot {
        id,
        name: snapshot_name(SnapshotId { end_offset, ..id }, upload.id),
        log_id: Some(upload.log_id),
    })
}

async fn encode(first: &ClusterImage) -> Result<Vec<u8>, OpenError> {
    let id = id_of(first);
    let voters = last_move(first).into_iter().flat_map(|last| last.voters);
    let voters = VoterSet::new(voters.map(|voter| Voter {
        key: ReplicaKey::new(voter.id, voter.directory),
        endpoint: Endpoint {
            host: voter.host,
            port: voter.port,
        },
    }));
    let log_id = voters.derived_log_id();
    let voters = Some(voters.of_log(Some(log_id))).filter(|voters| !voters.is_empty());
    let (image, quorum, now) = (
        first.clone(),
        kraft::quorum_of(voters.as_ref()),
        Timestamp(reactor::wall_ms()),
    );
    let encoded = reactor::background(move || snapshot::encode(id, now, &quorum, &image.to_records()));
    encoded.await.map_err(OpenError::FirstSnapshot)
}
