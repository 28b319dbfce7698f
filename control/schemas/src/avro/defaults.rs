//! Checks that the defaults of fields fit their types.

use super::path::shown;
use super::types::{Kind, TypeId, Types};
use crate::SchemaError;
use crate::value::Value;

/// Values visited for all defaults. Unions of records inside each other would take exponential time.
const STEPS_MAX: usize = 1_000_000;

/// Checks the records from `first` on.
pub(super) fn check(types: &Types, first: TypeId) -> Result<(), SchemaError> {
    let mut steps_left = STEPS_MAX;
    for own in &types.all[first.0..] {
        let Kind::Record(named, record) = &own.kind else {
            continue;
        };
        for field in &record.fields {
            let Some(default) = &field.default else { continue };
            if fits(types, field.type_id, default, &mut steps_left) {
                continue;
            }
            let place = format!("field \"{}\" of {}", shown(&field.name), shown(&named.name.0));
            let expected = types[field.type_id].kind.describe(types);
            return Err(SchemaError(match steps_left {
                0 => format!("{place}: the default is too complex to check"),
                _ => format!(
                    "{place}: the default ({}) is not a valid {expected}",
                    default.kind()
                ),
            }));
        }
    }
    Ok(())
}

/// Like Java, it takes any string for bytes, an enum or a `fixed`. The recursion follows the JSON.
fn fits(types: &Types, id: TypeId, value: &Value, steps_left: &mut usize) -> bool {
    let kind = &types[id].kind;
    let cost = if let Kind::Record(_, record) = kind {
        1 + record.fields.len()
    } else {
        1
    };
    *steps_left = steps_left.saturating_sub(cost);
    if *steps_left == 0 {
        return false;
    }
    let mut inner = |id: TypeId, value: &Value| fits(types, id, value, steps_left);
    match (kind, value) {
        (Kind::Null, Value::Null)
        | (Kind::Boolean, Value::Bool(_))
        | (Kind::Float | Kind::Double, Value::Number(_))
        | (Kind::String | Kind::Bytes | Kind::Enum(..) | Kind::Fixed(..), Value::String(_)) => true,
        (Kind::Float | Kind::Double, Value::String(text)) => not_finite(text).is_some(),
        (Kind::Int, Value::Number(number)) => number.as_str().parse::<i32>().is_ok(),
        (Kind::Long, Value::Number(number)) => number.as_i64().is_some(),
        (Kind::Array(items), Value::Array(values)) => values.iter().all(|value| inner(*items, value)),
        (Kind::Map(values), Value::Object(object)) => object.iter().all(|(_, value)| inner(*values, value)),
        (Kind::Union(union), _) => union.branches.iter().any(|branch| inner(*branch, value)),
        (Kind::Record(_, record), Value::Object(object)) => record.fields.iter().all(|field| {
            object
                .get(&field.name)
                .map_or(field.default.is_some(), |value| inner(field.type_id, value))
        }),
        _ => false,
    }
}

/// The floats for which JSON has no number, in Java's spelling.
pub(super) fn not_finite(text: &str) -> Option<f64> {
    match text {
        "NaN" => Some(f64::NAN),
        "Infinity" => Some(f64::INFINITY),
        "-Infinity" => Some(f64::NEG_INFINITY),
        _ => None,
    }
}
