//! Keeps the restored records under the old cluster's ACLs, unless the operator passes `--without-acls`.

use client::{Cluster, retry};
use metadata::acl::AclBinding;
use operations::listed;
use tiered::format::backup::SavedAcl;
use types::{PatternType, PermissionType, ResourceType};

use super::source::Source;
use crate::CliError;

/// Below the controller's limit for one request.
const ACLS_PER_REQUEST: usize = 1000;

/// Fails if the restore of this topic, or without one of the cluster, would drop ACLs.
pub async fn check(cluster: &Cluster, source: &Source, topic: Option<&str>) -> Result<(), CliError> {
    let metadata = &source.metadata;
    if source.saved_ms.is_none() {
        return Err(CliError::Restore(format!(
            "cluster {} has no readable backup of its metadata, so no config and no ACL comes back: pass --without-acls to restore its records",
            source.cluster_id
        )));
    }
    if !metadata.has_authorizer && metadata.acls.is_empty() {
        return Ok(());
    }
    let asking = retry(cluster.timeout(), async || {
        let broker = cluster.any().await?;
        client::has_authorizer(&broker).await
    });
    if !asking.await? {
        return Err(CliError::Restore(format!(
            "the old cluster had an authorizer or ACLs ({}), but the new cluster has no authorizer, so every client could read \
             everything: set authorizer.class.name, or pass --without-acls",
            metadata.acls.len()
        )));
    }
    match topic {
        Some(topic) => check_present(cluster, &metadata.acls, topic).await,
        None => Ok(()),
    }
}

/// The restore of one topic writes no ACL, because a prefix or `*` would also change the access to other topics of a running cluster.
async fn check_present(cluster: &Cluster, saved: &[SavedAcl], topic: &str) -> Result<(), CliError> {
    let mut missing: Vec<&SavedAcl> = saved.iter().filter(|acl| applies(acl, topic)).collect();
    if missing.is_empty() {
        return Ok(());
    }
    for resource in cluster.portable_acls().await? {
        for acl in &resource.acls {
            let present = SavedAcl {
                resource_type: resource.resource_type,
                resource_name: resource.resource_name.to_string(),
                pattern_type: resource.pattern_type,
                principal: acl.principal.to_string(),
                host: acl.host.to_string(),
                operation: acl.operation,
                permission_type: acl.permission_type,
            };
            missing.retain(|wanted| **wanted != present);
        }
    }
    if missing.is_empty() {
        return Ok(());
    }
    let missing: Vec<String> = missing.into_iter().map(|acl| binding(acl).to_string()).collect();
    Err(CliError::Restore(format!(
        "the new cluster lacks ACLs that applied to topic {topic}: add them with `ringlog acl add`, or pass --without-acls. It lacks {}",
        listed("ACL", &missing)
    )))
}

fn applies(acl: &SavedAcl, topic: &str) -> bool {
    let name = acl.resource_name.as_str();
    acl.resource_type == ResourceType::Topic.code()
        && match PatternType::from_code(acl.pattern_type) {
            Some(PatternType::Prefixed) => topic.starts_with(name),
            _ => name == topic || name == "*",
        }
}

/// The requests that add these ACLs. The DENYs come first, so that no ALLOW is in force without them.
pub fn requests<'a>(saved: impl Iterator<Item = &'a SavedAcl>) -> Vec<Vec<AclBinding>> {
    let (mut ordered, allowing): (Vec<_>, Vec<_>) = saved
        .map(binding)
        .partition(|acl| acl.permission_type == PermissionType::Deny.code());
    ordered.extend(allowing);
    ordered
        .chunks(ACLS_PER_REQUEST)
        .map(<[AclBinding]>::to_vec)
        .collect()
}

fn binding(acl: &SavedAcl) -> AclBinding {
    AclBinding {
        resource_type: acl.resource_type,
        resource_name: acl.resource_name.clone(),
        pattern_type: acl.pattern_type,
        principal: acl.principal.clone(),
        host: acl.host.clone(),
        operation: acl.operation,
        permission_type: acl.permission_type,
    }
}

#[cfg(test)]
mod tests {
    use types::AclOperation;

    use super::*;

    fn acl(resource: ResourceType, pattern: PatternType, name: &str) -> SavedAcl {
        SavedAcl {
            resource_type: resource.code(),
            resource_name: name.to_owned(),
            pattern_type: pattern.code(),
            principal: "User:eve".to_owned(),
            host: "*".to_owned(),
            operation: AclOperation::Read.code(),
            permission_type: PermissionType::Allow.code(),
        }
    }

    /// Breaks in production: a topic comes back without the DENY of its prefix.
    #[test]
    fn names_prefixes_and_the_wildcard_apply_to_a_topic() {
        let of_topic = |pattern, name| applies(&acl(ResourceType::Topic, pattern, name), "salaries");
        let literal = ["salaries", "*", "sal"].map(|name| of_topic(PatternType::Literal, name));
        assert_eq!(literal, [true, true, false]);
        let prefixed = ["sal", "*", "salaries-eu"].map(|name| of_topic(PatternType::Prefixed, name));
        assert_eq!(prefixed, [true, false, false]);
        assert!(!applies(
            &acl(ResourceType::Group, PatternType::Literal, "*"),
            "salaries"
        ));
    }

    /// Breaks in production: an interrupted restore leaves a wide ALLOW without its DENY.
    #[test]
    fn denials_are_in_the_first_request() {
        let mut saved = vec![acl(ResourceType::Topic, PatternType::Literal, "*"); ACLS_PER_REQUEST + 1];
        saved[ACLS_PER_REQUEST].permission_type = PermissionType::Deny.code();
        let requests = requests(saved.iter());
        assert_eq!(
            Vec::from_iter(requests.iter().map(Vec::len)),
            [ACLS_PER_REQUEST, 1]
        );
        assert_eq!(requests[0][0].permission_type, PermissionType::Deny.code());
    }
}
