//! Finds the user of a request in a cluster with authentication: one that a client listener of this broker would accept, with the same
//! proof.

use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use config::REGISTRY_LISTENER;
use hyper::header::HeaderValue;
use net::sasl::{Checks, Fingerprints, check_password};
use net::tls::CertificateDer;
use node::RegistryUnavailable;
use node::admission::Rejected;
use registry::{Code, Response};
use security::listeners::{AuthenticationTable, Entrances, ListenerAuthentication, Secrets};
use shard::{Shard, ShardId};
use types::{Principal, SaslMechanism};

use super::remembered::{AuthenticatedUser, Fingerprint, Remembered};
use crate::registry::host::Host;

/// Authorities and keys of token issuers change without notice. So certificates and tokens are checked again after this time.
const CHECK_AGAIN_AFTER: Duration = Duration::from_secs(5);
/// How long a request waits for the checks before it.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(15);

/// The client's end of a connection, and what it presents.
pub struct Visitor {
    pub address: SocketAddr,
    /// The network can read the connection.
    pub is_overheard: bool,
    pub certificates: Vec<CertificateDer<'static>>,
    pub authorization: Option<HeaderValue>,
}

pub struct Users {
    host: Rc<Host>,
    checks: Checks,
    fingerprints: Fingerprints,
    remembered: Remembered,
}

enum Proof {
    Password { user: String, password: String },
    Token(String),
}

impl Users {
    pub fn new(host: Rc<Host>) -> Users {
        Users {
            host,
            checks: Checks::default(),
            fingerprints: Fingerprints::default(),
            remembered: Remembered::default(),
        }
    }

    /// A wrong password or token is delayed, logged and audited as on a listener.
    pub async fn identify(self: &Rc<Users>, visitor: Visitor) -> Result<Principal, Response> {
        let fingerprint = self.fingerprint(&visitor);
        if let Some(principal) = self.recognize(&fingerprint) {
            return Ok(principal);
        }
        let waiting = reactor::timeout(QUEUE_TIMEOUT, self.checks.permit(visitor.address.ip()));
        let permit = waiting
            .await
            .map_err(|_| RegistryUnavailable::busy().response())?;
        let users = self.clone();
        // A task of its own: a guesser who leaves during the delay must not get the permit back earlier.
        let checking = reactor::spawn(async move {
            let _permit = permit;
            // The instances of an application start together, with one password.
            if let Some(principal) = users.recognize(&fingerprint) {
                return Ok(principal);
            }
            let authenticated = users.check(&visitor).await?;
            let principal = authenticated.principal.clone();
            users.remembered.add(fingerprint, authenticated);
            Ok(principal)
        });
        checking.await
    }

    /// A secret that was right in TLS or on this machine must be rejected when it crosses the network in the clear.
    fn fingerprint(&self, visitor: &Visitor) -> Fingerprint {
        let way = [u8::from(visitor.is_overheard)];
        let header = visitor.authorization.as_ref().map(HeaderValue::as_bytes);
        let certificates = visitor.certificates.iter().map(|one| &one[..]);
        let mut parts = [&way[..], header.unwrap_or_default()]
            .into_iter()
            .chain(certificates);
        self.fingerprints.of(&mut parts)
    }

    fn recognize(&self, fingerprint: &Fingerprint) -> Option<Principal> {
        let entrances = AuthenticationTable::of(&self.host.node).entrances();
        let image = self.host.handle.image();
        self.remembered.find(fingerprint, &entrances, &image)
    }

    async fn check(&self, visitor: &Visitor) -> Result<AuthenticatedUser, Response> {
        let entrances = AuthenticationTable::of(&self.host.node).entrances();
        match visitor.authorization.as_ref().map(Proof::of) {
            Some(Some(Proof::Password { user, password })) => {
                self.of_password(&entrances, visitor, &user, &password).await
            }
            Some(Some(Proof::Token(token))) => self.of_token(&entrances, visitor, &token).await,
            Some(None) => Err(unauthorized(
                "Invalid header Authorization: expected Basic with USER:PASSWORD in base64, or Bearer with a token",
            )),
            None => {
                let owner = entrances.owner_of(&visitor.certificates);
                let missing = "The schema registry requires authentication as a user of the cluster: a password, a token or a certificate";
                Ok(AuthenticatedUser {
                    principal: owner.ok_or_else(|| unauthorized(missing))?,
                    entrances,
                    scram: None,
                    ends: Some(reactor::now() + CHECK_AGAIN_AFTER),
                })
            }
        }
    }

