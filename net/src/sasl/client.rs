//! The client's side of SASL authentication, on a connection that nobody else uses yet.

use std::io;
use std::time::Duration;

use bytes::Buf;
use kafka_protocol::messages::{
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
};
use kafka_protocol::protocol::{Decodable, Request};
use reactor::SendChunk;
use types::{ErrorCode, SaslCredentials, SaslMechanism};

use super::new_nonce;
use super::oauthbearer::first_message;
use super::scram::{ScramClient, ScramError};
use crate::frame_receiver::{LostConnection, receive_single};
use crate::header::RequestHeader;
use crate::message::encode_request;
use crate::text;
use crate::transport::Transport;

/// Version 1 of both requests. Brokers know it since Kafka 2.2, and its headers have no tagged fields.
const VERSION: i16 = 1;

/// Answers are short. A longer one comes from another kind of server.
const ANSWER_BYTES_MAX: usize = 1024 * 1024;

#[derive(Debug, Clone, thiserror::Error)]
pub enum AuthenticationError {
    #[error("{0}")]
    Refused(String),
    #[error("the broker does not accept {mechanism}, only {enabled}")]
    Mechanism {
        mechanism: SaslMechanism,
        enabled: String,
    },
    #[error("{0} needs no password, and ringlog cannot authenticate with it")]
    NoPassword(SaslMechanism),
    /// The issuer or the file has no token now. It may have one later.
    #[error("{0}")]
    NoToken(String),
    #[error("the broker offers no SASL authentication on this listener")]
    NotExpected,
    #[error(transparent)]
    Scram(#[from] ScramError),
    #[error(transparent)]
    Lost(#[from] LostConnection),
    #[error("the authentication request cannot be sent, or its answer cannot be read: {0}")]
    Message(String),
}

impl From<AuthenticationError> for io::Error {
    fn from(error: AuthenticationError) -> io::Error {
        match error {
            AuthenticationError::Lost(LostConnection::Io(kind)) => kind.into(),
            error => io::Error::new(io::ErrorKind::PermissionDenied, error),
        }
    }
}

/// Authenticates the connection. Returns when the broker accepts requests, with the lifetime of the login if the broker limits it
/// (KIP-368).
#[reactor::boxed(?Send)]
pub async fn authenticate(
    transport: &Transport,
    credentials: &SaslCredentials,
) -> Result<Option<Duration>, AuthenticationError> {
    let handshake = SaslHandshakeRequest::default().with_mechanism(text(credentials.mechanism.name()));
    let answer: SaslHandshakeResponse = ask(transport, &handshake).await?;
    match ErrorCode::from_code(answer.error_code) {
        ErrorCode::None => {}
        ErrorCode::UnsupportedSaslMechanism => {
            let enabled: Vec<&str> = answer.mechanisms.iter().map(|name| &**name).collect();
            return Err(AuthenticationError::Mechanism {
                mechanism: credentials.mechanism,
                enabled: enabled.join(", "),
            });
        }
        ErrorCode::IllegalSaslState => return Err(AuthenticationError::NotExpected),
        error => return Err(AuthenticationError::Refused(error.to_string())),
    }
    let last = match credentials.mechanism {
        SaslMechanism::Plain => {
            let token = format!("\0{}\0{}", credentials.user, credentials.password);
            send_token(transport, token).await?
        }
        SaslMechanism::Scram(hash) => {
            let mut scram = ScramClient::new(hash, &credentials.user, &credentials.password, new_nonce());
            if credentials.is_token {
                scram = scram.with_token();
            }
            let challenge = send_token(transport, scram.first()).await?.auth_bytes;
            let signature = send_token(transport, scram.prove(&challenge)?).await?;
            scram.verify(&signature.auth_bytes)?;
            signature
        }
        SaslMechanism::Gssapi => return Err(AuthenticationError::NoPassword(credentials.mechanism)),
        SaslMechanism::OAuthBearer => {
            let answer = send_token(transport, first_message(&credentials.password)).await?;
            if !answer.auth_bytes.is_empty() {
                // The broker has refused the token, and waits for this to say so.
                send_token(transport, "\u{1}".to_owned()).await?;
                return Err(AuthenticationError::Refused(
                    String::from_utf8_lossy(&answer.auth_bytes).into_owned(),
                ));
            }
            answer
        }
    };
    let lifetime_ms = u64::try_from(last.session_lifetime_ms).unwrap_or(0);
    Ok((lifetime_ms > 0).then(|| Duration::from_millis(lifetime_ms)))
}

async fn send_token(
    transport: &Transport,
    token: String,
) -> Result<SaslAuthenticateResponse, AuthenticationError> {
    let request = SaslAuthenticateRequest::default().with_auth_bytes(token.into());
    let answer: SaslAuthenticateResponse = ask(transport, &request).await?;
    match ErrorCode::from_code(answer.error_code) {
        ErrorCode::None => Ok(answer),
        error => Err(AuthenticationError::Refused(
            answer
                .error_message
                .map_or_else(|| error.to_string(), |message| message.to_string()),
        )),
    }
}

async fn ask<R: Request>(transport: &Transport, request: &R) -> Result<R::Response, AuthenticationError> {
    let header = RequestHeader {
        api_key: R::KEY,
        api_version: VERSION,
        correlation_id: 0,
        client_id: "ringlog".into(),
    };
    let frame =
        encode_request(&header, request).map_err(|error| AuthenticationError::Message(error.to_string()))?;
    let sent = transport.send(vec![SendChunk::Bytes(frame)]).await;
    sent.map_err(LostConnection::from)?;
    let (answer, _) = receive_single(transport, ANSWER_BYTES_MAX, None).await?;
    let mut answer = answer.freeze();
    if answer.len() < 4 {
        return Err(AuthenticationError::Message("it is too short".to_owned()));
    }
    answer.advance(4); // the correlation id
    R::Response::decode(&mut answer, VERSION)
        .map_err(|error| AuthenticationError::Message(format!("{error:#}")))
}
