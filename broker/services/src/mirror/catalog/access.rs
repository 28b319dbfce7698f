//! Copies the source's ACLs, and runs the copy of its quotas.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use client::Cluster;
use config::{MirrorLink, MirrorSelection};
use metadata::acl::{AclBinding, Host};
use metadata::controller::{ADOPTS_SETTINGS, ApiError, MirrorChange, mirror_notes, mirror_topics};
use metadata::image::ClusterImage;
use mirror::access::{Acl, AclScope, AclVerdict, QUOTA_NOTES};
use mirror::{Omission, Problem, listed};
use node::Node;
use shard::Router;
use types::{AclOperation, LeanCollect, PatternType, PermissionType, ResourceType};

use super::rejection::rejected;
use super::source_topics::selection;
use super::{AccessOutcome, SourceTopics, quotas};
use crate::mirror::{groups, local, source_acls};

/// The ACLs that a link copies.
pub(super) struct SourceAcls {
    pub bindings: Vec<AclBinding>,
    /// The selected ACLs that also apply to topics that the link does not select.
    pub beyond_selection: Vec<AclBinding>,
}

/// Whether the link may create mirrors, and must copy their ACLs first.
pub fn needs_upcoming_topics(link: &MirrorLink) -> bool {
    !link.skips_acls && !link.is_closed
}

/// The selected topics that have no mirror yet, if the link [needs them](needs_upcoming_topics).
pub async fn upcoming_topics(
    main: &Rc<Router>,
    link: &MirrorLink,
    topics: &SourceTopics,
) -> BTreeSet<String> {
    if !needs_upcoming_topics(link) {
        return BTreeSet::new();
    }
    let names = topics.all().iter().map(|topic| topic.name.clone());
    let mut upcoming: BTreeSet<String> = names
        .filter(|name| topics.selection.has_topic(name))
        .lean_collect();
    if let Some(image) = local::image(main).await {
        for (mirror, _) in mirror_topics(&image, &link.name) {
            upcoming.remove(&*mirror.name);
        }
    }
    upcoming
}

/// One pass. The link's mirrors and the [`upcoming_topics`] decide which prefixed ACLs it copies.
pub async fn sync_access(
    main: &Rc<Router>,
    node: &Arc<Node>,
    source: &Cluster,
    link: &MirrorLink,
    upcoming: BTreeSet<String>,
) -> AccessOutcome {
    let mut outcome = AccessOutcome::default();
    let Some(image) = local::image(main).await else {
        return outcome;
    };
    outcome.is_complete = true;
    if link.is_closed && !mirror_topics(&image, &link.name).any(|(_, mark)| mark.phase.is_read_only()) {
        return outcome;
    }
    match selection(link) {
        Ok(selection) => {
            let scope = scope(&image, link, &selection, upcoming);
            if let Err(error) = adopt(main, &image, &scope).await {
                outcome.fail(rejected("the adoption of its ACLs and quotas", &error));
            }
            copy_acls(main, node, source, &scope, &mut outcome).await;
        }
        Err(problem) => outcome.fail(problem),
    }
    Box::pin(quotas::sync(main, source, link, &mut outcome)).await;
    outcome
}

/// Copies the ACLs before the [`upcoming_topics`] get their mirrors. After an error they must get none: a wider ALLOW, or
/// `allow.everyone.if.no.acl.found`, would open them until their own ACLs arrive.
pub async fn protect_upcoming(
    main: &Rc<Router>,
    node: &Node,
    source: &Cluster,
    link: &MirrorLink,
    upcoming: BTreeSet<String>,
) -> Result<(), Problem> {
    let Some(image) = local::image(main).await else {
        return Ok(());
    };
    let (selection, mut outcome) = (selection(link)?, AccessOutcome::default());
    let scope = scope(&image, link, &selection, upcoming);
    copy_acls(main, node, source, &scope, &mut outcome).await;
    outcome.problems.pop().map_or(Ok(()), |found| Err(found.problem))
}

fn scope<'a>(
    image: &ClusterImage,
    link: &'a MirrorLink,
    selection: &'a MirrorSelection,
    upcoming: BTreeSet<String>,
) -> AclScope<'a> {
    let topics = mirror_topics(image, &link.name).map(|(topic, _)| topic.name.to_string());
    let (taken, mut free): (BTreeSet<String>, BTreeSet<String>) = upcoming
        .into_iter()
        .partition(|name| image.topic_by_name(name).is_some());
    free.extend(topics);
    AclScope {
        link,
        selection,
        topics: free,
        upcoming: taken,
    }
}

async fn copy_acls(
    main: &Rc<Router>,
    node: &Node,
    source: &Cluster,
    scope: &AclScope<'_>,
    outcome: &mut AccessOutcome,
) {
    if let Some(acls) = read_acls(node, source, scope, outcome).await
        && let Err(error) = local::command(main, scope.link, MirrorChange::SyncAcls(acls.bindings)).await
    {
        outcome.fail(rejected("the source's ACLs", &error));
    }
}

