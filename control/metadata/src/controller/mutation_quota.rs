//! Limits how many partitions a client may create and delete (KIP-599).

use std::time::Duration;

use reactor::Instant;
use serde::{Deserialize, Serialize};

use super::decider::{Context, Controller, Decision};
use super::error::ApiError;
use super::request::Request;
use super::response::Response;
use crate::client_quota::{Accounts, Applied, ClientEntity, QuotaKey, TokenBucket};
use crate::image::ClusterImage;
use types::ErrorCode;

/// A guess: more clients than change topics within seconds.
const ENTITIES_MAX: usize = 10_000;

/// The client of a request that changes topics.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Payer {
    pub user: String,
    pub client_id: String,
    /// The client understands that its quota rejects a topic. Changes of older clients are made, and delay the next
    /// request.
    pub is_strict: bool,
}

/// The clients' usage of their mutation quotas, kept as long as this controller leads.
#[derive(Debug)]
pub struct MutationQuota {
    used: Accounts<ClientEntity, TokenBucket>,
    /// The client whose request is being decided.
    charged: Option<Charged>,
}

#[derive(Debug)]
struct Charged {
    quota: Applied,
    is_strict: bool,
    delay: Duration,
}

impl Default for MutationQuota {
    fn default() -> Self {
        MutationQuota {
            used: Accounts::new(ENTITIES_MAX),
            charged: None,
        }
    }
}

impl MutationQuota {
    fn pay_for(&mut self, now: Instant, partition_count: usize) -> Result<(), ApiError> {
        let Some(charged) = &mut self.charged else {
            return Ok(());
        };
        let bucket = self.used.open(now, &charged.quota.entity);
        let limit = charged.quota.limit;
        if charged.is_strict {
            charged.delay = charged.delay.max(bucket.delay(now, limit));
            if !charged.delay.is_zero() {
                return Err(ApiError::new(
                    ErrorCode::ThrottlingQuotaExceeded,
                    "The throttling quota has been exceeded.",
                ));
            }
        }
        bucket.take(now, limit, partition_count as f64);
        if !charged.is_strict {
            charged.delay = bucket.delay(now, limit);
        }
        Ok(())
    }
}

impl Context<'_> {
    /// Charges the client for partitions that are created or deleted.
    ///
    /// # Errors
    /// If the client has used up its quota.
    pub(super) fn pay_for(&mut self, partition_count: usize) -> Result<(), ApiError> {
        self.mutation_quota.pay_for(self.now, partition_count)
    }
}

impl Controller {
    /// Decides the request of a client that may have a quota.
    pub(super) fn charge(
        &self,
        context: &mut Context<'_>,
        payer: Payer,
        request: Request,
        image: &ClusterImage,
    ) -> Result<Decision, ApiError> {
        if matches!(request, Request::Charged(..)) {
            return Err(ApiError::new(
                ErrorCode::InvalidRequest,
                "A request has two payers.",
            ));
        }
        let quotas = image.client_quotas();
        let quota = quotas.find(QuotaKey::ControllerMutationRate, &payer.user, &payer.client_id);
        context.mutation_quota.charged = quota.map(|quota| Charged {
            quota,
            is_strict: payer.is_strict,
            delay: Duration::ZERO,
        });
        let decision = self.decide(context, request, image);
        let charged = context.mutation_quota.charged.take();
        let delay = charged.map_or(Duration::ZERO, |charged| charged.delay);
        let decision = decision?;
        Ok(Decision {
            response: Response::Charged {
                throttle_ms: u64::try_from(delay.as_millis()).unwrap_or(u64::MAX),
                response: Box::new(decision.response),
            },
            records: decision.records,
        })
    }
}
