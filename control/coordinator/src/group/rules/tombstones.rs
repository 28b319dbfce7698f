//! Tombstones of offsets, in batches with a bound in bytes. Each tombstone is valid without the others.

use std::iter::Peekable;

use crate::group::appends::NextStep;
use crate::group::outbox::Outbox;
use crate::group::record::{OffsetCommitKey, Record};

/// Size at which a batch ends. With the longest last record and the tombstones of its group, it fits into the smallest segment, 1 MiB.
const BATCH_BYTES: usize = 768 << 10;
/// Most bytes of a tombstone in a batch, besides the two names.
const FIXED_BYTES: usize = 24;

pub(super) fn of_offset(group: &str, topic: &str, partition: i32) -> Record {
    let key = OffsetCommitKey {
        group: group.to_owned(),
        topic: topic.to_owned(),
        partition,
    };
    Record::OffsetCommit { key, value: None }
}

/// Takes as many keys as one batch holds, each as (group, topic, partition).
pub(super) fn next_batch<'a>(
    keys: &mut Peekable<impl Iterator<Item = (&'a str, &'a str, i32)>>,
) -> Vec<Record> {
    let (mut records, mut size_bytes) = (Vec::new(), 0);
    while let Some((group, topic, partition)) = keys.next_if(|_| size_bytes < BATCH_BYTES) {
        size_bytes += FIXED_BYTES + group.len() + topic.len();
        records.push(of_offset(group, topic, partition));
    }
    records
}

/// Appends tombstones that no client waits for.
pub(super) fn append_all<'a>(out: &mut Outbox, keys: impl Iterator<Item = (&'a str, &'a str, i32)>) {
    let mut keys = keys.peekable();
    while keys.peek().is_some() {
        out.append(next_batch(&mut keys), NextStep::Nothing);
    }
}
