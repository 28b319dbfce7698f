//! A cursor: one offset for each partition of a view, short enough for an address also with a thousand partitions.
//!
//! Each offset is its difference from the one before, as a zigzag varint. The whole is base64 for URLs.

use std::collections::BTreeMap;

use types::{LeanCollect, base64};

use crate::failure::Failure;

/// Offsets by partition.
pub type Positions = BTreeMap<i32, i64>;

/// Stands for a partition whose leader did not answer.
const UNKNOWN: i64 = -1;

pub fn encode(partitions: &[i32], positions: &Positions) -> String {
    let (mut bytes, mut before) = (Vec::new(), 0_i64);
    for partition in partitions {
        let offset = positions.get(partition).copied().unwrap_or(UNKNOWN);
        let difference = offset.wrapping_sub(before);
        let mut rest = ((difference << 1) ^ (difference >> 63)) as u64;
        while rest >= 0x80 {
            bytes.push(rest as u8 | 0x80);
            rest >>= 7;
        }
        bytes.push(rest as u8);
        before = offset;
    }
    base64::encode_url(&bytes)
}

/// A partition that was added later gets offset 0: all its records are newer than the cursor.
pub fn decode(partitions: &[i32], cursor: &str) -> Result<Positions, Failure> {
    let is_last = |byte: &u8| *byte < 0x80;
    let bytes = base64::decode_url(cursor).filter(|bytes| bytes.last().is_some_and(is_last));
    let bytes = bytes.ok_or_else(|| Failure::usage("the position in this address is damaged"))?;
    let mut offset = 0_i64;
    let offsets = bytes.split_inclusive(is_last).map(|varint| {
        let digits = varint.iter().rev().map(|byte| u64::from(byte & 0x7f));
        let zigzag = digits.fold(0, |sum, digit| sum << 7 | digit);
        offset = offset.wrapping_add((zigzag >> 1) as i64 ^ -((zigzag & 1) as i64));
        offset
    });
    let positions = partitions
        .iter()
        .copied()
        .zip(offsets.chain(std::iter::repeat(0)));
    Ok(positions.filter(|(_, offset)| *offset >= 0).lean_collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: the link to older records skips some, or shows them twice.
    #[test]
    fn a_cursor_reads_back() {
        let mut positions = Positions::from([(0, i64::MAX), (1, 0), (3, (1 << 53) + 1), (4, 127)]);
        let cursor = encode(&[0, 1, 2, 3, 4], &positions);
        positions.insert(5, 0);
        assert_eq!(decode(&[0, 1, 2, 3, 4, 5], &cursor).ok(), Some(positions));
        assert!(decode(&[0], "gA").is_err() && decode(&[0], "<").is_err());
    }
}
