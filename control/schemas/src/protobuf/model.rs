//! A `FileDescriptorProto` whose options stay encoded.
//!
//! The structs of prost-types drop custom options, because prost has no extensions.

use prost::Message as _;
use prost_reflect::prost_types::UninterpretedOption;
pub(super) use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};

use super::wire::{Raw, Reader};

#[derive(Clone, prost::Message)]
pub(super) struct File {
    #[prost(string, optional, tag = 1)]
    pub name: Option<String>,
    #[prost(string, optional, tag = 2)]
    pub package: Option<String>,
    #[prost(string, repeated, tag = 3)]
    pub imports: Vec<String>,
    #[prost(message, repeated, tag = 4)]
    pub messages: Vec<Message>,
    #[prost(message, repeated, tag = 5)]
    pub enums: Vec<Enum>,
    #[prost(message, repeated, tag = 6)]
    pub services: Vec<Service>,
    #[prost(message, repeated, tag = 7)]
    pub extensions: Vec<Field>,
    #[prost(bytes = "vec", optional, tag = 8)]
    pub options: Option<Vec<u8>>,
    #[prost(int32, repeated, packed = "false", tag = 10)]
    pub public_imports: Vec<i32>,
    #[prost(int32, repeated, packed = "false", tag = 11)]
    pub weak_imports: Vec<i32>,
    #[prost(string, optional, tag = 12)]
    pub syntax: Option<String>,
}

#[derive(Clone, prost::Message)]
pub(super) struct Message {
    #[prost(string, tag = 1)]
    pub name: String,
    #[prost(message, repeated, tag = 2)]
    pub fields: Vec<Field>,
    #[prost(message, repeated, tag = 3)]
    pub messages: Vec<Message>,
    #[prost(message, repeated, tag = 4)]
    pub enums: Vec<Enum>,
    #[prost(message, repeated, tag = 5)]
    pub extension_ranges: Vec<Range>,
    #[prost(message, repeated, tag = 6)]
    pub extensions: Vec<Field>,
    #[prost(bytes = "vec", optional, tag = 7)]
    pub options: Option<Vec<u8>>,
    #[prost(message, repeated, tag = 8)]
    pub oneofs: Vec<Oneof>,
    #[prost(message, repeated, tag = 9)]
    pub reserved_ranges: Vec<Range>,
    #[prost(string, repeated, tag = 10)]
    pub reserved_names: Vec<String>,
}

#[derive(Clone, prost::Message)]
pub(super) struct Field {
    #[prost(string, tag = 1)]
    pub name: String,
    #[prost(string, optional, tag = 2)]
    pub extendee: Option<String>,
    #[prost(int32, tag = 3)]
    pub number: i32,
    #[prost(enumeration = "Label", optional, tag = 4)]
    pub label: Option<i32>,
    #[prost(enumeration = "Type", optional, tag = 5)]
    pub kind: Option<i32>,
    #[prost(string, optional, tag = 6)]
    pub type_name: Option<String>,
    #[prost(string, optional, tag = 7)]
    pub default: Option<String>,
    #[prost(bytes = "vec", optional, tag = 8)]
    pub options: Option<Vec<u8>>,
    #[prost(int32, optional, tag = 9)]
    pub oneof: Option<i32>,
    #[prost(string, optional, tag = 10)]
    pub json_name: Option<String>,
    #[prost(bool, tag = 17)]
    pub proto3_optional: bool,
}

/// Field numbers or enum values. `end` is excluded in a message, and included in an enum.
#[derive(Clone, prost::Message)]
pub(super) struct Range {
    #[prost(int32, optional, tag = 1)]
    pub start: Option<i32>,
    #[prost(int32, optional, tag = 2)]
    pub end: Option<i32>,
    #[prost(bytes = "vec", optional, tag = 3)]
    pub options: Option<Vec<u8>>,
}

#[derive(Clone, prost::Message)]
pub(super) struct Oneof {
    #[prost(string, tag = 1)]
    pub name: String,
    #[prost(bytes = "vec", optional, tag = 2)]
    pub options: Option<Vec<u8>>,
}

#[derive(Clone, prost::Message)]
pub(super) struct Enum {
    #[prost(string, tag = 1)]
    pub name: String,
    #[prost(message, repeated, tag = 2)]
    pub values: Vec<EnumValue>,
    #[prost(bytes = "vec", optional, tag = 3)]
    pub options: Option<Vec<u8>>,
    #[prost(message, repeated, tag = 4)]
    pub reserved_ranges: Vec<Range>,
    #[prost(string, repeated, tag = 5)]
    pub reserved_names: Vec<String>,
}

#[derive(Clone, prost::Message)]
pub(super) struct EnumValue {
    #[prost(string, tag = 1)]
    pub name: String,
    #[prost(int32, optional, tag = 2)]
    pub number: Option<i32>,
    #[prost(bytes = "vec", optional, tag = 3)]
    pub options: Option<Vec<u8>>,
}

#[derive(Clone, prost::Message)]
pub(super) struct Service {
    #[prost(string, tag = 1)]
    pub name: String,
    #[prost(message, repeated, tag = 2)]
    pub methods: Vec<Method>,
    #[prost(bytes = "vec", optional, tag = 3)]
    pub options: Option<Vec<u8>>,
}

#[derive(Clone, prost::Message)]
pub(super) struct Method {
    #[prost(string, tag = 1)]
    pub name: String,
    #[prost(string, tag = 2)]
    pub input: String,
    #[prost(string, tag = 3)]
    pub output: String,
    #[prost(bytes = "vec", optional, tag = 4)]
    pub options: Option<Vec<u8>>,
    #[prost(bool, tag = 5)]
    pub client_streaming: bool,
    #[prost(bool, tag = 6)]
    pub server_streaming: bool,
}

impl File {
    pub(super) fn is_proto3(&self) -> bool {
        self.syntax() == "proto3"
    }
}

impl Message {
    pub(super) fn is_map_entry(&self) -> bool {
        flag(self.options(), MAP_ENTRY, "map_entry") == Some(true)
    }
}

/// A boolean option of `descriptor.proto`, whether or not it is interpreted yet.
pub(super) fn flag(options: &[u8], number: u32, name: &str) -> Option<bool> {
    let mut reader = Reader::new(options);
    while let Ok(Some(field)) = reader.field() {
        match field {
            (found, Raw::Varint(value)) if found == number => return Some(value != 0),
            (UNINTERPRETED, Raw::Bytes(bytes)) => {
                let option = UninterpretedOption::decode(bytes).ok()?;
                if matches!(&option.name[..], [part] if !part.is_extension && part.name_part == name) {
                    return option.identifier_value().parse().ok();
                }
            }
            _ => {}
        }
    }
    None
}

/// The full name of `name` in a package or message.
pub(super) fn join(scope: &str, name: &str) -> String {
    if scope.is_empty() {
        name.to_owned()
    } else {
        format!("{scope}.{name}")
    }
}

/// A field's name in JSON, unless it has the option `json_name`.
pub(super) fn camel_case(name: &str) -> String {
    let mut words = name.split('_');
    let mut camel = words.next().unwrap_or_default().to_owned();
    for word in words {
        let mut characters = word.chars();
        camel.extend(characters.next().map(|first| first.to_ascii_uppercase()));
        camel.push_str(characters.as_str());
    }
    camel
}

// Field numbers in the options of `descriptor.proto`.
pub(super) const ALLOW_ALIAS: u32 = 2;
pub(super) const PACKED: u32 = 2;
pub(super) const MAP_ENTRY: u32 = 7;
pub(super) const UNINTERPRETED: u32 = 999;
