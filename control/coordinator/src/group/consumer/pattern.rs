//! Subscriptions by regular expression (KIP-848).

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::group::cluster::Cluster;
use crate::group::modern::ModernGroup;
use crate::group::record::{ConsumerGroupRecord, ResolvedPattern};
use crate::{NamePattern, Now, VisibleTopics};

/// Time between two matches of a group's patterns with all topic names. Kafka waits 10 s. A new pattern does not wait.
const REFRESH_PAUSE_MS: i64 = 1_000;

/// Forgets the patterns that no member has any more. Returns whether there were any.
pub(super) fn forget_unused(group: &mut ModernGroup) -> bool {
    let unsettled = group.state.index().unsettled_patterns.iter();
    let unused = unsettled.filter(|pattern| group.state.patterns().contains_key(*pattern));
    let unused: Vec<Arc<str>> = unused.cloned().collect();
    let has_some = !unused.is_empty();
    for pattern in unused {
        group.change(ConsumerGroupRecord::Pattern(pattern, None));
    }
    has_some
}

/// Finds the topics of new patterns, and of all patterns if topics or ACLs have changed. Returns whether
/// the subscriptions have changed.
///
/// As in Kafka, a pattern matches the topics that the asking member may describe, also for other members with this
/// pattern.
pub(super) fn resolve(group: &mut ModernGroup, now: Now, cluster: &Cluster, visible: &VisibleTopics) -> bool {
    let mut has_changed = forget_unused(group);
    let mut due = Vec::from_iter(group.state.index().unsettled_patterns.iter().cloned());
    let is_fresh = group.checked.patterns.is_some_and(|(version, matched_at)| {
        let age_ms = now.wall.0.saturating_sub(matched_at.0);
        version >= cluster.names_version || (0..REFRESH_PAUSE_MS).contains(&age_ms)
    });
    if !is_fresh {
        group.checked.patterns = Some((cluster.names_version, now.wall));
        let resolved = group.state.patterns().iter();
        let outdated = resolved.filter(|(_, resolved)| resolved.version < cluster.names_version);
        due.extend(outdated.map(|(pattern, _)| pattern.clone()));
    }
    for pattern in due {
        // It was compiled when the member subscribed. A pattern of a newer version matches nothing.
        let topics: BTreeSet<String> = match NamePattern::compile(&pattern) {
            Ok(regex) => cluster
                .image
                .topics()
                .filter(|topic| regex.matches(&topic.name) && visible.has(&topic.name))
                .map(|topic| topic.name.to_string())
                .collect(),
            Err(_) => BTreeSet::new(),
        };
        // The record lists all its topics, and most new topics are for other groups.
        let before = group.state.patterns().get(&pattern);
        if before.is_some_and(|before| before.topics == topics) {
            continue;
        }
        has_changed = true;
        let resolved = ResolvedPattern {
            topics,
            version: cluster.image.position().offset.0,
            resolved_at: now.wall,
        };
        group.change(ConsumerGroupRecord::Pattern(pattern, Some(resolved)));
    }
    has_changed
}
