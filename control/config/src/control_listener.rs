//! Where the control listener is, and who may use it.

use super::broker::BrokerConfig;
use super::control_tls::TlsDemand;
use super::listener::{Endpoint, Listener};
use super::settings::Warning;
use super::store_url::StoreUrl;
use super::tls::ClientAuth;

/// 128 bits in hexadecimal digits.
const SECRET_CHARACTERS_ADVISED: usize = 32;

impl BrokerConfig {
    /// The address to bind: as configured, or as in the list of voters, or any port on the interface of a listener.
    pub fn control_endpoint(&self) -> Endpoint {
        let fixed = self.control_listener.as_ref().or(self.as_voter()).cloned();
        fixed.unwrap_or_else(|| Endpoint {
            host: self.host_for_brokers(&self.listeners.bound).unwrap_or_default(),
            port: 0,
        })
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

    /// The only hosts beside loopback from which the control listener takes changes. `None`: the address does not count.
    ///
    /// Without a secret and certificates, only its address tells a broker from a stranger. That is enough if the brokers
    /// replicate through loopback, and all clients of other machines have to authenticate.
    pub fn control_hosts(&self) -> Option<Vec<String>> {
        let StoreUrl::Quorum(voters) = &self.store else {
            return None;
        };
        let between = self.between_brokers(&self.listeners.bound)?;
        let protection = self.protection();
        let is_closed = protection.is_authenticated && !protection.has_open_listener;
        let voters = voters.iter().map(|(_, endpoint)| endpoint.host.clone());
        let own = [self.control_endpoint().host, self.advertised_control_host()];
        (self.cluster_secret.is_none() && between.endpoint.is_loopback() && is_closed)
            .then(|| voters.chain(own).filter(|host| !host.is_empty()).collect())
    }

    pub(super) fn control_warnings(&self) -> Vec<Warning> {
        let mut said = Vec::new();
        let endpoint = self.control_endpoint();
        let needs_secret = self.cluster_secret.is_some() && self.cluster_secret_required;
        let needs_certificate = self.control_tls.as_ref().is_some_and(|control| {
            control.tls.client_auth == ClientAuth::Required && control.demand != TlsDemand::Optional
        });
        if matches!(self.store, StoreUrl::Quorum(_)) && !endpoint.is_loopback() && !needs_secret {
            let who = match (needs_certificate, self.control_hosts()) {
                (true, _) => "every client with a trusted certificate",
                (false, Some(_)) => "everybody on the machines of the voters",
                (false, None) => "everybody who reaches it",
            };
            let remedy = match self.cluster_secret {
                Some(_) => "Remove ringlog.cluster.secret.required=false when all brokers have the secret",
                None => "Set ringlog.cluster.secret",
            };
            said.push(format!(
                "the control listener {endpoint} lets {who} read and change the cluster's metadata. {remedy}. See docs/operate/secure-cluster.md"
            ));
        }
        let is_short = |secret: &String| secret.chars().count() < SECRET_CHARACTERS_ADVISED;
        if self.store != StoreUrl::Embedded && self.cluster_secret.as_ref().is_some_and(is_short) {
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
    use super::super::Settings;
    use super::*;

    const LOGINS: &str = "listener.security.protocol.map=A:PLAINTEXT,B:SASL_PLAINTEXT\nsasl.enabled.mechanisms=SCRAM-SHA-512\n";

    fn start(file: &str) -> (BrokerConfig, String) {
        let mut settings = Settings::default();
        settings.add_file(file.as_bytes()).unwrap();
        let (config, warnings) = BrokerConfig::from_settings(settings).unwrap();
        (config, warnings.iter().map(ToString::to_string).collect())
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
    fn a_quorum_warns_of_a_missing_or_short_secret() {
        let secret = "ringlog.cluster.secret=0123456789abcdef0123456789abcdef";
        for (file, part) in [
            (
                "1@127.0.0.1:9\nringlog.cluster.secret=known to three brokers",
                "fewer than 32",
            ),
            ("1@10.0.0.1:9", "Set ringlog.cluster.secret"),
            (
                "1@127.0.0.1:9\nringlog.control.listener=0.0.0.0:9",
                "everybody who reaches it",
            ),
            (
                &format!("1@10.0.0.1:9\n{secret}\nringlog.cluster.secret.required=false"),
                "Remove",
            ),
        ] {
            let (_, said) = start(&format!("ringlog.store=quorum://{file}"));
            assert!(said.contains(part), "{file}: {said}");
        }
        for quiet in ["1@127.0.0.1:9", &format!("1@10.0.0.1:9\n{secret}")] {
            assert_eq!(start(&format!("ringlog.store=quorum://{quiet}")).1, "");
        }
    }

    /// Breaks in production: strangers bypass authentication through the control listener, or brokers are locked out.
    #[test]
    fn addresses_count_only_if_all_other_machines_must_authenticate() {
        let hosts = |listeners| {
            start(&format!(
                "ringlog.store=quorum://1@h:9\n{LOGINS}listeners={listeners}"
            ))
            .0
            .control_hosts()
        };
        assert!(hosts("A://127.0.0.1:1,B://:2").unwrap().contains(&"h".to_owned()));
        assert_eq!(hosts("A://:1,B://:2"), None);
        assert_eq!(hosts("A://127.0.0.1:1"), None);
    }
}
