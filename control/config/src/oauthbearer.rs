//! Which tokens a listener accepts from clients that authenticate with OAUTHBEARER.

use super::error::ConfigError;
use super::jaas::LoginModule;
use super::read::Reader;
use super::text::java_trim;
use super::tls::TlsSettings;
use super::url::{Url, shown};

#[derive(Clone, Debug, PartialEq)]
pub enum TokenSettings {
    Signed(Box<SignedTokenSettings>),
    /// Everybody can authenticate as anybody.
    Unsigned(UnsignedTokenSettings),
}

#[derive(Clone, Debug, PartialEq)]
pub struct SignedTokenSettings {
    /// The keys of the issuer.
    pub jwks: Url,
    /// For an endpoint with TLS.
    pub tls: TlsSettings,
    pub refresh_ms: u64,
    pub retry_backoff_ms: u64,
    pub retry_backoff_max_ms: u64,
    /// Empty: tokens may be for anybody.
    pub audiences: Vec<String>,
    /// `None`: any.
    pub issuer: Option<String>,
    pub clock_skew_seconds: u32,
    pub scope_claim: String,
    pub subject_claim: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnsignedTokenSettings {
    pub clock_skew_ms: u32,
    pub scope_claim: String,
    pub required_scope: Vec<String>,
    pub subject_claim: String,
}

pub(super) const HANDLER: &str = "sasl.server.callback.handler.class";
const VALIDATOR: &str = "sasl.oauthbearer.jwt.validator.class";
const JWKS_URL: &str = "sasl.oauthbearer.jwks.endpoint.url";
const REFRESH_MS: &str = "sasl.oauthbearer.jwks.endpoint.refresh.ms";
const AUDIENCE: &str = "sasl.oauthbearer.expected.audience";
const ISSUER: &str = "sasl.oauthbearer.expected.issuer";

/// Java classes whose rules are built in. Their packages differ between Kafka's versions.
const PACKAGE: &str = "org.apache.kafka.common.security.oauthbearer.";
const SIGNED_HANDLER: &str = "OAuthBearerValidatorCallbackHandler";
const UNSIGNED_HANDLER: &str = "OAuthBearerUnsecuredValidatorCallbackHandler";
/// The classes that Kafka uses by default for the other mechanisms.
const DEFAULT_HANDLERS: [&str; 3] = [
    "org.apache.kafka.common.security.plain.internals.PlainServerCallbackHandler",
    "org.apache.kafka.common.security.scram.internals.ScramServerCallbackHandler",
    "org.apache.kafka.common.security.authenticator.SaslServerCallbackHandler",
];
const VALIDATORS: [&str; 2] = [
    "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator",
    "org.apache.kafka.common.security.oauthbearer.BrokerJwtValidator",
];

/// Whether `value` of this property names a Java class that authenticates clients and is not built in.
pub(super) fn is_foreign_handler(name: &str, value: &str) -> bool {
    let value = value.trim();
    name == HANDLER
        && !value.is_empty()
        && !DEFAULT_HANDLERS.contains(&value)
        && !is_class(value, SIGNED_HANDLER)
        && !is_class(value, UNSIGNED_HANDLER)
}

fn is_class(value: &str, name: &str) -> bool {
    value.starts_with(PACKAGE) && value.rsplit('.').next() == Some(name)
}

impl TokenSettings {
    /// `own`: the properties of the mechanism. `module`: its login module.
    pub(super) fn read(
        own: &Reader<'_>,
        listener: &str,
        module: &LoginModule,
    ) -> Result<TokenSettings, ConfigError> {
        let java_only = |name: &'static str, value: String| ConfigError::Unsupported {
            name: name.to_owned(),
            value,
            why: "it runs in Java only",
        };
        match own.text(HANDLER).filter(|handler| !handler.is_empty()) {
            Some(handler) if is_class(&handler, UNSIGNED_HANDLER) => {
                return Ok(TokenSettings::Unsigned(UnsignedTokenSettings::read(module)?));
            }
            Some(handler) if is_foreign_handler(HANDLER, &handler) => {
                return Err(java_only(HANDLER, handler));
            }
            Some(_) | None => {}
        }
        match own.text(VALIDATOR) {
            Some(validator) if !VALIDATORS.contains(&validator.as_str()) => {
                Err(java_only(VALIDATOR, validator))
            }
            Some(_) | None => Ok(TokenSettings::Signed(Box::new(SignedTokenSettings::read(
                own, listener, module,
            )?))),
        }
    }
}

