//! `--shift-by`, which counts the records that `consume` prints by default. Aborted ones are among them, so no consumer passes
//! more records than the user has named.

use std::collections::BTreeMap;

use client::{AskError, Cluster, Isolation, Topic};
use futures_util::{StreamExt, TryStreamExt, stream};

use super::new_offset::PartitionOffsets;
use crate::records::Filter;
use crate::records::counter::{Counter, PARTITIONS_AT_ONCE};

/// The offsets that lie this many records from the committed ones. Partitions that need no count are left out.
pub async fn count(
    cluster: &Cluster,
    topic: &Topic,
    partitions: &BTreeMap<i32, PartitionOffsets>,
    records: i64,
) -> Result<BTreeMap<i32, i64>, AskError> {
    let counts = partitions.iter().filter_map(|(&partition, &offsets)| {
        let (from, records) = offsets.shift_within(records)?;
        let counter = Counter {
            cluster,
            topic,
            partition,
            filter: Filter {
                isolation: Isolation::ReadUncommitted,
                matcher: None,
                decoder: None,
            },
        };
        Some(async move {
            let offset = match records > 0 {
                true => {
                    counter
                        .after_first(records.unsigned_abs(), from..offsets.end)
                        .await?
                }
                false => {
                    counter
                        .before_last(records.unsigned_abs(), offsets.first..from)
                        .await?
                }
            };
            Ok((partition, offset))
        })
    });
    stream::iter(Vec::from_iter(counts))
        .buffer_unordered(PARTITIONS_AT_ONCE)
        .try_collect()
        .await
}
