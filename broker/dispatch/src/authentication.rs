//! Authenticates a client, before its connection serves requests. The rules are those of [`ServerAuthenticator`].

use std::rc::Rc;
use std::time::Duration;

use api::handling::reply::text;
use bytes::{BufMut, Bytes, BytesMut};
use kafka_protocol::messages::{SaslAuthenticateRequest, SaslHandshakeRequest, SaslHandshakeResponse};
use kafka_protocol::protocol::{Encodable, HeaderVersion};
use net::connection::{CloseReason, ConnectionContext, Reply, Request};
use net::frame_receiver::{LostConnection, receive_single};
use net::header::RequestHeader;
use net::member_proof::is_member_proof;
use net::message::{self, DecodeError, EncodeError};
use net::messages::{ApiVersionsRequest, ApiVersionsResponse};
use net::sasl::{
    Denied, Framing, Handshake, Identity, Progress, ServerAuthenticator, Session, Unexpected, new_nonce,
};
use net::transport::Transport;
use node::access::{REVOKED, is_revoked};
use reactor::SendChunk;
use reactor::sync::Budget;
use security::listeners::{AuthenticationTable, ClosedListener, ListenerAuthentication};
use shard::Shard;
use types::{ErrorCode, Principal, SaslMechanism};

use super::member::answer_proof;
use crate::api::{api_versions, sasl_authenticate, sasl_handshake};
use crate::known_users::KnownUsers;
use crate::sasl_token::{accepted, failed, lifetime, prepare};
use crate::table;

/// How long a client may take. Kafka waits for `connections.max.idle.ms`, ten minutes, and each waiting connection
/// has a descriptor.
const AUTHENTICATION_TIMEOUT: Duration = Duration::from_secs(30);

/// Returns when the client may send requests: at once, if the listener has no SASL.
///
/// # Errors
/// The reason to close the connection.
pub async fn authenticate(
    shard: Rc<Shard>,
    room: Budget,
    transport: Transport,
    connection: Rc<ConnectionContext>,
) -> Result<(), CloseReason> {
    // The connection comes from this process: from its console, which has authenticated the user, or from its mirrors.
    if connection.has_actor.get() || connection.principal.borrow().is_member() {
        return Ok(());
    }
    let authentication = match AuthenticationTable::of(&shard.node).authentication(&connection.listener) {
        Ok(Some(authentication)) => authentication,
        Ok(None) => return Ok(()),
        Err(ClosedListener) => return Err(CloseReason::Shutdown),
    };
    let idle_max = shard
        .node
        .config
        .requests
        .connection_idle_ms
        .map(Duration::from_millis);
    let timeout = idle_max.map_or(AUTHENTICATION_TIMEOUT, |idle_max| {
        idle_max.min(AUTHENTICATION_TIMEOUT)
    });
    let exchange = Authentication {
        shard: &shard,
        authentication: &authentication,
        room,
        transport: &transport,
        connection: &connection,
    };
    match reactor::timeout(timeout, exchange.run()).await {
        // The exchange has checked the credential that existed at its first message.
        Ok(Ok(Some(session))) if is_revoked(&session, &shard.image()) => {
            Err(CloseReason::Authentication(REVOKED.to_owned()))
        }
        Ok(Ok(Some(session))) => {
            let user = &session.identity().user;
            tracing::debug!(connection = %connection.id, user, "client authenticated");
            connection.principal.replace(Principal::user(user));
            connection.session.replace(Some(session));
            Ok(())
        }
        Ok(Ok(None)) => Ok(()),
        Ok(Err(Failure::Lost(reason))) => Err(reason),
        Ok(Err(Failure::Rejected { answer, reason })) => {
            // The delay limits how many passwords a client can try.
            reactor::sleep(Duration::from_millis(authentication.sasl.failure_delay_ms.into())).await;
            if let Some(answer) = answer {
                let _client_may_have_gone = reactor::timeout(timeout, transport.send(answer)).await;
            }
            Err(CloseReason::Authentication(reason))
        }
        Err(_) => Err(CloseReason::Authentication(format!(
            "no authentication within {} s",
            timeout.as_secs_f32()
        ))),
    }
}

struct Authentication<'a> {
    shard: &'a Shard,
    authentication: &'a ListenerAuthentication,
    room: Budget,
    transport: &'a Transport,
    connection: &'a Rc<ConnectionContext>,
}

enum Failure {
    Lost(CloseReason),
    /// The client is at fault.
    Rejected {
        answer: Option<Vec<SendChunk>>,
        reason: String,
    },
}

/// An answer, and the session that begins with it.
struct Answer {
    chunks: Vec<SendChunk>,
    session: Option<Session>,
}

