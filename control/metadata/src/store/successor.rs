//! The store that continues the metadata log after a move.

use std::cell::OnceCell;
use std::time::Duration;

use config::Endpoint;
use engine::planted::{self, Bug};
use types::{Offset, Timestamp};

use super::embedded::snapshot;
use super::error::OpenError;
use super::kraft;
use super::kv::Store;
use super::meta_log::{Member, MetaLog, Opened, SnapshotId, StoreConfig};
use super::shared::Import;
use super::switch;
use crate::controller::last_move;
use crate::image::ClusterImage;
use crate::quorum::{ReplicaKey, Voter, VoterSet};

/// How often a broker looks whether another one has imported the log.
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
            && let Some(store) = self.config.connect(&self.member)?
        {
            let _first = self.client.set(store);
        }
        let shared = self.client.get().zip(self.config.shared());
        Ok(shared.map(|(store, config)| Import::new(store, config, cluster_id)))
    }

    /// Tries whether this broker could write `image` to the store.
    pub async fn check(&self, image: &ClusterImage) -> Result<(), OpenError> {
        match self.import(image.cluster_id())? {
            Some(import) => import.check(self.member.id, image.position().offset.next()).await,
            None => Ok(()),
        }
    }

    /// Whether etcd or ZooKeeper has the cluster's log now, and has got it after `offset`.
    pub async fn is_active_after(&self, cluster_id: &str, offset: Offset) -> bool {
        match self.import(cluster_id) {
            Ok(Some(import)) => import.is_active_after(offset).await.unwrap_or(false),
            Ok(None) | Err(_) => false,
        }
    }

    /// Gives the store its first image. In a shared store, another broker gets `hold_off` to do that for all; without
    /// `may_import`, it has to. A replica of a quorum writes its own: the result is that snapshot, for [`Successor::open`].
    pub async fn prepare(
        &self,
        first: &ClusterImage,
        hold_off: Duration,
        may_import: bool,
    ) -> Result<Option<(SnapshotId, Vec<u8>)>, OpenError> {
        let position = first.position();
        let id = SnapshotId {
            end_offset: position.offset.next(),
            epoch: position.epoch,
        };
        let Some(import) = self.import(first.cluster_id())? else {
            return Ok(Some((id, encode(id, first).await?)));
        };
        let deadline = reactor::now() + hold_off;
        while reactor::now() < deadline {
            if import.is_done(id.end_offset).await? && !planted::is(Bug::ImportReplacesLog) {
                return Ok(None);
            }
            reactor::sleep(LOOK_EVERY).await;
        }
        if !may_import {
            return Err(OpenError::NotImported);
        }
        let bytes = encode(id, first).await?;
        import.run(id, &bytes, &self.member.secret).await?;
        Ok(None)
    }

    /// Switches the data directory, whose previous log is closed, and opens the store.
    pub async fn open(&self, first: Option<(SnapshotId, Vec<u8>)>) -> Result<Opened, OpenError> {
        if let Some(dir) = self.config.dir() {
            switch::commit(dir, self.config.kind(), first).map_err(|source| OpenError::Io {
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

async fn encode(id: SnapshotId, first: &ClusterImage) -> Result<Vec<u8>, OpenError> {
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
