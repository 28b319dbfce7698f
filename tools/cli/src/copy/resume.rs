//! Finds where a run starts and ends in each partition.

use std::collections::BTreeMap;

use client::{AskError, FetchConfig, Isolation, OffsetSpec, Producer, Reader, list_offsets};
use operations::records::OffsetTarget;

use super::checkpoint::{Checkpoint, Recovery};
use super::link::{Link, Side};
use super::{COMMITTED, CopyTopic};
use crate::{CliError, output};

type Offsets = BTreeMap<i32, i64>;

pub struct Start {
    /// For each partition of the source.
    pub checkpoints: BTreeMap<i32, Checkpoint>,
    pub is_resumed: bool,
}

/// Rejects an offset that the source lacks, before the destination is created. Other positions are always valid.
pub async fn check_first_range(source: &Side<'_>, command: &CopyTopic) -> Result<(), CliError> {
    let (Side { cluster, topic, .. }, partitions) = (source, source.topic.indexes());
    if let Some(from @ OffsetTarget::Offset(_)) = command.from {
        let ends = offsets(source, &partitions, OffsetSpec::Latest).await?;
        for (partition, start) in from.offsets(cluster, topic, &partitions, COMMITTED).await? {
            check_start(source, partition, start, ends[&partition])?;
        }
    }
    if let OffsetTarget::Offset(_) = command.until {
        command.until.ends(cluster, topic, &partitions, COMMITTED).await?;
    }
    Ok(())
}

fn check_start(source: &Side<'_>, partition: i32, start: i64, end: i64) -> Result<(), CliError> {
    match start > end {
        false => Ok(()),
        true => Err(CliError::Copy(format!(
            "the copy would start at offset {start} of {}-{partition}, which ends at {end}",
            source.topic.name
        ))),
    }
}

/// Continues from the stored checkpoints. Partitions without one start at `--from`, with the producer's own id.
pub async fn start(link: &Link<'_>, producer: &Producer, command: &CopyTopic) -> Result<Start, CliError> {
    let (source, destination) = (&link.source, &link.destination);
    let partitions = source.topic.indexes();
    let mut saved = link.load().await?;
    saved.retain(|partition, _| source.topic.partition(*partition).is_ok());
    let is_resumed = !saved.is_empty();
    if is_resumed && command.from.is_some() {
        output::warn(&format!(
            "--from applies only to the first run; this one continues the progress in group {}",
            link.group
        ));
    }
    let firsts = offsets(destination, &partitions, OffsetSpec::Earliest).await?;
    let ends = offsets(destination, &partitions, OffsetSpec::Latest).await?;
    let mut new = partitions.clone();
    new.retain(|partition| !saved.contains_key(partition));
    if !command.append
        && new
            .iter()
            .any(|partition| firsts.get(partition) != ends.get(partition))
    {
        return Err(CliError::Copy(format!(
            "topic {} has records, and group {} has no progress of this copy; with --append, the source is added behind them",
            destination.topic.name, link.group
        )));
    }
    let (mut checkpoints, has_others) = recover(link, saved, &firsts, &ends).await?;
    if has_others && !command.append {
        output::warn(&format!(
            "other producers have written to topic {} since the last run",
            destination.topic.name
        ));
    }
    let from = command.from.unwrap_or(OffsetTarget::Earliest);
    for (partition, source_offset) in from
        .offsets(source.cluster, &source.topic, &new, COMMITTED)
        .await?
    {
        let (Some(numbering), Some(end)) = (producer.numbering(partition), ends.get(&partition)) else {
            continue;
        };
        let checkpoint = Checkpoint {
            source_offset,
            offset: *end,
            numbering,
            announced: Default::default(),
        };
        checkpoints.insert(partition, checkpoint);
    }
    fit_to_source(source, &mut checkpoints).await?;
    Ok(Start {
        checkpoints,
        is_resumed,
    })
}

