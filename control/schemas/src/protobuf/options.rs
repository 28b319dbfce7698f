//! Encodes options as a descriptor has them, by their declarations, and reads them back.

use super::encode::scalar;
use super::limits::{Budget, MAX_OPTION_DEPTH};
use super::literal::{float, float_literal, integer};
use super::record::{Datum, Record};
use super::tree::{Literal, Name, Owner, Setting};
use super::types::{Kind, Member, MessageType, Types, in_brackets};
use super::wire::Raw;
use crate::value::Value;

/// The field in which a descriptor has options that its compiler did not know.
const UNINTERPRETED: u32 = 999;

/// `None` if the option has no declaration, or if its value does not fit.
pub(super) fn encode(types: &Types, owner: Owner, scope: &str, setting: &Setting) -> Option<Vec<u8>> {
    let mut out = Vec::new();
    Encoder { types, scope }.setting(declaration(types, owner)?, setting, &mut out)?;
    Some(out)
}

/// The declared options, by number. A repeated option occurs once for each value.
pub(super) fn decode(
    types: &Types,
    owner: Owner,
    encoded: &[u8],
    budget: &mut Budget,
) -> Result<Vec<Setting>, String> {
    let mut settings = Vec::new();
    let Some(declaration) = declaration(types, owner) else {
        return Ok(settings);
    };
    let mut record = Record::read(types, declaration, &[encoded], budget)?;
    record.0.remove(&UNINTERPRETED);
    for (member, values) in record.0.values() {
        for value in literals(types, member, values, 0, budget)? {
            let name = budget.copy(member.extension_name().unwrap_or(&member.name))?;
            budget.push(
                &mut settings,
                Setting {
                    name,
                    is_custom: member.extension_name().is_some(),
                    value,
                },
            )?;
        }
    }
    Ok(settings)
}

/// A string of these bytes, as Confluent reads it from a text that has octal escapes for all that is not UTF-8.
pub(super) fn text_of(bytes: &[u8]) -> Literal {
    let chunks = bytes.utf8_chunks();
    let text: String = chunks
        .flat_map(|chunk| {
            chunk
                .valid()
                .chars()
                .chain(chunk.invalid().iter().copied().map(char::from))
        })
        .collect();
    Literal::text(&text)
}

fn declaration(types: &Types, owner: Owner) -> Option<&MessageType> {
    types
        .builtin?
        .find_message(&format!("google.protobuf.{owner:?}Options"))
}

struct Encoder<'a> {
    types: &'a Types,
    scope: &'a str,
}

impl Encoder<'_> {
    fn setting(&self, message: &MessageType, setting: &Setting, out: &mut Vec<u8>) -> Option<()> {
        let member = match setting.is_custom {
            true => self.types.extension_by_name(message, self.scope, &setting.name),
            false => message.field_by_name(&setting.name),
        };
        self.value(member?, &setting.value, out)
    }

    fn value(&self, member: &Member, value: &Literal, out: &mut Vec<u8>) -> Option<()> {
        let mut inner = Vec::new();
        let raw = match (value, member.kind) {
            (Literal::List(items), _) if member.is_repeated() => {
                return items.iter().try_for_each(|item| self.value(member, item, out));
            }
            (_, Kind::Message(id)) => {
                self.message(&self.types[id], value, &mut inner)?;
                if member.is_group {
                    Raw::Group(&inner)
                } else {
                    Raw::Bytes(&inner)
                }
            }
            (Literal::Text(..), Kind::String | Kind::Bytes) => Raw::Bytes(value.as_bytes()?),
            (Literal::Word(word), kind) => self.word(kind, word)?,
            _ => return None,
        };
        raw.write_field(member.number, out);
        Some(())
    }

    fn message(&self, message: &MessageType, value: &Literal, out: &mut Vec<u8>) -> Option<()> {
        match value {
            Literal::Member(setting) => self.setting(message, setting, out),
            Literal::Message(entries) => entries.iter().try_for_each(|(key, value)| {
                let member = match in_brackets(key) {
                    Some(name) => self.types.extension_by_name(message, self.scope, name),
                    // A group goes by the name of its message.
                    None => (message.field_by_name(key)).or_else(|| {
                        message
                            .field_by_name(&key.to_ascii_lowercase())
                            .filter(|field| field.is_group)
                    }),
                };
                self.value(member?, value, out)
            }),
            _ => None,
        }
    }

    fn word(&self, kind: Kind, word: &str) -> Option<Raw<'static>> {
        match (kind, word) {
            (Kind::Bool, "true" | "True" | "t" | "1") => Some(Raw::Varint(1)),
            (Kind::Bool, "false" | "False" | "f" | "0") => Some(Raw::Varint(0)),
            (Kind::Float, _) => Some(Raw::Fixed32((float(word)? as f32).to_bits())),
            (Kind::Double, _) => Some(Raw::Fixed64(float(word)?.to_bits())),
            _ => {
                let decimal = integer(word).map(|value| value.to_string());
                scalar(
                    self.types,
                    kind,
                    &Value::String(decimal.as_deref().unwrap_or(word).into()),
                )
            }
        }
    }
}

fn literals(
    types: &Types,
    member: &Member,
    values: &[Datum<'_>],
    depth: usize,
    budget: &mut Budget,
) -> Result<Vec<Literal>, String> {
    let mut literals = Vec::new();
    for datum in values {
        let mut word = |word: &str| budget.copy(word).map(Literal::Word);
        let literal = match (datum, member.kind) {
            (Datum::Message(parts), Kind::Message(id)) => {
                Literal::Message(entries(types, &types[id], parts, depth + 1, budget)?)
            }
            (Datum::Message(_), _) => continue,
            (Datum::Integer(number), Kind::Enum(id)) => {
                word(types[id].name_of(*number as i32).unwrap_or(&number.to_string()))?
            }
            (Datum::Integer(number), _) => word(&number.to_string())?,
            (Datum::Bool(value), _) => word(&value.to_string())?,
            (Datum::Float(value), _) => word(&float_literal(format!("{value:?}")))?,
            (Datum::Double(value), _) => word(&float_literal(format!("{value:?}")))?,
            (Datum::Bytes(bytes), _) => text_of(bytes),
        };
        budget.push(&mut literals, literal)?;
    }
    if types.map_parts(member.kind).is_some() {
        literals.sort();
    }
    Ok(literals)
}

fn entries(
    types: &Types,
    message: &MessageType,
    parts: &[&[u8]],
    depth: usize,
    budget: &mut Budget,
) -> Result<Vec<(Name, Literal)>, String> {
    if depth > MAX_OPTION_DEPTH {
        return Err(format!(
            "an option is nested deeper than {MAX_OPTION_DEPTH} levels"
        ));
    }
    let mut entries = Vec::new();
    for (member, values) in Record::read(types, message, parts, budget)?.0.values() {
        // Libraries differ in whether they write a value that is the default, above all in a map's entry.
        if !member.is_repeated() && !member.has_presence && values[..] == [Datum::absent(member.kind)] {
            continue;
        }
        let group = types
            .identity(member.kind)
            .filter(|_| member.is_group && member.extension_name().is_none());
        let name = budget.copy(group.map_or(&*member.name, |group| group.name()))?;
        let mut literals = literals(types, member, values, depth, budget)?;
        let value = if member.is_repeated() {
            Some(Literal::List(literals))
        } else {
            literals.pop()
        };
        value
            .into_iter()
            .try_for_each(|value| budget.push(&mut entries, (name.clone(), value)))?;
    }
    Ok(entries)
}
