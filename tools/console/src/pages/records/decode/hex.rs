//! Bytes as hexadecimal digits.

pub use operations::records::hex as line;

const LINE_BYTES: usize = 16;

/// Lines of a position, the bytes, and those of them that are letters.
pub fn dump(bytes: &[u8]) -> String {
    let letter = |byte: &u8| {
        if byte.is_ascii_graphic() {
            char::from(*byte)
        } else {
            '·'
        }
    };
    let lines = bytes.chunks(LINE_BYTES).enumerate().map(|(at, chunk)| {
        let letters: String = chunk.iter().map(letter).collect();
        format!("{:05x}  {:47}  {letters}", at * LINE_BYTES, line(chunk))
    });
    lines.collect::<Vec<_>>().join("\n")
}

/// As Kafka's `IntegerSerializer` and `LongSerializer` write them.
pub fn integer(bytes: &[u8]) -> Option<i64> {
    let short = bytes.try_into().map(|bytes| i64::from(i32::from_be_bytes(bytes)));
    short.or(bytes.try_into().map(i64::from_be_bytes)).ok()
}
