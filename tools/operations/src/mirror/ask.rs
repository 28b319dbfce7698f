//! Sends requests of the mirror API. Repeating any of them is harmless, so they are retried like questions.

use client::{AskError, Cluster, link_statuses, retry};
use mirror::{LinkStatus, MirrorRequest, MirrorResponse};

pub async fn ask(cluster: &Cluster, request: &MirrorRequest) -> Result<MirrorResponse, AskError> {
    // Boxed, because the compiler limits the depth of types, and the loops that wait are deep already.
    Box::pin(retry(cluster.timeout(), async || cluster.mirror(request).await)).await
}

pub async fn change(cluster: &Cluster, request: &MirrorRequest) -> Result<MirrorResponse, AskError> {
    ask(cluster, request)
        .await
        .map_err(|error| match error.leaves_outcome_open() {
            true => AskError::OutcomeUnknown(Box::new(error)),
            false => error,
        })
}

/// The status in a response about one link.
pub fn only_link(response: MirrorResponse) -> Result<LinkStatus, AskError> {
    link_statuses(response)?
        .pop()
        .ok_or_else(|| AskError::Incomplete {
            what: "mirror",
            lacks: "the link".to_owned(),
        })
}
