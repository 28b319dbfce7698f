//! The first messages of a connection.

use std::io;
use std::ops::RangeInclusive;
use std::time::Duration;

use bytes::BytesMut;
use reactor::{compute, now, timeout};

use super::stream::TlsStream;

/// How long this side waits for the other one during a handshake, in total. A guess: enough for a few lost packets on a
/// slow line. Time in the line for the processor does not count, so a crowd of clients gets in one after the other.
pub(super) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a peer may take to read why it was refused, and to close.
const LAST_WORDS: Duration = Duration::from_secs(1);

/// The first byte of what a TLS peer sends: a part of its handshake, or an alert.
const TLS_RECORDS: RangeInclusive<u8> = 20..=23;

/// Whether a connection that begins with these bytes is one with TLS.
pub(super) fn is_tls(first: &[u8]) -> bool {
    first.first().is_some_and(|byte| TLS_RECORDS.contains(byte))
}

/// Why a connection did not begin.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum HandshakeError {
    #[error("the peer does not speak TLS on a TLS port")]
    NotTls,
    #[error("the TLS handshake took too long")]
    TooSlow,
    #[error("the peer closed the connection during the TLS handshake")]
    Closed,
    #[error("TLS handshake failed: {0}{remedy}", remedy = remedy(.0))]
    Tls(#[from] rustls::Error),
    #[error("the client's certificate has no name that can be read: {0}")]
    NoName(String),
    #[error("no rule of ssl.principal.mapping.rules matches the client's certificate of {subject}")]
    NoPrincipal { subject: String },
    #[error("TLS handshake failed: {0}")]
    Io(io::ErrorKind),
}

impl HandshakeError {
    /// The reason why [`Incoming::accept`](crate::listener::Incoming::accept) or
    /// [`Transport::connect_tls`](crate::transport::Transport::connect_tls) has failed, if it was the handshake.
    pub fn of(error: &io::Error) -> Option<&HandshakeError> {
        error.get_ref()?.downcast_ref()
    }

    /// Whether the client showed no certificate, or one that the listener does not accept.
    pub fn is_failed_authentication(&self) -> bool {
        match self {
            HandshakeError::NoName(_) | HandshakeError::NoPrincipal { .. } => true,
            HandshakeError::Tls(error) => matches!(
                error,
                rustls::Error::InvalidCertificate(_) | rustls::Error::NoCertificatesPresented
            ),
            HandshakeError::NotTls
            | HandshakeError::TooSlow
            | HandshakeError::Closed
            | HandshakeError::Io(_) => false,
        }
    }
}

/// rustls also calls an issuer unknown that is in the truststore, but is no CA.
fn remedy(error: &rustls::Error) -> &'static str {
    match error {
        rustls::Error::InvalidCertificate(rustls::CertificateError::UnknownIssuer) => {
            " (the issuer must be in the truststore, and have basicConstraints=CA:TRUE)"
        }
        _ => "",
    }
}

impl From<io::Error> for HandshakeError {
    fn from(error: io::Error) -> HandshakeError {
        HandshakeError::Io(error.kind())
    }
}

impl From<HandshakeError> for io::Error {
    fn from(error: HandshakeError) -> io::Error {
        let kind = match error {
            HandshakeError::NotTls
            | HandshakeError::Tls(_)
            | HandshakeError::NoName(_)
            | HandshakeError::NoPrincipal { .. } => io::ErrorKind::InvalidData,
            HandshakeError::TooSlow => io::ErrorKind::TimedOut,
            HandshakeError::Closed => io::ErrorKind::ConnectionAborted,
            HandshakeError::Io(kind) => kind,
        };
        io::Error::new(kind, error)
    }
}

/// Returns when both sides have what they need to send requests.
pub(super) async fn shake_hands(stream: &TlsStream) -> Result<(), HandshakeError> {
    let mut time_left = HANDSHAKE_TIMEOUT;
    let mut is_first = true;
    loop {
        let began = now();
        let exchange = async {
            stream.flush().await?;
            if !stream.is_handshaking() {
                return Ok(true);
            }
            if !stream.fill().await? {
                return Err(HandshakeError::Closed);
            }
            Ok(false)
        };
        let is_done = timeout(time_left, exchange)
            .await
            .map_err(|_| HandshakeError::TooSlow)??;
        if is_done {
            return Ok(());
        }
        time_left = time_left.saturating_sub(now().saturating_since(began));
        if std::mem::take(&mut is_first) && !stream.arrived_is_tls() {
            return Err(HandshakeError::NotTls);
        }
        if let Err(error) = compute(|| stream.handshake_step()).await {
            // A peer that has sent an alert waits for this side to close.
            if !matches!(error, rustls::Error::AlertReceived(_)) {
                let _the_reason_counts = timeout(LAST_WORDS, explain(stream)).await;
            }
            return Err(error.into());
        }
    }
}

/// Sends the alert, and waits until the peer closes. The kernel would drop the alert if this side closed before it has
/// read everything, and the client would take the refusal for a network error and try again.
async fn explain(stream: &TlsStream) -> io::Result<()> {
    stream.flush().await?;
    let mut unread = BytesMut::new();
    while stream.recv_raw(&mut unread).await? > 0 {
        unread.clear();
    }
    Ok(())
}
