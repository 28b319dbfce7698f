//! Loads the rules for strings, numbers, objects and arrays.

use std::collections::BTreeMap;

use super::draft::Draft;
use super::loader::{Loader, Source};
use crate::json::graph::{ArrayRules, Counts, NumberRules, ObjectRules, Rest, StringRules};
use crate::value::{Decimal, Value};

impl<'a> Loader<'a> {
    pub fn string_rules(&mut self, source: Source<'a>) -> StringRules {
        self.text(source, "format");
        let pattern = self.text(source, "pattern");
        if let (Some(place), Some(pattern)) = (source.get("pattern"), pattern) {
            self.check_pattern(place, pattern);
        }
        StringRules {
            length: self.counts(source, "minLength", "maxLength"),
            pattern: pattern.map(str::to_owned),
        }
    }

    pub fn number_rules(&mut self, source: Source<'a>, type_name: &str) -> NumberRules {
        let [
            (exclusive_minimum, minimum_excluded),
            (exclusive_maximum, maximum_excluded),
        ] = ["exclusiveMinimum", "exclusiveMaximum"].map(|keyword| match source.draft {
            Draft::V4 => (None, self.flag(source, keyword)),
            _ => (self.number(source, keyword), false),
        });
        let mut multiple_of = self.number(source, "multipleOf");
        if multiple_of
            .take_if(|divisor| *divisor == Decimal::default())
            .is_some()
        {
            self.reject(source.value, format_args!("multipleOf must not be 0"));
        }
        NumberRules {
            integer: type_name == "integer",
            minimum: self.number(source, "minimum"),
            maximum: self.number(source, "maximum"),
            exclusive_minimum,
            exclusive_maximum,
            minimum_excluded,
            maximum_excluded,
            multiple_of,
        }
    }

    pub fn object_rules(&mut self, source: Source<'a>) -> ObjectRules {
        let mut dependent_names = BTreeMap::new();
        let mut dependent_schemas = BTreeMap::from_iter(self.named_subschemas(source, "dependentSchemas"));
        for (name, names) in self.members(source, "dependentRequired") {
            dependent_names.insert(name.to_owned(), self.names(names));
        }
        for (name, value) in self.members(source, "dependencies") {
            if value.as_array().is_some() {
                dependent_names.insert(name.to_owned(), self.names(value));
            } else {
                dependent_schemas.insert(name.to_owned(), self.schema(value, source.draft));
            }
        }
        for (pattern, place) in self.members(source, "patternProperties") {
            self.check_pattern(place, pattern);
        }
        ObjectRules {
            properties: BTreeMap::from_iter(self.named_subschemas(source, "properties")),
            required: source
                .get("required")
                .map(|names| self.names(names))
                .unwrap_or_default(),
            patterns: self.named_subschemas(source, "patternProperties"),
            rest: Rest {
                additional: self.additional(source, "additionalProperties"),
                unevaluated: self.subschema(source, "unevaluatedProperties"),
                owner: source.id,
            },
            count: self.counts(source, "minProperties", "maxProperties"),
            names: self.subschema(source, "propertyNames"),
            dependent_names,
            dependent_schemas,
        }
    }

    pub fn array_rules(&mut self, source: Source<'a>) -> ArrayRules {
        let mut tuple = self.subschemas(source, "prefixItems");
        let mut additional = self.additional(source, "additionalItems");
        let mut all_items = None;
        match source.get("items") {
            None => {}
            Some(Value::Array(_)) if source.draft < Draft::V2020 => tuple = self.subschemas(source, "items"),
            Some(items @ Value::Array(_)) => {
                self.reject(
                    items,
                    format_args!("in draft 2020-12, a tuple is written with prefixItems"),
                );
            }
            Some(items)
                if source.draft >= Draft::V2019 && (!tuple.is_empty() || items.as_bool().is_some()) =>
            {
                additional = self.additional(source, "items");
            }
            Some(_) => all_items = self.subschema(source, "items"),
        }
        let contains = self.subschema(source, "contains");
        let mut contains_count = Counts::default();
        if contains.is_some() && source.draft >= Draft::V2019 {
            contains_count = self.counts(source, "minContains", "maxContains");
            contains_count.min.get_or_insert(1);
        }
        ArrayRules {
            all_items,
            tuple,
            rest: Rest {
                additional,
                unevaluated: self.subschema(source, "unevaluatedItems"),
                owner: source.id,
            },
            additional_applies: source.get("items").is_some() && all_items.is_none(),
            count: self.counts(source, "minItems", "maxItems"),
            unique: self.flag(source, "uniqueItems"),
            contains,
            contains_count,
        }
    }
}
