//! TLS settings of a listener: its certificate, and its requirements for clients.

use std::sync::{Arc, Mutex, PoisonError};

use bytes::BytesMut;
use reactor::{Socket, timeout};
use rustls::pki_types::{CertificateDer, Der};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::time_provider::TimeProvider;
use rustls::{RootCertStore, ServerConfig, ServerConnection};
use types::Principal;

use super::handshake::{HANDSHAKE_TIMEOUT, HandshakeError, is_tls, shake_hands};
use super::offer::Offer;
use super::principal_rules::PrincipalRules;
use super::provider::{Identity, ReactorClock, TlsConfigError, provider};
use super::stream::TlsStream;
use super::subject::subject;
use super::usage::is_authority;
use super::verifier::ClientVerifier;

/// Java refuses handshake messages above 32 KiB. With more names of authorities than fit, a listener sends none.
const AUTHORITY_NAMES_BYTES_MAX: usize = 30_000;

/// `ssl.client.auth`: whether clients present a certificate. It must lead to one of these.
#[derive(Clone, Debug)]
pub enum ClientAuth {
    None,
    /// A client without a certificate is anonymous.
    Requested(Vec<CertificateDer<'static>>),
    Required(Vec<CertificateDer<'static>>),
}

/// The TLS of a listener. Clones are the same, also on other threads.
#[derive(Clone, Debug)]
pub struct TlsServer(Arc<Mutex<Arc<Acceptor>>>);

/// The TLS configuration for new connections.
#[derive(Debug)]
pub(crate) struct Acceptor {
    config: Arc<ServerConfig>,
    /// `None`: clients present no certificate.
    verifier: Option<Arc<ClientVerifier>>,
    rules: PrincipalRules,
}

impl TlsServer {
    /// # Errors
    /// If key and certificate do not belong together, or are of a kind that rustls does not know.
    pub fn new(
        identity: Identity,
        auth: &ClientAuth,
        offer: &Offer,
        rules: PrincipalRules,
    ) -> Result<TlsServer, TlsConfigError> {
        let (config, verifier) = server_config(identity, auth, offer)?;
        let acceptor = Acceptor {
            config: Arc::new(config),
            verifier,
            rules,
        };
        Ok(TlsServer(Arc::new(Mutex::new(Arc::new(acceptor)))))
    }

    /// Later handshakes use what `other` uses now. Open connections stay as they are.
    pub fn replace_by(&self, other: &TlsServer) {
        let acceptor = other.acceptor();
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = acceptor;
    }

    /// The principal that the owner of these certificates would get here now. `None`: the handshake would fail, or ask for none.
    /// The caller must know that its client has the key of the first one.
    pub fn principal_of(&self, certificates: &[CertificateDer<'_>]) -> Option<Principal> {
        let (own, issuers) = certificates.split_first()?;
        let acceptor = self.acceptor();
        let verifier = acceptor.verifier.as_ref()?;
        verifier
            .verify_client_cert(own, issuers, ReactorClock.current_time()?)
            .ok()?;
        acceptor.principal(own).ok()
    }

    pub(crate) fn acceptor(&self) -> Arc<Acceptor> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

pub(crate) enum Accepted {
    Tls(Box<TlsStream>),
    /// The client does not speak TLS. It has sent these bytes.
    Other {
        socket: Socket,
        first: BytesMut,
    },
}

impl Acceptor {
    /// Returns when the client may send requests.
    pub(crate) async fn accept(
        &self,
        socket: Socket,
        accepts_others: bool,
    ) -> Result<Accepted, HandshakeError> {
        let session = ServerConnection::new(self.config.clone())?;
        let mut first = BytesMut::new();
        if accepts_others {
            let received = timeout(HANDSHAKE_TIMEOUT, socket.recv(&mut first)).await;
            received.map_err(|_| HandshakeError::TooSlow)??;
            if !is_tls(&first) {
                return Ok(Accepted::Other { socket, first });
            }
        }
        let mut stream = TlsStream::new(socket, session, first);
        shake_hands(&stream).await?;
        if let Some(certificate) = stream.peer_certificates().first() {
            stream.set_principal(self.principal(certificate)?);
        }
        Ok(Accepted::Tls(Box::new(stream)))
    }

    fn principal(&self, certificate: &CertificateDer<'_>) -> Result<Principal, HandshakeError> {
        let subject = subject(certificate).map_err(|error| HandshakeError::NoName(error.to_string()))?;
        let name = self.rules.apply(&subject);
        Ok(Principal::user(
            &name.ok_or(HandshakeError::NoPrincipal { subject })?,
        ))
    }
}

fn server_config(
    identity: Identity,
    auth: &ClientAuth,
    offer: &Offer,
) -> Result<(ServerConfig, Option<Arc<ClientVerifier>>), TlsConfigError> {
    let provider = provider(offer);
    let builder = ServerConfig::builder_with_details(provider.clone(), Arc::new(ReactorClock))
        .with_protocol_versions(&offer.versions)?;
    let verifier = |trusted: &[CertificateDer<'static>], is_required: bool| {
        // Clients with several keys choose by the names of the authorities, which the verifier sends.
        let names = anchors(trusted)?.subjects();
        let names_bytes: usize = names.iter().map(|name| name.as_ref().len() + 2).sum();
        let mut issued =
            WebPkiClientVerifier::builder_with_provider(roots(trusted)?, provider).clear_root_hint_subjects();
        if names_bytes <= AUTHORITY_NAMES_BYTES_MAX {
            issued = issued.add_root_hint_subjects(names);
        }
        if !is_required {
            issued = issued.allow_unauthenticated();
        }
        let issued = issued
            .build()
            .map_err(|error| TlsConfigError::Invalid(error.to_string()))?;
        let trusted = trusted.to_vec();
        Ok::<_, TlsConfigError>(Arc::new(ClientVerifier { issued, trusted }))
    };
    let verifier = match auth {
        ClientAuth::None => None,
        ClientAuth::Requested(trusted) => Some(verifier(trusted, false)?),
        ClientAuth::Required(trusted) => Some(verifier(trusted, true)?),
    };
    let builder = match verifier.clone() {
        None => builder.with_no_client_auth(),
        Some(verifier) => builder.with_client_cert_verifier(verifier),
    };
    let mut config = builder.with_cert_resolver(identity.presented()?);
    // A client that continues an old session does not show its certificate again, and it may be revoked since.
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Ok((config, verifier))
}

/// The authorities among the trusted certificates. rustls takes every root for one, so a trusted client could certify
/// any name with its own key.
pub(super) fn roots(trusted: &[CertificateDer<'static>]) -> Result<Arc<RootCertStore>, TlsConfigError> {
    let mut roots = anchors(trusted)?;
    for (root, certificate) in roots.roots.iter_mut().zip(trusted) {
        // Emptied, not removed: a truststore may have no authority, and rustls builds no verifier without a root.
        if !is_authority(certificate) {
            root.subject = Der::from_slice(&[]);
            root.subject_public_key_info = Der::from_slice(&[]);
        }
    }
    Ok(Arc::new(roots))
}

/// One entry for each certificate, in order.
fn anchors(trusted: &[CertificateDer<'static>]) -> Result<RootCertStore, TlsConfigError> {
    let mut roots = RootCertStore::empty();
    for certificate in trusted {
        roots.add(certificate.clone())?;
    }
    if roots.is_empty() {
        return Err(TlsConfigError::NoTrust);
    }
    Ok(roots)
}
