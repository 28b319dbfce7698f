//! `--watch`: shows a result again and again. A terminal is redrawn; a pipe gets one result after the other.

use std::time::Duration;

use clap::Args;
use operations::duration::parse_interval;
use operations::{Medium, Style};
use types::printable;

use super::terminal::is_dumb;
use super::{View, standard, time};
use crate::CliError;

#[derive(Debug, Clone, Copy, Args)]
pub struct Watch {
    /// Show the result again and again, until Ctrl-C.
    #[arg(long, short = 'w')]
    pub watch: bool,
    /// The time between two looks at the cluster, like 500ms or 1m.
    #[arg(long, value_name = "DURATION", default_value = "2s", value_parser = parse_interval)]
    pub interval: Duration,
}

impl Watch {
    /// Prints the result of `look` once, or with `--watch` until an error comes that will not pass.
    pub async fn run(self, mut look: impl AsyncFnMut() -> Result<View, CliError>) -> Result<(), CliError> {
        if !self.watch {
            look().await?.print();
            return Ok(());
        }
        loop {
            match look().await {
                Ok(view) => self.show(&view)?,
                // People watch a cluster because it is in trouble.
                Err(CliError::Ask(error)) if error.is_retriable() => standard::warn(&error.to_string()),
                Err(error) => return Err(error),
            }
            reactor::sleep(self.interval).await;
        }
    }

    /// Shows one of many results.
    ///
    /// # Errors
    /// Nobody reads the results any more.
    pub fn show(self, view: &View) -> Result<(), CliError> {
        let now = time::format(reactor::wall_ms());
        if let Some((height, width)) = screen(view) {
            let heading = format!("{now}, every {:?}; Ctrl-C ends", self.interval);
            standard::print(&frame(view, heading, height.into(), width.into()));
        } else if view.is_json {
            view.print();
        } else {
            standard::print(&now);
            view.print();
            standard::print("");
        }
        standard::result()
    }

    /// Whether [`Watch::show`] replaces the previous result.
    pub fn redraws(view: &View) -> bool {
        screen(view).is_some()
    }
}

/// Rows and columns of a terminal that can be redrawn.
fn screen(view: &View) -> Option<(u16, u16)> {
    if view.is_json || view.medium == Medium::Pipe || is_dumb() {
        return None;
    }
    console::Term::stdout().size_checked()
}

/// Cuts the view to the screen. A line that wraps or scrolls would push the first rows away, which matter most.
fn frame(view: &View, heading: String, height: usize, width: usize) -> String {
    let mut lines = vec![heading];
    let warnings = view
        .warnings
        .iter()
        .map(|text| format!("warning: {}", printable::line(text)));
    lines.extend(warnings.map(|text| view.medium.paint(Style::Warning, &text).into_owned()));
    lines.push(String::new());
    // The last row stays free for the cursor.
    let room = height.saturating_sub(lines.len() + 1);
    if view.lines.len() <= room {
        lines.extend_from_slice(&view.lines);
    } else {
        let shown = room.saturating_sub(1);
        lines.extend_from_slice(&view.lines[..shown]);
        lines.push(format!("... and {} more lines", view.lines.len() - shown));
    }
    // Writing over the old lines does not flicker, as clearing the screen first would. Erasing in the last column would
    // take its character away, so the lines end before it.
    let lines = lines
        .iter()
        .map(|line| console::truncate_str(line, width.saturating_sub(1), ""));
    format!("\x1b[H{}\x1b[J", lines.collect::<Vec<_>>().join("\x1b[K\n"))
}
