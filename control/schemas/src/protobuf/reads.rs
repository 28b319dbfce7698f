//! Whether one schema reads the records of another, by Confluent's rules.
//!
//! Messages are matched by name and fields by number. Enums, services, extensions and options never matter.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use prost_reflect::{Cardinality, FieldDescriptor, FileDescriptor, Kind, MessageDescriptor, Syntax};

use super::record::type_name;
use crate::Incompatibility;

/// Nobody reads more reasons than these.
const MAX_FINDINGS: usize = 100;
/// Fields to compare. Each pair of messages is compared once, but many imports can form many pairs.
const MAX_STEPS: usize = 2_000_000;
/// A pair also takes memory, from the moment that it is found.
const STEPS_PER_PAIR: usize = 8;

pub(super) fn reads(reader: &FileDescriptor, writer: &FileDescriptor) -> Vec<Incompatibility> {
    let mut comparison = Comparison::default();
    let (reader_package, writer_package) = (reader.package_name(), writer.package_name());
    if reader_package != writer_package {
        let message =
            format!("the reader's package is {reader_package:?}, but the writer's is {writer_package:?}");
        comparison.report("package", message);
    }
    comparison.pair_by_name(reader.messages().collect(), writer.messages().collect());
    while let Some((reader, writer)) = comparison.pending.pop_front() {
        comparison.steps += reader.fields().len() + writer.fields().len();
        comparison.steps += reader.child_messages().len() + writer.child_messages().len();
        if comparison.steps > MAX_STEPS {
            comparison.report(
                writer.full_name(),
                "the schemas are too large to compare".to_owned(),
            );
            break;
        }
        comparison.fields(&reader, &writer);
        comparison.oneofs(&reader, &writer);
        comparison.pair_by_name(
            reader.child_messages().collect(),
            writer.child_messages().collect(),
        );
    }
    comparison.findings
}

#[derive(Default)]
struct Comparison {
    /// The reader's and the writer's messages. A queue, because fields can form long chains of messages.
    pending: VecDeque<(MessageDescriptor, MessageDescriptor)>,
    /// A pool holds each full name once, so its address stands for the message without a copy.
    seen: BTreeSet<[*const u8; 2]>,
    steps: usize,
    findings: Vec<Incompatibility>,
}

impl Comparison {
    fn pair_by_name(&mut self, readers: Vec<MessageDescriptor>, writers: Vec<MessageDescriptor>) {
        let readers: BTreeMap<_, _> = readers.iter().map(|reader| (reader.name(), reader)).collect();
        for writer in writers.iter().filter(|writer| !writer.is_map_entry()) {
            match readers.get(writer.name()) {
                Some(reader) => self.pair(reader, writer),
                None => self.report(
                    writer.full_name(),
                    format!("the reader lacks the message {}", writer.name()),
                ),
            }
        }
    }

    fn pair(&mut self, reader: &MessageDescriptor, writer: &MessageDescriptor) {
        let key = [reader, writer].map(|message| message.full_name().as_ptr());
        if self.seen.insert(key) {
            self.steps += STEPS_PER_PAIR;
            self.pending.push_back((reader.clone(), writer.clone()));
        }
    }

    fn fields(&mut self, reader: &MessageDescriptor, writer: &MessageDescriptor) {
        for field in reader.fields() {
            match writer.get_field(field.number()) {
                Some(written) => self.field(&field, &written),
                None if field.cardinality() == Cardinality::Required => {
                    self.report_field(&field, "is required by the reader, but the writer lacks it");
                }
                None => {}
            }
        }
        for written in writer.fields() {
            if written.cardinality() == Cardinality::Required && reader.get_field(written.number()).is_none()
            {
                self.report_field(&written, "is required by the writer, but the reader lacks it");
            }
        }
    }

    fn field(&mut self, reader: &FieldDescriptor, writer: &FieldDescriptor) {
        let fits = match (map_parts(reader), map_parts(writer)) {
            (Some([key, value]), Some([written_key, written_value])) => {
                self.fits(&key, &written_key) && self.fits(&value, &written_value)
            }
            (None, None) => self.fits(&reader.kind(), &writer.kind()),
            _ => false,
        };
        if !fits {
            let (read, written) = (field_type(reader), field_type(writer));
            self.report_field(
                reader,
                &format!("has the type {read} in the reader, but {written} in the writer"),
            );
        } else if !matches!(reader.kind(), Kind::String | Kind::Bytes | Kind::Message(_))
            && let (Some(read), Some(written)) = (written_label(reader), written_label(writer))
            && read != written
        {
            self.report_field(
                reader,
                &format!("is {read} in the reader, but {written} in the writer"),
            );
        }
    }

