//! The listeners for clients, which can be changed while the broker runs.

use std::collections::{BTreeMap, BTreeSet};

use types::{LeanCollect, SaslMechanism};

use super::admin::ADMIN_LISTENER;
use super::describe::ConfigSource;
use super::error::ConfigError;
use super::inter_broker;
use super::layers::{Layers, Overrides};
use super::listener::Listener;
use super::oauthbearer::TokenSettings;
use super::read::Reader;
use super::registry::REGISTRY_LISTENER;
use super::rules;
use super::scope;
use super::security::{self, DEFAULT_CONTROLLER, ListenerSecurity};
use super::settings::Warning;
use super::view::ConfigView;

/// Addresses and security of the listeners.
#[derive(Clone, Debug)]
pub struct ClientListeners {
    /// `listeners`, without those of the controller; a broker has at least one. An empty host means every interface.
    pub bound: Vec<Listener>,
    /// `advertised.listeners`, or the addresses of `listeners`. An empty host means this machine's name, port 0 the port
    /// that was bound.
    pub advertised: Vec<Listener>,
    /// By listener name.
    pub security: BTreeMap<String, ListenerSecurity>,
}

impl ClientListeners {
    /// Expects settings that fulfil the rules.
    pub(super) fn read(broker: &Reader<'_>) -> ClientListeners {
        let bound = rules::served_listeners(broker);
        let security = bound.iter().filter_map(|listener| {
            let security = security::of_listener(broker, &listener.name).ok()?;
            Some((listener.name.clone(), security))
        });
        ClientListeners {
            advertised: rules::advertised_listeners(broker).unwrap_or_else(|| bound.clone()),
            security: security.lean_collect(),
            bound,
        }
    }

    /// Warnings about the listeners with these names.
    pub fn warnings_about(&self, names: &BTreeSet<String>) -> Vec<Warning> {
        let mut some = self.clone();
        some.bound.retain(|listener| names.contains(&listener.name));
        some.security.retain(|name, _| names.contains(name));
        let mut warnings: Vec<Warning> = some.exposed().chain(some.unsigned()).collect();
        let listeners: Vec<String> = some.open().collect();
        if !listeners.is_empty() {
            warnings.push(Warning::Open { listeners });
        }
        warnings
    }

    /// Listeners that take secrets without encryption, from other machines.
    pub(super) fn exposed(&self) -> impl Iterator<Item = Warning> {
        self.remote().flat_map(|listener| {
            let security = self.security.get(&listener.name);
            let security = security.filter(|security| !security.protocol.has_tls());
            let sasl = security.and_then(|security| security.sasl.as_ref()).into_iter();
            let mechanisms = sasl.flat_map(|sasl| &sasl.mechanisms);
            mechanisms.filter_map(|mechanism| {
                let (protocol, secrets) = match mechanism {
                    SaslMechanism::Plain => ("the mechanism PLAIN", "passwords"),
                    SaslMechanism::OAuthBearer => ("the mechanism OAUTHBEARER", "tokens"),
                    SaslMechanism::Scram(_) | SaslMechanism::Gssapi => return None,
                };
                Some(Warning::Exposed {
                    listener: listener.name.clone(),
                    protocol,
                    secrets,
                })
            })
        })
    }

    /// Listeners that accept clients of other machines without a password or certificate.
    pub(super) fn open(&self) -> impl Iterator<Item = String> {
        let asks = |listener: &Listener| {
            let security = self.security.get(&listener.name);
            security.is_some_and(ListenerSecurity::requires_authentication)
        };
        let open = self.remote().filter(move |listener| !asks(listener));
        open.map(ToString::to_string)
    }

    /// Listeners that accept tokens without a signature.
    pub(super) fn unsigned(&self) -> impl Iterator<Item = Warning> {
        let accepts_unsigned = |security: &ListenerSecurity| {
            let tokens = security.sasl.as_ref().and_then(|sasl| sasl.tokens.as_ref());
            matches!(tokens, Some(TokenSettings::Unsigned(_)))
        };
        let unsigned = self
            .security
            .iter()
            .filter(move |(_, security)| accepts_unsigned(security));
        unsigned.map(|(listener, _)| Warning::Unsigned {
            listener: listener.clone(),
        })
    }

    /// The listeners that other machines can reach.
    pub(super) fn remote(&self) -> impl Iterator<Item = &Listener> {
        self.bound
            .iter()
            .filter(|listener| !listener.endpoint.is_loopback())
    }
}

