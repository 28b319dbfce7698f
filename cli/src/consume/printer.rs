//! Prints records to standard output. Files and pipes get the exact bytes, and a terminal gets no control characters.

use std::io::{BufWriter, IsTerminal, Stdout, Write};

use engine::batch::Record;
use types::printable;

use crate::CliError;
use crate::json_record::to_json;
use crate::output::Progress;

/// Prints and counts records.
pub struct Printer {
    topic: String,
    form: Form,
    /// Number of records left to print.
    left: u64,
    out: BufWriter<Stdout>,
    is_terminal: bool,
    /// The first error. Nothing is printed after it.
    written: std::io::Result<()>,
    progress: Option<Progress>,
}

enum Form {
    Json,
    Text { key_separator: Option<String> },
}

impl Printer {
    pub fn new(topic: &str, json: bool, key_separator: Option<String>, count: Option<u64>) -> Printer {
        let form = if json {
            Form::Json
        } else {
            Form::Text { key_separator }
        };
        let out = BufWriter::with_capacity(256 << 10, std::io::stdout());
        Printer {
            topic: topic.to_owned(),
            form,
            left: count.unwrap_or(u64::MAX),
            is_terminal: out.get_ref().is_terminal(),
            out,
            written: Ok(()),
            progress: None,
        }
    }

    /// Whether all wanted records are printed, or a write has failed.
    pub fn is_done(&self) -> bool {
        self.left == 0 || self.written.is_err()
    }

    /// Returns false, without printing the record, if the printer is done.
    pub fn print(&mut self, partition: i32, record: &Record<'_>) -> bool {
        if self.is_done() {
            return false;
        }
        self.written = match &self.form {
            Form::Json if self.is_terminal => {
                let json = to_json(&self.topic, partition, record).to_string();
                writeln!(self.out, "{}", printable::json(&json))
            }
            Form::Text { key_separator } if self.is_terminal => {
                write_printable(&mut self.out, key_separator.as_deref(), record)
            }
            Form::Json => writeln!(self.out, "{}", to_json(&self.topic, partition, record)),
            Form::Text { key_separator } => write_text(&mut self.out, key_separator.as_deref(), record),
        };
        if self.written.is_err() {
            return false;
        }
        self.left -= 1;
        let bytes = record.key.map_or(0, <[u8]>::len) + record.value.map_or(0, <[u8]>::len);
        self.progress
            .get_or_insert_with(|| Progress::start(self.out.get_ref()))
            .add(1, bytes as u64);
        true
    }

    /// Called after each fetch, so that records do not wait until the buffer is full.
    pub fn flush(&mut self) {
        if self.written.is_ok() {
            self.written = self.out.flush();
        }
    }

    pub fn finish(mut self) -> Result<(), CliError> {
        self.flush();
        if let Some(progress) = self.progress {
            progress.finish();
        }
        self.written.map_err(CliError::Output)
    }
}

fn write_text(out: &mut impl Write, key_separator: Option<&str>, record: &Record<'_>) -> std::io::Result<()> {
    if let Some(separator) = key_separator {
        out.write_all(record.key.unwrap_or_default())?;
        out.write_all(separator.as_bytes())?;
    }
    out.write_all(record.value.unwrap_or_default())?;
    out.write_all(b"\n")
}

fn write_printable(
    out: &mut impl Write,
    key_separator: Option<&str>,
    record: &Record<'_>,
) -> std::io::Result<()> {
    let mut bytes = Vec::new();
    write_text(&mut bytes, key_separator, record)?;
    out.write_all(printable::lines(&String::from_utf8_lossy(&bytes)).as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;
    use engine::batch::{Batch, BatchBuilder};
    use types::{Offset, Timestamp};

    #[test]
    fn text_is_the_bytes_and_a_line_end() {
        let mut batch = BatchBuilder::new(Offset(0));
        batch.append(Timestamp(5), Some(b"k"), Some(&[0xff, 0x00]));
        batch.append(Timestamp(6), None, None);
        let bytes = batch.build().unwrap();
        let mut text = Vec::new();
        for record in &Batch::only(&bytes).unwrap().records(1000).unwrap() {
            write_text(&mut text, Some(":"), &record.unwrap()).unwrap();
        }
        assert_eq!(text, b"k:\xff\x00\n:\n");
    }
}
