//! Words, strings and numbers as a `.proto` text spells them.

/// The length of the name or number at the start of `text`. As in Confluent's parser, dashes and dots are part of a word.
pub(super) fn word_length(text: &str) -> usize {
    let bytes = text.as_bytes();
    let is_number = matches!(bytes.first(), Some(b'0'..=b'9' | b'-' | b'.'));
    let belongs = |at: usize| match bytes[at] {
        b'+' => is_number && matches!(bytes[at - 1], b'e' | b'E'),
        byte => byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-' | b'.'),
    };
    (0..bytes.len()).find(|&at| !belongs(at)).unwrap_or(bytes.len())
}

pub(super) fn is_word(text: &str) -> bool {
    !matches!(text, "" | "-") && word_length(text) == text.len()
}

/// A string literal as Confluent prints it: control characters without a letter stay as they are.
pub(super) fn quoted(text: &str) -> String {
    let mut literal = String::from('"');
    for character in text.chars() {
        match character {
            '\x07'..='\r' => literal.extend(['\\', char::from(b"abtnvfr"[character as usize - 7])]),
            '\\' | '\'' | '"' => literal.extend(['\\', character]),
            _ => literal.push(character),
        }
    }
    literal + "\""
}

/// Bytes with the escapes that a descriptor has in a default.
pub(super) fn escaped(bytes: &[u8]) -> String {
    let escape = |&byte: &u8| match byte {
        b'\\' | b'\'' | b'"' => format!("\\{}", char::from(byte)),
        b' '..=b'~' => char::from(byte).to_string(),
        _ => format!("\\{byte:03o}"),
    };
    bytes.iter().map(escape).collect()
}

/// The inside of a string literal as Confluent reads it, and as protoc does.
///
/// Confluent takes a numeric escape for a character, not for a byte, and drops the backslash of `\u`.
pub(super) fn unescape(mut rest: &str) -> (String, Vec<u8>) {
    let (mut text, mut bytes) = (String::new(), Vec::new());
    let digits = |text: &str, radix: u32, most: usize| {
        let length = text
            .chars()
            .take(most)
            .take_while(|digit| digit.is_digit(radix))
            .count();
        Some((u32::from_str_radix(&text[..length], radix).ok()?, length))
    };
    while let Some((plain, escape)) = rest.split_once('\\') {
        text.push_str(plain);
        bytes.extend(plain.bytes());
        let first = escape.chars().next().unwrap_or('\\');
        let after = escape.get(first.len_utf8()..).unwrap_or_default();
        let code = match first {
            '0'..='7' => digits(escape, 8, 3),
            'x' | 'X' => digits(after, 16, 2).map(|(code, length)| (code, length + 1)),
            _ => "abtnvfr".find(first).map(|at| (at as u32 + 7, 1)),
        };
        let unicode = match first {
            'u' => digits(after, 16, 4),
            'U' => digits(after, 16, 8),
            _ => None,
        };
        rest = if let Some((code, length)) = code {
            text.extend(char::from_u32(code));
            bytes.push(code as u8);
            &escape[length..]
        } else {
            let (code, length) = unicode.unwrap_or((first.into(), 0));
            text.push(first);
            text.push_str(&after[..length]);
            bytes.extend(char::from_u32(code).unwrap_or(first).to_string().bytes());
            &after[length..]
        };
    }
    text.push_str(rest);
    bytes.extend(rest.bytes());
    (text, bytes)
}

/// A decimal, hexadecimal or octal integer.
pub(super) fn integer(word: &str) -> Option<i128> {
    let (sign, digits) = word.strip_prefix('-').map_or((1, word), |digits| (-1, digits));
    let (digits, radix) = match digits.strip_prefix("0x").or(digits.strip_prefix("0X")) {
        Some(digits) => (digits, 16),
        None if digits.starts_with('0') => (digits, 8),
        None => (digits, 10),
    };
    Some(sign * i128::from(u64::from_str_radix(digits, radix).ok()?))
}

pub(super) fn float(word: &str) -> Option<f64> {
    (integer(word)
        .filter(|&value| value != 0)
        .map(|value| value as f64))
    .or_else(|| word.parse().ok())
    .or_else(|| word.strip_suffix(['f', 'F'])?.parse().ok())
}

/// Turns the `Debug` form of an `f32` or `f64` into a literal. Large and small numbers have an exponent.
pub(super) fn float_literal(debug: String) -> String {
    match debug.strip_suffix(".0") {
        Some(whole) if whole != "-0" => whole.to_owned(),
        _ => debug.to_ascii_lowercase(),
    }
}
