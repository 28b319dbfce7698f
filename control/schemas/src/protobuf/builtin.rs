//! The files that a schema may import without a reference. Serializers register none of them.

use std::sync::LazyLock;

use prost::Message as _;

use super::limits::Budget;
use super::link::link;
use super::types::Types;
use super::{descriptor, text};
use crate::Strictness;

pub(super) const META_PROTO: &str = "confluent/meta.proto";

/// The types of all built-in files.
pub(super) fn types() -> &'static Types {
    static TYPES: LazyLock<Types> = LazyLock::new(|| load().expect("the built-in files are valid"));
    &TYPES
}

/// Whether it is a built-in file of `google/protobuf/`. A reference cannot replace it: options and JSON rely on its fields.
pub(super) fn is_well_known(name: &str) -> bool {
    name.starts_with("google/protobuf/") && types().file(name).is_some()
}

fn load() -> Result<Types, String> {
    let budget = &mut Budget::for_schema(Strictness::Stored);
    let mut files = Vec::new();
    let invalid = |error: prost::DecodeError| error.to_string();
    for encoded in FileSet::decode(WELL_KNOWN).map_err(invalid)?.files {
        let FileName { name } = FileName::decode(&encoded[..]).map_err(invalid)?;
        files.push((name, descriptor::read(&encoded, budget)?));
    }
    for (path, body) in COMMON {
        let package = path
            .rsplit_once('/')
            .map_or("", |(folder, _)| folder)
            .replace('/', ".");
        let file = text::parse(&format!("syntax = 'proto3'; package {package}; {body}"), budget)?;
        files.push((path.to_owned(), file));
    }
    let files: Vec<_> = files.iter().map(|(name, file)| (name.as_str(), file)).collect();
    link(&files, None, budget)
}

/// The files of `google/protobuf/`, from `build.rs`.
const WELL_KNOWN: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/well-known.pb"));

/// A `FileDescriptorSet` whose files stay encoded.
#[derive(prost::Message)]
struct FileSet {
    #[prost(bytes = "vec", repeated, tag = "1")]
    files: Vec<Vec<u8>>,
}

/// The first field of a `FileDescriptorProto`.
#[derive(prost::Message)]
struct FileName {
    #[prost(string, tag = "1")]
    name: String,
}

/// Names, numbers and types are those of the published files. The folder gives the package.
const COMMON: [(&str, &str); 20] = [
    (
        META_PROTO,
        "import 'google/protobuf/descriptor.proto';
        message Meta {
            string doc = 1; map<string, string> params = 2; repeated string tags = 3; repeated Rule rules = 4;
        }
        message Rule { string name = 1; string doc = 2; string expr = 3; string sql = 4; }
        extend google.protobuf.FileOptions { Meta file_meta = 1088; }
        extend google.protobuf.MessageOptions { Meta message_meta = 1088; }
        extend google.protobuf.FieldOptions { Meta field_meta = 1088; }
        extend google.protobuf.EnumOptions { Meta enum_meta = 1088; }
        extend google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; }",
    ),
    (
        "confluent/type/decimal.proto",
        "message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }",
    ),
    // Confluent's Python package has also used this path.
    (
        "confluent/types/decimal.proto",
        "import public 'confluent/type/decimal.proto';",
    ),
    (
        "confluent/type/variant.proto",
        "message Variant { bytes metadata = 1; bytes value = 2; }",
    ),
    (
        "google/type/calendar_period.proto",
        "enum CalendarPeriod {
            CALENDAR_PERIOD_UNSPECIFIED = 0; DAY = 1; WEEK = 2; FORTNIGHT = 3; MONTH = 4; QUARTER = 5;
            HALF = 6; YEAR = 7;
        }",
    ),
    (
        "google/type/color.proto",
        "import 'google/protobuf/wrappers.proto';
        message Color {
            float red = 1; float green = 2; float blue = 3; google.protobuf.FloatValue alpha = 4;
        }",
    ),
    (
        "google/type/date.proto",
        "message Date { int32 year = 1; int32 month = 2; int32 day = 3; }",
    ),
    (
        "google/type/datetime.proto",
        "import 'google/protobuf/duration.proto';
        message DateTime {
            int32 year = 1; int32 month = 2; int32 day = 3;
            int32 hours = 4; int32 minutes = 5; int32 seconds = 6; int32 nanos = 7;
            oneof time_offset { google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; }
        }
        message TimeZone { string id = 1; string version = 2; }",
    ),
    (
        "google/type/dayofweek.proto",
        "enum DayOfWeek {
            DAY_OF_WEEK_UNSPECIFIED = 0; MONDAY = 1; TUESDAY = 2; WEDNESDAY = 3; THURSDAY = 4; FRIDAY = 5;
            SATURDAY = 6; SUNDAY = 7;
        }",
    ),
    (
        "google/type/decimal.proto",
        "message Decimal { string value = 1; }",
    ),
    (
        "google/type/expr.proto",
        "message Expr {
            string expression = 1; string title = 2; string description = 3; string location = 4;
        }",
    ),
    (
        "google/type/fraction.proto",
        "message Fraction { int64 numerator = 1; int64 denominator = 2; }",
    ),
    (
        "google/type/interval.proto",
        "import 'google/protobuf/timestamp.proto';
        message Interval {
            google.protobuf.Timestamp start_time = 1; google.protobuf.Timestamp end_time = 2;
        }",
    ),
    (
        "google/type/latlng.proto",
        "message LatLng { double latitude = 1; double longitude = 2; }",
    ),
    (
        "google/type/money.proto",
        "message Money { string currency_code = 1; int64 units = 2; int32 nanos = 3; }",
    ),
    (
        "google/type/month.proto",
        "enum Month {
            MONTH_UNSPECIFIED = 0; JANUARY = 1; FEBRUARY = 2; MARCH = 3; APRIL = 4; MAY = 5; JUNE = 6;
            JULY = 7; AUGUST = 8; SEPTEMBER = 9; OCTOBER = 10; NOVEMBER = 11; DECEMBER = 12;
        }",
    ),
    (
        "google/type/phone_number.proto",
        "message PhoneNumber {
            message ShortCode { string region_code = 1; string number = 2; }
            oneof kind { string e164_number = 1; ShortCode short_code = 2; }
            string extension = 3;
        }",
    ),
    (
        "google/type/postal_address.proto",
        "message PostalAddress {
            int32 revision = 1; string region_code = 2; string language_code = 3; string postal_code = 4;
            string sorting_code = 5; string administrative_area = 6; string locality = 7;
            string sublocality = 8; repeated string address_lines = 9; repeated string recipients = 10;
            string organization = 11;
        }",
    ),
    (
        "google/type/quaternion.proto",
        "message Quaternion { double x = 1; double y = 2; double z = 3; double w = 4; }",
    ),
    (
        "google/type/timeofday.proto",
        "message TimeOfDay { int32 hours = 1; int32 minutes = 2; int32 seconds = 3; int32 nanos = 4; }",
    ),
];
