//! Makes the types of a set of files. It rejects only what is too large: an earlier registry may have accepted anything else.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::limits::{Budget, check_length};
use super::names::{camel_case, entry_name, join, search_cost};
use super::tree::{Enum, Field, FieldKind, File, JSON_NAME, Label, Literal, Message, Setting, option};
use super::types::{
    EnumId, EnumType, FileTypes, Identity, Kind, Member, MessageId, MessageType, Types, name_index,
};
use super::well_known::WellKnown;
use super::wire::MAX_FIELD_NUMBER;

/// An entry of a map of names, without the name's text.
const NAME_COST: usize = 80;

/// `files` have their names. Of two types with one name, that of the later file counts.
pub(super) fn link(
    files: &[(&str, &File)],
    builtin: Option<&'static Types>,
    budget: &mut Budget,
) -> Result<Types, String> {
    let mut types = Types {
        builtin,
        ..Types::default()
    };
    for (position, &(name, file)) in (0..).zip(files) {
        let messages = Linker::new(&mut types, file, position, budget).declare(&file.package, &file.body)?;
        let declared = FileTypes {
            name: budget.copy(name)?,
            package: budget.copy(&file.package)?,
            messages,
        };
        budget.push(&mut types.files, declared)?;
    }
    for (position, &(_, file)) in (0..).zip(files) {
        let messages = types.files[position as usize].messages.clone();
        Linker::new(&mut types, file, position, budget).define(&file.package, &file.body, &messages)?;
    }
    Ok(types)
}

struct Linker<'a> {
    types: &'a mut Types,
    file: &'a File,
    position: u32,
    budget: &'a mut Budget,
    file_features: Features<'a>,
}

/// The settings of an edition that decide how a field is encoded. Confluent's text keeps them as the option `features`.
#[derive(Clone, Copy, Default)]
struct Features<'a> {
    presence: Option<&'a str>,
    repeated_encoding: Option<&'a str>,
    message_encoding: Option<&'a str>,
}

impl<'a> Features<'a> {
    fn overridden_by(mut self, options: &'a [Setting]) -> Self {
        if let Some(Literal::Message(entries)) = option(options, "features") {
            for (key, value) in entries {
                match &**key {
                    "field_presence" => self.presence = value.as_str(),
                    "repeated_field_encoding" => self.repeated_encoding = value.as_str(),
                    "message_encoding" => self.message_encoding = value.as_str(),
                    _ => {}
                }
            }
        }
        self
    }
}

impl<'a> Linker<'a> {
    fn new(types: &'a mut Types, file: &'a File, position: u32, budget: &'a mut Budget) -> Self {
        Self {
            types,
            file,
            position,
            budget,
            file_features: Features::default().overridden_by(&file.body.options),
        }
    }

    /// Gives the types inside `body` their ids. Returns those of its messages.
    fn declare(&mut self, scope: &str, body: &Message) -> Result<Vec<MessageId>, String> {
        check_length("", scope)?;
        body.enums
            .iter()
            .try_for_each(|declared| self.declare_enum(scope, declared))?;
        let mut ids = Vec::new();
        for message in body.children() {
            let id = self.add_message(scope, &message.name)?;
            let full_name = self.types[id].identity.full_name.clone();
            self.types.names.insert(full_name.clone(), Kind::Message(id));
            self.message_mut(id).nested = self.declare(&full_name, message)?.into();
            self.budget.push(&mut ids, id)?;
        }
        Ok(ids)
    }

    fn declare_enum(&mut self, scope: &str, declared: &Enum) -> Result<(), String> {
        let identity = self.identity(scope, &declared.name)?;
        let mut values = Vec::new();
        for value in &declared.values {
            let value = (value.number, self.budget.copy(&value.name)?);
            self.budget.push(&mut values, value)?;
        }
        values.sort_by_key(|value| value.0);
        let id = EnumId(self.types.layers().map(|types| types.enums.len() as u32).sum());
        self.types
            .names
            .insert(identity.full_name.clone(), Kind::Enum(id));
        let name_index = name_index(&values, |value| &value.1).into();
        self.budget.push(
            &mut self.types.enums,
            EnumType {
                identity,
                values: values.into(),
                name_index,
            },
        )
    }

