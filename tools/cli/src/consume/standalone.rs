//! Consumes without a group.

use std::pin::pin;

use client::{AskError, Cluster, Topic, list_offsets};
use futures_util::future::{Either, select};

use super::Consume;
use super::printer::Printer;
use crate::CliError;

/// Prints records until Ctrl-C or the given end.
pub async fn consume(
    cluster: &Cluster,
    command: &Consume,
    topics: &[Topic],
    mut printer: Printer<'_>,
) -> Result<(), CliError> {
    let mut reader = command.reader();
    for topic in topics {
        if let Some(ranges) = &command.ranges {
            let partitions: Vec<i32> = ranges.0.keys().copied().collect();
            let ends = list_offsets(cluster, &topic.name, &partitions, command.isolation().end()).await?;
            for ((partition, offsets), end) in ranges.0.iter().zip(ends.into_values()) {
                reader.add(topic, *partition, offsets.start..offsets.end.min(end));
            }
            continue;
        }
        for partition in &command.partitions {
            topic.partition(*partition)?;
        }
        let mut partitions = topic.indexes();
        partitions
            .retain(|partition| command.partitions.is_empty() || command.partitions.contains(partition));
        command
            .assign(cluster, &mut reader, topic, &partitions, |_| None)
            .await?;
    }
    let read_all = async {
        while !(printer.is_done() || reader.is_done()) {
            printer.print_next(cluster, &mut reader).await?;
        }
        Ok::<(), AskError>(())
    };
    let outcome = match select(pin!(read_all), pin!(reactor::shutdown_signal())).await {
        Either::Left((outcome, _)) => outcome,
        Either::Right(_) => Ok(()),
    };
    let failures = printer.finish()?;
    outcome?;
    failures.result()
}
