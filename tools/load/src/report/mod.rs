//! `ringlog bench report`: one HTML page, without scripts or other files, that shows the results of runs side by side.

mod axis;
mod chart;
mod curves;
mod page;
mod results;
mod settings;
mod table;

use std::path::{Path, PathBuf};

use clap::Args;
use cli::{CliError, output};
use serde_json::Value;

use crate::input;

/// style.css has a colour for each.
const RUNS_MAX: usize = 6;
/// The result of a day with ten intervals a second is smaller.
const RESULT_BYTES_MAX: u64 = 256 << 20;

#[derive(Debug, Args)]
pub struct Report {
    /// Up to six files with the output of `ringlog bench run --json`, or of `produce`, `consume`, `latency` or `transactions`.
    /// The ratios are to the first.
    #[arg(value_name = "RESULT", required = true, num_args = 1..=RUNS_MAX)]
    results: Vec<PathBuf>,
    /// Write the page to this file instead of standard output.
    #[arg(long, short = 'o', value_name = "FILE")]
    output: Option<PathBuf>,
}

struct Measured {
    name: String,
    json: Value,
}

impl Report {
    pub fn run(self) -> Result<(), CliError> {
        let runs: Vec<_> = self
            .results
            .iter()
            .map(|path| read(path))
            .collect::<Result<_, _>>()?;
        let page = page::draw(&runs).into_string();
        match self.output {
            Some(path) => std::fs::write(&path, page).map_err(|source| CliError::Write { path, source }),
            None => {
                output::export(&page);
                Ok(())
            }
        }
    }
}

/// The file may also have the lines of standard error.
fn read(path: &Path) -> Result<Measured, CliError> {
    let text = input::read_text(path, RESULT_BYTES_MAX)?;
    let mut candidates = std::iter::once(text.as_str())
        .chain(text.lines())
        .flat_map(serde_json::from_str::<Value>);
    let json = candidates.find(|json| json["series"].is_array() && json["settings"].is_object());
    let why = "it is no result of `ringlog bench --json` with a series";
    Ok(Measured {
        name: path.with_extension("").display().to_string(),
        json: json.ok_or_else(|| CliError::Usage(format!("{}: {why}", path.display())))?,
    })
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}