/// Whether a property of a broker changes its listeners, so that only the broker itself can check it.
pub fn changes_listeners(name: &str) -> bool {
    matches!(name, "listeners" | "listener.security.protocol.map")
        || (scope::is_scoped(name) && !scope::is_dynamic(name))
}

impl ConfigView<'_> {
    /// The listeners with the changes since the start. Added ones are advertised, too, also if the start's settings have
    /// other addresses for clients.
    ///
    /// # Errors
    /// If the changes no longer fit the settings of this start.
    pub fn client_listeners(&self) -> Result<ClientListeners, ConfigError> {
        let broker = Reader::broker(self.layers);
        let at_start = Reader::broker(Layers::started_with(
            self.layers.layer(ConfigSource::StaticBroker),
        ));
        let between_brokers = inter_broker::name(&at_start);
        rules::listeners(&broker, between_brokers.as_deref())?;
        let mut listeners = ClientListeners::read(&broker);
        let earlier = rules::served_listeners(&at_start);
        let had = |name: &String| earlier.iter().any(|listener| listener.name == *name);
        let missing = between_brokers.filter(|name| had(name) && !listeners.security.contains_key(name));
        if let Some(name) = missing {
            let text = format!("listeners: the listener between brokers is missing: {name}.");
            return Err(ConfigError::Conflict(text));
        }
        for listener in &listeners.bound {
            let mut known = earlier.iter().chain(&listeners.advertised);
            if !known.any(|known| known.name == listener.name) {
                let mut added = listener.clone();
                if added.endpoint.is_wildcard() {
                    added.endpoint.host.clear(); // clients get the name of this machine
                }
                listeners.advertised.push(added);
            }
        }
        Ok(listeners)
    }

    /// Whether `listener.security.protocol.map` has this listener.
    pub fn names_listener(&self, name: &str) -> bool {
        security::protocols(&Reader::broker(self.layers)).map_or(true, |known| known.contains_key(name))
    }

    /// The security of a listener, whether all other settings fit or not.
    pub fn listener_security(&self, name: &str) -> Option<ListenerSecurity> {
        security::of_listener(&Reader::broker(self.layers), name).ok()
    }

    /// Checks `new` overrides of this broker, and returns its listeners with them. As in Kafka, an open listener keeps its
    /// security, except for keys and certificates.
    pub fn check_listeners(&self, new: &Overrides) -> Result<ClientListeners, ConfigError> {
        let current = self.layers.layer(ConfigSource::DynamicBroker);
        let changed = new
            .iter()
            .filter(|(name, value)| current.get(*name) != Some(value));
        let layers = self.layers.with(ConfigSource::DynamicBroker, new);
        // A listener for clients may have the name of the admin port, or the default name of the control listener.
        let served = rules::served_listeners(&Reader::broker(layers));
        let at_start_only = changed
            .map(|(name, _)| name)
            .filter(|name| {
                !served
                    .iter()
                    .any(|listener| scope::is_of_listener(name, &listener.name))
            })
            .filter(|name| {
                scope::is_of_listener(name, ADMIN_LISTENER)
                    || scope::is_of_listener(name, REGISTRY_LISTENER)
                    || self.is_of_controller(name)
            });
        let names: Vec<String> = at_start_only.cloned().collect();
        if !names.is_empty() {
            return Err(ConfigError::NotDynamic { names });
        }
        let after = ConfigView { layers, ..*self }.client_listeners()?;
        // A stored override may not fit any more. It must not prevent its own correction.
        let Ok(before) = self.client_listeners() else {
            return Ok(after);
        };
        for (name, open) in &before.security {
            let Some(wanted) = after.security.get(name) else {
                continue;
            };
            if open.protocol != wanted.protocol {
                let text = format!("Security protocol cannot be updated for existing listener {name}.");
                return Err(ConfigError::Conflict(text));
            }
            if open.without_stores() != wanted.without_stores() {
                return Err(ConfigError::Conflict(format!(
                    "Configs cannot be updated dynamically for existing listener {name}, restart broker or create a new listener for \
                     update. Only its keystore and truststore can be changed."
                )));
            }
        }
        Ok(after)
    }

    fn is_of_controller(&self, name: &str) -> bool {
        let mut controllers = rules::controller_names(&Reader::broker(self.layers));
        if controllers.is_empty() {
            controllers.push(DEFAULT_CONTROLLER.to_owned());
        }
        controllers
            .iter()
            .any(|listener| scope::is_of_listener(name, listener))
    }
}

