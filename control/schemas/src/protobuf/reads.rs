//! Whether one schema reads the records of another, by Confluent's rules.
//!
//! Messages are matched by name and fields by number. Enums, services, extensions and options never matter.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::names::join;
use super::tree::Label;
use super::types::{Kind, Member, MessageId, MessageType, Types};
use crate::Incompatibility;

/// Nobody reads more reasons than these.
const MAX_FINDINGS: usize = 100;
/// Fields to compare. Each pair of messages is compared once, but many imports can form many pairs.
const MAX_STEPS: usize = 2_000_000;
/// A pair also takes memory, from the moment that it is found.
const STEPS_PER_PAIR: usize = 8;

pub(super) fn reads(reader: &Types, writer: &Types) -> Vec<Incompatibility> {
    let mut comparison = Comparison::new(reader, writer);
    let (reader_package, writer_package) = (&reader.own_file().package, &writer.own_file().package);
    if reader_package != writer_package {
        let message =
            format!("the reader's package is {reader_package:?}, but the writer's is {writer_package:?}");
        comparison.report("package", message);
    }
    comparison.pair_by_name(&reader.own_file().messages, &writer.own_file().messages);
    while let Some((reader, writer)) = comparison.pending.pop_front() {
        comparison.steps +=
            reader.fields.len() + writer.fields.len() + reader.nested.len() + writer.nested.len();
        if comparison.steps > MAX_STEPS {
            comparison.report(
                writer.full_name(),
                "the schemas are too large to compare".to_owned(),
            );
            break;
        }
        comparison.fields(reader, writer);
        comparison.oneofs(reader, writer);
        comparison.pair_by_name(&reader.nested, &writer.nested);
    }
    comparison.findings
}

struct Comparison<'a> {
    reader: &'a Types,
    writer: &'a Types,
    /// The reader's and the writer's messages. A queue, because fields can form long chains of messages.
    pending: VecDeque<(&'a MessageType, &'a MessageType)>,
    seen: BTreeSet<(MessageId, MessageId)>,
    steps: usize,
    findings: Vec<Incompatibility>,
}

impl<'a> Comparison<'a> {
    fn new(reader: &'a Types, writer: &'a Types) -> Self {
        Self {
            reader,
            writer,
            pending: VecDeque::new(),
            seen: BTreeSet::new(),
            steps: 0,
            findings: Vec::new(),
        }
    }

    fn pair_by_name(&mut self, readers: &[MessageId], writers: &[MessageId]) {
        let (reader_types, writer_types) = (self.reader, self.writer);
        let readers: BTreeMap<_, _> = readers
            .iter()
            .map(|&id| (reader_types[id].identity.name(), id))
            .collect();
        for writer in writers
            .iter()
            .map(|&id| &writer_types[id])
            .filter(|writer| !writer.is_map_entry)
        {
            let name = writer.identity.name();
            match readers.get(name) {
                Some(&reader) => self.pair(reader, writer.id),
                None => self.report(writer.full_name(), format!("the reader lacks the message {name}")),
            }
        }
    }

    fn pair(&mut self, reader: MessageId, writer: MessageId) {
        if self.seen.insert((reader, writer)) {
            self.steps += STEPS_PER_PAIR;
            self.pending
                .push_back((&self.reader[reader], &self.writer[writer]));
        }
    }

    /// Confluent compares two fields only if both are outside of oneofs, or in oneofs of the same name.
    fn fields(&mut self, reader: &MessageType, writer: &MessageType) {
        for field in &reader.fields {
            let home = reader.oneof_name(field);
            match writer
                .field(field.number)
                .filter(|written| writer.oneof_name(written) == home)
            {
                Some(written) => self.field(reader, field, written),
                None if field.label == Some(Label::Required) => {
                    self.report_field(
                        reader,
                        field,
                        "is required by the reader, but the writer may lack it",
                    );
                }
                None => {}
            }
        }
        for written in &writer.fields {
            if written.label == Some(Label::Required) && reader.field(written.number).is_none() {
                self.report_field(
                    writer,
                    written,
                    "is required by the writer, but the reader lacks it",
                );
            }
        }
    }

