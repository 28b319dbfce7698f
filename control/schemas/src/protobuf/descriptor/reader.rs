//! Reads a descriptor into the tree that Confluent's registry makes of it.
//!
//! Names keep their leading dot. The entries of maps and the bodies of groups are ordinary messages, so each message keeps the position
//! that the producer's records name. An edition becomes a file without a syntax, whose fields have labels.

use std::collections::BTreeMap;

use super::{GROUP, kept_options};
use crate::protobuf::limits::{Budget, MAX_MESSAGE_DEPTH, excerpt};
use crate::protobuf::literal::{is_word, unescape};
use crate::protobuf::tree::{
    Argument, Block, Enum, EnumValue, Field, FieldKind, File, JSON_NAME, Label, Literal, Message, Method,
    Name, Owner, Range, Ranges, Service, Setting, Syntax,
};
use crate::protobuf::types::SCALARS;
use crate::protobuf::wire::Parts;

pub(in crate::protobuf) fn read(bytes: &[u8], budget: &mut Budget) -> Result<File, String> {
    let parts = Parts::new(bytes)?;
    let syntax = match parts.text(12).as_deref() {
        None | Some("" | "editions") => None,
        Some("proto2") => Some(Syntax::Proto2),
        Some("proto3") => Some(Syntax::Proto3),
        Some(other) => return Err(format!("unknown syntax {}", excerpt(other))),
    };
    Reader {
        budget,
        is_proto3: syntax == Some(Syntax::Proto3),
    }
    .file(parts, syntax)
}

struct Reader<'a> {
    budget: &'a mut Budget,
    is_proto3: bool,
}

