//! A schema as a graph of nodes. References make circles in it.
//!
//! Each node has one shape. A schema with several, such as `{"type":"string","enum":["a"]}`, is an `allOf` of
//! them, and a list of types is an `anyOf`. Confluent's verdicts follow from this way of splitting.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Index;

use super::budget::steps_for;
use crate::value::Decimal;

pub(super) struct Graph {
    pub nodes: Vec<Node>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct NodeId(pub usize);

pub(super) const ROOT: NodeId = NodeId(0);

#[derive(Default)]
pub(super) struct Node {
    pub shape: Shape,
    /// Whether `type` demands the shape. Without it, `{"minimum":1}` accepts every string.
    pub typed: bool,
    pub has_default: bool,
    /// `"connect.type":"bytes"`. Kafka Connect has written decimals both as strings and as numbers.
    pub connect_bytes: bool,
    /// The steps for reading all rules of this node once.
    pub steps: usize,
}

#[derive(Default)]
pub(super) enum Shape {
    #[default]
    Any,
    Never,
    Null,
    Boolean,
    String(Box<StringRules>),
    Number(Box<NumberRules>),
    Object(Box<ObjectRules>),
    Array(Box<ArrayRules>),
    /// Canonical texts of the values.
    Enum(BTreeSet<String>),
    Const(String),
    Not(NodeId),
    Combined(Box<Combined>),
    Conditional(Box<Conditional>),
    /// In a loaded graph, the target is never another reference.
    Reference(NodeId),
}

pub(super) struct StringRules {
    pub length: Counts,
    pub pattern: Option<String>,
}

pub(super) struct NumberRules {
    pub integer: bool,
    pub minimum: Option<Decimal>,
    pub maximum: Option<Decimal>,
    pub exclusive_minimum: Option<Decimal>,
    pub exclusive_maximum: Option<Decimal>,
    /// Draft 4 has flags that make `minimum` and `maximum` exclusive. Confluent does not compare them.
    pub minimum_excluded: bool,
    pub maximum_excluded: bool,
    pub multiple_of: Option<Decimal>,
}

pub(super) struct ObjectRules {
    pub properties: BTreeMap<String, NodeId>,
    pub required: BTreeSet<String>,
    pub patterns: Vec<(String, NodeId)>,
    pub rest: Rest,
    pub count: Counts,
    pub names: Option<NodeId>,
    pub dependent_names: BTreeMap<String, BTreeSet<String>>,
    pub dependent_schemas: BTreeMap<String, NodeId>,
}

pub(super) struct ArrayRules {
    pub all_items: Option<NodeId>,
    pub tuple: Vec<NodeId>,
    pub rest: Rest,
    /// Without a tuple, `additionalItems` has no effect on a record. Confluent still compares it.
    pub additional_applies: bool,
    pub count: Counts,
    pub unique: bool,
    pub contains: Option<NodeId>,
    pub contains_count: Counts,
}

/// The rules for the properties or items that a schema does not list.
pub(super) struct Rest {
    pub additional: Additional,
    pub unevaluated: Option<NodeId>,
    /// The whole schema in which `unevaluated` stands, with its `allOf` and `$ref`.
    pub owner: NodeId,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Additional {
    Absent,
    Allowed,
    Forbidden,
    Schema(NodeId),
}

#[derive(Clone, Copy, Default)]
pub(super) struct Counts {
    pub min: Option<u64>,
    pub max: Option<u64>,
}

pub(super) struct Combined {
    pub criterion: Criterion,
    pub branches: Vec<NodeId>,
    /// Positions in `branches` without repetitions, sorted by text: two versions list theirs in the same order.
    pub distinct: Vec<usize>,
    /// Whether the text has this keyword. Otherwise paths in messages leave the step out.
    pub written: bool,
    /// From draft 2019-09 on, Confluent merges the shapes of a branch such as `{"type":"string","enum":["a"]}` into this list.
    pub is_flattened: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Criterion {
    All,
    Any,
    One,
}

pub(super) struct Conditional {
    pub condition: Option<NodeId>,
    pub then: Option<NodeId>,
    pub otherwise: Option<NodeId>,
}

impl Graph {
    /// The node itself, or its target if it is a reference.
    pub fn resolve(&self, id: NodeId) -> NodeId {
        if let Shape::Reference(target) = self[id].shape {
            target
        } else {
            id
        }
    }
}

impl Index<NodeId> for Graph {
    type Output = Node;

    fn index(&self, id: NodeId) -> &Node {
        &self.nodes[id.0]
    }
}

impl Shape {
    /// For messages: "the reader expects ...".
    pub fn describe(&self) -> &'static str {
        match self {
            Shape::Any => "any value",
            Shape::Never => "no value",
            Shape::Null => "null",
            Shape::Boolean => "a boolean",
            Shape::String(_) => "a string",
            Shape::Number(rules) if rules.integer => "an integer",
            Shape::Number(_) => "a number",
            Shape::Object(_) => "an object",
            Shape::Array(_) => "an array",
            Shape::Enum(_) => "an enum",
            Shape::Const(_) => "a const",
            Shape::Not(_) => "a not",
            Shape::Combined(combined) => match (combined.criterion, combined.written) {
                (Criterion::All, true) => "an allOf",
                (Criterion::All, false) => "several kinds of constraint",
                (Criterion::Any, true) => "an anyOf",
                (Criterion::Any, false) => "a list of types",
                (Criterion::One, _) => "a oneOf",
            },
            Shape::Conditional(_) => "an if",
            Shape::Reference(_) => "a $ref",
        }
    }

    pub fn steps(&self) -> usize {
        let of_texts = |texts: &mut dyn Iterator<Item = &String>| texts.map(|text| steps_for(text)).sum();
        match self {
            Shape::String(rules) => of_texts(&mut rules.pattern.iter()),
            Shape::Number(rules) => {
                let NumberRules {
                    minimum,
                    maximum,
                    exclusive_minimum,
                    exclusive_maximum,
                    ..
                } = &**rules;
                let limits = [
                    minimum,
                    maximum,
                    exclusive_minimum,
                    exclusive_maximum,
                    &rules.multiple_of,
                ];
                limits
                    .into_iter()
                    .flatten()
                    .map(|limit| limit.to_string().len())
                    .sum()
            }
            Shape::Object(rules) => of_texts(
                &mut (rules.properties.keys().chain(&rules.required))
                    .chain(rules.dependent_schemas.keys().chain(rules.dependent_names.keys()))
                    .chain(rules.dependent_names.values().flatten()),
            ),
            Shape::Array(rules) => rules.tuple.len(),
            Shape::Enum(values) => of_texts(&mut values.iter()),
            Shape::Const(value) => steps_for(value),
            Shape::Combined(combined) => combined.branches.len(),
            Shape::Any | Shape::Never | Shape::Null | Shape::Boolean => 0,
            Shape::Not(_) | Shape::Conditional(_) | Shape::Reference(_) => 0,
        }
    }
}

impl Criterion {
    pub fn keyword(self) -> &'static str {
        match self {
            Criterion::All => "allOf",
            Criterion::Any => "anyOf",
            Criterion::One => "oneOf",
        }
    }
}
