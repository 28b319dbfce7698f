//! `ringlog topic delete-records`.

use std::collections::BTreeMap;
use std::ops::Range;

use client::{AskError, Cluster, Isolation, OffsetSpec, Topic, list_offsets, refused, retry, text};
use kafka_protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use kafka_protocol::messages::{DeleteRecordsRequest, TopicName};
use serde_json::json;
use types::ErrorCode;

use crate::arguments::TopicPartitions;
use crate::records::{Filter, OffsetTarget};
use crate::{Answer, Context, Error, OPERAND, Parsed, Table, request, time};

request! {
    pub struct DeleteRecords: "topic delete-records" -> Deletions {
        topic: Parsed<TopicPartitions> => OPERAND,
        /// -1: all current records.
        before: Option<i64> => "before",
        before_time: Option<Parsed<i64>> => "before-time",
    }
}

/// A partition that has failed beside others is a row with its reason, and no error.
pub struct Deletions {
    pub table: Table,
    /// The partitions that have lost records.
    pub shortened: usize,
    /// One sentence for each partition that has failed.
    pub failures: Vec<String>,
}

/// The progress of a deletion over all its tries.
#[derive(Default)]
struct Progress {
    /// The first remaining offset of each partition that is done.
    first_offsets: BTreeMap<i32, i64>,
    /// The last failure of each other partition.
    failures: BTreeMap<i32, String>,
    /// Whether a try that has failed may have deleted records.
    is_open: bool,
}

impl DeleteRecords {
    async fn ask(&self, cluster: &Context<'_>) -> Result<Answer<Deletions>, Error> {
        let (limit, records) = match (&self.before_time, self.before) {
            (Some(ms), _) => (
                OffsetTarget::Time(ms.value),
                format!("the records before {}", time::format(ms.value)),
            ),
            (None, Some(offset @ 0..)) => (
                OffsetTarget::Offset(offset),
                format!("the records before offset {offset}"),
            ),
            (None, _) => (OffsetTarget::Latest, "all records".to_owned()),
        };
        let topic = &self.topic.topic;
        let before = self.offsets(cluster, limit).await?;
        let partitions = Vec::from_iter(before.keys().copied());
        let starts = list_offsets(cluster, topic, &partitions, OffsetSpec::Earliest).await?;
        let ends = list_offsets(cluster, topic, &partitions, OffsetSpec::Latest).await?;
        let plan = plan(topic, &before, &starts, &ends)?;
        let count = plan.values().filter(|doomed| !doomed.is_empty()).count();
        if count > 0 {
            (cluster.confirm)(&format!(
                "Delete {records} in {count} of the partitions of {topic}"
            ))?;
        }
        let mut progress = Progress::default();
        let tries = retry(cluster.timeout(), async || {
            progress
                .delete(cluster, &cluster.topic(topic).await?, &plan)
                .await
        });
        match tries.await {
            Err(error) if progress.first_offsets.is_empty() => Err(match progress.is_open {
                true => AskError::OutcomeUnknown(error.into()).into(),
                false => error.into(),
            }),
            _ => {
                let deletions = progress.outcome(&plan);
                Ok(Answer::new(deletions.table.to_json(), deletions))
            }
        }
    }

    /// The offset of each partition before which records are deleted. "All records" also gets a fixed offset:
    /// with -1, the broker would use the new end of the log at each retry, and delete records that were
    /// produced after a lost response.
    async fn offsets(&self, cluster: &Cluster, limit: OffsetTarget) -> Result<BTreeMap<i32, i64>, AskError> {
        let topic = cluster.topic(&self.topic.topic).await?;
        let all = || topic.partitions.iter().map(|partition| partition.index).collect();
        let partitions: Vec<i32> = self.topic.partitions.clone().unwrap_or_else(all);

        let all_records = Filter {
            isolation: Isolation::ReadUncommitted,
            matcher: None,
            decoder: None,
        };
        limit.offsets(cluster, &topic, &partitions, all_records).await
    }
}

/// The offsets that each partition loses. An offset beyond the records of any partition is probably a slip, and stops the whole deletion.
fn plan(
    topic: &str,
    before: &BTreeMap<i32, i64>,
    starts: &BTreeMap<i32, i64>,
    ends: &BTreeMap<i32, i64>,
) -> Result<BTreeMap<i32, Range<i64>>, AskError> {
    let mut plan = BTreeMap::new();
    for (index, &before) in before {
        let (Some(&start), Some(&end)) = (starts.get(index), ends.get(index)) else {
            let lacks = format!("{topic}-{index}");
            return Err(AskError::Incomplete {
                what: "ListOffsets",
                lacks,
            });
        };
        if before > end && start < end {
            return Err(AskError::Refused {
                what: format!("{topic}-{index}"),
                code: ErrorCode::OffsetOutOfRange,
                message: Some(format!(
                    "it ends at offset {end}, so nothing was deleted in any partition"
                )),
            });
        }
        plan.insert(*index, start..before.min(end));
    }
    Ok(plan)
}

