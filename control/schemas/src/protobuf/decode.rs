//! A record as JSON, in Protobuf's mapping. As in Confluent's consumer, fields without presence always show.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::limits::{Budget, MAX_RECORD_DEPTH};
use super::names::camel_case;
use super::record::{Datum, Record};
use super::types::{FileTypes, Kind, Member, MessageId, MessageType, Types};
use super::well_known::{WellKnown, any_type, holds_null};
use super::wire::{Reader, unzigzag};
use crate::value::write_string;

/// `payload` begins with the path to its message in `file`.
pub(super) fn decode(types: &Types, file: &FileTypes, payload: &[u8]) -> Result<String, String> {
    let mut reader = Reader::new(payload);
    let message =
        find_message(types, file, &mut reader).map_err(|reason| format!("invalid message path: {reason}"))?;
    let mut decoder = Decoder {
        types,
        out: String::new(),
        budget: Budget::for_record(),
        depth: 0,
        place: None,
    };
    match decoder.message(message, &[reader.rest]) {
        Ok(()) => Ok(decoder.out),
        Err(reason) => Err(format!(
            "{}: {reason}",
            decoder.place.as_deref().unwrap_or(message.full_name())
        )),
    }
}

pub(super) fn message_name(types: &Types, file: &FileTypes, payload: &[u8]) -> Option<String> {
    let message = find_message(types, file, &mut Reader::new(payload)).ok()?;
    Some(message.full_name().to_owned())
}

/// The path is a count and that many positions, as zigzag varints. A count of 0 means the first message.
fn find_message<'t>(
    types: &'t Types,
    file: &FileTypes,
    reader: &mut Reader<'_>,
) -> Result<&'t MessageType, String> {
    let count = unzigzag(reader.varint()?);
    let mut next = || reader.varint().map(unzigzag);
    let at = |ids: &[MessageId], position: i64| Some(&types[*ids.get(usize::try_from(position).ok()?)?]);
    let position = match count {
        ..0 => return Err(format!("its length is {count}")),
        0 => 0,
        _ => next()?,
    };
    let mut message =
        at(&file.messages, position).ok_or_else(|| format!("the schema has no message {position}"))?;
    for _ in 1..count {
        let position = next()?;
        let nested = at(&message.nested, position).filter(|nested| !nested.is_map_entry);
        message =
            nested.ok_or_else(|| format!("{} has no nested message {position}", message.full_name()))?;
    }
    Ok(message)
}

struct Decoder<'t> {
    types: &'t Types,
    out: String,
    budget: Budget,
    depth: usize,
    /// The innermost field with an error.
    place: Option<String>,
}

type Decoded = Result<(), String>;

impl<'t> Decoder<'t> {
    fn message(&mut self, message: &MessageType, parts: &[&[u8]]) -> Decoded {
        let record = self.enter(message, parts)?;
        if !self.well_known(message, &record)? {
            self.out.push('{');
            self.members(message, &record)?;
            self.close('}');
        }
        self.depth -= 1;
        Ok(())
    }

