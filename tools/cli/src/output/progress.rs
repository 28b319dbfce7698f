//! Shows the progress of long work on one line of standard error, if that is a terminal and the job is in its foreground.

use std::io::IsTerminal;
use std::time::Duration;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressFinish, ProgressStyle};
use reactor::Instant;

use super::foreground::{Foreground, is_in_background};
use super::{number, standard};

/// The text is cut at the edge of the terminal. No colours, so `NO_COLOR` has nothing to switch off.
const WITH_TOTAL: &str = "[{bar:12}] {percent:>3}% {eta:>3} left  {wide_msg}";
const WITHOUT_TOTAL: &str = "{elapsed:>4}  {wide_msg}";
/// As often as a person can read the numbers.
const DRAWS_PER_SECOND: u8 = 4;

/// A bar and a text. The line is cleared when this is dropped.
pub struct Progress(ProgressBar);

impl Progress {
    /// `total` has the unit of [`Progress::show`]. Without it, the line has the elapsed time instead of a bar.
    pub fn start(total: Option<u64>) -> Progress {
        let template = total.map_or(WITHOUT_TOTAL, |_| WITH_TOTAL);
        let style = ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_bar());
        let target = match ProgressDrawTarget::stderr().is_hidden() {
            true => ProgressDrawTarget::hidden(),
            false => ProgressDrawTarget::term_like_with_hz(Box::new(Foreground::stderr()), DRAWS_PER_SECOND),
        };
        let bar = ProgressBar::with_draw_target(total, target);
        Progress(
            bar.with_style(style.progress_chars("=> "))
                .with_finish(ProgressFinish::AndClear),
        )
    }

    pub fn is_shown(&self) -> bool {
        !self.0.is_hidden()
    }

    /// Whether the line is on the terminal now.
    pub fn is_in_view(&self) -> bool {
        self.is_shown() && !is_in_background()
    }

    pub fn show(&self, done: u64, text: String) {
        self.0.set_position(done);
        self.0.set_message(text);
    }

    /// Adds to the work that is done, and keeps the text.
    pub fn advance(&self, more: u64) {
        self.0.inc(more);
    }

    /// Removes the line before this is dropped.
    pub fn clear(&self) {
        self.0.finish_and_clear();
    }

    /// Prints a note above the line.
    pub fn note(&self, text: &str) {
        self.0.suspend(|| standard::note(text));
    }

    /// Prints a warning above the line.
    pub fn warn(&self, text: &str) {
        self.0.suspend(|| standard::warn(text));
    }
}

/// Counts records and bytes, and shows them with their rate.
pub struct Throughput {
    progress: Option<Progress>,
    began: Instant,
    shown: Instant,
    records: u64,
    bytes: u64,
}

impl Throughput {
    /// `records` is the input or output of the records. If it is a terminal, the user sees the records
    /// themselves, and no progress is shown.
    pub fn start(records: &impl IsTerminal) -> Throughput {
        let now = reactor::now();
        Throughput {
            progress: Some(Progress::start(None)).filter(|line| line.is_shown() && !records.is_terminal()),
            began: now,
            shown: now,
            records: 0,
            bytes: 0,
        }
    }

    pub fn add(&mut self, bytes: usize) {
        self.records += 1;
        self.bytes += bytes as u64;
        // a text for each record would cost more than the record
        if let Some(progress) = &self.progress
            && reactor::now().saturating_since(self.shown)
                >= Duration::from_secs(1) / u32::from(DRAWS_PER_SECOND)
        {
            self.shown = reactor::now();
            progress.show(0, rate(self.records, self.bytes, self.began));
        }
    }

    /// Prints the final counts, if progress is shown.
    pub fn finish(mut self) {
        if self.progress.take().is_some() && !is_in_background() {
            standard::note(&rate(self.records, self.bytes, self.began));
        }
    }
}

/// `1,000 records, 2.5 MB/s`
pub fn rate(records: u64, bytes: u64, began: Instant) -> String {
    let seconds = reactor::now().saturating_since(began).as_secs_f64().max(1e-9);
    format!(
        "{}, {:.1} MB/s",
        self::records(records),
        bytes as f64 / 1e6 / seconds
    )
}

/// `1 record`, `1,000 records`
pub fn records(count: u64) -> String {
    format!(
        "{} record{}",
        number::grouped(count),
        if count == 1 { "" } else { "s" }
    )
}
