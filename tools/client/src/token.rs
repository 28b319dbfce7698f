//! Tokens with which commands authenticate (OAUTHBEARER).

use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use config::{TokenIssuer, TokenSource, decode_text_lossy};
use net::http::{Form, WebError, ask_url};
use net::sasl::AuthenticationError;
use reactor::Instant;
use serde_json::Value;
use types::{SaslCredentials, SaslMechanism, base64};

use super::http::encode_segment;

/// Where tokens come from. Clones share the latest one.
#[derive(Debug, Clone)]
pub struct Tokens(Arc<Source>);

#[derive(Debug)]
struct Source {
    source: TokenSource,
    latest: Mutex<Option<Issued>>,
}

#[derive(Clone)]
struct Issued {
    token: String,
    /// Use it for new connections until then.
    until: Instant,
}

/// Omits the token.
impl std::fmt::Debug for Issued {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a token")
    }
}

#[derive(Debug, thiserror::Error)]
pub enum TokenError {
    #[error("cannot read the token in {}: {source}", path.display())]
    File { path: PathBuf, source: io::Error },
    #[error("no token from {host}: {source}")]
    Issuer { host: String, source: WebError },
    #[error("no token from {host}: its answer has no access_token")]
    NoToken { host: String },
}

impl From<TokenError> for io::Error {
    fn from(error: TokenError) -> io::Error {
        AuthenticationError::NoToken(error.to_string()).into()
    }
}

/// For issuers that do not say how long a token is valid.
const LIFETIME: Duration = Duration::from_secs(60);

impl Tokens {
    pub fn new(source: TokenSource) -> Tokens {
        Tokens(Arc::new(Source {
            source,
            latest: Mutex::default(),
        }))
    }

    /// The credentials for a new connection.
    #[reactor::boxed(?Send)]
    pub async fn credentials(&self) -> Result<SaslCredentials, TokenError> {
        let token = match &self.0.source {
            // Something else renews the file.
            TokenSource::File(path) => {
                let path = path.clone();
                reactor::background(move || read(path)).await?
            }
            TokenSource::Issuer(issuer) => self.issued(issuer).await?,
        };
        Ok(SaslCredentials {
            mechanism: SaslMechanism::OAuthBearer,
            user: String::new(),
            password: token,
            is_token: false,
        })
    }

    async fn issued(&self, issuer: &TokenIssuer) -> Result<String, TokenError> {
        let latest = || self.0.latest.lock().unwrap_or_else(PoisonError::into_inner);
        let known = latest().clone();
        if let Some(known) = known.filter(|known| reactor::now() < known.until) {
            return Ok(known.token);
        }
        let issued = request(issuer).await?;
        let token = issued.token.clone();
        *latest() = Some(issued);
        Ok(token)
    }
}

fn read(path: PathBuf) -> Result<String, TokenError> {
    match reactor::disk::read(&path) {
        Ok(text) => Ok(decode_text_lossy(&text).trim().to_owned()),
        Err(source) => Err(TokenError::File { path, source }),
    }
}

async fn request(issuer: &TokenIssuer) -> Result<Issued, TokenError> {
    let host = issuer.url.authority.clone();
    let credentials = format!("{}:{}", issuer.client_id, issuer.client_secret.reveal());
    let authorization = format!("Basic {}", base64::encode(credentials.as_bytes()));
    let mut fields = "grant_type=client_credentials".to_owned();
    if let Some(scope) = &issuer.scope {
        fields = fields + "&scope=" + &encode_segment(scope);
    }
    let asked = reactor::now();
    let answer = ask_url(
        &issuer.url,
        &issuer.tls,
        Some(Form {
            authorization,
            fields,
        }),
    )
    .await;
    let answer = answer.map_err(|source| TokenError::Issuer {
        host: host.clone(),
        source,
    })?;
    let answer: Value = serde_json::from_slice(&answer).unwrap_or_default();
    let lifetime = answer["expires_in"]
        .as_u64()
        .map_or(LIFETIME, Duration::from_secs);
    Ok(Issued {
        token: match answer["access_token"].as_str() {
            Some(token) => token.to_owned(),
            None => return Err(TokenError::NoToken { host }),
        },
        // A connection should last for a while.
        until: asked + lifetime / 2,
    })
}
