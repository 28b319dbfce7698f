//! Numbers, booleans and enums from JSON.

use crate::protobuf::types::{Kind, Types};
use crate::protobuf::well_known::holds_null;
use crate::protobuf::wire::{Raw, zigzag};
use crate::value::Value;

/// Returns `None` if the value does not fit the type. A number may stand in a string.
pub(in crate::protobuf) fn encode(types: &Types, kind: Kind, value: &Value) -> Option<Raw<'static>> {
    let text = value
        .as_str()
        .or(value.as_number().map(|number| number.as_str()))
        .unwrap_or_default();
    let signed = |value: i64| Raw::Varint(value.cast_unsigned());
    let int32 = || i32::try_from(integer(text)?).ok();
    let int64 = || i64::try_from(integer(text)?).ok();
    let uint32 = || u32::try_from(integer(text)?).ok();
    let uint64 = || u64::try_from(integer(text)?).ok();
    let is_special = matches!(text, "NaN" | "Infinity" | "-Infinity");
    Some(match kind {
        Kind::Bool => Raw::Varint(value.as_bool()?.into()),
        Kind::Enum(_) if matches!(value, Value::Null) && holds_null(types, kind) => Raw::Varint(0),
        Kind::Enum(id) => signed(types[id].number_of(text).or_else(int32)?.into()),
        Kind::Int32 => signed(int32()?.into()),
        Kind::Int64 => signed(int64()?),
        Kind::Uint32 => Raw::Varint(uint32()?.into()),
        Kind::Uint64 => Raw::Varint(uint64()?),
        Kind::Sint32 => Raw::Varint(zigzag(int32()?.into())),
        Kind::Sint64 => Raw::Varint(zigzag(int64()?)),
        Kind::Fixed32 => Raw::Fixed32(uint32()?),
        Kind::Fixed64 => Raw::Fixed64(uint64()?),
        Kind::Sfixed32 => Raw::Fixed32(int32()?.cast_unsigned()),
        Kind::Sfixed64 => Raw::Fixed64(int64()?.cast_unsigned()),
        Kind::Float => Raw::Fixed32(
            text.parse::<f32>()
                .ok()
                .filter(|value| is_special || value.is_finite())?
                .to_bits(),
        ),
        Kind::Double => Raw::Fixed64(
            text.parse::<f64>()
                .ok()
                .filter(|value| is_special || value.is_finite())?
                .to_bits(),
        ),
        Kind::String | Kind::Bytes | Kind::Message(_) => return None,
    })
}

/// `1.0` and `1e3` are integers, too, as far as an `f64` holds every integer.
fn integer(text: &str) -> Option<i128> {
    text.parse().ok().or_else(|| {
        let value = text.parse::<f64>().ok()?;
        (value.fract() == 0.0 && value.abs() < 2_f64.powi(53)).then_some(value as i128)
    })
}
