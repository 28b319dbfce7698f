//! A batch of events.

use bytes::BytesMut;
use engine::batch::{BatchBuilder, BuildError};
use types::Offset;

use super::trail::AuditRecord;

/// More than the lengths and deltas of a record need.
const RECORD_OVERHEAD_BYTES: usize = 40;

#[derive(Debug)]
pub(super) struct Built {
    pub(super) records: BytesMut,
    /// The number of events in it.
    pub(super) count: usize,
}

/// Builds a batch of the first events, at least one of them.
pub(super) fn build(
    events: &mut dyn Iterator<Item = &AuditRecord>,
    max_bytes: usize,
) -> Result<Built, BuildError> {
    let mut batch = BatchBuilder::new(Offset(0));
    let mut count = 0;
    for event in events {
        let size_bytes = batch.size_bytes() + event.value.len() + RECORD_OVERHEAD_BYTES;
        if count > 0 && size_bytes > max_bytes {
            break;
        }
        batch.append(event.time, None, Some(event.value.as_bytes()));
        count += 1;
    }
    Ok(Built {
        records: batch.build()?,
        count,
    })
}

#[cfg(test)]
mod tests {
    use types::Timestamp;

    use super::*;

    /// Breaks in production: the topic refuses a batch that is too large, and gets no events any more.
    #[test]
    fn batches_are_as_large_as_the_topic_allows() {
        let event = AuditRecord {
            time: Timestamp(1),
            value: "x".repeat(300),
        };
        let events = vec![event; 100];
        let built = build(&mut events.iter(), 2000).expect("a batch");
        assert!(built.records.len() <= 2000 && built.count == 6, "{}", built.count);
        assert_eq!(build(&mut events.iter(), 1).expect("a batch").count, 1);
        assert_eq!(build(&mut events.iter(), 1 << 20).expect("a batch").count, 100);
    }
}
