//! Tables: each column is as wide as its widest cell, and numbers are right-aligned.

use std::collections::BTreeMap;
use std::fmt;

use serde_json::Value;
use types::printable;

use crate::{Medium, Style};

/// Writes a number for people, like [`number::bytes`](crate::number::bytes).
type Unit = fn(u64) -> String;

/// A table with JSON cells, so that it can be printed as text and as JSON.
#[derive(Debug, Clone)]
pub struct Table {
    columns: Vec<&'static str>,
    rows: Vec<Vec<Value>>,
    units: BTreeMap<&'static str, Unit>,
    /// The columns whose JSON key is not their name.
    keys: BTreeMap<&'static str, &'static str>,
    /// By row and column.
    styles: BTreeMap<(usize, &'static str), Style>,
}

impl Table {
    pub fn new(columns: impl Into<Vec<&'static str>>) -> Table {
        Table {
            columns: columns.into(),
            rows: Vec::new(),
            units: BTreeMap::new(),
            keys: BTreeMap::new(),
            styles: BTreeMap::new(),
        }
    }

    /// How a terminal shows the numbers of these columns. Pipes and JSON get them as they are.
    pub fn with_unit(mut self, columns: &[&'static str], unit: Unit) -> Table {
        self.units.extend(columns.iter().map(|column| (*column, unit)));
        self
    }

    /// Gives a column another key in JSON, such as one that names its unit.
    pub fn with_key(mut self, column: &'static str, key: &'static str) -> Table {
        self.keys.insert(column, key);
        self
    }

    /// Colours a cell of the last row.
    pub fn style(&mut self, column: &'static str, style: Style) {
        self.styles
            .insert((self.rows.len().saturating_sub(1), column), style);
    }

    /// One cell per column.
    pub fn row(&mut self, cells: impl Into<Vec<Value>>) {
        let mut cells = cells.into();
        cells.resize(self.columns.len(), Value::Null);
        self.rows.push(cells);
    }

    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    pub fn len(&self) -> usize {
        self.rows.len()
    }

    /// An array with an object per row. The keys are the column names.
    pub fn to_json(&self) -> Value {
        let keys: Vec<String> = self
            .columns
            .iter()
            .map(|column| key(self.keys.get(column).unwrap_or(column)))
            .collect();
        let object =
            |row: &Vec<Value>| Value::Object(keys.iter().cloned().zip(row.iter().cloned()).collect());
        Value::Array(self.rows.iter().map(object).collect())
    }

    /// The heading and the rows, with control characters escaped.
    pub fn lines(&self, medium: Medium) -> Vec<String> {
        let mut lines = vec![String::new(); self.rows.len() + 1];
        for (at, column) in self.columns.iter().copied().enumerate() {
            let unit = self.units.get(column).filter(|_| medium != Medium::Pipe);
            let cells = || self.rows.iter().map(|row| &row[at]);
            let is_number =
                cells().any(Value::is_number) && cells().all(|cell| cell.is_number() || cell.is_null());
            let mut texts = vec![(Style::Heading, column.to_owned())];
            texts.extend(cells().enumerate().map(|(row, cell)| {
                let style = self.styles.get(&(row, column)).copied().unwrap_or(Style::Plain);
                let with_unit = unit.zip(cell.as_u64()).map(|(unit, number)| unit(number));
                (style, with_unit.unwrap_or_else(|| text(cell)))
            }));
            let width = texts
                .iter()
                .map(|(_, text)| text.chars().count())
                .max()
                .unwrap_or(0);
            for (line, (style, text)) in lines.iter_mut().zip(&texts) {
                let (padding, painted) = (
                    " ".repeat(width - text.chars().count()),
                    medium.paint(*style, text),
                );
                line.extend(match is_number {
                    true => [&*padding, &*painted, "  "],
                    false => [&*painted, &*padding, "  "],
                });
            }
        }
        for line in &mut lines {
            line.truncate(line.trim_end().len());
        }
        lines
    }
}

/// `LEADER EPOCH` is `leader_epoch` in JSON, and `BYTES/S` is `bytes_per_second`.
fn key(column: &str) -> String {
    column
        .to_lowercase()
        .replace([' ', '-'], "_")
        .replace("/s", "_per_second")
}

fn text(cell: &Value) -> String {
    match cell {
        Value::Null => "-".to_owned(),
        // A line break would end the row, and escapes count for the width of the column.
        Value::String(text) => printable::name(text).into_owned(),
        Value::Array(cells) if cells.is_empty() => "-".to_owned(),
        Value::Array(cells) => cells.iter().map(text).collect::<Vec<_>>().join(","),
        other => other.to_string(),
    }
}

impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.lines(Medium::Pipe).join("\n"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn columns_align_and_json_has_the_same_rows() {
        let mut table = Table::new(["TOPIC", "END OFFSET", "ISR"]);
        table.row([json!("a-long-name"), json!(5), json!([1, 2])]);
        table.row([json!("b"), json!(12345), json!([])]);
        assert_eq!(
            table.to_string(),
            "TOPIC        END OFFSET  ISR\n\
             a-long-name           5  1,2\n\
             b                 12345  -"
        );
        let json = json!([
            {"topic": "a-long-name", "end_offset": 5, "isr": [1, 2]},
            {"topic": "b", "end_offset": 12345, "isr": []},
        ]);
        assert_eq!(table.to_json(), json);
        assert_eq!(Table::new(["A"]).to_string(), "A");
    }

    /// Breaks in production: colours shift the columns, or a script reads `1.5 kB`.
    #[test]
    fn only_a_terminal_gets_units_and_colours() {
        let mut table = Table::new(["BYTES/S", "TOPIC"]).with_unit(&["BYTES/S"], crate::number::bytes);
        table.row([json!(1500), json!("t")]);
        table.style("BYTES/S", Style::Bad);
        assert_eq!(table.lines(Medium::Pipe), ["BYTES/S  TOPIC", "   1500  t"]);
        assert_eq!(table.lines(Medium::Terminal), ["BYTES/S  TOPIC", " 1.5 kB  t"]);
        assert_eq!(
            table.lines(Medium::ColourTerminal)[1],
            " \x1b[31m1.5 kB\x1b[0m  t"
        );
        assert_eq!(table.to_json(), json!([{"bytes_per_second": 1500, "topic": "t"}]));
    }

    #[test]
    fn a_client_cannot_change_the_table() {
        let mut table = Table::new(["REASON"]);
        table.row([json!("bye\n\u{1b}[2J é")]);
        assert_eq!(table.to_string(), "REASON\nbye\\n\\u{1b}[2J é");
        assert_eq!(table.to_json(), json!([{"reason": "bye\n\u{1b}[2J é"}]));
        table.row([json!("bye ")]);
        assert_eq!(table.lines(Medium::Pipe)[2], r"bye\u{20}");
    }
}
