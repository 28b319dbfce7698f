//! Records of `__share_group_state`, as Kafka writes and reads them.
//!
//! ```text
//! key     int16 kind, group, topic id, partition     0: snapshot    1: update
//! value   int16 version, then the fields             no value: a tombstone
//! ```
//! ringlog writes snapshots only: they are small, and compaction keeps the last one. It reads updates of an adopted
//! cluster, too.

use super::state::{Progress, ShareKey, StateBatch, StateWrite};
use crate::codec::{self, RecordError, Versions};
use crate::coordinator::EncodedRecord;

const SNAPSHOT: i16 = 0;
const UPDATE: i16 = 1;
const VERSIONS: Versions = Versions::first("share group state");

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Record {
    Snapshot(Option<Progress>),
    Update(Option<StateWrite>),
    Unknown,
}

wire::structures! {
    pub struct ShareSnapshotValue {
        /// Always 0 in ours, because every record is a snapshot.
        snapshot_epoch: i32,
        state_epoch: i32,
        leader_epoch: i32,
        start_offset: i64,
        create_timestamp_ms: i64,
        write_timestamp_ms: i64,
        batches: Vec<StateBatch>,
    }
    tagged {
        0 delivery_complete_count: i32 = -1,
    }

    pub struct ShareUpdateValue {
        snapshot_epoch: i32,
        leader_epoch: i32,
        start_offset: i64,
        batches: Vec<StateBatch>,
    }
    tagged {
        0 delivery_complete_count: i32 = -1,
    }
}

pub(super) fn decode(key: &[u8], value: Option<&[u8]>) -> Result<(ShareKey, Record), RecordError> {
    let (kind, mut key) = codec::open(key)?;
    let record = match kind {
        SNAPSHOT => Record::Snapshot(value.map(decode_snapshot).transpose()?),
        UPDATE => Record::Update(value.map(decode_update).transpose()?),
        _ => return Ok((ShareKey::default(), Record::Unknown)),
    };
    Ok((codec::read(&mut key, "key", 0)?, record))
}

fn decode_snapshot(bytes: &[u8]) -> Result<Progress, RecordError> {
    VERSIONS.decode(bytes).map(|value: ShareSnapshotValue| Progress {
        state_epoch: value.state_epoch,
        leader_epoch: value.leader_epoch,
        start_offset: value.start_offset,
        delivery_complete_count: value.delivery_complete_count,
        batches: value.batches,
    })
}

fn decode_update(bytes: &[u8]) -> Result<StateWrite, RecordError> {
    VERSIONS.decode(bytes).map(|value: ShareUpdateValue| StateWrite {
        state_epoch: 0,
        leader_epoch: value.leader_epoch,
        start_offset: value.start_offset,
        delivery_complete_count: value.delivery_complete_count,
        batches: value.batches,
    })
}

/// A snapshot. `None` deletes the key.
pub(super) fn encode(key: &ShareKey, progress: Option<&Progress>, now_ms: i64) -> EncodedRecord {
    let value = progress.map(|progress| ShareSnapshotValue {
        snapshot_epoch: 0,
        state_epoch: progress.state_epoch,
        leader_epoch: progress.leader_epoch,
        start_offset: progress.start_offset,
        create_timestamp_ms: now_ms,
        write_timestamp_ms: now_ms,
        batches: progress.batches.clone(),
        delivery_complete_count: progress.delivery_complete_count,
    });
    EncodedRecord {
        key: codec::classic(SNAPSHOT, |out| out.value(key, 0)),
        value: value.map(|value| VERSIONS.encode(&value, 0)),
    }
}