    /// Gives the messages inside `body` their fields, and adds its extensions. `ids` are those that `declare` has returned.
    fn define(&mut self, scope: &str, body: &Message, ids: &[MessageId]) -> Result<(), String> {
        for (message, &id) in body.children().zip(ids) {
            let (full_name, nested) = (
                self.types[id].identity.full_name.clone(),
                self.types[id].nested.clone(),
            );
            self.define(&full_name, message, &nested)?;
            self.define_fields(&full_name, message, id)?;
        }
        for extend in &body.extends {
            let extended = self.resolve(scope, &extend.name)?;
            for field in &extend.fields {
                let Some(member) = self.member(scope, field, None)? else {
                    continue;
                };
                let full_name = self.identity(scope, &field.name)?.full_name;
                self.budget.spend(NAME_COST + 2 * size_of::<Member>())?;
                let name = self.budget.copy(&format!("[{full_name}]"))?;
                if let Some(Kind::Message(id)) = extended {
                    self.types.extended.insert((id, member.number), full_name.clone());
                }
                let extension = Member {
                    name,
                    json_name: None,
                    has_presence: true,
                    ..member
                };
                self.types.extensions.insert(full_name, extension);
            }
        }
        Ok(())
    }

    fn define_fields(&mut self, scope: &str, message: &Message, id: MessageId) -> Result<(), String> {
        let in_oneofs = (0..)
            .zip(&message.oneofs)
            .flat_map(|(at, oneof)| oneof.fields.iter().map(move |field| (field, Some(at))));
        let count = message.all_fields().count();
        self.budget
            .spend(count * (size_of::<Member>() + 2 * size_of::<u32>()))?;
        let mut fields = Vec::with_capacity(count);
        for (field, oneof) in message.fields.iter().map(|field| (field, None)).chain(in_oneofs) {
            fields.extend(self.member(scope, field, oneof)?);
        }
        message
            .oneofs
            .iter()
            .try_for_each(|oneof| check_length(scope, &oneof.name))?;
        let oneofs = message
            .oneofs
            .iter()
            .map(|oneof| self.budget.copy(&oneof.name))
            .collect::<Result<_, _>>()?;
        self.set_fields(id, fields);
        let defined = self.message_mut(id);
        defined.oneofs = oneofs;
        let has_types = !defined.nested.is_empty() || !message.enums.is_empty();
        defined.is_map_entry = message.claims_map_entry() && !has_types && is_key_and_value(&defined.fields);
        if defined.is_map_entry {
            // The features of a file do not make the value of a map a group.
            defined.fields[1].is_group = false;
        }
        Ok(())
    }

    fn set_fields(&mut self, id: MessageId, mut fields: Vec<Member>) {
        // A schema may have `a_b` beside `aB`, but a JSON object has each name once.
        let mut json_names = BTreeSet::new();
        let repeats = (0..fields.len()).filter(|&at| !json_names.insert(fields[at].json_name()));
        for at in repeats.collect::<Vec<_>>() {
            fields[at].json_name = Some(format!("{}#{}", fields[at].name, fields[at].number).into());
        }
        fields.sort_by_key(|field| field.number);
        fields.dedup_by_key(|field| field.number);
        let message = self.message_mut(id);
        message.name_index = [
            name_index(&fields, |field| &field.name),
            name_index(&fields, Member::json_name),
        ]
        .concat()
        .into();
        message.fields = fields.into();
    }

