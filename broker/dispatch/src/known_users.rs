//! The secrets by which users authenticate on a listener.

use std::time::Duration;

use metadata::delegation_token::TokenKey;
use net::sasl::{Credentials, Identity, InvalidToken, KerberosService, ScramCredential, TokenCredential};
use security::listeners::{self, ListenerAuthentication};
use shard::Shard;
use types::{Principal, ScramHash};

/// The users of PLAIN are in the broker's configuration, those of SCRAM and the delegation tokens in the metadata.
/// Tokens of OAUTHBEARER name the others.
pub struct KnownUsers<'a> {
    pub shard: &'a Shard,
    pub authentication: &'a ListenerAuthentication,
}

impl Credentials for KnownUsers<'_> {
    fn plain_password(&self, user: &str) -> Option<&str> {
        self.authentication.sasl.plain_users.get(user).map(String::as_str)
    }

    fn scram(&self, hash: ScramHash, user: &str) -> Option<ScramCredential> {
        listeners::scram_credential(&self.shard.image(), hash, user)
    }

    fn token(&self, hash: ScramHash, id: &str) -> Option<TokenCredential> {
        let key = TokenKey::of(&self.shard.node.config)?;
        let image = self.shard.image();
        let token = image.delegation_tokens().get(id)?;
        let owner = Principal::parse(&token.owner).ok().filter(Principal::is_user)?;
        let left_ms = u64::try_from(token.ends().0.saturating_sub(reactor::wall_ms())).ok();
        let left_ms = left_ms.filter(|left_ms| *left_ms > 0)?;
        let cache = &self.shard.token_credentials;
        Some(TokenCredential {
            owner: owner.name().to_owned(),
            ends: reactor::now() + Duration::from_millis(left_ms),
            scram: cache.credential(hash, id, &key.hmac(id), &self.disguise()),
        })
    }

    fn bearer(&self, token: &str) -> Result<Identity, InvalidToken> {
        let tokens = self.authentication.tokens.as_ref().ok_or_else(|| InvalidToken {
            reason: "the listener accepts no tokens".to_owned(),
            required_scope: None,
        })?;
        let bearer = tokens.check(token)?;
        Ok(Identity {
            ends: Some(reactor::now() + bearer.lifetime),
            ..Identity::of_user(bearer.user)
        })
    }

    fn disguise(&self) -> Vec<u8> {
        listeners::disguise(&self.shard.image(), &self.shard.node.secret)
    }

    fn kerberos(&self) -> Option<&KerberosService> {
        self.authentication.kerberos.as_ref()
    }
}
