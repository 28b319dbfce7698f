//! Text in UTF-16, which Windows saves as "Unicode".

/// Decodes both byte orders, and drops the byte order mark. `None` if the bytes do not begin as UTF-16. The error is the position of the
/// first invalid byte.
///
/// Properties, JSON and schemas begin with an ASCII character, so without a mark, the zero beside it shows the byte order.
pub fn decode(bytes: &[u8]) -> Option<Result<String, usize>> {
    let unit = match bytes {
        [0xff, 0xfe, ..] | [1..=255, 0, ..] => u16::from_le_bytes,
        [0xfe, 0xff, ..] | [0, 1..=255, ..] => u16::from_be_bytes,
        _ => return None,
    };
    let (pairs, _odd_byte) = bytes.as_chunks();
    let mut text = String::with_capacity(pairs.len());
    let mut at = 0;
    for character in char::decode_utf16(pairs.iter().copied().map(unit)).map_while(Result::ok) {
        if at > 0 || character != '\u{feff}' {
            text.push(character);
        }
        at += 2 * character.len_utf16();
    }
    Some(if at == bytes.len() { Ok(text) } else { Err(at) })
}
