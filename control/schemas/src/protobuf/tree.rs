//! The syntax tree of a file: its declarations as they were written, without comments.

use super::literal::is_word;

pub(super) type Name = Box<str>;

#[derive(Clone, Default)]
pub(super) struct File {
    /// `None` means proto2, or an edition.
    pub syntax: Option<Syntax>,
    pub package: Name,
    /// Weak imports are left out, as in Confluent's registry.
    pub imports: Vec<Name>,
    pub public_imports: Vec<Name>,
    /// The options, types and extensions of the file.
    pub body: Message,
    pub services: Vec<Service>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Syntax {
    Proto2,
    Proto3,
}

#[derive(Clone, Default)]
pub(super) struct Message {
    pub name: Name,
    pub options: Vec<Setting>,
    pub reserved: Vec<Ranges>,
    /// The fields and groups outside of oneofs.
    pub fields: Vec<Field>,
    pub oneofs: Vec<Block>,
    pub extension_ranges: Vec<Ranges>,
    pub extends: Vec<Block>,
    pub messages: Vec<Message>,
    pub enums: Vec<Enum>,
}

/// A `oneof`, or an `extend` with the name of the extended message.
#[derive(Clone, Default)]
pub(super) struct Block {
    pub name: Name,
    pub options: Vec<Setting>,
    pub fields: Vec<Field>,
}

#[derive(Clone)]
pub(super) struct Field {
    pub label: Option<Label>,
    pub kind: FieldKind,
    pub name: Name,
    pub number: i32,
    /// [`DEFAULT`] and [`JSON_NAME`] come last.
    pub options: Vec<Setting>,
    /// A descriptor says that the field is a group. Confluent's text makes it an ordinary field beside an ordinary message.
    pub was_group: bool,
}

#[derive(Clone)]
pub(super) enum FieldKind {
    /// A scalar, a message or an enum.
    Named(Name),
    /// The types of the key and of the value.
    Map(Box<[Name; 2]>),
    Group(Box<Message>),
}

/// The label of a field, with its number in a descriptor.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Label {
    Optional = 1,
    Required = 2,
    Repeated = 3,
}

/// One statement `reserved` or `extensions`.
#[derive(Clone, Default)]
pub(super) struct Ranges {
    pub items: Vec<Range>,
    pub options: Vec<Setting>,
}

#[derive(Clone)]
pub(super) enum Range {
    Number(i32),
    /// A range of numbers that includes both ends.
    Span(i32, i32),
    Name(Name),
}

#[derive(Clone, Default)]
pub(super) struct Enum {
    pub name: Name,
    pub options: Vec<Setting>,
    pub reserved: Vec<Ranges>,
    pub values: Vec<EnumValue>,
}

#[derive(Clone, Default)]
pub(super) struct EnumValue {
    pub name: Name,
    pub number: i32,
    pub options: Vec<Setting>,
}

#[derive(Clone, Default)]
pub(super) struct Service {
    pub name: Name,
    pub options: Vec<Setting>,
    pub methods: Vec<Method>,
}

#[derive(Clone, Default)]
pub(super) struct Method {
    pub name: Name,
    /// The request and the response.
    pub arguments: [Argument; 2],
    pub options: Vec<Setting>,
}

#[derive(Clone, Default)]
pub(super) struct Argument {
    pub is_stream: bool,
    pub type_name: Name,
}

/// The kind of declaration that has options. `Field` has those of `google.protobuf.FieldOptions`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Owner {
    File,
    Message,
    Field,
    Oneof,
    ExtensionRange,
    Enum,
    EnumValue,
    Service,
    Method,
}

/// An option with its value.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Setting {
    pub name: Name,
    /// The name is in parentheses.
    pub is_custom: bool,
    pub value: Literal,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Literal {
    /// A number, a boolean or the value of an enum, as it was spelled.
    Word(Name),
    /// A string as Confluent reads it, and the bytes that protoc reads if they differ. They do for `\303\251` and `\u00e9`.
    Text(Name, Option<Box<[u8]>>),
    /// A default that needs quotes, though its field is no string. Confluent would print a text that it cannot read.
    Bytes(Box<[u8]>),
    List(Vec<Literal>),
    /// Each key occurs once. That of an extension is in brackets.
    Message(Vec<(Name, Literal)>),
    /// The rest of `(a).b = 1`, after `(a)`.
    Member(Box<Setting>),
    /// All options of a declaration as its descriptor has them. It is the first setting, and is never printed.
    Encoded(Box<[u8]>),
}

