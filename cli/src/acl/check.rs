//! `ringlog acl check`: may this user do that, and by which entry?

use std::net::{IpAddr, Ipv4Addr};

use clap::Args;
use client::Cluster;
use metadata::acl::{Authorizer, Client, Explanation, Verdict};
use serde_json::{Value, json};
use types::{AclOperation, CLUSTER_NAME, Principal, ResourceType};

use super::list::applying_to;
use super::resources::{Resources, table};
use super::rights::parse_operation;
use crate::target::Target;
use crate::{CliError, output};

#[derive(Debug, Args)]
pub struct Check {
    /// The principal to check, such as User:alice.
    #[arg(long, value_name = "PRINCIPAL", value_parser = parse_principal)]
    principal: Principal,
    /// An operation, such as read or describe-configs.
    #[arg(long, value_parser = parse_operation)]
    operation: AclOperation,
    #[command(flatten)]
    resources: Resources,
    /// The address of the client (default: one that no entry names).
    #[arg(long, value_name = "ADDRESS")]
    host: Option<IpAddr>,
    #[command(flatten)]
    target: Target,
}

fn parse_principal(text: &str) -> Result<Principal, &'static str> {
    Principal::parse(text).map_err(|_| "expected a type and a name, such as User:alice")
}

/// `None`: the cluster has no authorizer.
pub struct Checked(Option<Explanation>);

impl Check {
    pub fn run(self) -> Result<(), CliError> {
        let checked = self.target.run(async |cluster| self.ask(&cluster).await)?;
        output::emit(self.target.json, || checked.json(), || checked.text());
        Ok(())
    }

    pub async fn ask(&self, cluster: &Cluster) -> Result<Checked, CliError> {
        let Ok([(of, name)]) = <[_; 1]>::try_from(self.resources.all()) else {
            let missing = "name one resource: --topic, --group, --cluster or --transactional-id";
            return Err(CliError::Usage(missing.to_owned()));
        };
        if self.operation == AclOperation::All {
            let wrong = "name one operation: only entries have the operation all";
            return Err(CliError::Usage(wrong.to_owned()));
        }
        let Some(authorizer) = authorizer(cluster).await? else {
            return Ok(Checked(None));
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
                return Ok(Checked(Some(on_cluster)));
            }
        }
        Ok(Checked(Some(explanation)))
    }

    async fn explain(
        &self,
        cluster: &Cluster,
        authorizer: &Authorizer,
        of: ResourceType,
        name: String,
    ) -> Result<Explanation, CliError> {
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
async fn authorizer(cluster: &Cluster) -> Result<Option<Authorizer>, CliError> {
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
        return Err(CliError::Usage("the brokers do not show super.users".to_owned()));
    }
    let super_users = config::super_users(value("super.users").unwrap_or_default());
    let super_users = super_users.map_err(|error| CliError::Usage(error.to_string()))?;
    let is_open = value("allow.everyone.if.no.acl.found");
    Ok(Some(Authorizer {
        super_users: super_users.into_iter().collect(),
        is_open_without_entries: is_open.is_some_and(|value| value.eq_ignore_ascii_case("true")),
    }))
}

impl Checked {
    fn is_allowed(&self) -> bool {
        self.0.as_ref().is_none_or(|explanation| explanation.is_allowed)
    }

    /// A word for programs, and a sentence for people.
    fn reason(&self) -> (&'static str, &'static str) {
        let Some(explanation) = &self.0 else {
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

    fn tables(&self) -> [output::Table; 2] {
        let entries = self.0.clone().map(|found| [found.deciding, found.of_other_hosts]);
        entries.unwrap_or_default().map(table)
    }

    pub fn json(&self) -> Value {
        let ((reason, explanation), [deciding, of_other_hosts]) = (self.reason(), self.tables());
        json!({
            "allowed": self.is_allowed(),
            "reason": reason,
            "explanation": explanation,
            "entries": deciding.to_json(),
            "entries_of_other_hosts": of_other_hosts.to_json(),
        })
    }

    fn text(&self) -> String {
        let verdict = if self.is_allowed() { "allowed" } else { "denied" };
        let mut text = format!("{verdict}: {}", self.reason().1);
        let [deciding, of_other_hosts] = self.tables();
        if !deciding.is_empty() {
            text += &format!("\n\n{deciding}");
        }
        if !of_other_hosts.is_empty() {
            text += &format!(
                "\n\nthese entries apply to clients at other addresses (see --host):\n{of_other_hosts}"
            );
        }
        text
    }
}
