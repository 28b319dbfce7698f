//! Lays a schema out in lines for people. The registry stores Avro and JSON Schema on one line.

use schemas::Format;

/// An object or array of at most this many bytes stays on one line, so most fields of a record take one line each.
const INLINE_BYTES_MAX: usize = 72;
/// Deeper levels are not indented further: the indentation would grow with the square of the input.
const INDENTED_DEPTH_MAX: usize = 24;

/// Only white space between JSON's tokens changes.
pub fn schema_lines(format: Format, text: &str) -> Vec<String> {
    if format == Format::Protobuf {
        return text.trim_end().lines().map(str::to_owned).collect();
    }
    let tokens = tokens(text);
    let (mut lines, mut line) = (Vec::new(), String::new());
    let (mut depth, mut inline_until) = (0_usize, 0);
    let mut begin_line = |line: &mut String, depth: usize| {
        lines.push(std::mem::replace(
            line,
            "  ".repeat(depth.min(INDENTED_DEPTH_MAX)),
        ));
    };
    for (at, token) in tokens.iter().copied().enumerate() {
        if at >= inline_until && matches!(token, "{" | "[") {
            // The outermost fields always get lines of their own, so that a new field changes no other line.
            let has_fields = |count: usize| depth <= 1 && tokens[at + 1..at + count].contains(&"{");
            let count = short_container(&tokens[at..]).filter(|count| !has_fields(*count));
            inline_until = at + count.unwrap_or(0);
        }
        let is_inline = at < inline_until;
        if !is_inline && matches!(token, "}" | "]") {
            depth = depth.saturating_sub(1);
            begin_line(&mut line, depth);
        }
        line.push_str(token);
        match token {
            ":" => line.push(' '),
            "," if is_inline => line.push(' '),
            "," => begin_line(&mut line, depth),
            "{" | "[" if !is_inline => {
                depth += 1;
                begin_line(&mut line, depth);
            }
            _ => {}
        }
    }
    lines.push(line);
    lines
}

/// The number of tokens of the container at the start, if it fits on a line.
fn short_container(tokens: &[&str]) -> Option<usize> {
    let (mut depth, mut bytes) = (0, 0);
    for (at, token) in tokens.iter().enumerate() {
        bytes += token.len();
        depth += i32::from(matches!(*token, "{" | "[")) - i32::from(matches!(*token, "}" | "]"));
        if bytes > INLINE_BYTES_MAX {
            return None;
        }
        if depth == 0 {
            return Some(at + 1);
        }
    }
    None
}

/// Takes any text: a topic that was taken over may hold schemas that are not JSON.
fn tokens(text: &str) -> Vec<&str> {
    let is_punctuation = |character: char| "{}[],:".contains(character);
    let (mut tokens, mut rest) = (Vec::new(), text.trim());
    while let Some(first) = rest.chars().next() {
        let mut is_escaped = true;
        let closes_string = |byte: u8| {
            let closes = byte == b'"' && !is_escaped;
            is_escaped = byte == b'\\' && !is_escaped;
            closes
        };
        let length = match first {
            '"' => rest.bytes().position(closes_string).map(|at| at + 1),
            _ if is_punctuation(first) => Some(1),
            _ => rest.find(is_punctuation),
        };
        let (token, after) = rest.split_at(length.unwrap_or(rest.len()));
        tokens.push(token.trim_end());
        rest = after.trim_start();
    }
    tokens
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: `schema show --schema-only` prints another schema than the registry has.
    #[test]
    fn a_field_takes_a_line_and_keeps_its_text() {
        let text = r#"{"type":"record","name":"A","fields":[{"name":"a","type":"long","default":9007199254740993},{"name":"b","doc":"x, \"{y}\\","type":[]}]}"#;
        let expected = [
            "{",
            r#"  "type": "record","#,
            r#"  "name": "A","#,
            r#"  "fields": ["#,
            r#"    {"name": "a", "type": "long", "default": 9007199254740993},"#,
            r#"    {"name": "b", "doc": "x, \"{y}\\", "type": []}"#,
            "  ]",
            "}",
        ];
        assert_eq!(schema_lines(Format::Avro, text), expected);
    }

    #[test]
    fn any_text_has_a_layout_of_bounded_size() {
        for text in ["", "]]", "\"é", "é é", &"[".repeat(10_000)] {
            assert!(schema_lines(Format::Json, text).concat().len() <= 50 * text.len());
        }
    }
}
