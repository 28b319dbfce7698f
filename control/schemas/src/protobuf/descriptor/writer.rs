//! Writes the descriptor of a tree, for `format=serialized`. Deserializers load it, so it has only what they can resolve.

use std::collections::BTreeSet;

use super::{ENUM, GROUP, MESSAGE};
use crate::protobuf::literal::{escaped, integer};
use crate::protobuf::names::{entry_name, join};
use crate::protobuf::options;
use crate::protobuf::tree::{
    DEFAULT, Enum, Field, FieldKind, File, JSON_NAME, Label, Literal, Message, Owner, Range, Ranges, Service,
    Setting, option,
};
use crate::protobuf::types::{Kind, SCALARS, Types};
use crate::protobuf::wire::{MAX_FIELD_NUMBER, Raw};

/// Confluent's name for a schema's file. Deserializers look its messages up under this name.
const FILE_NAME: &str = "default";

pub(in crate::protobuf) fn write(file: &File, types: &Types) -> Vec<u8> {
    let mut writer = Writer {
        types,
        is_proto3: file.is_proto3(),
        builtin_files: BTreeSet::new(),
    };
    let (package, mut body) = (&*file.package, Encoded::default());
    writer.types(&mut body, package, &file.body, [4, 5, 7]);
    for service in &file.services {
        body.bytes(6, writer.service(package, service).0);
    }
    writer.options(&mut body, 8, Owner::File, package, &file.body.options);

    let mut out = Encoded::default();
    out.bytes(1, FILE_NAME);
    if !package.is_empty() {
        out.bytes(2, package);
    }
    // An import without a reference is left out, and a built-in file that is used without an import gets one.
    let public: BTreeSet<_> = file.public_imports.iter().map(|path| &**path).collect();
    let mut seen = BTreeSet::new();
    let written = file
        .imports
        .iter()
        .chain(&file.public_imports)
        .map(|path| &**path);
    let imports = written
        .chain(writer.builtin_files)
        .filter(|path| seen.insert(*path) && types.file(path).is_some());
    for (position, path) in (0..).zip(imports) {
        out.bytes(3, path);
        if public.contains(path) {
            body.integer(10, position);
        }
    }
    if file.syntax.is_some() {
        body.bytes(12, if file.is_proto3() { "proto3" } else { "proto2" });
    }
    [out.0, body.0].concat()
}

#[derive(Default)]
struct Encoded(Vec<u8>);

impl Encoded {
    fn named(name: &str) -> Self {
        let mut out = Self::default();
        out.bytes(1, name);
        out
    }

    fn bytes(&mut self, number: u32, bytes: impl AsRef<[u8]>) {
        Raw::Bytes(bytes.as_ref()).write_field(number, &mut self.0);
    }

    fn integer(&mut self, number: u32, value: i32) {
        Raw::Varint(i64::from(value).cast_unsigned()).write_field(number, &mut self.0);
    }
}

struct Writer<'a> {
    types: &'a Types,
    is_proto3: bool,
    /// The built-in files whose types are used.
    builtin_files: BTreeSet<&'a str>,
}

