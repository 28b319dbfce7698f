//! Writes the checkpoint files, periodically and at the end.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use config::{BrokerConfig, LogUpkeep};
use engine::directory::{DirectoryError as EngineError, PartitionCheckpoint};
use engine::segment::is_disk_failure;
use types::LeanCollect;
use uuid::Uuid;

use super::directories::Directories;
use super::error::DirectoryError;
use super::set::DirIndex;

/// One partition's entry in the checkpoint files.
pub struct Checkpoint {
    pub dir: DirIndex,
    pub topic_id: Uuid,
    pub partition: PartitionCheckpoint,
}

/// How often to check whether journals have advanced recovery points.
const CHECK_EVERY: Duration = Duration::from_millis(250);

/// Writes the checkpoints as long as the broker runs: periodically, and soon after journals have advanced
/// recovery points. A start after a crash then has little to check. For `gather` see [`write_checkpoints`].
pub async fn keep_checkpoints(
    directories: Directories,
    config: Arc<BrokerConfig>,
    gather: impl AsyncFn() -> Option<Vec<Checkpoint>>,
) {
    let every = interval(&config.log);
    let mut done = directories.set().checkpoints_done();
    let mut written_at = reactor::now();
    loop {
        reactor::sleep(every.min(CHECK_EVERY)).await;
        let is_due = reactor::now().saturating_since(written_at) >= every;
        let has_moved = std::mem::replace(&mut done, directories.set().checkpoints_done()) != done;
        if !is_due && !has_moved {
            continue;
        }
        written_at = reactor::now();
        if let Err(error) = write_checkpoints(&directories, &gather).await {
            tracing::error!(%error, "cannot write checkpoints: the next start will check more of the logs");
        }
    }
}

/// The shortest interval of the three checkpoints, because their files are written together. As in Kafka, 0
/// means never.
fn interval(log: &LogUpkeep) -> Duration {
    let intervals_ms = [
        log.recovery_checkpoint_interval_ms,
        log.start_offset_checkpoint_interval_ms,
        log.high_watermark_checkpoint_interval_ms,
    ];
    let shortest_ms = intervals_ms.into_iter().filter(|ms| *ms > 0).min();
    shortest_ms.map_or(Duration::MAX, Duration::from_millis)
}

/// Writes the checkpoints that `gather` collects from all shards. Uses helper threads, because the main
/// thread accepts connections meanwhile. While the broker stops, a shard may be gone; then `gather` returns
/// `None` and nothing is written. A directory whose disk fails goes offline. A full disk, a lack of
/// descriptors or an invalid file is no disk failure.
pub async fn write_checkpoints(
    directories: &Directories,
    gather: impl AsyncFn() -> Option<Vec<Checkpoint>>,
) -> Result<(), DirectoryError> {
    let counts_before: BTreeMap<DirIndex, u64> = directories
        .set()
        .iter()
        .map(|(index, dir)| (index, dir.truncation_count()))
        .lean_collect();
    let Some(gathered) = gather().await else {
        return Ok(());
    };
    let mut by_dir: BTreeMap<DirIndex, Vec<Checkpoint>> = BTreeMap::new();
    for checkpoint in gathered {
        by_dir.entry(checkpoint.dir).or_default().push(checkpoint);
    }
    let mut first_error = Ok(());
    for (index, directory) in directories.online() {
        let checkpoints = by_dir.remove(&index).unwrap_or_default();
        let (set, before) = (directories.set().clone(), counts_before.get(&index).copied());
        let written = reactor::background(move || {
            let named = checkpoints
                .iter()
                .map(|checkpoint| (checkpoint.partition.partition.topic.clone(), checkpoint.topic_id));
            let ids = ids_by_topic(named);
            let partitions: Vec<_> = checkpoints
                .into_iter()
                .map(|checkpoint| checkpoint.partition)
                .collect();
            let mut directory = directory.files();
            // A follower's log was truncated meanwhile, and these checkpoints may be from before. The next
            // round writes correct ones.
            if before != Some(set.get(index).truncation_count()) {
                return Ok(());
            }
            directory.write_checkpoints(&partitions)?;
            Ok(directory.write_topic_ids(ids)?)
        });
        if let Err(error) = written.await {
            if is_disk_fault(&error) {
                directories.set().get(index).fail(&error);
            }
            first_error = first_error.and(Err(error));
        }
    }
    first_error
}

fn is_disk_fault(error: &DirectoryError) -> bool {
    matches!(error, DirectoryError::Engine(EngineError::Io { source, .. }) if is_disk_failure(source))
}

/// The topic id of each name. The shards do not answer at the same moment. If a topic was deleted and created
/// again, one shard may know the old id and another the new one. The name then gets no id, and its
/// checkpoints are ignored.
pub(super) fn ids_by_topic(named: impl Iterator<Item = (String, Uuid)>) -> BTreeMap<String, Uuid> {
    let mut ids = BTreeMap::new();
    for (topic, id) in named {
        let known = ids.entry(topic).or_insert(id);
        if *known != id {
            *known = Uuid::nil();
        }
    }
    ids
}

#[cfg(test)]
mod tests {
    use config::Settings;

    use super::*;

    /// Breaks in production: an operator shortens an interval for faster recovery, but checkpoints still come
    /// every five seconds.
    #[test]
    fn the_shortest_interval_counts() {
        let interval = |properties: &str| {
            let mut settings = Settings::default();
            settings.add_file(properties.as_bytes()).unwrap();
            let (config, _) = BrokerConfig::from_settings(settings).unwrap();
            super::interval(&config.log)
        };
        assert_eq!(interval(""), Duration::from_secs(5));
        for name in [
            "log.flush.offset.checkpoint.interval.ms",
            "log.flush.start.offset.checkpoint.interval.ms",
            "replica.high.watermark.checkpoint.interval.ms",
        ] {
            assert_eq!(
                interval(&format!("{name}=700")),
                Duration::from_millis(700),
                "{name}"
            );
        }
        assert_eq!(
            interval("replica.high.watermark.checkpoint.interval.ms=0"),
            Duration::from_secs(60)
        );
    }

    /// Breaks in production: shard 0 reports the old `t-0`, shard 1 the new `t-1`. After a crash, the old log
    /// start offset would empty the new `t-0`.
    #[test]
    fn a_name_with_two_topic_ids_has_no_checkpoints() {
        let (old, new) = (Uuid::from_u128(1), Uuid::from_u128(2));
        let named = [("t", old), ("u", old), ("t", new), ("t", old), ("u", old)]
            .map(|(topic, id)| (topic.to_owned(), id));
        let ids = ids_by_topic(named.into_iter());
        assert_eq!(ids, [("t".to_owned(), Uuid::nil()), ("u".to_owned(), old)].into());
    }
}