impl SignedTokenSettings {
    fn read(
        own: &Reader<'_>,
        listener: &str,
        module: &LoginModule,
    ) -> Result<SignedTokenSettings, ConfigError> {
        let text = |name: &'static str| own.text(name).filter(|text| !text.is_empty());
        let conflict =
            |why: String| ConfigError::Conflict(format!("Listener {listener}, OAUTHBEARER: {why}"));
        let url = text(JWKS_URL).ok_or_else(|| {
            conflict(format!(
                "set {JWKS_URL} to the keys with which the issuer signs its tokens."
            ))
        })?;
        let jwks = Url::parse(&url).map_err(|error| ConfigError::InvalidValue {
            name: JWKS_URL.to_owned(),
            value: shown(&url).to_owned(),
            reason: error.to_string(),
            allowed: "http, https or file URL".to_owned(),
        })?;
        let (audiences, issuer) = (own.list(AUDIENCE).unwrap_or_default(), text(ISSUER));
        let any_audience = own.boolean("sasl.oauthbearer.allow.unverified.audience");
        let any_issuer = own.boolean("sasl.oauthbearer.allow.unverified.issuer");
        if audiences.is_empty() && !any_audience {
            return Err(conflict(format!(
                "set {AUDIENCE} to the audience that identifies this cluster, or \
                 sasl.oauthbearer.allow.unverified.audience to true to accept tokens for any audience."
            )));
        }
        if issuer.is_none() && !any_issuer {
            return Err(conflict(format!(
                "set {ISSUER} to the issuer of the tokens, or sasl.oauthbearer.allow.unverified.issuer to true to \
                 accept tokens of any issuer."
            )));
        }
        let refresh_ms = own.amount(REFRESH_MS);
        if refresh_ms == 0 {
            return Err(conflict(format!("{REFRESH_MS} must be positive.")));
        }
        let claim =
            |name: &'static str| text(name).ok_or_else(|| conflict(format!("{name} must not be empty.")));
        Ok(SignedTokenSettings {
            jwks,
            tls: TlsSettings::read(&|name| {
                let option = module.options.get(name).map(|value| value.trim().to_owned());
                option.filter(|value| !value.is_empty())
            })?,
            refresh_ms,
            retry_backoff_ms: own.amount("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms"),
            retry_backoff_max_ms: own.amount("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms"),
            audiences,
            issuer,
            clock_skew_seconds: own.count("sasl.oauthbearer.clock.skew.seconds"),
            scope_claim: claim("sasl.oauthbearer.scope.claim.name")?,
            subject_claim: claim("sasl.oauthbearer.sub.claim.name")?,
        })
    }
}

const CLOCK_SKEW_OPTION: &str = "unsecuredValidatorAllowableClockSkewMs";

impl UnsignedTokenSettings {
    fn read(module: &LoginModule) -> Result<UnsignedTokenSettings, ConfigError> {
        let option = |name: &str| {
            let value = module.options.get(name).map(|value| java_trim(value));
            value.filter(|value| !value.is_empty())
        };
        let clock_skew_ms = option(CLOCK_SKEW_OPTION).unwrap_or("0");
        let scope = option("unsecuredValidatorRequiredScope").unwrap_or_default();
        Ok(UnsignedTokenSettings {
            clock_skew_ms: clock_skew_ms.parse().map_err(|_| {
                ConfigError::Conflict(format!("{CLOCK_SKEW_OPTION} must be a number of milliseconds."))
            })?,
            scope_claim: option("unsecuredValidatorScopeClaimName")
                .unwrap_or("scope")
                .to_owned(),
            required_scope: scope.split_ascii_whitespace().map(str::to_owned).collect(),
            subject_claim: option("unsecuredValidatorPrincipalClaimName")
                .unwrap_or("sub")
                .to_owned(),
        })
    }
}

/// Options of the login module. Those for the broker's own authentication are accepted, as in Kafka's examples.
pub(super) fn is_option(key: &str) -> bool {
    let prefixes = ["unsecuredLogin", "unsecuredValidator", "extension_", "ssl."];
    matches!(key, "clientId" | "clientSecret" | "scope")
        || prefixes.iter().any(|prefix| key.starts_with(prefix))
}

#[cfg(test)]
mod tests {
    use super::super::tls::TrustStore;
    use super::super::{BrokerConfig, Settings};
    use super::*;

    const LISTENER: &str = "listeners=IN://127.0.0.1:1\nlistener.security.protocol.map=IN:SASL_PLAINTEXT\n\
                            sasl.enabled.mechanisms=OAUTHBEARER\n";
    const ISSUED: &str = "sasl.oauthbearer.jwks.endpoint.url=https://issuer/keys\nsasl.oauthbearer.expected.audience=kafka,b\n\
                          sasl.oauthbearer.expected.issuer=https://issuer\n";
    const MODULE: &str = "listener.name.in.oauthbearer.sasl.jaas.config=\
                          org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required ";

