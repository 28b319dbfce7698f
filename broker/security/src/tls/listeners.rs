//! The certificates of the listeners. They change while the broker runs.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use config::{ClientAuth, ClientListeners, ControlTls, ListenerTls, TlsDemand, TlsSettings};
use net::listener::Listener;
use net::tls::{
    self, CertificateDer, ClientTlsError, Files, Identity, LoadError, Loaded, Offer, PrincipalRules,
    PrincipalRulesError, TlsConfigError, TlsServer, load,
};
use node::cluster::tls::BrokerTls;
use node::metrics::Snapshot;
use reactor::Task;

/// How often the files are read. A guess: a new certificate is in use long before the old one expires.
const RELOAD_INTERVAL: Duration = Duration::from_secs(5);

/// Why a listener cannot offer TLS.
#[derive(Debug, thiserror::Error)]
#[error("listener {listener}: {source}")]
pub struct ListenerTlsError {
    listener: String,
    source: Refused,
}

#[derive(Debug, thiserror::Error)]
enum Refused {
    #[error("{0}")]
    Load(#[from] LoadError),
    #[error("{0}")]
    Config(#[from] TlsConfigError),
    #[error("ssl.principal.mapping.rules: {0}")]
    Rules(#[from] PrincipalRulesError),
    #[error("connections to other brokers: {0}")]
    Client(#[from] ClientTlsError),
    #[error("it needs a private key and a certificate: set ssl.keystore.location")]
    NoKey,
    #[error("ssl.client.auth needs certificates to trust: set ssl.truststore.location")]
    NoTrust,
}

/// The certificates in use, for metrics.
#[derive(Debug, Default)]
pub struct Certificates(Mutex<BTreeMap<String, InUse>>);

#[derive(Debug, Default)]
struct InUse {
    certificates: Vec<Described>,
    /// Changes of the files that could not be used.
    refused: u64,
}

#[derive(Debug)]
pub(super) struct Described {
    store: &'static str,
    subject: String,
    expires_ms: i64,
    /// The log has warned that it has expired.
    is_expired: bool,
}

/// Gives the control listener its protocol. `brokers` connects to those of other brokers.
pub fn secure_control(
    settings: &ControlTls,
    listener: Listener,
    certificates: &Arc<Certificates>,
    brokers: &BrokerTls,
) -> Result<Listener, ListenerTlsError> {
    let server = offer(&settings.listener, &settings.tls, certificates, Some(brokers))?;
    Ok(match settings.demand {
        TlsDemand::Required => listener.with_tls(server),
        // The gate of each connection decides whether it may lack TLS.
        TlsDemand::Optional | TlsDemand::OnceAllHaveIt | TlsDemand::Opportunistic => {
            listener.with_optional_tls(server)
        }
    })
}

/// The TLS of one listener, until the broker ends. `brokers`: for connections to the same listener of other brokers, if
/// they use it.
pub fn offer(
    listener: &str,
    settings: &ListenerTls,
    certificates: &Arc<Certificates>,
    brokers: Option<&BrokerTls>,
) -> Result<TlsServer, ListenerTlsError> {
    Ok(OfferedTls::new(listener, settings, certificates, brokers)?.server)
}

/// The TLS of one listener. It follows changes of the files.
pub struct OfferedTls {
    server: TlsServer,
    brokers: Option<BrokerTls>,
    watch: Task<()>,
}

impl OfferedTls {
    /// `brokers`: as for [`offer`].
    pub fn new(
        listener: &str,
        settings: &ListenerTls,
        certificates: &Arc<Certificates>,
        brokers: Option<&BrokerTls>,
    ) -> Result<OfferedTls, ListenerTlsError> {
        OfferedTls::begin(listener, settings, certificates, brokers, None)
    }

    /// `open`: the server that connections already get, which takes over the new settings.
    fn begin(
        listener: &str,
        settings: &ListenerTls,
        certificates: &Arc<Certificates>,
        brokers: Option<&BrokerTls>,
        open: Option<&TlsServer>,
    ) -> Result<OfferedTls, ListenerTlsError> {
        let (mut server, described, files) = read(listener, settings)?;
        renew(listener, brokers, settings, &files)?;
        warn_of_left_out(listener, &settings.stores);
        if let Some(open) = open {
            open.replace_by(&server);
            server = open.clone();
        }
        certificates.use_now(listener, described);
        certificates.note_expired(listener);
        let watch = Watch {
            listener: listener.to_owned(),
            settings: settings.clone(),
            server: server.clone(),
            certificates: certificates.clone(),
            brokers: brokers.cloned(),
            seen: files,
        };
        Ok(OfferedTls {
            server,
            brokers: brokers.cloned(),
            watch: reactor::spawn(watch.run()),
        })
    }

    pub fn server(&self) -> TlsServer {
        self.server.clone()
    }

    /// Takes key and trust from other places. New connections get them.
    pub fn change(
        &mut self,
        listener: &str,
        settings: &ListenerTls,
        certificates: &Arc<Certificates>,
    ) -> Result<(), ListenerTlsError> {
        let (brokers, open) = (self.brokers.as_ref(), Some(&self.server));
        let changed = OfferedTls::begin(listener, settings, certificates, brokers, open)?;
        self.watch.abort();
        *self = changed;
        Ok(())
    }

    /// Stops watching the certificates, when the listener has closed.
    pub fn end(self) {
        self.watch.abort();
    }
}

fn warn_of_left_out(listener: &str, settings: &TlsSettings) {
    if let Ok(offer) = Offer::of_names(&settings.protocols, &settings.cipher_suites)
        && !offer.left_out.is_empty()
    {
        let names = offer.left_out.join(",");
        tracing::warn!(
            listener,
            names,
            "unsupported TLS versions and cipher suites are not offered"
        );
    }
}

/// Connections to other brokers use the same keys and certificates.
fn renew(
    listener: &str,
    brokers: Option<&BrokerTls>,
    settings: &ListenerTls,
    files: &Files,
) -> Result<(), ListenerTlsError> {
    let renewed = brokers.map_or(Ok(()), |brokers| brokers.renew(settings, files));
    renewed.map_err(|error| ListenerTlsError {
        listener: listener.to_owned(),
        source: Refused::Client(error),
    })
}

/// Whether all keys and certificates can be used. Blocks the thread until their files are read.
pub fn check(listeners: &ClientListeners) -> Result<(), ListenerTlsError> {
    for (listener, security) in &listeners.security {
        if let Some(settings) = &security.tls {
            read(listener, settings)?;
        }
    }
    Ok(())
}

fn read(
    listener: &str,
    settings: &ListenerTls,
) -> Result<(TlsServer, Vec<Described>, Files), ListenerTlsError> {
    let read = Files::read(&settings.stores).map_err(Refused::from);
    let read = read.and_then(|files| {
        let (server, described) = server(settings, &files)?;
        Ok((server, described, files))
    });
    read.map_err(|source| ListenerTlsError {
        listener: listener.to_owned(),
        source,
    })
}

fn server(settings: &ListenerTls, files: &Files) -> Result<(TlsServer, Vec<Described>), Refused> {
    let Loaded {
        identity,
        trusted,
        offer,
    } = load(&settings.stores, files)?;
    let described = describe_all(identity.as_ref(), trusted.as_deref());
    let identity = identity.ok_or(Refused::NoKey)?;
    let rules = PrincipalRules::parse(&settings.principal_rules)?;
    let auth = match settings.client_auth {
        ClientAuth::None => tls::ClientAuth::None,
        ClientAuth::Requested => tls::ClientAuth::Requested(trusted.ok_or(Refused::NoTrust)?),
        ClientAuth::Required => tls::ClientAuth::Required(trusted.ok_or(Refused::NoTrust)?),
    };
    Ok((TlsServer::new(identity, &auth, &offer, rules)?, described))
}

pub(super) fn describe_all(
    identity: Option<&Identity>,
    trusted: Option<&[CertificateDer<'static>]>,
) -> Vec<Described> {
    let own = describe(
        "keystore",
        identity.map(|identity| &identity.chain[..]).unwrap_or_default(),
    );
    own.chain(describe("truststore", trusted.unwrap_or_default()))
        .collect()
}

fn describe(
    store: &'static str,
    certificates: &[CertificateDer<'static>],
) -> impl Iterator<Item = Described> {
    certificates.iter().filter_map(move |certificate| {
        Some(Described {
            store,
            subject: tls::subject(certificate).ok()?,
            expires_ms: tls::expires_ms(certificate).ok()?,
            is_expired: false,
        })
    })
}

struct Watch {
    listener: String,
    settings: ListenerTls,
    server: TlsServer,
    certificates: Arc<Certificates>,
    /// For connections to the same listener of other brokers, if they use it.
    brokers: Option<BrokerTls>,
    /// The files as they were last time. The listener may still use earlier ones.
    seen: Files,
}

impl Watch {
    async fn run(mut self) {
        let mut failures = 0;
        loop {
            self.certificates.note_expired(&self.listener);
            reactor::sleep(RELOAD_INTERVAL).await;
            let stores = self.settings.stores.clone();
            let read_twice = move || Ok::<_, LoadError>((Files::read(&stores)?, Files::read(&stores)?));
            let files = match reactor::background(read_twice).await {
                // A renewal between two files would give the old certificate the new CA.
                Ok((first, second)) if first != second => continue,
                Ok((files, _)) => files,
                Err(error) => {
                    // While a tool replaces a file, it may be missing. The next look finds it.
                    failures += 1;
                    if failures == 2 {
                        let listener = &self.listener;
                        self.certificates.count_refused(listener);
                        tracing::error!(listener, %error, "certificates cannot be read, and the old ones stay");
                    }
                    continue;
                }
            };
            failures = 0;
            if files == self.seen {
                continue;
            }
            let listener = &self.listener;
            let mut renewed = server(&self.settings, &files);
            if let (Ok(_), Some(brokers)) = (&renewed, &self.brokers)
                && let Err(error) = brokers.renew(&self.settings, &files)
            {
                renewed = Err(Refused::Client(error));
            }
            self.seen = files;
            let mut in_use = self.certificates.lock();
            let in_use = in_use.entry(listener.clone()).or_default();
            match renewed {
                Ok((server, described)) => {
                    self.server.replace_by(&server);
                    in_use.certificates = described;
                    tracing::info!(listener, "new connections get the changed certificates");
                }
                Err(error) => {
                    in_use.refused += 1;
                    tracing::error!(listener, %error, "the changed certificates cannot be used, and the old ones stay");
                }
            }
        }
    }
}

impl Certificates {
    pub(super) fn use_now(&self, listener: &str, described: Vec<Described>) {
        let mut in_use = self.lock();
        in_use.entry(listener.to_owned()).or_default().certificates = described;
    }

    pub(super) fn count_refused(&self, listener: &str) {
        self.lock().entry(listener.to_owned()).or_default().refused += 1;
    }

    /// Warns once of each certificate that has expired. The listener continues: only its peers refuse the certificate.
    pub(super) fn note_expired(&self, listener: &str) {
        let now_ms = reactor::wall_ms();
        let mut in_use = self.lock();
        let certificates = in_use.get_mut(listener).into_iter();
        for certificate in certificates.flat_map(|in_use| &mut in_use.certificates) {
            if !certificate.is_expired && certificate.expires_ms <= now_ms {
                certificate.is_expired = true;
                let (store, subject) = (certificate.store, certificate.subject.as_str());
                tracing::warn!(listener, store, subject, "a certificate has expired: renew it");
            }
        }
    }

    /// Forgets the certificates of a listener that has closed.
    pub fn forget(&self, listener: &str) {
        self.lock().remove(listener);
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, InUse>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn collect(&self, out: &mut Snapshot) {
        for (listener, in_use) in &*self.lock() {
            out.counter(
                "certificate_reloads_refused",
                "Changes of a listener's key, certificates or trust that could not be used.",
                &[("listener", listener)],
                in_use.refused,
            );
            for store in ["keystore", "truststore"] {
                let certificates = in_use.certificates.iter();
                let expired =
                    certificates.filter(|certificate| certificate.store == store && certificate.is_expired);
                out.gauge(
                    "certificates_expired",
                    "Certificates in a listener's keystore or truststore that have expired.",
                    &[("listener", listener), ("store", store)],
                    expired.count() as f64,
                );
            }
            // An old and a new authority often have the same name.
            let mut first_expiry = BTreeMap::new();
            for certificate in &in_use.certificates {
                let of_name = (certificate.store, certificate.subject.as_str());
                let expires_ms = first_expiry.entry(of_name).or_insert(certificate.expires_ms);
                *expires_ms = certificate.expires_ms.min(*expires_ms);
            }
            for ((store, subject), expires_ms) in first_expiry {
                out.gauge(
                    "certificate_expiry_timestamp_seconds",
                    "When a certificate expires, in seconds since 1970.",
                    &[("listener", listener), ("store", store), ("subject", subject)],
                    expires_ms as f64 / 1000.0,
                );
            }
        }
    }
}
