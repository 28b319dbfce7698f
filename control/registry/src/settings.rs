//! The config and the mode of a subject, a context or the whole registry.

use schemas::Policy;
use serde::Deserialize;
use serde_json::{Map, Value};

use crate::coercion::{optional_boolean, optional_text};
use crate::content::{Metadata, RuleSet};
use crate::error::{Code, Refusal};

/// The members of a config, by the names in `_schemas`. Members that only other servers know are kept.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Config(pub Map<String, Value>);

pub(crate) const LEVEL: &str = "compatibilityLevel";
pub(crate) const DEFAULT_LEVEL: &str = "BACKWARD";
pub(crate) const ALIAS: &str = "alias";
const LEVELS: [&str; 7] = [
    "NONE",
    "BACKWARD",
    "BACKWARD_TRANSITIVE",
    "FORWARD",
    "FORWARD_TRANSITIVE",
    "FULL",
    "FULL_TRANSITIVE",
];

impl Config {
    /// The checked members of a request to change a config. A null removes its member.
    pub fn parse_update(request: Map<String, Value>) -> Result<Config, Refusal> {
        let mut update = Map::new();
        for (name, value) in request {
            if let Some(value) = checked_member(&name, value)? {
                update.insert(
                    if name == "compatibility" {
                        LEVEL.to_owned()
                    } else {
                        name
                    },
                    value,
                );
            }
        }
        Ok(Config(update))
    }

    pub fn text(&self, name: &str) -> Option<&str> {
        self.0.get(name)?.as_str().filter(|text| !text.is_empty())
    }

    pub fn level(&self) -> &str {
        self.text(LEVEL).unwrap_or(DEFAULT_LEVEL)
    }

    pub fn has_known_level(&self) -> bool {
        LEVELS.contains(&self.level())
    }

    pub fn policy(&self) -> Policy {
        match self.text("compatibilityPolicy") {
            Some("LENIENT") => Policy::Lenient,
            _ => Policy::Strict,
        }
    }

    pub fn flag(&self, name: &str) -> Option<bool> {
        self.0.get(name)?.as_bool()
    }

    pub fn normalizes(&self) -> bool {
        self.flag("normalize") == Some(true)
    }

    /// Whether the defaults of a new Avro schema must fit their types.
    pub fn validates_new_schemas(&self) -> bool {
        self.flag("validateNewSchemas") != Some(false)
    }

    pub fn metadata(&self, name: &str) -> Option<Box<Metadata>> {
        Deserialize::deserialize(self.0.get(name)?).ok()
    }

    pub fn rule_set(&self, name: &str) -> Option<Box<RuleSet>> {
        Deserialize::deserialize(self.0.get(name)?).ok()
    }

    /// Whether the config adds metadata or rules to new schemas.
    pub fn adds_extras(&self) -> bool {
        let names = [
            "defaultMetadata",
            "overrideMetadata",
            "defaultRuleSet",
            "overrideRuleSet",
        ];
        names.into_iter().any(|name| self.0.contains_key(name))
    }
}

/// `None` for a member that configs do not have.
fn checked_member(name: &str, value: Value) -> Result<Option<Value>, Refusal> {
    let invalid =
        |reason: &dyn std::fmt::Display| Code::BadRequest.because(format!("Invalid {name}: {reason}"));
    let one_of = |names: &[&str]| {
        let known = names.iter().find(|known| {
            value
                .as_str()
                .is_some_and(|text| text.eq_ignore_ascii_case(known))
        });
        match known {
            Some(known) => Ok(Value::from(*known)),
            None if value.is_null() => Ok(Value::Null),
            None => Err(Code::InvalidCompatibilityLevel
                .because(format!("Invalid {name}: expected one of {}", names.join(", ")))),
        }
    };
    let checked = match name {
        "compatibility" => return one_of(&LEVELS).map(Some),
        "compatibilityPolicy" => return one_of(&["STRICT", "LENIENT"]).map(Some),
        "normalize" | "validateFields" | "validateNewSchemas" | "validateRules" => {
            optional_boolean(&value).map(Value::from)
        }
        "alias" | "aliasForDeks" | "compatibilityGroup" => optional_text(&value).map(Value::from),
        "defaultMetadata" | "overrideMetadata" => {
            Option::<Metadata>::deserialize(&value).and_then(serde_json::to_value)
        }
        "defaultRuleSet" | "overrideRuleSet" => {
            let mut rule_set = Option::<RuleSet>::deserialize(&value).map_err(|error| invalid(&error))?;
            rule_set.as_mut().map(RuleSet::complete).transpose()?;
            serde_json::to_value(rule_set)
        }
        _ => return Ok(None),
    };
    checked.map(Some).map_err(|error| invalid(&error))
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Mode {
    #[default]
    ReadWrite,
    ReadOnly,
    /// Read-only, whatever the modes of the subjects below are.
    ReadOnlyOverride,
    /// Clients choose ids and versions, and nothing is compared.
    Import,
}

impl Mode {
    pub fn from_name(name: &str) -> Option<Mode> {
        let modes = [
            Mode::ReadWrite,
            Mode::ReadOnly,
            Mode::ReadOnlyOverride,
            Mode::Import,
        ];
        modes
            .into_iter()
            .find(|mode| mode.name().eq_ignore_ascii_case(name))
    }

    pub fn name(self) -> &'static str {
        match self {
            Mode::ReadWrite => "READWRITE",
            Mode::ReadOnly => "READONLY",
            Mode::ReadOnlyOverride => "READONLY_OVERRIDE",
            Mode::Import => "IMPORT",
        }
    }
}
