//! Where the control listener is, and who may use it.

use super::broker::BrokerConfig;
use super::control_tls::TlsDemand;
use super::error::ConfigError;
use super::listener::{Endpoint, Listener};
use super::roles::Roles;
use super::security::ListenerSecurity;
use super::settings::{Origin, Problem, Warning};
use super::store_url::StoreUrl;
use super::tls::ClientAuth;
use super::voters::{CONTROL_LISTENER, STORE};

/// 128 bits in hexadecimal digits.
const SECRET_CHARACTERS_ADVISED: usize = 32;

/// The peers that may read and change the metadata through the control listener, and act as brokers on the inter-broker listener.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ControlAdmission {
    /// Peers that prove the cluster's secret.
    Secret,
    /// Peers with a trusted certificate, which the inter-broker listener requires, too. No port for clients asks for one, so only brokers
    /// have one.
    Certificate,
    /// Nothing tells a broker from a stranger, so no other machine is admitted.
    ThisMachine,
    /// `ringlog.cluster.secret.required=false`
    Everybody,
}

impl BrokerConfig {
    /// The address to bind: as configured, or as in the list of voters, or any port on the interface of a listener.
    pub fn control_endpoint(&self) -> Endpoint {
        let fixed = self.control_listener.as_ref().or(self.as_voter()).cloned();
        fixed.unwrap_or_else(|| Endpoint {
            host: self.host_for_brokers(&self.listeners.bound).unwrap_or_default(),
            port: 0,
        })
    }

    /// Whether the other voters could rely on this node as a voter: they must find it at the same address after each restart.
    pub fn can_vote(&self) -> bool {
        let StoreUrl::Quorum(voters) = &self.store else {
            return false;
        };
        let bound = self.control_endpoint();
        let advertised = Endpoint {
            host: match bound.host.is_empty() || bound.is_wildcard() {
                true => self.advertised_control_host(),
                false => bound.host,
            },
            port: bound.port,
        };
        let is_reached = !advertised.is_loopback() || voters.iter().all(|(_, voter)| voter.is_loopback());
        self.roles != Roles::Broker && advertised.port != 0 && is_reached
    }

    /// The host at which other members reach a control listener that is bound to all interfaces.
    pub fn advertised_control_host(&self) -> String {
        let as_voter = self
            .as_voter()
            .filter(|voter| !voter.is_wildcard())
            .map(|voter| voter.host.clone());
        let host = as_voter.or_else(|| self.host_for_brokers(&self.listeners.advertised));
        host.or_else(|| self.controller_host.clone())
            .unwrap_or_else(|| "localhost".to_owned())
    }

    /// The host of the listener between brokers, or of the first listener if only that is not on loopback.
    ///
    /// The first listener comes first if the control listener's certificate must name the host. Releases up to 0.5.0 took that host, so
    /// their certificates may name no other.
    fn host_for_brokers(&self, listeners: &[Listener]) -> Option<String> {
        let mut candidates = [self.between_brokers(listeners), listeners.first()];
        if self
            .control_tls
            .as_ref()
            .is_some_and(|control| control.tls.checks_host_names)
        {
            candidates.reverse();
        }
        let candidates = candidates.into_iter().flatten();
        let best = candidates.min_by_key(|listener| listener.endpoint.is_loopback());
        best.map(|listener| listener.endpoint.host.clone())
    }

    /// The peers that the control listener admits.
    pub fn control_admission(&self) -> ControlAdmission {
        let is_quorum = matches!(self.store, StoreUrl::Quorum(_));
        let needs_certificate = self.control_tls.as_ref().is_some_and(|control| {
            control.tls.client_auth == ClientAuth::Required
                && matches!(control.demand, TlsDemand::Required | TlsDemand::OnceAllHaveIt)
        });
        if !is_quorum || (self.cluster_secret.is_some() && self.cluster_secret_required) {
            ControlAdmission::Secret
        } else if needs_certificate && self.followers_need_certificates() && !self.clients_have_certificates()
        {
            ControlAdmission::Certificate
        } else if self.cluster_secret_required {
            ControlAdmission::ThisMachine
        } else {
            ControlAdmission::Everybody
        }
    }

