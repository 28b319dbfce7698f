//! The messages of `google/protobuf/` that have a JSON form of their own.

use prost_types::{Duration, Timestamp};

use super::types::{Kind, MessageType, Types};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum WellKnown {
    Any,
    Duration,
    FieldMask,
    Timestamp,
    Value,
    /// The JSON form is that of field 1: `Struct`, `ListValue`, and wrappers such as `Int32Value`.
    Wrapper,
}

impl WellKnown {
    pub(super) fn named(full_name: &str) -> Option<Self> {
        Some(match full_name.strip_prefix("google.protobuf.")? {
            "Any" => Self::Any,
            "Duration" => Self::Duration,
            "FieldMask" => Self::FieldMask,
            "Timestamp" => Self::Timestamp,
            "Value" => Self::Value,
            "Struct" | "ListValue" | "DoubleValue" | "FloatValue" | "Int64Value" | "UInt64Value"
            | "Int32Value" | "UInt32Value" | "BoolValue" | "StringValue" | "BytesValue" => Self::Wrapper,
            _ => return None,
        })
    }

    /// The text of a `Timestamp` or `Duration`, if it is in the range that JSON allows.
    pub(super) fn print_time(self, seconds: i64, nanos: i32) -> Option<String> {
        let is_duration = DURATION_SECONDS.contains(&seconds)
            && nanos.unsigned_abs() < 1_000_000_000
            && seconds.signum() * i64::from(nanos) >= 0;
        match self {
            Self::Timestamp
                if TIMESTAMP_SECONDS.contains(&seconds) && (0..1_000_000_000).contains(&nanos) =>
            {
                Some(Timestamp { seconds, nanos }.to_string())
            }
            Self::Duration if is_duration => Some(Duration { seconds, nanos }.to_string()),
            _ => None,
        }
    }

    /// The seconds and nanoseconds of a `Timestamp` or `Duration`.
    pub(super) fn parse_time(self, text: &str) -> Option<(i64, i32)> {
        // prost-types slices the text at fixed places.
        let text = Some(text).filter(|text| text.is_ascii() && text.len() <= 40)?;
        let (seconds, nanos) = match self {
            // prost-types would take a local time for UTC.
            Self::Timestamp if !text.get(10..)?.contains(['Z', 'z', '+', '-']) => return None,
            Self::Timestamp => text
                .parse()
                .ok()
                .map(|Timestamp { seconds, nanos }| (seconds, nanos))?,
            _ => text
                .parse()
                .ok()
                .map(|Duration { seconds, nanos }| (seconds, nanos))?,
        };
        self.print_time(seconds, nanos).map(|_| (seconds, nanos))
    }
}

/// The message that the type URL of an `Any` names, if the schema, a reference or a built-in file declares it.
pub(super) fn any_type<'t>(types: &'t Types, url: &str) -> Option<&'t MessageType> {
    types.find_message(url.rsplit('/').next()?)
}

/// Whether JSON's `null` is a value of this type. For other types it means that the field is absent.
pub(super) fn holds_null(types: &Types, kind: Kind) -> bool {
    match kind {
        Kind::Enum(_) => types.type_name(kind) == "google.protobuf.NullValue",
        Kind::Message(id) => types[id].well_known == Some(WellKnown::Value),
        _ => false,
    }
}

/// The years 1 to 9999.
const TIMESTAMP_SECONDS: std::ops::RangeInclusive<i64> = -62_135_596_800..=253_402_300_799;
/// 10,000 years in each direction.
const DURATION_SECONDS: std::ops::RangeInclusive<i64> = -315_576_000_000..=315_576_000_000;
