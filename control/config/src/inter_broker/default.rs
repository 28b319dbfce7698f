//! Chooses the listener between brokers if no property names one.
//!
//! Kafka takes PLAINTEXT. Releases up to 0.5.0 took the first listener, and their files must keep working. So PLAINTEXT is taken if the
//! addresses show that brokers reach it at least as well, and if that gives up no TLS or SASL that works.

use std::cmp::Ordering;
use std::net::IpAddr;

use super::{lacks_secret, protocol_of};
use crate::listener::Listener;
use crate::read::Reader;
use crate::rules;
use crate::security::SecurityProtocol;
use crate::store_url::StoreUrl;

pub(super) const KAFKAS: &str = "PLAINTEXT";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Choice {
    Plaintext,
    /// The first listener might work, too.
    PlaintextInDoubt,
    First,
    /// PLAINTEXT might work, too.
    FirstInDoubt,
}

/// The advertised address of a listener, from the best for other brokers to the worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Reach {
    /// The host of a voter of the quorum.
    Voter,
    /// A private IP address, or a name without a domain, such as that of a container.
    Private,
    Public,
    /// Another port than the bound one, so something outside forwards it.
    Forwarded,
    Loopback,
    ForwardedLoopback,
}

pub(super) fn choose(broker: &Reader<'_>) -> Choice {
    let (store, served) = (StoreUrl::of(broker), rules::served_listeners(broker));
    let advertised = rules::advertised_listeners(broker).unwrap_or_else(|| served.clone());
    let is_plain = |name: &str| protocol_of(broker, name) == Some(SecurityProtocol::Plaintext);
    let address = |bound: &Listener| {
        let advertised = advertised.iter().find(|listener| listener.name == bound.name)?;
        Some((reach(bound, advertised, &store), &advertised.endpoint.host))
    };
    let Some((first, others)) = served.split_first().filter(|_| store != StoreUrl::Embedded) else {
        return Choice::First;
    };
    let kafkas = others
        .iter()
        .find(|listener| listener.name == KAFKAS && is_plain(KAFKAS));
    let Some((kafkas_reach, kafkas_host)) = kafkas.and_then(address) else {
        return Choice::First;
    };
    let Some((first_reach, first_host)) = address(first).filter(|_| !lacks_secret(broker, &first.name))
    else {
        return Choice::Plaintext;
    };
    let is_first_unreachable =
        first_reach >= Reach::Loopback && kafkas_reach < Reach::Loopback && store.is_remote();
    match kafkas_reach.cmp(&first_reach) {
        Ordering::Greater => Choice::First,
        _ if is_first_unreachable => Choice::Plaintext,
        _ if !is_plain(&first.name) => Choice::FirstInDoubt,
        // The whole cluster may be on this machine, and its control listeners must not open to the network.
        Ordering::Less if first_reach == Reach::Loopback => Choice::FirstInDoubt,
        Ordering::Equal if kafkas_host != first_host => Choice::FirstInDoubt,
        Ordering::Less if kafkas_reach == Reach::Voter || first_reach >= Reach::Forwarded => {
            Choice::Plaintext
        }
        Ordering::Equal | Ordering::Less => Choice::PlaintextInDoubt,
    }
}

fn reach(bound: &Listener, advertised: &Listener, store: &StoreUrl) -> Reach {
    let host = &advertised.endpoint.host;
    let is_voter =
        matches!(store, StoreUrl::Quorum(voters) if voters.iter().any(|(_, voter)| voter.host == *host));
    let is_private = match host.parse() {
        Ok(IpAddr::V4(ip)) => ip.is_private(),
        Ok(IpAddr::V6(ip)) => ip.is_unique_local(),
        Err(_) => !host.contains('.'),
    };
    match (
        advertised.endpoint.is_loopback(),
        advertised.endpoint.port != bound.endpoint.port,
    ) {
        (true, true) => Reach::ForwardedLoopback,
        (true, false) => Reach::Loopback,
        (false, true) => Reach::Forwarded,
        (false, false) if is_voter => Reach::Voter,
        (false, false) if is_private => Reach::Private,
        (false, false) => Reach::Public,
    }
}

