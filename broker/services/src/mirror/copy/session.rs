//! The client's side of an incremental fetch session (KIP-227). A request names only the partitions that have changed.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::sync::Arc;

use client::text;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic};
use kafka_protocol::messages::{FetchRequest, TopicName};
use net::fetch::TOPIC_ID_SINCE;
use types::{LeanCollect, PartitionId};
use uuid::Uuid;

/// A partition by the name of its topic, which is the same in both clusters.
pub(super) type SourceKey = (Arc<str>, PartitionId);

/// A partition as the source's session has it.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Member {
    /// See [`super::entry::Entry::turn`].
    pub turn: u64,
    /// Nil if the source has no topic ids.
    pub topic_id: Uuid,
    pub partition: FetchPartition,
}

#[derive(Default)]
pub(super) struct Session {
    /// 0: the source has granted none.
    id: i32,
    /// The session epoch of the next request. 0: it names all members, and closes the session with this id.
    epoch: i32,
    is_by_name: bool,
    members: BTreeMap<SourceKey, Member>,
    /// For responses that name topics by id.
    names: BTreeMap<Uuid, Arc<str>>,
    named: BTreeSet<SourceKey>,
    forgotten: Vec<(SourceKey, Uuid)>,
    /// A full request begins behind this partition, because the source fills a response in the order of the request.
    served_last: Option<SourceKey>,
}

/// The effect of [`Session::update`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Update {
    Done,
    /// The next response has the partition, also without news.
    Joined,
    /// The partition leaves with the next request, and can join with the one after it. Otherwise the source would not report on it.
    Postponed,
}

/// The epoch of a request that closes its session.
const FINAL_EPOCH: i32 = -1;

impl Session {
    /// Call it at most once for a partition between two requests. `None`: the partition must not be fetched.
    pub fn update(&mut self, key: &SourceKey, wanted: Option<Member>) -> Update {
        let known = self.members.get(key);
        if let Some(known) =
            known.filter(|known| wanted.as_ref().is_none_or(|wanted| wanted.turn != known.turn))
        {
            self.forgotten.push((key.clone(), known.topic_id));
            self.members.remove(key);
            return wanted.map_or(Update::Done, |_| Update::Postponed);
        }
        let Some(wanted) = wanted.filter(|wanted| known != Some(wanted)) else {
            return Update::Done;
        };
        // A session names all its topics in the same way.
        if wanted.topic_id.is_nil() && !self.is_by_name {
            self.restart();
        }
        self.names.insert(wanted.topic_id, key.0.clone());
        self.named.insert(key.clone());
        self.members
            .insert(key.clone(), wanted)
            .map_or(Update::Joined, |_| Update::Done)
    }

    /// The next request without its limits, and its version. `None` if there is nothing to fetch.
    pub fn request(&mut self, version_max: i16) -> Option<(i16, FetchRequest)> {
        let (named, forgotten) = (
            std::mem::take(&mut self.named),
            std::mem::take(&mut self.forgotten),
        );
        if self.members.is_empty() {
            self.restart();
            return None;
        }
        let mut request = FetchRequest::default()
            .with_session_id(self.id)
            .with_session_epoch(self.epoch);
        if self.epoch == 0 {
            let has_nil_id = self.members.values().any(|member| member.topic_id.is_nil());
            self.is_by_name = version_max < TOPIC_ID_SINCE || has_nil_id;
            self.names = self
                .members
                .iter()
                .map(|(key, member)| (member.topic_id, key.0.clone()))
                .lean_collect();
            request.topics = match self.served_last.clone() {
                None => self.topics(self.members.iter()),
                Some(last) => {
                    let later = self.members.range((Excluded(last.clone()), Unbounded));
                    self.topics(later.chain(self.members.range((Unbounded, Included(last)))))
                }
            };
        } else {
            request.topics = self.topics(named.iter().filter_map(|key| self.members.get_key_value(key)));
            let runs = forgotten.chunk_by(|(a, a_id), (b, b_id)| a.0 == b.0 && a_id == b_id);
            request.forgotten_topics_data = runs
                .map(|run| {
                    ForgottenTopic::default()
                        .with_topic(self.name_of(&run[0].0))
                        .with_topic_id(run[0].1)
                        .with_partitions(run.iter().map(|((_, index), _)| index.0).collect())
                })
                .collect();
        }
        let version = if self.is_by_name {
            version_max.min(TOPIC_ID_SINCE - 1)
        } else {
            version_max
        };
        Some((version, request))
    }

