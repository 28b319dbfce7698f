//! A transaction index: parsed or rejected. Parsed entries are in order, and encode to the same bytes.

use engine::format::transaction_index::{ENTRY_BYTES, encode, parse};
use types::Offset;

pub fn run(bytes: &[u8]) {
    let Ok(entries) = parse(bytes) else {
        return;
    };
    // a crash can leave an incomplete entry at the end
    let whole = bytes.len() - bytes.len() % ENTRY_BYTES;
    assert_eq!(encode(&entries), &bytes[..whole], "an index has one form only");
    for pair in entries.windows(2) {
        assert!(pair[0].last_offset < pair[1].last_offset);
    }
    for entry in entries {
        assert!(entry.first_offset < entry.last_offset);
        assert!(entry.touches(entry.first_offset, entry.first_offset.next()));
        assert!(entry.touches(entry.last_offset, Offset::MAX));
        assert!(!entry.touches(Offset::ZERO, entry.first_offset));
    }
}
