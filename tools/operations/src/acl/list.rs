//! `ringlog acl list`.

use std::collections::BTreeSet;

use client::{AskError, Cluster, text};
use kafka_protocol::messages::DescribeAclsRequest;
use metadata::acl::{ANY, AclBinding};
use types::ResourceType;

use super::entry::{Entry, answer};
use super::rights::Resource;
use crate::{Answer, Error, FLATTEN, Parsed, if_shown, request};

/// Kafka's code of the filter for all entries that apply to a name: also prefixes and "*".
pub const MATCH: i8 = 2;

request! {
    #[derive(Default)]
    pub struct List: "acl list" -> Vec<Entry> {
        resources: Vec<Resource> => FLATTEN,
        /// Kafka's code of the filter. `None`: [`MATCH`].
        patterns: Option<Parsed<i8>> => "resource-pattern-type",
        principal: Option<String> => "principal",
    }
}

impl List {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Vec<Entry>>, Error> {
        let mut filters = Vec::from_iter(self.resources.iter().map(|(of, name)| Some((*of, name.as_str()))));
        if filters.is_empty() {
            filters.push(None);
        }
        let patterns = self.patterns.as_deref().copied().unwrap_or(MATCH);
        let mut entries = Vec::new();
        for resource in filters {
            entries.extend(describe(cluster, &filter(resource, patterns, self.principal.as_deref())).await?);
        }
        Ok(answer(entries))
    }
}

/// All entries that apply to a resource, whoever they are for.
pub async fn applying_to(
    cluster: &Cluster,
    of: ResourceType,
    name: &str,
) -> Result<Vec<AclBinding>, AskError> {
    describe(cluster, &filter(Some((of, name)), MATCH, None)).await
}

/// The entries that apply to any of these resources. `None`: the cluster does not show them.
pub(super) async fn applying_to_any(
    cluster: &Cluster,
    resources: BTreeSet<(i8, &str)>,
) -> Result<Option<Vec<AclBinding>>, AskError> {
    let mut entries = Vec::new();
    for (of, name) in resources {
        let request = filter(None, MATCH, None)
            .with_resource_type_filter(of)
            .with_resource_name_filter(Some(text(name)));
        let Some(found) = if_shown(describe(cluster, &request).await)? else {
            return Ok(None);
        };
        entries.extend(found);
    }
    Ok(Some(entries))
}

/// `None` stands for all resources, and for all principals.
fn filter(
    resource: Option<(ResourceType, &str)>,
    patterns: i8,
    principal: Option<&str>,
) -> DescribeAclsRequest {
    let (of, name) = resource.unzip();
    DescribeAclsRequest::default()
        .with_resource_type_filter(of.map_or(ANY, ResourceType::code))
        .with_resource_name_filter(name.map(text))
        .with_pattern_type_filter(patterns)
        .with_principal_filter(principal.map(text))
        .with_host_filter(None)
        .with_operation(ANY)
        .with_permission_type(ANY)
}

async fn describe(cluster: &Cluster, request: &DescribeAclsRequest) -> Result<Vec<AclBinding>, AskError> {
    let resources = cluster.acls(request).await?.into_iter();
    let entries = resources.flat_map(|resource| {
        let acls = resource.acls.into_iter();
        acls.map(|acl| AclBinding {
            resource_type: resource.resource_type,
            resource_name: resource.resource_name.to_string(),
            pattern_type: resource.pattern_type,
            principal: acl.principal.to_string(),
            host: acl.host.to_string(),
            operation: acl.operation,
            permission_type: acl.permission_type,
        })
        .collect::<Vec<_>>()
    });
    Ok(entries.collect())
}
