//! Sends batches, and keeps account of the lines that were written, so that a failure can tell where to continue.

use std::cell::{Cell, RefCell};

use client::{AskError, Cluster, Producer};
use reactor::join_all;
use types::ErrorCode;

use super::pending::Collected;
use crate::CliError;
use crate::output::progress;

/// Brokers accept requests of this size, unless somebody has lowered their limits far below the defaults.
const REQUEST_BYTES_SAFE: usize = 1 << 20;

pub struct Sender<'a> {
    cluster: &'a Cluster,
    producer: &'a Producer,
    written: Cell<u64>,
    last_line_written: Cell<u64>,
    /// Records whose batch got no final answer.
    unsure: Cell<u64>,
    /// The failure with the lowest line.
    failure: RefCell<Option<(u64, CliError)>>,
}

/// The sender has a failure to report.
pub struct Stopped;

impl<'a> Sender<'a> {
    pub fn new(cluster: &'a Cluster, producer: &'a Producer) -> Sender<'a> {
        Sender {
            cluster,
            producer,
            written: Cell::new(0),
            last_line_written: Cell::new(0),
            unsure: Cell::new(0),
            failure: RefCell::new(None),
        }
    }

    /// Sends batches of different partitions at the same time. Waits for all answers, also after a failure: the count must be right.
    pub async fn send(&self, batches: Vec<(i32, Collected)>) -> Result<(), Stopped> {
        let sends = batches
            .into_iter()
            .map(|(partition, batch)| self.send_batch(partition, batch));
        join_all(sends).await.into_iter().collect()
    }

    /// A broker refuses a batch as a whole. Its halves are then sent one after the other, until all fit or one record is to blame.
    async fn send_batch(&self, partition: i32, batch: Collected) -> Result<(), Stopped> {
        let mut left = vec![batch];
        while let Some(batch) = left.pop() {
            let (line, last_line, count) =
                (batch.first_line(), batch.last_line(), batch.record_count() as u64);
            let (spare, built) = ((count > 1).then(|| batch.clone()), batch.build());
            let is_large = built.as_ref().is_ok_and(|built| built.len() > REQUEST_BYTES_SAFE);
            let sent = match built {
                Ok(built) => self.producer.send(self.cluster, partition, built).await,
                Err(error) => Err(error.into()),
            };
            let Err(error) = sent else {
                self.written.set(self.written.get() + count);
                self.last_line_written
                    .set(self.last_line_written.get().max(last_line));
                continue;
            };
            match spare
                .filter(|_| may_concern_one_record(&error))
                .and_then(Collected::halves)
            {
                Some([first, second]) => left.extend([second, first]),
                None => {
                    if error.is_retriable() {
                        self.unsure.set(self.unsure.get() + count);
                    }
                    return Err(self.stop(line, refusal(line, error, is_large)));
                }
            }
        }
        Ok(())
    }

    /// Notes why a line cannot be written.
    pub fn stop(&self, line: u64, error: CliError) -> Stopped {
        let mut failure = self.failure.borrow_mut();
        if failure.as_ref().is_none_or(|(known, _)| line < *known) {
            *failure = Some((line, error));
        }
        Stopped
    }

    /// The number of records, or the failure with that number. `first_unsent` is the lowest line that still waits for its batch.
    pub fn finish(self, first_unsent: Option<u64>) -> Result<u64, CliError> {
        let written = self.written.get();
        let Some((line, error)) = self.failure.into_inner() else {
            return Ok(written);
        };
        let missing = first_unsent.map_or(line, |unsent| unsent.min(line));
        let which = match written {
            0 => String::new(),
            _ if self.last_line_written.get() < missing => format!(": all before line {missing}"),
            _ => format!(": all before line {missing}, and some later ones in other partitions"),
        };
        let unsure = match self.unsure.get() {
            0 => String::new(),
            count => format!(
                "; {} without an answer may be stored, too",
                progress::records(count)
            ),
        };
        Err(CliError::Explained {
            text: format!("{error}; {} written{which}{unsure}", progress::records(written)),
            cause: Box::new(error),
        })
    }
}

fn may_concern_one_record(error: &AskError) -> bool {
    use ErrorCode::{InvalidRecord, InvalidTimestamp, MessageTooLarge, RecordListTooLarge};
    matches!(
        error.code(),
        Some(MessageTooLarge | RecordListTooLarge | InvalidRecord | InvalidTimestamp)
    )
}

/// Names the line, and the setting behind a refusal if the broker's message does not.
fn refusal(line: u64, error: AskError, is_large: bool) -> CliError {
    let has_reason = matches!(&error, AskError::Refused { message: Some(_), .. });
    let setting = match error.code() {
        Some(ErrorCode::InvalidRecord) if !has_reason => " (a topic with cleanup.policy=compact needs keys)",
        Some(ErrorCode::InvalidTimestamp) => {
            " (see the topic's message.timestamp.before.max.ms and .after.max.ms)"
        }
        Some(ErrorCode::RecordListTooLarge) => " (see the topic's segment.bytes)",
        None if is_large && error.is_lost_connection() => {
            " (a broker closes the connection at a request above socket.request.max.bytes)"
        }
        _ => "",
    };
    CliError::Explained {
        text: format!("line {line}: {error}{setting}"),
        cause: Box::new(error.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a record without a schema id is blamed on compaction, or a bare error code leaves the user without a cause.
    #[test]
    fn compaction_is_suggested_only_if_the_broker_gives_no_reason() {
        let explain = |reason: Option<&str>| {
            let reason = reason.map(client::text);
            let refused = client::refused("orders-0", ErrorCode::InvalidRecord.code(), reason.as_ref());
            refusal(7, refused.unwrap_err(), false).to_string()
        };
        let (bare, explained) = (explain(None), explain(Some("no schema id")));
        assert!(bare.contains("cleanup.policy=compact"), "{bare}");
        assert!(
            explained.contains("no schema id") && !explained.contains("compact"),
            "{explained}"
        );
    }
}
