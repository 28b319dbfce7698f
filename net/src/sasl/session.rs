//! How long a SASL session is valid, and its renewal on the open connection (KIP-368).

use std::time::Duration;

use reactor::Instant;
use types::SaslMechanism;

use super::exchange::Identity;
use super::server::{Handshake, ServerAuthenticator};

/// Clients that renew more often would do little else. Kafka refuses them, too.
const RENEW_AFTER: Duration = Duration::from_secs(1);

/// The SASL session of an open connection.
#[derive(Debug)]
pub struct Session {
    mechanism: SaslMechanism,
    identity: Identity,
    since: Instant,
    /// `None`: it lasts as long as the connection.
    ends: Option<Instant>,
    renewal: Option<ServerAuthenticator>,
}

/// Why a renewal may not begin now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IllegalState;

impl Session {
    /// The session ends with the client's credential, or after `lifetime`.
    pub fn begin(
        mechanism: SaslMechanism,
        identity: Identity,
        now: Instant,
        lifetime: Option<Duration>,
    ) -> Session {
        Session {
            mechanism,
            ends: end(&identity, now, lifetime),
            identity,
            since: now,
            renewal: None,
        }
    }

    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    /// How long the session was valid when the client authenticated. `None`: as long as its connection.
    pub fn lifetime(&self) -> Option<Duration> {
        self.ends.map(|ends| ends.saturating_since(self.since))
    }

    pub fn mechanism(&self) -> SaslMechanism {
        self.mechanism
    }

    /// Whether requests other than those of a renewal close the connection.
    pub fn has_ended(&self, now: Instant) -> bool {
        self.ends.is_some_and(|ends| now >= ends)
    }

    /// The client wants to authenticate again. It must use the same mechanism.
    pub fn handle_handshake(
        &mut self,
        now: Instant,
        version: i16,
        mechanism: &str,
        nonce: String,
    ) -> Result<Handshake, IllegalState> {
        let is_early = now.saturating_since(self.since) < RENEW_AFTER;
        // Bare tokens would be taken for requests.
        if self.ends.is_none() || is_early || version == 0 {
            return Err(IllegalState);
        }
        let mut authenticator = ServerAuthenticator::new(&[self.mechanism], nonce);
        let handshake = authenticator.handle_handshake(version, mechanism);
        self.renewal = (handshake == Handshake::Accepted).then_some(authenticator);
        Ok(handshake)
    }

    /// Takes the renewal that has begun, to answer a token. [`Session::continue_renewal`] gives it back.
    pub fn take_renewal(&mut self) -> Option<ServerAuthenticator> {
        self.renewal.take()
    }

    /// The client has another token to send.
    pub fn continue_renewal(&mut self, authenticator: ServerAuthenticator) {
        self.renewal = Some(authenticator);
    }

    /// The client has authenticated again. Returns false if it is another user, and then ends the session.
    pub fn renew(&mut self, identity: Identity, now: Instant, lifetime: Option<Duration>) -> bool {
        if identity.user != self.identity.user {
            self.end(now);
            return false;
        }
        *self = Session::begin(self.mechanism, identity, now, lifetime);
        true
    }

    /// The next request closes the connection.
    pub fn end(&mut self, now: Instant) {
        self.renewal = None;
        self.ends = Some(now);
    }
}

fn end(identity: &Identity, now: Instant, lifetime: Option<Duration>) -> Option<Instant> {
    let ends = identity.ends.into_iter();
    ends.chain(lifetime.map(|lifetime| now + lifetime)).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIFETIME: Option<Duration> = Some(Duration::from_secs(10));

    fn at(seconds: u64) -> Instant {
        Instant::default() + Duration::from_secs(seconds)
    }

    fn session() -> Session {
        Session::begin(SaslMechanism::Plain, Identity::of_user("alice"), at(0), LIFETIME)
    }

    #[test]
    fn a_session_ends_unless_it_is_renewed() {
        let mut session = session();
        assert!(!session.has_ended(at(9)) && session.has_ended(at(10)));
        let begun = session.handle_handshake(at(9), 1, "PLAIN", String::new());
        assert_eq!(begun, Ok(Handshake::Accepted));
        assert!(session.take_renewal().is_some());
        assert!(session.renew(Identity::of_user("alice"), at(9), LIFETIME));
        assert!(!session.has_ended(at(18)) && session.has_ended(at(19)));
    }

    /// Breaks in production: a client works on with a token that has expired, or creates tokens with a token.
    #[test]
    fn a_session_ends_with_its_credential() {
        let with_token = |seconds| Identity {
            ends: Some(at(seconds)),
            token_id: Some("id".to_owned()),
            ..Identity::of_user("alice")
        };
        let begin = |ends, lifetime| Session::begin(SaslMechanism::Plain, with_token(ends), at(1), lifetime);
        for (ends, lifetime, expected) in [(4, None, 3), (4, LIFETIME, 3), (40, LIFETIME, 10)] {
            let session = begin(ends, lifetime);
            assert_eq!(session.lifetime(), Some(Duration::from_secs(expected)));
            assert!(!session.has_ended(at(expected)) && session.has_ended(at(expected + 1)));
        }
        let mut session = begin(4, None);
        assert!(session.renew(Identity::of_user("alice"), at(3), None));
        assert!(session.identity().token_id.is_none() && !session.has_ended(at(1000)));
        assert!(session.renew(with_token(9), at(5), None));
        assert!(session.identity().token_id.is_some() && session.has_ended(at(9)));
    }

    /// Breaks in production: a connection goes on as another user, with what the first one may see in its caches.
    #[test]
    fn nobody_takes_over_a_session() {
        let mut session = session();
        assert!(!session.renew(Identity::of_user("bob"), at(5), LIFETIME));
        assert!(session.has_ended(at(5)));
    }

    #[test]
    fn renewals_out_of_order_are_refused() {
        let handshake = |session: &mut Session, seconds, version, mechanism| {
            session.handle_handshake(at(seconds), version, mechanism, String::new())
        };
        assert_eq!(
            handshake(&mut session(), 0, 1, "PLAIN"),
            Err(IllegalState),
            "too early"
        );
        assert_eq!(
            handshake(&mut session(), 5, 0, "PLAIN"),
            Err(IllegalState),
            "bare tokens"
        );
        let other = handshake(&mut session(), 5, 1, "SCRAM-SHA-256");
        assert_eq!(other, Ok(Handshake::UnsupportedMechanism));
        let mut endless = Session::begin(SaslMechanism::Plain, Identity::of_user("alice"), at(0), None);
        assert_eq!(handshake(&mut endless, 5, 1, "PLAIN"), Err(IllegalState));
        assert!(!endless.has_ended(at(1_000_000)));
    }
}
