//! A row of the property table.

use super::bounds::Bounds;
use super::error::ConfigError;
use super::scope::Scope;
use super::text::java_trim;
use super::value::{EMPTY_ELEMENT, Kind, Value};

/// The kind of resource that has the property.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Owner {
    Broker,
    Topic,
    Group,
    /// A subscription to the metrics of clients.
    ClientMetrics,
}

/// How a property can be changed while the broker runs. Topic and group properties can always be changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Update {
    /// Only by a restart.
    ReadOnly,
    /// For single brokers.
    PerBroker,
    /// For single brokers, or as the default of all.
    ClusterWide,
    /// Like `ClusterWide`, but not in `server.properties`.
    DynamicOnly,
    /// Only as the default of all brokers, because it must not depend on which of them is the controller.
    ClusterOnly,
}

/// Whether the property has an effect in ringlog.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Applies {
    Yes,
    /// Accepted, so that existing files and tools work. Contains the reason why it has no effect.
    AcceptedNoEffect(&'static str),
    /// Only the default is accepted, because an operator would rely on a function that does not exist.
    /// Contains the reason.
    RefusedUnlessDefault(&'static str),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Importance {
    High,
    Medium,
    Low,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    None,
    Bytes,
    BytesPerSecond,
    Milliseconds,
    Seconds,
    Minutes,
    Hours,
}

impl Unit {
    pub const fn name(self) -> &'static str {
        match self {
            Unit::None => "",
            Unit::Bytes => "bytes",
            Unit::BytesPerSecond => "bytes/s",
            Unit::Milliseconds => "ms",
            Unit::Seconds => "s",
            Unit::Minutes => "min",
            Unit::Hours => "h",
        }
    }
}

/// Another name of the same setting, and the number of our units in one of its units.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Synonym {
    pub name: &'static str,
    pub scale: i64,
}

/// A synonym with the same unit.
pub(super) const fn same(name: &'static str) -> Synonym {
    Synonym { name, scale: 1 }
}

/// A deliberate difference from Kafka.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Difference {
    pub kafka_default: &'static str,
    pub why: &'static str,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Property {
    pub name: &'static str,
    pub kind: Kind,
    /// As text; `None`: unset.
    pub default: Option<&'static str>,
    pub bounds: Bounds,
    pub update: Update,
    /// In order of precedence. Topic and group properties inherit from these broker properties.
    pub synonyms: &'static [Synonym],
    pub unit: Unit,
    pub importance: Importance,
    pub applies: Applies,
    pub scope: Scope,
    pub differs: Option<Difference>,
    /// The flag of `ringlog serve` that sets it.
    pub flag: Option<&'static str>,
    /// Accepted, but not documented, and described only if it is set.
    pub internal: bool,
    pub documentation: &'static str,
}

/// Rows that are documented together.
#[derive(Debug)]
pub struct Section {
    pub title: &'static str,
    pub intro: &'static str,
    pub owner: Owner,
    pub rows: &'static [Property],
}

/// These values decide who a client is, so they are trimmed exactly as in Kafka. Other values may have Unicode's spaces around them:
/// stored configs with one must keep their meaning.
const IDENTITY_PROPERTIES: [&str; 7] = [
    "super.users",
    "ssl.principal.mapping.rules",
    "sasl.kerberos.principal.to.local.rules",
    "sasl.oauthbearer.expected.audience",
    "sasl.oauthbearer.expected.issuer",
    "sasl.oauthbearer.scope.claim.name",
    "sasl.oauthbearer.sub.claim.name",
];

impl Property {
    /// Password values are never shown.
    pub fn is_sensitive(&self) -> bool {
        self.kind == Kind::Password
    }

    /// Parses a value and checks it against the bounds.
    pub fn parse(&self, text: &str) -> Result<Value, ConfigError> {
        self.parse_as(self.name, text)
    }

