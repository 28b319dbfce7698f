//! The steps of a round, and the memory between rounds.

use std::cell::{OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use client::{Cluster, GroupListing};
use config::MirrorLink;
use metadata::controller::InternalTopic;
use mirror::offsets::GroupState;
use mirror::{Problem, ProblemKind};
use reactor::Instant;
use shard::Router;
use types::LeanCollect;
use uuid::Uuid;

use super::clients::ClientPool;
use super::configs::ConfigCopier;
use super::ends::CopiedEnds;
use super::listing;
use super::local_groups;
use super::notes;
use super::outcome::GroupsOutcome;
use super::round::Round;
use super::source_groups::{self, SourceGroup};
use super::writer::Writer;
use crate::mirror::local;

/// A shorter outage belongs to any election.
const QUIET_TIME: Duration = Duration::from_secs(10);

/// Copies the groups of one link.
#[derive(Default)]
pub struct GroupCopier {
    states: RefCell<BTreeMap<String, GroupState>>,
    clients: OnceCell<ClientPool>,
    ends: CopiedEnds,
    configs: ConfigCopier,
    incomplete_since: Option<Instant>,
}

impl GroupCopier {
    /// One pass over all groups. It may be dropped at any `await`.
    pub async fn round(
        &mut self,
        main: &Rc<Router>,
        source: &Cluster,
        local: &Cluster,
        link: &MirrorLink,
    ) -> GroupsOutcome {
        let began = reactor::now();
        let mut outcome = match Round::begin(main, link).await {
            Ok(round) => {
                // Boxed, because the compiler limits the depth of types.
                Box::pin(self.run(&round, source, local)).await;
                round.end()
            }
            Err(problem) => GroupsOutcome {
                problems: vec![problem],
                ..GroupsOutcome::default()
            },
        };
        self.incomplete_since = (!outcome.has_all_topics()).then_some(self.incomplete_since.unwrap_or(began));
        let delays = std::mem::take(&mut outcome.delays);
        let is_long = |since: Instant| reactor::now().saturating_since(since) >= QUIET_TIME;
        if self.incomplete_since.is_some_and(is_long) {
            outcome.problems.extend(delays);
        }
        outcome
    }

    /// Replaces a round while the source is unreachable. After a failure, the next call tries again.
    pub async fn round_without_source(&self, main: &Rc<Router>, local: &Cluster, link: &MirrorLink) {
        if let Ok(round) = Round::begin(main, link).await {
            self.release_all(&round, local).await;
        }
    }

    /// Waits for the commits that a dropped round has sent. Otherwise one of them could replace a clamped offset.
    pub async fn settle(&self) {
        if let Some(clients) = self.clients.get() {
            clients.settle().await;
        }
    }

    async fn run(&mut self, round: &Round<'_>, source: &Cluster, local: &Cluster) {
        let copied: BTreeSet<Uuid> = round.targets.values().map(|target| target.id).lean_collect();
        for state in self.states.get_mut().values_mut() {
            state.retain_topics(|id| copied.contains(&id));
        }
        if copied.is_empty() {
            return;
        }
        let listed = listing::list(source).await;
        let mut existing = None;
        if let Ok((listing, is_covered)) = &listed {
            existing = self.copy_offsets(round, source, local, listing).await;
            if !is_covered {
                existing = None;
                round.outcome().delay(Problem::new(
                    ProblemKind::NoLeader,
                    "A partition of __consumer_offsets has no leader on the source, so some groups are not copied.",
                    "Start the source's brokers that have its replicas.",
                ));
            }
        }
        if let Some(existing) = &existing {
            self.states.get_mut().retain(|group, _| existing.contains(group));
        }
        let mut moved = round.notes.moved_now(self.states.get_mut(), existing.as_ref());
        if let Err(error) = &listed {
            round.outcome().fail_at_source(error);
            Box::pin(self.release_all(round, local)).await;
        }
        notes::save(round, &moved).await;
        moved.extend(std::mem::take(&mut round.outcome().moved));
        if let Ok((listing, _)) = &listed {
            self.configs.copy_if_due(round, source, listing, &moved).await;
        }
        round.outcome().moved = moved.into_iter().collect();
    }

    async fn release_all(&self, round: &Round<'_>, local: &Cluster) {
        if round.has_copying_topics()
            && let Some(here) = list_here(round, local, &[]).await
        {
            let client = self.clients.get_or_init(|| ClientPool::beside(local)).first();
            let groups = Vec::from_iter(here.groups.values());
            Box::pin(local_groups::release_reached(round, client, &groups)).await;
        }
    }

    /// Returns the groups of both clusters, if all brokers have listed theirs.
    async fn copy_offsets(
        &mut self,
        round: &Round<'_>,
        source: &Cluster,
        local: &Cluster,
        at_source: &GroupListing,
    ) -> Option<BTreeSet<String>> {
        for error in at_source.failures.values() {
            round.outcome().fail_at_source(error);
        }
        let groups = source_groups::read(round, source, at_source).await;
        self.ends.refresh(round, source, local, &groups).await;
        let here = list_here(round, local, &groups).await?;
        for error in here.failures.values() {
            round.outcome().fail_here(None, error);
        }
        let is_running_here =
            |group: &&SourceGroup| here.groups.get(&group.id).is_some_and(|here| here.has_members());
        for group in groups.iter().filter(is_running_here) {
            let mut outcome = round.outcome();
            outcome.moved.push(group.id.clone());
            if group.has_members {
                outcome.in_both_clusters.push(group.id.clone());
            }
        }
        round.outcome().in_both_clusters.sort();
        let image = local::image(round.main)
            .await
            .unwrap_or_else(|| round.image.clone());
        let clients = self.clients.get_or_init(|| ClientPool::beside(local));
        let finished = Writer::new(round, &here, &self.states, &self.ends)
            .copy(clients, &image, &groups)
            .await;
        let follows = |group: &str| {
            self.states
                .borrow()
                .get(group)
                .is_some_and(|state| !state.is_moved())
        };
        let others = Vec::from_iter(here.groups.values().filter(|group| !finished.contains(&group.id)));
        let client = clients.first();
        Box::pin(local_groups::release_reached(round, client, &others)).await;
        Box::pin(local_groups::clean_up(
            round, source, client, &others, &groups, &follows,
        ))
        .await;
        round.outcome().has_local_members = here.groups.values().any(|group| group.has_members());
        let ids = at_source.groups.keys().chain(here.groups.keys());
        (at_source.failures.is_empty() && here.failures.is_empty()).then(|| ids.cloned().lean_collect())
    }
}

/// Lists the groups of this cluster, or records why that failed.
async fn list_here(round: &Round<'_>, local: &Cluster, groups: &[SourceGroup]) -> Option<GroupListing> {
    if let Some(first) = groups.first()
        && round.image.topic_by_name(InternalTopic::OFFSETS).is_none()
        // The first question for a coordinator creates the topic.
        && let Err(error) = local.coordinator(&first.id).await
    {
        round.outcome().fail_here(Some(&first.id), &error);
        return None;
    }
    let listed = local.list_groups().await;
    listed
        .inspect_err(|error| round.outcome().fail_here(None, error))
        .ok()
}
