//! Compression of the broker's own batches, and of topics whose `compression.type` differs from the producer's codec.
//! Not on the hot path, because most batches are stored as they were sent.

use super::{Codec, CodecError, gzip, lz4, snappy, zstd};

/// A codec and its compression level.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Default)]
pub struct Compression {
    pub codec: Codec,
    /// `compression.gzip.level` or `compression.zstd.level`, clamped to the codec's range. `None` is the codec's
    /// default. snappy has no levels, and the lz4 encoder used here has only one.
    pub level: Option<i32>,
}

impl From<Codec> for Compression {
    fn from(codec: Codec) -> Self {
        Compression { codec, level: None }
    }
}

pub fn compress(compression: Compression, input: &[u8]) -> Result<Vec<u8>, CodecError> {
    match compression.codec {
        Codec::None => Ok(input.to_vec()),
        Codec::Gzip => gzip::write(input, compression.level),
        Codec::Snappy => snappy::write(input),
        Codec::Lz4 => lz4::write(input),
        Codec::Zstd => zstd::write(input, compression.level),
    }
}
