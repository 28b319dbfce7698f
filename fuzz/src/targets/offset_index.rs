//! An offset index: parsed or rejected. A parsed index encodes to the same bytes, and finds its entries.

use engine::format::offset_index::OffsetIndex;

const SEGMENT_BYTES: u64 = 1 << 30;

pub fn run(bytes: &[u8]) {
    let Ok(index) = OffsetIndex::parse(bytes, SEGMENT_BYTES) else {
        return;
    };
    assert_eq!(index.encode(), bytes, "an index has one form only");
    for relative_offset in [0, 1, 1 << 20, u32::MAX] {
        if let Some(entry) = index.floor(relative_offset) {
            assert!(entry.relative_offset <= relative_offset);
            assert!(u64::from(entry.position) < SEGMENT_BYTES);
            assert!(index.floor_by_position(entry.position).is_some());
        }
    }
}
