//! `ringlog acl check`: may this user do that, and by which entry?

use std::net::{IpAddr, Ipv4Addr};

use client::Cluster;
use metadata::acl::{Authorizer, Client, Explanation, Verdict};
use serde_json::json;
use types::{AclOperation, CLUSTER_NAME, LeanCollect, Principal, ResourceType};

use super::entry::{Entry, sorted, table};
use super::list::applying_to;
use super::rights::Resource;
use crate::{Answer, Error, FLATTEN, request};

request! {
    pub struct Check: "acl check" -> Checked {
        principal: Principal => "principal",
        operation: AclOperation => "operation",
        resources: Vec<Resource> => FLATTEN,
        host: Option<IpAddr> => "host",
    }
}

pub struct Checked {
    pub is_allowed: bool,
    pub has_authorizer: bool,
    /// The reason for the verdict, as a sentence.
    pub explanation: &'static str,
    pub deciding: Vec<Entry>,
    /// Entries that would apply if the client had another address.
    pub of_other_hosts: Vec<Entry>,
}

pub fn parse_principal(text: &str) -> Result<Principal, &'static str> {
    Principal::parse(text).map_err(|_| "expected a type and a name, such as User:alice")
}

impl Check {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Checked>, Error> {
        let Ok([(of, name)]) = <[_; 1]>::try_from(self.resources.clone()) else {
            let missing = "name one resource: --topic, --group, --cluster or --transactional-id";
            return Err(Error::Usage(missing.to_owned()));
        };
        if self.operation == AclOperation::All {
            let wrong = "name one operation: only entries have the operation all";
            return Err(Error::Usage(wrong.to_owned()));
        }
        let Some(authorizer) = authorizer(cluster).await? else {
            return Ok(answer(None));
        };
        let explanation = self.explain(cluster, &authorizer, of, name).await?;
        // CreateTopics and DeleteTopics also take the permission on the cluster, as in Kafka.
        let cluster_suffices = of == ResourceType::Topic
            && matches!(self.operation, AclOperation::Create | AclOperation::Delete);
        if cluster_suffices && !explanation.is_allowed {
            let on_cluster = self.explain(
                cluster,
                &authorizer,
                ResourceType::Cluster,
                CLUSTER_NAME.to_owned(),
            );
            let on_cluster = on_cluster.await?;
            if on_cluster.is_allowed {
                return Ok(answer(Some(on_cluster)));
            }
        }
        Ok(answer(Some(explanation)))
    }

    async fn explain(
        &self,
        cluster: &Cluster,
        authorizer: &Authorizer,
        of: ResourceType,
        name: String,
    ) -> Result<Explanation, Error> {
        let entries = applying_to(cluster, of, &name).await?;
        let (authorizer, principal, operation) = (authorizer.clone(), self.principal.clone(), self.operation);
        let host = self.host.unwrap_or(Ipv4Addr::UNSPECIFIED.into());
        // Thousands of users may have an entry for one resource.
        let explained = reactor::background_low_priority(move || {
            let principal = &principal;
            authorizer.explain(&entries, Client { principal, host }, operation, (of, &name))
        });
        Ok(explained.await)
    }
}

/// The rules that do not come from entries. All brokers should have the same.
pub(crate) async fn authorizer(cluster: &Cluster) -> Result<Option<Authorizer>, Error> {
    let configs = cluster.configs_of_any_broker().await?;
    let value = |name: &str| {
        let found = configs.iter().find(|config| config.name == name)?;
        found.value.as_deref().filter(|value| !value.is_empty())
    };
    if value("authorizer.class.name").is_none() {
        return Ok(None);
    }
    // Kafka does not show this property. A verdict without it could be wrong.
    if !configs
        .iter()
        .any(|config| config.name == "super.users" && !config.is_sensitive)
    {
        return Err(Error::Usage("the brokers do not show super.users".to_owned()));
    }
    let super_users = config::super_users(value("super.users").unwrap_or_default());
    let super_users = super_users.map_err(|error| Error::Usage(error.to_string()))?;
    let is_open = value("allow.everyone.if.no.acl.found");
    Ok(Some(Authorizer {
        super_users: super_users.into_iter().lean_collect(),
        is_open_without_entries: is_open.is_some_and(|value| value.eq_ignore_ascii_case("true")),
    }))
}

/// `None`: the cluster has no authorizer.
fn answer(found: Option<Explanation>) -> Answer<Checked> {
    let ((reason, explanation), has_authorizer) = (reason(found.as_ref()), found.is_some());
    let is_allowed = found.as_ref().is_none_or(|found| found.is_allowed);
    let entries = found.map(|found| [found.deciding, found.of_other_hosts]);
    let [deciding, of_other_hosts] = entries.unwrap_or_default().map(sorted);
    let json = json!({
        "allowed": is_allowed,
        "reason": reason,
        "explanation": explanation,
        "entries": table(&deciding).to_json(),
        "entries_of_other_hosts": table(&of_other_hosts).to_json(),
    });
    Answer::new(
        json,
        Checked {
            is_allowed,
            has_authorizer,
            explanation,
            deciding,
            of_other_hosts,
        },
    )
}

/// A word for programs, and a sentence for people.
fn reason(explanation: Option<&Explanation>) -> (&'static str, &'static str) {
    let Some(explanation) = explanation else {
        return (
            "no_authorizer",
            "the cluster has no authorizer, so every client may do everything",
        );
    };
    match explanation.verdict {
        None => ("super_user", "super.users names this principal"),
        Some(Verdict::Allowed) => ("entry", "an entry allows it, and none denies it"),
        Some(Verdict::Denied) => ("entry", "an entry denies it, whatever others allow"),
        Some(Verdict::NoEntries) if explanation.is_allowed => (
            "open",
            "the resource has no entries, and allow.everyone.if.no.acl.found is true",
        ),
        Some(Verdict::NoEntries | Verdict::NotMentioned) => ("no_entry", "no entry allows it"),
    }
}
