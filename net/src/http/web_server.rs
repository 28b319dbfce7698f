//! Asks the web server at a URL, such as an issuer of tokens. ureq follows redirections and finds the proxy.

use std::time::Duration;

use config::{HttpUrl, TlsSettings, Url};
use ureq::unversioned::resolver::DefaultResolver;
use ureq::unversioned::transport::{ConnectProxyConnector, Connector, TcpConnector};
use ureq::{Agent, Proxy, ProxyProtocol};

use super::tls_connector::TlsConnector;

/// For the whole answer. A guess: an issuer answers in much less than a second.
const TIMEOUT: Duration = Duration::from_secs(10);
/// As in Kafka. A set of keys has some kilobytes.
const BODY_BYTES_MAX: u64 = 512 * 1024;
/// More than any issuer needs.
const REDIRECTIONS_MAX: u32 = 5;

/// The form that a client sends with POST. It has a secret, so the client follows no redirection.
pub struct Form {
    /// The header `Authorization`.
    pub authorization: String,
    /// In the encoding of HTML forms.
    pub fields: String,
}

/// Why there is no answer.
#[derive(Debug, thiserror::Error)]
pub enum WebError {
    #[error("{0}")]
    Http(ureq::Error),
    #[error("the server answers with status {0}")]
    Status(u16),
    #[error("the server answers that the URL is now {0}")]
    Moved(String),
    #[error("the server redirects to a URL without TLS")]
    Unencrypted,
    #[error("no answer within {} s", TIMEOUT.as_secs())]
    Late,
    #[error("through the proxy {proxy}: {proxied}; without it: {direct}")]
    Proxy {
        proxy: String,
        proxied: Box<WebError>,
        direct: Box<WebError>,
    },
}

impl From<ureq::Error> for WebError {
    fn from(error: ureq::Error) -> WebError {
        match error {
            ureq::Error::Timeout(_) => WebError::Late,
            ureq::Error::RequireHttpsOnly(_) => WebError::Unencrypted,
            error => WebError::Http(error),
        }
    }
}

/// Returns the body of the answer to GET, or to POST if there is a form.
pub async fn ask_url(url: &HttpUrl, tls: &TlsSettings, form: Option<Form>) -> Result<Vec<u8>, WebError> {
    let (url, tls) = (url.clone(), tls.clone());
    reactor::background_foreign(move || {
        let ask_through = |proxy| ask(&url, &tls, form.as_ref(), proxy);
        let Some(proxy) = proxy_for(&url) else {
            return ask_through(None);
        };
        // Without its user and password.
        let name = format!("{}:{}", proxy.host(), proxy.port());
        match ask_through(Some(proxy)) {
            // A machine's variables are often meant for other programs, and their proxy does not reach a server in the house.
            Err(proxied @ (WebError::Http(_) | WebError::Late)) => {
                ask_through(None).map_err(|direct| WebError::Proxy {
                    proxy: name,
                    proxied: Box::new(proxied),
                    direct: Box::new(direct),
                })
            }
            answered => answered,
        }
    })
    .await
}

/// The proxy that the variables of this process name for the URL.
fn proxy_for(url: &HttpUrl) -> Option<Proxy> {
    let proxy = Proxy::try_from_env().filter(|_| !url.endpoint.is_loopback())?;
    let is_excluded = proxy.is_no_proxy(&Url::Http(url.clone()).to_string().parse().ok()?);
    (!is_excluded && matches!(proxy.protocol(), ProxyProtocol::Http | ProxyProtocol::Https)).then_some(proxy)
}

/// Blocks the thread.
fn ask(
    url: &HttpUrl,
    tls: &TlsSettings,
    form: Option<&Form>,
    proxy: Option<Proxy>,
) -> Result<Vec<u8>, WebError> {
    let config = Agent::config_builder()
        .proxy(proxy)
        .https_only(url.has_tls)
        .max_redirects(if form.is_some() { 0 } else { REDIRECTIONS_MAX })
        .http_status_as_error(false)
        .timeout_global(Some(TIMEOUT))
        .user_agent("ringlog")
        .build();
    let connector = ().chain(ConnectProxyConnector::default()).chain(TcpConnector::default());
    let agent = Agent::with_parts(
        config,
        connector.chain(TlsConnector::Settings(Box::new(tls.clone()))),
        DefaultResolver::default(),
    );
    let text = Url::Http(url.clone()).to_string();
    let response = match form {
        None => agent.get(&text).call()?,
        Some(form) => agent
            .post(&text)
            .header("Authorization", &form.authorization)
            .content_type("application/x-www-form-urlencoded")
            .send(&form.fields)?,
    };
    let location = response
        .headers()
        .get("location")
        .and_then(|value| value.to_str().ok());
    match (response.status().as_u16(), location.map(str::to_owned)) {
        (200, _) => Ok(response
            .into_body()
            .into_with_config()
            .limit(BODY_BYTES_MAX)
            .read_to_vec()?),
        (300..400, Some(location)) => Err(WebError::Moved(location)),
        (status, _) => Err(WebError::Status(status)),
    }
}
