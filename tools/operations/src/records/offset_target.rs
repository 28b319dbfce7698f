//! `--from` and `--until`: a position in each partition of a topic.

use std::collections::BTreeMap;

use client::{
    AskError, Cluster, FetchedBatch, Isolation, OffsetSpec, Reader, Topic, TransactionOutcome, list_offsets,
};
use engine::batch::Record;
use futures_util::{StreamExt, TryStreamExt, stream};
use types::LeanCollect;

use crate::records::Matcher;
use crate::records::counter::{Counter, PARTITIONS_AT_ONCE};
use crate::schema::{DecodedRecord, Decoder};
use crate::{bare_time, typed_time};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OffsetTarget {
    Earliest,
    Latest,
    Offset(i64),
    /// Before the last records, of which there are this many.
    Last(u64),
    /// Milliseconds since the epoch.
    Time(i64),
}

/// The records that count.
#[derive(Clone, Copy)]
pub struct Filter<'a> {
    pub isolation: Isolation,
    /// `None`: all records.
    pub matcher: Option<&'a Matcher>,
    /// The matcher also looks at the JSON that this decoder makes.
    pub decoder: Option<&'a Decoder>,
}

pub fn parse_offset_target(text: &str) -> Result<OffsetTarget, String> {
    Ok(match text {
        "earliest" | "beginning" | "start" => OffsetTarget::Earliest,
        "latest" | "end" => OffsetTarget::Latest,
        _ if let Some(Ok(count)) = text.strip_prefix('-').map(str::parse) => OffsetTarget::Last(count),
        _ if let Ok(offset @ 0..) = text.parse() => OffsetTarget::Offset(offset),
        _ => OffsetTarget::Time(typed_time::unambiguous(text)?.ok_or(
            "expected earliest, latest, an offset, -N for the last N records, an age like -1h, or a time like 2026-01-31T12:00:00Z or @MS; \
             a range is --from A --until B",
        )?),
    })
}

/// Where reading begins. From a time in the future, it would begin at the end, with records from before that time.
pub fn parse_start(text: &str) -> Result<OffsetTarget, String> {
    match parse_offset_target(text)? {
        OffsetTarget::Time(ms) => typed_time::check_past(ms, reactor::wall_ms()).map(OffsetTarget::Time),
        target => Ok(target),
    }
}

impl OffsetTarget {
    /// The offset of this target in each partition.
    pub async fn offsets(
        self,
        cluster: &Cluster,
        topic: &Topic,
        partitions: &[i32],
        filter: Filter<'_>,
    ) -> Result<BTreeMap<i32, i64>, AskError> {
        if partitions.is_empty() {
            return Ok(BTreeMap::new());
        }
        let list = async |spec| list_offsets(cluster, &topic.name, partitions, spec).await;
        match self {
            OffsetTarget::Offset(offset) => {
                if bare_time::as_recent_time(offset).is_some() {
                    bare_time::check_offset(
                        &topic.name,
                        offset,
                        list(OffsetSpec::Latest).await?.into_values(),
                    )?;
                }
                Ok(partitions
                    .iter()
                    .map(|partition| (*partition, offset))
                    .lean_collect())
            }
            OffsetTarget::Earliest => list(OffsetSpec::Earliest).await,
            OffsetTarget::Latest => list(filter.isolation.end()).await,
            OffsetTarget::Time(ms) => {
                // The ends first: a record that arrives between the two questions must not be skipped.
                let mut offsets = list(filter.isolation.end()).await?;
                // negative times have other meanings in the protocol
                let found = list(OffsetSpec::AtTimestamp(ms.max(0))).await?;
                offsets.extend(found.into_iter().filter(|(_, offset)| *offset >= 0));
                Ok(offsets)
            }
            OffsetTarget::Last(count) => {
                let starts = list(OffsetSpec::Earliest).await?;
                let ends = list(filter.isolation.end()).await?;
                let searches =
                    starts
                        .into_iter()
                        .zip(ends)
                        .map(|((partition, start), (_, end))| async move {
                            let counter = Counter {
                                cluster,
                                topic,
                                partition,
                                filter,
                            };
                            Ok((partition, counter.before_last(count, start..end).await?))
                        });
                stream::iter(searches)
                    .buffer_unordered(PARTITIONS_AT_ONCE)
                    .try_collect()
                    .await
            }
        }
    }

    /// Like [`OffsetTarget::offsets`], but never behind the current end.
    pub async fn ends(
        self,
        cluster: &Cluster,
        topic: &Topic,
        partitions: &[i32],
        filter: Filter<'_>,
    ) -> Result<BTreeMap<i32, i64>, AskError> {
        let mut ends = OffsetTarget::Latest
            .offsets(cluster, topic, partitions, filter)
            .await?;
        if self != OffsetTarget::Latest {
            for (partition, offset) in self.offsets(cluster, topic, partitions, filter).await? {
                ends.entry(partition).and_modify(|end| *end = offset.min(*end));
            }
        }
        Ok(ends)
    }
}

impl Filter<'_> {
    /// Fetches once, and shows the records that count until `visit` returns false.
    pub async fn read(
        self,
        cluster: &Cluster,
        reader: &mut Reader,
        mut visit: impl FnMut(&FetchedBatch<'_>, TransactionOutcome, &Record<'_>, &DecodedRecord) -> bool,
    ) -> Result<(), AskError> {
        let Some(decoder) = self.decoder else {
            let plain = DecodedRecord::default();
            let read = reader.read_with_outcomes(cluster, |batch, outcome| {
                batch.for_each_record(|record| {
                    self.matcher.is_some_and(|matcher| !matcher.takes(record))
                        || visit(batch, outcome, record, &plain)
                })
            });
            return read.await;
        };
        let mut visit_match = |batch: &FetchedBatch<'_>,
                               outcome: TransactionOutcome,
                               record: &Record<'_>,
                               decoded: &DecodedRecord| {
            self.matcher
                .is_some_and(|matcher| !matcher.takes_decoded(record, decoded))
                || visit(batch, outcome, record, decoded)
        };
        decoder.read(cluster, reader, &mut visit_match).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offsets_and_times_are_distinguished() {
        assert_eq!(parse_offset_target("earliest"), Ok(OffsetTarget::Earliest));
        assert_eq!(parse_offset_target("end"), Ok(OffsetTarget::Latest));
        assert_eq!(
            parse_offset_target("1700000000000"),
            Ok(OffsetTarget::Offset(1_700_000_000_000))
        );
        assert_eq!(
            parse_offset_target("@1700000000000"),
            Ok(OffsetTarget::Time(1_700_000_000_000))
        );
        assert_eq!(
            parse_offset_target("2023-11-14T22:13:20Z"),
            Ok(OffsetTarget::Time(1_700_000_000_000))
        );
        assert_eq!(parse_offset_target("-1"), Ok(OffsetTarget::Last(1)));
        for age in ["-1h", "@-60m"] {
            let (before, target, after) = (reactor::wall_ms(), parse_offset_target(age), reactor::wall_ms());
            assert!(
                matches!(target, Ok(OffsetTarget::Time(ms)) if (before..=after).contains(&(ms + 3_600_000)))
            );
        }
        assert!(parse_offset_target("9999-01-01").is_ok());
        assert!(parse_start("9999-01-01").unwrap_err().contains("in the future"));
        for wrong in [
            "",
            "-",
            "--1",
            "@",
            "@-1",
            "@x",
            "@1700000000",
            "first",
            "1h",
            "-1y",
            "5:9",
        ] {
            assert!(parse_offset_target(wrong).is_err(), "{wrong}");
        }
    }
}