    /// Parses and checks a value that the operator has set under the prefixed name `name`.
    pub(super) fn parse_as(&self, name: &str, text: &str) -> Result<Value, ConfigError> {
        let invalid = |value, reason| self.invalid(name, value, reason);
        let value = match IDENTITY_PROPERTIES.contains(&self.name) {
            true => Value::parse_trimming(self.kind, text, java_trim),
            false => Value::parse(self.kind, text),
        };
        let value = value.map_err(|reason| invalid(text.to_owned(), reason))?;
        if self.applies == Applies::Yes
            && self.bounds != Bounds::ThrottledReplicas
            // Directories with another store start with any list of voters.
            && !self.name.starts_with("controller.quorum.")
            && value.has_empty_element()
        {
            return Err(invalid(text.to_owned(), EMPTY_ELEMENT.to_owned()));
        }
        self.bounds
            .check(self.name, &value)
            .map_err(|(shown, reason)| invalid(shown, reason))?;
        if let Applies::RefusedUnlessDefault(why) = self.applies
            && Some(&value) != self.default_value().as_ref()
            && !text.trim().is_empty()
        {
            return Err(ConfigError::Unsupported {
                name: name.to_owned(),
                value: value.to_string(),
                why,
            });
        }
        Ok(value)
    }

    pub fn default_value(&self) -> Option<Value> {
        self.default.and_then(|text| Value::parse(self.kind, text).ok())
    }

    /// The allowed values for messages: kind, range, unit.
    pub fn allowed(&self) -> String {
        let mut text = self.kind.name().to_ascii_lowercase();
        let bounds = self.bounds.to_string();
        for part in [bounds.as_str(), self.unit.name()] {
            if !part.is_empty() {
                text.push(' ');
                text.push_str(part);
            }
        }
        text
    }

    fn invalid(&self, name: &str, value: String, reason: String) -> ConfigError {
        let value = if self.is_sensitive() {
            "[hidden]".to_owned()
        } else {
            value
        };
        ConfigError::InvalidValue {
            name: name.to_owned(),
            value,
            reason,
            allowed: self.allowed(),
        }
    }
}

