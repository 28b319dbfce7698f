//! `ringlog acl list`.

use clap::{Args, ValueEnum};
use client::{AskError, Cluster, refused, retry, text};
use kafka_protocol::messages::DescribeAclsRequest;
use metadata::acl::{ANY, AclBinding};
use types::{PatternType, ResourceType};

use super::resources::{Resources, table};
use crate::CliError;
use crate::output::{self, Table};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct List {
    #[command(flatten)]
    resources: Resources,
    /// Which entries belong to a name.
    #[arg(long, value_enum, default_value_t = Patterns::Match)]
    resource_pattern_type: Patterns,
    /// Only entries for this principal, such as User:alice.
    #[arg(long, value_name = "PRINCIPAL")]
    principal: Option<String>,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Patterns {
    /// All that apply to the name: also prefixes and "*".
    Match,
    /// Only exactly this name.
    Literal,
    /// Only exactly this prefix.
    Prefixed,
    /// Exactly this name or this prefix.
    Any,
}

impl Patterns {
    fn code(self) -> i8 {
        match self {
            Patterns::Any => ANY,
            Patterns::Match => 2,
            Patterns::Literal => PatternType::Literal.code(),
            Patterns::Prefixed => PatternType::Prefixed.code(),
        }
    }
}

impl List {
    pub fn run(self) -> Result<(), CliError> {
        let table = self.target.run(async |cluster| Ok(self.ask(&cluster).await?))?;
        let text = || match table.is_empty() {
            true => "there are no such entries".to_owned(),
            false => table.to_string(),
        };
        output::emit(self.target.json, || table.to_json(), text);
        Ok(())
    }

    pub async fn ask(&self, cluster: &Cluster) -> Result<Table, AskError> {
        let resources = self.resources.all();
        let mut filters: Vec<_> = resources
            .iter()
            .map(|(of, name)| Some((*of, name.as_str())))
            .collect();
        if filters.is_empty() {
            filters.push(None);
        }
        let mut entries = Vec::new();
        for resource in filters {
            let request = filter(resource, self.resource_pattern_type, self.principal.as_deref());
            entries.extend(describe(cluster, &request).await?);
        }
        Ok(table(entries))
    }
}

/// All entries that apply to a resource, whoever they are for.
pub async fn applying_to(
    cluster: &Cluster,
    of: ResourceType,
    name: &str,
) -> Result<Vec<AclBinding>, AskError> {
    describe(cluster, &filter(Some((of, name)), Patterns::Match, None)).await
}

/// `None` stands for all resources, and for all principals.
fn filter(
    resource: Option<(ResourceType, &str)>,
    patterns: Patterns,
    principal: Option<&str>,
) -> DescribeAclsRequest {
    let (of, name) = resource.unzip();
    DescribeAclsRequest::default()
        .with_resource_type_filter(of.map_or(ANY, ResourceType::code))
        .with_resource_name_filter(name.map(text))
        .with_pattern_type_filter(patterns.code())
        .with_principal_filter(principal.map(text))
        .with_host_filter(None)
        .with_operation(ANY)
        .with_permission_type(ANY)
}

async fn describe(cluster: &Cluster, request: &DescribeAclsRequest) -> Result<Vec<AclBinding>, AskError> {
    let answer = retry(cluster.timeout(), async || {
        let answer = cluster.ask_any(request).await?;
        refused(
            "access control entries",
            answer.error_code,
            answer.error_message.as_ref(),
        )?;
        Ok(answer)
    });
    let resources = answer.await?.resources.into_iter();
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