pub(super) const DEFAULT: &str = "default";
pub(super) const JSON_NAME: &str = "json_name";

impl File {
    pub(super) fn is_proto3(&self) -> bool {
        self.syntax == Some(Syntax::Proto3)
    }
}

impl Message {
    /// The fields and groups, also those in oneofs.
    pub(super) fn all_fields(&self) -> impl Iterator<Item = &Field> {
        (self.fields.iter()).chain(self.oneofs.iter().flat_map(|oneof| &oneof.fields))
    }

    pub(super) fn extensions(&self) -> impl Iterator<Item = &Field> {
        self.extends.iter().flat_map(|extend| &extend.fields)
    }

    /// The nested messages by the position that records name. Confluent does not count groups, so they come last.
    pub(super) fn children(&self) -> impl Iterator<Item = &Message> {
        let groups = self
            .all_fields()
            .chain(self.extensions())
            .filter_map(Field::group);
        self.messages.iter().chain(groups)
    }

    pub(super) fn claims_map_entry(&self) -> bool {
        option(&self.options, "map_entry").and_then(Literal::as_str) == Some("true")
    }
}

impl Field {
    pub(super) fn group(&self) -> Option<&Message> {
        match &self.kind {
            FieldKind::Group(body) => Some(body),
            FieldKind::Named(_) | FieldKind::Map(_) => None,
        }
    }
}

impl Label {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Optional => "optional",
            Self::Required => "required",
            Self::Repeated => "repeated",
        }
    }
}

impl Range {
    /// The first and the last number.
    pub(super) fn numbers(&self) -> Option<(i32, i32)> {
        match *self {
            Self::Number(number) => Some((number, number)),
            Self::Span(first, last) => Some((first, last)),
            Self::Name(_) => None,
        }
    }

    pub(super) fn between(first: i32, last: i32) -> Self {
        if first == last {
            Self::Number(first)
        } else {
            Self::Span(first, last)
        }
    }
}

impl Setting {
    pub(super) fn standard(name: &str, value: Literal) -> Self {
        Self {
            name: name.into(),
            is_custom: false,
            value,
        }
    }

    /// Confluent chooses the quotes of a default by the type of its field.
    pub(super) fn default_of(type_name: &str, text: &str, bytes: &[u8]) -> Self {
        let value = match type_name {
            "string" => Literal::Text(text.into(), (text.as_bytes() != bytes).then(|| bytes.into())),
            _ if is_word(text) && text.as_bytes() == bytes => Literal::Word(text.into()),
            _ => Literal::Bytes(bytes.into()),
        };
        Self::standard(DEFAULT, value)
    }
}

impl Literal {
    pub(super) fn text(text: &str) -> Self {
        Self::Text(text.into(), None)
    }

    pub(super) fn as_str(&self) -> Option<&str> {
        match self {
            Self::Word(text) | Self::Text(text, _) => Some(text),
            _ => None,
        }
    }

    pub(super) fn as_bytes(&self) -> Option<&[u8]> {
        match self {
            Self::Text(_, Some(bytes)) | Self::Bytes(bytes) => Some(bytes),
            _ => self.as_str().map(str::as_bytes),
        }
    }

    /// The items of a list, or else the value itself.
    pub(super) fn into_items(self) -> Vec<Self> {
        match self {
            Self::List(items) => items,
            single => vec![single],
        }
    }
}

/// The last value of an option that is not custom.
pub(super) fn option<'a>(options: &'a [Setting], name: &str) -> Option<&'a Literal> {
    let found = options
        .iter()
        .rfind(|setting| !setting.is_custom && *setting.name == *name);
    found.map(|setting| &setting.value)
}