    /// Messages fit if their names do. Their fields are compared later, and reported where they differ.
    fn fits(&mut self, reader: &Kind, writer: &Kind) -> bool {
        match (reader, writer) {
            (Kind::Message(reader), Kind::Message(writer)) if local_name(reader) == local_name(writer) => {
                self.pair(reader, writer);
                true
            }
            _ => encoding(reader).is_some() && encoding(reader) == encoding(writer),
        }
    }

    fn oneofs(&mut self, reader: &MessageDescriptor, writer: &MessageDescriptor) {
        // Fields that the writer can set together must not exclude each other in the reader.
        let read_oneofs = oneofs(reader);
        for (name, members) in &read_oneofs {
            let mut written = members
                .iter()
                .filter_map(|field| writer.get_field(field.number()));
            let Some(first) = written.next() else { continue };
            let home = oneof_name(&first);
            if let Some(other) = written.find(|other| home.is_none() || oneof_name(other) != home) {
                let (first, other) = (first.name(), other.name());
                let message = format!(
                    "the writer can set both {first} and {other}, but the reader has them in the oneof {name}"
                );
                self.report(&format!("{}.{name}", reader.full_name()), message);
            }
        }
        // A oneof may go as a whole, but not in part.
        for (name, members) in oneofs(writer) {
            let (kept, lost): (Vec<_>, Vec<_>) = members
                .iter()
                .partition(|field| reader.get_field(field.number()).is_some());
            if !kept.is_empty() || read_oneofs.contains_key(&name) {
                for field in lost {
                    self.report_field(
                        field,
                        &format!("is in the writer's oneof {name}, but the reader lacks it"),
                    );
                }
            }
        }
    }

    fn report_field(&mut self, field: &FieldDescriptor, problem: &str) {
        self.report(
            field.full_name(),
            format!("the field {} (number {}) {problem}", field.name(), field.number()),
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
fn encoding(kind: &Kind) -> Option<&'static str> {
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

/// The label in the text. Confluent compares no others, so a plain field of proto3 may become repeated.
fn written_label(field: &FieldDescriptor) -> Option<&'static str> {
    let is_plain =
        field.parent_file().syntax() == Syntax::Proto3 && !field.field_descriptor_proto().proto3_optional();
    match field.cardinality() {
        Cardinality::Repeated => Some("repeated"),
        Cardinality::Required => Some("required"),
        Cardinality::Optional if is_plain || oneof_name(field).is_some() => None,
        Cardinality::Optional => Some("optional"),
    }
}

/// The oneofs of the text, without those that only mark a field as `optional`.
fn oneofs(message: &MessageDescriptor) -> BTreeMap<String, Vec<FieldDescriptor>> {
    let mut oneofs: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for field in message.fields() {
        if let Some(name) = oneof_name(&field) {
            oneofs.entry(name).or_default().push(field);
        }
    }
    oneofs
}

fn oneof_name(field: &FieldDescriptor) -> Option<String> {
    let oneof = field
        .containing_oneof()
        .filter(|_| !field.field_descriptor_proto().proto3_optional())?;
    Some(oneof.name().to_owned())
}

fn map_parts(field: &FieldDescriptor) -> Option<[Kind; 2]> {
    let kind = field.kind();
    let entry = kind.as_message().filter(|_| field.is_map())?;
    Some([entry.get_field(1)?.kind(), entry.get_field(2)?.kind()])
}

fn field_type(field: &FieldDescriptor) -> String {
    match map_parts(field) {
        Some([key, value]) => format!("map<{}, {}>", type_name(&key), type_name(&value)),
        None => type_name(&field.kind()),
    }
}

fn local_name(message: &MessageDescriptor) -> &str {
    message.full_name()[message.package_name().len()..].trim_start_matches('.')
}

#[cfg(test)]
mod tests {
    use prost_reflect::DescriptorPool;

    use super::{Comparison, STEPS_PER_PAIR};

    #[test]
    fn each_pair_is_queued_and_charged_once() {
        let pool = DescriptorPool::global();
        let message = |name| {
            pool.get_message_by_name(&format!("google.protobuf.{name}"))
                .unwrap()
        };
        let mut comparison = Comparison::default();
        for (reader, writer) in [("Any", "Empty"), ("Empty", "Any"), ("Any", "Empty")] {
            comparison.pair(&message(reader), &message(writer));
        }
        assert_eq!(
            (comparison.pending.len(), comparison.steps),
            (2, 2 * STEPS_PER_PAIR)
        );
    }
}
