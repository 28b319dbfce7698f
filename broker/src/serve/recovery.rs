//! The third stage: brings the log directories and the listeners into the state that the metadata and the journals describe.

use std::sync::Arc;

use config::BrokerConfig;
use metadata::image::ClusterImage;
use node::log_dirs::{self, DirIndex, Directories, FoundPartitions, Incarnations, Locked, ReplayProgress};
use node::machine::disks::Disk;
use reactor::Task;
use types::BrokerId;

use super::claim::Resources;
use super::control::Control;
use super::error::ServeError;
use crate::admin::{Life, Stage};

pub(super) struct Recovered {
    pub directories: Directories,
    pub last_run: FoundPartitions,
    /// Records this process in the directories, and must end before the broker registers. `None` for a single broker.
    pub recording: Option<Task<Incarnations>>,
}

#[reactor::boxed(?Send)]
pub(super) async fn recover(
    life: &Life,
    resources: &mut Resources,
    control: &Control,
    locked: Locked,
) -> Result<Recovered, ServeError> {
    let (config, image) = (&resources.config, &control.started.image);
    life.waits_for("the log directories");
    let directories = locked.complete(image)?;
    // A dedicated controller has no partitions, so it opens no journal.
    if let Some(dir) = config
        .journal
        .dir
        .as_deref()
        .filter(|_| !config.is_dedicated_controller())
    {
        directories.set().add_journal_disk(dir);
    }
    directories.set().disks().for_each(Disk::warn_if_in_memory);
    let own = BrokerId(config.node_id);
    let registered = image.node(own).map(AsRef::as_ref);
    let returned = Incarnations::returned(&directories, registered);
    let recording = control
        .is_cluster
        .then(|| Incarnations::record(&directories, control.incarnation_id, registered));
    resources.connector.follow(image, own);
    let last_run = replay(&directories, image, config, &returned, life).await?;
    resources.listeners.apply_stored(image, config).await;
    Ok(Recovered {
        directories,
        last_run,
        recording,
    })
}

/// Finds the partitions in the directories, and copies missing records from the journals to their logs.
async fn replay(
    directories: &Directories,
    image: &Arc<ClusterImage>,
    config: &Arc<BrokerConfig>,
    returned: &[DirIndex],
    life: &Life,
) -> Result<FoundPartitions, ServeError> {
    let own = BrokerId(config.node_id);
    directories.adopt_checkpoints(image, own)?;
    let retention_check_ms = i64::try_from(config.log.retention_check_interval_ms).unwrap_or(i64::MAX);
    let mut last_run = directories.find_partitions(image, own, returned, retention_check_ms, |topic| {
        shard::topic_config::is_in_bucket(config, image, topic)
    })?;
    let progress = Arc::new(ReplayProgress::default());
    life.enter(Stage::Recovering(progress.clone()));
    log_dirs::replay_journals(&mut last_run, image, config, &progress).await;
    match log_dirs::metadata_lost(directories.set(), &config.store) {
        Some(lost) => Err(lost.into()),
        None => Ok(last_run),
    }
}
