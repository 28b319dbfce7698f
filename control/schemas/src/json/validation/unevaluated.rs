//! `unevaluatedProperties` and `unevaluatedItems`: rules for the members that no subschema has looked at.

use super::validator::{Outcome, Validator, fail};
use crate::json::budget::steps_for;
use crate::json::graph::{Additional, Criterion, NodeId, Rest, Shape};
use crate::value::Value;

impl Validator<'_> {
    pub fn unevaluated(&mut self, rest: &Rest, value: &Value) -> Outcome {
        let Some(schema) = rest.unevaluated else {
            return Ok(());
        };
        let members: Vec<(Option<&str>, &Value)> = match value {
            Value::Object(object) => object.iter().map(|(name, member)| (Some(name), member)).collect(),
            _ => value
                .as_array()
                .unwrap_or_default()
                .iter()
                .map(|item| (None, item))
                .collect(),
        };
        let mut evaluated = vec![false; members.len()];
        self.mark(rest.owner, rest.owner, value, &mut evaluated)?;
        for (position, (name, member)) in members.into_iter().enumerate() {
            let outcome = match self.graph[schema].shape {
                _ if evaluated[position] => Ok(()),
                Shape::Never => {
                    fail("no part of the schema has this member, and it allows no others".to_owned())
                }
                _ => self.check(schema, member),
            };
            outcome.map_err(|failure| failure.inside(name.unwrap_or(&position.to_string())))?;
        }
        Ok(())
    }

    /// Marks the members of `value` that node `id` evaluates. The "unevaluated" keyword of `owner` does not count.
    fn mark(&mut self, id: NodeId, owner: NodeId, value: &Value, evaluated: &mut [bool]) -> Outcome {
        self.spend(evaluated.len())?;
        let covers_all = |rest: &Rest| rest.unevaluated.is_some() && rest.owner != owner;
        let mut inner = Vec::new();
        match (&self.graph[self.graph.resolve(id)].shape, value) {
            (Shape::Object(rules), Value::Object(object)) => {
                let all = covers_all(&rules.rest) || rules.rest.additional != Additional::Absent;
                for ((name, _), mark) in object.iter().zip(evaluated.iter_mut()) {
                    self.spend(steps_for(name))?;
                    let mut patterns = rules.patterns.iter();
                    *mark |= all
                        || rules.properties.contains_key(name)
                        || patterns.any(|(pattern, _)| {
                            self.patterns.find(pattern, name, &mut self.budget) != Some(false)
                        });
                    inner.extend(rules.dependent_schemas.get(name));
                }
            }
            (Shape::Array(rules), Value::Array(items)) => {
                let additional = rules.additional_applies && rules.rest.additional != Additional::Absent;
                let all = covers_all(&rules.rest) || additional || rules.all_items.is_some();
                for (position, (item, mark)) in items.iter().zip(evaluated.iter_mut()).enumerate() {
                    *mark |= all
                        || position < rules.tuple.len()
                        || rules
                            .contains
                            .is_some_and(|schema| self.check(schema, item).is_ok());
                }
            }
            (Shape::Combined(combined), _) => {
                // If a branch of `allOf` fails, the record fails anyway. The owner's own parts are such branches.
                let all = combined.criterion == Criterion::All || !combined.written;
                self.spend(combined.branches.len())?;
                inner.extend(
                    combined
                        .branches
                        .iter()
                        .filter(|&&branch| all || self.check(branch, value).is_ok()),
                );
            }
            (Shape::Conditional(rules), _) => match rules.condition {
                Some(condition) if self.check(condition, value).is_ok() => {
                    inner.extend([condition].into_iter().chain(rules.then));
                }
                Some(_) => inner.extend(rules.otherwise),
                None => {}
            },
            _ => {}
        }
        self.enter()?;
        let outcome = inner
            .into_iter()
            .try_for_each(|id| self.mark(id, owner, value, evaluated));
        self.leave();
        outcome
    }
}
