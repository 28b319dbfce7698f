//! Delegation tokens (KIP-48): credentials that a user makes for programs.

use std::time::Duration;

use bytes::Bytes;
use kafka_protocol::messages::create_delegation_token_request::CreatableRenewers;
use kafka_protocol::messages::describe_delegation_token_response::DescribedDelegationToken;
use kafka_protocol::messages::{
    CreateDelegationTokenRequest, DescribeDelegationTokenRequest, ExpireDelegationTokenRequest,
    RenewDelegationTokenRequest, SaslHandshakeRequest,
};
use kafka_protocol::protocol::StrBytes;
use types::{ErrorCode, LeanSort, SaslMechanism, ScramHash, base64};

use crate::mismatch::greet;
use crate::{AskError, Cluster, change, refused, retry, text};

/// The only type of principal that can authenticate.
const USER: &str = "User";
/// As a period: the broker's default, or at once for an expiry.
const NO_PERIOD: i64 = -1;
/// The wait for a listener's mechanisms. A token can be made without them.
const MECHANISMS_TIMEOUT: Duration = Duration::from_secs(3);

/// Has no `Debug`, because the HMAC is as secret as a password.
#[derive(Clone)]
pub struct DelegationToken {
    pub id: String,
    /// Principals, like `User:alice`.
    pub owner: String,
    pub requester: Option<String>,
    pub renewers: Vec<String>,
    pub issued_ms: i64,
    pub expires_ms: i64,
    /// No renewal reaches beyond this time.
    pub max_ms: i64,
    hmac: Bytes,
}

impl DelegationToken {
    /// The password for authentication with SCRAM. The user name is the token's id.
    pub fn password(&self) -> String {
        base64::encode(&self.hmac)
    }

    fn from_answer(token: DescribedDelegationToken) -> DelegationToken {
        let renewers = token.renewers.iter();
        let renewers =
            renewers.filter_map(|renewer| principal(&renewer.principal_type, &renewer.principal_name));
        DelegationToken {
            id: token.token_id.to_string(),
            owner: principal(&token.principal_type, &token.principal_name).unwrap_or_default(),
            requester: principal(
                &token.token_requester_principal_type,
                &token.token_requester_principal_name,
            ),
            renewers: renewers.collect(),
            issued_ms: token.issue_timestamp,
            expires_ms: token.expiry_timestamp,
            max_ms: token.max_timestamp,
            hmac: token.hmac,
        }
    }
}

impl Cluster {
    /// Takes names of users, without `User:`. By default the token is the client's own, and lives as long as brokers allow.
    #[reactor::boxed(?Send)]
    pub async fn create_token(
        &self,
        owner: Option<&str>,
        renewers: &[String],
        lifetime: Option<Duration>,
    ) -> Result<DelegationToken, AskError> {
        let renewer = |name: &String| {
            CreatableRenewers::default()
                .with_principal_type(text(USER))
                .with_principal_name(text(name))
        };
        let mut request = CreateDelegationTokenRequest::default()
            .with_renewers(renewers.iter().map(renewer).collect())
            .with_max_lifetime_ms(period_ms(lifetime));
        if let Some(owner) = owner {
            request.owner_principal_type = Some(text(USER));
            request.owner_principal_name = Some(text(owner));
        }
        let create = async || {
            let answer = self.ask_controller(&request).await?;
            refused("new token", answer.error_code, None)?;
            Ok(answer)
        };
        // Another try after a lost answer would leave a valid token that nobody knows of.
        let made = retry(self.timeout(), async || {
            create()
                .await
                .map_err(|error: AskError| match error.leaves_outcome_open() {
                    true => AskError::OutcomeUnknown(Box::new(error)),
                    false => error,
                })
        })
        .await?;
        Ok(DelegationToken {
            id: made.token_id.to_string(),
            owner: principal(&made.principal_type, &made.principal_name).unwrap_or_default(),
            requester: principal(
                &made.token_requester_principal_type,
                &made.token_requester_principal_name,
            ),
            renewers: renewers.iter().filter_map(|name| principal(USER, name)).collect(),
            issued_ms: made.issue_timestamp_ms,
            expires_ms: made.expiry_timestamp_ms,
            max_ms: made.max_timestamp_ms,
            hmac: made.hmac,
        })
    }

