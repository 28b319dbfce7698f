//! `ringlog acl add` and `remove`.

use clap::Args;
use client::{AskError, Cluster, refused, retry, text};
use kafka_protocol::messages::create_acls_request::AclCreation;
use kafka_protocol::messages::delete_acls_request::DeleteAclsFilter;
use kafka_protocol::messages::{CreateAclsRequest, DeleteAclsRequest};
use metadata::acl::{ANY, AclBinding};
use types::{PatternType, ResourceType};

use super::doubts::doubts;
use super::resources::table;
use super::rights::Rights;
use crate::CliError;
use crate::confirm::Confirm;
use crate::output::{self, Table};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Add {
    #[command(flatten)]
    rights: Rights,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Args)]
pub struct Remove {
    #[command(flatten)]
    rights: Rights,
    /// Remove all entries of the named resources, whoever they are for.
    #[arg(long, conflicts_with_all = ["allow_principal", "deny_principal", "operation", "producer", "consumer"])]
    all: bool,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

impl Add {
    pub fn run(self) -> Result<(), CliError> {
        let entries = self.entries()?;
        let table = self
            .target
            .run(async |cluster| Ok(add(&cluster, entries).await?))?;
        for doubt in self.doubts() {
            output::warn(&doubt);
        }
        output::emit(self.target.json, || table.to_json(), || table.to_string());
        Ok(())
    }

    pub fn entries(&self) -> Result<Vec<AclBinding>, CliError> {
        self.rights.entries().map_err(CliError::Usage)
    }

    pub fn doubts(&self) -> Vec<String> {
        doubts(&self.entries().unwrap_or_default()).into_iter().collect()
    }
}

impl Remove {
    pub fn run(self) -> Result<(), CliError> {
        let filters = self.filters()?;
        let table = self.target.run(async |cluster| {
            // Entries that the command names one by one can be added again.
            if self.all {
                self.confirm
                    .ask(&cluster, "Remove all entries of these resources")?;
            }
            Ok(remove(&cluster, filters).await?)
        })?;
        let text = || match table.is_empty() {
            true => "there were no such entries".to_owned(),
            false => format!("removed:\n{table}"),
        };
        output::emit(self.target.json, || table.to_json(), text);
        Ok(())
    }

    pub fn filters(&self) -> Result<Vec<DeleteAclsFilter>, CliError> {
        let filters: Vec<DeleteAclsFilter> = if self.all {
            let pattern: PatternType = self.rights.resource_pattern_type.into();
            let resources = self.rights.resources.all().into_iter();
            resources.map(|(of, name)| all_of(of, &name, pattern)).collect()
        } else {
            let entries = self.rights.entries().map_err(CliError::Usage)?;
            entries.iter().map(exactly).collect()
        };
        if filters.is_empty() {
            let missing = "name a resource: --topic, --group, --cluster or --transactional-id";
            return Err(CliError::Usage(missing.to_owned()));
        }
        Ok(filters)
    }
}

fn exactly(entry: &AclBinding) -> DeleteAclsFilter {
    DeleteAclsFilter::default()
        .with_resource_type_filter(entry.resource_type)
        .with_resource_name_filter(Some(text(&entry.resource_name)))
        .with_pattern_type_filter(entry.pattern_type)
        .with_principal_filter(Some(text(&entry.principal)))
        .with_host_filter(Some(text(&entry.host)))
        .with_operation(entry.operation)
        .with_permission_type(entry.permission_type)
}

fn all_of(of: ResourceType, name: &str, pattern: PatternType) -> DeleteAclsFilter {
    let pattern = match of {
        ResourceType::Cluster => PatternType::Literal,
        _ => pattern,
    };
    DeleteAclsFilter::default()
        .with_resource_type_filter(of.code())
        .with_resource_name_filter(Some(text(name)))
        .with_pattern_type_filter(pattern.code())
        .with_principal_filter(None)
        .with_host_filter(None)
        .with_operation(ANY)
        .with_permission_type(ANY)
}

/// Returns the table of the entries.
pub async fn add(cluster: &Cluster, entries: Vec<AclBinding>) -> Result<Table, AskError> {
    let creations = entries.iter().map(|entry| {
        AclCreation::default()
            .with_resource_type(entry.resource_type)
            .with_resource_name(text(&entry.resource_name))
            .with_resource_pattern_type(entry.pattern_type)
            .with_principal(text(&entry.principal))
            .with_host(text(&entry.host))
            .with_operation(entry.operation)
            .with_permission_type(entry.permission_type)
    });
    let request = CreateAclsRequest::default().with_creations(creations.collect());
    retry(cluster.timeout(), async || {
        let answer = cluster.ask_controller(&request).await?;
        entries
            .iter()
            .zip(&answer.results)
            .try_for_each(|(entry, result)| {
                refused(
                    entry.to_string(),
                    result.error_code,
                    result.error_message.as_ref(),
                )
            })
    })
    .await?;
    Ok(table(entries))
}

/// Returns the table of the removed entries.
pub async fn remove(cluster: &Cluster, filters: Vec<DeleteAclsFilter>) -> Result<Table, AskError> {
    let request = DeleteAclsRequest::default().with_filters(filters);
    retry(cluster.timeout(), async || {
        let answer = cluster.ask_controller(&request).await?;
        let mut removed = Vec::new();
        for result in &answer.filter_results {
            refused(
                "access control entries",
                result.error_code,
                result.error_message.as_ref(),
            )?;
            removed.extend(result.matching_acls.iter().map(|acl| AclBinding {
                resource_type: acl.resource_type,
                resource_name: acl.resource_name.to_string(),
                pattern_type: acl.pattern_type,
                principal: acl.principal.to_string(),
                host: acl.host.to_string(),
                operation: acl.operation,
                permission_type: acl.permission_type,
            }));
        }
        Ok(table(removed))
    })
    .await
}
