use engine::batch::BatchBuilder;
use types::Timestamp;

use super::*;

/// A batch of two records and about 10 KB, so that a stretch has two of them.
fn batch(base: i64) -> Vec<u8> {
    let mut batch = BatchBuilder::new(Offset(base));
    for _ in 0..2 {
        batch.append(Timestamp(1), None, Some(&[7; 5000]));
    }
    batch.build().unwrap().to_vec()
}

/// One chunk with the offsets 0 to 100.
fn block(bases: &[i64], change: impl FnOnce(&mut [u8])) -> Block {
    let mut bytes: Vec<u8> = bases.iter().copied().flat_map(batch).collect();
    change(&mut bytes);
    let extent = Extent {
        key: "key".to_owned(),
        offsets: Offset(0)..Offset(100),
        positions: 0..bytes.len() as u64,
        chunks: vec![(Offset(0)..Offset(100), bytes.len())],
        aborted: Vec::new(),
    };
    Block::check(extent, bytes.into())
}

/// The base offsets of a read. `None`: it has found damage.
fn read(block: &Block, offsets: Range<i64>, max_bytes: usize) -> Option<Vec<i64>> {
    let cut = block.cut(Offset(offsets.start)..Offset(offsets.end), max_bytes, usize::MAX);
    let batches = block.batches(cut.ok()?.map_or(0..0, |cut| cut.positions));
    Some(batches.map(|batch| batch.base_offset().0).collect())
}

/// Breaks in production: a consumer gets half a batch, records above the high watermark, or never a large batch.
#[test]
fn a_read_has_whole_batches_within_its_limits() {
    let (block, size) = (block(&[0, 2, 4, 20, 22], |_| {}), batch(0).len());
    assert_eq!(block.damage(), None);
    assert_eq!(read(&block, 3..100, 3 * size), Some(vec![2, 4, 20]));
    assert_eq!(read(&block, 3..100, 3 * size - 1), Some(vec![2, 4]));
    assert_eq!(read(&block, 0..21, usize::MAX), Some(vec![0, 2, 4]));
    assert_eq!(read(&block, 6..100, 1), Some(vec![20]));
    assert_eq!(block.cut(Offset(24)..Offset(100), size, size), Ok(None));
}

/// Breaks in production: a consumer gets changed records or wrong offsets, or one bit makes a whole segment unreadable.
#[test]
fn damage_costs_only_its_batch() {
    let size = batch(0).len();
    // a byte of a record, and two of the base offset
    for (position, bit) in [(size + 100, 1), (size + 7, 16), (size + 7, 2)] {
        let block = block(&[0, 2, 4, 6], |bytes| bytes[position] ^= bit);
        assert!(block.damage().is_some());
        assert_eq!(read(&block, 0..100, usize::MAX), Some(vec![0]));
        assert_eq!(read(&block, 3..100, usize::MAX), None);
        assert_eq!(read(&block, 4..100, usize::MAX), Some(vec![4, 6]));
    }
}

/// Breaks in production: a consumer takes the batches behind a damaged length for a gap, and skips them.
#[test]
fn a_wrong_length_is_no_gap() {
    let size = batch(0).len();
    let block = block(&[0, 2, 4, 6], |bytes| bytes[size + 11] ^= 1);
    assert_eq!(read(&block, 0..100, usize::MAX), Some(vec![0]));
    assert_eq!(read(&block, 7..100, usize::MAX), None);
}
