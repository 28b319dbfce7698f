//! Reads the local offsets of the source's groups, asks the rules, and commits.
//!
//! The coordinator rejects the commit if the group has members, or if a client has committed since the read. A share group has only
//! the first check, so it repeats the records of a member that joins and leaves between the read and the write.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use client::{AskError, Committed, FoundCommits, GroupListing, GroupType};
use coordinator::partition_for;
use metadata::controller::InternalTopic;
use metadata::image::ClusterImage;
use mirror::offsets::{Commits, GroupSnapshot, GroupState, TopicOffsets};
use types::{LeanCollect, PartitionId, Timestamp};
use uuid::Uuid;

use super::clients::{ClientPool, PooledClient};
use super::ends::CopiedEnds;
use super::outcome::local_problem;
use super::round::Round;
use super::source_groups::{SourceGroup, by_topic};
use super::target::Target;
use crate::mirror::local;

/// Few enough to keep all clients busy.
const GROUPS_PER_READ: usize = 32;
/// A coordinator that fails so slowly gets no further request in this round. Otherwise each of its groups would wait for a timeout.
const SLOW_FAILURE: Duration = Duration::from_secs(1);

pub struct Writer<'a> {
    round: &'a Round<'a>,
    /// The groups of this cluster.
    listing: &'a GroupListing,
    states: &'a RefCell<BTreeMap<String, GroupState>>,
    ends: &'a CopiedEnds,
    failed_brokers: RefCell<BTreeSet<i32>>,
    /// The groups that have no offset to release or to delete.
    finished: RefCell<BTreeSet<String>>,
}

