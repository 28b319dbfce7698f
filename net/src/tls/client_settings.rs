//! TLS for connections that this process opens.

use std::path::Path;

use config::{TlsSettings, decode_text_lossy};

use super::load::{Files, LoadError, load};
use super::{CertificateDer, HostNameCheck, TlsClient, TlsConfigError, pem_certificates};

/// Why a client cannot use TLS.
#[derive(Debug, thiserror::Error)]
pub enum ClientTlsError {
    #[error("{0}")]
    Load(#[from] LoadError),
    #[error("{0}")]
    Config(#[from] TlsConfigError),
    #[error("this system has no public certificates: set ssl.truststore.location")]
    NoTrust,
}

/// The public authorities that a system trusts: Debian and Alpine, Red Hat, SUSE.
const SYSTEM_TRUST: [&str; 3] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
];

/// Without a truststore, the public authorities of the system are trusted, as Java does with its own list.
pub fn client_tls(settings: &TlsSettings, check: HostNameCheck) -> Result<TlsClient, ClientTlsError> {
    client_with(settings, &Files::read(settings)?, check)
}

/// Like [`client_tls`], with files that have been read already.
pub fn client_with(
    settings: &TlsSettings,
    files: &Files,
    check: HostNameCheck,
) -> Result<TlsClient, ClientTlsError> {
    let loaded = load(settings, files)?;
    let trusted = match loaded.trusted {
        Some(trusted) => trusted,
        None => system_trust()?,
    };
    Ok(TlsClient::new(&trusted, loaded.identity, check, &loaded.offer)?)
}

/// The public authorities, and those in the file that OpenSSL's variable names.
pub fn system_trust() -> Result<Vec<CertificateDer<'static>>, ClientTlsError> {
    let public = SYSTEM_TRUST
        .iter()
        .find_map(|path| certificates_in(Path::new(path)));
    let named = std::env::var_os("SSL_CERT_FILE").and_then(|path| certificates_in(Path::new(&path)));
    let mut trusted = public.unwrap_or_default();
    for certificate in named.unwrap_or_default() {
        if !trusted.contains(&certificate) {
            trusted.push(certificate);
        }
    }
    match trusted.is_empty() {
        true => Err(ClientTlsError::NoTrust),
        false => Ok(trusted),
    }
}

fn certificates_in(path: &Path) -> Option<Vec<CertificateDer<'static>>> {
    let text = reactor::disk::read(path).ok()?;
    pem_certificates(&decode_text_lossy(&text)).ok()
}