    /// `None` if no record can have the field: its type is unknown, or its number is invalid.
    fn member(&mut self, scope: &str, field: &Field, oneof: Option<u32>) -> Result<Option<Member>, String> {
        check_length(scope, &field.name)?;
        let (kind, label) = match &field.kind {
            FieldKind::Named(name) => (self.resolve(scope, name)?, field.label),
            FieldKind::Group(body) => (self.types.find(&join(scope, &body.name)), field.label),
            FieldKind::Map(parts) => (
                self.implied_entry(scope, &field.name, parts)?,
                Some(Label::Repeated),
            ),
        };
        let Some(kind) = kind.filter(|_| (1..=MAX_FIELD_NUMBER).contains(&field.number)) else {
            return Ok(None);
        };
        let json_name = match option(&field.options, JSON_NAME).and_then(Literal::as_str) {
            Some(chosen) => chosen.to_owned(),
            None => camel_case(&field.name),
        };
        let features = self.file_features.overridden_by(&field.options);
        let (is_repeated, is_message) = (label == Some(Label::Repeated), matches!(kind, Kind::Message(_)));
        let is_explicit = label.is_some() && features.presence != Some("IMPLICIT");
        let wants_packed = match option(&field.options, "packed").and_then(Literal::as_str) {
            Some(packed) => packed == "true",
            None => self.file.is_proto3() || features.repeated_encoding == Some("PACKED"),
        };
        let is_delimited = is_message && features.message_encoding == Some("DELIMITED");
        Ok(Some(Member {
            name: self.budget.copy(&field.name)?,
            json_name: (*json_name != *field.name)
                .then(|| self.budget.copy(&json_name))
                .transpose()?,
            number: field.number.cast_unsigned(),
            kind,
            label,
            oneof,
            has_presence: !is_repeated && (is_explicit || is_message || oneof.is_some()),
            is_packed: is_repeated && kind.is_packable() && wants_packed,
            is_group: field.group().is_some() || is_delimited,
        }))
    }

    /// The message that `map<key, value>` implies. No name finds it, and it has no position.
    fn implied_entry(
        &mut self,
        scope: &str,
        field_name: &str,
        parts: &[Box<str>; 2],
    ) -> Result<Option<Kind>, String> {
        let mut fields = Vec::with_capacity(2);
        for (number, name, type_name) in [(1, "key", &parts[0]), (2, "value", &parts[1])] {
            let Some(kind) = self.resolve(scope, type_name)? else {
                return Ok(None);
            };
            self.budget.spend(size_of::<Member>())?;
            fields.push(Member {
                name: self.budget.copy(name)?,
                json_name: None,
                number,
                kind,
                label: None,
                oneof: None,
                has_presence: false,
                is_packed: false,
                is_group: false,
            });
        }
        let id = self.add_message(scope, &entry_name(field_name))?;
        self.set_fields(id, fields);
        self.message_mut(id).is_map_entry = true;
        Ok(Some(Kind::Message(id)))
    }

    fn resolve(&mut self, scope: &str, name: &str) -> Result<Option<Kind>, String> {
        self.budget.spend(search_cost(scope, name))?;
        Ok(self.types.resolve(scope, name))
    }

    fn add_message(&mut self, scope: &str, name: &str) -> Result<MessageId, String> {
        let id = MessageId(self.types.layers().map(|types| types.messages.len() as u32).sum());
        let identity = self.identity(scope, name)?;
        let message = MessageType {
            id,
            // A user's file can declare the same name with other fields.
            well_known: WellKnown::named(&identity.full_name).filter(|_| self.types.builtin.is_none()),
            identity,
            fields: Box::default(),
            name_index: Box::default(),
            oneofs: Box::default(),
            nested: Box::default(),
            is_map_entry: false,
        };
        self.budget.push(&mut self.types.messages, message)?;
        Ok(id)
    }

    fn message_mut(&mut self, MessageId(id): MessageId) -> &mut MessageType {
        let first = self.types.builtin.map_or(0, |builtin| builtin.messages.len());
        &mut self.types.messages[id as usize - first]
    }

    fn identity(&mut self, scope: &str, name: &str) -> Result<Identity, String> {
        check_length(scope, name)?;
        let full_name: Arc<str> = join(scope, name).into();
        self.budget.spend(NAME_COST + full_name.len())?;
        Ok(Identity {
            full_name,
            package_bytes: self.file.package.len() as u16,
            name_bytes: name.len() as u16,
            file: self.position,
        })
    }
}

fn is_key_and_value(fields: &[Member]) -> bool {
    let [key, value] = fields else { return false };
    (key.number, &*key.name, value.number, &*value.name) == (1, "key", 2, "value")
        && fields
            .iter()
            .all(|field| !field.is_repeated() && field.oneof.is_none())
        && key.kind.is_map_key()
}
