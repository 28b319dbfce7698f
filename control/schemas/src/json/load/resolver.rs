//! Finds the target of a `$ref` in the schema and its registered references, and nowhere else.

use std::collections::{BTreeMap, BTreeSet};

use super::draft::Draft;
use super::uri;
use crate::json::budget::{Budget, steps_for};
use crate::json::place::{quoted, step};
use crate::value::Value;

/// Identifies a value inside the documents. Maps with this key are only looked up, never iterated.
pub(super) type Address = *const Value;

pub(super) const REFERENCE_KEYWORDS: [&str; 3] = ["$ref", "$dynamicRef", "$recursiveRef"];

/// `"$recursiveAnchor":true` works as a dynamic anchor with this name, which no valid anchor has.
const RECURSIVE_ANCHOR: &str = "#";

pub(super) struct Resolver<'a> {
    root: &'a Value,
    referenced: &'a [(&'a str, Value)],
    /// Each document, and each schema with an `$id` of its own.
    resources: Vec<Resource<'a>>,
    by_uri: BTreeMap<String, usize>,
    anchors: BTreeMap<(usize, &'a str), &'a Value>,
    /// The resource around each schema that has a reference or begins a resource.
    surrounding: BTreeMap<Address, usize>,
    /// The dynamic anchors of each resource that has any.
    dynamic_anchors: BTreeMap<usize, Vec<&'a str>>,
    /// The anchors that dynamic references name. No other anchor may make a new scope, with its copies of nodes.
    dynamic_names: BTreeSet<&'a str>,
}

struct Resource<'a> {
    uri: String,
    schema: &'a Value,
    document: &'a Value,
    draft: Draft,
}

impl<'a> Resolver<'a> {
    pub fn new(
        root: &'a Value,
        draft: Draft,
        referenced: &'a [(&'a str, Value)],
        budget: &mut Budget,
    ) -> Self {
        let (by_uri, anchors, surrounding, dynamic_anchors, dynamic_names) = Default::default();
        let mut resolver = Resolver {
            root,
            referenced,
            resources: Vec::new(),
            by_uri,
            anchors,
            surrounding,
            dynamic_anchors,
            dynamic_names,
        };
        let base = uri::split(
            root.get(draft.id_keyword())
                .and_then(Value::as_str)
                .unwrap_or_default(),
        )
        .0;
        resolver.add(
            Resource {
                uri: String::new(),
                schema: root,
                document: root,
                draft,
            },
            budget,
        );
        // The names come before all ids: a name wins against an id that is spelled the same.
        for (name, document) in referenced {
            let name = uri::split(name).0;
            let draft = Draft::of(document).unwrap_or(draft);
            let resource = Resource {
                uri: uri::resolve(base, name),
                schema: document,
                document,
                draft,
            };
            let position = resolver.add(resource, budget);
            resolver.by_uri.entry(uri::resolve("", name)).or_insert(position);
            if budget.is_spent() {
                return resolver;
            }
        }
        for position in 0..resolver.resources.len() {
            resolver.index(resolver.resources[position].schema, position, budget);
        }
        for anchors in resolver.dynamic_anchors.values_mut() {
            anchors.retain(|name| resolver.dynamic_names.contains(name));
        }
        resolver
    }

    /// The schema that `reference`, a keyword of `schema`, names; or the reason why there is none.
    pub fn target(
        &self,
        schema: &Value,
        reference: &str,
        budget: &mut Budget,
    ) -> Result<(&'a Value, Draft), String> {
        let (name, fragment) = uri::split(reference);
        let mut position = self.surrounding.get(&Address::from(schema)).copied().unwrap_or(0);
        if !name.is_empty() {
            let base = &self.resources[position].uri;
            budget.spend(base.len());
            let found = [base, ""]
                .into_iter()
                .find_map(|base| self.by_uri.get(&uri::resolve(base, name)));
            position = match (found, Draft::from_url(name)) {
                (Some(&found), _) => found,
                // A meta-schema counts as "any value". Its rules never change, so no verdict depends on them.
                (None, Some(draft)) => return Ok((&Value::Bool(true), draft)),
                (None, None) => {
                    return Err(format!(
                        "{} is not among the schema's references, and URLs and files are never opened; \
                         register it under a subject and add a reference with this name",
                        quoted(name)
                    ));
                }
            };
        }
        let Resource {
            schema,
            document,
            draft,
            ..
        } = self.resources[position];
        let fragment = uri::percent_decode(fragment);
        let target = if fragment.is_empty() || fragment.starts_with('/') {
            // Generators put an `$id` on inner schemas and still point from the top of the document.
            follow(schema, &fragment).or_else(|| follow(document, &fragment))
        } else {
            self.anchors.get(&(position, fragment.as_str())).copied()
        };
        target
            .map(|target| (target, draft))
            .ok_or_else(|| format!("{} does not exist", quoted(reference)))
    }

    /// The resource that a record enters with this schema, and its dynamic anchors.
    pub fn dynamic_anchors_around(&self, schema: &Value) -> Option<(usize, &[&'a str])> {
        let resource = *self.surrounding.get(&Address::from(schema))?;
        Some((resource, self.dynamic_anchors.get(&resource)?.as_slice()))
    }

    pub fn dynamic_target(&self, resource: usize, anchor: &'a str) -> Option<(&'a Value, Draft)> {
        Some((
            self.anchors.get(&(resource, anchor))?,
            self.resources[resource].draft,
        ))
    }

    /// The place of a value, for messages: `#/properties/id`, or `customer.json#/type`.
    pub fn place(&self, value: &Value) -> String {
        let referenced = self.referenced.iter().map(|(name, document)| (*name, document));
        let mut documents = [("", self.root)].into_iter().chain(referenced);
        let found =
            documents.find_map(|(name, document)| Some(format!("{name}#{}", pointer(document, value)?)));
        found.unwrap_or_else(|| "#".to_owned())
    }

    fn add(&mut self, resource: Resource<'a>, budget: &mut Budget) -> usize {
        // A step for each byte, because these bytes stay in memory.
        budget.spend(resource.uri.len());
        self.by_uri
            .entry(resource.uri.clone())
            .or_insert(self.resources.len());
        self.resources.push(resource);
        self.resources.len() - 1
    }

    /// Looks at every object, because a pointer can make a schema of any of them.
    fn index(&mut self, value: &'a Value, mut position: usize, budget: &mut Budget) {
        for item in value.as_array().unwrap_or_default() {
            self.index(item, position, budget);
        }
        let Some(object) = value.as_object().filter(|_| !budget.is_spent()) else {
            return;
        };
        let text = |keyword| object.get(keyword).and_then(Value::as_str);
        let Resource {
            uri: ref base,
            document,
            draft,
            ..
        } = self.resources[position];
        let (name, anchor) = uri::split(text(draft.id_keyword()).unwrap_or_default());
        if !name.is_empty() {
            budget.spend(steps_for(base));
            let resource = Resource {
                uri: uri::resolve(base, name),
                schema: value,
                document,
                draft,
            };
            if std::ptr::eq(value, document) {
                // The document's name and its id are one resource, with the same anchors.
                budget.spend(resource.uri.len());
                self.by_uri.entry(resource.uri.clone()).or_insert(position);
                self.resources[position] = resource;
            } else {
                position = self.add(resource, budget);
            }
        }
        let begins_resource = std::ptr::eq(value, self.resources[position].schema);
        let recursive = (begins_resource && is_recursive_anchor(value)).then_some(RECURSIVE_ANCHOR);
        let dynamic = [text("$dynamicAnchor"), recursive].into_iter().flatten();
        for anchor in dynamic.clone() {
            self.dynamic_anchors.entry(position).or_default().push(anchor);
        }
        self.dynamic_names
            .extend(text("$dynamicRef").map(|reference| uri::split(reference).1));
        self.dynamic_names
            .extend(text("$recursiveRef").map(|_| RECURSIVE_ANCHOR));
        for anchor in [anchor].into_iter().chain(text("$anchor")).chain(dynamic) {
            self.anchors.entry((position, anchor)).or_insert(value);
        }
        if begins_resource
            || REFERENCE_KEYWORDS
                .into_iter()
                .any(|keyword| text(keyword).is_some())
        {
            self.surrounding.insert(value, position);
        }
        for (_, member) in object.iter() {
            self.index(member, position, budget);
        }
    }
}

