//! The one place where events become lines. Clients choose many of the texts in an event, so no caller has to escape them.

use std::borrow::Cow;
use std::io::{self, Write};

/// Each write is one event, and becomes exactly one line of `lines`.
#[derive(Clone)]
pub struct Escaping<W> {
    pub lines: W,
    /// One of [`types::printable`], for the format of the log.
    pub escape: fn(&str) -> Cow<'_, str>,
}

impl<W: Write> Write for Escaping<W> {
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        let text = String::from_utf8_lossy(event.strip_suffix(b"\n").unwrap_or(event));
        let line = format!("{}\n", (self.escape)(&text));
        self.lines.write_all(line.as_bytes())?;
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.lines.flush()
    }
}
