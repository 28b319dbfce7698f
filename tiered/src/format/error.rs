//! Reasons why an object is invalid.

use thiserror::Error;

/// Reason why the bytes of an object are invalid. The caller adds the object's key.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum FormatError {
    #[error("not an object of ringlog (unrecognised first bytes)")]
    Foreign,
    #[error("format version {found}, expected {expected}: a newer ringlog has written it")]
    Version { expected: u32, found: u32 },
    #[error("stored CRC {stored:#010x}, computed {computed:#010x}")]
    Crc { stored: u32, computed: u32 },
    #[error("{found} bytes, expected {expected}")]
    Length { expected: u64, found: u64 },
    #[error("{found} bytes, expected at most {limit}")]
    TooLarge { limit: u64, found: u64 },
    /// The checksum is right, but the content breaks a rule of the format.
    #[error("invalid content: {0}")]
    Content(String),
}

/// Returns [`FormatError::Content`] with the text of `fault` unless the rule holds.
pub(super) fn require(rule: bool, fault: impl FnOnce() -> String) -> Result<(), FormatError> {
    if rule {
        Ok(())
    } else {
        Err(FormatError::Content(fault()))
    }
}