    fn field(&mut self, message: &MessageType, reader: &Member, writer: &Member) {
        let fits = match (
            self.reader.map_parts(reader.kind),
            self.writer.map_parts(writer.kind),
        ) {
            (Some([key, value]), Some([written_key, written_value])) => {
                self.fits(key.kind, written_key.kind) && self.fits(value.kind, written_value.kind)
            }
            (None, None) => self.fits(reader.kind, writer.kind),
            _ => false,
        };
        if !fits {
            let (read, written) = (field_type(self.reader, reader), field_type(self.writer, writer));
            self.report_field(
                message,
                reader,
                &format!("has the type {read} in the reader, but {written} in the writer"),
            );
        } else if reader.kind.is_packable()
            // Confluent compares only written labels, so a plain field of proto3 may become repeated.
            && let (Some(read), Some(written)) = (reader.label, writer.label)
            && read != written
        {
            self.report_field(
                message,
                reader,
                &format!(
                    "is {} in the reader, but {} in the writer",
                    read.name(),
                    written.name()
                ),
            );
        }
    }

    /// Messages fit if their names do. Their fields are compared later, and reported where they differ.
    fn fits(&mut self, reader: Kind, writer: Kind) -> bool {
        match (reader, writer) {
            (Kind::Message(reader), Kind::Message(writer))
                if self.reader[reader].identity.local_name() == self.writer[writer].identity.local_name() =>
            {
                self.pair(reader, writer);
                true
            }
            _ => encoding(reader).is_some() && encoding(reader) == encoding(writer),
        }
    }

    fn oneofs(&mut self, reader: &MessageType, writer: &MessageType) {
        // The writer's fields, by the oneof that has them in the reader.
        let mut read_oneofs: BTreeMap<&str, Vec<&Member>> =
            reader.oneofs.iter().map(|name| (&**name, Vec::new())).collect();
        self.steps += reader.oneofs.len();
        for field in &reader.fields {
            if let Some(name) = reader.oneof_name(field) {
                read_oneofs
                    .entry(name)
                    .or_default()
                    .extend(writer.field(field.number));
            }
        }
        // A field that moves into a oneof must not exclude one that the writer can set with it.
        for (name, written) in &read_oneofs {
            if let Some(moved) = written.iter().find(|field| field.oneof.is_none())
                && let Some(other) = written.iter().find(|other| other.number != moved.number)
            {
                let message = format!(
                    "the writer can set both {} and {}, but the reader has them in the oneof {name}",
                    moved.name, other.name
                );
                self.report(&join(reader.full_name(), name), message);
            }
        }
        // A oneof may go as a whole, but no field may leave one that stays.
        for written in &writer.fields {
            if let Some(name) = writer
                .oneof_name(written)
                .filter(|name| read_oneofs.contains_key(name))
                && reader
                    .field(written.number)
                    .and_then(|field| reader.oneof_name(field))
                    != Some(name)
            {
                self.report_field(
                    writer,
                    written,
                    &format!("is in the writer's oneof {name}, but not in the reader's"),
                );
            }
        }
    }

    fn report_field(&mut self, message: &MessageType, field: &Member, problem: &str) {
        self.report(
            &join(message.full_name(), &field.name),
            format!("the field {} (number {}) {problem}", field.name, field.number),
        );
    }

    fn report(&mut self, path: &str, message: String) {
        if self.findings.len() < MAX_FINDINGS {
            self.findings.push(Incompatibility {
                path: path.to_owned(),
                message,
            });
        }
    }
}

/// Scalars with the same encoding read each other.
fn encoding(kind: Kind) -> Option<&'static str> {
    Some(match kind {
        Kind::Int32 | Kind::Int64 | Kind::Uint32 | Kind::Uint64 | Kind::Bool | Kind::Enum(_) => "varint",
        Kind::Sint32 | Kind::Sint64 => "zigzag",
        Kind::Fixed32 | Kind::Sfixed32 => "fixed32",
        Kind::Fixed64 | Kind::Sfixed64 => "fixed64",
        Kind::Float => "float",
        Kind::Double => "double",
        Kind::String | Kind::Bytes => "bytes",
        Kind::Message(_) => return None,
    })
}

fn field_type(types: &Types, field: &Member) -> String {
    match types.map_parts(field.kind) {
        Some([key, value]) => format!(
            "map<{}, {}>",
            types.type_name(key.kind),
            types.type_name(value.kind)
        ),
        None => types.type_name(field.kind).to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::{Comparison, STEPS_PER_PAIR};
    use crate::protobuf::builtin;

    #[test]
    fn each_pair_is_queued_and_charged_once() {
        let types = builtin::types();
        let message = |name| types.find_message(&format!("google.protobuf.{name}")).unwrap().id;
        let mut comparison = Comparison::new(types, types);
        for (reader, writer) in [("Any", "Empty"), ("Empty", "Any"), ("Any", "Empty")] {
            comparison.pair(message(reader), message(writer));
        }
        assert_eq!(
            (comparison.pending.len(), comparison.steps),
            (2, 2 * STEPS_PER_PAIR)
        );
    }
}