    fn enter<'a>(&mut self, message: &'a MessageType, parts: &[&'a [u8]]) -> Result<Record<'a>, String>
    where
        't: 'a,
    {
        self.depth += 1;
        if self.depth > MAX_RECORD_DEPTH {
            return Err(format!(
                "messages are nested deeper than {MAX_RECORD_DEPTH} levels"
            ));
        }
        self.budget.spend(8 + 4 * message.fields.len())?;
        Record::read(self.types, message, parts, &mut self.budget)
    }

    /// Each member ends with a comma.
    fn members(&mut self, message: &MessageType, record: &Record<'_>) -> Decoded {
        let shown = message
            .fields
            .iter()
            .filter(|field| !field.has_presence || record.0.contains_key(&field.number));
        let extensions = record
            .0
            .values()
            .map(|&(member, _)| member)
            .filter(|member| member.extension_name().is_some());
        for member in shown.chain(extensions) {
            self.string(member.json_name())?;
            self.out.push(':');
            self.member(member, record.list(member.number)).inspect_err(|_| {
                self.place
                    .get_or_insert_with(|| format!("{}.{}", message.full_name(), member.name));
            })?;
            self.out.push(',');
        }
        Ok(())
    }

    fn member(&mut self, member: &Member, values: &[Datum<'_>]) -> Decoded {
        let kind = member.kind;
        if let Some(entry) = self
            .types
            .message(kind)
            .filter(|entry| entry.is_map_entry && member.is_repeated())
        {
            return self.map(entry, values);
        }
        if !member.is_repeated() {
            return self.datum(kind, values.last().unwrap_or(&Datum::absent(kind)));
        }
        self.out.push('[');
        for datum in values {
            self.datum(kind, datum)?;
            self.out.push(',');
        }
        self.close(']');
        Ok(())
    }

    /// Keys keep the order of the record. Of two entries with one key, the later wins.
    fn map(&mut self, entry_type: &MessageType, values: &[Datum<'_>]) -> Decoded {
        let (key_kind, value_kind) = (entry_type.fields[0].kind, entry_type.fields[1].kind);
        let (mut entries, mut last) = (Vec::new(), BTreeMap::new());
        for datum in values {
            let Datum::Message(parts) = datum else { continue };
            let entry = Record::read(self.types, entry_type, parts, &mut self.budget)?;
            let key = match entry.get(1).unwrap_or(&Datum::absent(key_kind)) {
                Datum::Bytes(bytes) => String::from_utf8_lossy(bytes).into_owned(),
                Datum::Bool(value) => value.to_string(),
                Datum::Integer(value) => value.to_string(),
                _ => continue,
            };
            last.insert(key.clone(), entries.len());
            entries.push((
                key,
                entry.get(2).cloned().unwrap_or_else(|| Datum::absent(value_kind)),
            ));
        }
        self.out.push('{');
        for (_, (key, value)) in entries
            .iter()
            .enumerate()
            .filter(|(index, (key, _))| last[key] == *index)
        {
            self.string(key)?;
            self.out.push(':');
            self.datum(value_kind, value)?;
            self.out.push(',');
        }
        self.close('}');
        Ok(())
    }

    fn datum(&mut self, kind: Kind, datum: &Datum<'_>) -> Decoded {
        let text = match (datum, kind) {
            (Datum::Message(parts), Kind::Message(id)) => return self.message(&self.types[id], parts),
            // proto2 allows any bytes in a string, and a field may have been `bytes` for its writer.
            (Datum::Bytes(bytes), Kind::String) => return self.string(&String::from_utf8_lossy(bytes)),
            (Datum::Bytes(bytes), _) => return self.string(&STANDARD.encode(bytes)),
            (Datum::Message(_), _) => "null".to_owned(),
            (Datum::Integer(_), Kind::Enum(_)) if holds_null(self.types, kind) => "null".to_owned(),
            (Datum::Integer(number), Kind::Enum(id)) => self.types[id]
                .name_of(*number as i32)
                .map_or_else(|| number.to_string(), |name| format!("\"{name}\"")),
            (
                Datum::Integer(number),
                Kind::Int64 | Kind::Uint64 | Kind::Sint64 | Kind::Fixed64 | Kind::Sfixed64,
            ) => {
                format!("\"{number}\"")
            }
            (Datum::Integer(number), _) => number.to_string(),
            (Datum::Bool(value), _) => value.to_string(),
            (Datum::Float(value), _) => float(format!("{value:?}")),
            (Datum::Double(value), _) => float(format!("{value:?}")),
        };
        self.out.push_str(&text);
        self.budget.spend(text.len())
    }

    /// Returns false for an ordinary message, and for a value that has no JSON form, such as the year 10000.
    /// Its fields are then shown, which helps more than an error.
    fn well_known(&mut self, message: &MessageType, record: &Record<'_>) -> Result<bool, String> {
        let integer = |number| {
            if let Some(Datum::Integer(value)) = record.get(number) {
                *value
            } else {
                0
            }
        };
        match message.well_known {
            None => return Ok(false),
            Some(WellKnown::Any) => return self.any(record),
            Some(time @ (WellKnown::Timestamp | WellKnown::Duration)) => {
                let Some(text) = time.print_time(integer(1) as i64, integer(2) as i32) else {
                    return Ok(false);
                };
                self.string(&text)?;
            }
            Some(WellKnown::FieldMask) => {
                let paths = record
                    .list(1)
                    .iter()
                    .map(|path| camel_case(&String::from_utf8_lossy(bytes(Some(path)))));
                self.string(&paths.collect::<Vec<_>>().join(","))?;
            }
            Some(WellKnown::Value) => match record.0.values().next() {
                Some((member, values)) => self.member(member, values)?,
                None => self.out.push_str("null"),
            },
            Some(WellKnown::Wrapper) => {
                let Some(field) = message.field(1) else {
                    return Ok(false);
                };
                self.member(field, record.list(1))?;
            }
        }
        Ok(true)
    }

    fn any(&mut self, record: &Record<'_>) -> Result<bool, String> {
        let url = String::from_utf8_lossy(bytes(record.get(1)));
        let Some(message) = any_type(self.types, &url) else {
            return Ok(false);
        };
        self.out.push_str("{\"@type\":");
        self.string(&url)?;
        self.out.push(',');
        let parts = [bytes(record.get(2))];
        if message.well_known.is_some() {
            self.out.push_str("\"value\":");
            self.message(message, &parts)?;
        } else {
            let inner = self.enter(message, &parts)?;
            self.members(message, &inner)?;
            self.depth -= 1;
        }
        self.close('}');
        Ok(true)
    }

    fn string(&mut self, text: &str) -> Decoded {
        let before = self.out.len();
        self.budget.spend(text.len())?;
        write_string(text, &mut self.out);
        self.budget.spend(self.out.len() - before - text.len())
    }

    fn close(&mut self, bracket: char) {
        if self.out.ends_with(',') {
            self.out.pop();
        }
        self.out.push(bracket);
    }
}

fn bytes<'a>(datum: Option<&Datum<'a>>) -> &'a [u8] {
    if let Some(Datum::Bytes(bytes)) = datum {
        bytes
    } else {
        &[]
    }
}

/// Turns the `Debug` form of an `f32` or `f64` into JSON.
fn float(debug: String) -> String {
    match debug.as_str() {
        "NaN" => "\"NaN\"".to_owned(),
        "inf" => "\"Infinity\"".to_owned(),
        "-inf" => "\"-Infinity\"".to_owned(),
        _ => debug,
    }
}
