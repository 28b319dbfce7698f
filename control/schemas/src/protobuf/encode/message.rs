//! Messages from JSON. A field may have its JSON name or the name in the schema.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use prost_reflect::{Cardinality, FileDescriptor, Kind, MessageDescriptor};

use super::number;
use crate::protobuf::limits::{Budget, MAX_RECORD_DEPTH, excerpt};
use crate::protobuf::model::join;
use crate::protobuf::record::{Member, type_name};
use crate::protobuf::well_known::{WellKnown, any_type, holds_null};
use crate::protobuf::wire::{Raw, zigzag};
use crate::value::Value;

/// The path to the message `name` in `file`, and the message. The name may lack its package.
pub(in crate::protobuf) fn encode(
    file: &FileDescriptor,
    json: &str,
    name: Option<&str>,
) -> Result<Vec<u8>, String> {
    let message = match name {
        None => file.messages().next().ok_or("the schema has no message")?,
        Some(name) => [join(file.package_name(), name), name.to_owned()]
            .iter()
            .filter_map(|name| file.parent_pool().get_message_by_name(name))
            .find(|message| message.parent_file() == *file && !message.is_map_entry())
            .ok_or_else(|| format!("the schema has no message {}", excerpt(name)))?,
    };
    let value = Value::parse(json).map_err(|error| format!("invalid JSON: {error}"))?;
    // A descriptor's path alternates between a field number of `descriptor.proto` and a position.
    let positions: Vec<i64> = message
        .path()
        .iter()
        .skip(1)
        .step_by(2)
        .map(|&position| position.into())
        .collect();
    let positions = if positions == [0] { &[] } else { &positions[..] };
    let mut out = Vec::new();
    for &number in [positions.len() as i64].iter().chain(positions) {
        Raw::Varint(zigzag(number)).write(&mut out);
    }
    let mut encoder = Encoder {
        path: message.name().to_owned(),
        depth: 0,
        budget: Budget::for_record(),
    };
    out.extend(
        encoder
            .message(&message, &value)
            .map_err(|reason| format!("{}: {reason}", encoder.path))?,
    );
    Ok(out)
}

struct Encoder {
    /// The place in the document. After an error it is the place of the error.
    path: String,
    depth: usize,
    budget: Budget,
}

type Encoded = Result<Vec<u8>, String>;

impl Encoder {
    fn message(&mut self, message: &MessageDescriptor, value: &Value) -> Encoded {
        self.depth += 1;
        if self.depth > MAX_RECORD_DEPTH {
            return Err(format!(
                "messages are nested deeper than {MAX_RECORD_DEPTH} levels"
            ));
        }
        let wrong = || mismatch(message.full_name(), value);
        let field = |number| message.get_field(number).map(Member::Field).ok_or_else(wrong);
        let encoded = match (WellKnown::of(message), value) {
            (Some(WellKnown::Wrapper), _) => self.member(&field(1)?, value)?,
            (Some(WellKnown::Value), Value::Null) => self.member(&field(1)?, value)?,
            (Some(WellKnown::Value), Value::Number(_)) => self.member(&field(2)?, value)?,
            (Some(WellKnown::Value), Value::String(_)) => self.member(&field(3)?, value)?,
            (Some(WellKnown::Value), Value::Bool(_)) => self.member(&field(4)?, value)?,
            (Some(WellKnown::Value), Value::Object(_)) => self.member(&field(5)?, value)?,
            (Some(WellKnown::Value), Value::Array(_)) => self.member(&field(6)?, value)?,
            (Some(time @ (WellKnown::Timestamp | WellKnown::Duration)), Value::String(text)) => {
                time_fields(time.parse_time(text).ok_or_else(wrong)?)
            }
            (Some(WellKnown::FieldMask), Value::String(text)) => field_mask(text),
            (Some(WellKnown::Any), _) if value.get("@type").is_some() => self.any(message, value)?,
            (_, Value::Object(object)) => self.members(message, &mut object.iter())?,
            _ => return Err(wrong()),
        };
        self.depth -= 1;
        Ok(encoded)
    }

