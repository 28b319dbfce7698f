//! The listener through which brokers replicate.

mod default;

use super::listener::Listener;
use super::read::Reader;
use super::roles::Roles;
use super::rules;
use super::security::{self, SecurityProtocol};
use super::store_url::StoreUrl;
use default::Choice;

const NAME: &str = "inter.broker.listener.name";
const PROTOCOL: &str = "security.inter.broker.protocol";

/// The listener that the settings ask for. If it cannot be used, that of earlier releases: their files must still start.
pub(super) fn name(broker: &Reader<'_>) -> Option<String> {
    match asked(broker) {
        Ok(Some(name)) => Some(name),
        Ok(None) => match default::choose(broker) {
            Choice::Plaintext | Choice::PlaintextInDoubt => Some(default::KAFKAS.to_owned()),
            Choice::First | Choice::FirstInDoubt => earlier_name(broker),
        },
        Err(_) => earlier_name(broker),
    }
}

/// A warning for a file that does not show which of two listeners the operator wants.
pub(super) fn doubt(broker: &Reader<'_>) -> Option<String> {
    let first = earlier_name(broker).filter(|_| asked(broker) == Ok(None))?;
    let choice = match default::choose(broker) {
        Choice::Plaintext | Choice::First => return None,
        Choice::PlaintextInDoubt => format!("PLAINTEXT, and releases up to 0.5.0 would use {first}"),
        Choice::FirstInDoubt => format!("{first}, and Kafka would use PLAINTEXT"),
    };
    Some(format!(
        "brokers replicate through {choice}. Set {NAME} to choose one"
    ))
}

/// The listener that brokers of earlier releases use with the same settings.
pub(super) fn earlier_name(broker: &Reader<'_>) -> Option<String> {
    let first = || Some(rules::served_listeners(broker).first()?.name.clone());
    broker.text(NAME).or_else(first)
}

/// Why the brokers of a cluster do not replicate as the settings ask.
pub(super) fn unmet(broker: &Reader<'_>) -> Option<String> {
    if StoreUrl::of(broker) == StoreUrl::Embedded || Roles::of(broker) == Roles::Controller {
        return None;
    }
    let name = name(broker)?;
    let why = asked(broker).err().or_else(|| {
        let asked = asked_protocol(broker)?;
        (protocol_of(broker, &name) != Some(asked))
            .then(|| format!("{PROTOCOL}={asked}: {NAME} has precedence"))
    })?;
    Some(format!("{why}. Brokers replicate through {name} instead."))
}

/// `None`: the settings ask for none.
fn asked(broker: &Reader<'_>) -> Result<Option<String>, String> {
    let served = rules::served_listeners(broker);
    let named = |name: &str| {
        served
            .iter()
            .find(|listener| listener.name.eq_ignore_ascii_case(name))
    };
    let (setting, listener) = match (broker.text(NAME), asked_protocol(broker)) {
        (Some(name), _) => (format!("{NAME}={name}"), named(&name)),
        (None, Some(protocol)) => {
            // Kafka takes only the listener with the name of the protocol.
            let has_it = |listener: &&Listener| protocol_of(broker, &listener.name) == Some(protocol);
            let listener = named(protocol.name())
                .filter(has_it)
                .or_else(|| served.iter().find(has_it));
            (format!("{PROTOCOL}={protocol}"), listener)
        }
        (None, None) => return Ok(None),
    };
    let name = &listener
        .ok_or_else(|| format!("{setting}: there is no such listener"))?
        .name;
    let earlier = earlier_name(broker).unwrap_or_default();
    if *name == earlier {
        return Ok(Some(earlier));
    }
    let advertised = rules::advertised_listeners(broker).unwrap_or_else(|| served.clone());
    let is_local = |name: &str| {
        let listener = advertised.iter().find(|listener| listener.name == name);
        listener.map(|listener| listener.endpoint.is_loopback())
    };
    let why = match is_local(name) {
        None => "is not in advertised.listeners",
        Some(true) if is_local(&earlier) == Some(false) => "is on loopback",
        _ if lacks_secret(broker, name) => {
            "has SASL, for which the brokers of a quorum need ringlog.cluster.secret"
        }
        _ => return Ok(Some(name.clone())),
    };
    Err(format!("{setting}: the listener {name} {why}"))
}

/// Whether the listener has SASL, which brokers pass only with a secret that this one lacks.
fn lacks_secret(broker: &Reader<'_>, listener: &str) -> bool {
    matches!(StoreUrl::of(broker), StoreUrl::Quorum(_))
        && broker.password("ringlog.cluster.secret").is_none()
        && protocol_of(broker, listener).is_some_and(SecurityProtocol::has_sasl)
}

/// The property's default does not count: [`default`] decides without it.
fn asked_protocol(broker: &Reader<'_>) -> Option<SecurityProtocol> {
    SecurityProtocol::parse(&broker.text_if_set(PROTOCOL)?)
}

fn protocol_of(broker: &Reader<'_>, listener: &str) -> Option<SecurityProtocol> {
    security::protocols(broker).ok()?.remove(listener)
}

#[cfg(test)]
mod tests {
    use super::super::{BrokerConfig, Settings};

    const FILE: &str = "ringlog.store=quorum://1@127.0.0.1:9\nssl.keystore.type=PEM\nssl.keystore.location=k\n\
                        sasl.enabled.mechanisms=SCRAM-SHA-512\nlisteners=A://127.0.0.1:1,SSL://127.0.0.1:2,B://127.0.0.1:3\n\
                        listener.security.protocol.map=A:PLAINTEXT,SSL:SSL,B:SASL_SSL\n";

    fn chosen(more: &str) -> (String, String) {
        let mut settings = Settings::default();
        settings.add_file(format!("{FILE}{more}").as_bytes()).unwrap();
        let (config, warnings) = BrokerConfig::from_settings(settings).unwrap();
        (
            config.replication.listener,
            warnings.iter().map(ToString::to_string).collect(),
        )
    }

    /// Breaks in production: records cross the network in plain text, although the file asks for TLS.
    #[test]
    fn brokers_replicate_with_the_protocol_that_is_asked_for() {
        let secret = "ringlog.cluster.secret=0123456789abcdef0123456789abcdef";
        for (more, listener) in [
            ("", "A"),
            ("security.inter.broker.protocol=SSL", "SSL"),
            ("inter.broker.listener.name=ssl", "SSL"),
            (&format!("security.inter.broker.protocol=SASL_SSL\n{secret}"), "B"),
        ] {
            assert_eq!(chosen(more), (listener.to_owned(), String::new()), "{more}");
        }
    }

    /// Breaks in production: a cluster with unchanged files does not start after an upgrade.
    #[test]
    fn a_listener_that_cannot_be_used_causes_a_warning() {
        for (more, why) in [
            ("SASL_PLAINTEXT", "no such listener"),
            ("SASL_SSL", "need ringlog.cluster.secret"),
            ("SSL\nadvertised.listeners=A://h:1", "not in advertised.listeners"),
            (
                "SSL\nadvertised.listeners=A://h:1,SSL://localhost:2",
                "on loopback",
            ),
            ("SSL\ninter.broker.listener.name=A", "precedence"),
        ] {
            let (listener, said) = chosen(&format!("security.inter.broker.protocol={more}"));
            assert!(
                listener == "A" && said.contains(why),
                "{more}: {listener}, {said}"
            );
        }
    }
}
