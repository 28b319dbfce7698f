//! The text that ringlog 0.3.0 stored for a schema. `_schemas` still has such versions, and their producers must find them.
//!
//! That release printed the text and the descriptor of a file alike: with short names, with maps and groups, with the declared
//! options in the order of their numbers, and with one statement for each reserved range.

use std::collections::{BTreeMap, BTreeSet};

use super::limits::Budget;
use super::literal::{float, float_literal, integer};
use super::names::{camel_case, entry_name, join, scopes};
use super::tree::{
    Block, DEFAULT, Enum, Field, FieldKind, File, JSON_NAME, Label, Literal, Message, Name, Owner, Range,
    Ranges, Setting, Syntax,
};
use super::types::{Kind, Types};
use super::{options, print};
use crate::Strictness;

/// Whether the schema or a reference imports `confluent/meta.proto`. Without the import, its options counted as undeclared.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Meta {
    Imported,
    Unknown,
}

/// The text, as [`print::stored`] prints it after it is parsed. Only blanks and escapes inside options differ from what was stored.
pub(super) fn text(file: &File, types: &Types, meta: Meta) -> Result<String, String> {
    let mut rewriter = Rewriter {
        types,
        package: &file.package,
        is_proto3: file.is_proto3(),
        meta,
        budget: Budget::for_schema(Strictness::New),
    };
    let mut former = file.clone();
    former.syntax.get_or_insert(Syntax::Proto2);
    let mut seen = BTreeSet::new();
    former.imports.retain(|path| seen.insert(path.clone()));
    former.public_imports.retain(|path| seen.insert(path.clone()));
    rewriter.body(Owner::File, &file.package, &mut former.body)?;
    for service in &mut former.services {
        rewriter.options(Owner::Service, &file.package, &mut service.options)?;
        for method in &mut service.methods {
            rewriter.options(Owner::Method, &file.package, &mut method.options)?;
            method
                .arguments
                .iter_mut()
                .for_each(|argument| rewriter.shorten(&file.package, &mut argument.type_name));
        }
    }
    print::stored(&former)
}

struct Rewriter<'a> {
    types: &'a Types,
    package: &'a str,
    is_proto3: bool,
    meta: Meta,
    budget: Budget,
}

