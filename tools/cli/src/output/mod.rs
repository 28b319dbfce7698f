//! Output of the commands: tables and text for people, JSON for programs.

mod foreground;
pub mod progress;
mod standard;
mod terminal;
mod view;
mod watch;

use serde_json::Value;

pub use client::Cause;
pub use operations::{Style, Table, number, time};
pub use progress::Progress;
pub use standard::{
    end, export, fail, fail_as_json, line, lines, note, result, status, try_json, try_lines, warn,
};
pub use view::View;
pub use watch::Watch;

/// Prints a result as text, or as one line of JSON.
pub fn emit(json: bool, as_json: impl FnOnce() -> Value, as_text: impl FnOnce() -> String) {
    if json {
        return standard::json(&as_json().to_string());
    }
    let text = as_text();
    if !text.is_empty() {
        standard::lines(&text);
    }
}
