//! Lines, indentation and options of a printed schema.

use crate::protobuf::limits::MAX_TEXT_BYTES;
use crate::protobuf::literal::{escaped, quoted};
use crate::protobuf::tree::{Literal, Setting};

#[derive(Default)]
pub(super) struct Layout {
    text: String,
    pub depth: usize,
}

impl Layout {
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

    pub(super) fn finish(mut self) -> Result<String, String> {
        if self.text.len() > MAX_TEXT_BYTES {
            return Err(format!(
                "the schema has more than {MAX_TEXT_BYTES} bytes when it is printed"
            ));
        }
        self.text.shrink_to_fit();
        Ok(self.text)
    }

    pub(super) fn option_statement(&mut self, setting: &Setting) {
        self.write("option ");
        self.setting(setting);
        self.write(";\n");
    }

    /// The end of a field, of an enum's value or of a range: ` [a = 1];`.
    pub(super) fn end_with_options(&mut self, settings: &[Setting]) {
        if !settings.is_empty() {
            self.write(" ");
            self.short_list(settings, Self::setting);
        }
        self.write(";\n");
    }

    fn setting(&mut self, setting: &Setting) {
        match setting.is_custom {
            true => self.write(&format!("({})", setting.name)),
            false => self.write(&setting.name),
        }
        self.write(if matches!(setting.value, Literal::Member(_)) {
            "."
        } else {
            " = "
        });
        match &setting.value {
            Literal::List(items) => self.short_list(items, Self::literal),
            value => self.literal(value),
        }
    }

    fn literal(&mut self, literal: &Literal) {
        match literal {
            Literal::Word(word) => self.write(word),
            Literal::Text(text, _) => self.write(&quoted(text)),
            Literal::Bytes(bytes) | Literal::Encoded(bytes) => self.write(&format!("\"{}\"", escaped(bytes))),
            Literal::Member(setting) => self.setting(setting),
            Literal::List(items) => self.lines("[\n", items, "]", Self::literal),
            Literal::Message(entries) => self.lines("{\n", entries, "}", |layout, (key, value)| {
                layout.write(&format!("{key}: "));
                layout.literal(value);
            }),
        }
    }

    /// A list whose only item stays on the line.
    fn short_list<T>(&mut self, items: &[T], print: fn(&mut Self, &T)) {
        let [only] = items else {
            return self.lines("[\n", items, "]", print);
        };
        self.write("[");
        print(self, only);
        self.write("]");
    }

    fn lines<T>(&mut self, open: &str, items: &[T], close: &str, print: fn(&mut Self, &T)) {
        self.write(open);
        self.depth += 1;
        for (index, item) in items.iter().enumerate() {
            print(self, item);
            self.write(if index + 1 < items.len() { ",\n" } else { "\n" });
        }
        self.depth -= 1;
        self.write(close);
    }
}
