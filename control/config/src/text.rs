//! Text from files and clients: its decoding, and Java's idea of white space.

use thiserror::Error;

/// Why a file cannot be decoded. Each message says how to save it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum TextError {
    #[error("begins as {encoding} text, but byte {at} is not; save the file as UTF-8")]
    Damaged { encoding: &'static str, at: usize },
    #[error("contains zero bytes, so it is neither UTF-8 nor UTF-16 text; save the file as UTF-8")]
    NotText,
}

const UTF_8: &str = "UTF-8";
const UTF_16: &str = "UTF-16";

/// Decodes UTF-8, and UTF-16 in both byte orders, with or without a byte order mark. Decodes all other bytes
/// as Latin-1, like Java's properties.
pub fn decode_text(bytes: &[u8]) -> Result<String, TextError> {
    if let Some(decoded) = types::utf_16::decode(bytes) {
        return match decoded {
            Ok(text) if text.contains('\0') => Err(TextError::NotText), // found in UTF-32
            Ok(text) => Ok(text),
            Err(at) => Err(TextError::Damaged { encoding: UTF_16, at }),
        };
    }
    match bytes {
        [0xef, 0xbb, 0xbf, rest @ ..] => match std::str::from_utf8(rest) {
            Ok(text) => Ok(text.to_owned()),
            Err(error) => Err(TextError::Damaged {
                encoding: UTF_8,
                at: 3 + error.valid_up_to(),
            }),
        },
        _ if bytes.contains(&0) => Err(TextError::NotText),
        _ => Ok(match std::str::from_utf8(bytes) {
            Ok(text) => text.to_owned(),
            Err(_) => bytes.iter().map(|byte| char::from(*byte)).collect(),
        }),
    }
}

/// Like [`decode_text`], for formats whose own parser rejects what is no text, such as PEM and JSON.
pub fn decode_text_lossy(bytes: &[u8]) -> String {
    decode_text(bytes).unwrap_or_else(|_| String::from_utf8_lossy(bytes).into_owned())
}

/// Trims as Java's `String.trim` does: spaces and control characters of ASCII. `str::trim` also removes Unicode's spaces, and so would
/// give two users one name.
pub fn java_trim(text: &str) -> &str {
    text.trim_matches(|char: char| char <= ' ')
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "log.dirs=/größe\r\n#😀\n";

    fn utf_16_bytes(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn text_is_decoded_in_every_encoding() {
        // Otherwise a file that Windows saved as "Unicode" would be ignored line by line.
        let marked = format!("\u{feff}{TEXT}");
        for text in [TEXT, &marked] {
            assert_eq!(decode_text(text.as_bytes()).as_deref(), Ok(TEXT));
            for order in [u16::to_le_bytes, u16::to_be_bytes] {
                assert_eq!(decode_text(&utf_16_bytes(text, order)).as_deref(), Ok(TEXT));
            }
        }
        assert_eq!(decode_text(b"").as_deref(), Ok(""));
        assert_eq!(decode_text(b"a=\xe4").as_deref(), Ok("a=ä"));
    }

    #[test]
    fn undecodable_text_is_rejected_with_its_cause() {
        let utf_32: Vec<u8> = "\u{feff}a=1"
            .chars()
            .flat_map(|c| u32::from(c).to_le_bytes())
            .collect();
        for bytes in [&utf_32, &utf_32[4..], b"a=1\0", b"\0\0"] {
            assert_eq!(decode_text(bytes), Err(TextError::NotText), "{bytes:?}");
        }
        // A line in another encoding was appended, for example with `echo` in a shell.
        let mut mixed = utf_16_bytes("a=1\n", u16::to_le_bytes);
        mixed.extend(b"b=2");
        let damaged = |encoding, at| Err(TextError::Damaged { encoding, at });
        assert_eq!(decode_text(&mixed), damaged(UTF_16, 10));
        assert_eq!(decode_text(b"\xef\xbb\xbfa=\xe4"), damaged(UTF_8, 5));
        assert_eq!(decode_text(b"a\0\x00\xd8"), damaged(UTF_16, 2));
    }
}
