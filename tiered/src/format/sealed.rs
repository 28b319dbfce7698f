//! JSON with a version and a checksum. Any JSON tool reads it, and a changed digit is still noticed.
//!
//! ```text
//! {"version":1,"crc32c":"1a2b3c4d","content":CONTENT}\n
//! ```
//! The bytes around CONTENT are fixed. The CRC-32C covers exactly the bytes of CONTENT. Readers ignore unknown fields, so a new field
//! needs a new version only if an older writer must not drop it.

use bytes::Bytes;
use engine::batch::crc::crc32c;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::FormatError;

const BEFORE_VERSION: &str = "{\"version\":";
const BEFORE_CRC: &str = ",\"crc32c\":\"";
const BEFORE_CONTENT: &str = "\",\"content\":";
const END: &str = "}\n";

/// The bytes of the object.
///
/// # Panics
/// If `content` is not representable in JSON, such as a map whose keys are not strings.
pub fn seal(version: u32, content: &impl Serialize) -> Bytes {
    let content = match serde_json::to_vec(content) {
        Ok(content) => content,
        Err(error) => panic!("an object of the bucket is not representable in JSON: {error}"),
    };
    let crc = crc32c(&content);
    let head = format!("{BEFORE_VERSION}{version}{BEFORE_CRC}{crc:08x}{BEFORE_CONTENT}");
    [head.as_bytes(), &content, END.as_bytes()].concat().into()
}

/// Checks the size, the version and the checksum, and then parses the content.
pub fn open<T: DeserializeOwned>(version: u32, bytes_max: usize, bytes: &[u8]) -> Result<T, FormatError> {
    if bytes.len() > bytes_max {
        return Err(FormatError::TooLarge {
            limit: bytes_max as u64,
            found: bytes.len() as u64,
        });
    }
    let (found, rest) = number_after(BEFORE_VERSION, 10, bytes).ok_or(FormatError::Foreign)?;
    if found != version {
        return Err(FormatError::Version {
            expected: version,
            found,
        });
    }
    let (stored, rest) = number_after(BEFORE_CRC, 16, rest).ok_or(FormatError::Foreign)?;
    let rest = rest
        .strip_prefix(BEFORE_CONTENT.as_bytes())
        .ok_or(FormatError::Foreign)?;
    let content = rest.strip_suffix(END.as_bytes()).unwrap_or(rest);
    let computed = crc32c(content);
    if stored != computed {
        return Err(FormatError::Crc { stored, computed });
    }
    serde_json::from_slice(content).map_err(|error| FormatError::Content(error.to_string()))
}

/// The number that follows `text` at the start of `bytes`, and the bytes after it.
fn number_after<'a>(text: &str, radix: u32, bytes: &'a [u8]) -> Option<(u32, &'a [u8])> {
    let rest = bytes.strip_prefix(text.as_bytes())?;
    let is_digit = |byte: &u8| char::from(*byte).is_digit(radix) && !byte.is_ascii_uppercase();
    let (digits, rest) = rest.split_at(rest.iter().position(|byte| !is_digit(byte))?);
    let number = u32::from_str_radix(str::from_utf8(digits).ok()?, radix).ok()?;
    Some((number, rest))
}
