//! The messages, enums and extensions that a schema can use, with all names resolved.

use std::collections::BTreeMap;
use std::ops::Index;
use std::sync::Arc;

use super::names::candidates;
use super::tree::{Label, Name};
use super::well_known::WellKnown;

#[derive(Default)]
pub(super) struct Types {
    /// The built-in types, which all schemas share. Their ids come first. A type of this schema hides one with its name.
    pub builtin: Option<&'static Types>,
    pub files: Vec<FileTypes>,
    pub messages: Vec<MessageType>,
    pub enums: Vec<EnumType>,
    pub names: BTreeMap<Arc<str>, Kind>,
    /// The extensions, by their full names.
    pub extensions: BTreeMap<Arc<str>, Member>,
    /// The full names of the extensions, by the extended message and their number.
    pub extended: BTreeMap<(MessageId, u32), Arc<str>>,
}

#[derive(Clone)]
pub(super) struct FileTypes {
    pub name: Name,
    pub package: Name,
    /// By the position that records name.
    pub messages: Vec<MessageId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct MessageId(pub u32);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct EnumId(pub u32);

/// The name and the origin of a message or an enum.
pub(super) struct Identity {
    pub full_name: Arc<str>,
    pub package_bytes: u16,
    pub name_bytes: u16,
    /// A position in the `files` that came with the type.
    pub file: u32,
}

pub(super) struct MessageType {
    pub id: MessageId,
    pub identity: Identity,
    /// Sorted by number. A field whose type is unknown is left out, so records skip it.
    pub fields: Box<[Member]>,
    /// Positions in `fields`, sorted by name, and then the same positions sorted by JSON name.
    pub name_index: Box<[u32]>,
    pub oneofs: Box<[Name]>,
    /// By the position that records name.
    pub nested: Box<[MessageId]>,
    /// The message has exactly the fields of a map's key and value.
    pub is_map_entry: bool,
    pub well_known: Option<WellKnown>,
}

pub(super) struct EnumType {
    pub identity: Identity,
    /// Sorted by number. Aliases keep their order.
    pub values: Box<[(i32, Name)]>,
    /// Positions in `values`, sorted by name.
    pub name_index: Box<[u32]>,
}

/// A field or an extension.
pub(super) struct Member {
    /// A field's name, or an extension's full name in brackets.
    pub name: Name,
    /// `None` if it is `name`.
    pub json_name: Option<Name>,
    pub number: u32,
    pub kind: Kind,
    /// The label in the text. A map is repeated.
    pub label: Option<Label>,
    /// A position in the message's `oneofs`.
    pub oneof: Option<u32>,
    pub has_presence: bool,
    pub is_packed: bool,
    pub is_group: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Double,
    Float,
    Int64,
    Uint64,
    Int32,
    Fixed64,
    Fixed32,
    Bool,
    String,
    Bytes,
    Uint32,
    Sfixed32,
    Sfixed64,
    Sint32,
    Sint64,
    Message(MessageId),
    Enum(EnumId),
}

/// Each scalar with its name in a text and its number in a descriptor.
pub(super) const SCALARS: [(Kind, &str, u64); 15] = [
    (Kind::Double, "double", 1),
    (Kind::Float, "float", 2),
    (Kind::Int64, "int64", 3),
    (Kind::Uint64, "uint64", 4),
    (Kind::Int32, "int32", 5),
    (Kind::Fixed64, "fixed64", 6),
    (Kind::Fixed32, "fixed32", 7),
    (Kind::Bool, "bool", 8),
    (Kind::String, "string", 9),
    (Kind::Bytes, "bytes", 12),
    (Kind::Uint32, "uint32", 13),
    (Kind::Sfixed32, "sfixed32", 15),
    (Kind::Sfixed64, "sfixed64", 16),
    (Kind::Sint32, "sint32", 17),
    (Kind::Sint64, "sint64", 18),
];

impl Types {
    /// The type that `name` means in `scope`. As in Confluent's registry, all references and built-in files count, imported or not.
    pub(super) fn resolve(&self, scope: &str, name: &str) -> Option<Kind> {
        Kind::scalar(name).or_else(|| candidates(scope, name).find_map(|full_name| self.find(&full_name)))
    }