impl Authentication<'_> {
    /// `None`: another broker of this cluster, which needs no SASL authentication.
    async fn run(&self) -> Result<Option<Session>, Failure> {
        let mut authenticator = ServerAuthenticator::new(&self.authentication.sasl.mechanisms, new_nonce());
        loop {
            // While a library checks the token, it takes memory as on its way here.
            let (frame, _room) = receive_single(
                self.transport,
                self.authentication.sasl.receive_bytes_max as usize,
                Some(&self.room),
            )
            .await?;
            if authenticator.framing() == Framing::Request && is_member_proof(&frame) {
                self.answer_member(frame).await?;
                if self.connection.principal.borrow().is_member() {
                    return Ok(None);
                }
                continue;
            }
            let answer = match authenticator.framing() {
                Framing::Token => self.answer_token(&mut authenticator, &frame).await?,
                Framing::Request => self.answer_request(&mut authenticator, frame).await?,
            };
            let sent = self.transport.send(answer.chunks).await;
            sent.map_err(|error| CloseReason::Io(error.kind()))?;
            if let Some(session) = answer.session {
                return Ok(Some(session));
            }
        }
    }

    async fn answer_member(&self, mut frame: BytesMut) -> Result<(), Failure> {
        let request = Request {
            header: RequestHeader::split_from(&mut frame).map_err(CloseReason::from)?,
            body: frame,
            received: reactor::now(),
            connection: self.connection.clone(),
        };
        match answer_proof(self.shard, &request) {
            Reply::Frame(chunks) => {
                let sent = self.transport.send(chunks).await;
                Ok(sent.map_err(|error| CloseReason::Io(error.kind()))?)
            }
            Reply::Close(reason) => Err(reason.into()),
            Reply::None => Err(CloseReason::HandlerFailed.into()),
        }
    }

    /// A failed authentication gets no answer here, as in Kafka: old clients could not read it.
    async fn answer_token(
        &self,
        authenticator: &mut ServerAuthenticator,
        token: &[u8],
    ) -> Result<Answer, Failure> {
        let mechanism = authenticator.mechanism();
        prepare(self.authentication, mechanism, token).await?;
        let (token, session) = match authenticator.answer_token(token, &self.users()).await? {
            Progress::Challenge(token) => (token, None),
            Progress::Done { identity, token } => (token, self.begin(mechanism, identity)),
        };
        let mut length = BytesMut::with_capacity(4);
        length.put_u32(token.len() as u32);
        Ok(Answer {
            chunks: vec![SendChunk::Bytes(length.freeze()), SendChunk::Bytes(token)],
            session,
        })
    }

    fn begin(&self, mechanism: Option<SaslMechanism>, identity: Identity) -> Option<Session> {
        let mechanism = mechanism?;
        let lifetime = lifetime(&self.authentication.sasl, mechanism);
        Some(Session::begin(mechanism, identity, reactor::now(), lifetime))
    }

    async fn answer_request(
        &self,
        authenticator: &mut ServerAuthenticator,
        mut frame: BytesMut,
    ) -> Result<Answer, Failure> {
        let header = RequestHeader::split_from(&mut frame).map_err(CloseReason::from)?;
        self.connection.client_id.replace(header.client_id.clone());
        let is_served = table::find(header.api_key).is_some_and(|api| api.serves(header.api_version));
        if header.api_key == api_versions::API.key && is_served && authenticator.mechanism().is_some() {
            let mut response = ApiVersionsResponse::default();
            response.0.error_code = ErrorCode::IllegalSaslState.code();
            return Err(Failure::Rejected {
                answer: Some(encode(&header, &response)?),
                reason: "ApiVersions between SaslHandshake and the end of authentication".to_owned(),
            });
        }
        authenticator.admit(header.api_key)?;
        let body = frame.freeze();
        match header.api_key {
            key if key == api_versions::API.key => {
                self.answer_versions(authenticator, header, body, is_served)
            }
            key if !is_served => Err(Failure::rejected(format!(
                "API {key} version {} is not supported",
                header.api_version
            ))),
            key if key == sasl_handshake::API.key => self.answer_handshake(authenticator, &header, body),
            key if key == sasl_authenticate::API.key => {
                self.answer_authenticate(authenticator, &header, body).await
            }
            api_key => Err(Unexpected { api_key }.into()),
        }
    }

    /// A client that gets an error may ask again in another version.
    fn answer_versions(
        &self,
        authenticator: &mut ServerAuthenticator,
        header: RequestHeader,
        body: Bytes,
        is_served: bool,
    ) -> Result<Answer, Failure> {
        if !is_served {
            let request = Request {
                header,
                body: BytesMut::new(),
                received: reactor::now(),
                connection: self.connection.clone(),
            };
            return match api_versions::unsupported(&request) {
                Reply::Frame(chunks) => Ok(Answer {
                    chunks,
                    session: None,
                }),
                Reply::Close(reason) => Err(reason.into()),
                Reply::None => Err(CloseReason::HandlerFailed.into()),
            };
        }
        let request: ApiVersionsRequest = message::decode_request(header.api_version, body)?;
        let response = api_versions::respond(self.shard, self.connection, &request, header.api_version);
        if response.error_code == 0 {
            authenticator.handle_versions_answered();
        }
        Ok(Answer {
            chunks: encode(&header, &response)?,
            session: None,
        })
    }

    fn answer_handshake(
        &self,
        authenticator: &mut ServerAuthenticator,
        header: &RequestHeader,
        body: Bytes,
    ) -> Result<Answer, Failure> {
        let request: SaslHandshakeRequest = message::decode_request(header.api_version, body)?;
        let enabled = self
            .authentication
            .sasl
            .mechanisms
            .iter()
            .map(|mechanism| text(mechanism.name()));
        let response = SaslHandshakeResponse::default().with_mechanisms(enabled.collect());
        match authenticator.handle_handshake(header.api_version, &request.mechanism) {
            Handshake::Accepted => Ok(Answer {
                chunks: encode(header, &response)?,
                session: None,
            }),
            Handshake::UnsupportedMechanism => {
                let code = ErrorCode::UnsupportedSaslMechanism.code();
                Err(Failure::Rejected {
                    answer: Some(encode(header, &response.with_error_code(code))?),
                    reason: format!("the SASL mechanism `{}` is not enabled", request.mechanism),
                })
            }
        }
    }

    async fn answer_authenticate(
        &self,
        authenticator: &mut ServerAuthenticator,
        header: &RequestHeader,
        body: Bytes,
    ) -> Result<Answer, Failure> {
        let request: SaslAuthenticateRequest = message::decode_request(header.api_version, body)?;
        let mechanism = authenticator.mechanism();
        let token = &request.auth_bytes;
        prepare(self.authentication, mechanism, token).await?;
        let (token, session) = match authenticator.answer_token(token, &self.users()).await {
            Ok(Progress::Challenge(token)) => (token, None),
            Ok(Progress::Done { identity, token }) => (token, self.begin(mechanism, identity)),
            Err(denied @ Denied::Transient(_)) => return Err(denied.into()),
            Err(denied) => {
                let message = mechanism.map(|mechanism| denied.message(mechanism));
                return Err(Failure::Rejected {
                    answer: Some(encode(header, &failed(message))?),
                    reason: denied.to_string(),
                });
            }
        };
        let lifetime = session.as_ref().and_then(Session::lifetime);
        Ok(Answer {
            chunks: encode(header, &accepted(token, lifetime))?,
            session,
        })
    }

    fn users(&self) -> KnownUsers<'_> {
        KnownUsers {
            shard: self.shard,
            authentication: self.authentication,
        }
    }
}

