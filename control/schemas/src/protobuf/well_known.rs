//! The messages of `google/protobuf/` that have a JSON form of their own.

use prost_reflect::prost_types::{Duration, Timestamp};
use prost_reflect::{Kind, MessageDescriptor};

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
    pub(super) fn of(message: &MessageDescriptor) -> Option<Self> {
        let name = message.full_name().strip_prefix("google.protobuf.")?;
        // A user's file can declare the same name with other fields.
        let file = message.parent_file();
        Some(match (file.name().strip_prefix("google/protobuf/")?, name) {
            ("any.proto", _) => Self::Any,
            ("duration.proto", _) => Self::Duration,
            ("field_mask.proto", _) => Self::FieldMask,
            ("timestamp.proto", _) => Self::Timestamp,
            ("struct.proto", "Value") => Self::Value,
            ("struct.proto", "Struct" | "ListValue") | ("wrappers.proto", _) => Self::Wrapper,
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

/// The message that the type URL of an `Any` names, if the schema or an import declares it.
pub(super) fn any_type(any: &MessageDescriptor, url: &str) -> Option<MessageDescriptor> {
    any.parent_pool().get_message_by_name(url.rsplit('/').next()?)
}

/// Whether JSON's `null` is a value of this type. For other types it means that the field is absent.
pub(super) fn holds_null(kind: &Kind) -> bool {
    match kind {
        Kind::Enum(declared) => declared.full_name() == "google.protobuf.NullValue",
        Kind::Message(message) => WellKnown::of(message) == Some(WellKnown::Value),
        _ => false,
    }
}

/// The years 1 to 9999.
const TIMESTAMP_SECONDS: std::ops::RangeInclusive<i64> = -62_135_596_800..=253_402_300_799;
/// 10,000 years in each direction.
const DURATION_SECONDS: std::ops::RangeInclusive<i64> = -315_576_000_000..=315_576_000_000;