macro_rules! kinds {
    ($($constructor:ident => $kind:ident),*) => {
        $(pub(super) const fn $constructor(name: &'static str) -> Property { Property::new(name, Kind::$kind) })*
    };
}
kinds!(boolean => Boolean, string => String, int => Int, short => Short, long => Long, double => Double, list => List,
       class => Class, password => Password);

/// A row is written as a chain: kind and name, then its special settings, then the documentation.
impl Property {
    const fn new(name: &'static str, kind: Kind) -> Property {
        Property {
            name,
            kind,
            default: None,
            bounds: Bounds::Any,
            update: Update::ReadOnly,
            synonyms: &[],
            unit: Unit::None,
            importance: Importance::Medium,
            applies: Applies::Yes,
            scope: Scope::Broker,
            differs: None,
            flag: None,
            internal: false,
            documentation: "",
        }
    }

    pub(super) const fn default(self, text: &'static str) -> Property {
        Property {
            default: Some(text),
            ..self
        }
    }

    pub(super) const fn doc(self, documentation: &'static str) -> Property {
        Property {
            documentation,
            ..self
        }
    }

    const fn bounds(self, bounds: Bounds) -> Property {
        Property { bounds, ..self }
    }

    pub(super) const fn at_least(self, min: i64) -> Property {
        self.bounds(Bounds::AtLeast(min))
    }

    pub(super) const fn between(self, min: i64, max: i64) -> Property {
        self.bounds(Bounds::Between(min, max))
    }

    pub(super) const fn between_or(self, min: i64, max: i64, or: i64) -> Property {
        self.bounds(Bounds::BetweenOr(min, max, or))
    }

    pub(super) const fn ratio(self, min: f64, max: f64) -> Property {
        self.bounds(Bounds::Ratio(min, max))
    }

    pub(super) const fn one_of(self, names: &'static [&'static str]) -> Property {
        self.bounds(Bounds::OneOf(names))
    }

    pub(super) const fn one_of_any_case(self, names: &'static [&'static str]) -> Property {
        self.bounds(Bounds::OneOfAnyCase(names))
    }

    pub(super) const fn each_of(self, names: &'static [&'static str]) -> Property {
        self.bounds(Bounds::EachOf(names))
    }

    pub(super) const fn throttled_replicas(self) -> Property {
        self.bounds(Bounds::ThrottledReplicas)
    }

    pub(super) const fn broker_ids(self) -> Property {
        self.bounds(Bounds::BrokerIds)
    }

    pub(super) const fn offset_reset(self) -> Property {
        self.bounds(Bounds::OffsetReset)
    }

    pub(super) const fn cores(self) -> Property {
        self.bounds(Bounds::Cores)
    }

    pub(super) const fn endpoint_or_none(self) -> Property {
        self.bounds(Bounds::EndpointOrNone)
    }

    pub(super) const fn store_url(self) -> Property {
        self.bounds(Bounds::StoreUrl)
    }

    pub(super) const fn restored(self) -> Property {
        self.bounds(Bounds::Restored)
    }

    pub(super) const fn ms(self) -> Property {
        Property {
            unit: Unit::Milliseconds,
            ..self
        }
    }

    pub(super) const fn seconds(self) -> Property {
        Property {
            unit: Unit::Seconds,
            ..self
        }
    }

    pub(super) const fn minutes(self) -> Property {
        Property {
            unit: Unit::Minutes,
            ..self
        }
    }

    pub(super) const fn hours(self) -> Property {
        Property {
            unit: Unit::Hours,
            ..self
        }
    }

    pub(super) const fn bytes(self) -> Property {
        Property {
            unit: Unit::Bytes,
            ..self
        }
    }

    pub(super) const fn bytes_per_second(self) -> Property {
        Property {
            unit: Unit::BytesPerSecond,
            ..self
        }
    }

    pub(super) const fn high(self) -> Property {
        Property {
            importance: Importance::High,
            ..self
        }
    }

    pub(super) const fn low(self) -> Property {
        Property {
            importance: Importance::Low,
            ..self
        }
    }

    pub(super) const fn per_broker(self) -> Property {
        Property {
            update: Update::PerBroker,
            ..self
        }
    }

    pub(super) const fn cluster_wide(self) -> Property {
        Property {
            update: Update::ClusterWide,
            ..self
        }
    }

    pub(super) const fn cluster_only(self) -> Property {
        Property {
            update: Update::ClusterOnly,
            ..self
        }
    }

    pub(super) const fn dynamic_only(self) -> Property {
        Property {
            update: Update::DynamicOnly,
            ..self
        }
    }

    pub(super) const fn synonyms(self, synonyms: &'static [Synonym]) -> Property {
        Property { synonyms, ..self }
    }

    pub(super) const fn no_effect(self, why: &'static str) -> Property {
        Property {
            applies: Applies::AcceptedNoEffect(why),
            ..self
        }
    }

    pub(super) const fn refused_unless_default(self, why: &'static str) -> Property {
        Property {
            applies: Applies::RefusedUnlessDefault(why),
            ..self
        }
    }

    pub(super) const fn per_listener(self) -> Property {
        Property {
            scope: Scope::Listener,
            ..self
        }
    }

    pub(super) const fn per_mechanism(self) -> Property {
        Property {
            scope: Scope::Mechanism,
            ..self
        }
    }

    pub(super) const fn only_per_mechanism(self) -> Property {
        Property {
            scope: Scope::OnlyMechanism,
            ..self
        }
    }

    pub(super) const fn kafka_default(self, kafka_default: &'static str, why: &'static str) -> Property {
        Property {
            differs: Some(Difference { kafka_default, why }),
            ..self
        }
    }

    pub(super) const fn flag(self, flag: &'static str) -> Property {
        Property {
            flag: Some(flag),
            ..self
        }
    }

    pub(super) const fn internal(self) -> Property {
        Property {
            internal: true,
            ..self
        }
    }
}
