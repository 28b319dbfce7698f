//! Decides who may read the pages.

use std::time::Duration;

use config::{AdminSecurity, ClientAuth};
use net::sasl::is_equal_secret;
use types::{Principal, base64};

use super::question::{Answer, Question};

/// Before the answer to a wrong password. With the limit of connections, it limits how many passwords can be tried.
const DELAY: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Admitted,
    /// The client has not said who it is.
    Unknown,
    WrongPassword,
}

/// Without a user and without certificates, the pages are for everybody.
pub fn judge(security: &AdminSecurity, question: &Question) -> Verdict {
    let is_probe = ["/health", "/ready", "/in-sync"].contains(&question.path.as_str());
    if security.is_open() || (security.has_open_probes && is_probe) {
        return Verdict::Admitted;
    }
    let has_certificate = question.principal != Principal::anonymous();
    match (security.client_auth(), &security.user) {
        // The handshake has checked the certificate. It replaces a password only where it is voluntary.
        (ClientAuth::Requested, _) if has_certificate => Verdict::Admitted,
        (ClientAuth::Required, None) => Verdict::Admitted,
        (_, None) => Verdict::Unknown,
        (_, Some((user, password))) => match &question.authorization {
            Some(header) => match is_right(header, user, password.reveal()) {
                true => Verdict::Admitted,
                false => Verdict::WrongPassword,
            },
            None => Verdict::Unknown,
        },
    }
}

pub async fn refuse(verdict: Verdict) -> Answer {
    if verdict == Verdict::WrongPassword {
        reactor::sleep(DELAY).await;
    }
    Answer::text(401, "this page needs a user and a password, or a certificate\n")
}

fn is_right(header: &str, user: &str, password: &str) -> bool {
    let Some((scheme, credentials)) = header.trim().split_once(' ') else {
        return false;
    };
    let given = base64::decode(credentials.trim()).unwrap_or_default();
    scheme.eq_ignore_ascii_case("basic") && is_equal_secret(&given, format!("{user}:{password}").as_bytes())
}

#[cfg(test)]
mod tests {
    use config::{BrokerConfig, Settings};

    use super::*;

    fn security(file: &str) -> AdminSecurity {
        let key = "ssl.keystore.type=PEM\nssl.keystore.location=k\nssl.truststore.type=PEM\nssl.truststore.location=t\n";
        let mut settings = Settings::default();
        settings
            .add_file(format!("{key}{file}").as_bytes())
            .expect("a file");
        BrokerConfig::from_settings(settings)
            .expect("a configuration")
            .0
            .admin_security
    }

    fn asks(path: &str, authorization: Option<&str>, certificate: bool) -> Question {
        Question {
            query: String::new(),
            path: path.to_owned(),
            authorization: authorization.map(str::to_owned),
            accept: String::new(),
            principal: match certificate {
                true => Principal::user("CN=prometheus"),
                false => Principal::anonymous(),
            },
            peer: ([127, 0, 0, 1], 5000).into(),
        }
    }

    const USER: &str = "ringlog.admin.user=prom\nringlog.admin.password=p:w\n";
    const TLS: &str = "ringlog.admin.security.protocol=SSL\nssl.client.auth=";

    /// Breaks in production: strangers read the names of topics and groups, or Prometheus gets no metrics.
    #[test]
    fn pages_need_what_is_configured() {
        let right = format!("basic  {}", base64::encode(b"prom:p:w"));
        let wrong = format!("Basic {}", base64::encode(b"prom:p"));
        let cases = [
            ("", None, false, Verdict::Admitted),
            (USER, None, false, Verdict::Unknown),
            (USER, Some(right.as_str()), false, Verdict::Admitted),
            (USER, Some(wrong.as_str()), false, Verdict::WrongPassword),
            (USER, Some("Bearer x"), false, Verdict::WrongPassword),
            (USER, Some("Basic"), false, Verdict::WrongPassword),
            (&format!("{TLS}required"), None, true, Verdict::Admitted),
            (&format!("{TLS}requested"), None, true, Verdict::Admitted),
            (&format!("{TLS}requested"), None, false, Verdict::Unknown),
            (&format!("{USER}{TLS}requested"), None, true, Verdict::Admitted),
            (&format!("{USER}{TLS}required"), None, true, Verdict::Unknown),
        ];
        for (file, authorization, certificate, verdict) in cases {
            let question = asks("/metrics", authorization, certificate);
            assert_eq!(
                judge(&security(file), &question),
                verdict,
                "{file} {authorization:?}"
            );
        }
    }

    /// Breaks in production: Kubernetes restarts all brokers, because its probes have no password.
    #[test]
    fn probes_are_open_if_the_operator_wants_it() {
        let probe = |file: &str, path| judge(&security(file), &asks(path, None, false));
        let open = format!("{USER}ringlog.admin.probes.open=true");
        assert_eq!(probe(&open, "/health"), Verdict::Admitted);
        assert_eq!(probe(&open, "/ready"), Verdict::Admitted);
        assert_eq!(probe(&open, "/in-sync"), Verdict::Admitted);
        assert_eq!(probe(&open, "/metrics"), Verdict::Unknown);
        assert_eq!(probe(USER, "/ready"), Verdict::Unknown);
    }
}