    async fn of_password(
        &self,
        entrances: &Arc<Entrances>,
        visitor: &Visitor,
        user: &str,
        password: &str,
    ) -> Result<AuthenticatedUser, Response> {
        if visitor.is_overheard && entrances.encrypt(ListenerAuthentication::take_passwords) {
            return Err(needs_tls("passwords"));
        }
        let mut denied = None;
        for (authentication, mechanism) in entrances.password_ways(&visitor.certificates) {
            let image = self.host.handle.image();
            let secrets = Secrets::read(
                &image,
                &self.host.node.secret,
                authentication.clone(),
                mechanism,
                user,
            );
            if let Err(why) = reactor::compute(|| check_password(mechanism, user, password, &secrets)).await {
                denied = Some((why.to_string(), authentication));
                continue;
            }
            let hash = match mechanism {
                SaslMechanism::Scram(hash) => Some(hash),
                SaslMechanism::Plain | SaslMechanism::Gssapi | SaslMechanism::OAuthBearer => None,
            };
            return Ok(AuthenticatedUser {
                principal: Principal::user(user),
                entrances: entrances.clone(),
                scram: hash.zip(secrets.stored_key().cloned()),
                ends: (!visitor.certificates.is_empty()).then(|| reactor::now() + CHECK_AGAIN_AFTER),
            });
        }
        let (cause, authentication) = denied.ok_or_else(|| not_accepted("password"))?;
        self.fail(visitor, cause, authentication).await;
        Err(unauthorized("Wrong user or password"))
    }

    async fn of_token(
        &self,
        entrances: &Arc<Entrances>,
        visitor: &Visitor,
        token: &str,
    ) -> Result<AuthenticatedUser, Response> {
        if visitor.is_overheard && entrances.encrypt(|authentication| authentication.tokens.is_some()) {
            return Err(needs_tls("tokens"));
        }
        let (mut denied, mut lacks_keys) = (None, false);
        for authentication in entrances.authentication_for(&visitor.certificates) {
            let Some(tokens) = &authentication.tokens else {
                continue;
            };
            if tokens.prepare(token).await.is_err() {
                lacks_keys = true;
                continue;
            }
            match reactor::compute(|| tokens.check(token)).await {
                Err(refused) => denied = Some((refused.reason, authentication)),
                Ok(bearer) => {
                    return Ok(AuthenticatedUser {
                        principal: Principal::user(&bearer.user),
                        entrances: entrances.clone(),
                        scram: None,
                        ends: Some(reactor::now() + bearer.lifetime.min(CHECK_AGAIN_AFTER)),
                    });
                }
            }
        }
        if lacks_keys {
            let message = "The broker has no keys of the token issuer: try again";
            return Err(Response::error(Code::Unavailable, message));
        }
        let (cause, authentication) = denied.ok_or_else(|| not_accepted("token"))?;
        self.fail(visitor, cause, authentication).await;
        Err(unauthorized("Invalid token: the broker's log has the reason"))
    }

    async fn fail(&self, visitor: &Visitor, cause: String, authentication: &ListenerAuthentication) {
        let peer = visitor.address;
        self.host.node.rejection_log.log(&Rejected {
            peer,
            listener: REGISTRY_LISTENER,
            client_id: "",
            cause: &cause,
        });
        drop(self.host.shards.run(ShardId(0), async move |shard: Rc<Shard>| {
            let audit = &shard.authorization.audit;
            audit.authentication_failed(peer, "", REGISTRY_LISTENER, &cause);
        }));
        reactor::sleep(Duration::from_millis(authentication.sasl.failure_delay_ms.into())).await;
    }
}

impl Proof {
    fn of(header: &HeaderValue) -> Option<Proof> {
        let (scheme, secret) = header.to_str().ok()?.trim().split_once(' ')?;
        if scheme.eq_ignore_ascii_case("bearer") {
            return Some(Proof::Token(secret.trim().to_owned()));
        }
        let text = String::from_utf8(types::base64::decode(secret.trim())?).ok()?;
        let (user, password) = text.split_once(':')?;
        scheme.eq_ignore_ascii_case("basic").then(|| Proof::Password {
            user: user.to_owned(),
            password: password.to_owned(),
        })
    }
}

fn unauthorized(message: &str) -> Response {
    Response::error(Code::Unauthorized, message)
}

fn needs_tls(secrets: &str) -> Response {
    unauthorized(&format!(
        "This cluster takes {secrets} only in TLS: set ringlog.schema.registry.security.protocol=SSL"
    ))
}

fn not_accepted(secret: &str) -> Response {
    unauthorized(&format!(
        "No listener of this broker takes a {secret}, or it needs a certificate, too"
    ))
}