fn encode<T: Encodable + HeaderVersion>(
    header: &RequestHeader,
    response: &T,
) -> Result<Vec<SendChunk>, EncodeError> {
    let frame = message::encode_response(header.api_version, header.correlation_id, response)?;
    Ok(vec![SendChunk::Bytes(frame)])
}

impl Failure {
    fn rejected(reason: String) -> Failure {
        Failure::Rejected { answer: None, reason }
    }
}

impl From<CloseReason> for Failure {
    fn from(reason: CloseReason) -> Failure {
        Failure::Lost(reason)
    }
}

impl From<LostConnection> for Failure {
    fn from(lost: LostConnection) -> Failure {
        match lost {
            LostConnection::Io(std::io::ErrorKind::UnexpectedEof) => Failure::Lost(CloseReason::PeerClosed),
            LostConnection::Io(std::io::ErrorKind::OutOfMemory) => Failure::Lost(CloseReason::NoMemory),
            LostConnection::Io(kind) => Failure::Lost(CloseReason::Io(kind)),
            other => Failure::rejected(format!("before authentication: {other}")),
        }
    }
}

impl From<Unexpected> for Failure {
    fn from(unexpected: Unexpected) -> Failure {
        let name = net::shape::api(unexpected.api_key).map_or("an unknown API", |api| api.name);
        Failure::rejected(format!(
            "{name} before authentication: this listener needs a client with SASL"
        ))
    }
}

impl From<Denied> for Failure {
    fn from(denied: Denied) -> Failure {
        Failure::rejected(denied.to_string())
    }
}

impl From<DecodeError> for Failure {
    fn from(error: DecodeError) -> Failure {
        Failure::rejected(error.to_string())
    }
}

impl From<EncodeError> for Failure {
    fn from(error: EncodeError) -> Failure {
        Failure::Lost(CloseReason::Handler(error.to_string().into()))
    }
}
