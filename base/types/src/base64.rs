//! The two forms of base64 (RFC 4648) that Kafka's protocols use.

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};

/// Encodes with the standard alphabet and padding.
pub fn encode(bytes: &[u8]) -> String {
    STANDARD.encode(bytes)
}

/// `None` if [`encode`] cannot have written the text.
pub fn decode(text: &str) -> Option<Vec<u8>> {
    STANDARD.decode(text).ok()
}

/// Encodes with the alphabet for URLs, without padding (RFC 7515).
pub fn encode_url(bytes: &[u8]) -> String {
    URL_SAFE_NO_PAD.encode(bytes)
}

/// `None` if [`encode_url`] cannot have written the text.
pub fn decode_url(text: &str) -> Option<Vec<u8>> {
    URL_SAFE_NO_PAD.decode(text).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_read_back_as_rfc_4648_writes_them() {
        let cases = [
            ("", ""),
            ("f", "Zg=="),
            ("fo", "Zm8="),
            ("foo", "Zm9v"),
            ("foob", "Zm9vYg=="),
            ("fooba", "Zm9vYmE="),
            ("foobar", "Zm9vYmFy"),
        ];
        for (plain, encoded) in cases {
            assert_eq!(encode(plain.as_bytes()), encoded);
            assert_eq!(decode(encoded), Some(plain.as_bytes().to_vec()));
        }
        let all: Vec<u8> = (0..=255).collect();
        assert_eq!(decode(&encode(&all)), Some(all));
        for wrong in [
            "Z", "Zg=", "Zg", "Z===", "====", "Zh==", "Zg==Zg==", "Zm 9", "Zm9é",
        ] {
            assert_eq!(decode(wrong), None, "{wrong}");
        }
        assert_eq!(decode_url("-_-_Zg").as_deref(), Some(&b"\xfb\xff\xbff"[..]));
        assert_eq!(decode_url(""), Some(Vec::new()));
        for wrong in ["Zg==", "+/+/", "Z", "Zh", "é"] {
            assert_eq!(decode_url(wrong), None, "{wrong}");
        }
    }
}