impl Reader<'_> {
    fn file(&mut self, parts: Parts<'_>, syntax: Option<Syntax>) -> Result<File, String> {
        let mut file = File {
            syntax,
            ..File::default()
        };
        if parts.text(2).is_some_and(|package| !package.is_empty()) {
            file.package = self.name(parts, 2)?;
        }
        let [public, weak] = [10, 11].map(|number| {
            let mut positions: Vec<_> = parts.varints(number).map(|position| position as u32).collect();
            positions.sort_unstable();
            positions
        });
        for (position, path) in (0..).zip(parts.all_bytes(3)) {
            let path = self.budget.copy(&String::from_utf8_lossy(path))?;
            if public.binary_search(&position).is_ok() {
                self.budget.push(&mut file.public_imports, path)?;
            } else if weak.binary_search(&position).is_err() {
                self.budget.push(&mut file.imports, path)?;
            }
        }
        file.body.messages = self.each(parts, 4, |reader, message| reader.message(message, 1))?;
        file.body.enums = self.each(parts, 5, Self::enumeration)?;
        file.services = self.each(parts, 6, Self::service)?;
        file.body.extends = self.extends(parts, 7)?;
        file.body.options = self.options(parts, 8, Owner::File)?;
        Ok(file)
    }

    fn message(&mut self, parts: Parts<'_>, depth: usize) -> Result<Message, String> {
        let mut message = Message {
            name: self.name(parts, 1)?,
            options: self.options(parts, 7, Owner::Message)?,
            ..Message::default()
        };
        if depth > MAX_MESSAGE_DEPTH {
            return Err(format!(
                "messages are nested deeper than {MAX_MESSAGE_DEPTH} levels"
            ));
        }
        message.oneofs = self.each(parts, 8, |reader, oneof| {
            Ok(Block {
                name: reader.name(oneof, 1)?,
                options: reader.options(oneof, 2, Owner::Oneof)?,
                fields: Vec::new(),
            })
        })?;
        for bytes in parts.all_bytes(2) {
            let parts = Parts::new(bytes)?;
            let field = self.field(parts)?;
            // A descriptor puts each `optional` field of proto3 into a oneof of its own, which no text has.
            match parts.varint(9).filter(|_| !parts.flag(17)) {
                None => self.budget.push(&mut message.fields, field)?,
                Some(position) => {
                    let oneof = message
                        .oneofs
                        .get_mut(position as usize)
                        .ok_or("a field is in an unknown oneof")?;
                    self.budget
                        .push(&mut oneof.fields, Field { label: None, ..field })?;
                }
            }
        }
        message.oneofs.retain(|oneof| !oneof.fields.is_empty());
        message.messages = self.each(parts, 3, |reader, nested| reader.message(nested, depth + 1))?;
        message.enums = self.each(parts, 4, Self::enumeration)?;
        message.extension_ranges = self.each(parts, 5, |reader, range| {
            Ok(Ranges {
                options: reader.options(range, 3, Owner::ExtensionRange)?,
                ..reader.range(range, 1)?
            })
        })?;
        message.extends = self.extends(parts, 6)?;
        message.reserved = self.reserved(parts, 9, 1)?;
        Ok(message)
    }

    fn field(&mut self, parts: Parts<'_>) -> Result<Field, String> {
        let name = self.name(parts, 1)?;
        let type_name = if parts.text(6).is_some_and(|type_name| !type_name.is_empty()) {
            self.name(parts, 6)?
        } else {
            let kind = parts.varint(5);
            let scalar = SCALARS.iter().find(|scalar| Some(scalar.2) == kind);
            self.budget.copy(
                scalar
                    .ok_or_else(|| format!("the field {} has no type", excerpt(&name)))?
                    .1,
            )?
        };
        let label = match parts.varint(4) {
            _ if parts.flag(17) => Some(Label::Optional),
            Some(3) => Some(Label::Repeated),
            _ if self.is_proto3 => None,
            Some(2) => Some(Label::Required),
            _ => Some(Label::Optional),
        };
        let mut options = self.options(parts, 8, Owner::Field)?;
        if let Some(default) = parts.text(7).filter(|_| !self.is_proto3) {
            // A descriptor has the default of bytes with its escapes.
            let bytes = if &*type_name == "bytes" {
                unescape(&default).1
            } else {
                default.as_bytes().to_vec()
            };
            self.budget.spend(default.len())?;
            self.budget
                .push(&mut options, Setting::default_of(&type_name, &default, &bytes))?;
        }
        if let Some(json_name) = parts.text(10) {
            let json_name = Literal::Text(self.budget.copy(&json_name)?, None);
            self.budget
                .push(&mut options, Setting::standard(JSON_NAME, json_name))?;
        }
        Ok(Field {
            label,
            kind: FieldKind::Named(type_name),
            name,
            number: parts.int32(3),
            options,
            was_group: parts.varint(5) == Some(GROUP),
        })
    }

    /// One `extend` for each extended message.
    fn extends(&mut self, parts: Parts<'_>, number: u32) -> Result<Vec<Block>, String> {
        let (mut extends, mut positions) = (Vec::new(), BTreeMap::new());
        for bytes in parts.all_bytes(number) {
            let parts = Parts::new(bytes)?;
            let (name, field) = (self.name(parts, 2)?, self.field(parts)?);
            let position = *positions.entry(name.clone()).or_insert(extends.len());
            if position == extends.len() {
                self.budget.push(
                    &mut extends,
                    Block {
                        name,
                        ..Block::default()
                    },
                )?;
            }
            self.budget.push(&mut extends[position].fields, field)?;
        }
        Ok(extends)
    }

    fn enumeration(&mut self, parts: Parts<'_>) -> Result<Enum, String> {
        Ok(Enum {
            name: self.name(parts, 1)?,
            options: self.options(parts, 3, Owner::Enum)?,
            reserved: self.reserved(parts, 4, 0)?,
            values: self.each(parts, 2, |reader, value| {
                Ok(EnumValue {
                    name: reader.name(value, 1)?,
                    number: value.int32(2),
                    options: reader.options(value, 3, Owner::EnumValue)?,
                })
            })?,
        })
    }

    fn service(&mut self, parts: Parts<'_>) -> Result<Service, String> {
        Ok(Service {
            name: self.name(parts, 1)?,
            options: self.options(parts, 3, Owner::Service)?,
            methods: self.each(parts, 2, |reader, method| {
                let request = Argument {
                    is_stream: method.flag(5),
                    type_name: reader.name(method, 2)?,
                };
                let response = Argument {
                    is_stream: method.flag(6),
                    type_name: reader.name(method, 3)?,
                };
                Ok(Method {
                    name: reader.name(method, 1)?,
                    arguments: [request, response],
                    options: reader.options(method, 4, Owner::Method)?,
                })
            })?,
        })
    }

    /// One statement for each range in the field `number`, and for each name in the field after it.
    fn reserved(&mut self, parts: Parts<'_>, number: u32, excess: i32) -> Result<Vec<Ranges>, String> {
        let mut statements = self.each(parts, number, |reader, range| reader.range(range, excess))?;
        for name in parts.all_bytes(number + 1) {
            let name = Range::Name(self.budget.copy(&String::from_utf8_lossy(name))?);
            let statement = self.statement(name)?;
            self.budget.push(&mut statements, statement)?;
        }
        Ok(statements)
    }

    /// `excess` is the distance from the last number to the range's end: 1 in a message, and 0 in an enum.
    fn range(&mut self, parts: Parts<'_>, excess: i32) -> Result<Ranges, String> {
        self.statement(Range::between(
            parts.int32(1),
            parts.int32(2).saturating_sub(excess),
        ))
    }

    fn statement(&mut self, item: Range) -> Result<Ranges, String> {
        let mut statement = Ranges::default();
        self.budget.push(&mut statement.items, item)?;
        Ok(statement)
    }

    fn options(&mut self, parts: Parts<'_>, number: u32, owner: Owner) -> Result<Vec<Setting>, String> {
        kept_options::read(owner, parts.merged(number), self.budget)
    }

    /// A name must be one word, or the printed text would declare something else.
    fn name(&mut self, parts: Parts<'_>, number: u32) -> Result<Name, String> {
        let name = parts.text(number).unwrap_or_default();
        if !is_word(&name) {
            return Err(format!("invalid name {}", excerpt(&name)));
        }
        self.budget.copy(&name)
    }

    fn each<T>(
        &mut self,
        parts: Parts<'_>,
        number: u32,
        mut read: impl FnMut(&mut Self, Parts<'_>) -> Result<T, String>,
    ) -> Result<Vec<T>, String> {
        let mut items = Vec::new();
        for bytes in parts.all_bytes(number) {
            let item = read(self, Parts::new(bytes)?)?;
            self.budget.push(&mut items, item)?;
        }
        Ok(items)
    }
}
