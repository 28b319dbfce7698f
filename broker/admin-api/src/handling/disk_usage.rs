//! Answers the question about the use of the disks: [`net::disk_usage`]. It reads the size of each file that the broker owns, and never
//! enters a folder of somebody else.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::path::Path;
use std::rc::Rc;
use std::sync::atomic::Ordering;

use engine::directory::{DirName, PartitionUsage, StrayFolder};
use engine::journal::JOURNAL_DIR;
use metadata::store::embedded::LOG_DIR;
use net::disk_usage::{DiskUsage, StrayUsage};
use node::access::RequestContext;
use node::log_dirs::LogDirs;
use reactor::disk;
use shard::replication::SAVED_RECORDS_FOLDER;
use shard::{Shard, ShardGone};
use types::{AclOperation, ErrorCode, LeanSort, ResourceType};

use super::exclusive::Exclusive;

/// A broker that returns after a long time may have a stray for each of its former replicas.
const STRAYS_LISTED_MAX: usize = 20;

static MEASUREMENT: Exclusive = Exclusive::new();

/// The bytes of each replica's batches, by the name of its folder.
type LogSizes = BTreeMap<String, u64>;
/// The name, the origin and the bytes of each stray.
type Strays = Vec<(String, StrayFolder, u64)>;

pub async fn measure(
    shard: &Rc<Shard>,
    context: &RequestContext,
) -> Result<Result<Vec<DiskUsage>, ErrorCode>, ShardGone> {
    let turn = match MEASUREMENT.turn().await {
        Ok(turn) => turn,
        Err(code) => return Ok(Err(code)),
    };
    let replicas = shard
        .everywhere(async |shard: Rc<Shard>| shard.measured().await)
        .await?;
    let dirs = shard.node.log_dirs.clone();
    let measured = reactor::background_low_priority(move || {
        let (_turn, mut sizes) = (turn, LogSizes::new());
        for replica in replicas.into_iter().flatten() {
            sizes.insert(
                format!("{}-{}", replica.topic, replica.partition.0),
                replica.bytes,
            );
        }
        Vec::from_iter(
            dirs.disks()
                .filter_map(|disk| of_directory(&dirs, disk.path(), &sizes)),
        )
    });
    let measured = measured.await;
    let image = shard.image();
    let is_visible = |folder: &StrayFolder| {
        let topic = folder.topic.as_ref();
        topic.is_none_or(|topic| context.allows(AclOperation::Describe, ResourceType::Topic, topic))
    };
    let named = measured.into_iter().map(|(mut usage, strays)| {
        let visible = strays.into_iter().filter(|(_, folder, _)| is_visible(folder));
        let listed = visible.map(|(name, folder, bytes)| StrayUsage {
            name,
            bytes,
            has_topic: folder.topic_id.is_some_and(|id| image.topic(id).is_some()),
        });
        usage.largest_strays = listed.collect();
        usage
    });
    Ok(Ok(named.collect()))
}

/// `None`: the directory cannot be read. Blocking.
fn of_directory(dirs: &LogDirs, path: &Path, sizes: &LogSizes) -> Option<(DiskUsage, Strays)> {
    let (device, log_dir) = (disk::usage(path).ok()?.device, dirs.by_path(path));
    let (mut usage, mut partitions, mut strays) =
        (DiskUsage::default(), PartitionUsage::default(), Strays::new());
    for entry in disk::read_dir(path).ok()? {
        let (name, entry_path) = (entry.name.as_str(), path.join(&entry.name));
        let allocated = || {
            let mut sum = 0;
            disk::visit_allocated(&entry_path, device, &mut |_, bytes| sum += bytes);
            sum
        };
        // Partitions come first, because a topic may be named like any other entry.
        if let Some(size_bytes) = sizes.get(name) {
            partitions.add(&entry_path, device, *size_bytes);
        } else if let Some(folder) = StrayFolder::read(path, name) {
            strays.push((name.to_owned(), folder, allocated()));
        } else if let Some(sum) = use_of(name, &mut usage) {
            *sum += allocated();
        }
    }
    let reusable_bytes = log_dir.map_or(0, |dir| dirs.get(dir).reusable_bytes().load(Ordering::Relaxed));
    let (deleted, spares) = partitions.deleted_and_spares(reusable_bytes);
    let (space, file_system) = (disk::space(path).ok()?, disk::usage(path).ok()?);
    let usage = DiskUsage {
        path: path.display().to_string(),
        is_journal_disk: log_dir.is_none(),
        used: file_system.used_bytes,
        reserved: space
            .total
            .saturating_sub(file_system.used_bytes + file_system.available_bytes),
        logs: partitions.batches,
        indexes: partitions.indexes,
        deleted: usage.deleted + deleted,
        spares,
        strays: strays.iter().map(|(.., bytes)| bytes).sum(),
        copies: usage.copies + partitions.cleaned,
        saved: usage.saved + partitions.damaged,
        ..usage
    };
    strays.lean_sort_by_key(|(.., bytes)| Reverse(*bytes));
    strays.truncate(STRAYS_LISTED_MAX);
    Some((usage, strays))
}

/// The sum that an entry of a directory counts for, unless it is a replica or a stray. `None`: the broker does not own it.
fn use_of<'u>(name: &str, usage: &'u mut DiskUsage) -> Option<&'u mut u64> {
    let is_metadata = name == LOG_DIR
        || name.starts_with("ringlog-")
        || name.ends_with("-offset-checkpoint")
        || ["meta.properties", "metadata.store"].contains(&name);
    match DirName::parse(name) {
        DirName::Deleted => Some(&mut usage.deleted),
        DirName::Future => Some(&mut usage.copies),
        _ if name.starts_with(JOURNAL_DIR) => Some(&mut usage.journal),
        _ if name == SAVED_RECORDS_FOLDER => Some(&mut usage.saved),
        // The folder of a replica that is being created or deleted. Its topic may begin with "ringlog-".
        DirName::Partition(_) if name != LOG_DIR => None,
        _ => is_metadata.then_some(&mut usage.metadata),
    }
}
