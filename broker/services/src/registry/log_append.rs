//! The leader's shard appends a decision of the writer, if the log is still as the writer saw it.

use std::rc::Rc;

use bytes::BytesMut;
use engine::batch::BatchBuilder;
use net::registry::{LogMark, Position};
use node::Caller;
use registry::planted::{self, Bug};
use registry::{Change, Record};
use shard::Shard;
use shard::partition::{Origin, ProduceError};
use shard::schemas_log::key_of;
use types::{ErrorCode, Offset, Timestamp};

use super::access::audit_change;
use super::error::RegistryError;

/// One batch, so that a decision is committed as a whole or not at all.
pub fn batch_of(records: &[Record]) -> Result<BytesMut, RegistryError> {
    let now = Timestamp(reactor::wall_ms());
    let mut batch = BatchBuilder::new(Offset(0));
    for record in records {
        batch.append(now, Some(&record.key), record.value.as_deref());
    }
    batch
        .build()
        .map_err(|error| RegistryError::NotAppended(error.to_string()))
}

/// Returns the end of the batch when all in-sync replicas have it.
///
/// # Errors
/// The outer error means that nothing was appended. After the inner one, the batch may still be committed.
pub async fn append(
    shard: &Rc<Shard>,
    decided_at: Position,
    batch: BytesMut,
    change: Option<Change>,
    caller: &Caller,
) -> Result<Result<LogMark, RegistryError>, RegistryError> {
    let (own, topic_id) = (shard.node.id, decided_at.next.topic_id);
    let partition = shard.led_partition(&key_of(topic_id)).await;
    let partition = partition.map_err(|code| RegistryError::of_log(own, code))?;
    // No wait between these comparisons and the append.
    if !planted::is(Bug::WriterIgnoresLogEnd) {
        if partition.leader_epoch() != decided_at.leader_epoch.0 {
            return Err(RegistryError::Behind);
        }
        if partition.log.end_offset() != decided_at.next.offset {
            return Err(RegistryError::LogMoved);
        }
    }
    let in_sync = partition.check_in_sync();
    in_sync.map_err(|few| RegistryError::TooFewInSync(few.in_sync, few.minimum))?;
    if shard.node.log_dirs.get(partition.dir()).is_full() {
        return Err(RegistryError::DiskFull(own));
    }
    let appended = partition.append(batch, Origin::Client).map_err(|error| {
        shard.disk_failed(&partition);
        refusal(shard, &error)
    })?;
    if planted::is(Bug::AnsweredBeforeCommit) {
        let _on_one_disk = partition.commit(appended.commit_offset()).await;
        return Ok(Ok(decided_at.next));
    }
    let offset = appended.commit_offset();
    let committed = shard.replicated(&partition, offset).await;
    if let Some(mut change) = change {
        if committed.is_err() {
            change
                .details
                .push_str(" (appended, but the commit is not confirmed)");
        }
        audit_change(shard, &change, caller);
    }
    Ok(match committed {
        Ok(()) => Ok(LogMark { topic_id, offset }),
        Err(_) if !partition.leads() => Err(RegistryError::NoLeader),
        Err(code) => Err(RegistryError::of_log(own, code)),
    })
}

fn refusal(shard: &Shard, error: &ProduceError) -> RegistryError {
    match (error, error.code()) {
        (ProduceError::Append(engine::log::AppendError::DiskFull { .. }), _) => {
            RegistryError::DiskFull(shard.node.id)
        }
        (_, ErrorCode::NotLeaderOrFollower) => RegistryError::NoLeader,
        (_, ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge) => {
            RegistryError::TooLarge(error.to_string())
        }
        _ => RegistryError::NotAppended(error.to_string()),
    }
}