impl Rewriter<'_> {
    fn body(&mut self, owner: Owner, scope: &str, body: &mut Message) -> Result<(), String> {
        self.options(owner, scope, &mut body.options)?;
        self.inline_messages(scope, body);
        for message in &mut body.messages {
            self.body(Owner::Message, &join(scope, &message.name), message)?;
        }
        body.enums
            .iter_mut()
            .try_for_each(|declared| self.enumeration(scope, declared))?;
        fields_mut(&mut body.fields, &mut body.oneofs, &mut body.extends)
            .try_for_each(|field| self.field(scope, field))?;
        body.oneofs
            .iter_mut()
            .try_for_each(|oneof| self.options(Owner::Oneof, scope, &mut oneof.options))?;
        for statement in &mut body.extension_ranges {
            self.options(Owner::ExtensionRange, scope, &mut statement.options)?;
        }
        split(&mut body.extension_ranges);
        split(&mut body.reserved);

        let mut positions = BTreeMap::new();
        for mut extend in std::mem::take(&mut body.extends)
            .into_iter()
            .filter(|extend| !extend.fields.is_empty())
        {
            self.shorten(scope, &mut extend.name);
            let position = *positions.entry(extend.name.clone()).or_insert(body.extends.len());
            match body.extends.get_mut(position) {
                Some(earlier) => earlier.fields.append(&mut extend.fields),
                None => body.extends.push(extend),
            }
        }
        Ok(())
    }

    /// Turns the fields that imply a nested message into groups and maps. An entry stayed declared if another message came after it.
    fn inline_messages(&self, scope: &str, body: &mut Message) {
        let positions: BTreeMap<_, _> = body
            .messages
            .iter()
            .map(|message| &*message.name)
            .zip(0_usize..)
            .collect();
        let implied: Vec<_> = (body.all_fields().chain(body.extensions()))
            .map(|field| {
                let FieldKind::Named(name) = &field.kind else {
                    return None;
                };
                let message = self.types.message(self.types.resolve(scope, name)?)?;
                let name = message.identity.name();
                let is_group = field.was_group && *field.name == name.to_ascii_lowercase();
                let is_map = field.label == Some(Label::Repeated)
                    && message.is_map_entry
                    && name == entry_name(&field.name);
                positions
                    .get(name)
                    .copied()
                    .filter(|_| (is_group || is_map) && message.full_name() == join(scope, name))
            })
            .collect();
        let taken: BTreeSet<_> = implied.iter().flatten().copied().collect();
        let last_declared = (0..body.messages.len()).rfind(|position| !taken.contains(position));
        let mut messages: Vec<_> = std::mem::take(&mut body.messages).into_iter().map(Some).collect();
        for (field, position) in
            fields_mut(&mut body.fields, &mut body.oneofs, &mut body.extends).zip(implied)
        {
            let position = position.filter(|&position| field.was_group || Some(position) > last_declared);
            let Some(message) = position.and_then(|position| messages[position].take()) else {
                continue;
            };
            let parts = self
                .types
                .find(&join(scope, &message.name))
                .and_then(|kind| self.types.map_parts(kind));
            (field.label, field.kind) = match parts {
                Some(parts) => (
                    None,
                    FieldKind::Map(Box::new(
                        parts
                            .each_ref()
                            .map(|part| self.types.qualified(part.kind).into()),
                    )),
                ),
                None => (field.label, FieldKind::Group(Box::new(message))),
            };
        }
        body.messages = messages.into_iter().flatten().collect();
    }

    fn field(&mut self, scope: &str, field: &mut Field) -> Result<(), String> {
        let mut kind = None;
        match &mut field.kind {
            FieldKind::Group(body) => return self.body(Owner::Message, &join(scope, &body.name), body),
            FieldKind::Map(parts) => self.shorten(scope, &mut parts[1]),
            FieldKind::Named(name) => {
                kind = Kind::scalar(name);
                self.shorten(scope, name);
            }
        }
        let is_special = |setting: &mut Setting| [DEFAULT, JSON_NAME].contains(&&*setting.name);
        let special: Vec<_> = field.options.extract_if(.., is_special).collect();
        self.options(Owner::Field, scope, &mut field.options)?;
        for mut setting in special {
            if *setting.name == *JSON_NAME && setting.value.as_str() == Some(camel_case(&field.name).as_str())
            {
                continue;
            }
            match (&mut setting.value, kind) {
                (Literal::Word(word), Some(Kind::Float)) => respell(word, |word| {
                    Some(float_literal(format!("{:?}", float(word)? as f32)))
                }),
                (Literal::Word(word), Some(Kind::Double)) => {
                    respell(word, |word| Some(float_literal(format!("{:?}", float(word)?))))
                }
                (Literal::Word(_), Some(Kind::Bytes)) => {}
                (value, _) => respell_undeclared(value),
            }
            field.options.push(setting);
        }
        Ok(())
    }

    fn enumeration(&mut self, scope: &str, declared: &mut Enum) -> Result<(), String> {
        if self.is_proto3
            && let Some(zero) = declared.values.iter().position(|value| value.number == 0)
        {
            declared.values[..=zero].rotate_right(1);
        }
        split(&mut declared.reserved);
        self.options(Owner::Enum, scope, &mut declared.options)?;
        declared
            .values
            .iter_mut()
            .try_for_each(|value| self.options(Owner::EnumValue, scope, &mut value.options))
    }

    /// Declared options came by number, also the custom ones of a descriptor. The others followed as they were written.
    fn options(&mut self, owner: Owner, scope: &str, settings: &mut Vec<Setting>) -> Result<(), String> {
        if settings.is_empty() {
            return Ok(());
        }
        let is_unknown = |setting: &Setting| {
            let extension = self
                .types
                .resolve_extension(scope, &setting.name)
                .filter(|_| setting.is_custom);
            self.meta == Meta::Unknown
                && extension.is_some_and(|(full_name, _)| !self.types.extensions.contains_key(full_name))
        };
        let (mut encoded, mut undeclared) = (Vec::new(), Vec::new());
        for mut setting in std::mem::take(settings) {
            if let Literal::Encoded(all) = setting.value {
                encoded = all.into_vec();
                break;
            }
            match options::encode(self.types, owner, scope, &setting).filter(|_| !is_unknown(&setting)) {
                Some(bytes) => encoded.extend(bytes),
                None => {
                    respell_undeclared(&mut setting.value);
                    undeclared.push(setting);
                }
            }
        }
        *settings = options::decode(self.types, owner, &encoded, &mut self.budget)?;
        settings.retain(|setting| !is_unknown(setting));
        settings.append(&mut undeclared);
        Ok(())
    }

    /// A name was relative inside the package, and else had its package. The leading dot stayed if protoc would find something else first.
    fn shorten(&self, scope: &str, name: &mut Name) {
        let Some(identity) = self
            .types
            .resolve(scope, name)
            .and_then(|kind| self.types.identity(kind))
        else {
            return;
        };
        let full = &*identity.full_name;
        let encloses = |outer: &&str| full.strip_prefix(outer).is_some_and(|rest| rest.starts_with('.'));
        let base = scopes(scope)
            .find(encloses)
            .filter(|_| identity.package() == self.package)
            .unwrap_or_default();
        let short = full[base.len()..].trim_start_matches('.');
        let first = short.split('.').next().unwrap_or(short);
        let mut inner_scopes = scopes(scope).take_while(|inner| inner.len() > base.len());
        let is_hidden = inner_scopes.any(|inner| self.is_type_or_package(&join(inner, first)));
        let is_keyword =
            Kind::scalar(first).is_some() || KEYWORDS.split_whitespace().any(|word| word == first);
        *name = if is_hidden || is_keyword {
            format!(".{full}").into()
        } else {
            short.into()
        };
    }

    fn is_type_or_package(&self, full_name: &str) -> bool {
        let prefix = format!("{full_name}.");
        let from_prefix = (
            std::ops::Bound::Included(prefix.as_str()),
            std::ops::Bound::Unbounded,
        );
        let next = self.types.names.range::<str, _>(from_prefix).next();
        self.types.find(full_name).is_some() || next.is_some_and(|(name, _)| name.starts_with(&prefix))
    }
}

