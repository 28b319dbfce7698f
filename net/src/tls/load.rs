//! Makes keys and trust from the `ssl.*` properties.

use std::io;
use std::path::{Path, PathBuf};

use config::{KeyStore, Secret, TlsSettings, TrustStore, decode_text_lossy};

use super::signing_key::signing_key;
use super::{
    CertificateDer, Identity, Offer, OfferError, StoreError, keystore_identity, pem_certificates,
    pem_identity, truststore_certificates,
};

/// Why the `ssl.*` properties cannot be used. Names the file or the property.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    #[error("cannot read {}: {source}", path.display())]
    Read { path: PathBuf, source: io::Error },
    #[error("{place}: {source}")]
    Store { place: String, source: StoreError },
    #[error("{0}")]
    Offer(#[from] OfferError),
}

/// The content of the files that the properties name. A change of a file shows here.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Files {
    keystore: Vec<u8>,
    /// Empty unless the certificates have a file of their own.
    chain: Vec<u8>,
    truststore: Vec<u8>,
}

impl Files {
    /// Blocks the thread until the files are read.
    pub fn read(settings: &TlsSettings) -> Result<Files, LoadError> {
        let (keystore, chain) = match &settings.keystore {
            Some(KeyStore::PemFiles { key, chain }) => (read(key)?, read(chain)?),
            Some(KeyStore::PemFile(path) | KeyStore::Java { path, .. }) => (read(path)?, Vec::new()),
            Some(KeyStore::Pem { .. }) | None => (Vec::new(), Vec::new()),
        };
        let truststore = match &settings.truststore {
            Some(TrustStore::PemFile(path) | TrustStore::Java { path, .. }) => read(path)?,
            Some(TrustStore::Pem(_)) | None => Vec::new(),
        };
        Ok(Files {
            keystore,
            chain,
            truststore,
        })
    }
}

fn read(path: &Path) -> Result<Vec<u8>, LoadError> {
    reactor::disk::read(path).map_err(|source| LoadError::Read {
        path: path.to_owned(),
        source,
    })
}

pub struct Loaded {
    pub identity: Option<Identity>,
    pub trusted: Option<Vec<CertificateDer<'static>>>,
    pub offer: Offer,
}

pub fn load(settings: &TlsSettings, files: &Files) -> Result<Loaded, LoadError> {
    let key_password = settings.key_password.as_ref().map(Secret::reveal);
    let identity = settings.keystore.as_ref().map(|store| match store {
        KeyStore::Pem { key, chain } => pem_identity(key.reveal(), chain.reveal(), key_password)
            .and_then(usable)
            .map_err(in_property("ssl.keystore.key and ssl.keystore.certificate.chain")),
        KeyStore::PemFiles { key, chain } => {
            let (key_text, chain_text) = (
                decode_text_lossy(&files.keystore),
                decode_text_lossy(&files.chain),
            );
            pem_identity(&key_text, &chain_text, key_password)
                .and_then(usable)
                .map_err(in_property(&format!("{} and {}", key.display(), chain.display())))
        }
        KeyStore::PemFile(path) => {
            let text = decode_text_lossy(&files.keystore);
            pem_identity(&text, &text, key_password)
                .and_then(usable)
                .map_err(in_file(path))
        }
        KeyStore::Java { path, password } => {
            keystore_identity(&files.keystore, password.reveal(), key_password)
                .and_then(usable)
                .map_err(in_file(path))
        }
    });
    let trusted = settings.truststore.as_ref().map(|store| match store {
        TrustStore::Pem(text) => {
            pem_certificates(text.reveal()).map_err(in_property("ssl.truststore.certificates"))
        }
        TrustStore::PemFile(path) => {
            pem_certificates(&decode_text_lossy(&files.truststore)).map_err(in_file(path))
        }
        TrustStore::Java { path, password } => {
            truststore_certificates(&files.truststore, password.as_ref().map(Secret::reveal))
                .map_err(in_file(path))
        }
    });
    Ok(Loaded {
        identity: identity.transpose()?,
        trusted: trusted.transpose()?,
        offer: Offer::of_names(&settings.protocols, &settings.cipher_suites)?,
    })
}

/// Checks the key here, where the error can name its file.
fn usable(identity: Identity) -> Result<Identity, StoreError> {
    signing_key(&identity)?;
    Ok(identity)
}

fn in_property(name: &str) -> impl Fn(StoreError) -> LoadError + use<> {
    let place = name.to_owned();
    move |source| LoadError::Store {
        place: place.clone(),
        source,
    }
}

fn in_file(path: &Path) -> impl Fn(StoreError) -> LoadError + use<> {
    in_property(&path.display().to_string())
}

#[cfg(test)]
mod tests {
    use super::super::store::tests::made;
    use super::*;

    /// Breaks in production: the broker does not start with a file that an editor on Windows has saved.
    #[test]
    fn files_may_have_a_byte_order_mark() {
        let (identity, key, chain) = made();
        let text = format!("\u{feff}{key}{chain}").replace('\n', "\r\n");
        let settings = TlsSettings {
            keystore: Some(KeyStore::PemFile("both.pem".into())),
            key_password: None,
            truststore: Some(TrustStore::PemFile("both.pem".into())),
            protocols: Vec::new(),
            cipher_suites: Vec::new(),
        };
        let utf_16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [text.into_bytes(), utf_16] {
            let files = Files {
                keystore: bytes.clone(),
                chain: Vec::new(),
                truststore: bytes,
            };
            let loaded = load(&settings, &files).expect("valid");
            assert_eq!(loaded.identity.expect("a key").key, identity.key);
            assert_eq!(loaded.trusted.as_ref(), Some(&identity.chain));
        }
    }
}
