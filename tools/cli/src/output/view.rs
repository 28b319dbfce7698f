//! A result with colours. It escapes each piece of text before it paints it, so a name cannot bring escape sequences along.

use operations::{Medium, Style};
use serde_json::Value;
use types::printable;

use super::{Table, standard, terminal};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct View {
    pub(super) is_json: bool,
    pub(super) medium: Medium,
    pub(super) lines: Vec<String>,
    pub(super) warnings: Vec<String>,
}

impl View {
    /// Text without a line yet.
    pub fn text() -> View {
        View {
            is_json: false,
            medium: terminal::medium(),
            lines: Vec::new(),
            warnings: Vec::new(),
        }
    }

    pub fn json(value: &Value) -> View {
        View {
            is_json: true,
            lines: vec![printable::json(&value.to_string()).into_owned()],
            ..View::text()
        }
    }

    pub fn table(table: &Table, is_json: bool) -> View {
        if is_json {
            return View::json(&table.to_json());
        }
        let mut view = View::text();
        view.lines = table.lines(view.medium);
        view
    }

    pub fn line(&mut self, pieces: &[(Style, &str)]) {
        let paint =
            |(style, text): &(Style, &str)| self.medium.paint(*style, &printable::line(text)).into_owned();
        let line = pieces.iter().map(paint).collect();
        self.lines.push(line);
    }

    /// Adds a table below the lines so far.
    pub fn add_table(&mut self, table: &Table) {
        self.lines.extend(table.lines(self.medium));
    }

    /// A number with its unit for a terminal, and exact for a pipe.
    pub fn number(&self, number: u64, with_unit: fn(u64) -> String) -> String {
        match self.medium {
            Medium::Pipe => number.to_string(),
            _ => with_unit(number),
        }
    }

    /// Adds a warning, which goes to standard error after the result.
    pub fn warn(&mut self, text: String) {
        self.warnings.push(text);
    }

    pub fn print(&self) {
        standard::print(&self.lines.join("\n"));
        self.warnings.iter().for_each(|text| standard::warn(text));
    }
}

#[cfg(test)]
impl View {
    /// The lines that `fill` adds, as a pipe gets them.
    pub fn lines_of(fill: impl FnOnce(&mut View)) -> Vec<String> {
        let mut view = View {
            medium: Medium::Pipe,
            ..View::text()
        };
        fill(&mut view);
        view.lines
    }
}
