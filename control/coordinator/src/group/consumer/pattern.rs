//! Subscriptions by regular expression (KIP-848).

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::group::cluster::Cluster;
use crate::group::modern::ModernGroup;
use crate::group::record::{ConsumerGroupRecord, ResolvedPattern};
use crate::{NamePattern, Now, VisibleTopics};

/// Time between two matches of a group's patterns with all topic names. Kafka waits 10 s. A new pattern does not wait.
const REFRESH_PAUSE_MS: i64 = 1_000;

fn wanted(group: &ModernGroup) -> BTreeSet<Arc<str>> {
    let members = group.state.members().values();
    members
        .filter_map(|member| member.subscribed_topic_regex.clone())
        .collect()
}

/// Forgets the patterns that no member has any more. Returns whether there were any.
pub(super) fn forget_unused(group: &mut ModernGroup) -> bool {
    let wanted = wanted(group);
    let unused = group
        .state
        .patterns()
        .keys()
        .filter(|pattern| !wanted.contains(*pattern));
    let unused: Vec<Arc<str>> = unused.cloned().collect();
    let has_some = !unused.is_empty();
    for pattern in unused {
        group.change(ConsumerGroupRecord::Pattern(pattern, None));
    }
    has_some
}

/// Finds the topics of all patterns of the group, if one is new, or topics or ACLs have changed. Returns whether
/// the subscriptions have changed.
///
/// As in Kafka, a pattern matches the topics that the asking member may describe, also for other members with this
/// pattern.
pub(super) fn resolve(group: &mut ModernGroup, now: Now, cluster: &Cluster, visible: &VisibleTopics) -> bool {
    let mut has_changed = forget_unused(group);
    for pattern in wanted(group) {
        let before = group.state.patterns().get(&pattern);
        let is_fresh = before.is_some_and(|resolved| {
            let age_ms = now.wall.0.saturating_sub(resolved.resolved_at.0);
            resolved.version >= cluster.names_version || (0..REFRESH_PAUSE_MS).contains(&age_ms)
        });
        if is_fresh {
            continue;
        }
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
        has_changed |= before.is_none_or(|before| before.topics != topics);
        let resolved = ResolvedPattern {
            topics,
            version: cluster.image.position().offset.0,
            resolved_at: now.wall,
        };
        group.change(ConsumerGroupRecord::Pattern(pattern, Some(resolved)));
    }
    has_changed
}
