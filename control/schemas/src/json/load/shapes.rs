//! Splits the keywords of one schema into shapes.

use std::collections::BTreeMap;

use super::draft::Draft;
use super::loader::{Loader, Source};
use super::resolver::{REFERENCE_KEYWORDS, dynamic_anchor};
use crate::json::budget::steps_for;
use crate::json::graph::{Combined, Conditional, Criterion, Node, NodeId, Shape};
use crate::json::place::quoted;
use crate::value::Value;

/// The keywords that give a schema rules for a type, also if `type` does not name it.
#[rustfmt::skip]
const KEYWORDS_OF_TYPES: [(&str, &[&str]); 4] = [
    ("array", &[
        "items", "prefixItems", "additionalItems", "unevaluatedItems", "minItems", "maxItems", "uniqueItems",
        "contains",
    ]),
    ("object", &[
        "properties", "required", "minProperties", "maxProperties", "patternProperties", "additionalProperties",
        "unevaluatedProperties", "propertyNames", "dependencies", "dependentRequired", "dependentSchemas",
    ]),
    ("number", &["minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"]),
    ("string", &["minLength", "maxLength", "pattern", "format"]),
];

impl<'a> Loader<'a> {
    pub fn node(&mut self, source: Source<'a>) -> Node {
        if let Value::Bool(accepts) = source.value {
            return untyped(if *accepts { Shape::Any } else { Shape::Never });
        }
        self.expect(
            source.value,
            source.value.as_object(),
            "a schema (an object or a boolean)",
        );
        for keyword in [source.draft.id_keyword(), "title", "description"] {
            self.text(source, keyword);
        }
        let mut parts = Vec::new();
        for keyword in REFERENCE_KEYWORDS {
            parts.extend(self.reference(source, keyword).map(Shape::Reference).map(untyped));
        }
        // Up to draft 7, a `$ref` replaces the keywords beside it.
        if source.draft >= Draft::V2019 || source.get("$ref").is_none() {
            parts.extend(self.shapes_without_type(source).into_iter().map(untyped));
            parts.extend(self.shapes_of_types(source));
        }
        // Confluent checks unused definitions only in the later drafts.
        if source.draft >= Draft::V2019 {
            self.named_subschemas(source, "$defs");
        }
        let node = match parts.len() {
            0 | 1 => parts.pop().unwrap_or_default(),
            _ => self.unwritten(Criterion::All, parts),
        };
        let connect_bytes = source.get("connect.type").and_then(Value::as_str) == Some("bytes");
        Node {
            has_default: source.get("default").is_some(),
            connect_bytes,
            ..node
        }
    }

    fn reference(&mut self, source: Source<'a>, keyword: &str) -> Option<NodeId> {
        let (value, text) = (source.get(keyword)?, self.text(source, keyword)?);
        match self.resolver.target(source.value, text, &mut self.budget) {
            Ok(named) => {
                let anchor = dynamic_anchor(keyword, text, named.0);
                let outermost = anchor.and_then(|anchor| {
                    self.resolver
                        .dynamic_target(self.scopes.outermost(self.scope, anchor)?, anchor)
                });
                let (target, draft) = outermost.unwrap_or(named);
                let id = self.schema(target, draft);
                self.references.entry(id).or_insert(value);
                Some(id)
            }
            Err(reason) => {
                self.reject(value, format_args!("{reason}"));
                None
            }
        }
    }

    fn shapes_without_type(&mut self, source: Source<'a>) -> Vec<Shape> {
        let mut shapes = Vec::new();
        if let Some(values) = self.list(source, "enum") {
            shapes.push(Shape::Enum(
                values.iter().map(|value| self.canonical(value)).collect(),
            ));
        }
        shapes.extend(
            source
                .get("const")
                .map(|value| Shape::Const(self.canonical(value))),
        );
        for criterion in [Criterion::All, Criterion::Any, Criterion::One] {
            let Some(values) = self.list(source, criterion.keyword()) else {
                continue;
            };
            let mut positions = BTreeMap::new();
            for (position, value) in values.iter().enumerate() {
                positions.entry(self.canonical(value)).or_insert(position);
            }
            let branches = self.subschemas(source, criterion.keyword());
            let distinct = positions.into_values().collect();
            shapes.push(Shape::Combined(Box::new(Combined {
                criterion,
                branches,
                distinct,
                written: true,
                is_flattened: source.draft >= Draft::V2019,
            })));
        }
        shapes.extend(self.subschema(source, "not").map(Shape::Not));
        let [condition, then, otherwise] =
            ["if", "then", "else"].map(|keyword| self.subschema(source, keyword));
        if condition.or(then).or(otherwise).is_some() {
            shapes.push(Shape::Conditional(Box::new(Conditional {
                condition,
                then,
                otherwise,
            })));
        }
        shapes
    }

    fn shapes_of_types(&mut self, source: Source<'a>) -> Vec<Node> {
        let mut names = Vec::new();
        let mut parts = Vec::new();
        let declared = source.get("type");
        let list = declared.and_then(Value::as_array);
        for value in list.unwrap_or(declared.map(std::slice::from_ref).unwrap_or_default()) {
            let Some(name) = self.expect(value, value.as_str(), "the name of a type") else {
                continue;
            };
            if names.contains(&name) {
                continue;
            }
            if let Some(shape) = self.shape_of_type(source, name) {
                names.push(name);
                parts.push(Node {
                    shape,
                    typed: true,
                    ..Node::default()
                });
            } else {
                let known = "null, boolean, integer, number, string, array or object";
                self.reject(
                    value,
                    format_args!("unknown type {}: expected {known}", quoted(name)),
                );
            }
        }
        if list.is_some() {
            parts = vec![self.unwritten(Criterion::Any, parts)];
        }
        for (name, keywords) in KEYWORDS_OF_TYPES {
            let named = names.contains(&name) || (name == "number" && names.contains(&"integer"));
            if !named && keywords.iter().any(|keyword| source.get(keyword).is_some()) {
                parts.extend(self.shape_of_type(source, name).map(untyped));
            }
        }
        parts
    }

    fn shape_of_type(&mut self, source: Source<'a>, name: &str) -> Option<Shape> {
        Some(match name {
            "null" => Shape::Null,
            "boolean" => Shape::Boolean,
            "integer" | "number" => Shape::Number(Box::new(self.number_rules(source, name))),
            "string" => Shape::String(Box::new(self.string_rules(source))),
            "array" => Shape::Array(Box::new(self.array_rules(source))),
            "object" => Shape::Object(Box::new(self.object_rules(source))),
            _ => return None,
        })
    }

    fn unwritten(&mut self, criterion: Criterion, parts: Vec<Node>) -> Node {
        let branches: Vec<NodeId> = parts.into_iter().map(|part| self.add(part)).collect();
        let distinct = (0..branches.len()).collect();
        untyped(Shape::Combined(Box::new(Combined {
            criterion,
            branches,
            distinct,
            written: false,
            is_flattened: false,
        })))
    }

    /// Nested branches are printed once for each level, so the text costs budget.
    fn canonical(&mut self, value: &Value) -> String {
        let text = value.canonical();
        self.budget.spend(4 * steps_for(&text));
        text
    }
}

fn untyped(shape: Shape) -> Node {
    Node {
        shape,
        ..Node::default()
    }
}