/// The anchor to look for in the dynamic scope. A reference is dynamic only if the schema that it names has that anchor, too.
pub(super) fn dynamic_anchor<'a>(keyword: &str, reference: &'a str, named: &Value) -> Option<&'a str> {
    let fragment = uri::split(reference).1;
    match keyword {
        "$dynamicRef" => (named.get("$dynamicAnchor")?.as_str()? == fragment).then_some(fragment),
        "$recursiveRef" => is_recursive_anchor(named).then_some(RECURSIVE_ANCHOR),
        _ => None,
    }
}

fn is_recursive_anchor(schema: &Value) -> bool {
    schema.get("$recursiveAnchor").and_then(Value::as_bool) == Some(true)
}

/// Follows a JSON pointer. As in Confluent, `#/$defs/a` also finds a member of `definitions`.
fn follow<'a>(start: &'a Value, pointer: &str) -> Option<&'a Value> {
    let walk = |start: &'a Value, pointer: &str| {
        pointer
            .split('/')
            .skip(1)
            .try_fold(start, |value, name| match value {
                Value::Array(items) => items.get(name.parse::<usize>().ok()?),
                _ => value.get(&name.replace("~1", "/").replace("~0", "~")),
            })
    };
    let in_definitions = pointer
        .strip_prefix("/$defs")
        .filter(|rest| rest.starts_with('/'));
    walk(start, pointer).or_else(|| walk(start.get("definitions")?, in_definitions?))
}

fn pointer(from: &Value, to: &Value) -> Option<String> {
    match from {
        _ if std::ptr::eq(from, to) => Some(String::new()),
        Value::Array(items) => items
            .iter()
            .enumerate()
            .find_map(|(position, item)| Some(format!("/{position}{}", pointer(item, to)?))),
        Value::Object(object) => object
            .iter()
            .find_map(|(name, member)| pointer(member, to).map(|rest| step(name) + &rest)),
        _ => None,
    }
}
