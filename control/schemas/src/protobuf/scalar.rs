//! Strings and floating-point numbers as a `.proto` text spells them.

/// A string literal. Bytes that are not UTF-8, and control characters without a letter, become octal.
pub(super) fn quoted(bytes: &[u8]) -> String {
    let octal = |byte: u8| format!("\\{byte:03o}");
    let mut literal = String::from('"');
    for chunk in bytes.utf8_chunks() {
        for character in chunk.valid().chars() {
            match character {
                '\x07'..='\r' => literal.extend(['\\', char::from(b"abtnvfr"[character as usize - 7])]),
                '\\' | '\'' | '"' => literal.extend(['\\', character]),
                _ if character.is_ascii_control() => literal.push_str(&octal(character as u8)),
                _ => literal.push(character),
            }
        }
        literal.extend(chunk.invalid().iter().map(|&byte| octal(byte)));
    }
    literal.push('"');
    literal
}

/// Turns the `Debug` form of an `f32` or `f64` into a literal. Large and small numbers have an exponent.
pub(super) fn float_literal(debug: String) -> String {
    match debug.strip_suffix(".0") {
        Some(whole) if whole != "-0" => whole.to_owned(),
        _ => debug.to_ascii_lowercase(),
    }
}
