//! Compares the rules for arrays.

use super::check::Check;
use super::rest::Content;
use crate::json::graph::{ArrayRules, Shape};

impl Check<'_, '_> {
    pub fn arrays(&mut self, reader: &ArrayRules, writer: &ArrayRules) {
        match (reader.all_items, writer.all_items) {
            (Some(read), Some(written)) => self.require(&["items"], read, written),
            (Some(_), None) => self.fail(
                &["items"],
                format_args!("only the reader has a schema for all items"),
            ),
            (None, _) => {}
        }
        for position in 0..reader.tuple.len().max(writer.tuple.len()) {
            self.item(position, reader, writer);
        }
        for keyword in self.rest(
            ["additionalItems", "unevaluatedItems"],
            &reader.rest,
            &writer.rest,
        ) {
            self.fail(
                &[keyword],
                format_args!("the reader restricts further items more than the writer"),
            );
        }
        self.counts(["minItems", "maxItems"], reader.count, writer.count);
        self.counts(
            ["minContains", "maxContains"],
            reader.contains_count,
            writer.contains_count,
        );
        if reader.unique && !writer.unique {
            self.fail(
                &["uniqueItems"],
                format_args!("the reader requires unique items, but the writer does not"),
            );
        }
    }

    fn item(&mut self, position: usize, reader: &ArrayRules, writer: &ArrayRules) {
        let path = ["items", &position.to_string()];
        let [read, written] = [(self.readers, reader), (self.writers, writer)].map(|(graph, rules)| {
            rules
                .tuple
                .get(position)
                .map_or(Content::of(graph, &rules.rest), |&id| Content::Partial(id))
        });
        match (read, written) {
            (Content::Open, _) | (_, Content::Closed) => {}
            (Content::Partial(read), Content::Partial(written)) => self.require(&path, read, written),
            (Content::Partial(read), Content::Open) if matches!(self.readers[read].shape, Shape::Any) => {}
            (Content::Closed, Content::Partial(written))
                if matches!(self.writers[written].shape, Shape::Never) => {}
            (Content::Partial(_), Content::Open) => {
                self.fail(
                    &path,
                    format_args!("the reader adds this item, but the writer allows any value there"),
                );
            }
            (Content::Closed, _) => {
                self.fail(
                    &path,
                    format_args!("the reader lacks this item of the writer, and allows no others"),
                );
            }
        }
    }
}
