//! A view of one complete batch, and an iterator over concatenated batches.

use std::ops::Deref;

use super::error::BatchError;
use super::header::{BatchHeader, CRC_START, HEADER_BYTES, MAGIC};
use super::{codec::Codec, crc};

/// Exactly one complete batch of magic 2. Its fields and records are unchecked: [`Batch::verify_crc`] checks the CRC,
/// [`super::validate`] everything else.
#[derive(Copy, Clone, Debug)]
pub struct Batch<'a> {
    header: &'a BatchHeader,
    bytes: &'a [u8],
}

impl Deref for Batch<'_> {
    type Target = BatchHeader;

    #[inline]
    fn deref(&self) -> &BatchHeader {
        self.header
    }
}

impl<'a> Batch<'a> {
    /// Returns the first batch of `bytes` and the bytes after it.
    ///
    /// Returns [`BatchError::Truncated`] if `bytes` end before the batch does. In a log this is a torn tail. In a fetch
    /// response it is allowed.
    pub fn split_first(bytes: &'a [u8]) -> Result<(Batch<'a>, &'a [u8]), BatchError> {
        if bytes.is_empty() {
            return Err(BatchError::Empty);
        }
        // Check the magic before the length, because older formats use the length field differently.
        let magic = bytes.get(16).map(|byte| *byte as i8);
        if let Some(magic) = magic
            && magic != MAGIC
        {
            return Err(BatchError::Magic { magic });
        }
        let size_bytes = match bytes.get(8..12) {
            Some(&[a, b, c, d]) => i64::from(i32::from_be_bytes([a, b, c, d])) + 12,
            _ => {
                return Err(BatchError::Truncated {
                    expected: HEADER_BYTES,
                    found: bytes.len(),
                });
            }
        };
        let size = match usize::try_from(size_bytes) {
            Ok(size) if size >= HEADER_BYTES => size,
            _ => return Err(BatchError::SizeTooSmall { size_bytes }),
        };
        let truncated = BatchError::Truncated {
            expected: size,
            found: bytes.len(),
        };
        let Some((batch, rest)) = bytes.split_at_checked(size) else {
            return Err(truncated);
        };
        let Some(header) = BatchHeader::peek(batch) else {
            return Err(truncated);
        };
        Ok((Batch { header, bytes: batch }, rest))
    }

    /// Returns `bytes` as one batch, and an error if bytes follow it.
    pub fn only(bytes: &'a [u8]) -> Result<Batch<'a>, BatchError> {
        let (batch, rest) = Batch::split_first(bytes)?;
        if rest.is_empty() {
            Ok(batch)
        } else {
            Err(BatchError::MoreThanOne {
                trailing_bytes: rest.len(),
            })
        }
    }

    pub fn header(&self) -> &'a BatchHeader {
        self.header
    }

    /// The whole batch.
    pub fn bytes(&self) -> &'a [u8] {
        self.bytes
    }

    /// The bytes after the header: the records, compressed with the batch's codec.
    pub fn records_bytes(&self) -> &'a [u8] {
        self.bytes.get(HEADER_BYTES..).unwrap_or_default()
    }

    /// Unlike the header's field of the same name, it was checked.
    pub fn size_bytes(&self) -> usize {
        self.bytes.len()
    }

    /// Whether the batch at the start of `rest` begins before this one ends. No CRC covers a base offset, so a bit has flipped in either.
    pub fn overlaps_next(&self, rest: &[u8]) -> bool {
        BatchHeader::peek(rest).is_some_and(|next| next.base_offset() < self.next_offset())
    }

    pub fn codec(&self) -> Result<Codec, BatchError> {
        self.attributes()
            .codec()
            .map_err(|id| BatchError::UnknownCodec { id })
    }

    /// Compares the stored CRC with the batch's bytes, in one pass.
    pub fn verify_crc(&self) -> Result<(), BatchError> {
        let stored = self.crc();
        let computed = crc::crc32c(self.bytes.get(CRC_START..).unwrap_or_default());
        if stored == computed {
            Ok(())
        } else {
            Err(BatchError::Crc { stored, computed })
        }
    }
}

/// Iterator over concatenated batches. Ends at the end of the bytes or after the first error. [`Batches::rest`] then
/// returns the bytes that are left.
#[derive(Clone, Debug)]
pub struct Batches<'a> {
    rest: &'a [u8],
    stopped: bool,
}

impl<'a> Batches<'a> {
    pub fn new(bytes: &'a [u8]) -> Self {
        Batches {
            rest: bytes,
            stopped: false,
        }
    }

    /// The bytes after the last batch returned.
    pub fn rest(&self) -> &'a [u8] {
        self.rest
    }
}

impl<'a> Iterator for Batches<'a> {
    type Item = Result<Batch<'a>, BatchError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.stopped || self.rest.is_empty() {
            return None;
        }
        match Batch::split_first(self.rest) {
            Ok((batch, rest)) => {
                self.rest = rest;
                Some(Ok(batch))
            }
            Err(error) => {
                self.stopped = true;
                Some(Err(error))
            }
        }
    }
}
