//! The rules of a schema. The registry stores them, and clients run them.

use std::collections::{BTreeMap, BTreeSet};

use md5::{Digest, Md5};
use serde::{Deserialize, Serialize};
use types::LeanCollect;

use crate::coercion::{boolean, or_default, string_map, text};
use crate::error::{Code, Refusal};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct RuleSet {
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Vec::is_empty")]
    migration_rules: Vec<Rule>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Vec::is_empty")]
    domain_rules: Vec<Rule>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Vec::is_empty")]
    encoding_rules: Vec<Rule>,
    #[serde(deserialize_with = "text", skip_serializing_if = "String::is_empty")]
    enable_at: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Rule {
    #[serde(deserialize_with = "text")]
    name: String,
    #[serde(deserialize_with = "text", skip_serializing_if = "String::is_empty")]
    doc: String,
    #[serde(deserialize_with = "text", skip_serializing_if = "String::is_empty")]
    kind: String,
    #[serde(deserialize_with = "text", skip_serializing_if = "String::is_empty")]
    mode: String,
    #[serde(deserialize_with = "text", rename = "type")]
    executor: String,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "BTreeSet::is_empty")]
    tags: BTreeSet<String>,
    #[serde(deserialize_with = "string_map", skip_serializing_if = "BTreeMap::is_empty")]
    params: BTreeMap<String, String>,
    #[serde(deserialize_with = "text", skip_serializing_if = "String::is_empty")]
    expr: String,
    #[serde(deserialize_with = "text", skip_serializing_if = "String::is_empty")]
    on_success: String,
    #[serde(deserialize_with = "text", skip_serializing_if = "String::is_empty")]
    on_failure: String,
    #[serde(deserialize_with = "boolean")]
    disabled: bool,
}

const MIGRATION_MODES: [&str; 3] = ["UPGRADE", "DOWNGRADE", "UPDOWN"];
const RECORD_MODES: [&str; 3] = ["WRITE", "READ", "WRITEREAD"];
/// Confluent's limit.
const MAX_NAME_CHARS: usize = 64;

impl RuleSet {
    /// Checks the rules of a request, and fills in the default kind and mode.
    pub fn complete(&mut self) -> Result<(), Refusal> {
        let mut names = BTreeSet::new();
        for (rules, modes) in [
            (&mut self.migration_rules, MIGRATION_MODES),
            (&mut self.domain_rules, RECORD_MODES),
            (&mut self.encoding_rules, RECORD_MODES),
        ] {
            for rule in rules {
                let is_unique = names.insert(rule.name.clone());
                let checked = if is_unique {
                    rule.complete(modes)
                } else {
                    Err("two rules have this name".into())
                };
                checked.map_err(|reason| {
                    Code::InvalidRuleSet.because(format!("Invalid rule '{}': {reason}", rule.name))
                })?;
            }
        }
        Ok(())
    }

    /// Rules of `above` come last, and replace those with the same name.
    pub fn merged(mut self, above: RuleSet) -> RuleSet {
        for (rules, added) in [
            (&mut self.migration_rules, above.migration_rules),
            (&mut self.domain_rules, above.domain_rules),
            (&mut self.encoding_rules, above.encoding_rules),
        ] {
            let names: BTreeSet<&str> = added.iter().map(|rule| rule.name.as_str()).lean_collect();
            rules.retain(|rule| !names.contains(rule.name.as_str()));
            rules.extend(added);
        }
        if !above.enable_at.is_empty() {
            self.enable_at = above.enable_at;
        }
        self
    }

    /// Whether a rule encrypts fields or whole records.
    pub fn encrypts(&self) -> bool {
        let mut rules = self.domain_rules.iter().chain(&self.encoding_rules);
        rules.any(|rule| !rule.disabled && matches!(rule.executor.as_str(), "ENCRYPT" | "ENCRYPT_PAYLOAD"))
    }

    pub(super) fn hash(&self, hash: &mut Md5) {
        for rule in self
            .migration_rules
            .iter()
            .chain(&self.domain_rules)
            .chain(&self.encoding_rules)
        {
            [&rule.name, &rule.doc, &rule.kind, &rule.mode, &rule.executor]
                .into_iter()
                .chain(&rule.tags)
                .chain(rule.params.iter().flat_map(|(name, value)| [name, value]))
                .chain([&rule.expr, &rule.on_success, &rule.on_failure])
                .for_each(|text| hash.update(text));
            if rule.disabled {
                hash.update([1]);
            }
        }
        hash.update(&self.enable_at);
    }
}

impl Rule {
    fn complete(&mut self, modes: [&str; 3]) -> Result<(), String> {
        for (member, default) in [(&mut self.kind, "TRANSFORM"), (&mut self.mode, "WRITEREAD")] {
            *member = if member.is_empty() {
                default.to_owned()
            } else {
                member.to_ascii_uppercase()
            };
        }
        let is_name = self
            .name
            .starts_with(|first: char| first.is_alphabetic() || first == '_')
            && self
                .name
                .chars()
                .all(|next| next.is_alphanumeric() || next == '_' || next == '-')
            && self.name.chars().count() <= MAX_NAME_CHARS;
        if !is_name {
            Err(format!(
                "a name has 1 to {MAX_NAME_CHARS} letters, digits, '_' and '-', and begins with a letter or '_'"
            ))
        } else if self.executor.is_empty() {
            Err("it has no type".into())
        } else if !matches!(self.kind.as_str(), "TRANSFORM" | "CONDITION") {
            Err("its kind must be TRANSFORM or CONDITION".into())
        } else if !modes.contains(&self.mode.as_str()) {
            Err(format!("its mode must be one of {}", modes.join(", ")))
        } else {
            Ok(())
        }
    }
}