/// On the way back, the ACLs, quotas and group configs from before the failover become the link's, once. Otherwise an ACL that the active
/// cluster has revoked would stay here, and return there with the next failback.
///
/// This cluster may be the active one for topics that `--topic` does not select. Settings that their clients may need stay.
async fn adopt(main: &Rc<Router>, image: &ClusterImage, scope: &AclScope<'_>) -> Result<(), ApiError> {
    let link = scope.link;
    // The link's topics decide about prefixed ACLs, so they come first.
    let has_mirrors = mirror_topics(image, &link.name).next().is_some();
    if !has_mirrors || mirror_notes(image, &link.name, ADOPTS_SETTINGS).next().is_none() {
        return Ok(());
    }
    let others = image
        .topics()
        .filter(|topic| !topic.is_internal() && !scope.selection.has_topic(&topic.name));
    let others: Vec<&str> = others.map(|topic| &*topic.name).collect();
    let is_whole = link.topics.is_empty() || others.is_empty();
    if !link.skips_acls {
        let follows = |acl: Acl<'_>| {
            let is_copied = matches!(
                scope.judge(acl),
                AclVerdict::Copy | AclVerdict::CopyBeyondSelection
            );
            is_copied && (is_whole || !scope.may_concern(acl, &others))
        };
        let entries = image
            .acls()
            .iter()
            .filter(|entry| valid(&AclBinding::from(*entry)).is_some_and(follows));
        local::command(
            main,
            link,
            MirrorChange::AdoptAcls(entries.map(|entry| entry.id).collect()),
        )
        .await?;
    }
    let mut notes = Vec::new();
    if is_whole {
        let quotas = quotas::present(image).into_iter().filter(|_| !link.skips_quotas);
        notes.extend(quotas.map(|(id, value)| (id.to_note(QUOTA_NOTES), Some(value.to_string()))));
        notes.extend(groups::adoption_notes(image, scope.selection));
    }
    notes.push((ADOPTS_SETTINGS.to_owned(), None));
    local::set_notes(main, link, &notes).await
}

/// `None`: the link's ACLs stay as they are.
pub(super) async fn read_acls(
    node: &Node,
    source: &Cluster,
    scope: &AclScope<'_>,
    outcome: &mut AccessOutcome,
) -> Option<SourceAcls> {
    let resources = match Box::pin(source_acls::list(node, scope.link, source)).await {
        Ok(resources) => resources?,
        Err(problem) => {
            outcome.has_lost_source = true;
            outcome.fail(problem);
            return None;
        }
    };
    let mut bindings = Vec::new();
    for resource in resources {
        bindings.extend(resource.acls.iter().map(|acl| AclBinding {
            resource_type: resource.resource_type,
            resource_name: resource.resource_name.to_string(),
            pattern_type: resource.pattern_type,
            principal: acl.principal.to_string(),
            host: acl.host.to_string(),
            operation: acl.operation,
            permission_type: acl.permission_type,
        }));
    }
    Some(select(bindings, scope, &mut outcome.omissions))
}

fn select(mut bindings: Vec<AclBinding>, scope: &AclScope<'_>, omissions: &mut Vec<Omission>) -> SourceAcls {
    // Kafka lists them in the order of a hash table.
    bindings.sort_by_cached_key(AclBinding::to_string);
    let mut acls = SourceAcls {
        bindings: Vec::new(),
        beyond_selection: Vec::new(),
    };
    let mut omitted: BTreeMap<&str, Vec<AclBinding>> = BTreeMap::new();
    for binding in bindings {
        let unknown = AclVerdict::Omit(
            "This cluster does not know its resource type, operation or form of principal or host.",
        );
        match valid(&binding).map_or(unknown, |acl| scope.judge(acl)) {
            AclVerdict::Copy => acls.bindings.push(binding),
            AclVerdict::CopyBeyondSelection => {
                acls.beyond_selection.push(binding.clone());
                acls.bindings.push(binding);
            }
            AclVerdict::Unrelated => {}
            AclVerdict::Omit(reason) => omitted.entry(reason).or_default().push(binding),
        }
    }
    for (reason, bindings) in omitted {
        omissions.push(Omission::of_link(
            format!("the ACLs {}", listed(bindings)),
            reason,
        ));
    }
    acls
}

/// `None`: the controller would reject the ACL.
fn valid(binding: &AclBinding) -> Option<Acl<'_>> {
    binding.check().and_then(|()| Host::check(&binding.host)).ok()?;
    Some(Acl {
        resource_type: ResourceType::from_code(binding.resource_type)?,
        name: &binding.resource_name,
        pattern: PatternType::from_code(binding.pattern_type)?,
        principal: &binding.principal,
        operation: AclOperation::from_code(binding.operation)?,
        permission: PermissionType::from_code(binding.permission_type)?,
    })
}
