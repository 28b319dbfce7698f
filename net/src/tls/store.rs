//! Keys and certificates from files: PEM, and Java's keystores.

use p12_keystore::error::Error as Pkcs12Error;
use p12_keystore::{KeyStore, KeyStoreEntry, Pkcs12ImportPolicy};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};

use super::encrypted_key::decrypt;
use super::provider::Identity;
use super::{jks, pem};

/// Why a store cannot be read. The errors of parsers quote their input, which is secret, so the reasons are constants.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StoreError {
    #[error("there is no private key in it")]
    NoKey,
    #[error("there is no certificate in it")]
    NoCertificate,
    #[error("its private key is encrypted, and ssl.key.password is not set")]
    KeyPasswordMissing,
    #[error("ssl.key.password does not fit")]
    KeyPassword,
    #[error("its private key is encrypted in an unsupported way; convert it with `openssl pkcs8 -topk8`")]
    KeyCipher,
    #[error(
        "its private key{} is damaged or of an unsupported kind. Supported are RSA with 2048, 3072 or 4096 bits, ECDSA \
         with P-256, P-384 or P-521, and Ed25519",
        rsa_bits.map(|bits| format!(" (RSA with {bits} bits)")).unwrap_or_default()
    )]
    KeyKind { rsa_bits: Option<usize> },
    #[error("it is not valid PEM: {0}")]
    Pem(&'static str),
    #[error("it is in PEM, so ssl.keystore.type or ssl.truststore.type must be PEM")]
    IsPem,
    #[error("it is damaged, or its password is wrong: {0}")]
    Damaged(&'static str),
    #[error("a certificate in it cannot be read: {0}")]
    Certificate(String),
}

/// The first private key of a PEM text, and all certificates of another one, which may be the same.
pub fn pem_identity(key: &str, chain: &str, password: Option<&str>) -> Result<Identity, StoreError> {
    let chain = pem_certificates(chain)?;
    let mut keys = pem::sections(key, &[ENCRYPTED_KEY, RSA_KEY, EC_KEY, "PRIVATE KEY"])?;
    // An encrypted key has precedence.
    keys.sort_by_key(|(label, _)| *label != ENCRYPTED_KEY);
    let key = match keys.into_iter().next().ok_or(StoreError::NoKey)? {
        (ENCRYPTED_KEY, der) => decrypt(&der, password.ok_or(StoreError::KeyPasswordMissing)?)?,
        (RSA_KEY, der) => PrivateKeyDer::Pkcs1(der.into()),
        (EC_KEY, der) => PrivateKeyDer::Sec1(der.into()),
        (_, der) => PrivateKeyDer::Pkcs8(der.into()),
    };
    Ok(Identity { chain, key })
}

const ENCRYPTED_KEY: &str = "ENCRYPTED PRIVATE KEY";
const RSA_KEY: &str = "RSA PRIVATE KEY";
const EC_KEY: &str = "EC PRIVATE KEY";

pub fn pem_certificates(text: &str) -> Result<Vec<CertificateDer<'static>>, StoreError> {
    let sections = pem::sections(text, &["CERTIFICATE", "X509 CERTIFICATE"])?;
    some(sections.into_iter().map(|(_, der)| der.into()).collect())
}

/// The key and its chain in one of Java's keystores. Like Java, it takes JKS and PKCS12 for each other.
pub fn keystore_identity(
    bytes: &[u8],
    password: &str,
    key_password: Option<&str>,
) -> Result<Identity, StoreError> {
    if jks::is_jks(bytes) {
        return jks::identity(bytes, password, key_password.unwrap_or(password));
    }
    let store = pkcs12(bytes, password)?;
    let (_, found) = store.private_key_chain().ok_or(StoreError::NoKey)?;
    let chain = found.certs().iter();
    let chain = chain.map(|certificate| CertificateDer::from(certificate.as_der().to_vec()));
    Ok(Identity {
        chain: some(chain.collect())?,
        key: PrivatePkcs8KeyDer::from(found.key().as_der().to_vec()).into(),
    })
}

/// The certificates that one of Java's truststores trusts. As in Java, they include the first certificate of each of its
/// keys, so one file can be keystore and truststore.
pub fn truststore_certificates(
    bytes: &[u8],
    password: Option<&str>,
) -> Result<Vec<CertificateDer<'static>>, StoreError> {
    if jks::is_jks(bytes) {
        return some(jks::trusted(bytes, password)?);
    }
    let store = pkcs12(bytes, password.unwrap_or_default())?;
    let trusted = store.entries().filter_map(|(_, entry)| match entry {
        KeyStoreEntry::Certificate(certificate) => Some(certificate),
        KeyStoreEntry::PrivateKeyChain(key) => key.certs().first(),
        KeyStoreEntry::Secret(_) => None,
    });
    let trusted = trusted.map(|certificate| CertificateDer::from(certificate.as_der().to_vec()));
    some(trusted.collect())
}

fn pkcs12(bytes: &[u8], password: &str) -> Result<KeyStore, StoreError> {
    if bytes.windows(11).any(|window| window == b"-----BEGIN ") {
        return Err(StoreError::IsPem);
    }
    KeyStore::from_pkcs12(bytes, password, Pkcs12ImportPolicy::Strict).map_err(|error| {
        StoreError::Damaged(match error {
            Pkcs12Error::MacError(_) => "its hash does not match",
            Pkcs12Error::UnpadError | Pkcs12Error::Pkcs5Error(_) => "it cannot be decrypted",
            Pkcs12Error::UnsupportedEncryptionScheme | Pkcs12Error::UnsupportedMacAlgorithm => {
                "it is protected in an unknown way"
            }
            _ => "it is neither PKCS12 nor JKS",
        })
    })
}

fn some(certificates: Vec<CertificateDer<'static>>) -> Result<Vec<CertificateDer<'static>>, StoreError> {
    if certificates.is_empty() {
        return Err(StoreError::NoCertificate);
    }
    Ok(certificates)
}

#[cfg(test)]
pub(super) mod tests {
    use rcgen::{CertificateParams, KeyPair};

    use super::*;

    fn section(label: &str, der: &[u8]) -> String {
        let text = types::base64::encode(der);
        let lines = text
            .as_bytes()
            .chunks(64)
            .map(|line| String::from_utf8_lossy(line) + "\n");
        format!(
            "-----BEGIN {label}-----\n{}-----END {label}-----\n",
            lines.collect::<String>()
        )
    }

    /// A key and its certificate: as they are, and in PEM.
    pub fn made() -> (Identity, String, String) {
        let key = KeyPair::generate().expect("a key");
        let certificate = CertificateParams::default()
            .self_signed(&key)
            .expect("a certificate");
        let identity = Identity {
            chain: vec![certificate.der().clone()],
            key: PrivatePkcs8KeyDer::from(key.serialize_der()).into(),
        };
        let key = section("PRIVATE KEY", identity.key.secret_der());
        (identity, key, section("CERTIFICATE", certificate.der()))
    }

    /// Breaks in production: the private key is in the log.
    #[test]
    fn errors_do_not_quote_the_key() {
        let (_, key, chain) = made();
        let line = key.lines().nth(1).expect("a line");
        let cut = key[..key.len() - 30].replace('\n', " ");
        for damaged in [cut, key.replace(line, &format!("{line}!"))] {
            let said = pem_identity(&damaged, &chain, None)
                .expect_err("damaged")
                .to_string();
            assert!(
                said.starts_with("it is not valid PEM") && said.len() < 80,
                "{said}"
            );
            assert!(!said.contains(&line[..8]) && !said.contains('['), "{said}");
        }
    }
}
