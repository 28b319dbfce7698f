//! Decompression into a reused buffer of bounded size.

use std::cell::Cell;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::gzip::GzipReader;
use super::scratch::Scratch;
use super::snappy::SnappyReader;
use super::zstd::ZstdReader;
use super::{Codec, CodecError, Strictness, lz4};

/// Any machine decompresses this much, which is four times what a leader accepts by default.
const AFFORDABLE_BYTES_MIN: usize = 64 << 20;
/// Compaction holds a batch three times while it rewrites it, and must leave half of the memory to the rest of the broker.
const MEMORY_PARTS: u64 = 6;

static AFFORDABLE_BYTES: AtomicUsize = AtomicUsize::new(usize::MAX);

/// Lowers every later bound of decompression in this process to what its memory can hold. A mirror stores batches unchecked, so a few KiB
/// from the source's producer could otherwise kill the broker after each start.
pub fn fit_into_memory(memory_bytes: u64) {
    let bytes = usize::try_from(memory_bytes / MEMORY_PARTS).unwrap_or(usize::MAX);
    AFFORDABLE_BYTES.store(bytes.max(AFFORDABLE_BYTES_MIN), Ordering::Relaxed);
}

/// The buffer and the contexts of the codecs, each created on first use. The hot path has one per thread.
#[derive(Default)]
pub struct Decompressor {
    scratch: Scratch,
    gzip: Option<GzipReader>,
    snappy: Option<SnappyReader>,
    zstd: Option<ZstdReader>,
}

impl Decompressor {
    pub fn new() -> Self {
        Decompressor::default()
    }

    /// Decompresses `input` leniently into this value's buffer, valid until the next call. With `Codec::None`, returns
    /// `input` itself.
    ///
    /// The buffer never exceeds `max_bytes`, nor about twice the bytes produced so far. A decompression bomb costs the
    /// time to produce `max_bytes`. A false size field costs nothing.
    pub fn decompress<'a>(
        &'a mut self,
        codec: Codec,
        input: &'a [u8],
        max_bytes: usize,
    ) -> Result<&'a [u8], CodecError> {
        self.read(codec, input, max_bytes, Strictness::Lenient)
    }

    fn read<'a>(
        &'a mut self,
        codec: Codec,
        input: &'a [u8],
        max_bytes: usize,
        strictness: Strictness,
    ) -> Result<&'a [u8], CodecError> {
        let max_bytes = max_bytes.min(AFFORDABLE_BYTES.load(Ordering::Relaxed));
        let scratch = &mut self.scratch;
        scratch.trim();
        let count = match codec {
            Codec::None if input.len() > max_bytes => return Err(codec.too_large(max_bytes)),
            Codec::None => return Ok(input),
            Codec::Gzip => self
                .gzip
                .get_or_insert_default()
                .read(input, max_bytes, strictness, scratch)?,
            Codec::Snappy => self
                .snappy
                .get_or_insert_default()
                .read(input, max_bytes, strictness, scratch)?,
            Codec::Lz4 => lz4::read(input, max_bytes, strictness, scratch)?,
            Codec::Zstd => match &mut self.zstd {
                Some(reader) => reader.read(input, max_bytes, strictness, scratch)?,
                empty => empty
                    .insert(ZstdReader::new()?)
                    .read(input, max_bytes, strictness, scratch)?,
            },
        };
        Ok(scratch.filled(count))
    }

    /// Current size of the buffer.
    pub fn buffer_bytes(&self) -> usize {
        self.scratch.capacity()
    }
}

thread_local! {
    static DECOMPRESSOR: Cell<Option<Box<Decompressor>>> = const { Cell::new(None) };
}

/// Calls `look` with the decompressed `input`, in this thread's buffer. Nested calls use a buffer of their own.
pub fn with_decompressed<R>(
    codec: Codec,
    input: &[u8],
    max_bytes: usize,
    strictness: Strictness,
    look: impl FnOnce(&[u8]) -> R,
) -> Result<R, CodecError> {
    if codec == Codec::None {
        return if input.len() > max_bytes {
            Err(codec.too_large(max_bytes))
        } else {
            Ok(look(input))
        };
    }
    with_decompressor(|decompressor| decompressor.read(codec, input, max_bytes, strictness).map(look))
}

/// Decompresses `input` leniently into a new buffer.
pub fn decompress_to_vec(codec: Codec, input: &[u8], max_bytes: usize) -> Result<Vec<u8>, CodecError> {
    with_decompressor(|decompressor| {
        let count = decompressor.decompress(codec, input, max_bytes)?.len();
        Ok(match codec {
            Codec::None => input.to_vec(),
            _ => decompressor.scratch.take(count),
        })
    })
}

fn with_decompressor<R>(work: impl FnOnce(&mut Decompressor) -> R) -> R {
    let mut decompressor = DECOMPRESSOR.take().unwrap_or_default();
    let result = work(&mut decompressor);
    // This thread may never decompress another batch.
    decompressor.scratch.trim();
    DECOMPRESSOR.set(Some(decompressor));
    result
}
