//! Kafka's text format of UUIDs.

use std::fmt;

use uuid::Uuid;

use crate::{DirectoryId, base64};

/// A UUID as Kafka writes it: 22 characters of URL-safe base64 without padding.
///
/// ```
/// use types::UuidText;
/// let id = UuidText::parse("4L6g3nShT-eMCtK--X86sw").unwrap();
/// assert_eq!(UuidText(id).to_string(), "4L6g3nShT-eMCtK--X86sw");
/// ```
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct UuidText(pub Uuid);

/// 128 bits with 6 bits per character, rounded up.
const TEXT_CHARS: usize = 22;

impl UuidText {
    /// Parses exactly 22 characters. Returns `None` for anything else, also if the four unused bits are not zero.
    pub fn parse(text: &str) -> Option<Uuid> {
        if text.len() != TEXT_CHARS {
            return None;
        }
        Uuid::from_slice(&base64::decode_url(text)?).ok()
    }

    /// A new id for a cluster, topic, directory or process. Only ids that Kafka could create too.
    pub fn new_id(random: &mut dyn FnMut() -> u64) -> Uuid {
        loop {
            let bits = u128::from(random()) << 64 | u128::from(random());
            if let Some(id) = UuidText::from_random(bits) {
                return id;
            }
        }
    }

    /// Makes a version 4 UUID from 128 random bits. Returns `None` for ids that Kafka never creates: reserved ones, and
    /// those whose text starts with a dash, because a command line would take them for an option.
    pub fn from_random(bits: u128) -> Option<Uuid> {
        let id = uuid::Builder::from_random_bytes(bits.to_be_bytes()).into_uuid();
        let reserved = DirectoryId(id).is_reserved() || UuidText(id).to_string().starts_with('-');
        (!reserved).then_some(id)
    }
}

impl fmt::Display for UuidText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&base64::encode_url(self.0.as_bytes()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uuids_read_and_print_as_kafka_does() {
        // In another format, a cluster id would not match the one that kafka-storage wrote into meta.properties.
        assert_eq!(UuidText(Uuid::nil()).to_string(), "AAAAAAAAAAAAAAAAAAAAAA");
        assert_eq!(UuidText(Uuid::max()).to_string(), "_____________________w");
        assert_eq!(
            UuidText(Uuid::from_u128(0x8000_0000_0000_0000_0000_0000_0000_0001)).to_string(),
            "gAAAAAAAAAAAAAAAAAAAAQ"
        );
        for bits in [
            0,
            1,
            7 << 60,
            u128::MAX,
            0x0123_4567_89ab_cdef_0123_4567_89ab_cdef,
        ] {
            let id = Uuid::from_u128(bits);
            assert_eq!(UuidText::parse(&UuidText(id).to_string()), Some(id));
        }
        for bad in [
            "",
            "AAAAAAAAAAAAAAAAAAAAA",
            "AAAAAAAAAAAAAAAAAAAAA+",
            "AAAAAAAAAAAAAAAAAAAAAB",
        ] {
            assert_eq!(UuidText::parse(bad), None, "{bad}");
        }
    }

    #[test]
    fn a_random_uuid_never_looks_like_an_option() {
        // Nobody could pass `--topic-id -abc` on a command line.
        assert_eq!(UuidText::from_random(0b111110 << 122), None);
        let id = UuidText::from_random(0x5555 << 100).expect("an ordinary id");
        assert_eq!(id.get_version_num(), 4);
    }
}
