//! Colours for a terminal.

use std::borrow::Cow;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Style {
    Plain,
    Heading,
    Good,
    Warning,
    Bad,
}

/// The destination of a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Medium {
    /// Exact numbers, and no escape sequences.
    Pipe,
    /// Numbers with units.
    Terminal,
    ColourTerminal,
}

impl Medium {
    /// The control characters of `text` must be escaped already.
    pub fn paint(self, style: Style, text: &str) -> Cow<'_, str> {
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