/// In the order of [`Message::all_fields`] and [`Message::extensions`].
fn fields_mut<'a>(
    fields: &'a mut [Field],
    oneofs: &'a mut [Block],
    extends: &'a mut [Block],
) -> impl Iterator<Item = &'a mut Field> {
    fields.iter_mut().chain(
        oneofs
            .iter_mut()
            .chain(extends)
            .flat_map(|block| &mut block.fields),
    )
}

/// Gives each range a statement of its own, and puts the names last.
fn split(statements: &mut Vec<Ranges>) {
    for Ranges { items, options } in std::mem::take(statements) {
        let items = items.into_iter().map(|item| {
            item.numbers()
                .map_or(item, |(first, last)| Range::between(first, last))
        });
        statements.extend(items.map(|item| Ranges {
            items: vec![item],
            options: options.clone(),
        }));
    }
    statements.sort_by_key(|statement| statement.items[0].numbers().is_none());
}

fn respell_undeclared(value: &mut Literal) {
    match value {
        Literal::Word(word) if word.starts_with(|first: char| !first.is_ascii_alphabetic()) => {
            respell(word, |word| {
                integer(word)
                    .map(|value| value.to_string())
                    .or_else(|| Some(float_literal(format!("{:?}", float(word)?))))
            })
        }
        Literal::Text(_, Some(bytes)) => *value = options::text_of(bytes),
        Literal::Member(setting) => respell_undeclared(&mut setting.value),
        Literal::Message(_) => respell_in_message(value),
        _ => {}
    }
}

/// The value of an undeclared option was printed token by token, with an escape for each byte outside ASCII.
fn respell_in_message(value: &mut Literal) {
    match value {
        Literal::Message(entries) => entries
            .iter_mut()
            .for_each(|(_, value)| respell_in_message(value)),
        Literal::List(items) => items.iter_mut().for_each(respell_in_message),
        Literal::Word(word)
            if word
                .trim_start_matches(['-', '.'])
                .starts_with(|first: char| first.is_ascii_digit()) =>
        {
            respell(word, |word| match integer(word) {
                Some(value) => Some(value.to_string()),
                None => float(word).map(|value| {
                    if value.fract() == 0.0 {
                        format!("{value:.1}")
                    } else {
                        value.to_string()
                    }
                }),
            });
        }
        Literal::Text(..) => {
            let text: String = value
                .as_bytes()
                .unwrap_or_default()
                .iter()
                .copied()
                .map(char::from)
                .collect();
            *value = Literal::text(&text);
        }
        _ => {}
    }
}

fn respell(word: &mut Name, spelling: impl Fn(&str) -> Option<String>) {
    if let Some(spelled) = spelling(word) {
        *word = spelled.into();
    }
}

/// Words besides the scalars that do not mean a type's name at the start of a field or of an argument.
const KEYWORDS: &str =
    "enum extend extensions group map message oneof option optional repeated required reserved stream";
