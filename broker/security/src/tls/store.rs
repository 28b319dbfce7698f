//! The certificates for connections to etcd or ZooKeeper. They follow the rules of all others, and change while the broker runs.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use config::{TlsSettings, ZooKeeperTls, decode_text_lossy};
use metadata::store::kv::{ClientConfig, StoreCertificates};
use net::tls::{
    self, ClientTlsError, Files, HostNameCheck, LoadError, Loaded, Offer, StoreError, TlsClient,
    TlsConfigError,
};

use super::listeners::{Certificates, Described, describe_all};

/// Where the certificates are.
pub enum StoreTlsFiles {
    /// All in PEM format. `identity` is our certificate and its key.
    Etcd {
        ca: PathBuf,
        identity: Option<(PathBuf, PathBuf)>,
    },
    ZooKeeper(ZooKeeperTls),
}

#[derive(Debug, thiserror::Error)]
pub enum StoreTlsError {
    #[error("{property}: {}: {source}", .path.display())]
    Read {
        property: &'static str,
        path: PathBuf,
        source: io::Error,
    },
    #[error("{property}: {source}")]
    Pem {
        property: &'static str,
        source: StoreError,
    },
    #[error("zookeeper.ssl.*: {0}")]
    Load(#[from] LoadError),
    #[error("zookeeper.ssl.*: {0}")]
    Trust(#[from] ClientTlsError),
    #[error("the certificates for the metadata store: {0}")]
    Config(#[from] TlsConfigError),
}

pub struct StoreTls {
    files: StoreTlsFiles,
    certificates: Arc<Certificates>,
    state: Mutex<State>,
}

struct State {
    /// The certificates in use: they have made a connection, or were read at the start.
    used: (Content, Arc<ClientConfig>),
    /// The files, while they differ from those in use.
    changed: Option<Changed>,
}

struct Changed {
    /// `None`: they cannot be read.
    content: Option<Content>,
    /// `None`: they are invalid.
    loaded: Option<(Arc<ClientConfig>, Vec<Described>)>,
    /// A problem is logged once, because the files stay the same until an operator changes them.
    is_logged: bool,
}

#[derive(PartialEq, Eq)]
enum Content {
    Etcd {
        ca: String,
        identity: Option<(String, String)>,
    },
    ZooKeeper(Files, Box<TlsSettings>),
}

impl StoreTls {
    /// Blocks the thread until the files are read. `certificates` gets their metrics, with the store's name as the listener.
    pub fn read(files: StoreTlsFiles, certificates: &Arc<Certificates>) -> Result<StoreTls, StoreTlsError> {
        let content = files.read()?;
        let (config, described) = files.load(&content)?;
        certificates.use_now(files.store(), described);
        certificates.note_expired(files.store());
        Ok(StoreTls {
            files,
            certificates: certificates.clone(),
            state: Mutex::new(State {
                used: (content, config),
                changed: None,
            }),
        })
    }

    fn log_once(&self, changed: &mut Changed, why: &str) {
        if !std::mem::replace(&mut changed.is_logged, true) {
            let store = self.files.store();
            self.certificates.count_refused(store);
            tracing::warn!(
                store,
                why,
                "the store's certificates have changed, but the new ones do not work: the old ones stay in use"
            );
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl StoreCertificates for StoreTls {
    fn used(&self) -> Arc<ClientConfig> {
        self.lock().used.1.clone()
    }

    fn changed(&self) -> Option<Arc<ClientConfig>> {
        self.certificates.note_expired(self.files.store());
        let read = self.files.read();
        let mut state = self.lock();
        let content = read.as_ref().ok();
        if content == Some(&state.used.0) {
            state.changed = None;
        } else if state
            .changed
            .as_ref()
            .is_none_or(|known| known.content.as_ref() != content)
        {
            let loaded = read.as_ref().map_err(ToString::to_string);
            let loaded =
                loaded.and_then(|content| self.files.load(content).map_err(|error| error.to_string()));
            let changed = state.changed.insert(Changed {
                content: read.ok(),
                loaded: None,
                is_logged: false,
            });
            match loaded {
                Ok(loaded) => changed.loaded = Some(loaded),
                Err(why) => self.log_once(changed, &why),
            }
        }
        let (config, _) = state.changed.as_ref()?.loaded.as_ref()?;
        Some(config.clone())
    }

    fn accept(&self) {
        let mut state = self.lock();
        if let Some(changed) = state.changed.take()
            && let Some((content, (config, described))) = changed.content.zip(changed.loaded)
        {
            let store = self.files.store();
            state.used = (content, config);
            self.certificates.use_now(store, described);
            tracing::info!(
                store,
                "the store's certificates have changed: the new ones are in use"
            );
        }
    }

    fn reject(&self, why: &str) {
        if let Some(changed) = &mut self.lock().changed {
            self.log_once(changed, why);
        }
    }
}

impl StoreTlsFiles {
    pub const ETCD_CA: &str = "ringlog.etcd.ca.file";
    pub const ETCD_CERTIFICATE: &str = "ringlog.etcd.certificate.file";
    pub const ETCD_KEY: &str = "ringlog.etcd.key.file";

    fn store(&self) -> &'static str {
        match self {
            StoreTlsFiles::Etcd { .. } => "etcd",
            StoreTlsFiles::ZooKeeper(_) => "zookeeper",
        }
    }

    fn read(&self) -> Result<Content, StoreTlsError> {
        Ok(match self {
            StoreTlsFiles::Etcd { ca, identity } => Content::Etcd {
                ca: text(Self::ETCD_CA, ca)?,
                identity: match identity {
                    Some((chain, key)) => {
                        Some((text(Self::ETCD_CERTIFICATE, chain)?, text(Self::ETCD_KEY, key)?))
                    }
                    None => None,
                },
            },
            StoreTlsFiles::ZooKeeper(tls) => {
                Content::ZooKeeper(Files::read(&tls.stores)?, tls.stores.clone().into())
            }
        })
    }

    fn load(&self, content: &Content) -> Result<(Arc<ClientConfig>, Vec<Described>), StoreTlsError> {
        let invalid = |property| move |source| StoreTlsError::Pem { property, source };
        let loaded = match content {
            Content::Etcd { ca, identity } => Loaded {
                trusted: Some(tls::pem_certificates(ca).map_err(invalid(Self::ETCD_CA))?),
                identity: match identity {
                    Some((chain, key)) => {
                        tls::pem_certificates(chain).map_err(invalid(Self::ETCD_CERTIFICATE))?;
                        Some(tls::pem_identity(key, chain, None).map_err(invalid(Self::ETCD_KEY))?)
                    }
                    None => None,
                },
                offer: Offer::default(),
            },
            Content::ZooKeeper(files, settings) => tls::load(settings, files)?,
        };
        let described = describe_all(loaded.identity.as_ref(), loaded.trusted.as_deref());
        let trusted = loaded.trusted.map_or_else(tls::system_trust, Ok)?;
        let check = match self {
            StoreTlsFiles::ZooKeeper(tls) if !tls.checks_host_names => HostNameCheck::None,
            StoreTlsFiles::ZooKeeper(_) | StoreTlsFiles::Etcd { .. } => HostNameCheck::Https,
        };
        let client = TlsClient::new(&trusted, loaded.identity, check, &loaded.offer)?;
        Ok((Arc::new(client.into_config()), described))
    }
}

fn text(property: &'static str, path: &Path) -> Result<String, StoreTlsError> {
    let bytes = reactor::disk::read(path).map_err(|source| StoreTlsError::Read {
        property,
        path: path.to_owned(),
        source,
    })?;
    Ok(decode_text_lossy(&bytes))
}
