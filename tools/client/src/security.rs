//! How commands protect their connections: `--command-config`, with the properties of Kafka's tools.

use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use config::{
    ConfigError, CredentialSource, Environment, Overrides, SecurityProtocol, SettingsError, TlsSettings,
};
use net::sasl::authenticate;
use net::tls::{ClientTlsError, HostNameCheck, TlsClient, client_tls};
use net::transport::Transport;
use types::{SaslCredentials, SaslMechanism, base64};

use super::Dialer;
use super::token::Tokens;

#[derive(Debug, Clone, Default)]
pub struct Security {
    tls: Option<TlsClient>,
    credentials: Option<Credentials>,
    /// For the brokers' admin ports.
    admin_tls: Option<TlsClient>,
    admin_user: Option<AdminUser>,
    dialer: Option<Arc<dyn Dialer>>,
    pub(super) client_id: Option<&'static str>,
    /// See [`Security::only_for_cluster`].
    pub(super) cluster_id: Option<String>,
}

#[derive(Debug, Clone)]
enum Credentials {
    Password(SaslCredentials),
    Token(Tokens),
}

/// The header `Authorization`. Never shown.
#[derive(Clone)]
struct AdminUser(String);

impl fmt::Debug for AdminUser {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AdminUser")
    }
}

#[derive(Debug, thiserror::Error)]
pub enum SecurityError {
    #[error("cannot read {}: {source}", path.display())]
    File { path: PathBuf, source: io::Error },
    #[error("{}: {source}", path.display())]
    Properties { path: PathBuf, source: SettingsError },
    #[error("{0}")]
    Config(#[from] ConfigError),
    #[error("ssl.endpoint.identification.algorithm is {0}: expected https, or nothing for no check")]
    HostNameCheck(String),
    #[error("{0}")]
    Tls(#[from] ClientTlsError),
}

impl Security {
    pub fn read(path: &Path) -> Result<Security, SecurityError> {
        let bytes = reactor::disk::read(path).map_err(|source| SecurityError::File {
            path: path.to_owned(),
            source,
        })?;
        let values = config::client_properties(&bytes, &Environment::of_process(reactor::disk::read));
        Security::of(path, &values.map_err(|source| in_file(path, source))?)
    }

    /// From the properties of a file that has been read.
    pub fn of(path: &Path, values: &Overrides) -> Result<Security, SecurityError> {
        let set = |name: &str| values.get(name).map(|value| value.trim().to_owned());
        let get = |name: &'static str| set(name).filter(|value| !value.is_empty());
        // Rejects unknown protocols.
        let source = config::credential_source(values).map_err(|source| in_file(path, source))?;
        let protocol = get("security.protocol").and_then(|name| SecurityProtocol::parse(&name));
        let tls = || -> Result<TlsClient, SecurityError> {
            let check = match set("ssl.endpoint.identification.algorithm").as_deref() {
                None => HostNameCheck::Https,
                Some("") => HostNameCheck::None,
                Some(name) if name.eq_ignore_ascii_case("https") => HostNameCheck::Https,
                Some(name) => return Err(SecurityError::HostNameCheck(name.to_owned())),
            };
            Ok(client_tls(&TlsSettings::read(&get)?, check)?)
        };
        let has_trust = values.keys().any(|name| name.starts_with("ssl.truststore."));
        let (tls, admin_tls) = match protocol {
            Some(protocol) if protocol.has_tls() => {
                let tls = tls()?;
                (Some(tls.clone()), Some(tls))
            }
            // The listener has no TLS, but the admin port may have it.
            _ if has_trust => (None, Some(tls()?)),
            _ => (None, None),
        };
        let admin_user = get("ringlog.admin.user").zip(get("ringlog.admin.password"));
        let admin_user = admin_user.map(|(user, password)| {
            let credentials = base64::encode(format!("{user}:{password}").as_bytes());
            AdminUser(format!("Basic {credentials}"))
        });
        let credentials = source.map(|source| match source {
            CredentialSource::Password(credentials) => Credentials::Password(credentials),
            CredentialSource::Token(source) => Credentials::Token(Tokens::new(source)),
        });
        Ok(Security {
            tls,
            credentials,
            admin_tls,
            admin_user,
            ..Security::default()
        })
    }

    /// All connections to brokers come from `dialer`.
    pub fn of_dialer(dialer: Arc<dyn Dialer>) -> Security {
        Security {
            dialer: Some(dialer),
            ..Security::default()
        }
    }

    /// The client id of the requests of a [`Cluster`](crate::Cluster), for the quotas and the logs of its brokers.
    pub fn with_client_id(self, client_id: &'static str) -> Security {
        Security {
            client_id: Some(client_id),
            ..self
        }
    }

    /// A [`Cluster`](crate::Cluster) asks each new connection for its cluster id, and rejects another one: a name can move.
    pub fn only_for_cluster(self, cluster_id: &str) -> Security {
        Security {
            cluster_id: Some(cluster_id.to_owned()),
            ..self
        }
    }

    pub(super) fn dialer(&self) -> Option<&dyn Dialer> {
        self.dialer.as_deref()
    }

    pub fn has_tls(&self) -> bool {
        self.tls.is_some()
    }

    /// Whether the connections may depend on this SCRAM user. The credentials of a delegation token do not name its owner.
    pub fn may_act_as(&self, user: &str) -> bool {
        match &self.credentials {
            Some(Credentials::Password(credentials)) => credentials.is_token || credentials.user == user,
            Some(Credentials::Token(_)) => false,
            None => self.dialer().and_then(Dialer::user) == Some(user),
        }
    }

    pub(super) fn has_credentials(&self) -> bool {
        self.credentials.is_some()
    }

    pub(super) fn mechanism(&self) -> Option<SaslMechanism> {
        self.credentials.as_ref().map(|credentials| match credentials {
            Credentials::Password(credentials) => credentials.mechanism,
            Credentials::Token(_) => SaslMechanism::OAuthBearer,
        })
    }

    /// Connects without authenticating.
    pub(super) async fn open(&self, address: SocketAddr, host: &str) -> io::Result<Transport> {
        // A connection past the dialer would not be that of its user.
        if self.dialer.is_some() {
            return Err(io::ErrorKind::Unsupported.into());
        }
        match &self.tls {
            None => Transport::connect(address).await,
            // An IPv6 address has brackets around it.
            Some(tls) => Transport::connect_tls(address, host.trim_matches(['[', ']']), tls).await,
        }
    }

    /// `host`: the name that the user or the cluster gave this address.
    #[reactor::boxed(?Send)]
    pub async fn connect(&self, address: SocketAddr, host: &str) -> io::Result<Transport> {
        Ok(self.log_in(address, host).await?.0)
    }

    /// Like [`Security::connect`]. Also returns the lifetime of the login, if the broker limits it.
    pub(super) async fn log_in(
        &self,
        address: SocketAddr,
        host: &str,
    ) -> io::Result<(Transport, Option<Duration>)> {
        let transport = self.open(address, host).await?;
        let lifetime = match &self.credentials {
            None => None,
            Some(Credentials::Password(credentials)) => authenticate(&transport, credentials).await?,
            Some(Credentials::Token(tokens)) => {
                authenticate(&transport, &tokens.credentials().await?).await?
            }
        };
        Ok((transport, lifetime))
    }

    /// The trust for the admin port of a broker.
    pub(super) fn admin_tls(&self) -> Option<&TlsClient> {
        self.admin_tls.as_ref()
    }

    /// The header `Authorization` for the admin port of a broker.
    pub(super) fn admin_authorization(&self) -> Option<&str> {
        self.admin_user.as_ref().map(|user| user.0.as_str())
    }
}

fn in_file(path: &Path, source: SettingsError) -> SecurityError {
    SecurityError::Properties {
        path: path.to_owned(),
        source,
    }
}
