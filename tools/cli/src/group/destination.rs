//! The flags of `ringlog group reset-offsets` that say where the offsets go.

use std::path::PathBuf;

use clap::Args;
use client::Offsets;
use operations::Parsed;
use operations::group::offsets_file::OffsetsFile;
use operations::group::parse_offsets;

use crate::CliError;
use crate::arguments::{parse_offset, parse_time};
use crate::output::time;
use crate::request::request;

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
    #[arg(long, value_name = "OFFSET", value_parser = parse_offset)]
    to_offset: Option<i64>,
    /// To the first record at or after a past time (ISO 8601, in UTC without a zone; ms since the epoch; or -1h for an hour ago).
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = Parsed::by(parse_time))]
    to_datetime: Option<Parsed<i64>>,
    /// To the first record of the last days, hours, minutes and seconds (ISO 8601, e.g. P1DT6H or PT30M).
    #[arg(long, value_name = "DURATION", value_parser = Parsed::by(parse_duration))]
    by_duration: Option<Parsed<i64>>,
    /// Forward by a number of records, or back if it is negative. Transaction markers and gaps do not count.
    #[arg(long, value_name = "RECORDS", allow_hyphen_values = true)]
    shift_by: Option<i64>,
    /// Keep committed offsets within the partition. Partitions without one get their end.
    #[arg(long)]
    to_current: bool,
    /// To the offsets in a CSV file from --export, or from Kafka's tool.
    #[arg(long, value_name = "FILE", conflicts_with = "topics")]
    from_file: Option<PathBuf>,
    /// To these offsets, like orders:0=120,1=98; can be repeated for other topics.
    #[arg(long, value_name = "TOPIC:PARTITION=OFFSET,..", value_parser = Parsed::by(parse_offsets), conflicts_with_all = ["topics", "all"])]
    to_offsets: Vec<Parsed<Offsets>>,
}

fn parse_duration(text: &str) -> Result<i64, String> {
    time::parse_duration(text).ok_or_else(|| "expected a duration like P1DT6H or PT30M".to_owned())
}

request!(Destination => group::Destination {
    to_earliest, to_latest, to_offset, to_datetime, by_duration, shift_by, to_current, to_offsets,
    from_file: None,
});

impl Destination {
    /// The content of `--from-file`.
    pub fn read_file(&self) -> Result<Option<Parsed<OffsetsFile>>, CliError> {
        let Some(path) = &self.from_file else {
            return Ok(None);
        };
        let bytes = std::fs::read(path).map_err(|source| CliError::File {
            path: path.to_owned(),
            source,
        })?;
        let content = config::decode_text(&bytes).map_err(|error| error.to_string());
        let (file, text) = (
            content.and_then(|content| OffsetsFile::parse(&content)),
            path.display().to_string(),
        );
        let value = file.map_err(|error| CliError::Usage(format!("{text}: {error}")))?;
        Ok(Some(Parsed { text, value }))
    }
}
