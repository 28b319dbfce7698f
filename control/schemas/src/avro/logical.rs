//! Logical types, and the text of dates, times and UUIDs.

use jiff::civil::{DateTime, Time, date};
use jiff::{SignedDuration, Timestamp};

use super::decimal::Decimal;
use super::types::Kind;
use crate::frame::SchemaKey;
use crate::value::Value;

const EPOCH: DateTime = date(1970, 1, 1).at(0, 0, 0, 0);
const MICROSECOND: i128 = 1_000;
const MILLISECOND: i128 = 1_000_000;
const SECOND: i128 = 1_000_000_000;
const DAY: i128 = 86_400 * SECOND;

#[derive(Clone, Copy)]
pub(super) enum Logical {
    Decimal(Decimal),
    Temporal(Temporal),
    /// In a string, or in a `fixed` of 16 bytes.
    Uuid,
    /// A `duration` or a `big-decimal`, which is shown as its bytes.
    Binary,
}

/// An int or long that counts units of time.
#[derive(Clone, Copy)]
pub(super) struct Temporal {
    form: Form,
    unit_ns: i128,
}

#[derive(Clone, Copy)]
enum Form {
    Date,
    Time,
    Timestamp,
    LocalTimestamp,
}

impl Logical {
    /// The logical type that a definition declares. The specification says to ignore an invalid one.
    pub fn of(definition: &Value, kind: &Kind) -> Option<Self> {
        let temporal = |form, unit_ns| Some(Self::Temporal(Temporal { form, unit_ns }));
        match (definition.get("logicalType")?.as_str()?, kind) {
            ("decimal", Kind::Bytes) => Decimal::of(definition, None).map(Self::Decimal),
            ("decimal", Kind::Fixed(_, size)) => Decimal::of(definition, Some(*size)).map(Self::Decimal),
            ("date", Kind::Int) => temporal(Form::Date, DAY),
            ("time-millis", Kind::Int) => temporal(Form::Time, MILLISECOND),
            ("time-micros", Kind::Long) => temporal(Form::Time, MICROSECOND),
            ("timestamp-millis", Kind::Long) => temporal(Form::Timestamp, MILLISECOND),
            ("timestamp-micros", Kind::Long) => temporal(Form::Timestamp, MICROSECOND),
            ("timestamp-nanos", Kind::Long) => temporal(Form::Timestamp, 1),
            ("local-timestamp-millis", Kind::Long) => temporal(Form::LocalTimestamp, MILLISECOND),
            ("local-timestamp-micros", Kind::Long) => temporal(Form::LocalTimestamp, MICROSECOND),
            ("local-timestamp-nanos", Kind::Long) => temporal(Form::LocalTimestamp, 1),
            ("uuid", Kind::String | Kind::Fixed(_, 16)) => Some(Self::Uuid),
            ("duration", Kind::Fixed(_, 12)) | ("big-decimal", Kind::Bytes) => Some(Self::Binary),
            _ => None,
        }
    }
}

impl Temporal {
    /// ISO 8601, or `None` outside the years 1 to 9999 or, for a time, outside the day.
    pub fn print(self, count: i64) -> Option<String> {
        let ns = i128::from(count) * self.unit_ns;
        let since_epoch = SignedDuration::new((ns / SECOND).try_into().ok()?, (ns % SECOND) as i32);
        let moment = EPOCH
            .checked_add(since_epoch)
            .ok()
            .filter(|moment| moment.year() >= 1)?;
        match self.form {
            Form::Date => Some(moment.date().to_string()),
            Form::Time => (0..DAY).contains(&ns).then(|| moment.time().to_string()),
            Form::Timestamp => Some(format!("{moment}Z")),
            Form::LocalTimestamp => Some(moment.to_string()),
        }
    }

    /// Parses the text that [`Self::print`] writes. `None` also if the type has no room for a part of it, such as a zone.
    pub fn parse(self, text: &str) -> Option<i64> {
        let civil = |text: &str| Some(text.parse::<DateTime>().ok()?.duration_since(EPOCH));
        let since_epoch = match self.form {
            // jiff would drop an offset or a zone, and the date before a time. It would read "1200" as noon.
            Form::Date | Form::LocalTimestamp if text.bytes().skip(10).any(|byte| b"+-[".contains(&byte)) => {
                return None;
            }
            Form::Time if text.get(2..3) != Some(":") || text.contains(['+', '-', '[']) => return None,
            Form::Date | Form::LocalTimestamp => civil(text)?,
            Form::Time => text.parse::<Time>().ok()?.duration_since(Time::midnight()),
            Form::Timestamp => match text.parse::<Timestamp>() {
                Ok(timestamp) => timestamp.as_duration(),
                // jiff's timestamps end before 9999-12-31, which databases use for "never".
                Err(_) if text.starts_with("9999-12-3") => civil(text.strip_suffix('Z')?)?,
                Err(_) => return None,
            },
        };
        let ns = since_epoch.as_nanos();
        (ns / self.unit_ns)
            .try_into()
            .ok()
            .filter(|_| ns % self.unit_ns == 0)
    }

    /// A valid text with the full precision, for messages.
    pub fn example(self) -> String {
        let ns = match self.form {
            Form::Time => 45_296_123_456_789,
            Form::Date | Form::Timestamp | Form::LocalTimestamp => 1_706_704_496_123_456_789,
        };
        self.print((ns / self.unit_ns) as i64).unwrap_or_default()
    }
}

/// The counts and lengths in a [`Logical::Binary`] are small numbers, and so control characters. "12.5" and "P1Y2M3DT4H5M" have none.
pub(super) fn resembles_text(bytes: &[u8]) -> bool {
    !bytes.iter().any(|byte| char::from(*byte).is_control())
}

pub(super) fn print_uuid(bytes: &[u8]) -> Option<String> {
    Some(SchemaKey::Guid(bytes.try_into().ok()?).to_string())
}

pub(super) fn parse_uuid(text: &str) -> Option<Vec<u8>> {
    if text.len() != 36 {
        return None;
    }
    let bytes = u128::from_str_radix(&text.replace('-', ""), 16)
        .ok()?
        .to_be_bytes();
    print_uuid(&bytes)?
        .eq_ignore_ascii_case(text)
        .then(|| bytes.to_vec())
}
