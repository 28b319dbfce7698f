//! `ringlog cluster log`.

use std::time::Duration;

use clap::{Args, value_parser};
use client::Cluster;
use net::metadata_log::LogLine;
use serde_json::json;
use types::printable;

use crate::CliError;
use crate::output::{self, time};
use crate::target::Target;

/// The pause at the end of the log.
const FOLLOW_PAUSE: Duration = Duration::from_millis(500);

#[derive(Debug, Args)]
pub struct Log {
    /// Begin at this offset, instead of the oldest record.
    #[arg(long, value_name = "OFFSET", value_parser = value_parser!(i64).range(0..))]
    from: Option<i64>,
    /// Begin so many records before the end.
    #[arg(long, value_name = "COUNT", conflicts_with = "from")]
    last: Option<u32>,
    /// Wait for further records, until Ctrl-C.
    #[arg(long, short)]
    follow: bool,
    #[command(flatten)]
    target: Target,
}

impl Log {
    pub fn run(self) -> Result<(), CliError> {
        self.target.run(async |cluster| self.show(&cluster).await)
    }

    async fn show(&self, cluster: &Cluster) -> Result<(), CliError> {
        // A busy log would never end, so the end at this moment counts.
        let end = cluster.metadata_log(i64::MAX).await?.end_offset;
        let last = self.last.map(|count| end.saturating_sub(count.into()).max(0));
        let mut next = self.from.or(last).unwrap_or(0);
        while self.follow || next < end {
            let page = match cluster.metadata_log(next).await {
                // People follow this log because the cluster is in trouble.
                Err(error) if self.follow && error.is_retriable() => {
                    output::warn(&error.to_string());
                    Default::default()
                }
                page => page?,
            };
            if next < page.start_offset {
                next = page.start_offset;
                output::note(&format!(
                    "ringlog: a snapshot has replaced the records before offset {next}"
                ));
            }
            for line in &page.lines {
                self.print(line)?;
            }
            match page.lines.last() {
                Some(line) => next = line.offset.saturating_add(1),
                None if self.follow => reactor::sleep(FOLLOW_PAUSE).await,
                None => break,
            }
        }
        Ok(())
    }

    fn print(&self, line: &LogLine) -> Result<(), CliError> {
        if self.target.json {
            return output::try_json(&json!(line).to_string());
        }
        let (time, text) = (time::format(line.timestamp), printable::line(&line.text));
        output::try_lines(&format!(
            "{}  {time}  epoch {}  {text}",
            line.offset, line.controller_epoch
        ))
    }
}
