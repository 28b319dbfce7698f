//! The flags of `ringlog group reset-offsets` that say where the offsets go.

use std::path::PathBuf;

use clap::Args;
use client::Offsets;

use super::new_offset::To;
use super::offsets_file::OffsetsFile;
use crate::CliError;
use crate::output::time;
use crate::topic::parse_time;

/// Exactly one of these.
#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
pub struct Destination {
    /// To the first record of the partition.
    #[arg(long)]
    to_earliest: bool,
    /// To the end, so that the group reads only new records.
    #[arg(long)]
    to_latest: bool,
    /// To this offset.
    #[arg(long, value_name = "OFFSET", value_parser = clap::value_parser!(i64).range(0..))]
    to_offset: Option<i64>,
    /// To the first record at or after a time (ISO 8601, ms since the epoch, or -1h for an hour ago).
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = parse_time)]
    to_datetime: Option<i64>,
    /// To the first record of the last days, hours, minutes and seconds (ISO 8601, e.g. P1DT6H or PT30M).
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    by_duration: Option<i64>,
    /// Forward by a number of records, or back if it is negative.
    #[arg(long, value_name = "RECORDS", allow_hyphen_values = true)]
    shift_by: Option<i64>,
    /// Keep committed offsets within the partition. Partitions without one get their end.
    #[arg(long)]
    to_current: bool,
    /// To the offsets in a CSV file from --export, or from Kafka's tool.
    #[arg(long, value_name = "FILE", conflicts_with = "topics")]
    from_file: Option<PathBuf>,
    /// To these offsets, like orders:0=120,1=98; can be repeated for other topics.
    #[arg(long, value_name = "TOPIC:PARTITION=OFFSET,..", value_parser = parse_offsets, conflicts_with_all = ["topics", "all"])]
    to_offsets: Vec<Offsets>,
}

fn parse_duration(text: &str) -> Result<i64, String> {
    time::parse_duration(text).ok_or_else(|| "expected a duration like P1DT6H or PT30M".to_owned())
}

fn parse_offsets(text: &str) -> Result<Offsets, String> {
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
    pub fn has_file(&self) -> bool {
        self.from_file.is_some()
    }

    /// The offsets of `--from-file` or `--to-offsets`.
    pub fn listed(&self) -> Result<Option<OffsetsFile>, CliError> {
        if let Some(path) = &self.from_file {
            return OffsetsFile::read(path).map(Some);
        }
        let offsets: Offsets = self
            .to_offsets
            .iter()
            .flatten()
            .map(|(partition, offset)| (partition.clone(), *offset))
            .collect();
        Ok((!offsets.is_empty()).then(|| OffsetsFile::of_one_group(offsets)))
    }

    /// Not for [`Destination::listed`], which has an offset for each partition.
    pub fn to(&self) -> To {
        match (self.to_offset, self.to_datetime, self.by_duration, self.shift_by) {
            (Some(offset), ..) => To::Offset(offset),
            (_, Some(time), ..) => To::Time(time),
            (_, _, Some(ms), _) => To::Time(reactor::wall_ms().saturating_sub(ms).max(0)),
            (.., Some(records)) => To::Shift(records),
            _ if self.to_earliest => To::Earliest,
            _ if self.to_current => To::Current,
            // clap requires one of them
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
