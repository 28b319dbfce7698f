//! Kafka's checkpoint files: a version, a count, then one entry per line.
//!
//! ```text
//! 0
//! 2
//! orders 0 1500
//! orders 1 920
//! ```

use thiserror::Error;

/// Why bytes are not a checkpoint file.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum CheckpointError {
    #[error("not text")]
    NotText,
    /// Every line is written with a newline. Without it, the last number may have lost digits.
    #[error("the last line has no end")]
    Torn,
    #[error("version {found:?}, expected {expected}")]
    Version { expected: i32, found: String },
    #[error("{announced:?} entries announced, {found} found")]
    Count { announced: String, found: usize },
    #[error("line {number} is malformed: {line:?}")]
    Line { number: usize, line: String },
}

pub fn encode_lines(version: i32, lines: impl Iterator<Item = String>) -> Vec<u8> {
    let mut body = String::new();
    let mut count = 0usize;
    for line in lines {
        body.push_str(&line);
        body.push('\n');
        count += 1;
    }
    format!("{version}\n{count}\n{body}").into_bytes()
}

/// The entries, which `parse` reads from their lines. Kafka creates these files empty, so an empty file has no entries.
pub(crate) fn parse_lines<T>(
    bytes: &[u8],
    version: i32,
    parse: fn(&str) -> Option<T>,
) -> Result<Vec<T>, CheckpointError> {
    let text = std::str::from_utf8(bytes).map_err(|_| CheckpointError::NotText)?;
    let mut lines = text.lines();
    let Some(found) = lines.next() else {
        return Ok(Vec::new());
    };
    if found.parse() != Ok(version) {
        return Err(CheckpointError::Version {
            expected: version,
            found: found.to_owned(),
        });
    }
    let announced = lines.next().unwrap_or_default();
    let entries: Vec<_> = lines.collect();
    if announced.parse() != Ok(entries.len()) {
        return Err(CheckpointError::Count {
            announced: announced.to_owned(),
            found: entries.len(),
        });
    }
    if !text.ends_with('\n') {
        return Err(CheckpointError::Torn);
    }
    let entries = entries.into_iter().zip(3..).map(|(line, number)| {
        parse(line).ok_or_else(|| CheckpointError::Line {
            number,
            line: line.to_owned(),
        })
    });
    entries.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_torn_checkpoint_is_noticed() {
        // If half a recovery-point file were accepted as complete, the partitions in the missing half would skip
        // recovery.
        let bytes = encode_lines(0, ["a 0 1", "b 0 2"].map(String::from).into_iter());
        assert_eq!(bytes, b"0\n2\na 0 1\nb 0 2\n");
        let parse = |bytes: &[u8]| parse_lines(bytes, 0, |line| (line != "bad").then(|| line.to_owned()));
        assert_eq!(parse(&bytes).unwrap(), ["a 0 1", "b 0 2"]);
        for miscounted in [&b"0\n2\na 0 1\n"[..], b"0\nx\n", b"0\n"] {
            assert!(matches!(parse(miscounted), Err(CheckpointError::Count { .. })));
        }
        for (malformed, number) in [(b"0\n2\nbad\nb 0 2\n", 3), (b"0\n2\na 0 1\nbad\n", 4)] {
            let line = "bad".to_owned();
            assert_eq!(parse(malformed), Err(CheckpointError::Line { number, line }));
        }
        assert!(matches!(parse(b"1\n0\n"), Err(CheckpointError::Version { .. })));
        assert_eq!(parse(b"0\n2\na 0 1\nb 0 2"), Err(CheckpointError::Torn));
        assert_eq!(parse(b"\xff"), Err(CheckpointError::NotText));
        assert_eq!(parse(b""), Ok(vec![]));
    }
}
