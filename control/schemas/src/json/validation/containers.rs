//! Validates objects and arrays.

use std::collections::BTreeSet;

use super::validator::{Outcome, Validator, check_count, fail};
use crate::json::budget::steps_for;
use crate::json::graph::{Additional, ArrayRules, Counts, ObjectRules};
use crate::json::place::quoted;
use crate::value::{Object, Value};

impl Validator<'_> {
    pub fn object(&mut self, rules: &ObjectRules, value: &Value, object: &Object) -> Outcome {
        check_count(object.len(), rules.count, "properties")?;
        self.required(&rules.required, object)?;
        for (name, member) in object.iter() {
            self.property(rules, name, member)
                .map_err(|failure| failure.inside(name))?;
            if let Some(names) = rules.dependent_names.get(name) {
                self.required(names, object)?;
            }
            if let Some(&schema) = rules.dependent_schemas.get(name) {
                self.check(schema, value)?;
            }
        }
        self.unevaluated(&rules.rest, value)
    }

    pub fn array(&mut self, rules: &ArrayRules, value: &Value, items: &[Value]) -> Outcome {
        check_count(items.len(), rules.count, "items")?;
        self.spend(items.len())?;
        for (position, item) in items.iter().enumerate() {
            let outcome = match rules.all_items.or(rules.tuple.get(position).copied()) {
                Some(schema) => self.check(schema, item),
                None if rules.additional_applies => self.additional(rules.rest.additional, item, "item"),
                None => Ok(()),
            };
            outcome.map_err(|failure| failure.inside(&position.to_string()))?;
        }
        if rules.unique {
            self.unique(items)?;
        }
        if let Some(schema) = rules.contains {
            let count = items
                .iter()
                .filter(|item| self.check(schema, item).is_ok())
                .count();
            let limits = Counts {
                min: rules.contains_count.min.or(Some(1)),
                ..rules.contains_count
            };
            check_count(count, limits, "items that fit \"contains\"")?;
        }
        self.unevaluated(&rules.rest, value)
    }

    fn required(&mut self, names: &BTreeSet<String>, object: &Object) -> Outcome {
        for name in names {
            self.spend(steps_for(name))?;
            if object.get(name).is_none() {
                return fail(format!("the required property {} is missing", quoted(name)));
            }
        }
        Ok(())
    }

    fn property(&mut self, rules: &ObjectRules, name: &str, member: &Value) -> Outcome {
        self.spend(steps_for(name) + rules.patterns.len())?;
        if rules
            .names
            .is_some_and(|schema| self.check(schema, &Value::String(name.to_owned())).is_err())
        {
            return fail("the name does not fit \"propertyNames\"".to_owned());
        }
        let mut listed = false;
        if let Some(&schema) = rules.properties.get(name) {
            listed = true;
            self.check(schema, member)?;
        }
        for (pattern, schema) in &rules.patterns {
            let found = self.patterns.find(pattern, name, &mut self.budget);
            // A pattern that is not supported may match, so the property is not rejected as additional.
            listed |= found != Some(false);
            if found == Some(true) {
                self.check(*schema, member)?;
            }
        }
        if listed {
            Ok(())
        } else {
            self.additional(rules.rest.additional, member, "property")
        }
    }

    fn additional(&mut self, additional: Additional, value: &Value, noun: &str) -> Outcome {
        match additional {
            Additional::Absent | Additional::Allowed => Ok(()),
            Additional::Forbidden => fail(format!(
                "the schema does not have this {noun}, and allows no others"
            )),
            Additional::Schema(schema) => self.check(schema, value),
        }
    }

    fn unique(&mut self, items: &[Value]) -> Outcome {
        let mut seen = BTreeSet::new();
        for (position, item) in items.iter().enumerate() {
            if !seen.insert(self.canonical(item)?) {
                return fail(format!(
                    "item {position} repeats an earlier item, but the items must be unique"
                ));
            }
        }
        Ok(())
    }
}
