//! Walks a record and a graph together.

use crate::DataError;
use crate::json::budget::{Budget, steps_for};
use crate::json::graph::{Combined, Counts, Criterion, Graph, NodeId, ROOT, Shape};
use crate::json::pattern::Patterns;
use crate::json::place::{shortened, step};
use crate::value::Value;

/// Nodes on the stack. The deepest record can pass two for each of its levels, such as a list of types and an
/// object.
const MAX_DEPTH: usize = 2 * crate::value::MAX_DEPTH + 8;

pub(in crate::json) fn validate(
    graph: &Graph,
    record: &Value,
    patterns: &mut Patterns,
) -> Result<(), DataError> {
    let mut validator = Validator {
        graph,
        patterns,
        budget: Budget::new(),
        depth: 0,
        too_deep: false,
    };
    let outcome = validator.check(ROOT, record);
    // A limit decides alone: inside a `not`, the failure that it causes would count as a success.
    if validator.too_deep {
        return Err(DataError(format!(
            "cannot validate: the schema nests more than {MAX_DEPTH} levels deep here"
        )));
    }
    if validator.budget.is_spent() {
        return Err(DataError(
            "cannot validate: the record and its schema need too much work".to_owned(),
        ));
    }
    outcome.map_err(|Failure { steps, reason, .. }| {
        let path: String = steps.into_iter().rev().collect();
        DataError(if path.is_empty() {
            reason
        } else {
            format!("{path}: {reason}")
        })
    })
}

pub(super) struct Validator<'a> {
    pub graph: &'a Graph,
    pub patterns: &'a mut Patterns,
    pub budget: Budget,
    depth: usize,
    too_deep: bool,
}

pub(super) type Outcome = Result<(), Failure>;

pub(super) struct Failure {
    /// The path in the record, from the inside out.
    steps: Vec<String>,
    reason: String,
    /// The value has another type, so this branch of a union is not the one that the record meant.
    wrong_type: bool,
}

impl Failure {
    pub fn inside(mut self, name: &str) -> Failure {
        self.steps.push(step(name));
        self
    }
}

pub(super) fn fail(reason: String) -> Outcome {
    Err(Failure {
        steps: Vec::new(),
        reason,
        wrong_type: false,
    })
}

pub(super) fn check_count(count: usize, limits: Counts, noun: &str) -> Outcome {
    match limits {
        Counts { min: Some(min), .. } if (count as u64) < min => {
            fail(format!("expected at least {min} {noun}, found {count}"))
        }
        Counts { max: Some(max), .. } if count as u64 > max => {
            fail(format!("expected at most {max} {noun}, found {count}"))
        }
        _ => Ok(()),
    }
}

impl Validator<'_> {
    pub fn check(&mut self, id: NodeId, value: &Value) -> Outcome {
        self.enter()?;
        let outcome = self.check_node(self.graph.resolve(id), value);
        self.leave();
        outcome
    }

    pub fn enter(&mut self) -> Outcome {
        if self.depth == MAX_DEPTH {
            self.too_deep = true;
            self.budget.spend(usize::MAX);
        }
        self.spend(2)?;
        self.depth += 1;
        Ok(())
    }

    pub fn leave(&mut self) {
        self.depth -= 1;
    }

    pub fn spend(&mut self, steps: usize) -> Outcome {
        if self.budget.spend(steps) {
            Ok(())
        } else {
            fail(String::new())
        }
    }

    pub fn canonical(&mut self, value: &Value) -> Result<String, Failure> {
        let text = value.canonical();
        // A number can be much longer than its canonical text.
        self.spend(4 * steps_for(&value.to_string()))?;
        Ok(text)
    }

    fn check_node(&mut self, id: NodeId, value: &Value) -> Outcome {
        let node = &self.graph[id];
        match (&node.shape, value) {
            (Shape::Null, Value::Null) | (Shape::Boolean, Value::Bool(_)) => Ok(()),
            (Shape::Never, _) => fail("the schema allows no value here".to_owned()),
            (Shape::String(rules), Value::String(text)) => self.string(rules, text),
            (Shape::Number(rules), Value::Number(number)) => self.number(rules, node.steps, number),
            (Shape::Object(rules), Value::Object(object)) => self.object(rules, value, object),
            (Shape::Array(rules), Value::Array(items)) => self.array(rules, value, items),
            (Shape::Enum(_) | Shape::Const(_), _) => self.listed(&node.shape, value),
            (Shape::Combined(combined), _) => self.combined(combined, value),
            (Shape::Not(excluded), _) => match self.check(*excluded, value) {
                Ok(()) => fail("the value fits the schema in \"not\"".to_owned()),
                Err(_) => Ok(()),
            },
            (Shape::Conditional(rules), _) => {
                let Some(condition) = rules.condition else {
                    return Ok(());
                };
                let branch = if self.check(condition, value).is_ok() {
                    rules.then
                } else {
                    rules.otherwise
                };
                branch.map_or(Ok(()), |branch| self.check(branch, value))
            }
            (shape, _) if node.typed => wrong_type(shape.describe(), value),
            _ => Ok(()),
        }
    }

    fn listed(&mut self, shape: &Shape, value: &Value) -> Outcome {
        let text = self.canonical(value)?;
        match shape {
            Shape::Enum(values) if !values.contains(&text) => {
                fail(format!("{} is not a value of the enum", shortened(&text)))
            }
            Shape::Const(wanted) if *wanted != text => fail(format!(
                "expected {}, found {}",
                shortened(wanted),
                shortened(&text)
            )),
            _ => Ok(()),
        }
    }

    fn combined(&mut self, combined: &Combined, value: &Value) -> Outcome {
        let mut fitting = 0;
        let mut nearest: Option<Failure> = None;
        for &branch in &combined.branches {
            self.spend(1)?;
            match (self.check(branch, value), combined.criterion) {
                (Ok(()), Criterion::Any) => return Ok(()),
                (Ok(()), _) => fitting += 1,
                (Err(failure), Criterion::All) => return Err(failure),
                (Err(failure), _) => {
                    let progress = |failure: &Failure| (failure.steps.len(), !failure.wrong_type);
                    if nearest
                        .as_ref()
                        .is_none_or(|nearest| progress(&failure) > progress(nearest))
                    {
                        nearest = Some(failure);
                    }
                }
            }
        }
        if combined.criterion == Criterion::All || fitting == 1 {
            return Ok(());
        }
        self.no_single_branch(combined, value, fitting, nearest)
    }

    fn no_single_branch(
        &self,
        combined: &Combined,
        value: &Value,
        fitting: usize,
        nearest: Option<Failure>,
    ) -> Outcome {
        match nearest {
            _ if fitting > 1 => fail(format!(
                "the value fits {fitting} branches of oneOf, but must fit exactly one"
            )),
            Some(failure) if !failure.wrong_type || !failure.steps.is_empty() => Err(failure),
            _ if combined.written || combined.branches.is_empty() => wrong_type(
                &format!("a type that a branch of {} allows", combined.criterion.keyword()),
                value,
            ),
            _ => {
                let types = combined
                    .branches
                    .iter()
                    .map(|&branch| self.graph[branch].shape.describe());
                wrong_type(&types.collect::<Vec<_>>().join(" or "), value)
            }
        }
    }
}

fn wrong_type(wanted: &str, value: &Value) -> Outcome {
    Err(Failure {
        steps: Vec::new(),
        reason: format!("expected {wanted}, found {}", value.kind()),
        wrong_type: true,
    })
}
