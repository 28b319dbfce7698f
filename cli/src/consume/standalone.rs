//! Consumes without a group.

use std::pin::pin;

use client::{AskError, Cluster, FetchConfig, Reader, Topic};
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
    let mut reader = Reader::new(command.filter().isolation, FetchConfig::default());
    for topic in topics {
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
    printer.finish()?;
    Ok(outcome?)
}
