//! Reads standard input line by line, on a thread beside the reactor.

use std::io::{self, Read};

use crate::CliError;

/// Bytes per read. Larger: fewer switches between threads.
const CHUNK_BYTES: usize = 256 << 10;
/// A longer line is an error: no broker accepts such a large record.
pub const LINE_BYTES_MAX: usize = 256 << 20;

/// Editors on Windows begin UTF-8 files with it.
pub const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// Stores the start of a line until its end has been read.
#[derive(Debug, Default)]
pub struct Lines {
    rest: Vec<u8>,
    /// Whole lines that [`Lines::peek`] has read.
    ahead: Vec<u8>,
    has_begun: bool,
    is_end: bool,
}

/// Whole lines from one read.
#[derive(Debug)]
pub struct Chunk {
    bytes: Vec<u8>,
    pub is_end: bool,
}

impl Chunk {
    /// The lines without their line ends, LF or CRLF as for Kafka's console producer. The last line of the input may have none.
    pub fn lines(&self) -> impl Iterator<Item = &[u8]> {
        self.bytes.split_inclusive(|byte| *byte == b'\n').map(|line| {
            let body = line.strip_suffix(b"\n");
            body.map_or(line, |body| body.strip_suffix(b"\r").unwrap_or(body))
        })
    }
}

pub fn is_blank(line: &[u8]) -> bool {
    line.trim_ascii().is_empty()
}

impl Lines {
    /// The first line that is not blank, unless very many blank ones precede it. [`Lines::read`] still returns all lines.
    pub async fn peek(&mut self) -> Result<Option<Vec<u8>>, CliError> {
        while !self.is_end && self.ahead.len() < CHUNK_BYTES {
            let chunk = self.read_input().await?;
            self.ahead.extend_from_slice(&chunk.bytes);
            if let Some(line) = chunk.lines().find(|line| !is_blank(line)) {
                return Ok(Some(line.to_vec()));
            }
        }
        Ok(None)
    }

    pub async fn read(&mut self) -> Result<Chunk, CliError> {
        if self.ahead.is_empty() {
            return self.read_input().await;
        }
        Ok(Chunk {
            bytes: std::mem::take(&mut self.ahead),
            is_end: false,
        })
    }

    async fn read_input(&mut self) -> Result<Chunk, CliError> {
        if self.is_end {
            return Ok(Chunk {
                bytes: Vec::new(),
                is_end: true,
            });
        }
        let piece = reactor::background(read_piece).await.map_err(CliError::Input)?;
        self.take(piece)
    }

    fn take(&mut self, piece: Vec<u8>) -> Result<Chunk, CliError> {
        if piece.is_empty() {
            self.is_end = true;
            let last = std::mem::take(&mut self.rest);
            let bytes = self.without_mark(last)?;
            return Ok(Chunk {
                is_end: bytes.is_empty(),
                bytes,
            });
        }
        // Only the new piece is searched and copied. Otherwise a line of 100 MB would be, once for each of its pieces.
        let whole = piece
            .iter()
            .rposition(|byte| *byte == b'\n')
            .map_or(0, |at| at + 1);
        let mut bytes = Vec::new();
        if whole > 0 {
            bytes = std::mem::take(&mut self.rest);
            bytes.extend_from_slice(&piece[..whole]);
        }
        self.rest.extend_from_slice(&piece[whole..]);
        if self.rest.len() > LINE_BYTES_MAX {
            return Err(CliError::Usage(format!(
                "a line of more than {LINE_BYTES_MAX} bytes"
            )));
        }
        let bytes = self.without_mark(bytes)?;
        Ok(Chunk { bytes, is_end: false })
    }

    /// Removes a byte order mark from the first line of the input. It would become a part of the first key or value.
    fn without_mark(&mut self, lines: Vec<u8>) -> Result<Vec<u8>, CliError> {
        if lines.is_empty() || std::mem::replace(&mut self.has_begun, true) {
            return Ok(lines);
        }
        if let [0xff, 0xfe, _, 0, ..] | [0xfe, 0xff, 0, ..] = lines[..] {
            let advice =
                "the input is UTF-16 text; convert it first, for example with `iconv -f UTF-16 -t UTF-8`";
            return Err(CliError::Usage(advice.to_owned()));
        }
        Ok(lines.strip_prefix(BYTE_ORDER_MARK).unwrap_or(&lines).to_vec())
    }
}

fn read_piece() -> io::Result<Vec<u8>> {
    let mut piece = vec![0; CHUNK_BYTES];
    let mut stdin = io::stdin().lock();
    loop {
        match stdin.read(&mut piece) {
            Ok(count) => {
                piece.truncate(count);
                return Ok(piece);
            }
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_in_pieces(text: &[u8], size: usize) -> Result<Vec<Vec<u8>>, CliError> {
        let mut lines = Lines::default();
        let mut found: Vec<Vec<u8>> = Vec::new();
        for piece in text.chunks(size).chain([&b""[..], b""]) {
            found.extend(lines.take(piece.to_vec())?.lines().map(<[u8]>::to_vec));
        }
        Ok(found)
    }

    #[test]
    fn lines_are_whole_for_any_read_size() {
        // A line that is split at the end of a read must not become two records.
        let text = b"one\n\ntwo and more\n\nlast without end";
        let expected: Vec<&[u8]> = vec![b"one", b"", b"two and more", b"", b"last without end"];
        for size in 1..text.len() {
            assert_eq!(read_in_pieces(text, size).unwrap(), expected, "pieces of {size}");
        }
    }

    /// Breaks in production: with a file from Windows, the first key goes to another partition, and each value ends with CR.
    #[test]
    fn files_from_windows_give_the_same_records() {
        let text = b"\xef\xbb\xbfone\r\n\r\nt\rwo\r\n\xef\xbb\xbf";
        let expected: Vec<&[u8]> = vec![b"one", b"", b"t\rwo", b"\xef\xbb\xbf"];
        for size in 1..text.len() {
            assert_eq!(read_in_pieces(text, size).unwrap(), expected, "pieces of {size}");
            assert!(read_in_pieces(BYTE_ORDER_MARK, size).unwrap().is_empty());
            for utf_16 in [b"\xff\xfea\0\n\0", b"\xfe\xff\0a\0\n"] {
                assert!(
                    read_in_pieces(utf_16, size)
                        .unwrap_err()
                        .to_string()
                        .contains("UTF-16")
                );
            }
        }
    }

    #[test]
    fn an_empty_input_has_no_line() {
        let chunk = Lines::default().take(Vec::new()).unwrap();
        assert!(chunk.is_end);
        assert_eq!(chunk.lines().count(), 0);
    }
}
