//! Messages from JSON. A field may have its JSON name or the name in the schema.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;

use super::number;
use crate::protobuf::limits::{Budget, MAX_RECORD_DEPTH, excerpt};
use crate::protobuf::names::join;
use crate::protobuf::tree::Label;
use crate::protobuf::types::{FileTypes, Kind, Member, MessageId, MessageType, Types, in_brackets};
use crate::protobuf::well_known::{WellKnown, any_type, holds_null};
use crate::protobuf::wire::{Raw, zigzag};
use crate::value::Value;

/// The path to the message `name` in `file`, and the message. The name may lack its package.
pub(in crate::protobuf) fn encode(
    types: &Types,
    file: &FileTypes,
    json: &str,
    name: Option<&str>,
) -> Result<Vec<u8>, String> {
    let (message, positions) = match name {
        None => (
            &types[*file.messages.first().ok_or("the schema has no message")?],
            vec![0],
        ),
        Some(name) => [join(&file.package, name), name.to_owned()]
            .iter()
            .filter_map(|name| types.find_message(name).filter(|message| !message.is_map_entry))
            .find_map(|message| Some((message, path_to(types, &file.messages, message)?)))
            .ok_or_else(|| format!("the schema has no message {}", excerpt(name)))?,
    };
    let value = Value::parse(json).map_err(|error| format!("invalid JSON: {error}"))?;
    let positions = if positions == [0] { &[] } else { &positions[..] };
    let mut out = Vec::new();
    for &number in [positions.len() as i64].iter().chain(positions) {
        Raw::Varint(zigzag(number)).write(&mut out);
    }
    let mut encoder = Encoder {
        types,
        path: message.identity.name().to_owned(),
        depth: 0,
        budget: Budget::for_record(),
    };
    out.extend(
        encoder
            .message(message, &value)
            .map_err(|reason| format!("{}: {reason}", encoder.path))?,
    );
    Ok(out)
}

/// The positions that lead from `siblings` to `message`.
fn path_to(types: &Types, siblings: &[MessageId], message: &MessageType) -> Option<Vec<i64>> {
    (0..).zip(siblings).find_map(|(position, &id)| {
        let mut path = if id == message.id {
            Vec::new()
        } else {
            path_to(types, &types[id].nested, message)?
        };
        path.insert(0, position);
        Some(path)
    })
}

struct Encoder<'t> {
    types: &'t Types,
    /// The place in the document. After an error it is the place of the error.
    path: String,
    depth: usize,
    budget: Budget,
}

type Encoded = Result<Vec<u8>, String>;