    /// The hash of a SCRAM mechanism with which tokens can authenticate on this client's listener: that of the client itself,
    /// else the strongest that the listener enables. `None` if it enables none, or does not tell.
    #[reactor::boxed(?Send)]
    pub async fn token_hash(&self) -> Option<ScramHash> {
        if let SaslMechanism::Scram(hash) = self.security().mechanism()? {
            return Some(hash);
        }
        // Boxed, because the compiler limits the depth of types.
        let asking = Box::pin(async {
            for broker in self.brokers().into_keys() {
                if let Some(enabled) = self.enabled_mechanisms(broker).await {
                    return Some(enabled);
                }
            }
            None
        });
        let enabled = reactor::timeout(MECHANISMS_TIMEOUT, asking).await.ok()??;
        [ScramHash::Sha512, ScramHash::Sha256]
            .into_iter()
            .find(|hash| enabled.contains(&text(SaslMechanism::Scram(*hash).name())))
    }

    /// Only a connection that has not authenticated yet is told the listener's mechanisms.
    async fn enabled_mechanisms(&self, broker: i32) -> Option<Vec<StrBytes>> {
        let endpoint = self.endpoint(broker).await.ok()?;
        let open = |address| endpoint.security.open(address, &endpoint.host);
        let transport = reactor::connect_to_any(&endpoint.addresses, open).await.ok()?;
        let client = greet(transport).await.ok()?;
        // Brokers count the request for a mechanism that they lack as a failed authentication, so this names a likely one.
        let likely = SaslMechanism::Scram(ScramHash::Sha512).name();
        let request = SaslHandshakeRequest::default().with_mechanism(text(likely));
        Some(client.call(&request).await.ok()?.mechanisms)
    }

    /// The tokens that the client may see, the oldest first.
    #[reactor::boxed(?Send)]
    pub async fn tokens(&self) -> Result<Vec<DelegationToken>, AskError> {
        let request = DescribeDelegationTokenRequest::default().with_owners(None);
        let answer = retry(self.timeout(), async || {
            // The broker that took a change is the first to know of it.
            let answer = self.ask_controller(&request).await?;
            refused("tokens", answer.error_code, None)?;
            Ok(answer)
        })
        .await?;
        let mut tokens: Vec<_> = answer
            .tokens
            .into_iter()
            .map(DelegationToken::from_answer)
            .collect();
        tokens.lean_sort_by(|a, b| (a.issued_ms, &a.id).cmp(&(b.issued_ms, &b.id)));
        Ok(tokens)
    }

    /// Changes name a token by its HMAC. Everybody who may change a token may also see it, so its id is enough.
    #[reactor::boxed(?Send)]
    pub async fn token(&self, id: &str) -> Result<DelegationToken, AskError> {
        let found = self.tokens().await?.into_iter().find(|token| token.id == id);
        // Without the id, in case somebody gave the HMAC in its place.
        found.ok_or_else(|| AskError::Refused {
            what: "token".to_owned(),
            code: ErrorCode::DelegationTokenNotFound,
            message: None,
        })
    }

    /// Lets the token expire after `period`, by default the longest that brokers allow. Returns the time of the expiry.
    #[reactor::boxed(?Send)]
    pub async fn renew_token(
        &self,
        token: &DelegationToken,
        period: Option<Duration>,
    ) -> Result<i64, AskError> {
        let request = RenewDelegationTokenRequest::default()
            .with_hmac(token.hmac.clone())
            .with_renew_period_ms(period_ms(period));
        retry(self.timeout(), async || {
            let answer = self.ask_controller(&request).await?;
            refused(format!("token {}", token.id), answer.error_code, None)?;
            Ok(answer.expiry_timestamp_ms)
        })
        .await
    }

    /// Lets the token expire after `period`, or removes it. Returns the time of the expiry.
    #[reactor::boxed(?Send)]
    pub async fn expire_token(
        &self,
        token: &DelegationToken,
        period: Option<Duration>,
    ) -> Result<i64, AskError> {
        let request = ExpireDelegationTokenRequest::default()
            .with_hmac(token.hmac.clone())
            .with_expiry_time_period_ms(period_ms(period));
        let mut expires_ms = reactor::wall_ms();
        change(self.timeout(), ErrorCode::DelegationTokenNotFound, async || {
            let answer = self.ask_controller(&request).await?;
            refused(format!("token {}", token.id), answer.error_code, None)?;
            expires_ms = answer.expiry_timestamp_ms;
            Ok(())
        })
        .await?;
        Ok(expires_ms)
    }
}

/// `None` for the empty fields of an older version.
fn principal(kind: &str, name: &str) -> Option<String> {
    (!kind.is_empty()).then(|| format!("{kind}:{name}"))
}

fn period_ms(period: Option<Duration>) -> i64 {
    period.map_or(NO_PERIOD, |period| {
        period.as_millis().try_into().unwrap_or(i64::MAX)
    })
}
