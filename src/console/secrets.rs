//! What a shard knows of one user and one mechanism. The costly check of a password then runs on the console's thread.

use std::rc::Rc;
use std::sync::Arc;

use bytes::Bytes;
use net::sasl::{Credentials, Identity, InvalidToken, KerberosService, ScramCredential, TokenCredential};
use types::{SaslMechanism, ScramHash};

use super::broker::LocalBroker;
use crate::handling::known_users::KnownUsers;
use crate::listeners::Logins;
use crate::shard::Shard;

pub struct Secrets {
    pub logins: Arc<Logins>,
    scram: Option<ScramCredential>,
    disguise: Vec<u8>,
}

impl Secrets {
    /// `None`: the broker stops.
    pub async fn read(
        broker: &LocalBroker,
        logins: &Arc<Logins>,
        mechanism: SaslMechanism,
        user: &str,
    ) -> Option<Secrets> {
        let (logins, user) = (logins.clone(), user.to_owned());
        let reading = broker.shards.run(async move |shard: Rc<Shard>| {
            let known = KnownUsers {
                shard: &shard,
                logins: &logins,
            };
            let scram = match mechanism {
                SaslMechanism::Scram(hash) => known.scram(hash, &user),
                SaslMechanism::Plain | SaslMechanism::Gssapi | SaslMechanism::OAuthBearer => None,
            };
            let disguise = known.disguise();
            Secrets {
                logins,
                scram,
                disguise,
            }
        });
        reading.await.ok()
    }

    pub fn stored_key(&self) -> Option<&Bytes> {
        self.scram.as_ref().map(|scram| &scram.keys.stored_key)
    }
}

impl Credentials for Secrets {
    fn plain_password(&self, user: &str) -> Option<&str> {
        self.logins.sasl.plain_users.get(user).map(String::as_str)
    }

    fn scram(&self, _hash: ScramHash, _user: &str) -> Option<ScramCredential> {
        self.scram.clone()
    }

    fn token(&self, _hash: ScramHash, _id: &str) -> Option<TokenCredential> {
        None
    }

    fn bearer(&self, _token: &str) -> Result<Identity, InvalidToken> {
        Err(InvalidToken {
            reason: "the console accepts no tokens".to_owned(),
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
