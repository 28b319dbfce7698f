//! Prints records to standard output. Files and pipes get the exact bytes, and a terminal gets no control characters.

use std::io::{self, BufWriter, IsTerminal, Stdout, Write};

use client::{AskError, Cluster, Reader, TransactionOutcome};
use engine::batch::Record;
use operations::records::{Filter, decoded_json_line};
use operations::schema::{DecodedRecord, Parts};
use types::printable;

use super::decoding::Failures;
use crate::format::{Field, Format, Piece};
use crate::output::progress::Throughput;
use crate::output::time;
use crate::{CliError, output};

/// Prints and counts records.
pub struct Printer<'a> {
    form: Form,
    filter: Filter<'a>,
    /// The parts that are printed as JSON. The filter may decode more.
    decoded_parts: Option<Parts>,
    /// Number of records left to print.
    left: u64,
    out: BufWriter<Stdout>,
    is_terminal: bool,
    /// The first error. Nothing is printed after it.
    written: io::Result<()>,
    throughput: Option<Throughput>,
    failures: Failures,
    has_warned_of_abort: bool,
}

pub enum Form {
    Json,
    Text(Format),
}

impl<'a> Printer<'a> {
    pub fn new(
        form: Form,
        filter: Filter<'a>,
        decoded_parts: Option<Parts>,
        count: Option<u64>,
    ) -> Printer<'a> {
        let out = BufWriter::with_capacity(256 << 10, io::stdout());
        Printer {
            form,
            filter,
            decoded_parts,
            left: count.unwrap_or(u64::MAX),
            is_terminal: out.get_ref().is_terminal(),
            out,
            written: Ok(()),
            throughput: None,
            failures: Failures::default(),
            has_warned_of_abort: false,
        }
    }

    /// Whether all wanted records are printed, or a write has failed.
    pub fn is_done(&self) -> bool {
        self.left == 0 || self.written.is_err()
    }

    /// Fetches once and prints the records, so that none waits until the buffer is full.
    pub async fn print_next(&mut self, cluster: &Cluster, reader: &mut Reader) -> Result<(), AskError> {
        let filter = self.filter;
        let read = filter.read(cluster, reader, |batch, outcome, record, decoded| {
            self.print(batch.topic, batch.partition, outcome, record, decoded)
        });
        read.await?;
        self.flush();
        Ok(())
    }

    /// Returns false, without printing the record, if the printer is done.
    fn print(
        &mut self,
        topic: &str,
        partition: i32,
        outcome: TransactionOutcome,
        record: &Record<'_>,
        decoded: &DecodedRecord,
    ) -> bool {
        if outcome == TransactionOutcome::Aborted && !self.is_done() {
            self.mark_aborted(topic, partition, record);
        }
        if self.is_done() {
            return false;
        }
        let only = |key: &Option<_>, value: &Option<_>| DecodedRecord {
            key: key.clone(),
            value: value.clone(),
        };
        let decoded = match self.decoded_parts {
            Some(Parts::All) => decoded,
            Some(Parts::Key) => &only(&decoded.key, &None),
            Some(Parts::Value) => &only(&None, &decoded.value),
            None => &DecodedRecord::default(),
        };
        let [key, value] = decoded.texts();
        let shown = &Record {
            key: key.or(record.key),
            value: value.or(record.value),
            ..*record
        };
        self.written = match &self.form {
            Form::Json => {
                decoded_json_line(topic, partition, outcome, record, decoded).try_for_each(|piece| {
                    // the line feed at the end is a piece of its own
                    match self.is_terminal && piece != "\n" {
                        true => self.out.write_all(printable::json(&piece).as_bytes()),
                        false => self.out.write_all(piece.as_bytes()),
                    }
                })
            }
            Form::Text(format) => format.0.iter().try_for_each(|piece| match piece {
                // the user's own text, which may well be a colour
                Piece::Text(text) => self.out.write_all(text),
                Piece::Field(field) if self.is_terminal => {
                    write_field(&mut Escaping(&mut self.out), *field, topic, partition, shown)
                }
                Piece::Field(field) => write_field(&mut self.out, *field, topic, partition, shown),
            }),
        };
        if self.written.is_err() {
            return false;
        }
        self.left -= 1;
        self.failures.note(topic, partition, record, decoded);
        self.throughput
            .get_or_insert_with(|| Throughput::start(self.out.get_ref()))
            .add(record.key.map_or(0, <[u8]>::len) + record.value.map_or(0, <[u8]>::len));
        true
    }

    /// JSON has a field for the mark. Text in a pipe must keep its bytes, so the mark becomes one warning.
    fn mark_aborted(&mut self, topic: &str, partition: i32, record: &Record<'_>) {
        match self.form {
            Form::Text(_) if self.is_terminal => self.written = self.out.write_all(b"[aborted] "),
            Form::Text(_) if !self.has_warned_of_abort => {
                self.has_warned_of_abort = true;
                output::warn(&format!(
                    "the output has records of aborted transactions, first {topic}-{partition} at offset {}; \
                     --isolation-level read_committed leaves them out",
                    record.offset.0
                ));
            }
            Form::Text(_) | Form::Json => {}
        }
    }

    fn flush(&mut self) {
        if self.written.is_ok() {
            self.written = self.out.flush();
        }
    }

    /// An error means that records are missing from the output. Those that could not be decoded were printed.
    pub fn finish(mut self) -> Result<Failures, CliError> {
        self.flush();
        if let Some(throughput) = self.throughput {
            throughput.finish();
        }
        self.written.map_err(CliError::Output)?;
        Ok(self.failures)
    }
}