impl Writer<'_> {
    /// The messages, enums and extensions inside `body`, under these field numbers.
    fn types(
        &mut self,
        out: &mut Encoded,
        scope: &str,
        body: &Message,
        [messages, enums, extensions]: [u32; 3],
    ) {
        for message in body.children() {
            out.bytes(messages, self.message(scope, message).0);
        }
        for field in body.all_fields().chain(body.extensions()) {
            if let FieldKind::Map(parts) = &field.kind {
                out.bytes(messages, self.map_entry(scope, &field.name, parts).0);
            }
        }
        for declared in &body.enums {
            out.bytes(enums, self.enumeration(scope, declared).0);
        }
        for extend in &body.extends {
            for field in &extend.fields {
                let mut extension = self.field(scope, field);
                extension.bytes(2, self.resolve(scope, &extend.name).1);
                out.bytes(extensions, extension.0);
            }
        }
    }

    fn message(&mut self, outer: &str, message: &Message) -> Encoded {
        let (scope, mut out) = (&join(outer, &message.name), Encoded::named(&message.name));
        let oneofs: Vec<_> = message
            .oneofs
            .iter()
            .filter(|oneof| !oneof.fields.is_empty())
            .collect();
        // Each `optional` field of proto3 gets a oneof of its own, after the declared ones.
        let mut optional = Vec::new();
        for field in &message.fields {
            let mut encoded = self.field(scope, field);
            if self.is_proto3 && field.label == Some(Label::Optional) {
                encoded.integer(9, (oneofs.len() + optional.len()) as i32);
                optional.push(&field.name);
            }
            out.bytes(2, encoded.0);
        }
        for (position, oneof) in (0..).zip(&oneofs) {
            for field in &oneof.fields {
                let mut encoded = self.field(scope, field);
                encoded.integer(9, position);
                out.bytes(2, encoded.0);
            }
        }
        self.types(&mut out, scope, message, [3, 4, 6]);
        for statement in &message.extension_ranges {
            for (first, last) in statement.items.iter().filter_map(Range::numbers) {
                let mut range = range(first, last.min(MAX_FIELD_NUMBER) + 1);
                self.options(&mut range, 3, Owner::ExtensionRange, scope, &statement.options);
                out.bytes(5, range.0);
            }
        }
        self.options(&mut out, 7, Owner::Message, scope, &message.options);
        for oneof in oneofs {
            let mut encoded = Encoded::named(&oneof.name);
            self.options(&mut encoded, 2, Owner::Oneof, scope, &oneof.options);
            out.bytes(8, encoded.0);
        }
        optional
            .into_iter()
            .for_each(|name| out.bytes(8, Encoded::named(&format!("_{name}")).0));
        reserved(&mut out, 9, &message.reserved, |last| {
            last.min(MAX_FIELD_NUMBER) + 1
        });
        out
    }

    fn map_entry(&mut self, scope: &str, field_name: &str, parts: &[Box<str>; 2]) -> Encoded {
        let mut out = Encoded::named(&entry_name(field_name));
        for (number, name, type_name) in [(1, "key", &parts[0]), (2, "value", &parts[1])] {
            let kind = FieldKind::Named(type_name.clone());
            let part = Field {
                label: None,
                kind,
                name: name.into(),
                number,
                options: Vec::new(),
                was_group: false,
            };
            out.bytes(2, self.field(scope, &part).0);
        }
        let map_entry = Setting::standard("map_entry", Literal::Word("true".into()));
        self.options(&mut out, 7, Owner::Message, scope, &[map_entry]);
        out
    }

    fn field(&mut self, scope: &str, field: &Field) -> Encoded {
        let mut out = Encoded::named(&field.name);
        let nested = |name: &str| format!(".{}", join(scope, name));
        let (label, (kind, type_name)) = match &field.kind {
            FieldKind::Named(name) => (field.label, self.resolve(scope, name)),
            FieldKind::Map(_) => (Some(Label::Repeated), (MESSAGE, nested(&entry_name(&field.name)))),
            FieldKind::Group(body) => (field.label, (GROUP, nested(&body.name))),
        };
        out.integer(3, field.number);
        out.integer(4, label.unwrap_or(Label::Optional) as i32);
        out.integer(5, kind as i32);
        if matches!(kind, GROUP | MESSAGE | ENUM) {
            out.bytes(6, &type_name);
        }
        match option(&field.options, DEFAULT).filter(|_| !self.is_proto3) {
            Some(Literal::Bytes(bytes)) => out.bytes(7, escaped(bytes)),
            // A descriptor has integers in decimal.
            Some(Literal::Word(word)) if type_name != "bytes" => {
                out.bytes(
                    7,
                    integer(word).map_or_else(|| word.to_string(), |value| value.to_string()),
                );
            }
            Some(Literal::Word(text) | Literal::Text(text, _)) => out.bytes(7, &**text),
            _ => {}
        }
        self.options(&mut out, 8, Owner::Field, scope, &field.options);
        if let Some(json_name) = option(&field.options, JSON_NAME).and_then(Literal::as_str) {
            out.bytes(10, json_name);
        }
        if self.is_proto3 && label == Some(Label::Optional) {
            out.integer(17, 1);
        }
        out
    }

    fn enumeration(&mut self, scope: &str, declared: &Enum) -> Encoded {
        let mut out = Encoded::named(&declared.name);
        let mut values: Vec<_> = declared.values.iter().collect();
        // proto3 wants the value 0 first, but `normalize` sorts negative values before it.
        if self.is_proto3
            && let Some(zero) = values.iter().position(|value| value.number == 0)
        {
            values[..=zero].rotate_right(1);
        }
        for value in values {
            let mut encoded = Encoded::named(&value.name);
            encoded.integer(2, value.number);
            self.options(&mut encoded, 3, Owner::EnumValue, scope, &value.options);
            out.bytes(2, encoded.0);
        }
        self.options(&mut out, 3, Owner::Enum, scope, &declared.options);
        reserved(&mut out, 4, &declared.reserved, |last| {
            if last == MAX_FIELD_NUMBER { i32::MAX } else { last }
        });
        out
    }

    fn service(&mut self, scope: &str, service: &Service) -> Encoded {
        let mut out = Encoded::named(&service.name);
        for method in &service.methods {
            let mut encoded = Encoded::named(&method.name);
            for (number, argument) in (2..).zip(&method.arguments) {
                encoded.bytes(number, self.resolve(scope, &argument.type_name).1);
                if argument.is_stream {
                    encoded.integer(number + 3, 1);
                }
            }
            self.options(&mut encoded, 4, Owner::Method, scope, &method.options);
            out.bytes(2, encoded.0);
        }
        self.options(&mut out, 3, Owner::Service, scope, &service.options);
        out
    }

    /// Clients cannot load a descriptor with undeclared options, or with `features` outside of an edition.
    fn options(&self, out: &mut Encoded, number: u32, owner: Owner, scope: &str, settings: &[Setting]) {
        let settings = settings
            .iter()
            .filter(|setting| setting.is_custom || setting.name.split('.').next() != Some("features"));
        let encoded: Vec<_> = settings
            .filter_map(|setting| options::encode(self.types, owner, scope, setting))
            .flatten()
            .collect();
        if !encoded.is_empty() {
            out.bytes(number, encoded);
        }
    }

    /// The number and the name of a type in a descriptor.
    fn resolve(&mut self, scope: &str, name: &str) -> (u64, String) {
        let Some(kind) = self.types.resolve(scope, name) else {
            return (MESSAGE, name.to_owned());
        };
        let Some(identity) = self.types.identity(kind) else {
            return (
                SCALARS
                    .iter()
                    .find(|scalar| scalar.0 == kind)
                    .map_or(0, |scalar| scalar.2),
                name.to_owned(),
            );
        };
        if let Some(builtin) = self
            .types
            .builtin
            .filter(|_| !self.types.names.contains_key(&identity.full_name))
        {
            self.builtin_files
                .insert(&builtin.files[identity.file as usize].name);
        }
        (
            if matches!(kind, Kind::Enum(_)) {
                ENUM
            } else {
                MESSAGE
            },
            format!(".{}", identity.full_name),
        )
    }
}

/// Writes ranges under `number`, and names under the number after it. `end` turns a range's last number into its end.
fn reserved(out: &mut Encoded, number: u32, statements: &[Ranges], end: fn(i32) -> i32) {
    for item in statements.iter().flat_map(|statement| &statement.items) {
        match *item {
            Range::Name(ref name) => out.bytes(number + 1, &**name),
            Range::Number(only) => out.bytes(number, range(only, end(only)).0),
            Range::Span(first, last) => out.bytes(number, range(first, end(last)).0),
        }
    }
}

fn range(start: i32, end: i32) -> Encoded {
    let mut out = Encoded::default();
    out.integer(1, start);
    out.integer(2, end);
    out
}
