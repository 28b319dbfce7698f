//! Colours for a terminal.

use std::borrow::Cow;
use std::io::IsTerminal;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Style {
    Plain,
    Heading,
    Good,
    Warning,
    Bad,
}

/// How standard output wants its text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Medium {
    /// Exact numbers, and no escape sequences.
    Pipe,
    /// Numbers with units.
    Terminal,
    ColourTerminal,
}

impl Medium {
    /// Follows <https://no-color.org>: any value but an empty one switches colours off.
    pub fn of_standard_output() -> Medium {
        if !std::io::stdout().is_terminal() {
            return Medium::Pipe;
        }
        match is_dumb() || std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty()) {
            true => Medium::Terminal,
            false => Medium::ColourTerminal,
        }
    }

    /// The control characters of `text` must be escaped already.
    pub(super) fn paint(self, style: Style, text: &str) -> Cow<'_, str> {
        let code = match style {
            _ if self != Medium::ColourTerminal => return Cow::Borrowed(text),
            Style::Plain => return Cow::Borrowed(text),
            Style::Heading => 1,
            Style::Good => 32,
            Style::Warning => 33,
            Style::Bad => 31,
        };
        Cow::Owned(format!("\x1b[{code}m{text}\x1b[0m"))
    }
}

/// Whether the terminal knows no escape sequences.
pub(super) fn is_dumb() -> bool {
    std::env::var_os("TERM").is_none_or(|name| name == "dumb")
}
