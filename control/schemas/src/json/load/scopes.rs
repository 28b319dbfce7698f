//! The dynamic scopes in which `$dynamicRef` and `$recursiveRef` find their targets.
//!
//! A target depends on the resources through which a record has reached the reference. The loader makes a node for each schema
//! and scope, so the graph has only plain references.

use std::collections::BTreeMap;

use crate::json::budget::{Budget, steps_for};

/// The memory of one name in one scope, in the steps of a node.
const STEPS_PER_NAME: usize = 10;

/// The default is the scope without any anchor.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ScopeId(usize);

/// The outermost resource that has each dynamic anchor.
type Scope<'a> = BTreeMap<&'a str, usize>;

pub(super) struct Scopes<'a> {
    all: Vec<Scope<'a>>,
    ids: BTreeMap<Scope<'a>, ScopeId>,
}

impl<'a> Scopes<'a> {
    pub fn new() -> Self {
        Scopes {
            all: vec![Scope::new()],
            ids: BTreeMap::new(),
        }
    }

    /// The scope inside a resource that has these dynamic anchors.
    pub fn enter(
        &mut self,
        outer: ScopeId,
        resource: usize,
        anchors: &[&'a str],
        budget: &mut Budget,
    ) -> ScopeId {
        let known = &self.all[outer.0];
        if anchors.is_empty()
            || !budget.spend(anchors.iter().map(|name| steps_for(name)).sum())
            || anchors.iter().all(|name| known.contains_key(name))
        {
            return outer;
        }
        let mut scope = known.clone();
        for name in anchors {
            scope.entry(name).or_insert(resource);
        }
        budget.spend(scope.keys().map(|name| STEPS_PER_NAME * steps_for(name)).sum());
        *self.ids.entry(scope).or_insert_with_key(|scope| {
            self.all.push(scope.clone());
            ScopeId(self.all.len() - 1)
        })
    }

    pub fn outermost(&self, scope: ScopeId, anchor: &str) -> Option<usize> {
        self.all[scope.0].get(anchor).copied()
    }
}