fn write_field(
    out: &mut impl Write,
    field: Field,
    topic: &str,
    partition: i32,
    record: &Record<'_>,
) -> io::Result<()> {
    let length = |bytes: Option<&[u8]>| bytes.map_or(-1, |bytes| bytes.len() as i32);
    match field {
        Field::Topic => out.write_all(topic.as_bytes()),
        Field::Partition => write!(out, "{partition}"),
        Field::Offset => write!(out, "{}", record.offset.0),
        Field::Key(encoding) => out.write_all(&encoding.encode(record.key.unwrap_or_default())),
        Field::Value(encoding) => out.write_all(&encoding.encode(record.value.unwrap_or_default())),
        Field::KeyLength => write!(out, "{}", length(record.key)),
        Field::ValueLength => write!(out, "{}", length(record.value)),
        Field::BinaryValueLength => out.write_all(&length(record.value).to_be_bytes()),
        Field::Timestamp => write!(out, "{}", record.timestamp.0),
        Field::Time => write!(out, "{}", time::format(record.timestamp.0)),
        Field::Headers => record.headers.iter().enumerate().try_for_each(|(at, header)| {
            let comma: &[u8] = if at == 0 { b"" } else { b"," };
            let parts = [comma, header.key, b"=", header.value.unwrap_or(b"NULL")];
            parts.into_iter().try_for_each(|part| out.write_all(part))
        }),
    }
}

/// Writes control characters as escapes, and bytes that are no UTF-8 as `\xNN`.
struct Escaping<W>(W);

impl<W: Write> Write for Escaping<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        for chunk in bytes.utf8_chunks() {
            // in parts, because the escapes of a large value would be six times its size
            let mut rest = chunk.valid();
            while !rest.is_empty() {
                let end = rest.char_indices().nth(4096).map_or(rest.len(), |(at, _)| at);
                self.0.write_all(printable::lines(&rest[..end]).as_bytes())?;
                rest = &rest[end..];
            }
            write!(self.0, "{}", chunk.invalid().escape_ascii())?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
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
            let record = record.unwrap();
            for piece in Format::line(Some(b":")).0 {
                match piece {
                    Piece::Text(between) => text.extend(between),
                    Piece::Field(field) => write_field(&mut text, field, "t", 0, &record).unwrap(),
                }
            }
        }
        assert_eq!(text, b"k:\xff\x00\n:\n");
    }

    /// Breaks in production: a record controls the terminal of the operator who looks at it.
    #[test]
    fn a_terminal_gets_only_text() {
        let mut shown = Escaping(Vec::new());
        shown.write_all(b"\x1b[2J\x9b\xc2\x9b\xc3\xa9\t\xc3").unwrap();
        assert_eq!(shown.0, "\\u{1b}[2J\\x9b\\u{9b}é\t\\xc3".as_bytes());
    }
}