    fn start(rest: &str) -> Result<(TokenSettings, Vec<String>), String> {
        let mut settings = Settings::default();
        settings.add_file(format!("{LISTENER}{rest}").as_bytes()).unwrap();
        let (mut config, warnings) =
            BrokerConfig::from_settings(settings).map_err(|error| error.to_string())?;
        let sasl = config.listeners.security.remove("IN").unwrap().sasl.unwrap();
        Ok((
            sasl.tokens.unwrap(),
            warnings.iter().map(ToString::to_string).collect(),
        ))
    }

    fn signed(rest: &str) -> SignedTokenSettings {
        match start(rest).unwrap() {
            (TokenSettings::Signed(signed), _) => *signed,
            (TokenSettings::Unsigned(_), _) => panic!("unsigned tokens are accepted"),
        }
    }

    #[test]
    fn the_properties_of_kafka_are_read() {
        let plain = signed(ISSUED);
        assert_eq!(plain.jwks.to_string(), "https://issuer/keys");
        assert_eq!((plain.audiences.len(), plain.clock_skew_seconds), (2, 30));
        assert_eq!(
            (plain.subject_claim.as_str(), plain.refresh_ms),
            ("sub", 3_600_000)
        );
        // as in Kafka's documentation, with the prefix of the mechanism
        let prefixed = signed(&format!(
            "{ISSUED}{MODULE} ssl.truststore.type=PEM ssl.truststore.location=\"/ca.pem\";\n\
             listener.name.in.oauthbearer.sasl.oauthbearer.jwks.endpoint.url=file:///keys.json\n\
             listener.name.in.oauthbearer.sasl.oauthbearer.sub.claim.name=email\n\
             listener.name.in.oauthbearer.sasl.server.callback.handler.class={PACKAGE}{SIGNED_HANDLER}"
        ));
        assert_eq!(prefixed.jwks, Url::File("/keys.json".into()));
        assert_eq!(prefixed.subject_claim, "email");
        assert_eq!(
            prefixed.tls.truststore,
            Some(TrustStore::PemFile("/ca.pem".into()))
        );
    }

    /// Breaks in production: the broker accepts tokens that were not made for it.
    #[test]
    fn unsafe_settings_are_rejected() {
        let without = |name: &str| {
            let lines = ISSUED.lines().filter(|line| !line.contains(name));
            lines.map(|line| format!("{line}\n")).collect::<String>()
        };
        let refused = |rest: &str, reason: &str| {
            let error = start(rest).unwrap_err();
            assert!(error.contains(reason), "{error}");
        };
        refused("", "set sasl.oauthbearer.jwks.endpoint.url");
        refused(&without("audience"), "allow.unverified.audience");
        refused(&without("expected.issuer"), "allow.unverified.issuer");
        refused(&ISSUED.replace("https://issuer/keys", "keys.json"), "only http");
        refused(
            &ISSUED.replace("issuer/keys", "me:geheim@issuer/keys"),
            "Invalid value [hidden]",
        );
        refused(
            &format!("{ISSUED}sasl.server.callback.handler.class=a.B"),
            "Java only",
        );
        refused(
            &format!("{ISSUED}sasl.oauthbearer.jwt.validator.class=a.B"),
            "Java only",
        );
        refused(
            &format!("{ISSUED}{MODULE} ssl.truststore.type=x;"),
            "unknown type",
        );
        let (_, warnings) = start(&format!("{ISSUED}{MODULE} x=y;")).unwrap();
        assert!(
            warnings[0].contains("option 1 of OAuthBearerLoginModule is unknown"),
            "{warnings:?}"
        );
        let open = format!(
            "{}sasl.oauthbearer.allow.unverified.audience=true\nsasl.oauthbearer.allow.unverified.issuer=true",
            without("expected")
        );
        assert!(signed(&open).issuer.is_none());
    }

    #[test]
    fn unsigned_tokens_are_accepted_only_on_request() {
        let (tokens, warnings) = start(&format!(
            "sasl.server.callback.handler.class={PACKAGE}internals.unsecured.{UNSIGNED_HANDLER}\n\
             {MODULE} unsecuredLoginStringClaim_sub=admin unsecuredValidatorRequiredScope=\"a b\" \
             unsecuredValidatorAllowableClockSkewMs=\"3000\";"
        ))
        .unwrap();
        let TokenSettings::Unsigned(unsigned) = tokens else {
            panic!("{tokens:?}")
        };
        assert_eq!(unsigned.clock_skew_ms, 3000);
        assert_eq!(unsigned.required_scope, ["a", "b"]);
        assert!(
            warnings
                .iter()
                .any(|warning| warning.contains("authenticate as anybody")),
            "{warnings:?}"
        );
    }
}
