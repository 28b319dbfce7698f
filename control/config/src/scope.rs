//! Properties of a single listener: `listener.name.<listener>.<property>`, and of one mechanism of a listener:
//! `listener.name.<listener>.<mechanism>.<property>`. They have no rows of their own: kind, bounds and meaning are
//! those of the row without the prefix.

use super::property::{Owner, Property, Update};
use super::table;

/// The smallest thing for which a broker property can be set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    Broker,
    /// `listener.name.<listener>.` overrides the property for one listener.
    Listener,
    /// `listener.name.<listener>.` overrides the property for one listener, and
    /// `listener.name.<listener>.<mechanism>.` for one of its SASL mechanisms.
    Mechanism,
    /// The property has no effect without the prefix of a mechanism.
    OnlyMechanism,
}

impl Scope {
    /// Whether a property of this scope may have the prefix of `other`.
    pub(super) fn allows(self, other: Scope) -> bool {
        match self {
            Scope::Broker => other == Scope::Broker,
            Scope::Listener => matches!(other, Scope::Broker | Scope::Listener),
            Scope::Mechanism => other != Scope::OnlyMechanism,
            Scope::OnlyMechanism => other == Scope::Mechanism,
        }
    }
}

/// The name of a property with its prefix.
#[derive(Clone, Copy, Debug)]
pub(super) struct ScopedName<'a> {
    pub listener: &'a str,
    pub mechanism: Option<&'a str>,
    pub row: &'static Property,
}

impl<'a> ScopedName<'a> {
    /// `None`: the name has no such prefix, or the property behind it does not exist.
    pub fn parse(name: &'a str) -> Option<ScopedName<'a>> {
        let (listener, rest) = name.strip_prefix(PREFIX)?.split_once('.')?;
        let find = |name| table::find(Owner::Broker, name);
        if let Some(row) = find(rest) {
            return Some(ScopedName {
                listener,
                mechanism: None,
                row,
            });
        }
        let (mechanism, rest) = rest.split_once('.')?;
        Some(ScopedName {
            listener,
            mechanism: Some(mechanism),
            row: find(rest)?,
        })
    }

    /// Whether the property may have this prefix.
    pub fn is_allowed(&self) -> bool {
        self.row.scope.allows(match self.mechanism {
            None => Scope::Listener,
            Some(_) => Scope::Mechanism,
        })
    }
}

const PREFIX: &str = "listener.name.";

pub(super) fn is_scoped(name: &str) -> bool {
    name.starts_with(PREFIX)
}

/// Whether there is such a property of a listener.
pub(super) fn is_allowed(name: &str) -> bool {
    let is_lower_case = |listener: &str| !listener.chars().any(char::is_uppercase); // others would be ignored
    ScopedName::parse(name).is_some_and(|scoped| scoped.is_allowed() && is_lower_case(scoped.listener))
}

/// Whether the property may be changed for all brokers' listeners of this name, open ones included.
pub(super) fn is_dynamic(name: &str) -> bool {
    ScopedName::parse(name)
        .is_some_and(|scoped| scoped.is_allowed() && scoped.row.update == Update::ClusterWide)
}

/// Whether the property has the prefix of this listener.
pub(super) fn is_of_listener(name: &str, listener: &str) -> bool {
    name.starts_with(&listener_prefix(listener))
}

/// The row of a property. That of a broker may have a prefix.
pub fn find(owner: Owner, name: &str) -> Option<&'static Property> {
    let scoped = || (owner == Owner::Broker).then(|| ScopedName::parse(name))?;
    table::find(owner, name).or_else(|| Some(scoped()?.row))
}

/// The prefix of a listener's properties. Like Kafka's, it is in lower case.
pub(super) fn listener_prefix(listener: &str) -> String {
    format!("{PREFIX}{}.", listener.to_ascii_lowercase())
}

pub(super) fn mechanism_prefix(listener: &str, mechanism: &str) -> String {
    format!("{}{}.", listener_prefix(listener), mechanism.to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_is_stripped_to_find_the_row() {
        let parts = |name| {
            let name = ScopedName::parse(name)?;
            Some((name.listener, name.mechanism, name.row.name))
        };
        assert_eq!(
            parts("listener.name.internal.ssl.client.auth"),
            Some(("internal", None, "ssl.client.auth"))
        );
        assert_eq!(
            parts("listener.name.internal.scram-sha-256.sasl.jaas.config"),
            Some(("internal", Some("scram-sha-256"), "sasl.jaas.config"))
        );
        for name in [
            "ssl.client.auth",
            "listener.name.internal",
            "listener.name.internal.no.such.property",
            "listener.name.internal.plain.",
        ] {
            assert_eq!(parts(name), None, "{name}");
        }
    }
}
