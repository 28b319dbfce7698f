//! Compares the rules for objects.

use super::check::Check;
use super::rest::Content;
use crate::json::graph::{Graph, NodeId, ObjectRules, Shape};
use crate::json::place::quoted;

impl Check<'_, '_> {
    pub fn objects(&mut self, reader: &ObjectRules, writer: &ObjectRules) {
        for (name, &read) in &reader.properties {
            let needed = reader.required.contains(name) && !self.readers[read].has_default;
            let Some(&written) = writer.properties.get(name) else {
                self.added_property(name, read, needed, writer);
                continue;
            };
            if needed && !writer.required.contains(name) {
                let reason =
                    "the reader requires this property without a default, but the writer may omit it";
                self.fail(&["required", name], format_args!("{reason}"));
            }
            self.require(&["properties", name], read, written);
        }
        for (name, &written) in &writer.properties {
            if !reader.properties.contains_key(name) {
                self.removed_property(name, written, reader);
            }
        }
        self.dependencies(reader, writer);
        for keyword in self.rest(
            ["additionalProperties", "unevaluatedProperties"],
            &reader.rest,
            &writer.rest,
        ) {
            self.fail_if_strict(
                &[keyword],
                format_args!("the reader restricts {keyword} more than the writer"),
            );
        }
        self.counts(["minProperties", "maxProperties"], reader.count, writer.count);
    }

    fn added_property(&mut self, name: &str, read: NodeId, needed: bool, writer: &ObjectRules) {
        let path = ["properties", name];
        match self.content(self.writers, writer, name) {
            Content::Open if matches!(self.readers[read].shape, Shape::Any) => {}
            _ if needed => {
                let reason =
                    "the reader requires this property without a default, but the writer does not have it";
                self.fail(&path, format_args!("{reason}"));
            }
            Content::Open => {
                let reason = "the reader adds this property to an open content model: without \
                              \"additionalProperties\": false, the writer may have used the name for any value";
                self.fail_if_strict(&path, format_args!("{reason}"));
            }
            Content::Partial(written) => self.require(&path, read, written),
            Content::Closed => {}
        }
    }

    fn removed_property(&mut self, name: &str, written: NodeId, reader: &ObjectRules) {
        let path = ["properties", name];
        match self.content(self.readers, reader, name) {
            Content::Open => {}
            Content::Partial(read) => self.require(&path, read, written),
            Content::Closed if matches!(self.writers[written].shape, Shape::Never) => {}
            Content::Closed => {
                let reason =
                    "the reader lacks this property of the writer, and its content model is not open";
                self.fail_if_strict(&path, format_args!("{reason}"));
            }
        }
    }

    /// For Confluent, an object with `patternProperties` is closed to the names that match no pattern.
    fn content(&mut self, graph: &Graph, rules: &ObjectRules, name: &str) -> Content {
        for (pattern, id) in &rules.patterns {
            match self
                .comparison
                .patterns
                .find(pattern, name, &mut self.comparison.budget)
            {
                Some(true) => return Content::Partial(*id),
                _ if self.comparison.budget.is_spent() => break,
                _ => {}
            }
        }
        match Content::of(graph, &rules.rest) {
            Content::Open if !rules.patterns.is_empty() => Content::Closed,
            content => content,
        }
    }

    fn dependencies(&mut self, reader: &ObjectRules, writer: &ObjectRules) {
        for (name, needed) in &reader.dependent_names {
            let written = writer.dependent_names.get(name);
            let missing = needed
                .iter()
                .find(|other| !written.is_some_and(|names| names.contains(*other)));
            if let Some(other) = missing.map(|other| quoted(other)) {
                let reason = format_args!("with this property, only the reader also requires {other}");
                self.fail(&["dependencies", name], reason);
            }
        }
        for (name, &read) in &reader.dependent_schemas {
            let path = ["dependencies", name];
            match writer.dependent_schemas.get(name) {
                Some(&written) => self.require(&path, read, written),
                None => self.fail(
                    &path,
                    format_args!("only the reader has a schema that depends on this property"),
                ),
            }
        }
    }
}
