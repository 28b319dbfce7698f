//! Decompression on a small machine. The bound belongs to the process, so this test has its own program.

use engine::batch::codec::{Codec, compress, decompress_to_vec, fit_into_memory};
use engine::batch::{CodecError, MAX_DECOMPRESSED_BYTES};

/// Breaks in production: a mirror copies a batch that expands beyond the broker's memory, and compaction kills the broker after each start.
#[test]
fn a_stored_batch_takes_at_most_a_sixth_of_the_memory() {
    let codec = Codec::Zstd;
    let frame = compress(codec.into(), &vec![0; 1 << 20]).unwrap();
    let read = |mib| {
        decompress_to_vec(codec, &frame.repeat(mib), MAX_DECOMPRESSED_BYTES).map(|bytes| bytes.len() >> 20)
    };
    for (memory_mib, largest_mib) in [(480, 80), (100, 64)] {
        fit_into_memory(memory_mib << 20);
        assert_eq!(read(largest_mib), Ok(largest_mib));
        let max_bytes = largest_mib << 20;
        assert_eq!(
            read(largest_mib + 1),
            Err(CodecError::TooLarge { codec, max_bytes })
        );
    }
}
