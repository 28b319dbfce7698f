//! The task of a shard that writes the backups.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use node::remote::{Problem, RemoteStorage};
use reactor::Instant;
use shard::{Shard, ShardId};
use tiered::bucket::BucketError;
use tiered::format::backup::BackupError;

use super::cluster::ClusterSaver;
use super::ends::EndsSaver;
use super::offsets::OffsetsSaver;
use super::predecessor;
use super::uploads::UploadsSaver;

#[derive(Debug, thiserror::Error)]
pub enum SaveError {
    #[error("{0}")]
    Bucket(#[from] BucketError),
    #[error("{0}")]
    Encode(#[from] BackupError),
    #[error("{0}")]
    Owner(#[from] Problem),
    #[error(
        "{key} is the backup of another cluster with the same id: it names topic {topic}, which has records in the bucket and is unknown \
         here. Run `ringlog cluster restore` on a new cluster without that ringlog.cluster.id, or remove that folder of backups"
    )]
    Predecessor { key: String, topic: String },
}

/// Runs as long as the shard.
pub async fn run(shard: Rc<Shard>, remote: Arc<RemoteStorage>) {
    let every = Duration::from_millis(remote.config.backup_ms);
    let look_every = every.min(Duration::from_millis(remote.config.task_interval_ms));
    let (mut cluster, mut offsets) = (ClusterSaver::default(), OffsetsSaver::default());
    let (mut uploads, mut ends) = (UploadsSaver::default(), EndsSaver::default());
    let (mut has_failed, mut owns_backups) = (false, false);
    let (status, index) = (&remote.counters.backups, shard.id().0);
    while !shard.partitions.is_stopping() {
        let rounds = &remote.counters.upload_rounds;
        let round = rounds.await_backups(index, look_every).await;
        let every = if round.is_some() { Duration::ZERO } else { every };
        status.begin(index, reactor::now());
        if !may_write(&shard, &remote) {
            // Without a fault of the bucket, this broker has nothing to write: others take over its duties.
            if remote.problem().is_none() {
                status.complete(index);
            }
            // Another broker may write the metadata meanwhile.
            cluster = ClusterSaver::default();
            continue;
        }
        let save = async {
            if !owns_backups {
                predecessor::check(&shard, &remote.bucket).await?;
                owns_backups = true;
            }
            let of_cluster = match shard.id() {
                ShardId(0) => {
                    let of_metadata = cluster.save_if_due(&shard, &remote, every).await;
                    of_metadata.and(uploads.save_if_due(&shard, &remote, every).await)
                }
                _ => Ok(()),
            };
            let saved = of_cluster.and(offsets.save_due(&shard, &remote, every).await);
            match shard.id() {
                ShardId(0) => saved.and(ends.save_if_due(&shard, &remote, every).await),
                _ => saved,
            }
        };
        let saved = save.await;
        match &saved {
            Err(error) if !has_failed => {
                tracing::warn!(%error, "cannot write a backup to the bucket: trying again")
            }
            Ok(()) if has_failed => tracing::info!("backups are written to the bucket again"),
            _ => {}
        }
        has_failed = saved.is_err();
        // A saver that has lost the right to write skips its backup.
        if let Some(round) = round.filter(|_| may_write(&shard, &remote)) {
            rounds.report_backups(round, index, saved.as_ref().copied().map_err(ToString::to_string));
        }
        match saved {
            Ok(()) => status.complete(index),
            Err(error) => status.fail(index, error.to_string()),
        }
    }
}

/// Whether the interval that began `at` still lasts, so that the next backup waits.
pub fn is_recent(at: Instant, every: Duration) -> bool {
    reactor::now().saturating_since(at) < every
}

/// Without a live session this broker's image and offsets may be older than the newest backup.
pub fn may_write(shard: &Shard, remote: &RemoteStorage) -> bool {
    remote.is_writable() && shard.node.session.is_live(reactor::now())
}
