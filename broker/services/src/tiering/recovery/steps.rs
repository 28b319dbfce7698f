//! One attempt to bring a leader's log into agreement with the bucket.

use std::rc::Rc;

use bytes::BytesMut;
use node::remote::{Problem, RemoteStorage, topic_folder};
use shard::partition::Partition;
use shard::replication::{Change, apply_change, write_checkpoint};
use shard::topic_config;
use tiered::catalog::Catalog;
use tiered::format::{Manifest, Writer};
use tiered::rules::{Claim, Refusal};
use types::{LeaderEpoch, Offset, TopicIdPartition};

use super::comparison::LocalLog;
use super::error::RecoveryError;
use super::markers;
use super::task::Recoverer;
use crate::tiering::drill;
use crate::tiering::takeover::{TakeOverError, take_over};

pub struct Recovery<'a> {
    recoverer: &'a Recoverer,
    epoch: LeaderEpoch,
    pub partition: Rc<Partition>,
    pub catalog: Catalog,
}

impl Recovery<'_> {
    /// All changes of the log are on stable storage when this succeeds.
    pub async fn run(
        recoverer: &Recoverer,
        key: TopicIdPartition,
        epoch: LeaderEpoch,
    ) -> Result<(), RecoveryError> {
        let (shard, remote) = (&recoverer.shard, &recoverer.remote);
        let (config, folder) = {
            let image = shard.image();
            let topic = image.topic(key.topic_id).ok_or(RecoveryError::Superseded)?;
            if !topic_config::is_in_bucket(&shard.node.config, &image, topic) {
                return Ok(());
            }
            let config = topic_config::resolve(shard, &image, &topic.name);
            let folder = topic_folder(&shard.node.cluster_id, &topic.name, topic.id, &config);
            (config, folder)
        };
        let restored = config.remote.restored.as_ref();
        let is_downloaded = config.remote.has_backup;
        if remote.config.is_read_only && restored.is_none() && is_downloaded {
            // This cluster has written no backup, and could never take a manifest over.
            return Ok(());
        }
        // Downloads take long, and must not keep the other partitions waiting.
        let turns = if is_downloaded {
            &recoverer.download_turns
        } else {
            &recoverer.turns
        };
        let _turn = turns.reserve(1).await;
        let recovery = Recovery {
            recoverer,
            epoch,
            partition: shard.visit(&key).await.map_err(RecoveryError::Open)?,
            catalog: Catalog::new(remote.bucket.clone(), folder.partition(key.partition)),
        };
        recovery.partition.truncation_ended().await;
        recovery.check_role()?;
        let log = &recovery.partition.log;
        let writer = Writer {
            generation: restored.map_or(0, |restored| restored.generation),
            leader_epoch: epoch,
        };
        // The first leader of a restored topic has no predecessor in its generation.
        let is_unclean = restored.is_none_or(|restored| epoch > LeaderEpoch(restored.leader_epoch));
        let claim = Claim::of(writer, log, is_unclean);
        let taken = match config.remote.is_drill() {
            true => Ok(drill::manifest(&recovery.catalog, writer).await?),
            false => take_over(remote, &recovery.catalog, claim)
                .await
                .map(|stored| stored.manifest),
        };
        let manifest = match taken {
            Ok(manifest) => manifest,
            // The remedy is DeleteRecords, which only a leader that serves can take. Its uploader goes on refusing.
            Err(TakeOverError::Refused {
                key,
                refusal: refusal @ (Refusal::Missing { .. } | Refusal::Outdated { .. }),
            }) if claim.confirmed_end <= Some(log.end_offset()) => {
                tracing::warn!(key, %refusal, "a new leader serves its log without a comparison with the bucket");
                return Ok(());
            }
            // The bucket belongs to another cluster for good. Only these disks have the records after the last upload.
            Err(error)
                if is_superseded(remote, &error)
                    && claim.confirmed_end <= Some(log.end_offset())
                    && restored.is_none_or(|restored| {
                        log.latest_epoch() >= Some(LeaderEpoch(restored.leader_epoch))
                    }) =>
            {
                tracing::warn!(topic = %recovery.partition.topic, partition = key.partition.0, %error,
                    "another cluster has restored this partition: a new leader serves its log without a comparison with the bucket");
                return Ok(());
            }
            Err(error) => return Err(error.into()),
        };
        if is_downloaded && restored.is_none() && manifest.compacted_to.is_none() {
            // There is no backup yet. Any segments are those of tiered storage that the user has switched off.
            return Ok(());
        }
        let local = LocalLog {
            start: log.start_offset(),
            end: log.end_offset(),
            latest_epoch: log.latest_epoch(),
            epoch_of: |offset| log.epoch_of(offset),
        };
        match (local.continues(&manifest), is_downloaded) {
            (true, _) => {}
            (false, true) => {
                recovery
                    .change(Change::StartOverAt(manifest.list_start()))
                    .await?;
                let _busy = recovery.partition.mark_busy();
                recovery.download(&manifest).await?;
            }
            (false, false) => {
                recovery
                    .start_at_tiered_end(&manifest, local.next_start(&manifest))
                    .await?
            }
        }
        recovery.end_transactions(&manifest).await?;
        recovery.commit(&manifest).await?;
        // Local retention would take the next records for uploaded ones.
        if log.remote_part().is_some_and(|part| part.end > log.end_offset()) {
            recovery.check_role()?;
            let part = manifest.remote_part(remote.config.delete_delay_ms);
            recovery.partition.confirm_remote(part).await?;
        }
        // Timeline otherwise: the log start of the manifest is only in memory, power fails, and deleted records are served.
        write_checkpoint(shard, &recovery.partition).await?;
        tracing::debug!(topic = %recovery.partition.topic, partition = key.partition.0, tiered_end = %manifest.end,
            end = %log.end_offset(), "recovered from the bucket");
        Ok(())
    }

    async fn start_at_tiered_end(&self, manifest: &Manifest, start: Offset) -> Result<(), RecoveryError> {
        let Some(last) = self.catalog.last_entry(manifest).await? else {
            return self.change(Change::StartOverAt(manifest.end)).await;
        };
        let indexes = &self.catalog.indexes(&last).await?;
        let part = manifest.remote_part(self.recoverer.remote.config.delete_delay_ms);
        self.change(Change::AtTieredEnd { start, part, indexes }).await
    }

    /// Appends markers for the transactions that are open below the tiered end. Even a log that reaches this
    /// end may lack a later marker. A mirror copies the markers from its source, because one of its own would
    /// take an offset of the source.
    async fn end_transactions(&self, manifest: &Manifest) -> Result<(), RecoveryError> {
        let log = &self.partition.log;
        let open = markers::open_below(log, manifest.end);
        if open.is_empty() || self.partition.is_mirror() {
            return Ok(());
        }
        let Some(last) = self.catalog.last_entry(manifest).await? else {
            return Ok(());
        };
        let indexes = self.catalog.indexes(&last).await?;
        open.iter().try_for_each(|producer| {
            self.append(markers::marker(producer, &indexes, log.end_offset(), self.epoch)?)
        })
    }

    async fn change(&self, change: Change<'_>) -> Result<(), RecoveryError> {
        self.check_role()?;
        apply_change(&self.recoverer.shard, &self.partition, self.epoch, change).await?;
        self.check_role()
    }

    pub fn append(&self, batch: BytesMut) -> Result<(), RecoveryError> {
        self.check_role()?;
        let appended = self.partition.append_as_follower(self.epoch, batch);
        appended.ok_or(RecoveryError::Superseded)??;
        Ok(())
    }

    /// Uploaded records were committed, so consumers may read them before a follower has caught up.
    pub async fn commit(&self, manifest: &Manifest) -> Result<(), RecoveryError> {
        let partition = &self.partition;
        let committed = partition.log.commit(partition.log.end_offset()).await;
        committed.inspect_err(|_| self.recoverer.shard.disk_failed(partition))?;
        partition.follow_watermarks(self.epoch, manifest.end, manifest.log_start);
        Ok(())
    }

    /// After any wait, this replica may lead, or follow another broker.
    fn check_role(&self) -> Result<(), RecoveryError> {
        let is_wanted = self
            .recoverer
            .recovering(&self.partition.id, self.epoch)
            .is_some();
        let has_role = !self.partition.leads() && self.partition.leader_epoch() == self.epoch.0;
        (is_wanted && has_role)
            .then_some(())
            .ok_or(RecoveryError::Superseded)
    }
}

/// Whether a restore has taken over the whole cluster, or the partition's topic.
fn is_superseded(remote: &RemoteStorage, error: &TakeOverError) -> bool {
    match error {
        TakeOverError::Refused {
            refusal: Refusal::Fenced { own, found },
            ..
        } => found.generation > own.generation,
        _ => matches!(remote.problem(), Some(Problem::Superseded { .. })),
    }
}
