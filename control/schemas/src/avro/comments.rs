//! Comments in a schema. JSON has none, but Avro's Java parser accepts them, and many `.avsc` files begin
//! with a licence.

use std::borrow::Cow;

/// Replaces `/* */` and `//` comments with spaces, so that errors keep their line and column.
pub(super) fn blank(text: &str) -> Cow<'_, str> {
    let bytes = text.as_bytes();
    let mut blanked = String::new();
    let (mut position, mut copied, mut in_string) = (0, 0, false);
    while let Some(byte) = bytes.get(position) {
        position += match (byte, bytes.get(position + 1)) {
            (b'"', _) => {
                in_string = !in_string;
                1
            }
            (b'\\', _) if in_string => 2,
            (b'/', Some(second @ (b'/' | b'*'))) if !in_string => {
                let rest = &text[position..];
                let length = match second {
                    b'/' => Some(rest.find(['\n', '\r']).unwrap_or(rest.len())),
                    _ => rest[2..].find("*/").map(|end| end + 4),
                };
                // The JSON parser reports a comment without an end.
                let Some(length) = length else { break };
                blanked.push_str(&text[copied..position]);
                blanked.extend(
                    rest[..length]
                        .chars()
                        .map(|found| if found == '\n' { '\n' } else { ' ' }),
                );
                copied = position + length;
                length
            }
            _ => 1,
        };
    }
    if copied == 0 {
        text.into()
    } else {
        (blanked + &text[copied..]).into()
    }
}
