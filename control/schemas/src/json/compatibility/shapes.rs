//! Compares two nodes by their shapes, and the rules for strings and numbers.

use super::check::Check;
use super::comparison::Pair;
use crate::json::graph::{NumberRules, Shape, StringRules};
use crate::json::place::{quoted, shortened};
use crate::value::Decimal;

impl Check<'_, '_> {
    pub fn shapes(&mut self) {
        let (reader, writer) = (&self.readers[self.pair.reader], &self.writers[self.pair.writer]);
        match (&reader.shape, &writer.shape) {
            (Shape::Any, _)
            | (_, Shape::Never)
            | (Shape::Null, Shape::Null)
            | (Shape::Boolean, Shape::Boolean)
            | (Shape::Conditional(_), Shape::Conditional(_)) => {}
            (Shape::String(reader), Shape::String(writer)) => self.strings(reader, writer),
            (Shape::Number(reader), Shape::Number(writer)) => self.numbers(reader, writer),
            (Shape::Object(reader), Shape::Object(writer)) => self.objects(reader, writer),
            (Shape::Array(reader), Shape::Array(writer)) => self.arrays(reader, writer),
            (Shape::Combined(reader), Shape::Combined(writer)) => self.combinations(reader, writer),
            (Shape::Enum(reader), Shape::Enum(writer)) => {
                if let Some(value) = writer.difference(reader).next().map(|value| shortened(value)) {
                    self.fail(
                        &["enum"],
                        format_args!("the reader's enum lacks the writer's value {value}"),
                    );
                }
            }
            (Shape::Const(reader), Shape::Const(writer)) => {
                if reader != writer {
                    let [reader, writer] = [reader, writer].map(|value| shortened(value));
                    self.fail(
                        &["const"],
                        format_args!("the reader expects {reader}, but the writer has {writer}"),
                    );
                }
            }
            (Shape::Not(reader), Shape::Not(writer)) => {
                if !self.pair_fits(Pair {
                    reader: *writer,
                    writer: *reader,
                    reversed: !self.pair.reversed,
                }) {
                    self.fail(
                        &["not"],
                        format_args!("the reader excludes values that the writer allows"),
                    );
                }
            }
            _ if reader.connect_bytes && writer.connect_bytes => {}
            (Shape::Combined(reader), _) => self.combined_reader(reader),
            (_, Shape::Combined(writer)) => self.combined_writer(writer),
            _ => self.fail_by_type(),
        }
    }

    pub fn fail_by_type(&mut self) {
        let reader = self.readers[self.pair.reader].shape.describe();
        let writer = self.writers[self.pair.writer].shape.describe();
        self.fail(
            &[],
            format_args!("the type differs: the reader has {reader}, but the writer has {writer}"),
        );
    }

    fn strings(&mut self, reader: &StringRules, writer: &StringRules) {
        self.counts(["minLength", "maxLength"], reader.length, writer.length);
        if reader.pattern != writer.pattern {
            let [reader, writer] = [reader, writer].map(|rules| rules.pattern.as_deref().map(quoted));
            self.limit("pattern", reader.as_ref(), writer.as_ref(), |_, _| true);
        }
    }

    fn numbers(&mut self, reader: &NumberRules, writer: &NumberRules) {
        if reader.integer && !writer.integer {
            self.fail_by_type();
        }
        let mut limit = |keyword, of: fn(&NumberRules) -> &Option<Decimal>, tighter| {
            self.limit(keyword, of(reader).as_ref(), of(writer).as_ref(), tighter);
        };
        let [above, below]: [fn(&Decimal, &Decimal) -> bool; 2] = [Decimal::gt, Decimal::lt];
        limit("minimum", |rules| &rules.minimum, above);
        limit("maximum", |rules| &rules.maximum, below);
        limit("exclusiveMinimum", |rules| &rules.exclusive_minimum, above);
        limit("exclusiveMaximum", |rules| &rules.exclusive_maximum, below);
        limit(
            "multipleOf",
            |rules| &rules.multiple_of,
            |reader, writer| !writer.is_multiple_of(reader),
        );
    }
}
