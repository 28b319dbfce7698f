//! Lines, indentation and options of a printed schema, as Confluent lays them out.

use super::limits::MAX_TEXT_BYTES;
use super::settings::{Literal, Setting};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Style {
    /// Declarations keep their order, and names are short.
    Stored,
    /// Declarations are sorted where their order means nothing, and names are qualified.
    Normalized,
}

pub(super) struct Layout {
    text: String,
    style: Style,
    pub depth: usize,
}

impl Layout {
    pub(super) fn new(style: Style) -> Self {
        Self {
            text: String::new(),
            style,
            depth: 0,
        }
    }

    /// Only the last character may be a line break. Empty lines are indented, too.
    pub(super) fn write(&mut self, piece: &str) {
        if self.text.len() > MAX_TEXT_BYTES {
            return;
        }
        if self.text.ends_with('\n') {
            self.text.extend(std::iter::repeat_n("  ", self.depth));
        }
        self.text.push_str(piece);
    }

    pub(super) fn finish(self) -> Result<String, String> {
        if self.text.len() > MAX_TEXT_BYTES {
            return Err(format!(
                "the schema has more than {MAX_TEXT_BYTES} bytes when it is printed"
            ));
        }
        Ok(self.text)
    }

    /// One statement `option a = 1;` for each setting.
    pub(super) fn option_statements(&mut self, settings: &[Setting]) {
        for (name, value) in self.ordered(settings) {
            self.write(&format!("option {name} = "));
            self.literal(value);
            self.write(";\n");
        }
    }

    /// The end of a field, of an enum's value or of a range: ` [a = 1];`.
    pub(super) fn end_with_options(&mut self, settings: &[Setting]) {
        let items = self.labelled(settings, " = ");
        match &items[..] {
            [] => {}
            [(label, value)] => {
                self.write(&format!(" [{label}"));
                self.literal(value);
                self.write("]");
            }
            _ => self.lines(" [\n", &items, "]"),
        }
        self.write(";\n");
    }

    fn literal(&mut self, literal: &Literal) {
        match literal {
            Literal::Atom(atom) => self.write(atom),
            Literal::Message(settings) => self.lines("{\n", &self.labelled(settings, ": "), "}"),
            Literal::List(list) => match (&list[..], self.style) {
                ([only], Style::Normalized) => self.literal(only),
                _ => self.lines(
                    "[\n",
                    &list.iter().map(|item| (String::new(), item)).collect::<Vec<_>>(),
                    "]",
                ),
            },
        }
    }

    fn lines(&mut self, open: &str, items: &[(String, &Literal)], close: &str) {
        self.write(open);
        self.depth += 1;
        for (index, (label, value)) in items.iter().enumerate() {
            if !label.is_empty() {
                self.write(label);
            }
            self.literal(value);
            self.write(if index + 1 < items.len() { ",\n" } else { "\n" });
        }
        self.depth -= 1;
        self.write(close);
    }

    fn labelled<'a>(&self, settings: &'a [Setting], separator: &str) -> Vec<(String, &'a Literal)> {
        self.ordered(settings)
            .into_iter()
            .map(|(name, value)| (format!("{name}{separator}"), value))
            .collect()
    }

    fn ordered<'a>(&self, settings: &'a [Setting]) -> Vec<&'a Setting> {
        let mut ordered: Vec<_> = settings.iter().collect();
        if self.style == Style::Normalized {
            ordered.sort_by_cached_key(|(name, _)| name.replace(['(', ')'], ""));
        }
        ordered
    }
}