/// Looks in the destination for the batches that the checkpoints announce. Also tells whether others have written there.
async fn recover(
    link: &Link<'_>,
    saved: BTreeMap<i32, Checkpoint>,
    firsts: &Offsets,
    ends: &Offsets,
) -> Result<(BTreeMap<i32, Checkpoint>, bool), CliError> {
    let Side { cluster, topic, .. } = &link.destination;
    let unclear = |partition: i32, why: &str| {
        CliError::Copy(format!(
            "cannot continue the copy into {}-{partition}: {why}. Delete the topic and copy again, or delete group {} and choose \
             the start with --append --from",
            topic.name, link.group
        ))
    };
    let mut reader = Reader::new(Isolation::ReadUncommitted, FetchConfig::default());
    let (mut recoveries, mut has_others) = (BTreeMap::new(), false);
    for (partition, checkpoint) in saved {
        let (first, end) = (firsts[&partition], ends[&partition]);
        if end < checkpoint.offset {
            return Err(unclear(partition, "it has lost records that it had acknowledged"));
        }
        match checkpoint.announced.is_empty() {
            true => has_others |= end > checkpoint.offset,
            false => reader.add(topic, partition, checkpoint.offset.max(first)..end),
        }
        recoveries.insert(partition, Recovery::new(checkpoint));
    }
    while !reader.is_done() {
        let read = reader.read(cluster, |fetched| {
            if let Some(recovery) = recoveries.get_mut(&fetched.partition) {
                recovery.observe(fetched.batch.header());
            }
            Ok(fetched.wanted.end)
        });
        read.await?;
    }
    let mut checkpoints = BTreeMap::new();
    for (partition, recovery) in recoveries {
        has_others |= recovery.has_others;
        let checkpoint = recovery
            .finish(ends[&partition])
            .map_err(|why| unclear(partition, why))?;
        checkpoints.insert(partition, checkpoint);
    }
    Ok((checkpoints, has_others))
}

/// Skips, with a warning, what the source has deleted. Refuses a start behind its end, before that start is saved.
async fn fit_to_source(
    source: &Side<'_>,
    checkpoints: &mut BTreeMap<i32, Checkpoint>,
) -> Result<(), CliError> {
    let partitions = source.topic.indexes();
    let firsts = offsets(source, &partitions, OffsetSpec::Earliest).await?;
    let ends = offsets(source, &partitions, OffsetSpec::Latest).await?;
    for (partition, checkpoint) in checkpoints {
        let (name, next) = (&source.topic.name, checkpoint.source_offset);
        let (first, end) = (firsts[partition], ends[partition]);
        check_start(source, *partition, next, end)?;
        if next < first {
            output::warn(&format!(
                "offsets {next} to {} of {name}-{partition} have been deleted, and are missing in the copy",
                first - 1
            ));
            checkpoint.source_offset = first;
        }
    }
    Ok(())
}

/// Where the run ends in the source. Warns if an open transaction holds records back.
pub async fn ends(source: &Side<'_>, until: OffsetTarget) -> Result<Offsets, AskError> {
    let Side { cluster, topic, .. } = source;
    let partitions = topic.indexes();
    // first, so that records which arrive in between do not look like held back
    let written = offsets(source, &partitions, OffsetSpec::Latest).await?;
    let ends = until.ends(cluster, topic, &partitions, COMMITTED).await?;
    let held = ends
        .iter()
        .filter(|(partition, end)| written.get(partition) > Some(end));
    let held: Vec<String> = held.map(|(partition, _)| partition.to_string()).collect();
    if until == OffsetTarget::Latest && !held.is_empty() {
        output::warn(&format!(
            "this run stops before open transactions in partitions {} of {}; a later run copies the rest",
            held.join(", "),
            topic.name
        ));
    }
    Ok(ends)
}

/// Has an offset for each of the partitions.
async fn offsets(side: &Side<'_>, partitions: &[i32], spec: OffsetSpec) -> Result<Offsets, AskError> {
    let offsets = list_offsets(side.cluster, &side.topic.name, partitions, spec).await?;
    match partitions
        .iter()
        .find(|partition| !offsets.contains_key(partition))
    {
        None => Ok(offsets),
        Some(partition) => Err(AskError::Incomplete {
            what: "ListOffsets",
            lacks: format!("partition {partition}"),
        }),
    }
}
