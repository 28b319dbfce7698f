//! The ACLs of the source that belong to a link.
//!
//! | resource | a link for all topics | a link with `--topic` |
//! |---|---|---|
//! | topic | those that apply to a topic of the link | the same |
//! | group | those of selected groups, and all prefixes | the same |
//! | transactional id | all | all: nothing tells which topics an id writes to |
//! | cluster, user, token | all, except CLUSTER_ACTION | only IDEMPOTENT_WRITE |

use std::collections::BTreeSet;
use std::ops::Bound;

use config::{MirrorLink, MirrorSelection};
use types::{AclOperation, PatternType, PermissionType, ResourceType};

/// The parts of an ACL that decide whether it is copied.
#[derive(Clone, Copy, Debug)]
pub struct Acl<'a> {
    pub resource_type: ResourceType,
    pub name: &'a str,
    pub pattern: PatternType,
    pub principal: &'a str,
    pub operation: AclOperation,
    pub permission: PermissionType,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AclVerdict {
    Copy,
    /// The ACL is copied, and also applies to local topics that the link does not select.
    CopyBeyondSelection,
    /// The ACL concerns nothing that the link copies.
    Unrelated,
    /// With the reason.
    Omit(&'static str),
}

pub struct AclScope<'a> {
    pub link: &'a MirrorLink,
    pub selection: &'a MirrorSelection,
    /// The link's topics, and those that it is about to create. Among them may be some that it no longer selects.
    pub topics: BTreeSet<String>,
    /// Topics of the source that may become mirrors, but whose names local topics have. Only their DENYs are copied ahead.
    pub upcoming: BTreeSet<String>,
}

const WILDCARD: &str = "*";

impl AclScope<'_> {
    pub fn judge(&self, acl: Acl<'_>) -> AclVerdict {
        let is_whole_cluster = self.link.topics.is_empty();
        let is_one_name = acl.pattern == PatternType::Literal && acl.name != WILDCARD;
        match acl.resource_type {
            ResourceType::Topic if !self.reaches_topic(acl) => AclVerdict::Unrelated,
            ResourceType::Topic if is_read_only_switch(acl) => AclVerdict::Omit(
                "A DENY of WRITE for all users makes the source read-only. Here it would block the producers after the promotion.",
            ),
            ResourceType::Topic if !is_one_name && !is_whole_cluster => AclVerdict::CopyBeyondSelection,
            ResourceType::Group if is_one_name && !self.selection.has_group(acl.name) => {
                AclVerdict::Unrelated
            }
            ResourceType::Topic | ResourceType::Group | ResourceType::TransactionalId => AclVerdict::Copy,
            ResourceType::Cluster | ResourceType::User | ResourceType::DelegationToken => {
                match acl.operation {
                    AclOperation::IdempotentWrite => AclVerdict::Copy,
                    AclOperation::ClusterAction => AclVerdict::Omit(
                        "CLUSTER_ACTION concerns the source's brokers, which are no brokers of this cluster.",
                    ),
                    _ if is_whole_cluster => AclVerdict::Copy,
                    _ => AclVerdict::Omit(
                        "A link for some topics does not change who administers this cluster. Use `ringlog acl add` for those needed.",
                    ),
                }
            }
        }
    }

    /// Whether the clients of topics outside the link may need an ACL that it copies.
    pub fn may_concern(&self, acl: Acl<'_>, other_topics: &[&str]) -> bool {
        match (acl.resource_type, acl.pattern) {
            (ResourceType::Topic, PatternType::Literal) => acl.name == WILDCARD,
            (ResourceType::Topic, PatternType::Prefixed) => {
                other_topics.iter().any(|topic| topic.starts_with(acl.name))
            }
            (ResourceType::Group, PatternType::Literal) => {
                acl.name == WILDCARD || self.link.groups.is_empty()
            }
            _ => true,
        }
    }

    fn reaches_topic(&self, acl: Acl<'_>) -> bool {
        // A prefix that the link selects as a name, such as `pay.` under `pay\..*`, also covers topics that do not exist yet.
        self.selection.has_topic(acl.name)
            || match acl.pattern {
                PatternType::Literal => acl.name == WILDCARD || self.topics.contains(acl.name),
                PatternType::Prefixed => {
                    has_prefix(&self.topics, acl.name)
                        || (acl.permission == PermissionType::Deny && has_prefix(&self.upcoming, acl.name))
                }
            }
    }
}

fn has_prefix(topics: &BTreeSet<String>, prefix: &str) -> bool {
    let next = topics
        .range::<str, _>((Bound::Included(prefix), Bound::Unbounded))
        .next();
    next.is_some_and(|topic| topic.starts_with(prefix))
}

