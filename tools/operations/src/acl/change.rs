//! `ringlog acl add` and `remove`.

use client::{AskError, Cluster, refused, retry, text};
use kafka_protocol::messages::create_acls_request::AclCreation;
use kafka_protocol::messages::delete_acls_request::DeleteAclsFilter;
use kafka_protocol::messages::{CreateAclsRequest, DeleteAclsRequest};
use metadata::acl::{ANY, AclBinding, Host};
use serde_json::json;
use types::{PatternType, ResourceType};

use super::doubts::doubts;
use super::entry::{COLUMNS, Entry, answer, sorted};
use super::list::applying_to_any;
use super::remaining;
use super::rights::Rights;
use crate::{Answer, Context, Error, FLATTEN, Table, request};

request! {
    pub struct Add: "acl add" -> Added {
        rights: Rights => FLATTEN,
    }
}

request! {
    pub struct Remove: "acl remove" -> Vec<Entry> {
        rights: Rights => FLATTEN,
        all: bool => "all",
    }
}

pub struct Added {
    /// All entries that the command names, each with its outcome.
    pub table: Table,
    /// The entries among them that the cluster had already.
    pub existed: usize,
}

impl Add {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Added>, Error> {
        let entries = self.entries()?;
        let resources = entries
            .iter()
            .map(|entry| (entry.resource_type, &*entry.resource_name));
        let before = applying_to_any(cluster, resources.collect()).await?;
        // All are sent, because the broker that has answered may not know of a recent removal.
        add(cluster, &entries).await?;
        let doubts = doubts(&entries);
        let is_old = |entry: &AclBinding| before.iter().flatten().any(|old| old == entry);
        let (old, new): (Vec<_>, Vec<_>) = entries.into_iter().partition(is_old);
        let existed = old.len();
        let mut table = Table::new([&COLUMNS[..], &["OUTCOME"]].concat());
        for (entries, outcome) in [(new, before.is_some().then_some("added")), (old, Some("existed"))] {
            for entry in sorted(entries) {
                table.row([&entry.cells()[..], &[json!(outcome)]].concat());
            }
        }
        Ok(Answer::new(table.to_json(), Added { table, existed }).warning(doubts))
    }

    /// Each entry once. The controller judges them one by one, and would store the others beside an invalid one.
    pub fn entries(&self) -> Result<Vec<AclBinding>, Error> {
        let mut entries = Vec::new();
        for entry in self.rights.entries()? {
            Host::check(&entry.host).map_err(Error::Usage)?;
            if entry.resource_name == "*" && entry.pattern_type == PatternType::Prefixed.code() {
                let why = "\"*\" is no prefix: it stands for all names only with the pattern type literal";
                return Err(Error::Usage(why.to_owned()));
            }
            if !entries.contains(&entry) {
                entries.push(entry);
            }
        }
        Ok(entries)
    }
}

impl Remove {
    async fn ask(&self, cluster: &Context<'_>) -> Result<Answer<Vec<Entry>>, Error> {
        let filters = self.filters()?;
        // Entries that the command names one by one can be added again.
        if self.all {
            (cluster.confirm)("Remove all entries of these resources")?;
        }
        let resources = filters.iter().map(|filter| {
            let name = filter.resource_name_filter.as_deref();
            (filter.resource_type_filter, name.unwrap_or_default())
        });
        let before = applying_to_any(cluster, resources.collect()).await?;
        let removed = remove(cluster, filters.clone()).await?;
        let warnings = remaining::judge(&filters, &before.unwrap_or_default(), &removed)?;
        Ok(answer(removed).warning(warnings))
    }

    pub fn filters(&self) -> Result<Vec<DeleteAclsFilter>, Error> {
        let filters: Vec<DeleteAclsFilter> = if self.all {
            let resources = self.rights.resources.iter();
            resources
                .map(|(of, name)| all_of(*of, name, self.rights.pattern(*of, name)))
                .collect()
        } else {
            self.rights.entries()?.iter().map(exactly).collect()
        };
        if filters.is_empty() {
            let missing = "name a resource: --topic, --group, --cluster or --transactional-id";
            return Err(Error::Usage(missing.to_owned()));
        }
        Ok(filters)
    }
}

pub(super) fn exactly(entry: &AclBinding) -> DeleteAclsFilter {
    DeleteAclsFilter::default()
        .with_resource_type_filter(entry.resource_type)
        .with_resource_name_filter(Some(text(&entry.resource_name)))
        .with_pattern_type_filter(entry.pattern_type)
        .with_principal_filter(Some(text(&entry.principal)))
        .with_host_filter(Some(text(&entry.host)))
        .with_operation(entry.operation)
        .with_permission_type(entry.permission_type)
}

pub(super) fn all_of(of: ResourceType, name: &str, pattern: PatternType) -> DeleteAclsFilter {
    DeleteAclsFilter::default()
        .with_resource_type_filter(of.code())
        .with_resource_name_filter(Some(text(name)))
        .with_pattern_type_filter(pattern.code())
        .with_principal_filter(None)
        .with_host_filter(None)
        .with_operation(ANY)
        .with_permission_type(ANY)
}

pub async fn add(cluster: &Cluster, entries: &[AclBinding]) -> Result<(), AskError> {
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
    .await
}

/// Returns the removed entries.
async fn remove(cluster: &Cluster, filters: Vec<DeleteAclsFilter>) -> Result<Vec<AclBinding>, AskError> {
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
        Ok(removed)
    })
    .await
}
