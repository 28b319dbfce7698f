//! A producer snapshot, unchanged and with a repaired checksum: parsed or rejected. A parsed snapshot can be written
//! again.

use engine::batch::crc;
use engine::producers::{ProducerStates, producer_snapshot};
use types::{Offset, Timestamp};

pub fn run(bytes: &[u8]) {
    check(bytes);
    check(&resealed(bytes));
}

fn check(bytes: &[u8]) {
    let Ok(entries) = producer_snapshot::parse(bytes) else {
        return;
    };
    let states = ProducerStates::from_entries(Offset(i64::MAX), entries, Timestamp(0), i64::MAX);
    let again = producer_snapshot::encode(&states, i64::MAX);
    let entries = producer_snapshot::parse(&again).expect("what was written can be read");
    let states = ProducerStates::from_entries(Offset(i64::MAX), entries, Timestamp(0), i64::MAX);
    assert_eq!(
        producer_snapshot::encode(&states, i64::MAX),
        again,
        "a state has one form only"
    );
}

/// Repairs the CRC-32C at byte 2, which covers everything from byte 6 on.
fn resealed(bytes: &[u8]) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    if bytes.len() > 6 {
        bytes[..2].copy_from_slice(&[0, 1]);
        let sum = crc::crc32c(&bytes[6..]);
        bytes[2..6].copy_from_slice(&sum.to_be_bytes());
    }
    bytes
}