#[cfg(test)]
mod tests {
    use crate::{BrokerConfig, Settings};

    const ETCD: &str = "etcd://store:1";

    /// The chosen listener, with a question mark if the broker warns. The first listener is bound to port 1, and PLAINTEXT to port 2.
    fn chosen(store: &str, first_protocol: &str, advertised: &str) -> String {
        let file = format!(
            "ringlog.store={store}\nlisteners=A://:1,PLAINTEXT://:2\nadvertised.listeners={advertised}\n\
             listener.security.protocol.map=A:{first_protocol},PLAINTEXT:PLAINTEXT\n\
             ssl.keystore.type=PEM\nssl.keystore.location=k\nsasl.enabled.mechanisms=SCRAM-SHA-512"
        );
        let mut settings = Settings::default();
        settings.add_file(file.as_bytes()).unwrap();
        let (config, warnings) = BrokerConfig::from_settings(settings).unwrap();
        let warns = warnings
            .iter()
            .any(|warning| warning.to_string().contains("to choose one"));
        config.replication.listener + if warns { "?" } else { "" }
    }

    /// Breaks in production: the brokers of a compose file for Kafka cannot replicate.
    #[test]
    fn a_file_for_kafka_replicates_through_plaintext() {
        for (store, protocol, advertised) in [
            (ETCD, "PLAINTEXT", "A://localhost:1,PLAINTEXT://kafka1:2"),
            (ETCD, "PLAINTEXT", "A://localhost:11,PLAINTEXT://localhost:2"),
            (ETCD, "PLAINTEXT", "A://10.0.0.1:30001,PLAINTEXT://k-0.k.svc:2"),
            (ETCD, "SSL", "A://localhost:1,PLAINTEXT://kafka1:2"),
            (
                "quorum://1@k.svc:9",
                "PLAINTEXT",
                "A://k.example:1,PLAINTEXT://k.svc:2",
            ),
            ("quorum://1@k:9", "SASL_SSL", "A://k:1,PLAINTEXT://k:2"),
        ] {
            assert_eq!(
                chosen(store, protocol, advertised),
                "PLAINTEXT",
                "{protocol} {advertised}"
            );
        }
        for advertised in [
            "A://kafka.example.com:1,PLAINTEXT://10.0.0.1:2",
            "A://same.example:1,PLAINTEXT://same.example:2",
        ] {
            assert_eq!(
                chosen(ETCD, "PLAINTEXT", advertised),
                "PLAINTEXT?",
                "{advertised}"
            );
        }
    }

    /// Breaks in production: after an upgrade, brokers cannot replicate, or do it without TLS.
    #[test]
    fn a_file_of_an_earlier_release_keeps_its_first_listener() {
        for (store, protocol, advertised, expected) in [
            (ETCD, "PLAINTEXT", "A://kafka1:1,PLAINTEXT://localhost:2", "A"),
            (
                ETCD,
                "PLAINTEXT",
                "A://10.0.0.1:1,PLAINTEXT://kafka.example.com:2",
                "A",
            ),
            (ETCD, "PLAINTEXT", "A://localhost:1,PLAINTEXT://localhost:12", "A"),
            (ETCD, "PLAINTEXT", "A://kafka1:1", "A"),
            (
                ETCD,
                "PLAINTEXT",
                "A://one.example:1,PLAINTEXT://other.example:2",
                "A?",
            ),
            (ETCD, "SSL", "A://k.example:1,PLAINTEXT://10.0.0.1:2", "A?"),
            (
                "etcd://localhost:1",
                "PLAINTEXT",
                "A://localhost:1,PLAINTEXT://k:2",
                "A?",
            ),
            (
                "embedded",
                "PLAINTEXT",
                "A://localhost:1,PLAINTEXT://kafka1:2",
                "A",
            ),
        ] {
            assert_eq!(
                chosen(store, protocol, advertised),
                expected,
                "{protocol} {advertised}"
            );
        }
    }
}
