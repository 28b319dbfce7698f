//! Decides who may read the pages, and who gets the names in them.

use std::time::Duration;

use config::{AdminSecurity, ClientAuth, Protection};
use net::http::is_private_name;
use net::sasl::is_equal_secret;
use types::{Principal, base64};

use super::question::{Answer, Question};

/// Before the answer to a wrong password. With the limit of connections, it limits how many passwords can be tried.
const DELAY: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The client has logged in.
    Admitted,
    /// The page needs no login. [`why_no_names`] decides how much it shows.
    Stranger,
    /// The client has not said who it is.
    Unknown,
    WrongPassword,
    /// The cluster is encrypted, and this connection is not.
    NeedsTls,
}

pub fn judge(security: &AdminSecurity, protection: Protection, question: &Question) -> Verdict {
    if security.is_open() || (security.has_open_probes && question.is_probe()) {
        return Verdict::Stranger;
    }
    if needs_tls(security, protection, question) {
        return Verdict::NeedsTls;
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

pub fn needs_tls(security: &AdminSecurity, protection: Protection, question: &Question) -> bool {
    question.is_overheard && security.lacks_tls(protection)
}

/// Why a client without a login gets only probes and totals. `None`: it also gets the names of topics, groups and clients.
///
/// After a login, `Host` does not matter: under a foreign name, a browser sends no password, and TLS fails.
pub fn why_no_names(security: &AdminSecurity, protection: Protection, question: &Question) -> Option<String> {
    let are_public = security.shows_names_to_all(protection);
    if !are_public && !question.is_local {
        let text = "other machines get this page only after a login: set ringlog.admin.user and ringlog.admin.password. \
                    ringlog.admin.remote.open=true shows it to everybody who reaches this port\n";
        return Some(text.to_owned());
    }
    let host = question.foreign_host.as_deref();
    let host = host.filter(|host| !(are_public && is_private_name(host)))?;
    Some(format!(
        "this page is not served under the name \"{host}\": add it to ringlog.console.hosts, or use the broker's IP address\n"
    ))
}

pub async fn refuse(verdict: Verdict) -> Answer {
    if verdict == Verdict::NeedsTls {
        let text = "this cluster serves other machines only in TLS: set ringlog.admin.security.protocol=SSL, or PLAINTEXT to allow \
                    plain HTTP\n";
        return Answer::text(403, text);
    }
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

    fn config(file: &str) -> BrokerConfig {
        let key = "ssl.keystore.type=PEM\nssl.keystore.location=k\nssl.truststore.type=PEM\nssl.truststore.location=t\n";
        let mut settings = Settings::default();
        settings
            .add_file(format!("{key}{file}").as_bytes())
            .expect("a file");
        BrokerConfig::from_settings(settings).expect("a configuration").0
    }

    fn verdict_of(file: &str, question: &Question) -> Verdict {
        let config = config(file);
        judge(&config.admin_security, config.protection(), question)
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
            is_local: true,
            is_overheard: false,
            foreign_host: None,
        }
    }

    fn from_afar(question: Question) -> Question {
        Question {
            peer: ([192, 0, 2, 1], 5000).into(),
            is_local: false,
            is_overheard: true,
            ..question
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
            ("", None, false, Verdict::Stranger),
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
            assert_eq!(verdict_of(file, &question), verdict, "{file} {authorization:?}");
        }
    }

    /// Breaks in production: the admin port tells a stranger or a foreign web page more than the listeners do.
    #[test]
    fn strangers_get_only_the_names_that_a_listener_gives_them() {
        let (open, encrypted) = ("listeners=PLAINTEXT://:1\n", "listeners=SSL://:1\n");
        let with_users = "listeners=SASL_PLAINTEXT://:1\nsasl.enabled.mechanisms=SCRAM-SHA-512\n";
        let with_acls =
            format!("{open}authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer");
        let chosen_plaintext = format!("{encrypted}ringlog.admin.security.protocol=PLAINTEXT");
        let chosen_open = format!("{with_users}ringlog.admin.remote.open=true");
        for (file, are_public) in [
            ("", false),
            (open, true),
            (with_users, false),
            (with_acls.as_str(), false),
            (encrypted, false),
            (chosen_plaintext.as_str(), true),
            (chosen_open.as_str(), true),
        ] {
            let config = config(file);
            let gets_names = |question: Question| {
                why_no_names(&config.admin_security, config.protection(), &question).is_none()
            };
            let under = |host: Option<&str>| Question {
                foreign_host: host.map(str::to_owned),
                ..asks("/metrics", None, false)
            };
            assert!(gets_names(under(None)), "{file}");
            assert!(!gets_names(under(Some("games.example"))), "{file}");
            assert_eq!(gets_names(under(Some("printer.local"))), are_public, "{file}");
            assert_eq!(gets_names(from_afar(under(None))), are_public, "{file}");
        }
    }

    /// Breaks in production: Prometheus keeps sending its password across the network of an encrypted cluster in plain text.
    #[test]
    fn a_login_to_an_encrypted_cluster_needs_tls() {
        let right = format!("Basic {}", base64::encode(b"prom:p:w"));
        let far = |path: &str| from_afar(asks(path, Some(&right), false));
        let encrypted = format!("{USER}listeners=SSL://:1\nringlog.admin.probes.open=true\n");
        assert_eq!(verdict_of(&encrypted, &far("/metrics")), Verdict::NeedsTls);
        assert_eq!(verdict_of(&encrypted, &far("/ready")), Verdict::Stranger);
        let near = asks("/metrics", Some(&right), false);
        assert_eq!(verdict_of(&encrypted, &near), Verdict::Admitted);
        let chosen = format!("{encrypted}ringlog.admin.security.protocol=PLAINTEXT");
        for file in [USER, chosen.as_str()] {
            assert_eq!(verdict_of(file, &far("/metrics")), Verdict::Admitted, "{file}");
        }
    }

    /// Breaks in production: Kubernetes restarts all brokers, because its probes have no password.
    #[test]
    fn probes_are_open_if_the_operator_wants_it() {
        let probe = |file: &str, path| verdict_of(file, &asks(path, None, false));
        let open = format!("{USER}ringlog.admin.probes.open=true");
        assert_eq!(probe(&open, "/health"), Verdict::Stranger);
        assert_eq!(probe(&open, "/ready"), Verdict::Stranger);
        assert_eq!(probe(&open, "/in-sync"), Verdict::Stranger);
        assert_eq!(probe(&open, "/metrics"), Verdict::Unknown);
        assert_eq!(probe(USER, "/ready"), Verdict::Unknown);
    }
}