    fn topics<'a>(&self, members: impl Iterator<Item = (&'a SourceKey, &'a Member)>) -> Vec<FetchTopic> {
        let members: Vec<_> = members.collect();
        let runs = members.chunk_by(|(a, of_a), (b, of_b)| a.0 == b.0 && of_a.topic_id == of_b.topic_id);
        runs.map(|run| {
            FetchTopic::default()
                .with_topic(self.name_of(run[0].0))
                .with_topic_id(run[0].1.topic_id)
                .with_partitions(run.iter().map(|(_, member)| member.partition.clone()).collect())
        })
        .collect()
    }

    fn name_of(&self, key: &SourceKey) -> TopicName {
        match self.is_by_name {
            true => TopicName(text(&key.0)),
            false => TopicName::default(),
        }
    }

    /// The request has succeeded, and the response has this id.
    pub fn handle_response(&mut self, session_id: i32) {
        self.id = session_id;
        self.epoch = match session_id {
            0 => 0,
            _ => self.epoch.checked_add(1).unwrap_or(1),
        };
    }

    /// The next request is a full one.
    pub fn restart(&mut self) {
        self.epoch = 0;
    }

    pub fn is_by_name(&self) -> bool {
        self.is_by_name
    }

    /// The member that a partition of a response stands for, and its turn.
    pub fn member(&self, name: &str, topic_id: Uuid, index: i32) -> Option<(SourceKey, u64)> {
        let name = match self.is_by_name {
            true => Arc::from(name),
            false => self.names.get(&topic_id)?.clone(),
        };
        let key = (name, PartitionId(index));
        let member = self.members.get(&key)?;
        (self.is_by_name || member.topic_id == topic_id).then_some((key, member.turn))
    }

    /// The partition has got records.
    pub fn served(&mut self, key: SourceKey) {
        self.served_last = Some(key);
    }

    /// The request that frees the session's slot on the source, which all its consumers share.
    pub fn closing_request(&self) -> Option<FetchRequest> {
        (self.id != 0).then(|| {
            FetchRequest::default()
                .with_session_id(self.id)
                .with_session_epoch(FINAL_EPOCH)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: Uuid = Uuid::from_u128(7);

    fn key(index: i32) -> SourceKey {
        (Arc::from("orders"), PartitionId(index))
    }

    fn member(index: i32, turn: u64, offset: i64) -> Option<Member> {
        Some(Member {
            turn,
            topic_id: ID,
            partition: FetchPartition::default()
                .with_partition(index)
                .with_fetch_offset(offset),
        })
    }

    /// The epoch, the named partitions and the forgotten ones of the next request.
    fn exchange(session: &mut Session, granted_id: i32) -> (i32, Vec<i32>, Vec<i32>) {
        let (_, request) = session.request(16).unwrap();
        session.handle_response(granted_id);
        let named = request.topics.iter().flat_map(|topic| &topic.partitions);
        let forgotten = request
            .forgotten_topics_data
            .iter()
            .flat_map(|topic| topic.partitions.clone());
        (
            request.session_epoch,
            named.map(|one| one.partition).collect(),
            forgotten.collect(),
        )
    }

    fn session_of_three() -> Session {
        let mut session = Session::default();
        for index in 0..3 {
            assert_eq!(session.update(&key(index), member(index, 1, 0)), Update::Joined);
        }
        session
    }

    /// Breaks in production: each fetch names 10,000 idle partitions, or a stopped partition is answered in every response.
    #[test]
    fn a_request_names_only_changes() {
        let mut session = session_of_three();
        assert_eq!(exchange(&mut session, 5), (0, vec![0, 1, 2], vec![]));
        session.update(&key(0), member(0, 1, 0));
        session.update(&key(1), member(1, 1, 9));
        session.update(&key(2), None);
        assert_eq!(exchange(&mut session, 5), (1, vec![1], vec![2]));
        assert_eq!(session.member("", ID, 1), Some((key(1), 1)));
        assert_eq!(session.member("", ID, 2), None);
        assert_eq!(session.member("", Uuid::from_u128(8), 1), None);
        session.restart();
        assert_eq!(exchange(&mut session, 6), (0, vec![0, 1], vec![]));
    }

    /// Breaks in production: an idle partition is never verified in its new leader epoch, so its promotion waits for ever.
    #[test]
    fn a_partition_leaves_before_it_joins_again() {
        let mut session = session_of_three();
        exchange(&mut session, 5);
        assert_eq!(session.update(&key(1), member(1, 2, 0)), Update::Postponed);
        assert_eq!(exchange(&mut session, 5), (1, vec![], vec![1]));
        assert_eq!(session.update(&key(1), member(1, 2, 0)), Update::Joined);
        assert_eq!(exchange(&mut session, 5), (2, vec![1], vec![]));
    }

    /// Breaks in production: on a source without sessions, the first partition's backlog starves the others.
    #[test]
    fn full_requests_begin_behind_the_partition_that_was_served() {
        let mut session = session_of_three();
        assert_eq!(exchange(&mut session, 0), (0, vec![0, 1, 2], vec![]));
        session.served(key(0));
        assert_eq!(exchange(&mut session, 0), (0, vec![1, 2, 0], vec![]));
        assert!(session.closing_request().is_none());
    }

    /// Breaks in production: a source without topic ids is asked for the nil id, and nothing is copied.
    #[test]
    fn a_topic_without_an_id_makes_the_session_use_names() {
        let mut session = session_of_three();
        exchange(&mut session, 5);
        let without_id = member(3, 1, 0).map(|member| Member {
            topic_id: Uuid::nil(),
            ..member
        });
        session.update(&key(3), without_id);
        let (version, request) = session.request(16).unwrap();
        assert_eq!((version, request.session_id, request.session_epoch), (12, 5, 0));
        assert!(
            request
                .topics
                .iter()
                .all(|topic| topic.topic.0.as_str() == "orders")
        );
        assert_eq!(session.member("orders", Uuid::nil(), 3), Some((key(3), 1)));
    }
}
