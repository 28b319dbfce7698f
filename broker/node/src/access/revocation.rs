//! Sessions whose credential has left the metadata. Kafka lets their connections continue.

use metadata::image::ClusterImage;
use net::sasl::Session;
use types::SaslMechanism;

/// The reason in the log.
pub const REVOKED: &str = "the user or the delegation token of the session was deleted";

/// A changed password revokes nothing, so that it can be replaced while applications run.
pub fn is_revoked(session: &Session, image: &ClusterImage) -> bool {
    let identity = session.identity();
    match (&identity.token_id, session.mechanism()) {
        (Some(token_id), _) => image.delegation_tokens().get(token_id).is_none(),
        (None, SaslMechanism::Scram(hash)) => image.scram_credential(&identity.user, hash).is_none(),
        (None, SaslMechanism::Plain | SaslMechanism::Gssapi | SaslMechanism::OAuthBearer) => false,
    }
}

#[cfg(test)]
mod tests {
    use metadata::record::{DelegationTokenRecord, Record, UserScramCredentialRecord};
    use net::sasl::Identity;
    use reactor::Instant;
    use types::ScramHash::{Sha256, Sha512};

    use super::*;

    /// Breaks in production: a dismissed user reads on, or a change of users disconnects clients of Kerberos.
    #[test]
    fn a_login_needs_its_credential() {
        let records = [
            Record::from(UserScramCredentialRecord {
                name: "alice".to_owned(),
                mechanism: Sha512.code(),
                ..UserScramCredentialRecord::default()
            }),
            Record::from(DelegationTokenRecord {
                token_id: "kept".to_owned(),
                ..DelegationTokenRecord::default()
            }),
        ];
        let (image, _) = ClusterImage::empty("c").apply(&records).unwrap();
        for (mechanism, user, token_id, expected) in [
            (SaslMechanism::Scram(Sha512), "alice", None, false),
            (SaslMechanism::Scram(Sha256), "alice", None, true),
            (SaslMechanism::Scram(Sha512), "bob", None, true),
            (SaslMechanism::Gssapi, "bob", None, false),
            (SaslMechanism::Scram(Sha512), "bob", Some("kept"), false),
            (SaslMechanism::Scram(Sha512), "alice", Some("removed"), true),
        ] {
            let identity = Identity {
                token_id: token_id.map(str::to_owned),
                ..Identity::of_user(user)
            };
            let session = Session::begin(mechanism, identity, Instant::default(), None);
            assert_eq!(is_revoked(&session, &image), expected, "{session:?}");
        }
    }
}
