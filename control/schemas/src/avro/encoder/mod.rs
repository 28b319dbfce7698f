//! JSON to Avro's binary encoding. It accepts plain JSON, what the decoder prints, and Avro's JSON encoding except for the bytes of
//! decimals and UUIDs.
//!
//! A missing field takes its default. An unknown field is an error, because it is usually a typing mistake.

mod scalar;
mod union;

use super::decoder::too_deep;
use super::path::Path;
use super::types::{Kind, Record, TypeId, Types};
use crate::DataError;
use crate::value::{MAX_DEPTH, Object, Value};

/// Defaults can multiply each other, and so can the attempts at nested unions. A step is one value, or one
/// byte of a string or number.
const STEPS_BASE: usize = 4 << 20;
const STEPS_PER_JSON_BYTE: usize = 16;

pub(super) fn encode(types: &Types, root: TypeId, json: &str) -> Result<Vec<u8>, DataError> {
    let value = Value::parse(json).map_err(|why| DataError(why.to_string()))?;
    let steps_left = STEPS_BASE + json.len().saturating_mul(STEPS_PER_JSON_BYTE);
    let mut encoder = Encoder {
        types,
        path: Path::default(),
        out: Vec::new(),
        steps_left,
    };
    match encoder.any(root, &value, Source::User) {
        Ok(()) => Ok(encoder.out),
        Err(reason) => Err(DataError(encoder.path.locate(&reason))),
    }
}

/// A default never wraps a union's value, and has the underlying value of a logical type.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Source {
    User,
    Default,
}

type Encoded = Result<(), String>;

struct Encoder<'a> {
    types: &'a Types,
    /// The path to the current value. After an error, it leads to the faulty value.
    path: Path<'a>,
    out: Vec<u8>,
    steps_left: usize,
}

impl<'a> Encoder<'a> {
    fn any(&mut self, id: TypeId, value: &'a Value, source: Source) -> Encoded {
        if self.path.depth() > MAX_DEPTH {
            return Err(too_deep());
        }
        self.spend(
            1 + value
                .as_str()
                .or(value.as_number().map(|number| number.as_str()))
                .map_or(0, str::len),
        )?;
        let encoded = &self.types[id];
        match (&encoded.kind, value) {
            (Kind::Union(union), _) => self.union(&encoded.kind, union, value, source),
            (Kind::Record(_, record), Value::Object(object)) => self.record(record, object, source),
            (Kind::Array(items), Value::Array(values)) => self.array(*items, values, source),
            (Kind::Map(values), Value::Object(object)) => self.map(*values, object, source),
            (kind, _) => self.scalar(kind, encoded.logical.filter(|_| source == Source::User), value),
        }
    }

    fn record(&mut self, record: &'a Record, object: &'a Object, source: Source) -> Encoded {
        if source == Source::User
            && let Some((unknown, _)) = object.iter().find(|(name, _)| record.field(name).is_none())
        {
            self.spend(object.len().min(record.fields.len()))?;
            self.path.push(unknown);
            return Err("the schema has no such field".to_owned());
        }
        self.spend(object.len())?;
        for field in &record.fields {
            self.path.push(&field.name);
            match (object.get(&field.name), &field.default) {
                (Some(value), _) => self.any(field.type_id, value, source)?,
                (None, Some(default)) if source == Source::Default => {
                    self.any(field.type_id, default, source)?
                }
                (None, Some(default)) => self
                    .any(field.type_id, default, Source::Default)
                    .map_err(|why| format!("the field is missing, and its default is unusable: {why}"))?,
                (None, None) => return Err("the field is missing and has no default".to_owned()),
            }
            self.path.pop();
        }
        Ok(())
    }

    fn array(&mut self, items: TypeId, values: &'a [Value], source: Source) -> Encoded {
        self.long(values.len() as i64);
        for (index, value) in values.iter().enumerate() {
            self.path.push_index(index);
            self.any(items, value, source)?;
            self.path.pop();
        }
        self.out.extend((!values.is_empty()).then_some(0));
        Ok(())
    }

    fn map(&mut self, values: TypeId, object: &'a Object, source: Source) -> Encoded {
        self.long(object.len() as i64);
        for (key, value) in object.iter() {
            self.spend(key.len())?;
            self.sized(key.as_bytes());
            self.path.push(key);
            self.any(values, value, source)?;
            self.path.pop();
        }
        self.out.extend((!object.is_empty()).then_some(0));
        Ok(())
    }

    fn spend(&mut self, steps: usize) -> Encoded {
        self.steps_left = self.steps_left.saturating_sub(steps);
        if self.steps_left == 0 {
            return Err("the value has too many defaults or possible union branches to encode".to_owned());
        }
        Ok(())
    }
}