    /// Whether a client without a certificate cannot pose as a follower. A dedicated controller has no followers.
    fn followers_need_certificates(&self) -> bool {
        let between = self.listeners.security.get(&self.replication.listener);
        self.is_dedicated_controller() || between.is_some_and(ListenerSecurity::needs_certificate)
    }

    /// Whether a port for clients asks for certificates. Their CA is often that of the brokers, also if the truststores are different
    /// files. Clients use the inter-broker listener if other machines reach no other.
    fn clients_have_certificates(&self) -> bool {
        let between = &self.replication.listener;
        let is_for_brokers = self.listeners.remote().any(|listener| listener.name != *between);
        let listeners = self.listeners.security.iter();
        let for_clients = listeners.filter(|(name, _)| !is_for_brokers || *name != between);
        let for_clients = for_clients.filter_map(|(_, security)| security.tls.as_ref());
        for_clients
            .chain(self.http_tls())
            .any(|tls| tls.client_auth != ClientAuth::None)
    }

    /// The refusal of a node that needs other machines, and would admit none. The only voter in a file of Kafka needs none: that is how
    /// Kafka describes a single broker.
    pub(super) fn missing_secret(&self) -> Option<Problem> {
        let is_of_kafka = self.settings.values().contains_key(STORE) && self.origin(STORE) == Origin::Derived;
        let is_single = is_of_kafka
            && self.roles == Roles::Combined
            && matches!(&self.store, StoreUrl::Quorum(voters) if voters.len() == 1)
            && self.as_voter().is_some();
        let is_cut_off = self.control_admission() == ControlAdmission::ThisMachine && self.store.is_remote();
        (is_cut_off && !is_single).then(|| Problem {
            origin: None,
            error: ConfigError::Conflict(
                "A quorum beyond loopback needs a secret, or strangers could join it. Set ringlog.cluster.secret on all nodes to one \
                 output of `openssl rand -hex 32`. If the cluster already runs without one, set ringlog.cluster.secret.required=false \
                 until all nodes have it."
                    .to_owned(),
            ),
        })
    }

    pub(super) fn control_warnings(&self) -> Vec<Warning> {
        let mut said = Vec::new();
        let endpoint = self.control_endpoint();
        if self.control_admission() == ControlAdmission::Everybody && !endpoint.is_loopback() {
            said.push(format!(
                "the control listener {endpoint} lets strangers read and change the cluster's metadata. Remove \
                 ringlog.cluster.secret.required=false when all brokers have ringlog.cluster.secret. See docs/operate/secure-cluster.md"
            ));
        }
        let is_named = self.is_named(CONTROL_LISTENER);
        if self.control_admission() == ControlAdmission::ThisMachine && is_named && !endpoint.is_loopback() {
            said.push(format!(
                "the control listener {endpoint} rejects other machines. Set ringlog.cluster.secret on all nodes to admit their brokers"
            ));
        }
        if self.has_short_secret() {
            said.push(format!(
                "ringlog.cluster.secret has fewer than {SECRET_CHARACTERS_ADVISED} characters. Whoever records a connection between \
                 brokers can try to guess it: use the output of `openssl rand -hex 32`"
            ));
        }
        if endpoint.is_loopback() && self.store.is_remote() {
            said.push(format!(
                "the control listener is on {}, which brokers on other machines cannot reach. Set ringlog.control.listener",
                endpoint.host
            ));
        }
        said.into_iter().map(Warning::BetweenBrokers).collect()
    }