    pub(super) fn find(&self, full_name: &str) -> Option<Kind> {
        self.layers()
            .find_map(|types| types.names.get(full_name).copied())
    }

    pub(super) fn find_message(&self, full_name: &str) -> Option<&MessageType> {
        self.message(self.find(full_name)?)
    }

    pub(super) fn message(&self, kind: Kind) -> Option<&MessageType> {
        match kind {
            Kind::Message(id) => Some(&self[id]),
            _ => None,
        }
    }

    pub(super) fn identity(&self, kind: Kind) -> Option<&Identity> {
        match kind {
            Kind::Message(id) => Some(&self[id].identity),
            Kind::Enum(id) => Some(&self[id].identity),
            _ => None,
        }
    }

    /// A scalar's name, or the full name of a message or an enum.
    pub(super) fn type_name(&self, kind: Kind) -> &str {
        match self.identity(kind) {
            Some(identity) => &identity.full_name,
            None => SCALARS
                .iter()
                .find(|scalar| scalar.0 == kind)
                .map_or("", |scalar| scalar.1),
        }
    }

    /// A scalar's name, or a full name with its leading dot.
    pub(super) fn qualified(&self, kind: Kind) -> String {
        let dot = if self.identity(kind).is_some() { "." } else { "" };
        format!("{dot}{}", self.type_name(kind))
    }

    /// The key and the value, if `kind` is the entry of a map.
    pub(super) fn map_parts(&self, kind: Kind) -> Option<&[Member; 2]> {
        self.message(kind)
            .filter(|entry| entry.is_map_entry)?
            .fields
            .first_chunk()
    }

    /// The extension that `name` means in `scope`, with its full name.
    pub(super) fn resolve_extension(&self, scope: &str, name: &str) -> Option<(&str, &Member)> {
        let found = candidates(scope, name).find_map(|full_name| {
            self.layers()
                .find_map(|types| types.extensions.get_key_value(&*full_name))
        });
        found.map(|(full_name, extension)| (&**full_name, extension))
    }

    /// The extension of `message` that `name` means in `scope`.
    pub(super) fn extension_by_name(
        &self,
        message: &MessageType,
        scope: &str,
        name: &str,
    ) -> Option<&Member> {
        let (_, named) = self.resolve_extension(scope, name)?;
        self.extension(message, named.number)
            .filter(|extension| extension.name == named.name)
    }

    pub(super) fn extension(&self, message: &MessageType, number: u32) -> Option<&Member> {
        self.layers()
            .find_map(|types| types.extensions.get(types.extended.get(&(message.id, number))?))
    }

    /// The reference or the built-in file with this name.
    pub(super) fn file(&self, name: &str) -> Option<&FileTypes> {
        self.layers()
            .find_map(|types| types.files.iter().rfind(|file| *file.name == *name))
    }

    /// The schema's own file, which is linked last.
    pub(super) fn own_file(&self) -> &FileTypes {
        &self.files[self.files.len() - 1]
    }

    /// The schema's types, and then the built-in ones.
    pub(super) fn layers(&self) -> impl Iterator<Item = &Types> {
        std::iter::once(self).chain(self.builtin)
    }
}

impl Index<MessageId> for Types {
    type Output = MessageType;

    fn index(&self, MessageId(id): MessageId) -> &MessageType {
        let builtin = self.builtin.map_or(&[][..], |builtin| &builtin.messages);
        builtin
            .get(id as usize)
            .unwrap_or_else(|| &self.messages[id as usize - builtin.len()])
    }
}

impl Index<EnumId> for Types {
    type Output = EnumType;

