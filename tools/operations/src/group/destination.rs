//! The new offsets that `ringlog group reset-offsets` asks for.

use client::Offsets;
use types::LeanCollect;

use super::new_offset::To;
use super::offsets_file::OffsetsFile;
use crate::{Parsed, request};

request! {
    /// The caller sets exactly one field.
    #[derive(Default)]
    pub struct Destination {
        to_earliest: bool => "to-earliest",
        to_latest: bool => "to-latest",
        to_offset: Option<i64> => "to-offset",
        to_datetime: Option<Parsed<i64>> => "to-datetime",
        by_duration: Option<Parsed<i64>> => "by-duration",
        shift_by: Option<i64> => "shift-by",
        to_current: bool => "to-current",
        from_file: Option<Parsed<OffsetsFile>> => "from-file",
        to_offsets: Vec<Parsed<Offsets>> => "to-offsets",
    }
}

pub fn parse_offsets(text: &str) -> Result<Offsets, String> {
    let offsets = text.split_once(':').and_then(|(topic, pairs)| {
        let offset = |pair: &str| {
            let (partition, offset) = pair.split_once('=')?;
            let offset = offset.parse().ok().filter(|offset: &i64| *offset >= 0)?;
            Some(((topic.to_owned(), partition.parse::<i32>().ok()?), offset))
        };
        pairs.split(',').map(offset).collect::<Option<Offsets>>()
    });
    offsets.ok_or_else(|| "expected TOPIC:PARTITION=OFFSET,PARTITION=OFFSET".to_owned())
}

impl Destination {
    /// The offsets of `--from-file` or `--to-offsets`.
    pub(super) fn listed(&self) -> Option<OffsetsFile> {
        let offsets: Offsets = self
            .to_offsets
            .iter()
            .flat_map(|offsets| offsets.value.clone())
            .lean_collect();
        let given = (!offsets.is_empty()).then(|| OffsetsFile::of_one_group(offsets));
        self.from_file.as_deref().cloned().or(given)
    }

    /// Not for [`Destination::listed`], which has an offset for each partition.
    pub(super) fn to(&self) -> To {
        match (
            self.to_offset,
            &self.to_datetime,
            &self.by_duration,
            self.shift_by,
        ) {
            (Some(offset), ..) => To::Offset(offset),
            (_, Some(time), ..) => To::Time(time.value),
            (_, _, Some(ms), _) => To::Time(reactor::wall_ms().saturating_sub(ms.value).max(0)),
            (.., Some(records)) => To::Shift(records),
            _ if self.to_earliest => To::Earliest,
            _ if self.to_current => To::Current,

            _ => To::Latest,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a slip in one pair moves only the other partitions.
    #[test]
    fn a_list_of_offsets_is_taken_whole_or_not_at_all() {
        let key = |partition| ("a.b".to_owned(), partition);
        assert_eq!(
            parse_offsets("a.b:0=5,2=9223372036854775807"),
            Ok([(key(0), 5), (key(2), i64::MAX)].into())
        );
        for wrong in ["", "a", "a:", "a:0", "a:0=5,", "a:0=-1", "a:0=5,x=1"] {
            assert!(parse_offsets(wrong).is_err(), "{wrong}");
        }
    }
}
