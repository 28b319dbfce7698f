//! Loads every schema that the root reaches. A queue replaces recursion, so a chain of `$ref`s may be long.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;

use super::draft::Draft;
use super::resolver::{Address, Resolver};
use super::scopes::{ScopeId, Scopes};
use crate::json::budget::Budget;
use crate::json::graph::{Graph, Node, NodeId, Shape};
use crate::value::Value;
use crate::{SchemaError, Strictness};

/// Limits the memory of a graph to about 100 MB. A dense schema of 1 MB has about 55,000 nodes.
const STEPS_PER_NODE: usize = 25;

/// A stored schema loads despite its faults: an invalid keyword is ignored, and an unknown target accepts any
/// value. Another server may have fetched that target from a URL.
pub(in crate::json) fn load(
    root: &Value,
    referenced: &[(&str, Value)],
    strictness: Strictness,
) -> Result<Graph, SchemaError> {
    if !matches!(root, Value::Object(_) | Value::Bool(_)) {
        return Err(SchemaError(format!(
            "a JSON Schema is an object or a boolean, not {}",
            root.kind()
        )));
    }
    let mut budget = Budget::new();
    let draft = Draft::of(root).unwrap_or(Draft::V7);
    let resolver = Resolver::new(root, draft, referenced, &mut budget);
    let (nodes, ids, queue, references) = Default::default();
    let mut loader = Loader {
        resolver,
        budget,
        nodes,
        ids,
        queue,
        references,
        scopes: Scopes::new(),
        scope: ScopeId::default(),
        fault: None,
    };
    loader.schema(root, draft);
    while let Some((source, scope)) = loader.queue.pop_front() {
        loader.scope = scope;
        let node = loader.node(source);
        loader.nodes[source.id.0] = node;
        if loader.budget.is_spent() {
            return Err(SchemaError(
                "the schema is too complex: it has too many subschemas or ids".to_owned(),
            ));
        }
    }
    loader.shorten_references();
    for node in &mut loader.nodes {
        node.steps = node.shape.steps();
    }
    match (loader.fault, strictness) {
        (Some(fault), Strictness::New) => Err(fault),
        _ => Ok(Graph { nodes: loader.nodes }),
    }
}

pub(super) struct Loader<'a> {
    pub resolver: Resolver<'a>,
    pub budget: Budget,
    nodes: Vec<Node>,
    ids: BTreeMap<(Address, ScopeId), NodeId>,
    queue: VecDeque<(Source<'a>, ScopeId)>,
    pub scopes: Scopes<'a>,
    /// The scope of the schema that is being loaded.
    pub scope: ScopeId,
    /// The text of the `$ref` that first named each target, for the message about a circle.
    pub references: BTreeMap<NodeId, &'a Value>,
    fault: Option<SchemaError>,
}

/// A schema in a document, and the node that it becomes.
#[derive(Clone, Copy)]
pub(super) struct Source<'a> {
    pub value: &'a Value,
    pub draft: Draft,
    pub id: NodeId,
}

impl<'a> Loader<'a> {
    /// The node of a schema. It is filled in later.
    pub fn schema(&mut self, value: &'a Value, draft: Draft) -> NodeId {
        let scope = match self.resolver.dynamic_anchors_around(value) {
            Some((resource, anchors)) => self.scopes.enter(self.scope, resource, anchors, &mut self.budget),
            None => self.scope,
        };
        let key = (Address::from(value), scope);
        if let Some(&id) = self.ids.get(&key) {
            return id;
        }
        let id = self.add(Node::default());
        self.ids.insert(key, id);
        self.queue.push_back((Source { value, draft, id }, scope));
        id
    }

    pub fn add(&mut self, node: Node) -> NodeId {
        self.budget.spend(STEPS_PER_NODE);
        self.nodes.push(node);
        NodeId(self.nodes.len() - 1)
    }

    /// Keeps the first fault. Loading goes on without the faulty keyword.
    pub fn reject(&mut self, value: &Value, reason: fmt::Arguments<'_>) {
        if self.fault.is_none() {
            self.fault = Some(SchemaError(format!("{}: {reason}", self.resolver.place(value))));
        }
    }

    /// Points every reference at the end of its chain.
    fn shorten_references(&mut self) {
        let mut seen = vec![false; self.nodes.len()];
        let mut done = seen.clone();
        for start in 0..self.nodes.len() {
            let mut chain = Vec::new();
            let mut end = NodeId(start);
            while let Shape::Reference(target) = self.nodes[end.0].shape {
                if seen[end.0] && !done[end.0] {
                    if let Some(&reference) = self.references.get(&end) {
                        self.reject(
                            reference,
                            format_args!("a circle of references never reaches a schema"),
                        );
                    }
                    self.nodes[end.0].shape = Shape::Any;
                    break;
                }
                seen[end.0] = true;
                chain.push(end);
                end = target;
            }
            for link in chain.into_iter().filter(|&link| link != end) {
                self.nodes[link.0].shape = Shape::Reference(end);
                done[link.0] = true;
            }
        }
    }
}
