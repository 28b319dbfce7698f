//! The operator's restore command, and a consumer of the restored topic.

use std::net::SocketAddr;
use std::time::Duration;

use clap::{Args, FromArgMatches};
use cli::RestoreCluster;
use kafka_protocol::messages::MetadataRequest;
use tiered::bucket::Bucket;
use types::ErrorCode;

use super::saved::{Records, Saved, records_of};
use crate::access::{Access, Leaders, pause};
use crate::invariants::RESTORED;

/// The operator's number among the clients of the bucket. Those of brokers are lower.
pub const OPERATOR: usize = 100;
const TIMEOUT: Duration = Duration::from_secs(5);

pub async fn cluster_id(access: &Access) -> String {
    loop {
        let request = MetadataRequest::default().with_topics(Some(Vec::new()));
        let answer = access.ask(access.any_broker(), &request).await;
        if let Some(id) = answer.ok().and_then(|answer| answer.cluster_id) {
            return id.to_string();
        }
        pause().await;
    }
}

/// Repeats the command until it succeeds, as its messages advise.
pub async fn restore(bucket: Bucket, brokers: Vec<SocketAddr>, old_id: String) {
    let words = [
        "restore",
        "file:///simulated",
        "--without-acls",
        "--from-cluster",
        &old_id,
    ];
    let matches = RestoreCluster::augment_args(clap::Command::new("restore")).get_matches_from(words);
    let command = RestoreCluster::from_arg_matches(&matches).expect("valid flags");
    let brokers: Vec<String> = brokers.iter().map(SocketAddr::to_string).collect();
    while let Err(error) = command.run_unattended(brokers.join(","), TIMEOUT, &bucket).await {
        reactor::sim::trace_line(&format!("the restore has failed: {error}"));
        reactor::sleep(Duration::from_secs(1)).await;
    }
}

/// Reads the offsets of the saved segments, and for a compacted topic all later ones. Returns the records and the high watermark.
pub async fn read(access: &Access, saved: &Saved, partition: usize) -> (Records, i64) {
    let (mut found, mut leaders, mut high_watermark) = (Records::new(), Leaders::default(), 0);
    for segment in saved.segments.iter().filter(|one| one.partition == partition) {
        let Some(((first, record), (last, _))) = segment
            .records
            .first_key_value()
            .zip(segment.records.last_key_value())
        else {
            continue;
        };
        let mut next = found
            .last_key_value()
            .map_or(*first, |(read, _)| *first.max(&(read + 1)));
        while next <= *last || record.key.is_some() && next < high_watermark {
            let Some(part) = fetch(access, &mut leaders, partition, next).await else {
                continue;
            };
            if part.error_code != 0 || part.high_watermark <= next {
                let (code, end) = (ErrorCode::from_code(part.error_code), part.high_watermark);
                let text = format!(
                    "{}: a fetch at {next} gets {code}, and the end {end}",
                    segment.key
                );
                access.model.violate(RESTORED, text);
                return (found, high_watermark);
            }
            high_watermark = part.high_watermark;
            let bytes = part.records.unwrap_or_default();
            found.extend(records_of(&bytes).expect("whole batches"));
            let ends = engine::batch::Batches::new(&bytes).flatten();
            next = ends.map(|batch| batch.next_offset().0).fold(next, i64::max);
        }
    }
    (found, high_watermark)
}

/// `None` after an error that a consumer retries.
async fn fetch(
    access: &Access,
    leaders: &mut Leaders,
    partition: usize,
    from: i64,
) -> Option<kafka_protocol::messages::fetch_response::PartitionData> {
    if let Some((leader, epoch)) = leaders.of(partition)
        && let Ok(answer) = access.ask(leader, &leaders.fetch(partition, epoch, from)).await
        && let Some(part) = answer
            .responses
            .into_iter()
            .flat_map(|topic| topic.partitions)
            .next()
        && let ErrorCode::None | ErrorCode::OffsetOutOfRange | ErrorCode::CorruptMessage =
            ErrorCode::from_code(part.error_code)
    {
        return Some(part);
    }
    pause().await;
    if let Some(found) = access.leaders(leaders).await {
        *leaders = found;
    }
    None
}
