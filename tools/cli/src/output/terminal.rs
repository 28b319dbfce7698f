//! The capabilities of the terminal.

use std::io::IsTerminal;

use operations::Medium;

/// The medium of standard output. Follows <https://no-color.org>: any value but an empty one switches colours off.
pub fn medium() -> Medium {
    if !std::io::stdout().is_terminal() {
        return Medium::Pipe;
    }
    match is_dumb() || std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty()) {
        true => Medium::Terminal,
        false => Medium::ColourTerminal,
    }
}

/// Whether the terminal knows no escape sequences.
pub(super) fn is_dumb() -> bool {
    std::env::var_os("TERM").is_none_or(|name| name == "dumb")
}
