//! Checks before a change of groups. Brokers decide each group and each topic by itself, so without them one refusal would leave
//! the other parts changed.

use std::collections::BTreeSet;

use client::{AskError, Cluster, Group, refused};
use types::{AclOperation, ErrorCode};

pub fn inactive(group: &Group) -> Result<(), AskError> {
    let has_members = group
        .member_count()
        .map_or(group.state != "Empty", |count| count > 0);
    match has_members {
        true => refused(
            format!("group {}", group.id),
            ErrorCode::NonEmptyGroup.code(),
            None,
        ),
        false => Ok(()),
    }
}

/// A single group is left to the broker, so that the audit trail has its denial.
pub async fn allowed(cluster: &Cluster, groups: &[Group], operation: AclOperation) -> Result<(), AskError> {
    for group in groups.iter().filter(|_| groups.len() > 1) {
        if cluster.denies_on_group(group, operation).await {
            let code = ErrorCode::GroupAuthorizationFailed.code();
            refused(format!("group {}", group.id), code, None)?;
        }
    }
    Ok(())
}

/// A change of an offset needs READ on its topic. A single topic is left to the broker.
pub async fn readable(cluster: &Cluster, topics: &BTreeSet<String>) -> Result<(), AskError> {
    if topics.len() < 2 {
        return Ok(());
    }
    match cluster.unreadable_topics().await?.intersection(topics).next() {
        Some(topic) => refused(
            format!("topic {topic}"),
            ErrorCode::TopicAuthorizationFailed.code(),
            None,
        ),
        None => Ok(()),
    }
}

/// The offsets of a topic cannot be deleted while a member reads it.
pub fn unsubscribed(group: &Group, topic: &str) -> Result<(), AskError> {
    let is_read = group.members.iter().any(|member| {
        member.assigned.contains_key(topic) || member.subscribed.iter().flatten().any(|name| name == topic)
    });
    match is_read {
        true => refused(
            format!("topic {topic}"),
            ErrorCode::GroupSubscribedToTopic.code(),
            None,
        ),
        false => Ok(()),
    }
}