fn is_read_only_switch(acl: Acl<'_>) -> bool {
    acl.permission == PermissionType::Deny
        && acl.operation == AclOperation::Write
        && acl.principal == "User:*"
}

#[cfg(test)]
mod tests {
    use AclVerdict::{CopyBeyondSelection, Omit, Unrelated};

    use super::*;

    fn acl(resource_type: ResourceType, name: &str) -> Acl<'_> {
        Acl {
            resource_type,
            name,
            pattern: PatternType::Literal,
            principal: "User:alice",
            operation: AclOperation::Read,
            permission: PermissionType::Allow,
        }
    }

    /// The link has the topics `orders-eu` and `dropped`. A local topic has taken the name of the source's `salaries-eu`.
    fn judge(patterns: &[&str], acl: Acl<'_>) -> AclVerdict {
        let patterns: Vec<String> = patterns.iter().map(|pattern| (*pattern).to_owned()).collect();
        let link = MirrorLink {
            topics: patterns.clone(),
            groups: patterns,
            ..MirrorLink::default()
        };
        let selection = link.selection().unwrap();
        let scope = AclScope {
            link: &link,
            selection: &selection,
            topics: ["orders-eu", "dropped"].map(str::to_owned).into(),
            upcoming: ["salaries-eu".to_owned()].into(),
        };
        scope.judge(acl)
    }

    const SOME: &[&str] = &[".*-eu", "pay.*"];

    /// Breaks in production: a client loses access to a topic that has moved, or gains access to an unrelated local topic.
    #[test]
    fn only_acls_that_reach_the_links_topics_are_copied() {
        let literal = |name| judge(SOME, acl(ResourceType::Topic, name));
        assert_eq!(["users-eu", "dropped"].map(literal), [AclVerdict::Copy; 2]);
        assert_eq!(["users", "*"].map(literal), [Unrelated, CopyBeyondSelection]);
        let prefixed = |name| Acl {
            pattern: PatternType::Prefixed,
            ..acl(ResourceType::Topic, name)
        };
        for name in ["orders", "pay."] {
            assert_eq!(judge(SOME, prefixed(name)), CopyBeyondSelection);
        }
        assert_eq!(judge(SOME, prefixed("logs")), Unrelated);
        assert_eq!(judge(&[], prefixed("logs")), AclVerdict::Copy);
        let group = |name| judge(SOME, acl(ResourceType::Group, name));
        assert_eq!(
            ["payroll", "*", "other"].map(group),
            [AclVerdict::Copy, AclVerdict::Copy, Unrelated]
        );
    }

    /// Breaks in production: a wide ALLOW opens a new mirror to a user whom the source denies.
    #[test]
    fn only_denials_are_copied_ahead_of_a_mirror() {
        let prefixed = |name, permission| Acl {
            pattern: PatternType::Prefixed,
            permission,
            ..acl(ResourceType::Topic, name)
        };
        assert_eq!(
            judge(SOME, prefixed("sal", PermissionType::Deny)),
            CopyBeyondSelection
        );
        assert_eq!(judge(SOME, prefixed("sal", PermissionType::Allow)), Unrelated);
        assert_eq!(judge(SOME, prefixed("logs", PermissionType::Deny)), Unrelated);
    }

    /// Breaks in production: no producer can write after the promotion, or a user whom the source denies can.
    #[test]
    fn only_the_read_only_switch_is_left_out_of_the_denials() {
        let denial = |principal| Acl {
            principal,
            operation: AclOperation::Write,
            permission: PermissionType::Deny,
            ..acl(ResourceType::Topic, "*")
        };
        assert!(matches!(judge(&[], denial("User:*")), Omit(_)));
        assert_eq!(judge(&[], denial("User:bob")), AclVerdict::Copy);
    }

    /// Breaks in production: a link for one topic makes the source's administrators those of this cluster.
    #[test]
    fn rights_on_the_cluster_need_a_link_for_all_topics() {
        let on_cluster = |operation| Acl {
            operation,
            ..acl(ResourceType::Cluster, types::CLUSTER_NAME)
        };
        assert_eq!(judge(&[], on_cluster(AclOperation::Alter)), AclVerdict::Copy);
        assert!(matches!(judge(SOME, on_cluster(AclOperation::Alter)), Omit(_)));
        assert_eq!(
            judge(SOME, on_cluster(AclOperation::IdempotentWrite)),
            AclVerdict::Copy
        );
        assert!(matches!(
            judge(&[], on_cluster(AclOperation::ClusterAction)),
            Omit(_)
        ));
    }
}
