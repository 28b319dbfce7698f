//! Finds out why a broker closes connections without a word: it and this client differ in TLS or in authentication.
//!
//! A broker that is starting, or has too many connections, closes them too, and is worth another try. So only an answer of
//! the broker counts as a finding. No question here carries a password.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use kafka_protocol::messages::SaslHandshakeRequest;
use net::client::{Client, ClientError, ClientOptions};
use net::frame_receiver::LostConnection;
use net::transport::Transport;
use reactor::SendChunk;
use types::ErrorCode;

use super::Security;

const TIMEOUT: Duration = Duration::from_secs(3);

/// A ClientHello without content. A server of TLS answers with an alert, and any other takes it for an oversized request.
const EMPTY_HELLO: [u8; 9] = [0x16, 3, 1, 0, 4, 1, 0, 0, 0];
/// The type of an alert's record, and the major version of TLS.
const ALERT: [u8; 2] = [0x15, 3];

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Mismatch {
    #[error("the broker expects TLS")]
    NeedsTls,
    #[error("the broker has no TLS on this port")]
    HasNoTls,
    #[error("the broker expects a client certificate that it trusts")]
    NeedsCertificate,
    #[error("the broker requires authentication with {mechanisms}")]
    NeedsAuthentication { mechanisms: String },
}

pub(super) async fn find(security: &Security, address: SocketAddr, host: &str) -> Option<Mismatch> {
    let search = async {
        let greeted = match security.open(address, host).await {
            Ok(transport) => greet(transport).await,
            Err(error) => Err(ClientError::connect(address.to_string(), &error)),
        };
        match greeted {
            Ok(_) if security.has_credentials() => None,
            Ok(client) => required_authentication(&client).await,
            // With TLS 1.3, the alert that refuses a certificate comes after the handshake.
            Err(ClientError::Lost(LostConnection::Io(ErrorKind::PermissionDenied))) if security.has_tls() => {
                Some(Mismatch::NeedsCertificate)
            }
            Err(_) if security.has_tls() => {
                let plain = greet(Transport::connect(address).await.ok()?).await;
                plain.ok().map(|_| Mismatch::HasNoTls)
            }
            Err(_) => needed_tls(address).await,
        }
    };
    reactor::timeout(TIMEOUT, search).await.ok().flatten()
}

/// Brokers tell their versions before authentication.
pub(super) async fn greet(transport: Transport) -> Result<Client, ClientError> {
    Client::begin(ClientOptions::default(), async { Ok(transport) }).await
}

/// A listener with authentication answers an unknown mechanism with those that it has.
async fn required_authentication(client: &Client) -> Option<Mismatch> {
    let answer = client.call(&SaslHandshakeRequest::default()).await.ok()?;
    let names: Vec<&str> = answer.mechanisms.iter().map(|name| name.as_str()).collect();
    (answer.error_code == ErrorCode::UnsupportedSaslMechanism.code()).then(|| Mismatch::NeedsAuthentication {
        mechanisms: names.join(" or "),
    })
}

async fn needed_tls(address: SocketAddr) -> Option<Mismatch> {
    let transport = Transport::connect(address).await.ok()?;
    let hello = SendChunk::Bytes(Bytes::from_static(&EMPTY_HELLO));
    transport.send(vec![hello]).await.ok()?;
    let mut answer = BytesMut::new();
    transport.recv_exact(&mut answer, ALERT.len()).await.ok()?;
    answer.starts_with(&ALERT).then_some(Mismatch::NeedsTls)
}
