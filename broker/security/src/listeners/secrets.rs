//! The secrets of one user and one mechanism, for HTTP's ports. The costly check of a password needs no shard.

use std::sync::Arc;

use bytes::Bytes;
use metadata::image::ClusterImage;
use metadata::store::ClusterSecret;
use net::sasl::{
    Credentials, Identity, InvalidToken, KerberosService, ScramCredential, ScramKeys, TokenCredential,
};
use types::{SaslMechanism, ScramHash};

use super::ListenerAuthentication;

pub struct Secrets {
    pub authentication: Arc<ListenerAuthentication>,
    scram: Option<ScramCredential>,
    disguise: Vec<u8>,
}

impl Secrets {
    pub fn read(
        image: &ClusterImage,
        cluster: &ClusterSecret,
        authentication: Arc<ListenerAuthentication>,
        mechanism: SaslMechanism,
        user: &str,
    ) -> Secrets {
        Secrets {
            authentication,
            scram: match mechanism {
                SaslMechanism::Scram(hash) => scram_credential(image, hash, user),
                SaslMechanism::Plain | SaslMechanism::Gssapi | SaslMechanism::OAuthBearer => None,
            },
            disguise: disguise(image, cluster),
        }
    }

    pub fn stored_key(&self) -> Option<&Bytes> {
        self.scram.as_ref().map(|scram| &scram.keys.stored_key)
    }
}

impl Credentials for Secrets {
    fn plain_password(&self, user: &str) -> Option<&str> {
        self.authentication.sasl.plain_users.get(user).map(String::as_str)
    }

    fn scram(&self, _hash: ScramHash, _user: &str) -> Option<ScramCredential> {
        self.scram.clone()
    }

    fn token(&self, _hash: ScramHash, _id: &str) -> Option<TokenCredential> {
        None
    }

    fn bearer(&self, _token: &str) -> Result<Identity, InvalidToken> {
        Err(InvalidToken {
            reason: "a password is no token".to_owned(),
            required_scope: None,
        })
    }

    fn disguise(&self) -> Vec<u8> {
        self.disguise.clone()
    }

    fn kerberos(&self) -> Option<&KerberosService> {
        None
    }
}

pub fn scram_credential(image: &ClusterImage, hash: ScramHash, user: &str) -> Option<ScramCredential> {
    let stored = image.scram_credential(user, hash)?;
    Some(ScramCredential {
        salt: stored.salt.clone(),
        iterations: u32::try_from(stored.iterations).ok()?,
        keys: ScramKeys {
            stored_key: stored.stored_key.clone(),
            server_key: stored.server_key.clone(),
        },
    })
}

/// A key that all brokers know, and no client. Strangers see salts that are made from it, and could test guesses of an
/// operator's secret against them. So only the random secret of a store is used alone; otherwise the key of the first user
/// is a part. Without users there is nothing to disguise.
pub fn disguise(image: &ClusterImage, cluster: &ClusterSecret) -> Vec<u8> {
    let secret = cluster.bytes().map_or(&[][..], |bytes| &bytes[..]);
    if !secret.is_empty() && !cluster.is_configured() {
        return secret.to_vec();
    }
    let first = image.scram_credentials().next();
    first.map_or_else(Vec::new, |first| [secret, &first.server_key[..]].concat())
}
