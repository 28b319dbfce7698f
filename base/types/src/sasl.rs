//! Names of SASL mechanisms, and the credentials of a client.

use std::fmt;

/// A mechanism by which clients authenticate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SaslMechanism {
    Plain,
    Scram(ScramHash),
    /// Kerberos.
    Gssapi,
    /// The client shows a token that somebody else has issued.
    OAuthBearer,
}

/// The hash function of a SCRAM mechanism.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ScramHash {
    Sha256,
    Sha512,
}

/// The credentials with which a client, or a broker, authenticates.
#[derive(Clone, PartialEq, Eq)]
pub struct SaslCredentials {
    pub mechanism: SaslMechanism,
    /// Empty for [`SaslMechanism::OAuthBearer`]: the token names the user.
    pub user: String,
    /// The password, or the token.
    pub password: String,
    /// The user is the id of a delegation token, and the password its HMAC.
    pub is_token: bool,
}

impl SaslMechanism {
    pub const ALL: [SaslMechanism; 5] = [
        SaslMechanism::Plain,
        SaslMechanism::Scram(ScramHash::Sha256),
        SaslMechanism::Scram(ScramHash::Sha512),
        SaslMechanism::Gssapi,
        SaslMechanism::OAuthBearer,
    ];

    pub const fn name(self) -> &'static str {
        match self {
            SaslMechanism::Plain => "PLAIN",
            SaslMechanism::Scram(ScramHash::Sha256) => "SCRAM-SHA-256",
            SaslMechanism::Scram(ScramHash::Sha512) => "SCRAM-SHA-512",
            SaslMechanism::Gssapi => "GSSAPI",
            SaslMechanism::OAuthBearer => "OAUTHBEARER",
        }
    }

    pub fn parse(name: &str) -> Option<SaslMechanism> {
        SaslMechanism::ALL
            .into_iter()
            .find(|mechanism| mechanism.name() == name)
    }
}

impl ScramHash {
    pub const ALL: [ScramHash; 2] = [ScramHash::Sha256, ScramHash::Sha512];

    /// The number of the mechanism in requests and metadata records.
    pub const fn code(self) -> i8 {
        match self {
            ScramHash::Sha256 => 1,
            ScramHash::Sha512 => 2,
        }
    }

    pub fn from_code(code: i8) -> Option<ScramHash> {
        ScramHash::ALL.into_iter().find(|hash| hash.code() == code)
    }
}

impl fmt::Display for SaslMechanism {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// Omits the password.
impl fmt::Debug for SaslCredentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} as {:?}", self.mechanism, self.user)
    }
}
