//! The offsets up to which a journal proves that its logs were durable. A log that ends earlier has lost records.
//!
//! A batch in the journal proves nothing by itself. It may follow a large batch that bypassed the journal and was never synced,
//! and then it was never acknowledged.
//!
//! | entry | the log was durable up to |
//! |---|---|
//! | receipt for bytes that were synced before it | its offset |
//! | other receipt, in a frame that was durable | its offset |
//! | batch that continues the durable records, with no unfinished frame before it | its end |
//! | batch behind a frame that was durable and is lost | its end: a hole before it is taken for the content of that frame |

use std::collections::HashMap;

use crate::batch::BatchHeader;
use crate::format::Receipt;
use crate::journal::{Entry, EntryKind, Gaps};
use types::{Offset, TopicIdPartition};

#[derive(Default)]
pub(super) struct DurableEnds(HashMap<TopicIdPartition, Offset>);

impl DurableEnds {
    pub(super) fn get(&self, key: TopicIdPartition) -> Offset {
        self.0.get(&key).copied().unwrap_or(Offset::ZERO)
    }

    /// Call it for the entries of a journal in their order. `sequence` is that of the entry's frame.
    pub(super) fn note(&mut self, entry: &Entry<'_>, sequence: u64, gaps: &Gaps) {
        let header = &entry.header;
        let known = self.0.entry(header.partition).or_insert(Offset::ZERO);
        let is_behind = |missing: Option<u64>| missing.is_some_and(|missing| missing < sequence);
        let proven = match header.kind {
            EntryKind::Reset => None,
            EntryKind::Receipt => Receipt::parse(entry.body)
                .filter(|receipt| receipt.was_durable() || sequence <= gaps.durable)
                .map(|_| header.offset),
            EntryKind::Batch => {
                let continues = header.end_before() <= *known || is_behind(gaps.first_lost);
                BatchHeader::peek(entry.body)
                    .filter(|_| continues && !is_behind(gaps.first_unfinished))
                    .map(BatchHeader::next_offset)
            }
        };
        *known = proven.map_or(*known, |proven| proven.max(*known));
    }
}