#[cfg(test)]
mod tests {
    use super::super::{BrokerConfig, Settings};
    use super::*;

    const FILE: &str = "listeners=IN://127.0.0.1:1,OUT://127.0.0.1:2\n\
                        listener.security.protocol.map=IN:PLAINTEXT,OUT:SSL,NEW:SASL_SSL,LATE:PLAINTEXT\n\
                        ssl.keystore.type=PEM\nssl.keystore.location=/k\n";

    fn check(file: &str, new: &[(&str, &str)]) -> Result<ClientListeners, String> {
        let mut settings = Settings::default();
        settings.add_file(file.as_bytes()).unwrap();
        let (broker, _) = BrokerConfig::from_settings(settings).unwrap();
        let none = Overrides::new();
        let pairs = new.iter();
        let new = pairs
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect();
        let checked = ConfigView::new(&broker, &none, &none).check_listeners(&new);
        checked.map_err(|error| error.to_string())
    }

    const THREE: (&str, &str) = (
        "listeners",
        "IN://127.0.0.1:1,OUT://127.0.0.1:2,NEW://127.0.0.1:3",
    );

    #[test]
    fn a_new_listener_has_its_own_properties() {
        let changed = check(
            FILE,
            &[
                THREE,
                ("listener.name.new.sasl.enabled.mechanisms", "SCRAM-SHA-256"),
                ("listener.name.new.ssl.keystore.location", "/new"),
            ],
        )
        .unwrap();
        assert_eq!(changed.bound.len(), 3);
        assert_eq!(changed.advertised, changed.bound);
        let new = &changed.security["NEW"];
        assert_eq!(new.sasl.as_ref().unwrap().mechanisms.len(), 1);
        assert!(format!("{:?}", new.tls).contains("/new"));
    }

    #[test]
    fn an_open_listener_takes_a_new_key_and_nothing_else() {
        let changed = check(FILE, &[("listener.name.out.ssl.keystore.location", "/new")]).unwrap();
        assert!(format!("{:?}", changed.security["OUT"].tls).contains("/new"));
        for (change, error) in [
            (
                ("listener.name.out.ssl.enabled.protocols", "TLSv1.3"),
                "existing listener OUT",
            ),
            (
                (
                    "listener.security.protocol.map",
                    "IN:PLAINTEXT,OUT:PLAINTEXT,NEW:SSL",
                ),
                "Security protocol cannot be updated for existing listener OUT",
            ),
            (
                ("listeners", "OUT://127.0.0.1:2"),
                "the listener between brokers is missing: IN",
            ),
            (
                ("listeners", "IN://127.0.0.1:1,LOST://127.0.0.1:4"),
                "No security protocol defined for listener LOST",
            ),
            (("listener.name.admin.ssl.keystore.location", "/a"), "dynamically"),
            (
                ("listener.name.controller.ssl.keystore.location", "/a"),
                "dynamically",
            ),
        ] {
            let refused = check(FILE, &[change]).unwrap_err();
            assert!(refused.contains(error), "{change:?}: {refused}");
        }
    }

    /// Breaks in production: the certificate of such a listener cannot be replaced without a restart.
    #[test]
    fn a_listener_may_have_the_name_of_the_admin_port() {
        let change = [("listener.name.admin.ssl.keystore.location", "/new")];
        let changed = check(&FILE.replace("OUT", "ADMIN"), &change).unwrap();
        assert!(format!("{:?}", changed.security["ADMIN"].tls).contains("/new"));
    }

    /// Breaks in production: advertised addresses of the file would name a listener that is closed.
    #[test]
    fn advertised_listeners_stay_open() {
        let file = format!("{FILE}advertised.listeners=IN://a:1,OUT://a:2\n");
        let refused = check(&file, &[("listeners", "IN://127.0.0.1:1")]).unwrap_err();
        assert!(refused.contains("no listener named OUT"), "{refused}");
        let changed = check(&file, &[THREE, LOGIN]).unwrap();
        let advertised: Vec<String> = changed.advertised.iter().map(ToString::to_string).collect();
        assert_eq!(advertised, ["IN://a:1", "OUT://a:2", "NEW://127.0.0.1:3"]);
    }

    const LOGIN: (&str, &str) = ("listener.name.new.sasl.enabled.mechanisms", "SCRAM-SHA-512");
}
