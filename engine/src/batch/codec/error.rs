//! Errors of compression and decompression.

use thiserror::Error;

use super::Codec;

#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum CodecError {
    #[error("{codec} data is malformed: {what}")]
    Malformed { codec: Codec, what: &'static str },
    #[error("{codec} data ends too early")]
    Truncated { codec: Codec },
    #[error("{codec} data decompresses to more than {max_bytes} bytes")]
    TooLarge { codec: Codec, max_bytes: usize },
    #[error("{codec} compressor failed: {what}")]
    Compressor { codec: Codec, what: String },
}

impl Codec {
    pub(crate) fn malformed(self, what: &'static str) -> CodecError {
        CodecError::Malformed { codec: self, what }
    }

    pub(crate) fn too_large(self, max_bytes: usize) -> CodecError {
        CodecError::TooLarge {
            codec: self,
            max_bytes,
        }
    }

    /// An error of the compressor itself. It never concerns the input, because every byte string can be compressed.
    pub(super) fn failed(self, error: impl ToString) -> CodecError {
        let what = error.to_string();
        CodecError::Compressor { codec: self, what }
    }
}