    pub(super) fn has_short_secret(&self) -> bool {
        let is_short = |secret: &String| secret.chars().count() < SECRET_CHARACTERS_ADVISED;
        self.store != StoreUrl::Embedded && self.cluster_secret.as_ref().is_some_and(is_short)
    }

    fn as_voter(&self) -> Option<&Endpoint> {
        match &self.store {
            StoreUrl::Quorum(voters) => voters
                .iter()
                .find(|(id, _)| *id == self.node_id)
                .map(|(_, endpoint)| endpoint),
            StoreUrl::Embedded | StoreUrl::Etcd(_) | StoreUrl::ZooKeeper(..) => None,
        }
    }

    fn between_brokers<'a>(&self, listeners: &'a [Listener]) -> Option<&'a Listener> {
        listeners
            .iter()
            .find(|listener| listener.name == self.replication.listener)
    }
}

#[cfg(test)]
mod tests {
    use super::super::{DirectoryUse, Settings};
    use super::*;

    const LOGINS: &str = "listener.security.protocol.map=A:PLAINTEXT,B:SASL_PLAINTEXT\nsasl.enabled.mechanisms=SCRAM-SHA-512\n";

    fn start(file: &str) -> (BrokerConfig, String) {
        let mut settings = Settings::default();
        settings.add_file(file.as_bytes()).unwrap();
        let (config, warnings) = BrokerConfig::from_settings(settings).unwrap();
        (config, warnings.iter().map(ToString::to_string).collect())
    }

    /// Breaks in production: a decommission gives a vote to a broker that the voters lose at its next restart.
    #[test]
    fn a_voter_needs_a_fixed_address_that_the_others_reach() {
        let can_vote = |voter: &str, more: &str| {
            let secret = "ringlog.cluster.secret=0123456789abcdef";
            let file = format!("node.id=4\nringlog.store=quorum://1@{voter}:9\n{secret}\n{more}");
            start(&file).0.can_vote()
        };
        assert!(can_vote("a", "ringlog.control.listener=d:9"));
        assert!(can_vote("127.0.0.1", "ringlog.control.listener=127.0.0.1:8"));
        assert!(!can_vote("a", "ringlog.control.listener=127.0.0.1:8"));
        assert!(!can_vote(
            "a",
            "ringlog.control.listener=d:9\nprocess.roles=broker"
        ));
        assert!(!can_vote("127.0.0.1", ""));
    }

    /// Breaks in production: brokers on several machines depose each other once a second.
    #[test]
    fn the_control_listener_is_where_other_brokers_reach_it() {
        let etcd = format!(
            "ringlog.store=etcd://store:1\n{LOGINS}listeners=A://127.0.0.1:1,B://0.0.0.0:2\n\
                            advertised.listeners=A://127.0.0.1:1,B://b:2\n"
        );
        let (config, said) = start(&format!("{etcd}inter.broker.listener.name=B"));
        assert_eq!(
            (
                &*config.control_endpoint().host,
                &*config.advertised_control_host(),
                &*said
            ),
            ("0.0.0.0", "b", "")
        );
        assert!(start(&etcd).1.contains("Set ringlog.control.listener"));
        let public = "ringlog.store=etcd://store:1\nlisteners=OUT://203.0.113.5:1,PLAINTEXT://10.0.0.5:2\n\
                      listener.security.protocol.map=OUT:PLAINTEXT,PLAINTEXT:PLAINTEXT\n";
        assert_eq!(start(public).0.control_endpoint().host, "10.0.0.5");
        let tls = "listener.security.protocol.map=OUT:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:SSL\n\
                   ssl.keystore.type=PEM\nssl.keystore.location=k";
        assert_eq!(
            start(&format!("{public}{tls}")).0.control_endpoint().host,
            "203.0.113.5"
        );
        let (voter, _) = start("ringlog.store=quorum://1@v:9\nringlog.control.listener=0.0.0.0:9");
        assert_eq!(voter.advertised_control_host(), "v");
    }

