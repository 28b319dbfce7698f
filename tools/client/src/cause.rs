//! Classifies an [`AskError`]: a name for programs, and advice for people.

use net::client::ClientError;
use net::sasl::AuthenticationError;
use net::tls::HandshakeError;
use rustls::CertificateError;
use types::ErrorCode;

use super::{AskError, Mismatch};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Cause {
    /// Kafka's name of the error where it has one. Scripts rely on it.
    pub name: &'static str,
    pub advice: Option<&'static str>,
}

impl Cause {
    pub const fn named(name: &'static str) -> Cause {
        Cause { name, advice: None }
    }

    const fn advised(name: &'static str, advice: &'static str) -> Cause {
        Cause {
            name,
            advice: Some(advice),
        }
    }
}

impl AskError {
    pub fn cause(&self) -> Cause {
        if let Some(code) = self.code() {
            return of_code(code);
        }
        match self {
            AskError::Bootstrap { source, .. } => source.cause(),
            AskError::Mismatch { mismatch, .. } => of_mismatch(mismatch),
            AskError::Handshake { cause, .. } => of_handshake(cause),
            AskError::Connection(error) => of_connection(error),
            AskError::Resolve { .. } => Cause::named("UNKNOWN_HOST"),
            AskError::Address { .. } | AskError::ReplicationFactor(_) => Cause::named("USAGE"),
            AskError::UnknownBroker { .. } => Cause::named(ErrorCode::BrokerNotAvailable.name()),
            AskError::UnknownPartition { .. } => Cause::named(ErrorCode::UnknownTopicOrPartition.name()),
            AskError::NoLeader { .. } => Cause::named(ErrorCode::LeaderNotAvailable.name()),
            AskError::Records { .. } => Cause::named(ErrorCode::CorruptMessage.name()),
            AskError::NoMirrors => Cause::named("NO_MIRRORS"),
            AskError::NoBalancer => Cause::named("NO_BALANCER"),
            AskError::OutcomeUnknown(_) => Cause::named("OUTCOME_UNKNOWN"),
            _ => Cause::named("FAILED"),
        }
    }
}

fn of_code(code: ErrorCode) -> Cause {
    match code {
        ErrorCode::DelegationTokenAuthDisabled => Cause::advised(
            code.name(),
            "set delegation.token.secret.key to the same secret on every broker, and restart them",
        ),
        ErrorCode::DelegationTokenRequestNotAllowed => Cause::advised(
            code.name(),
            "connect to a listener with SASL or client certificates, and give a user's credentials with --profile or --command-config",
        ),
        _ => Cause::named(code.name()),
    }
}

fn of_mismatch(mismatch: &Mismatch) -> Cause {
    match mismatch {
        Mismatch::NeedsTls => Cause::advised(
            "TLS_REQUIRED",
            "use a profile with --tls, or set security.protocol to SSL or SASL_SSL",
        ),
        Mismatch::HasNoTls => Cause::advised(
            "TLS_NOT_OFFERED",
            "check the port, or set security.protocol to PLAINTEXT or SASL_PLAINTEXT",
        ),
        Mismatch::NeedsCertificate => Cause::advised(
            "CERTIFICATE_REQUIRED",
            "use a profile with --certificate and --key, or set ssl.keystore.location",
        ),
        Mismatch::NeedsAuthentication { .. } => Cause::advised(
            "LOGIN_REQUIRED",
            "use a profile with --user, or set security.protocol, sasl.mechanism and sasl.jaas.config",
        ),
    }
}

fn of_handshake(error: &HandshakeError) -> Cause {
    use rustls::Error::{AlertReceived, InvalidCertificate};
    match error {
        HandshakeError::NotTls => of_mismatch(&Mismatch::HasNoTls),
        // A bad signature comes from another authority with the name of a trusted one.
        HandshakeError::Tls(InvalidCertificate(
            CertificateError::UnknownIssuer | CertificateError::BadSignature,
        )) => Cause::advised(
            "UNKNOWN_AUTHORITY",
            "an unknown certificate authority has signed the broker's certificate: use a profile with --ca, or set ssl.truststore.location",
        ),
        HandshakeError::Tls(AlertReceived(rustls::AlertDescription::CertificateRequired)) => {
            of_mismatch(&Mismatch::NeedsCertificate)
        }
        _ => Cause::named("TLS_FAILED"),
    }
}

fn of_connection(error: &ClientError) -> Cause {
    match error {
        ClientError::Authentication { reason, .. } => match reason {
            AuthenticationError::NotExpected => Cause::advised(
                "LOGIN_NOT_OFFERED",
                "check the port, or set security.protocol to PLAINTEXT or SSL",
            ),
            AuthenticationError::Mechanism { .. } => Cause::named(ErrorCode::UnsupportedSaslMechanism.name()),
            AuthenticationError::NoToken(_) => Cause::advised(
                "UNREACHABLE",
                "check sasl.oauthbearer.token.endpoint.url, and the client's id and secret",
            ),
            AuthenticationError::Refused(_) => Cause::advised(
                ErrorCode::SaslAuthenticationFailed.name(),
                "check the user and the password or token",
            ),
            _ => Cause::named(ErrorCode::SaslAuthenticationFailed.name()),
        },
        ClientError::Connect { .. } => Cause::named("UNREACHABLE"),
        ClientError::Lost(_) => Cause::named(ErrorCode::NetworkException.name()),
        ClientError::Timeout(_) => Cause::named(ErrorCode::RequestTimedOut.name()),
        ClientError::NoCommonVersion { .. } | ClientError::NotServed { .. } => {
            Cause::named(ErrorCode::UnsupportedVersion.name())
        }
        ClientError::VersionsRefused(code) => Cause::named(code.name()),
        ClientError::Encode { .. } | ClientError::Decode { .. } => Cause::named("FAILED"),
    }
}

#[cfg(test)]
mod tests {
    use crate::refused;

    #[test]
    fn a_refused_token_request_tells_the_cause_and_the_remedy() {
        for (code, name, why, remedy) in [
            (
                61,
                "DELEGATION_TOKEN_AUTH_DISABLED",
                "are disabled",
                "delegation.token.secret.key",
            ),
            (
                64,
                "DELEGATION_TOKEN_REQUEST_NOT_ALLOWED",
                "PLAINTEXT",
                "--command-config",
            ),
        ] {
            let error = refused("tokens", code, None).unwrap_err();
            assert!(error.to_string().contains(why), "{error}");
            let cause = error.cause();
            assert_eq!(cause.name, name);
            assert!(cause.advice.is_some_and(|advice| advice.contains(remedy)));
        }
    }
}
