//! `ringlog group remove-members`.

use clap::Args;
use client::{AskError, Cluster, Member, MemberName, refused};
use serde_json::{Value, json};
use types::ErrorCode;

use crate::invocation::Answer;
use crate::target::Target;
use crate::{CliError, output};

/// The beginning of the reason, which the broker logs and shows (KIP-800).
const REASON: &str = "removed by an administrator";

#[derive(Debug, Args)]
pub struct RemoveMembers {
    #[arg(value_name = "GROUP")]
    group: String,
    #[command(flatten)]
    members: Members,
    /// Why: for the broker's log, and for the rebalances that `ringlog group describe` shows.
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Args)]
#[group(required = true, multiple = true)]
struct Members {
    /// A member id; can be repeated.
    #[arg(long = "member", value_name = "ID")]
    ids: Vec<String>,
    /// The group.instance.id of a static member; can be repeated.
    #[arg(long = "instance", value_name = "ID")]
    instances: Vec<String>,
    /// All members.
    #[arg(long, conflicts_with_all = ["ids", "instances"])]
    all: bool,
}

/// A member, and whether the coordinator has removed it.
type Removal = (MemberName, Result<(), AskError>);

impl RemoveMembers {
    pub fn run(self) -> Result<(), CliError> {
        let results = self.target.run(async |cluster| self.remove(&cluster).await)?;
        let removed = removed(&results);
        output::emit(
            self.target.json,
            || self.to_json(&results),
            || match results.is_empty() {
                true => format!("group {} has no members", self.group),
                false => {
                    let lines = removed
                        .iter()
                        .map(|id| format!("removed member {}", types::printable::line(id)));
                    lines.collect::<Vec<_>>().join("\n")
                }
            },
        );
        let errors = results.iter().filter_map(|(_, result)| result.as_ref().err());
        for error in errors {
            output::note(&format!("ringlog: {error}"));
        }
        match results.len() - removed.len() {
            0 => Ok(()),
            failed => Err(CliError::Some {
                failed,
                total: results.len(),
                what: "removals",
            }),
        }
    }

    async fn remove(&self, cluster: &Cluster) -> Result<Vec<Removal>, CliError> {
        let reason = match &self.reason {
            Some(reason) => format!("{REASON}: {reason}"),
            None => REASON.to_owned(),
        };
        let members = self.members.find(cluster, &self.group).await?;
        match members.is_empty() {
            true => Ok(Vec::new()),
            false => Ok(cluster.remove_members(&self.group, members, &reason).await?),
        }
    }

    fn to_json(&self, results: &[Removal]) -> Value {
        json!({"group": self.group, "removed": removed(results)})
    }
}

impl Answer for RemoveMembers {
    async fn answer(self, cluster: &Cluster) -> Result<Value, CliError> {
        let results = self.remove(cluster).await?;
        let (json, total) = (self.to_json(&results), results.len());
        let mut errors = results.into_iter().filter_map(|(_, result)| result.err());
        match errors.next() {
            None => Ok(json),
            Some(first) if total == 1 => Err(first.into()),
            Some(first) => Err(CliError::Explained {
                text: format!("{} of {total} removals failed; {first}", 1 + errors.count()),
                cause: Box::new(first.into()),
            }),
        }
    }
}

fn removed(results: &[Removal]) -> Vec<&str> {
    let removed = results.iter().filter(|(_, result)| result.is_ok());
    removed.map(|(member, _)| member.id()).collect()
}

impl Members {
    async fn find(&self, cluster: &Cluster, group: &str) -> Result<Vec<MemberName>, AskError> {
        if !self.all {
            let ids = self.ids.iter().cloned().map(MemberName::Dynamic);
            let instances = self.instances.iter().cloned().map(MemberName::Static);
            return Ok(ids.chain(instances).collect());
        }
        let found = cluster.group(group).await?;
        if found.is_dead() {
            refused(format!("group {group}"), ErrorCode::GroupIdNotFound.code(), None)?;
        }
        let name = |member: Member| match member.instance_id {
            Some(instance) => MemberName::Static(instance),
            None => MemberName::Dynamic(member.id),
        };
        Ok(found.members.into_iter().map(name).collect())
    }
}