    fn members(
        &mut self,
        message: &MessageDescriptor,
        members: &mut dyn Iterator<Item = (&str, &Value)>,
    ) -> Encoded {
        self.budget.spend(message.fields().len())?;
        let mut encoded = BTreeMap::new();
        let mut chosen = BTreeMap::new();
        for (name, value) in members {
            self.budget.spend(message.extensions().len())?;
            let field = message
                .get_field_by_json_name(name)
                .or_else(|| message.get_field_by_name(name));
            let member = (field.map(Member::Field))
                .or_else(|| message.get_extension_by_json_name(name).map(Member::Extension))
                .ok_or_else(|| format!("{} has no field {}", message.full_name(), excerpt(name)))?;
            if matches!(value, Value::Null) && (member.is_repeated() || !holds_null(&member.kind())) {
                continue;
            }
            if let Member::Field(field) = &member
                && !encoded.contains_key(&field.number())
                && let Some(oneof) = field.containing_oneof()
                && let Some(other) = chosen.insert(oneof.name().to_owned(), name)
            {
                return Err(format!(
                    "{other} and {name} are both in the oneof {}",
                    oneof.name()
                ));
            }
            let outer = self.path.len();
            self.path.extend([".", name]);
            if encoded
                .insert(member.number(), self.member(&member, value)?)
                .is_some()
            {
                return Err("the field occurs twice".to_owned());
            }
            self.path.truncate(outer);
        }
        let mut required = message
            .fields()
            .filter(|field| field.cardinality() == Cardinality::Required);
        match required.find(|field| !encoded.contains_key(&field.number())) {
            Some(field) => Err(format!("the required field {} is missing", field.name())),
            None => Ok(encoded.into_values().flatten().collect()),
        }
    }

    fn member(&mut self, member: &Member, value: &Value) -> Encoded {
        if let Some(entry) = member.map_entry() {
            return self.map(member.number(), &entry, value);
        }
        let (is_packed, has_presence) = match member {
            Member::Field(field) => (field.is_packed(), field.supports_presence()),
            Member::Extension(extension) => (extension.is_packed(), true),
        };
        let mut out = Vec::new();
        if !member.is_repeated() {
            self.value(member, value, &mut |raw| {
                // Other libraries leave a default out, and equal keys need equal bytes to share a partition.
                if has_presence
                    || !matches!(
                        raw,
                        Raw::Varint(0) | Raw::Fixed32(0) | Raw::Fixed64(0) | Raw::Bytes([])
                    )
                {
                    raw.write_field(member.number(), &mut out);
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
            self.value(member, item, &mut |raw| match is_packed {
                true => raw.write(&mut out),
                false => raw.write_field(member.number(), &mut out),
            })?;
            self.path.truncate(outer);
        }
        if is_packed && !out.is_empty() {
            Raw::Bytes(&std::mem::take(&mut out)).write_field(member.number(), &mut out);
        }
        Ok(out)
    }

    fn map(&mut self, number: u32, entry: &MessageDescriptor, value: &Value) -> Encoded {
        let parts = [entry.map_entry_key_field(), entry.map_entry_value_field()].map(Member::Field);
        let outer = self.path.len();
        let mut out = Vec::new();
        for (name, item) in value
            .as_object()
            .ok_or_else(|| mismatch("an object", value))?
            .iter()
        {
            self.path.push_str(&format!("[{}]", excerpt(name)));
            let key = match (parts[0].kind(), name.parse()) {
                (Kind::Bool, Ok(key)) => Value::Bool(key),
                _ => Value::String(name.into()),
            };
            let mut bytes = Vec::new();
            for (part, value) in parts.iter().zip([&key, item]) {
                self.value(part, value, &mut |raw| raw.write_field(part.number(), &mut bytes))?;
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
        let kind = member.kind();
        let is_group = match member {
            Member::Field(field) => field.is_group(),
            Member::Extension(extension) => extension.is_group(),
        };
        match (&kind, value) {
            (Kind::Message(message), _) if is_group => write(Raw::Group(&self.message(message, value)?)),
            (Kind::Message(message), _) => write(Raw::Bytes(&self.message(message, value)?)),
            (Kind::String, Value::String(text)) => write(Raw::Bytes(text.as_bytes())),
            (Kind::Bytes, Value::String(text)) => {
                let standard = text.trim_end_matches('=').replace('-', "+").replace('_', "/");
                write(Raw::Bytes(
                    &STANDARD_NO_PAD
                        .decode(standard)
                        .map_err(|_| mismatch("base64", value))?,
                ));
            }
            _ => write(number::encode(&kind, value).ok_or_else(|| mismatch(&type_name(&kind), value))?),
        }
        Ok(())
    }

    fn any(&mut self, any: &MessageDescriptor, value: &Value) -> Encoded {
        let url = value.get("@type").and_then(Value::as_str).unwrap_or_default();
        let message = any_type(any, url).ok_or_else(|| format!("the schema has no type {}", excerpt(url)))?;
        let inner = if WellKnown::of(&message).is_some() {
            self.message(
                &message,
                value.get("value").ok_or("the member \"value\" is missing")?,
            )?
        } else {
            let members = value.as_object().into_iter().flat_map(|object| object.iter());
            self.members(&message, &mut members.filter(|(name, _)| *name != "@type"))?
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
