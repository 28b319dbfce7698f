//! Sums and indexes over the members of a group, so that the request of one member need not walk the others.

use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use uuid::Uuid;

use crate::group::record::ConsumerMember;

/// [`super::group::ConsumerGroup::apply`] keeps it up to date.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct MemberIndex {
    /// Topics that members name, or that resolved patterns match.
    pub(super) topics: Counts<Arc<str>>,
    /// The patterns of the members.
    pub(super) patterns: Counts<Arc<str>>,
    /// Patterns that have members but no record, or a record but no members.
    pub(super) unsettled_patterns: BTreeSet<Arc<str>>,
    /// The epochs of the members that neither wait for partitions nor have to give some up.
    pub(super) stable_epochs: Counts<i32>,
    pub(super) classic_member_count: usize,
    /// The protocols that the classic members support.
    pub(super) classic_protocols: Counts<Arc<str>>,
    /// Each task of a streams group, with each member that has it or has to give it up.
    pub(super) task_holders: BTreeSet<((Uuid, i32), Arc<str>)>,
}

impl MemberIndex {
    /// Counts a member in (1) or out (-1). Returns whether the group has other topics now.
    pub(super) fn count_member(&mut self, member: &ConsumerMember, change: isize) -> bool {
        if let Some(pattern) = &member.subscribed_topic_regex {
            self.patterns.add(pattern.clone(), change);
        }
        if let Some(classic) = &member.classic {
            self.classic_member_count = self.classic_member_count.saturating_add_signed(change);
            for protocol in &classic.protocols {
                self.classic_protocols.add(protocol.name.as_str().into(), change);
            }
        }
        self.count_topics(&member.subscribed_topic_names, change)
    }

    /// Counts topics in (1) or out (-1). Returns whether the group has other topics now.
    pub(super) fn count_topics(&mut self, topics: &BTreeSet<String>, change: isize) -> bool {
        let before = self.topics.0.len();
        for topic in topics {
            self.topics.add(topic.as_str().into(), change);
        }
        self.topics.0.len() != before
    }
}

/// How often each key occurs. No count is 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Counts<K>(BTreeMap<K, usize>);

impl<K: Ord> Counts<K> {
    pub(super) fn add(&mut self, key: K, change: isize) {
        match self.get(&key).saturating_add_signed(change) {
            0 => self.0.remove(&key),
            count => self.0.insert(key, count),
        };
    }

    pub(super) fn get<Q: Ord + ?Sized>(&self, key: &Q) -> usize
    where
        K: Borrow<Q>,
    {
        self.0.get(key).copied().unwrap_or(0)
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = &K> {
        self.0.keys()
    }
}