    /// Breaks in production: everybody on the network can remove voters, and the operator does not know it.
    #[test]
    fn a_quorum_warns_of_an_optional_or_short_secret() {
        let secret = "ringlog.cluster.secret=0123456789abcdef0123456789abcdef";
        for (file, part) in [
            (
                "1@127.0.0.1:9\nringlog.cluster.secret=known to three brokers",
                "fewer than 32",
            ),
            (
                "1@10.0.0.1:9\nringlog.cluster.secret.required=false",
                "lets strangers",
            ),
            (
                &format!("1@10.0.0.1:9\n{secret}\nringlog.cluster.secret.required=false"),
                "Remove",
            ),
            (
                "1@127.0.0.1:9\nringlog.control.listener=0.0.0.0:9",
                "rejects other machines",
            ),
        ] {
            let (_, said) = start(&format!("ringlog.store=quorum://{file}"));
            assert!(said.contains(part), "{file}: {said}");
        }
        for quiet in ["1@127.0.0.1:9", &format!("1@10.0.0.1:9\n{secret}")] {
            assert_eq!(start(&format!("ringlog.store=quorum://{quiet}")).1, "");
        }
    }

    /// Breaks in production: a stranger, or a client with its certificate, joins the cluster. Or a single container does not start.
    #[test]
    fn other_machines_need_the_secret_or_a_certificate_that_no_client_has() {
        use ControlAdmission::{Certificate, Everybody, Secret, ThisMachine};
        let three = "ringlog.store=quorum://1@a:9,2@b:9,3@c:9";
        let keys = "ssl.keystore.type=PEM\nssl.keystore.location=k\nssl.truststore.type=PEM\nssl.truststore.location=t";
        let mtls = "ssl.client.auth=required\ninter.broker.listener.name=A\nlisteners=A://:1";
        let with_clients = |protocol: &str| {
            format!(
                "{mtls},B://:2\nlistener.security.protocol.map=A:SSL,B:{protocol}\nsasl.enabled.mechanisms=SCRAM-SHA-512"
            )
        };
        let alone = format!("{mtls}\nlistener.security.protocol.map=A:SSL");
        let (with_passwords, with_certificates) = (with_clients("SASL_SSL"), with_clients("SSL"));
        let only_control = "ringlog.control.tls=required\nlistener.name.controller.ssl.client.auth=required";
        let controller = format!("{only_control}\nprocess.roles=controller");
        for (store, more, admission, starts) in [
            ("ringlog.store=etcd://e:1", "", Secret, true),
            (
                three,
                "ringlog.cluster.secret=known to three brokers",
                Secret,
                true,
            ),
            (three, "ringlog.cluster.secret.required=false", Everybody, true),
            (three, with_passwords.as_str(), Certificate, true),
            (three, with_certificates.as_str(), ThisMachine, false),
            (three, alone.as_str(), ThisMachine, false),
            (three, only_control, ThisMachine, false),
            (three, controller.as_str(), Certificate, true),
            (three, "", ThisMachine, false),
            ("ringlog.store=quorum://1@a:9", "", ThisMachine, false),
            ("ringlog.store.next=quorum://1@a:9", "", ThisMachine, false),
            ("controller.quorum.voters=1@a:9", "node.id=2", ThisMachine, false),
            ("controller.quorum.voters=1@a:9", "", ThisMachine, true),
            (
                "ringlog.store=quorum://1@localhost:8,2@localhost:9",
                "ringlog.control.listener=:8",
                ThisMachine,
                true,
            ),
        ] {
            let mut settings = Settings::default();
            let file = format!("{store}\n{keys}\n{more}");
            settings.add_file(file.as_bytes()).unwrap();
            let (config, _) = BrokerConfig::for_directory(settings, &|_| DirectoryUse::New).unwrap();
            let found = (config.control_admission(), config.missing_secret().is_none());
            assert_eq!(found, (admission, starts), "{file}");
        }
    }
}
