//! The intervals of a run: a line for each on standard error, a bar on a terminal, and HdrHistogram's log.

use std::cell::{Cell, RefCell};
use std::fs::File;
use std::path::PathBuf;
use std::time::{Duration, UNIX_EPOCH};

use clap::Args;
use cli::CliError;
use cli::output::{self, number};
use hdrhistogram::Histogram;
use hdrhistogram::serialization::V2DeflateSerializer;
use hdrhistogram::serialization::interval_log::{IntervalLogWriterBuilder, Tag};
use reactor::Instant;

use crate::flags::parse_interval;
use crate::run::Run;

/// The bar's steps: a run can end by time or by records, so neither is its unit.
const STEPS: f64 = 1000.0;
/// HdrHistogram's log has its maxima in milliseconds.
const NS_PER_MS: f64 = 1e6;

#[derive(Debug, Default, Args)]
pub struct Intervals {
    /// Seconds of each line of progress and of each point of the series [default: 1; for `run`, 10]. With --json, a pipe gets the
    /// lines only if this flag is given.
    #[arg(long, value_name = "S", value_parser = parse_interval)]
    pub interval: Option<Duration>,
    /// Write the latencies of each interval after the warm-up to a file, as a log of HdrHistogram in nanoseconds.
    #[arg(long, value_name = "FILE")]
    histogram_log: Option<PathBuf>,
}

/// Which counts of a run are shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shown {
    Requests,
    Arrivals,
    Both,
}

pub struct Progress {
    shown: Shown,
    interval: Duration,
    has_lines: bool,
    /// The records after which the run ends.
    records: Option<u64>,
    bar: output::Progress,
    from: Cell<Option<Instant>>,
    log: RefCell<Option<HistogramLog>>,
}

impl Progress {
    pub fn start(
        flags: &Intervals,
        is_json: bool,
        shown: Shown,
        records: Option<u64>,
    ) -> Result<Self, CliError> {
        let log = flags
            .histogram_log
            .clone()
            .map(HistogramLog::create)
            .transpose()?;
        let bar = output::Progress::start(Some(STEPS as u64));
        bar.show(0, "starting".to_owned());
        Ok(Progress {
            shown,
            interval: flags.interval.unwrap_or(Duration::from_secs(1)),
            // Scripts read the JSON of earlier releases from both streams together.
            has_lines: !is_json || flags.interval.is_some(),
            records,
            bar,
            from: Cell::new(None),
            log: RefCell::new(log),
        })
    }

    /// Prints a line above the bar.
    pub fn note(&self, text: &str) {
        if self.has_lines || self.bar.is_in_view() {
            self.bar.note(text);
        }
    }

    /// Never ends. No interval spans the end of the warm-up.
    pub async fn follow(&self, run: &Run) {
        let (mut planned, measured_from) = (run.start(), run.tally.borrow().measured_from());
        loop {
            let from = planned;
            planned = (from + self.interval).max(reactor::now() + self.interval / 2);
            if from < measured_from && planned + self.interval / 2 > measured_from {
                planned = measured_from;
            }
            reactor::sleep_until(planned).await;
            self.close_interval(run, true);
        }
    }

    /// Gives the time after the last whole interval a point of its own. It prints no line if that time is too
    /// short for a rate.
    pub fn finish(&self, run: &Run) {
        let rest = reactor::now().saturating_since(self.from.get().unwrap_or(run.start()));
        self.close_interval(run, self.from.get().is_some() && rest >= self.interval / 2);
        self.bar.clear();
    }

    fn close_interval(&self, run: &Run, has_line: bool) {
        let (now, start) = (reactor::now(), run.start());
        let from = self.from.replace(Some(now)).unwrap_or(start);
        let tallies = match self.shown {
            Shown::Requests => vec![(&run.tally, "", None)],
            Shown::Arrivals => vec![(&run.arrivals, "", None)],
            Shown::Both => vec![
                (&run.tally, "produce ", None),
                (&run.arrivals, "consume ", Tag::new("end-to-end")),
            ],
        };
        for (tally, name, tag) in tallies {
            let is_arrivals = std::ptr::eq(tally, &run.arrivals);
            let mut tally = tally.borrow_mut();
            if let Some(log) = self.log.borrow_mut().as_mut().filter(|_| tally.is_measured(from)) {
                let since = from.saturating_since(tally.measured_from());
                log.write(tally.interval_latencies(), since, now.saturating_since(from), tag);
            }
            let point = tally.close_interval(start, from, now, is_arrivals.then(|| run.missing().backlog));
            if has_line {
                let phase = if point.is_warmup { "  warm-up" } else { "" };
                self.note(&format!(
                    "{:>7.1} s  {name}{}{phase}",
                    point.end_s,
                    point.to_text()
                ));
            }
            if tag.is_none() {
                let of_time = point.end_s / run.until().saturating_since(start).as_secs_f64();
                let of_records = self
                    .records
                    .map_or(0.0, |all| tally.all_records() as f64 / all as f64);
                let text = format!(
                    "{:.1} MB/s, {} records",
                    point.mb_per_s,
                    number::grouped(tally.all_records())
                );
                self.bar
                    .show((of_time.max(of_records).min(1.0) * STEPS) as u64, text);
            }
        }
    }

    /// Whether the log of HdrHistogram is complete.
    pub fn result(self) -> Result<(), CliError> {
        self.log.take().map_or(Ok(()), |log| log.outcome)
    }
}

struct HistogramLog {
    path: PathBuf,
    file: File,
    has_header: bool,
    outcome: Result<(), CliError>,
}

impl HistogramLog {
    fn create(path: PathBuf) -> Result<HistogramLog, CliError> {
        match File::create(&path) {
            Ok(file) => Ok(HistogramLog {
                path,
                file,
                has_header: false,
                outcome: Ok(()),
            }),
            Err(source) => Err(CliError::Write { path, source }),
        }
    }

    /// `since` counts from the end of the warm-up.
    fn write(&mut self, latencies: &Histogram<u64>, since: Duration, length: Duration, tag: Option<Tag<'_>>) {
        let (mut builder, mut serializer) = (IntervalLogWriterBuilder::new(), V2DeflateSerializer::new());
        builder.with_max_value_divisor(NS_PER_MS);
        if !std::mem::replace(&mut self.has_header, true) {
            let now = Duration::from_millis(reactor::wall_ms().max(0) as u64);
            let began = UNIX_EPOCH + now.saturating_sub(since + length);
            builder.with_start_time(began).with_base_time(began);
        }
        let written = builder
            .begin_log_with(&mut self.file, &mut serializer)
            .and_then(|mut log| {
                let written = log.write_histogram(latencies, since, length, tag);
                written.map_err(|error| std::io::Error::other(error.to_string()))
            });
        if let Err(source) = written {
            let path = self.path.clone();
            self.outcome = Err(CliError::Write { path, source });
        }
    }
}