impl Progress {
    /// One try for the partitions that are not done. A failure stops no other partition. Returns one that is worth a retry, if any is.
    ///
    /// Partitions with nothing to delete are asked, too: the answer says that all replicas have fsynced an earlier deletion.
    async fn delete(
        &mut self,
        cluster: &Cluster,
        topic: &Topic,
        plan: &BTreeMap<i32, Range<i64>>,
    ) -> Result<(), AskError> {
        let mut errors: Vec<(Vec<i32>, AskError)> = Vec::new();
        let mut by_leader: BTreeMap<i32, Vec<DeleteRecordsPartition>> = BTreeMap::new();
        for (index, doomed) in plan
            .iter()
            .filter(|(index, _)| !self.first_offsets.contains_key(index))
        {
            let asked = DeleteRecordsPartition::default()
                .with_partition_index(*index)
                .with_offset(doomed.end);
            match topic.leader(*index) {
                Ok(leader) => by_leader.entry(leader).or_default().push(asked),
                Err(error) => errors.push((vec![*index], error)),
            }
        }
        for (leader, partitions) in by_leader {
            let indexes = Vec::from_iter(partitions.iter().map(|asked| asked.partition_index));
            let asked = DeleteRecordsTopic::default()
                .with_name(TopicName(text(&topic.name)))
                .with_partitions(partitions);
            let request = DeleteRecordsRequest::default()
                .with_topics(vec![asked])
                .with_timeout_ms(cluster.timeout().as_millis() as i32);
            let answered = match cluster.ask_broker(leader, &request).await {
                Ok(answer) => answer.topics.into_iter().flat_map(|topic| topic.partitions),
                Err(error) => {
                    errors.push((indexes, error));
                    continue;
                }
            };
            for partition in answered {
                let (index, code) = (partition.partition_index, partition.error_code);
                // The response has no field for a message.
                let reason = (code == ErrorCode::PolicyViolation.code()).then(|| text(POLICIES));
                match refused(format!("{}-{index}", topic.name), code, reason.as_ref()) {
                    Ok(()) => drop(self.first_offsets.insert(index, partition.low_watermark)),
                    Err(error) => errors.push((vec![index], error)),
                }
            }
        }
        for (indexes, error) in &errors {
            self.is_open |= error.leaves_outcome_open();
            self.failures
                .extend(indexes.iter().map(|index| (*index, error.to_string())));
        }
        let errors = errors.into_iter().map(|(_, error)| error);
        errors
            .min_by_key(|error| !error.is_retriable())
            .map_or(Ok(()), Err)
    }

    /// The first offset of a partition that has failed is unknown: its leader may have deleted the records.
    fn outcome(&self, plan: &BTreeMap<i32, Range<i64>>) -> Deletions {
        let mut table = Table::new(["PARTITION", "FIRST OFFSET", "FIRST OFFSET BEFORE", "OUTCOME"]);
        let (mut shortened, mut failures) = (0, Vec::new());
        for (index, doomed) in plan {
            let first = self.first_offsets.get(index);
            let outcome = match first {
                Some(_) if doomed.is_empty() => "nothing to delete",
                Some(_) => {
                    shortened += 1;
                    "deleted"
                }
                None => {
                    let reason = self.failures.get(index).map_or("no answer", String::as_str);
                    failures.push(format!("partition {index}: {reason}"));
                    reason
                }
            };
            table.row([json!(index), json!(first), json!(doomed.start), json!(outcome)]);
        }
        Deletions {
            table,
            shortened,
            failures,
        }
    }
}

const POLICIES: &str =
    "the topic has ringlog.delete.protection, is only compacted, is a read-only mirror, or holds the schemas";

#[cfg(test)]
mod tests {
    use super::*;

    fn offsets(offsets: [i64; 3]) -> BTreeMap<i32, i64> {
        (0..).zip(offsets).collect()
    }

    /// Breaks in production: the command reports only an error, and the other partitions have lost their records.
    #[test]
    fn all_partitions_are_checked_before_the_first_deletion() {
        let planned = |ends| plan("t", &offsets([50; 3]), &offsets([0, 70, 0]), &offsets(ends));
        let doomed = Vec::from_iter(planned([100, 100, 0]).unwrap().into_values());
        assert_eq!(doomed, [0..50, Range { start: 70, end: 50 }, 0..0]);
        assert_eq!(
            planned([100, 100, 20]).unwrap_err().to_string(),
            "t-2: OFFSET_OUT_OF_RANGE: it ends at offset 20, so nothing was deleted in any partition"
        );
    }

    /// Breaks in production: a broker dies during a deletion, and nobody learns which partitions have lost their records.
    #[test]
    fn each_partition_has_its_own_outcome() {
        let progress = Progress {
            first_offsets: [(0, 50), (1, 0)].into(),
            failures: [(0, "retried".to_owned()), (2, "t-2 has no leader now".to_owned())].into(),
            is_open: false,
        };
        let deletions = progress.outcome(&[(0, 10..50), (1, 0..0), (2, 0..50)].into());
        assert_eq!((deletions.shortened, deletions.failures.len()), (1, 1));
        let expected = json!([
            {"partition": 0, "first_offset": 50, "first_offset_before": 10, "outcome": "deleted"},
            {"partition": 1, "first_offset": 0, "first_offset_before": 0, "outcome": "nothing to delete"},
            {"partition": 2, "first_offset": null, "first_offset_before": 0, "outcome": "t-2 has no leader now"},
        ]);
        assert_eq!(deletions.table.to_json(), expected);
    }
}