    fn index(&self, EnumId(id): EnumId) -> &EnumType {
        let builtin = self.builtin.map_or(&[][..], |builtin| &builtin.enums);
        builtin
            .get(id as usize)
            .unwrap_or_else(|| &self.enums[id as usize - builtin.len()])
    }
}

impl Identity {
    pub(super) fn name(&self) -> &str {
        &self.full_name[self.full_name.len() - usize::from(self.name_bytes)..]
    }

    pub(super) fn package(&self) -> &str {
        &self.full_name[..self.package_bytes.into()]
    }

    /// The full name without the package.
    pub(super) fn local_name(&self) -> &str {
        self.full_name[self.package_bytes.into()..].trim_start_matches('.')
    }
}

impl MessageType {
    pub(super) fn full_name(&self) -> &str {
        &self.identity.full_name
    }

    pub(super) fn field(&self, number: u32) -> Option<&Member> {
        let position = self
            .fields
            .binary_search_by_key(&number, |field| field.number)
            .ok()?;
        Some(&self.fields[position])
    }

    pub(super) fn field_by_name(&self, name: &str) -> Option<&Member> {
        search(
            &self.fields,
            &self.name_index[..self.fields.len()],
            name,
            |field| &field.name,
        )
    }

    pub(super) fn field_by_json_name(&self, name: &str) -> Option<&Member> {
        search(
            &self.fields,
            &self.name_index[self.fields.len()..],
            name,
            Member::json_name,
        )
    }

    pub(super) fn oneof_name(&self, field: &Member) -> Option<&str> {
        field.oneof.map(|position| &*self.oneofs[position as usize])
    }
}

impl EnumType {
    pub(super) fn name_of(&self, number: i32) -> Option<&str> {
        let first = self
            .values
            .get(self.values.partition_point(|value| value.0 < number))?;
        (first.0 == number).then_some(&*first.1)
    }

    pub(super) fn number_of(&self, name: &str) -> Option<i32> {
        search(&self.values, &self.name_index, name, |value| &value.1).map(|value| value.0)
    }
}

impl Member {
    pub(super) fn json_name(&self) -> &str {
        self.json_name.as_deref().unwrap_or(&self.name)
    }

    /// Whether it is a list or a map.
    pub(super) fn is_repeated(&self) -> bool {
        self.label == Some(Label::Repeated)
    }

    /// The full name, if it is an extension.
    pub(super) fn extension_name(&self) -> Option<&str> {
        in_brackets(&self.name)
    }
}

impl Kind {
    pub(super) fn scalar(name: &str) -> Option<Self> {
        SCALARS
            .iter()
            .find(|scalar| scalar.1 == name)
            .map(|scalar| scalar.0)
    }

    pub(super) fn is_map_key(self) -> bool {
        !matches!(
            self,
            Self::Float | Self::Double | Self::Bytes | Self::Message(_) | Self::Enum(_)
        )
    }

    pub(super) fn is_packable(self) -> bool {
        !matches!(self, Self::String | Self::Bytes | Self::Message(_))
    }
}

/// The name inside `[name]`, which is how JSON and options name an extension.
pub(super) fn in_brackets(key: &str) -> Option<&str> {
    key.strip_prefix('[')?.strip_suffix(']')
}

/// The positions of `items`, sorted by their names.
pub(super) fn name_index<T>(items: &[T], name_of: fn(&T) -> &str) -> Vec<u32> {
    let mut positions: Vec<_> = (0..items.len() as u32).collect();
    positions.sort_by_key(|&position| name_of(&items[position as usize]));
    positions
}

fn search<'a, T>(items: &'a [T], index: &[u32], name: &str, name_of: fn(&T) -> &str) -> Option<&'a T> {
    let found = index
        .binary_search_by_key(&name, |&position| name_of(&items[position as usize]))
        .ok()?;
    Some(&items[index[found] as usize])
}
