//! The secrets of tokens.

use std::fmt;

use config::BrokerConfig;
use ring::{digest, hmac};
use serde::{Deserialize, Serialize};

/// Makes the secret of each token.
#[derive(Clone)]
pub struct TokenKey(hmac::Key);

impl TokenKey {
    /// `None`: the cluster has no delegation tokens.
    pub fn of(config: &BrokerConfig) -> Option<TokenKey> {
        let key = config.controller.delegation_tokens.secret_key.as_ref()?;
        Some(TokenKey(hmac::Key::new(hmac::HMAC_SHA512, key.as_bytes())))
    }

    /// The HMAC by which clients authenticate. It belongs in no log, and in no message between brokers.
    pub fn hmac(&self, token_id: &str) -> Vec<u8> {
        hmac::sign(&self.0, token_id.as_bytes()).as_ref().to_vec()
    }

    pub(super) fn digest(&self, token_id: &str) -> TokenDigest {
        TokenDigest::of(&self.hmac(token_id))
    }
}

/// Omits the key.
impl fmt::Debug for TokenKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TokenKey")
    }
}

/// Proves to the controller that a client knows a token's HMAC. Nobody can authenticate with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TokenDigest([u8; digest::SHA256_OUTPUT_LEN]);

impl TokenDigest {
    pub fn of(hmac: &[u8]) -> TokenDigest {
        let mut bytes = [0; digest::SHA256_OUTPUT_LEN];
        bytes.copy_from_slice(digest::digest(&digest::SHA256, hmac).as_ref());
        TokenDigest(bytes)
    }
}

#[cfg(test)]
mod tests {
    use config::Settings;
    use types::base64;

    use super::*;

    /// Breaks in production: tokens of Kafka are invalid after the move to ringlog, and the other way round.
    #[test]
    fn the_hmac_is_that_of_kafka() {
        let key = |properties: &[u8]| {
            let mut settings = Settings::default();
            settings.add_file(properties).unwrap();
            TokenKey::of(&BrokerConfig::from_settings(settings).unwrap().0)
        };
        assert!(key(b"").is_none() && key(b"delegation.token.secret.key=").is_none());
        let key = key(b"delegation.token.secret.key=s\xc3\xa4cret").unwrap();
        assert_eq!(
            base64::encode(&key.hmac("zS2LTsMfQ8C1y4FJjBBGcQ")),
            "pEzg/mOwjFSN4EJtwMA/XXVzIlGNuYWjCIEknmc9N/CWqrn4GQNkFvKoA1sYho0ONeK7yfMjZET/Z6Y1bUk/7Q=="
        );
        assert_eq!(format!("{key:?}"), "TokenKey");
    }
}
