//! Asks the source for the state that no link can carry.

use std::collections::BTreeSet;

use client::Cluster;
use futures_util::future::join3;
use metadata::image::ClusterImage;
use mirror::UncopiedState;
use reactor::Instant;
use types::{ErrorCode, LeanCollect};

use super::check::until;

/// A fact stays unknown if the source rejects its request, or does not answer before the deadline.
pub(super) async fn find(source: &Cluster, image: &ClusterImage, deadline: Instant) -> UncopiedState {
    let (configs, users, transactions) = join3(
        until(deadline, source.configs_of_any_broker()),
        until(deadline, source.scram_users(None)),
        until(deadline, source.transactions(&[], None)),
    )
    .await;
    let local_users: BTreeSet<&str> = image
        .scram_credentials()
        .map(|user| user.name.as_str())
        .lean_collect();
    let mut leftovers = UncopiedState {
        // Kafka denies broker configs with an error, so an empty list comes from a source that has no such configs to show.
        broker_configs: configs
            .and_then(Result::ok)
            .filter(|configs| !configs.is_empty())
            .map(|configs| configs.into_iter().map(Into::into).collect()),
        scram_users: users.and_then(Result::ok).map(|users| {
            let names = users.into_iter().map(|(name, _)| name);
            let mut missing: Vec<String> = names
                .filter(|name| !local_users.contains(name.as_str()))
                .collect();
            missing.sort();
            missing
        }),
        transactional_ids: transactions.and_then(Result::ok).map(|transactions| {
            let ids = transactions.into_iter();
            ids.map(|one| (one.transactional_id, one.state == "Ongoing"))
                .collect()
        }),
        ..UncopiedState::default()
    };
    leftovers.has_tokens = match leftovers.allows_tokens() {
        Some(false) => Some(false),
        _ => match until(deadline, source.tokens()).await {
            Some(Err(error)) if error.code() == Some(ErrorCode::DelegationTokenAuthDisabled) => Some(false),
            // The source lists only the tokens that this principal may see, so an empty list proves nothing.
            Some(Ok(tokens)) if !tokens.is_empty() => Some(true),
            _ => None,
        },
    };
    leftovers
}
