//! Sends requests of the balancer's API. Repeating any of them is harmless, so they are retried like questions.

use balancer::{BalanceRequest, BalanceResponse, Status};
use client::{AskError, Cluster, balance_status_of, retry};
use net::client::ClientError;
use types::ErrorCode;

pub(crate) async fn ask(cluster: &Cluster, request: &BalanceRequest) -> Result<BalanceResponse, AskError> {
    // Boxed, because the compiler limits the depth of types, and the loops that wait are deep already.
    Box::pin(retry(cluster.timeout(), async || cluster.balance(request).await)).await
}

pub(super) async fn status(cluster: &Cluster, request: &BalanceRequest) -> Result<Status, AskError> {
    balance_status_of(ask(cluster, request).await?)
}

pub(super) async fn change(cluster: &Cluster, request: &BalanceRequest) -> Result<Status, AskError> {
    status(cluster, request)
        .await
        .map_err(|error| match error.leaves_outcome_open() {
            true => AskError::OutcomeUnknown(Box::new(error)),
            false => error,
        })
}

/// The status for a command that also works without it. `None`: the cluster has no balancer, or it has not answered the first try soon.
pub async fn glance(cluster: &Cluster) -> Option<Status> {
    try_glance(cluster).await.ok()?
}

/// Like [`glance`], but `None` only for a cluster without the balancer.
pub async fn try_glance(cluster: &Cluster) -> Result<Option<Status>, AskError> {
    let (asking, timeout) = (Box::pin(cluster.balance_status(false)), cluster.broker_timeout());
    match reactor::timeout(timeout, asking).await {
        Ok(Err(error)) if is_absent(&error) => Ok(None),
        Ok(answer) => answer.map(Some),
        Err(_) => Err(ClientError::Timeout(timeout).into()),
    }
}

/// Whether the cluster is Kafka or an earlier ringlog, or its controller has not been upgraded yet.
pub fn is_absent(error: &AskError) -> bool {
    matches!(error, AskError::NoBalancer) || error.code() == Some(ErrorCode::UnsupportedVersion)
}
