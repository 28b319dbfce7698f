//! Escapes such as `\t` and `\xNN`, and hexadecimal digits, with which users read and type any bytes.

use types::printable;

/// Text that [`unescape`] reads as these bytes, and that fits into one line of a terminal or a form.
pub fn escape(bytes: &[u8]) -> String {
    let plain = str::from_utf8(bytes).ok();
    if let Some(text) = plain.filter(|text| printable::line(text) == *text) {
        return text.replace('\\', r"\\");
    }
    let escaped = bytes.iter().map(|byte| match byte {
        b' '..=b'~' if *byte != b'\\' => char::from(*byte).to_string(),
        _ => format!("\\x{byte:02x}"),
    });
    escaped.collect()
}

/// The bytes that a text with escapes such as `\t` and `\xNN` stands for.
pub fn unescape(text: &str) -> Vec<u8> {
    let mut bytes = Vec::new();
    let mut rest = text.as_bytes();
    while let [first, ..] = rest {
        let escape = match rest {
            [b'\\', b't', ..] => Some((b'\t', 2)),
            [b'\\', b'n', ..] => Some((b'\n', 2)),
            [b'\\', b'r', ..] => Some((b'\r', 2)),
            [b'\\', b'\\', ..] => Some((b'\\', 2)),
            [b'\\', b'x', high, low, ..] => hex_byte(&[*high, *low]).map(|byte| (byte, 4)),
            _ => None,
        };
        let (byte, length) = escape.unwrap_or((*first, 1));
        bytes.push(byte);
        rest = &rest[length..];
    }
    bytes
}

/// The byte that two hexadecimal digits stand for.
pub fn hex_byte(digits: &[u8]) -> Option<u8> {
    let [high, low] = digits else { return None };
    let digit = |byte: &u8| char::from(*byte).to_digit(16);
    Some((digit(high)? * 16 + digit(low)?) as u8)
}

/// Two hexadecimal digits for each byte, with spaces between them.
pub fn hex(bytes: &[u8]) -> String {
    let digit = |half: u8| char::from(b"0123456789abcdef"[usize::from(half)]);
    let letters = bytes
        .iter()
        .flat_map(|byte| [' ', digit(byte >> 4), digit(byte & 15)]);
    letters.skip(1).collect()
}

/// Parses the text that [`hex`] writes. White space may stand between any two bytes.
pub fn parse_hex(text: &str) -> Option<Vec<u8>> {
    let pairs = text.split_whitespace().flat_map(|word| word.as_bytes().chunks(2));
    pairs.map(hex_byte).collect()
}

/// Small numbers and Protobuf are often valid UTF-8, but full of control characters.
pub fn is_likely_text(text: &str) -> bool {
    let controls = text
        .bytes()
        .filter(|byte| byte.is_ascii_control() && !byte.is_ascii_whitespace());
    !text.contains('\0') && controls.count() * 4 <= text.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a script with `-K '\|'` splits its lines elsewhere than before.
    #[test]
    fn only_known_escapes_change() {
        assert_eq!(unescape(r"a\t\n\r\\n\x00\xfF"), b"a\t\n\r\\n\0\xff");
        for text in [r"\|", r"\", r"\x", r"\xg0", r"\xé", "é"] {
            assert_eq!(unescape(text), text.as_bytes());
        }
    }

    #[test]
    fn an_escaped_key_reads_back() {
        let all: Vec<u8> = (0..=255).collect();
        for key in [&all[..], br"a\n\x41", "größe".as_bytes(), "\u{202e}\\".as_bytes()] {
            assert_eq!(unescape(&escape(key)), key);
        }
    }
}
