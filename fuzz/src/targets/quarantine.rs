//! A quarantine file, unchanged and with a repaired header: parsed or rejected. Parsed ranges are in order, and encode
//! to the same content.

use engine::batch::crc;
use engine::format::Quarantine;

pub fn run(bytes: &[u8]) {
    check(bytes);
    check(&resealed(bytes));
}

fn check(bytes: &[u8]) {
    let Ok(quarantine) = Quarantine::parse(bytes) else {
        return;
    };
    assert_eq!(Quarantine::parse(&quarantine.encode()).as_ref(), Ok(&quarantine));
    assert!(!quarantine.is_empty());
    for range in quarantine.ranges() {
        assert!(range.position < range.end && range.first_offset <= range.next_offset);
    }
    for pair in quarantine.ranges().windows(2) {
        assert!(pair[0].end < pair[1].position && pair[0].next_offset <= pair[1].first_offset);
    }
}

/// Repairs magic, version, number of ranges, and the CRC-32C at byte 8, which covers everything from byte 12 on.
fn resealed(bytes: &[u8]) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    if let Some(ranges) = bytes.len().checked_sub(24) {
        bytes.truncate(24 + ranges / 32 * 32);
        bytes[..8].copy_from_slice(b"RNGLOGQ1");
        bytes[12..16].copy_from_slice(&1u32.to_le_bytes());
        bytes[16..20].copy_from_slice(&((ranges / 32) as u32).to_le_bytes());
        let sum = crc::crc32c(&bytes[12..]);
        bytes[8..12].copy_from_slice(&sum.to_le_bytes());
    }
    bytes
}
