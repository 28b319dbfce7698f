//! A time index: parsed or rejected. A parsed index encodes to the same bytes, and finds its entries.

use engine::format::time_index::TimeIndex;
use types::Timestamp;

pub fn run(bytes: &[u8]) {
    let Ok(index) = TimeIndex::parse(bytes) else {
        return;
    };
    assert_eq!(index.encode(), bytes, "an index has one form only");
    for timestamp in [i64::MIN, 0, 1 << 40, i64::MAX] {
        if let Some(entry) = index.floor(Timestamp(timestamp)) {
            assert!(entry.timestamp.0 <= timestamp);
        }
    }
    assert_eq!(index.floor(Timestamp(i64::MAX)), index.last());
}