impl Encoder<'_> {
    fn message(&mut self, message: &MessageType, value: &Value) -> Encoded {
        self.depth += 1;
        if self.depth > MAX_RECORD_DEPTH {
            return Err(format!(
                "messages are nested deeper than {MAX_RECORD_DEPTH} levels"
            ));
        }
        let wrong = || mismatch(message.full_name(), value);
        let field = |number| message.field(number).ok_or_else(wrong);
        let encoded = match (message.well_known, value) {
            (Some(WellKnown::Wrapper), _) => self.member(field(1)?, value)?,
            (Some(WellKnown::Value), Value::Null) => self.member(field(1)?, value)?,
            (Some(WellKnown::Value), Value::Number(_)) => self.member(field(2)?, value)?,
            (Some(WellKnown::Value), Value::String(_)) => self.member(field(3)?, value)?,
            (Some(WellKnown::Value), Value::Bool(_)) => self.member(field(4)?, value)?,
            (Some(WellKnown::Value), Value::Object(_)) => self.member(field(5)?, value)?,
            (Some(WellKnown::Value), Value::Array(_)) => self.member(field(6)?, value)?,
            (Some(time @ (WellKnown::Timestamp | WellKnown::Duration)), Value::String(text)) => {
                time_fields(time.parse_time(text).ok_or_else(wrong)?)
            }
            (Some(WellKnown::FieldMask), Value::String(text)) => field_mask(text),
            (Some(WellKnown::Any), _) if value.get("@type").is_some() => self.any(value)?,
            (_, Value::Object(object)) => self.members(message, &mut object.iter())?,
            _ => return Err(wrong()),
        };
        self.depth -= 1;
        Ok(encoded)
    }

    fn members(
        &mut self,
        message: &MessageType,
        members: &mut dyn Iterator<Item = (&str, &Value)>,
    ) -> Encoded {
        self.budget.spend(message.fields.len())?;
        let mut encoded = BTreeMap::new();
        let mut chosen = BTreeMap::new();
        for (name, value) in members {
            let member = (message.field_by_json_name(name))
                .or_else(|| message.field_by_name(name))
                .or_else(|| self.types.extension_by_name(message, "", in_brackets(name)?))
                .ok_or_else(|| format!("{} has no field {}", message.full_name(), excerpt(name)))?;
            if matches!(value, Value::Null) && (member.is_repeated() || !holds_null(self.types, member.kind))
            {
                continue;
            }
            if !encoded.contains_key(&member.number)
                && let Some(oneof) = message.oneof_name(member)
                && let Some(other) = chosen.insert(oneof, name)
            {
                return Err(format!("{other} and {name} are both in the oneof {oneof}"));
            }
            let outer = self.path.len();
            self.path.extend([".", name]);
            if encoded
                .insert(member.number, self.member(member, value)?)
                .is_some()
            {
                return Err("the field occurs twice".to_owned());
            }
            self.path.truncate(outer);
        }
        let mut required = message
            .fields
            .iter()
            .filter(|field| field.label == Some(Label::Required));
        match required.find(|field| !encoded.contains_key(&field.number)) {
            Some(field) => Err(format!("the required field {} is missing", field.name)),
            None => Ok(encoded.into_values().flatten().collect()),
        }
    }

    fn member(&mut self, member: &Member, value: &Value) -> Encoded {
        if let Some(parts) = self.types.map_parts(member.kind).filter(|_| member.is_repeated()) {
            return self.map(member.number, parts, value);
        }
        let mut out = Vec::new();
        if !member.is_repeated() {
            self.value(member, value, &mut |raw| {
                // Other libraries leave a default out, and equal keys need equal bytes to share a partition.
                if member.has_presence
                    || !matches!(
                        raw,
                        Raw::Varint(0) | Raw::Fixed32(0) | Raw::Fixed64(0) | Raw::Bytes([])
                    )
                {
                    raw.write_field(member.number, &mut out);
                }
            })?;
            return Ok(out);
        }
        let outer = self.path.len();
        for (index, item) in value
            .as_array()
            .ok_or_else(|| mismatch("an array", value))?
            .iter()
            .enumerate()
        {
            self.path.push_str(&format!("[{index}]"));
            self.value(member, item, &mut |raw| match member.is_packed {
                true => raw.write(&mut out),
                false => raw.write_field(member.number, &mut out),
            })?;
            self.path.truncate(outer);
        }
        if member.is_packed && !out.is_empty() {
            Raw::Bytes(&std::mem::take(&mut out)).write_field(member.number, &mut out);
        }
        Ok(out)
    }

    fn map(&mut self, number: u32, parts: &[Member; 2], value: &Value) -> Encoded {
        let outer = self.path.len();
        let mut out = Vec::new();
        for (name, item) in value
            .as_object()
            .ok_or_else(|| mismatch("an object", value))?
            .iter()
        {
            self.path.push_str(&format!("[{}]", excerpt(name)));
            let key = match (parts[0].kind, name.parse()) {
                (Kind::Bool, Ok(key)) => Value::Bool(key),
                _ => Value::String(name.into()),
            };
            let mut bytes = Vec::new();
            for (part, value) in parts.iter().zip([&key, item]) {
                self.value(part, value, &mut |raw| raw.write_field(part.number, &mut bytes))?;
            }
            Raw::Bytes(&bytes).write_field(number, &mut out);
            self.path.truncate(outer);
        }
        Ok(out)
    }

    /// Passes one value of `member` to `write`.
    fn value(
        &mut self,
        member: &Member,
        value: &Value,
        write: &mut dyn FnMut(Raw<'_>),
    ) -> Result<(), String> {
        let (types, kind) = (self.types, member.kind);
        match (kind, value) {
            (Kind::Message(id), _) if member.is_group => write(Raw::Group(&self.message(&types[id], value)?)),
            (Kind::Message(id), _) => write(Raw::Bytes(&self.message(&types[id], value)?)),
            (Kind::String, Value::String(text)) => write(Raw::Bytes(text.as_bytes())),
            (Kind::Bytes, Value::String(text)) => {
                let standard = text.trim_end_matches('=').replace('-', "+").replace('_', "/");
                write(Raw::Bytes(
                    &STANDARD_NO_PAD
                        .decode(standard)
                        .map_err(|_| mismatch("base64", value))?,
                ));
            }
            _ => write(
                number::encode(types, kind, value).ok_or_else(|| mismatch(types.type_name(kind), value))?,
            ),
        }
        Ok(())
    }

    fn any(&mut self, value: &Value) -> Encoded {
        let url = value.get("@type").and_then(Value::as_str).unwrap_or_default();
        let message =
            any_type(self.types, url).ok_or_else(|| format!("the schema has no type {}", excerpt(url)))?;
        let inner = if message.well_known.is_some() {
            self.message(
                message,
                value.get("value").ok_or("the member \"value\" is missing")?,
            )?
        } else {
            let members = value.as_object().into_iter().flat_map(|object| object.iter());
            self.members(message, &mut members.filter(|(name, _)| *name != "@type"))?
        };
        let mut out = Vec::new();
        Raw::Bytes(url.as_bytes()).write_field(1, &mut out);
        if !inner.is_empty() {
            Raw::Bytes(&inner).write_field(2, &mut out);
        }
        Ok(out)
    }
}

fn time_fields((seconds, nanos): (i64, i32)) -> Vec<u8> {
    let mut out = Vec::new();
    for (number, value) in [(1, seconds), (2, nanos.into())]
        .into_iter()
        .filter(|(_, value)| *value != 0)
    {
        Raw::Varint(value.cast_unsigned()).write_field(number, &mut out);
    }
    out
}

fn field_mask(text: &str) -> Vec<u8> {
    let mut out = Vec::new();
    for path in text.split(',').filter(|path| !path.is_empty()) {
        let snake_case = path.bytes().flat_map(|byte| {
            byte.is_ascii_uppercase()
                .then_some(b'_')
                .into_iter()
                .chain([byte.to_ascii_lowercase()])
        });
        Raw::Bytes(&snake_case.collect::<Vec<_>>()).write_field(1, &mut out);
    }
    out
}

fn mismatch(expected: &str, found: &Value) -> String {
    let found = match found {
        Value::String(text) => excerpt(text),
        Value::Number(number) if number.as_str().len() <= 40 => number.as_str().to_owned(),
        other => other.kind().to_owned(),
    };
    format!("expected {expected}, found {found}")
}