impl<'a> Writer<'a> {
    pub fn new(
        round: &'a Round<'a>,
        listing: &'a GroupListing,
        states: &'a RefCell<BTreeMap<String, GroupState>>,
        ends: &'a CopiedEnds,
    ) -> Writer<'a> {
        Writer {
            round,
            listing,
            states,
            ends,
            // The members of their groups are unknown.
            failed_brokers: RefCell::new(listing.failures.keys().copied().lean_collect()),
            finished: RefCell::default(),
        }
    }

    /// Returns the groups whose offsets `local_groups` need not read again.
    pub async fn copy(
        &self,
        clients: &ClientPool,
        image: &ClusterImage,
        groups: &[SourceGroup],
    ) -> BTreeSet<String> {
        let mut by_coordinator: BTreeMap<(i32, bool), Vec<&SourceGroup>> = BTreeMap::new();
        for group in groups {
            match coordinator_of(image, &group.id) {
                Some(broker) => {
                    let key = (broker, group.kind == GroupType::Share);
                    by_coordinator.entry(key).or_default().push(group);
                }
                None => {
                    let cause = format!("group {} has no coordinator", group.id);
                    self.round
                        .outcome()
                        .for_group(&group.id, |outcome| outcome.delay(local_problem(&cause)));
                }
            }
        }
        let mut batches: Vec<(i32, &[&SourceGroup])> = Vec::new();
        for ((broker, _), groups) in &by_coordinator {
            batches.extend(groups.chunks(GROUPS_PER_READ).map(|groups| (*broker, groups)));
        }
        let copy = async |client: &PooledClient, (broker, groups): (i32, &[&SourceGroup])| {
            self.copy_batch(client, broker, groups).await
        };
        clients.for_each(batches, copy).await;
        self.finished.take()
    }

    async fn copy_batch(&self, client: &PooledClient, broker: i32, groups: &[&SourceGroup]) {
        if self.has_failed(broker) {
            return;
        }
        let ids: Vec<&str> = groups.iter().map(|group| group.id.as_str()).collect();
        let mut answers = match client.cluster.find_commits(broker, groups[0].kind, &ids).await {
            Ok(answers) => answers,
            Err(error) => return self.give_up(client, broker, None, &error).await,
        };
        for group in groups {
            let began = reactor::now();
            let copied = match answers.remove(&group.id) {
                Some(Ok(found)) => self.copy_group(client, broker, group, found).await,
                Some(Err(error)) => Err(error),
                None => Err(AskError::Incomplete {
                    what: "OffsetFetch",
                    lacks: group.id.clone(),
                }),
            };
            if let Err(error) = copied {
                if error.is_lost_connection() || reactor::now().saturating_since(began) >= SLOW_FAILURE {
                    let named = (!error.is_lost_connection()).then_some(group.id.as_str());
                    return self.give_up(client, broker, named, &error).await;
                }
                self.round
                    .outcome()
                    .confine(&group.id, group.offsets.keys(), |outcome| {
                        outcome.fail_here(Some(&group.id), &error)
                    });
            }
        }
    }

    fn has_failed(&self, broker: i32) -> bool {
        self.failed_brokers.borrow().contains(&broker)
    }

    /// `group` is the one that the error may name.
    async fn give_up(&self, client: &PooledClient, broker: i32, group: Option<&str>, error: &AskError) {
        self.failed_brokers.borrow_mut().insert(broker);
        self.round.outcome().fail_here(group, error);
        let _broker_may_have_a_new_address = client.cluster.refresh().await;
    }

    async fn copy_group(
        &self,
        client: &PooledClient,
        broker: i32,
        group: &SourceGroup,
        found: FoundCommits,
    ) -> Result<(), AskError> {
        if self.needs_only_copy(group, &found.commits) {
            self.finished.borrow_mut().insert(group.id.clone());
        }
        let expected = found.commits.clone();
        let (round, mut writes) = (self.round, self.decide(group, found));
        if writes.is_empty() {
            return Ok(());
        }
        // A failover or a promotion may have begun since the round's image.
        let image = local::image(round.main).await;
        let is_unchanged = |name: &str, target: &Target| {
            image.as_ref().is_some_and(|image| {
                image.position().offset == round.image.position().offset
                    || Target::named(image, round.link, name).as_ref() == Some(target)
            })
        };
        let (mut commits, mut topic_ids) = (client::Commits::new(), Vec::new());
        for name in group.offsets.keys() {
            let target = &round.targets[name];
            let Some(due) = writes.remove(&target.id) else {
                continue;
            };
            if !is_unchanged(name, target) {
                round.outcome().is_complete = false;
                continue;
            }
            topic_ids.push(target.id);
            for (partition, commit) in due {
                let epoch = commit.leader_epoch.is_some().then_some(commit.leader_epoch.0);
                commits.insert(
                    (name.clone(), partition.0),
                    Committed::new(commit.offset.0, epoch, commit.metadata).with_copied(commit.copied),
                );
            }
        }
        if commits.is_empty() {
            return Ok(());
        }
        client
            .commit(broker, group.kind, &group.id, &commits, Some(&expected))
            .await?;
        if let Some(state) = self.states.borrow_mut().get_mut(&group.id) {
            for id in topic_ids {
                state.confirm(id, Timestamp(reactor::wall_ms()));
            }
        }
        Ok(())
    }

    /// Whether the source has an offset for each local one, and no member waits for one of them.
    fn needs_only_copy(&self, group: &SourceGroup, local: &client::Commits) -> bool {
        let Some(listed) = self.listing.groups.get(&group.id) else {
            return true;
        };
        let mut of_link = local
            .iter()
            .filter(|((topic, _), _)| self.round.targets.contains_key(topic));
        listed.is_share() == (group.kind == GroupType::Share)
            && of_link.all(|((topic, index), commit)| match listed.has_members() {
                true => !commit.is_ahead(),
                false => group
                    .offsets
                    .get(topic)
                    .is_some_and(|source| source.contains_key(&PartitionId(*index))),
            })
    }

    fn decide(&self, group: &SourceGroup, found: FoundCommits) -> BTreeMap<Uuid, Commits> {
        let round = self.round;
        let mut local = by_topic(group.kind, found.commits);
        let topics = group.offsets.keys().map(|name| {
            let (target, local) = (&round.targets[name], local.remove(name).unwrap_or_default());
            let offsets = TopicOffsets {
                is_adopted: round.notes.is_just_adopted(target),
                may_have_unmarked_copies: !round.notes.are_copies_marked,
                source: self.ends.commits(round, group, name, &local),
                local,
            };
            (target.id, offsets)
        });
        let snapshot = GroupSnapshot {
            now: Timestamp(reactor::wall_ms()),
            retention_ms: (group.kind != GroupType::Share).then_some(round.retention_ms),
            has_members: self
                .listing
                .groups
                .get(&group.id)
                .is_some_and(|listed| listed.has_members()),
            has_pending_commit: found.has_pending,
            topics: topics.lean_collect(),
        };
        let mut states = self.states.borrow_mut();
        let state = states.entry(group.id.clone());
        let state = state.or_insert_with(|| GroupState::new(round.notes.names(&group.id)));
        let was_moved = state.is_moved();
        let writes = state.decide(&snapshot);
        let (link, id) = (round.link.name.as_str(), group.id.as_str());
        match (was_moved, state.is_moved()) {
            (false, true) => tracing::info!(
                link,
                group = id,
                "the group has moved: its offsets no longer follow the source"
            ),
            (true, false) => tracing::info!(
                link,
                group = id,
                "the group has returned: its offsets follow the source"
            ),
            _ => {}
        }
        if !snapshot.has_members && !state.is_moved() {
            let mut outcome = round.outcome();
            outcome.copied_count += 1;
            let is_marked = |topic: &TopicOffsets| topic.local.values().any(|commit| commit.copied.is_some());
            outcome.has_unmarked_copies |=
                group.kind != GroupType::Share && !snapshot.topics.values().all(is_marked);
            if snapshot.has_pending_commit {
                let problem = local_problem(&format!("group {id} has a commit that has not ended"));
                outcome.confine(id, group.offsets.keys(), |outcome| outcome.delay(problem));
            }
        }
        writes
    }
}

/// From the image, because FindCoordinator would take a round trip for each group.
fn coordinator_of(image: &ClusterImage, group: &str) -> Option<i32> {
    let topic = image.topic_by_name(InternalTopic::OFFSETS)?;
    let index = partition_for(group, i32::try_from(topic.partition_count()).ok()?);
    Some(image.partition(topic.id, PartitionId(index))?.leader?.0)
}
