//! Output of the commands: tables and text for people, JSON for programs.

pub mod number;
pub mod progress;
mod standard;
pub mod table;
pub mod time;

use serde_json::Value;

pub use progress::Progress;
pub use standard::{end, fail, line, note, result, status, try_line};
pub use table::Table;

/// Prints a result as text, or as one line of JSON.
pub fn emit(json: bool, as_json: impl FnOnce() -> Value, as_text: impl FnOnce() -> String) {
    let text = if json { as_json().to_string() } else { as_text() };
    if !text.is_empty() {
        line(&text);
    }
}
