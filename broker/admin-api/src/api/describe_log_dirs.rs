//! DescribeLogDirs: the partitions in each log directory, their sizes, and the space of the volume.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;

use api::Api;
use api::handling::reply::text;
use api::request::{Call, Outcome};
use net::messages::{
    DescribeLogDirsPartition, DescribeLogDirsRequest, DescribeLogDirsResponse, DescribeLogDirsResult,
    DescribeLogDirsTopic,
};
use node::log_dirs::{DirIndex, LogDir};
use shard::{Shard, TimeSlice};
use types::{AclOperation, ErrorCode, ResourceType};

pub static API: Api = Api::new(35, "DescribeLogDirs", (1, 5), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Describe, ResourceType::Cluster)]);

const UNKNOWN_BYTES: i64 = -1;

/// One partition, as its shard reports it.
struct Row {
    dir: DirIndex,
    topic: Arc<str>,
    partition: DescribeLogDirsPartition,
}

type Topics = BTreeMap<Arc<str>, Vec<DescribeLogDirsPartition>>;

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: DescribeLogDirsRequest = call.decode()?;
    if let Err(code) = call.context.authorize_for_cluster() {
        return call.reply(&DescribeLogDirsResponse {
            error_code: code.code(),
            ..Default::default()
        });
    }
    let wanted: Option<Vec<(String, Vec<i32>)>> = request.0.topics.map(|topics| {
        topics
            .into_iter()
            .map(|topic| (topic.topic.to_string(), topic.partitions))
            .collect()
    });
    let wants = |topic: &str, index: i32| match &wanted {
        None => true,
        Some(wanted) => wanted
            .iter()
            .any(|(name, indexes)| name == topic && indexes.contains(&index)),
    };
    let mut by_dir: BTreeMap<DirIndex, Topics> = BTreeMap::new();
    // A client that names no topic wants only the directories.
    let of_shards = match wanted.as_ref().is_some_and(Vec::is_empty) {
        true => Vec::new(),
        false => shard.everywhere(rows).await?,
    };
    let mut slice = TimeSlice::begin();
    for row in of_shards.into_iter().flatten() {
        slice.pause_if_over().await;
        if wants(&row.topic, row.partition.partition_index) {
            let topics = by_dir.entry(row.dir).or_default();
            topics.entry(row.topic).or_default().push(row.partition);
        }
    }
    let mut results = Vec::with_capacity(shard.node.log_dirs.count());
    for (index, dir) in shard.node.log_dirs.iter() {
        let mut result = describe(dir, by_dir.remove(&index).unwrap_or_default()).await;
        result.is_cordoned = dir.is_online() && shard.node.log_dirs.is_cordoned(index);
        results.push(result);
    }
    call.reply(&DescribeLogDirsResponse {
        error_code: ErrorCode::None.code(),
        results,
        ..Default::default()
    })
}

async fn rows(shard: Rc<Shard>) -> Vec<Row> {
    let all = shard.measured().await;
    let (mut rows, mut slice) = (Vec::with_capacity(all.len()), TimeSlice::begin());
    for measured in all {
        slice.pause_if_over().await;
        let row = |dir, bytes: u64, lag: i64, is_future| Row {
            dir,
            topic: measured.topic.clone(),
            partition: DescribeLogDirsPartition {
                partition_index: measured.partition.0,
                partition_size_bytes: i64::try_from(bytes).unwrap_or(i64::MAX),
                offset_lag: lag.max(0),
                is_future,
            },
        };
        let lag = measured.end_offset - measured.high_watermark;
        rows.push(row(measured.dir, measured.bytes, lag, false));
        if let Some(future) = &measured.future {
            let lag = measured.end_offset - future.end_offset;
            rows.push(row(future.dir, future.bytes, lag, true));
        }
    }
    rows
}

/// For an offline directory, the response has only the error, as in Kafka.
async fn describe(dir: &LogDir, topics: Topics) -> DescribeLogDirsResult {
    let log_dir = text(dir.path().display().to_string());
    if !dir.is_online() {
        return DescribeLogDirsResult {
            error_code: ErrorCode::KafkaStorageError.code(),
            log_dir,
            topics: Vec::new(),
            total_bytes: UNKNOWN_BYTES,
            usable_bytes: UNKNOWN_BYTES,
            is_cordoned: false,
        };
    }
    let path: PathBuf = dir.path().to_owned();
    // On a helper thread: a disk that hangs must not hang the shard.
    let space = reactor::background(move || reactor::disk::space(&path))
        .await
        .ok()
        .or_else(|| dir.space());
    let bytes = |amount: u64| i64::try_from(amount).unwrap_or(i64::MAX);
    let topics = topics.into_iter().map(|(name, partitions)| DescribeLogDirsTopic {
        name: text(name.to_string()),
        partitions,
    });
    DescribeLogDirsResult {
        error_code: ErrorCode::None.code(),
        log_dir,
        topics: topics.collect(),
        total_bytes: space.map_or(UNKNOWN_BYTES, |space| bytes(space.total)),
        usable_bytes: space.map_or(UNKNOWN_BYTES, |space| bytes(space.free)),
        is_cordoned: false,
    }
}
